"""A group of raft_pg, and a primary with a standby, behind one interface; and what their work costs.

Their files are below the current directory, and their programs come from PATH.
"""

import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

import psutil
import psycopg2

SOCKETS = Path('run').resolve()

# We measure processor time, so neither the disk nor the timing of autovacuum may matter.
SETTINGS = {'listen_addresses': '', 'unix_socket_directories': SOCKETS, 'fsync': 'off',
            'autovacuum': 'off', 'checkpoint_timeout': '1h', 'max_wal_size': '4GB', 'jit': 'off',
            'client_min_messages': 'error', 'wal_retrieve_retry_interval': '200ms',
            'max_locks_per_transaction': 512, 'wal_level': os.environ.get('WAL_LEVEL', 'replica')}


def run(*command):
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


def wait_for(what, condition):
    """Returns the first true result of condition(), which may fail while a server is down."""
    begin = time.monotonic()
    last_error = ''
    while (waited := time.monotonic() - begin) < 1800:
        try:
            if result := condition():
                return result
        except psycopg2.Error as error:
            last_error = error
        time.sleep(0.02 + waited / 10)  # our questions must not become a part of the cost
    sys.exit(f'waited in vain for {what}\n{last_error}')


class Server:
    """One server.  The cost of our own questions in the sessions "monitors" is not counted."""

    def __init__(self, name, port, settings):
        self.name, self.port, self.settings = name, port, {**SETTINGS, 'port': port, **settings}
        self.postmaster = None
        self.monitors = {}

    def create(self, original=None, *options):
        """Makes an empty server, or else a base backup of the original."""
        self.remove()
        if original:
            run('pg_basebackup', '-N', '-c', 'fast', '-d', original.conninfo(), '-D', self.name, *options)
        else:
            run('initdb', '-N', '-A', 'trust', '-U', 'postgres', '-E', 'UTF8', '--no-locale', self.name)
        self.start()

    def start(self):
        options = [f'--{name}={value}' for name, value in self.settings.items()]
        with open(f'{self.name}.log', 'a') as log:
            self.postmaster = psutil.Popen(['postgres', '-D', self.name, *options], stderr=log)
        wait_for(f'the start of {self.name}', lambda: self.sql('SELECT 1', dbname='postgres'))

    def stop(self, how=signal.SIGINT):
        if self.postmaster:
            self.postmaster.send_signal(how)
            self.postmaster.wait()
        self.postmaster = None

    def remove(self):
        self.stop(signal.SIGQUIT)
        shutil.rmtree(self.name, ignore_errors=True)

    def conninfo(self, dbname='app', user='postgres'):
        return f'host={SOCKETS} port={self.port} dbname={dbname} user={user}'

    def connect(self, **options):
        connection = psycopg2.connect(self.conninfo(**options))
        connection.autocommit = True
        return connection

    def sql(self, *statements, **options):
        """Runs the statements in a new session, and returns the first value of the last one."""
        with contextlib.closing(self.connect(**options)) as connection:
            return self.execute(connection, statements)

    @staticmethod
    def execute(connection, statements):
        cursor = connection.cursor()
        for statement in statements:
            cursor.execute(statement)
        return cursor.fetchone()[0] if cursor.description and cursor.rowcount else None

    def ask(self, query, purpose='waiting'):
        """Like sql(), but in a session that is not counted.  Each thread needs a purpose of its own."""
        if purpose in self.monitors:
            with contextlib.suppress(psycopg2.OperationalError, psycopg2.InterfaceError):
                return self.execute(self.monitors[purpose], [query])
        self.monitors[purpose] = self.connect()  # a failover or a restart has ended the last one
        return self.execute(self.monitors[purpose], [query])

    def read_processes(self, file):
        """Yields the contents of a file in /proc for each of the server's processes."""
        with contextlib.suppress(OSError, psycopg2.Error, AttributeError):
            ours = [monitor.get_backend_pid() for monitor in list(self.monitors.values()) if not monitor.closed]
            parent = self.postmaster.pid
            for pid in parent, *map(int, Path(f'/proc/{parent}/task/{parent}/children').read_text().split()):
                with contextlib.suppress(OSError):
                    if pid not in ours:
                        yield Path(f'/proc/{pid}/{file}').read_text()

    def processor_time(self):
        """Returns the seconds that all processes have used, including those that have ended."""
        while self.postmaster:
            ended = sum(self.postmaster.cpu_times()[2:4])
            running = sum(int(text.split()[0]) for text in self.read_processes('schedstat'))
            if ended == sum(self.postmaster.cpu_times()[2:4]):
                return ended + running / 1e9
        return 0

    def private_memory(self):
        """Returns the megabytes of all processes.  Shared memory has a fixed size."""
        return sum(int(size) for text in self.read_processes('status')
                   for size in re.findall(r'RssAnon:\s*(\d+)', text)) / 1024

    def locks(self):
        with contextlib.suppress(psycopg2.Error):
            return self.ask('SELECT count(*) FROM pg_locks', 'sampling')
        return 0

    def wal_position(self):
        """Returns the megabytes of WAL that the server has written or replayed."""
        with contextlib.suppress(psycopg2.Error):
            return self.ask("""SELECT (CASE WHEN (pg_control_recovery()).min_recovery_end_lsn > '0/0'
                THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_insert_lsn() END - '0/0')::float8 / 2^20""")
        return 0


class Meter:
    """Finds what a server spends from now on.  Memory and locks are the peaks of samples."""

    def __init__(self, server):
        self.server, self.postmaster = server, server.postmaster
        self.before = {'locks': server.locks(), 'wal': server.wal_position(),
                       'memory': server.private_memory(), 'time': server.processor_time()}
        self.peak = dict(self.before)
        self.done = threading.Event()
        self.threads = [threading.Thread(target=self.sample, args=cost, daemon=True)
                        for cost in (('memory', server.private_memory), ('locks', server.locks))]
        for thread in self.threads:
            thread.start()

    def sample(self, name, read):
        pause = 0.01
        is_last = False
        while not is_last:
            is_last = self.done.wait(pause)
            begin = time.monotonic()
            self.peak[name] = max(self.peak[name], read())
            pause = min(0.02 + 10 * (time.monotonic() - begin), 2)

    def finish(self):
        self.done.set()
        for thread in self.threads:
            thread.join()
        self.peak.update(time=self.server.processor_time(), wal=self.server.wal_position())
        if self.server.postmaster is not self.postmaster:
            self.before.update(time=0, memory=0)  # it has been restarted
            if not self.postmaster:
                self.before['wal'] = self.peak['wal']  # it could not tell us at first
        return {name: max(self.peak[name] - self.before[name], 0) for name in self.peak}


class System:
    """What both have in common.  The servers run during a "with" block, and have a database "app".

    "leader" takes the writes.  "spare" is a plain server that runs only when an operation needs it.
    """

    def __enter__(self):
        SOCKETS.mkdir(mode=0o700, exist_ok=True)
        with contextlib.ExitStack() as on_error:
            on_error.push(self)
            self.form()
            on_error.pop_all()
        return self

    def __exit__(self, error, *_):
        for server in *self.servers, self.spare:
            if error and server.postmaster:
                subprocess.run(['tail', '-v', f'{server.name}.log'], stdout=sys.stderr)
            server.remove()

    @property
    def follower(self):
        return next(server for server in self.servers if server is not self.leader)

    def sql(self, *statements, **options):
        return self.leader.sql(*statements, **options)


class Plain(System):
    """A primary with a synchronous standby."""

    name = 'plain'

    def __init__(self, settings):
        settings = {name: value for name, value in settings.items() if '.' not in name}
        self.leader = Server('primary', 5444, settings)
        self.servers = self.leader, Server('standby', 5445, settings)
        self.spare = Server('plain_spare', 5446, settings)

    def form(self):
        self.leader.create()
        self.sql('CREATE DATABASE app', dbname='postgres')
        self.replace_follower()
        self.sql("ALTER SYSTEM SET synchronous_standby_names = '*'", 'SELECT pg_reload_conf()')

    def replace_follower(self):
        self.follower.create(self.leader, '-R')

    def settle(self):
        """Waits until the standby has replayed everything."""
        position = self.leader.ask('SELECT pg_current_wal_flush_lsn()')
        wait_for('the standby', lambda: self.follower.ask(f"SELECT pg_last_wal_replay_lsn() >= '{position}'"))

    def fail_over(self, how):
        """A failover is meant to look like a restart."""
        self.leader.stop(how)
        self.leader.start()

    def switch_over(self):
        self.fail_over(signal.SIGINT)


class Group(System):
    """Three servers with the settings of README.md."""

    name = 'raft_pg'

    def __init__(self, settings):
        ports = {'a': 5441, 'b': 5442, 'c': 5443}
        host = str(SOCKETS).replace('/', '%2F')
        self.settings = {'shared_preload_libraries': 'raft_pg', 'raft_pg.databases': '*', **settings,
                         'raft_pg.members': ', '.join(f'{node}={host}:{ports[node]}' for node in ports)}
        self.servers = [Server(node, ports[node], {**self.settings, 'raft_pg.node': node}) for node in ports]
        self.spare = Server('group_spare', 5447, Plain(settings).spare.settings | {'port': 5447})

    def form(self):
        for server in self.servers:
            server.create()
        self.find_leader()
        self.sql('CREATE DATABASE app', dbname='postgres')
        self.settle()

    def find_leader(self):
        query = "SELECT raft_is_leader() AND current_setting('transaction_read_only') = 'off'"
        self.leader = wait_for('a leader', lambda: next(
            (server for server in self.servers
             if server.postmaster and server.sql(query, dbname='postgres')), None))

    def replace_follower(self):
        self.follower.create()
        self.await_databases(self.follower)

    def await_databases(self, server):
        """Waits until a server has caught up in each database."""
        for name in self.leader.ask('SELECT array_agg(datname::text) FROM pg_database WHERE NOT datistemplate'):
            wait_for(f'database {name}', lambda: server.sql("SELECT raft_barrier('1 min')", dbname=name))

    def settle(self):
        """Waits until the followers have applied everything, and done the maintenance that follows."""
        query = """SELECT NOT EXISTS (TABLE raft.maintenance)
            AND NOT EXISTS (SELECT FROM raft.indexes WHERE is_unbuilt)"""
        for server in self.servers:
            if server.postmaster:
                # In the same statement, the query's MVCC snapshot would be older than the barrier.
                wait_for(f'node {server.name}', lambda: server.ask("SELECT raft_barrier('30 min')"))
                wait_for(f'the maintenance of {server.name}', lambda: server.ask(query))

    def fail_over(self, how):
        self.leader.stop(how)
        self.find_leader()
        self.await_databases(self.leader)

    def switch_over(self):
        self.sql("SELECT raft_transfer_leadership(NULL, '15 min')")
        self.find_leader()
