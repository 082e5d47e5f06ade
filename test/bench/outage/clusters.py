"""Three nodes on this machine, of raft_pg or of Patroni with etcd, and ways to make one fail.

Their files are below the current directory, and their programs come from PATH.
"""

import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
import urllib.request
from pathlib import Path

import psutil
import psycopg2

NODES = 1, 2, 3
HOST = '127.0.0.1'
DATABASES = 'postgres', 'app'

# Node n listens at each of these ports plus n.
POSTGRES_PORT = int(os.environ.get('PORT', 6040))
PATRONI_PORT = POSTGRES_PORT + 3
ETCD_CLIENT_PORT = POSTGRES_PORT + 6
ETCD_PEER_PORT = POSTGRES_PORT + 9


def conninfo(*nodes):
    hosts = ','.join(HOST for _ in nodes)
    ports = ','.join(str(POSTGRES_PORT + node) for node in nodes)
    return f'host={hosts} port={ports} user=postgres dbname=app'


def connect(*nodes, connect_timeout=30, **options):
    connection = psycopg2.connect(conninfo(*nodes), connect_timeout=connect_timeout, **options)
    connection.autocommit = True
    return connection


def sql(node, *statements, **options):
    """Runs the statements in a new session, and returns the rows of the last one."""
    with contextlib.closing(connect(node, **options)) as connection:
        cursor = connection.cursor()
        for statement in statements:
            cursor.execute(statement)
        return cursor.description and cursor.fetchall()


def value(node, query, **options):
    return sql(node, query, **options)[0][0]


def wait_for(what, condition):
    """Returns the first true result of condition(), which may fail while a server is down."""
    deadline = time.monotonic() + 900
    last_error = ''
    while time.monotonic() < deadline:
        try:
            if result := condition():
                return result
        except (psycopg2.Error, OSError) as error:
            last_error = error
        time.sleep(0.25)
    sys.exit(f'waited in vain for {what}\n{last_error}')


def run(*command, stdin=''):
    """Runs a program to its end, and returns its output."""
    return subprocess.check_output(command, input=stdin, text=True)


def send(processes, signal_number):
    for process in processes:
        with contextlib.suppress(psutil.Error):
            process.send_signal(signal_number)


def server_options(node, *settings):
    return [f'--port={POSTGRES_PORT + node}', f'--listen_addresses={HOST}',
            '--unix_socket_directories=', *(f'--{setting}' for setting in settings)]


@contextlib.contextmanager
def plain_server(directory, *settings):
    """A server without raft_pg runs during this block, at the port of the first node."""
    options = ' '.join(server_options(NODES[0], 'fsync=off', *settings))
    run('pg_ctl', '-D', directory, '-l', 'plain.log', '-o', options, 'start')
    try:
        yield
    finally:
        run('pg_ctl', '-D', directory, 'stop')


def create_database(directory, statements):
    """Makes the data directory of a plain server that has run the statements and is shut down."""
    unfinished = f'{directory}.unfinished'
    shutil.rmtree(unfinished, ignore_errors=True)
    run('initdb', '-N', '-A', 'trust', '-U', 'postgres', '-E', 'UTF8', '--no-locale', unfinished)
    with plain_server(unfinished, 'wal_level=minimal', 'max_wal_senders=0', 'autovacuum=off'):
        sql(NODES[0], 'CREATE DATABASE app', dbname='postgres')
        sql(NODES[0], "SET maintenance_work_mem = '1GB'", *statements)
    with plain_server(unfinished):
        pass  # a standby refuses files that were last used with wal_level = minimal
    os.rename(unfinished, directory)


class Cluster:
    """What both systems have in common.  The nodes run for the duration of a "with" block."""

    def __init__(self, name):
        self.directory = Path(name).resolve()
        self.started = {node: [] for node in NODES}

    def __enter__(self):
        self.directory.mkdir()
        with contextlib.ExitStack() as on_error:
            on_error.push(self)
            self.form()
            self.wait_until_healthy()
            on_error.pop_all()
        return self

    def __exit__(self, error, *_):
        for node in NODES:
            if error and self.log(node).exists():
                subprocess.run(['tail', '-v', self.log(node)], stdout=sys.stderr)
            # Unlike SIGKILL, SIGQUIT lets PostgreSQL free its shared memory.
            processes = self.freeze(node)
            send(processes, signal.SIGQUIT)
            send(processes, signal.SIGCONT)
            send(psutil.wait_procs(processes, 3)[1], signal.SIGKILL)
        for node in NODES:
            shutil.rmtree(self.data(node), ignore_errors=True)

    def data(self, node):
        return self.directory / f'n{node}'

    def log(self, node):
        return self.directory / f'n{node}.log'

    def spawn(self, node, *command):
        with self.log(node).open('a') as log:
            self.started[node].append(
                psutil.Popen(command, cwd=self.directory, stdout=log, stderr=log))

    def parents(self, node):
        """Returns the processes of a node from which all others descend."""
        return [process for process in self.started[node] if process.poll() is None]

    def processes(self, node):
        found = self.parents(node)
        for parent in found[:]:
            with contextlib.suppress(psutil.Error):
                found += parent.children(recursive=True)
        return found

    def freeze(self, node):
        """Stops all processes of a node, and returns them."""
        send(self.parents(node), signal.SIGSTOP)  # first, so that they fork no more
        processes = self.processes(node)
        send(processes, signal.SIGSTOP)
        return processes

    @contextlib.contextmanager
    def frozen(self, node):
        """The node stands still during this block, like a machine that hangs, and is then reset.

        It does not just continue: a former leader of Patroni 3.0 may then take the leadership
        back from its successor, and the cluster does not recover for the next round.
        """
        self.freeze(node)
        yield
        with self.killed(node):
            pass

    @contextlib.contextmanager
    def killed(self, node):
        """The node is killed before this block, and started again after it."""
        processes = self.freeze(node)
        send(processes, signal.SIGKILL)
        yield
        psutil.wait_procs(processes, 10)
        self.start(node)

    def wait_until_healthy(self):
        """Waits until two nodes follow the third.  Returns that, and one that can succeed it."""
        return wait_for('three healthy nodes', self.leader_and_successor)


class Raft(Cluster):
    """Servers with the set-up of README.md, which begin as copies of a result of create_database()."""

    def __init__(self, name, original, settings=(), environment=()):
        super().__init__(name)
        self.original = original
        self.settings = settings
        self.environment = environment

    def __exit__(self, error, *details):
        """A node that has had to repair itself fails the run."""
        super().__exit__(error, *details)
        if not error:
            logs = ''.join(self.log(node).read_text() for node in NODES)
            if repair := re.search(r'.* is stuck at entry \d+ and takes a snapshot.*\n.*', logs):
                sys.exit(repair[0])

    def copy_original(self, node):
        run('cp', '-a', self.original, self.data(node))
        run('initdb', '--sync-only', self.data(node))
        (self.data(node) / 'pg_hba.conf').write_text(
            f'host all raft {HOST}/32 scram-sha-256\n'
            f'host all,replication postgres {HOST}/32 trust\n')
        (self.data(node) / 'pgpass').touch(0o600)
        (self.data(node) / 'pgpass').write_text('*:*:*:raft:secret\n')

    def form(self):
        """Adopts the first copy.  The others join as promoted standbys, which takes no snapshot.

        These are the steps of doc/tasks/patroni.md.
        """
        first, *others = NODES
        for node in NODES:
            self.copy_original(node)
            if node != first:
                (self.data(node) / 'standby.signal').touch()
            self.start(node)
        for node in NODES:
            wait_for('the start of a server', lambda: sql(node, 'SELECT 1'))

        sql(first, 'CREATE EXTENSION IF NOT EXISTS raft_pg', 'SELECT raft_start()', dbname='postgres')
        for name in DATABASES:
            wait_for('the adoption', lambda: sql(first, 'SELECT raft_barrier()', dbname=name))
            sql(first, 'GRANT EXECUTE ON FUNCTION raft.admit TO raft', dbname=name)
        sql(first, 'CHECKPOINT')  # standbys get only WAL that is flushed
        position = value(first, 'SELECT pg_current_wal_flush_lsn()')
        for node in others:
            wait_for('a standby',
                     lambda: value(node, f"SELECT pg_last_wal_replay_lsn() >= '{position}'"))
            sql(node, 'SELECT pg_promote()')
            for name in DATABASES:
                member = f'host={HOST} port={POSTGRES_PORT + first} user=raft dbname={name}'
                sql(node, f"SELECT raft_join('n{node}', '{member}')", dbname=name)

    def start(self, node):
        members = ', '.join(f'n{member}={HOST}:{POSTGRES_PORT + member}' for member in NODES)
        options = server_options(node, 'shared_preload_libraries=raft_pg', 'raft_pg.databases=*',
                                 f'raft_pg.node=n{node}', f'raft_pg.members={members}',
                                 f'primary_conninfo={conninfo(NODES[0])}', *self.settings)
        self.spawn(node, 'env', f'PGPASSFILE={self.data(node)}/pgpass', *self.environment,
                   'postgres', '-D', self.data(node), *options)

    def alter_system(self, change):
        for node in NODES:
            sql(node, f'ALTER SYSTEM {change}', 'SELECT pg_reload_conf()')

    def leader_and_successor(self):
        query = """SELECT count(*) = 2 AND current_setting('transaction_read_only') = 'off'
                       AND (SELECT count(*) FROM raft_cluster WHERE state = 'running') = 3
                   FROM pg_stat_raft_replication WHERE can_take_over"""
        for node in NODES:
            if all(value(node, query, dbname=name) for name in DATABASES):
                return node, node % 3 + 1
        return None

    def switch_over(self, leader, successor):
        sql(leader, f"SELECT raft_transfer_leadership('n{successor}', '15 min')")

    def restart(self, node):
        postmaster, = self.parents(node)
        postmaster.send_signal(signal.SIGINT)
        postmaster.wait()
        self.start(node)


class Patroni(Cluster):
    """Patroni in synchronous mode, with pg_rewind, and with a member of etcd on each node."""

    TIMINGS = {
        'patroni_default': {'ttl': 30, 'loop_wait': 10, 'retry_timeout': 10},
        # the least that current versions accept
        'patroni_shortest': {'ttl': 20, 'loop_wait': 1, 'retry_timeout': 3},
    }

    def __init__(self, name):
        super().__init__(name)
        self.timings = self.TIMINGS[name]

    def form(self):
        for node in NODES:
            (self.directory / f'n{node}.yml').write_text(json.dumps(self.configuration(node)))
            self.start(node)
        sql(self.wait_until_healthy()[0], 'CREATE DATABASE app', dbname='postgres')

    def configuration(self, node):
        def listen_at(port):
            return dict.fromkeys(('listen', 'connect_address'), f'{HOST}:{port + node}')

        return {
            'scope': 'outage',
            'name': f'n{node}',
            'watchdog': {'mode': 'off'},
            'etcd3': {'hosts': [f'{HOST}:{ETCD_CLIENT_PORT + member}' for member in NODES]},
            'restapi': listen_at(PATRONI_PORT),
            'bootstrap': {
                'initdb': ['no-sync', 'data-checksums', {'auth': 'trust'}],
                'dcs': {**self.timings, 'synchronous_mode': True,
                        'postgresql': {'use_pg_rewind': True}},
            },
            'postgresql': {
                **listen_at(POSTGRES_PORT),
                'data_dir': str(self.data(node)),
                'pgpass': f'{self.data(node)}.pgpass',
                'basebackup': ['no-sync', {'checkpoint': 'fast'}],
                'parameters': {'unix_socket_directories': str(self.directory)},
                'authentication': {'superuser': {'username': 'postgres'},
                                   'replication': {'username': 'replicator'}},
            },
        }

    def start(self, node):
        client = f'http://{HOST}:{ETCD_CLIENT_PORT + node}'
        peers = {member: f'http://{HOST}:{ETCD_PEER_PORT + member}' for member in NODES}
        self.spawn(node, 'etcd', '--name', f'n{node}',
                   '--listen-client-urls', client, '--advertise-client-urls', client,
                   '--listen-peer-urls', peers[node], '--initial-advertise-peer-urls', peers[node],
                   '--initial-cluster', ','.join(f'n{member}={peers[member]}' for member in NODES))
        self.spawn(node, 'patroni', f'n{node}.yml')

    def parents(self, node):
        """Adds the postmaster, which Patroni detaches from itself."""
        found = super().parents(node)
        with contextlib.suppress(OSError, ValueError, IndexError, psutil.Error):
            pid = int((self.data(node) / 'postmaster.pid').read_text().split()[0])
            if psutil.Process(pid).cwd() == str(self.data(node)):
                found.append(psutil.Process(pid))
        return found

    def request(self, node, path, body=None):
        url = f'http://{HOST}:{PATRONI_PORT + node}/{path}'
        data = None if body is None else json.dumps(body).encode()
        with urllib.request.urlopen(url, data, timeout=60) as answer:
            return answer.read()

    def leader_and_successor(self):
        roles = {member['role']: int(member['name'][1:])
                 for member in json.loads(self.request(NODES[0], 'cluster'))['members']
                 if member['state'] in ('running', 'streaming')}
        if roles.keys() != {'leader', 'sync_standby', 'replica'}:
            return None
        leader, successor = roles['leader'], roles['sync_standby']
        streams = dict(sql(leader, """SELECT application_name, sync_state FROM pg_stat_replication
                                      WHERE state = 'streaming'""", dbname='postgres'))
        return len(streams) == 2 and streams.get(f'n{successor}') == 'sync' and (leader, successor)

    def switch_over(self, leader, successor):
        self.request(leader, 'switchover', {'leader': f'n{leader}', 'candidate': f'n{successor}'})

    def restart(self, node):
        self.request(node, 'restart', {})
