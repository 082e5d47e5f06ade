"""The ways in which a server can be large, and the operations that are measured at each size.

A dimension's grow() brings a system from one size to the next.  Each operation is a generator: it
prepares, yields, does the work that is measured, and may yield again to clean up.  Small statements
are repeated, so that their cost is well above the clock's resolution.
"""

import contextlib
import functools
import signal
import subprocess
import time
import uuid

from servers import Group, Server, wait_for


def loop(first, last, command, commit_every=50):
    """Returns a statement that executes a command for each number, which replaces "&"."""
    command = command.replace('%', '%%').replace('&', '%1$s')
    return f"""DO $loop$ BEGIN FOR i IN {first}..{last} LOOP EXECUTE format($command${command}$command$, i);
        IF i % {commit_every} = 0 THEN COMMIT; END IF; END LOOP; END $loop$"""


def each(count, *commands):
    """Returns the commands so many times, with a number in place of "&"."""
    return [command.replace('&', str(i)) for i in range(1, count + 1) for command in commands]


def statements(work, before=(), after=(), **options):
    """Returns an operation that executes statements.  "work" may be a function of the size."""
    def operation(system, size):
        system.sql(*before, **options)
        yield
        system.sql(*(work(size) if callable(work) else work), **options)
        yield
        system.sql(*after, **options)
    return operation


def beside(ours, theirs):
    """Returns an operation that only a group has, with a yardstick for the plain server."""
    return lambda system, size: (ours if isinstance(system, Group) else theirs)(system, size)


def dump(system, size, restore='cat'):
    yield
    subprocess.run(f"set -o pipefail; pg_dump --no-subscriptions '{system.leader.conninfo()}' | {restore} >/dev/null",
                   shell=True, executable='bash', check=True)


def copy_roles(system):
    subprocess.run(f"pg_dumpall -r -d '{system.leader.conninfo()}' | grep -v 'ROLE postgres' |"
                   f"psql -Xq '{system.spare.conninfo('postgres')}' -c 'CREATE DATABASE app' -f -",
                   shell=True, check=True)


def dump_and_restore(system, size):
    system.spare.create()
    copy_roles(system)
    restoring = dump(system, size, f"psql -Xq -v ON_ERROR_STOP=1 '{system.spare.conninfo()}'")
    next(restoring)
    yield system.leader, system.spare
    next(restoring, None)
    yield
    system.spare.remove()


def repair(system, size, dbname='app'):
    yield
    system.follower.sql(f"SELECT raft_repair('{system.leader.name}')", dbname=dbname)


def failover(system, size):
    former = system.leader
    yield
    system.fail_over(signal.SIGQUIT)
    system.sql('INSERT INTO note DEFAULT VALUES')
    yield
    if not former.postmaster:
        former.start()
        system.await_databases(former)


class Dimension:
    settings = {}
    operations = {}
    common = {
        'a commit of one row': statements(each(3000, 'INSERT INTO note DEFAULT VALUES')),
        'raft_check()': beside(statements(['SELECT count(*) FROM raft_check()']),
                               statements(['SELECT sum(pg_relation_size(oid)) FROM pg_class'])),
        'a failover': failover,
        'a snapshot': beside(repair, dump_and_restore),  # last, since the repaired server cannot serve a slot
    }
    setup = ()
    limits = {}  # for an operation, the costs that miss the bar by design, as limits.md explains

    def grow(self, system, old, new):
        pass


def tenant(schema, table):
    name = f'{schema}.{table}'
    return f"""CREATE SCHEMA IF NOT EXISTS {schema};
        CREATE TABLE {name} (id serial PRIMARY KEY, a int, b int, c text); INSERT INTO {name} (a) VALUES (1);
        CREATE INDEX ON {name} (a); CREATE INDEX ON {name} (b); CREATE INDEX ON {name} (c)"""


def adoption(system, size):
    """The server to adopt is a copy of the plain one, which is therefore running."""
    server, plain = system.spare, system.yardstick.leader
    server.settings |= system.settings | {
        'raft_pg.node': 'x', 'synchronous_standby_names': '',
        'raft_pg.members': system.settings['raft_pg.members'].split(':')[0].replace('a=', 'x=') + f':{server.port}'}
    server.create(plain)
    yield server, None
    server.sql('CREATE EXTENSION IF NOT EXISTS raft_pg', 'SELECT raft_start()', dbname='postgres')
    wait_for('the adoption', lambda: server.sql("SELECT raft_barrier('30 min')"))
    yield
    server.remove()


class Tables(Dimension):
    """tables"""
    largest = 20000
    limits = {'adoption': ['wal'], 'a snapshot': ['locks', 'memory'], 'a failover': ['time', 'wal']}
    operations = {
        'a new tenant': statements([tenant('new', f't{i}') for i in range(50)], after=['DROP SCHEMA new CASCADE']),
        'ADD COLUMN': statements(each(50, 'ALTER TABLE s0.t1 ADD d& int'), after=each(50, 'ALTER TABLE s0.t1 DROP d&')),
        'a migration of a quarter': statements(
            lambda size: ['BEGIN', *(f'ALTER TABLE s{i // 100}.t{i} ADD e{size} int DEFAULT 0'
                                     for i in range(1, size // 4 + 1)), 'COMMIT']),
        'VACUUM ANALYZE': statements(['VACUUM ANALYZE']),
        'adoption': beside(adoption, dump),
        'raft_verify()': beside(statements(["SELECT count(*) FROM raft_verify('30 min')"]), dump),
    }

    def grow(self, system, old, new):
        system.sql(*(tenant(f's{i // 100}', f't{i}') for i in range(old + 1, new + 1)))


def after_unpruned_update(system, size):
    with contextlib.closing(system.leader.connect()) as session:
        Server.execute(session, ['BEGIN', 'UPDATE event SET b = 0 WHERE a = -1'])
        yield
        Server.execute(session, each(5000, 'INSERT INTO note DEFAULT VALUES RETURNING id') + ['COMMIT'])


class Partitions(Dimension):
    """partitions"""
    largest = 10000
    limits = {'a snapshot': ['locks', 'memory']}
    setup = ['CREATE TABLE event (day int PRIMARY KEY, a int, b int) PARTITION BY LIST (day)']
    operations = {
        'attach, detach, drop': statements(each(
            10, 'CREATE TABLE late (LIKE event)', 'ALTER TABLE event ATTACH PARTITION late FOR VALUES IN (0)',
            'ALTER TABLE event DETACH PARTITION late', 'DROP TABLE late')),
        'an index on the parent': statements(['CREATE INDEX late ON event (a)'], after=['DROP INDEX late']),
        'an unpruned UPDATE': statements(['UPDATE event SET b = b + 1']),
        'small statements after it': after_unpruned_update,
    }

    def grow(self, system, old, new):
        system.sql(loop(old + 1, new, 'CREATE TABLE event& PARTITION OF event FOR VALUES IN (&)'),
                   f'INSERT INTO event SELECT generate_series({old + 1}, {new}), 0, 0')


def logins(system, size):
    yield
    for _ in range(100):
        system.sql('SELECT 1', user='user1')


def dump_and_restore_roles(system, size):
    system.spare.create()
    yield system.leader, system.spare
    copy_roles(system)
    yield
    system.spare.remove()


def role_changes(**options):
    return statements(each(500, 'CREATE ROLE late&', 'GRANT late& TO service', 'DROP ROLE late&'), **options)


class Roles(Dimension):
    """roles"""
    largest = 10000
    limits = dict.fromkeys(['CREATE ROLE, GRANT, DROP ROLE', 'the same in another database',
                            'the same with CREATEROLE'], ['time']) | {'a snapshot of the roles': ['memory']}
    setup = ['CREATE ROLE service', 'CREATE ROLE manager LOGIN CREATEROLE']
    operations = {
        'CREATE ROLE, GRANT, DROP ROLE': role_changes(dbname='postgres'),
        'the same in another database': role_changes(),
        'the same with CREATEROLE': role_changes(user='manager'),
        'a login': logins,
        'a snapshot of the roles': beside(functools.partial(repair, dbname='postgres'), dump_and_restore_roles),
    }

    def grow(self, system, old, new):
        system.sql(loop(old + 1, new, 'CREATE ROLE user& LOGIN ROLE service', 500),
                   dbname='postgres', user='manager')


class Grantees(Dimension):
    """grantees of each of 50 tables"""
    largest = 1600
    setup = ['CREATE SCHEMA shared', 'CREATE ROLE late', *each(50, 'CREATE TABLE shared.t& (id int)')]
    grant = 'GRANT SELECT ON ALL TABLES IN SCHEMA shared TO '
    operations = {
        'GRANT and REVOKE': statements(each(20, grant + 'late', 'REVOKE ALL ON ALL TABLES IN SCHEMA shared FROM late')),
        'GRANT and DROP OWNED': statements(each(20, grant + 'late', 'DROP OWNED BY late')),
    }

    def grow(self, system, old, new):
        system.sql(loop(old + 1, new, 'CREATE ROLE user&', 500), dbname='postgres')
        system.sql(self.grant + ', '.join(f'user{i}' for i in range(old + 1, new + 1)))


class Statements(Dimension):
    """statements in a transaction"""
    largest = 40000
    operations = {
        'INSERT ... RETURNING': statements(
            lambda size: ['BEGIN', *each(size, 'INSERT INTO note DEFAULT VALUES RETURNING id'), 'COMMIT']),
        'EXCEPTION blocks': statements(lambda size: [f"""DO 'BEGIN FOR i IN 1..{size} LOOP
            BEGIN INSERT INTO note DEFAULT VALUES; EXCEPTION WHEN others THEN NULL; END; END LOOP; END'"""]),
    }


class Value(Dimension):
    """megabytes in one value"""
    largest = 500
    setup = ['CREATE TABLE document (id int PRIMARY KEY, path text UNIQUE, reads int, body text)',
             'ALTER TABLE document ALTER body SET STORAGE EXTERNAL']
    operations = {
        'INSERT': statements(lambda size: [f"INSERT INTO document VALUES (1, 'a', 0, repeat(md5(''), {size} << 15))"],
                             before=['TRUNCATE document']),
        'UPDATE of another column': statements(['UPDATE document SET reads = 1']),
        'UPDATE of a unique column': statements(["UPDATE document SET path = 'b'"]),
    }


class LargeObjects(Dimension):
    """large objects"""
    largest = 80000
    setup = ['CREATE ROLE reader']
    operations = {
        'create': statements(each(300, "SELECT lo_from_bytea(1000000 + &, 'text')")),
        'grant': statements(each(300, 'GRANT SELECT ON LARGE OBJECT 2000& TO reader'),
                            before=each(300, "SELECT lo_from_bytea(2000&, 'text')"),
                            after=each(300, 'SELECT lo_unlink(2000&)')),
        'unlink': statements(each(300, 'SELECT lo_unlink(1000000 + &)')),
    }

    def grow(self, system, old, new):
        system.sql(loop(old + 1, new, "SELECT lo_from_bytea(3000000 + &, 'text')", 1000))


def with_request_ids(system, count):
    system.sql(*(f"SET raft_pg.request_id = '{uuid.uuid4()}'; INSERT INTO note DEFAULT VALUES" for _ in range(count)))


def subscribed(system, count):
    system.spare.sql(loop(1, count, 'INSERT INTO news DEFAULT VALUES', 1), dbname='postgres')
    last = system.spare.sql('SELECT max(id) FROM news', dbname='postgres')
    wait_for('the subscription', lambda: system.leader.ask('SELECT max(id) FROM news') == last)


def consumed(system, count):
    system.sql(*each(count // 50, *each(50, 'INSERT INTO note DEFAULT VALUES'),
                     "SELECT count(*) FROM pg_logical_slot_get_changes('consumer', NULL, NULL)"), user='consumer')


def prepared(system, count):
    system.sql(*(statement for _ in range(count) for name in [uuid.uuid4()] for statement in (
        f"BEGIN; INSERT INTO note DEFAULT VALUES; PREPARE TRANSACTION '{name}'", f"COMMIT PREPARED '{name}'")))


def commits(kind):
    def operation(system, size):
        kind(system, 50)  # lets the slot catch up
        time.sleep(5)  # and the followers' copies of it
        yield
        kind(system, 1000)
    return operation


class OldSnapshot(Dimension):
    """commits since a snapshot"""
    largest = 100000
    limits = dict.fromkeys(['commits with request ids', 'two-phase commits', 'raft_check()'], ['time', 'wal'])
    settings = {'wal_level': 'logical', 'max_prepared_transactions': 10, 'raft_pg.replication_roles': 'consumer',
                'hot_standby_feedback': 'on'}
    # The trigger keeps a group's subscription from applying several transactions as one.
    setup = ['CREATE ROLE consumer LOGIN REPLICATION', 'GRANT ALL ON note, note_id_seq TO consumer',
             'CREATE TABLE news (id int PRIMARY KEY)',
             "CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN new; END'",
             'CREATE TRIGGER pass BEFORE INSERT ON news FOR EACH ROW EXECUTE FUNCTION pass()',
             'ALTER TABLE news ENABLE ALWAYS TRIGGER pass']
    kinds = {'commits with request ids': with_request_ids, 'a subscription': subscribed,
             'a slot': consumed, 'two-phase commits': prepared}
    operations = {name: commits(kind) for name, kind in kinds.items()}

    def grow(self, system, old, new):
        """Begins again, since the last failover has ended the snapshots.  Each kind makes all its commits."""
        if old:
            system.sql("ALTER SUBSCRIPTION news DISABLE", "ALTER SUBSCRIPTION news SET (slot_name = NONE)",
                       'DROP SUBSCRIPTION news', 'TRUNCATE news')
        else:
            system.sql("SELECT pg_create_logical_replication_slot('consumer', 'test_decoding')", user='consumer')
        system.spare.create()
        system.spare.sql('CREATE TABLE news (id serial PRIMARY KEY)', 'CREATE PUBLICATION news FOR TABLE news',
                         dbname='postgres')
        system.sql(f"""CREATE SUBSCRIPTION news CONNECTION '{system.spare.conninfo('postgres')}'
            PUBLICATION news WITH (copy_data = off, synchronous_commit = on)""")
        system.readers = [server.connect() for server in system.servers]
        for reader in system.readers:
            Server.execute(reader, ['BEGIN ISOLATION LEVEL REPEATABLE READ', 'SELECT 1'])
        for kind in self.kinds.values():
            kind(system, new)


def open_sessions(server, count):
    sessions = [server.connect(user='client') for _ in range(count)]
    for session in sessions:
        Server.execute(session, ['SELECT count(*) FROM pg_am'])
    return sessions


def storm(system, size):
    relays = isinstance(system, Group)
    yield system.leader, system.follower if relays else system.leader
    sessions = open_sessions(system.follower if relays else system.leader, size)
    yield
    sessions.clear()


def switchover(system, size):
    sessions = open_sessions(system.leader, size)
    yield
    system.switch_over()
    sessions += open_sessions(system.leader, size)


class Sessions(Dimension):
    """sessions"""
    largest = 1000
    settings = {'max_connections': 1100, 'max_locks_per_transaction': 64, 'raft_pg.relay_roles': 'client'}
    setup = ['CREATE ROLE client LOGIN']
    operations = {'logins through the relay': storm, 'a switchover': switchover}


def idle(system, size):
    time.sleep(10)
    yield
    time.sleep(10)


def restart(system, size):
    system.follower.stop()
    yield
    system.follower.start()
    if isinstance(system, Group):
        system.await_databases(system.follower)


def emptied(system, size):
    system.follower.remove()
    yield
    system.replace_follower()


class Databases(Dimension):
    """databases"""
    largest = 200
    limits = dict.fromkeys(['idle', 'a restart', 'an emptied server', 'CREATE DATABASE', 'a change of a role',
                            *Dimension.common], ['time', 'memory', 'locks', 'wal'])
    settings = {'raft_pg.max_groups': 208, 'max_locks_per_transaction': 64}
    operations = {
        'idle': idle,
        'a restart': restart,
        'an emptied server': emptied,
        'CREATE DATABASE': statements(each(3, 'CREATE DATABASE late&'), after=each(3, 'DROP DATABASE late&')),
        'a change of a role': statements(each(100, 'ALTER ROLE postgres CONNECTION LIMIT 1&'), dbname='postgres'),
    }

    def grow(self, system, old, new):
        system.sql(*(f'CREATE DATABASE tenant{i}' for i in range(old + 1, new + 1)))


DIMENSIONS = {'tables': Tables, 'partitions': Partitions, 'roles': Roles, 'grantees': Grantees,
              'statements': Statements, 'value': Value, 'large_objects': LargeObjects,
              'old_snapshot': OldSnapshot, 'sessions': Sessions, 'databases': Databases}
