"""Failovers and switchovers of raft_pg during heavy work, or just after it.

Batches go to the table "event", migrations to "account", and small commits to "note".  Besides,
each table has a client that inserts ten rows a second, and whose pauses are measured.
"""

import contextlib
import functools
import os
import re
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from clients import Client, longest_pause, lost_rows, repeating, wait_for_writes, writing
from clusters import NODES, Raft, connect, conninfo, create_database, run, sql, value, wait_for
from memory import PeakMemory, evict
from rounds import chosen, measure

GIGABYTES = float(os.environ.get('GB', 0))
DURATION = int(os.environ.get('DURATION', 60))
ACCOUNTS = int(os.environ.get('ROWS', 2_000_000))
EVENTS = int(GIGABYTES * 1_000_000) or 300_000
EVENT_BODY = 800 if GIGABYTES else 100  # a million long events take 1 GB with their indexes
WRITERS = 32
BATCH_ROWS = 100
TABLES = 'event', 'account', 'note'


def insert_events(count, body):
    """All keys but the primary one are random, so each row needs other pages of four indexes."""
    return f"""INSERT INTO event (token, owner, name, due, body)
        SELECT random() * 9e18, random() * 1e6, to_hex((random() * 9e18)::bigint),
            to_timestamp(random() * 2e9), repeat('x', {body})
        FROM generate_series(1, {count})"""


# In one transaction, the load needs no WAL.
LOAD = [
    'BEGIN',
    """CREATE TABLE event (id bigserial, token bigint, owner int, name text, due timestamptz,
        body text)""",
    insert_events(EVENTS, EVENT_BODY),
    'ALTER TABLE event ADD PRIMARY KEY (id)',
    'CREATE UNIQUE INDEX ON event (token)',
    'CREATE INDEX ON event (owner, due)',
    'CREATE INDEX ON event (lower(name))',
    'CREATE INDEX ON event (due)',
    f"""CREATE TABLE account AS
        SELECT id, id % 1000 AS balance, to_hex(hashint4(id)) || id || '@example.org' AS email
        FROM generate_series(1, {ACCOUNTS}) id""",
    'ALTER TABLE account ADD PRIMARY KEY (id)',
    'CREATE INDEX ON account (balance)',
    'CREATE TABLE note (id bigserial PRIMARY KEY)',
    'COMMIT',
    'VACUUM (FREEZE, ANALYZE)',
]

# No two writers update the same row.
BATCH = f"""BEGIN;
    {insert_events(BATCH_ROWS, 100)};
    UPDATE event SET due = to_timestamp(random() * 2e9) WHERE id = ANY (ARRAY(
        SELECT (random() * {EVENTS // WRITERS})::bigint * {WRITERS} + :client_id
        FROM generate_series(1, 10)));
    COMMIT;"""

MIGRATION = ['BEGIN', 'ALTER TABLE account ADD region int', 'UPDATE account SET region = id % 10',
             'COMMIT']
REWRITE = ['ALTER TABLE account ALTER balance TYPE bigint USING balance + 1']
UNIQUE_INDEX = ['CREATE UNIQUE INDEX account_email ON account (email)']
UNDO = ['ALTER TABLE account DROP IF EXISTS region', 'DROP INDEX IF EXISTS account_email']


def catch_up(cluster):
    """Waits until all nodes have applied the log and built their indexes."""
    for node in NODES:
        wait_for('a node to catch up', lambda: sql(
            node, 'SELECT raft_barrier()', 'SELECT 1 FROM pg_index HAVING bool_and(indisvalid)'))
    return cluster.wait_until_healthy()


def begin_round(cluster):
    """Cleans up after the last round, and returns the leader and its successor."""
    sql(catch_up(cluster)[0], *UNDO)
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda node: sql(node, 'VACUUM account', 'CHECKPOINT'), NODES))
    return catch_up(cluster)


@contextlib.contextmanager
def table_clients(cluster):
    """A client for each table writes during this block.  Fails if one of their rows is lost."""
    clients = [Client(table) for table in TABLES]
    with writing(clients, interval=0.1):
        yield clients
    if lost := lost_rows(cluster, clients):
        sys.exit(f'{lost} acknowledged rows are lost')


def kill(cluster, leader, clients):
    """Kills the leader, and returns the longest time for which a table took no write."""
    begin = time.monotonic()
    with cluster.killed(leader):
        wait_for_writes(clients)
        return max(longest_pause([client], begin) for client in clients)


def timed(leader, statements):
    begin = time.monotonic()
    sql(leader, *statements)
    return time.monotonic() - begin


def pgbench(leader, seconds, *options):
    """Returns the command for a pgbench that reads its script from standard input."""
    return ['pgbench', '-n', '-M', 'prepared', '-f', '-', f'-T{seconds}', *options,
            conninfo(leader)]


def rate_of_small_commits(leader, seconds):
    output = run(*pgbench(leader, seconds), stdin='INSERT INTO note DEFAULT VALUES')
    return float(re.search(r'tps = ([0-9.]+)', output)[1])


@contextlib.contextmanager
def batch_writers(leader):
    """The writers run during this block.  Yields a function that counts their batches so far."""
    def position():
        if errors := Path('pgbench.err').read_text():
            sys.exit(errors)
        return value(leader, 'SELECT max(id) FROM event') / BATCH_ROWS

    with open('pgbench.err', 'w') as log:
        process = subprocess.Popen(pgbench(leader, DURATION + 900, f'-c{WRITERS}'), text=True,
                                   stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=log)
    try:
        first = position()
        with process.stdin:
            process.stdin.write(BATCH)
        yield lambda: position() - first
    finally:
        process.kill()
        process.wait()


def replay_lag(follower, client):
    """Returns how long ago the first row of the client was acknowledged that a follower does not have.

    Followers show transactions in the order of their commits, so this is the lag of all tables.
    It relies on nothing that raft_pg says about itself.
    """
    now = time.monotonic()
    follower.execute(f'SELECT coalesce(min(id), 0) FROM {client.table}')
    newest, = follower.fetchone()
    return max([0] + [now - at for at, key in client.acknowledged if key < newest])


def rates_without_back_pressure(cluster, leader, seconds):
    """Returns the rates of small commits and of batches when they only compete for the machine."""
    cluster.alter_system('SET raft_pg.max_replay_lag = 0')
    with batch_writers(leader) as batches:
        time.sleep(1)
        before = batches()
        rates = rate_of_small_commits(leader, seconds), (batches() - before) / seconds
    cluster.alter_system('RESET raft_pg.max_replay_lag')
    return rates


def kill_under_batches(cluster):
    leader, _ = begin_round(cluster)
    seconds = max(DURATION // 12, 1)
    alone = rate_of_small_commits(leader, seconds)
    unslowed, unslowed_batches = rates_without_back_pressure(cluster, leader, seconds)

    leader, _ = catch_up(cluster)
    followers = [connect(node).cursor() for node in NODES if node != leader]
    lags = []
    with table_clients(cluster) as clients, batch_writers(leader) as batches:
        def sample():
            lags.append(min(replay_lag(follower, clients[-1]) for follower in followers))

        with repeating(0.25, sample):
            time.sleep(DURATION - 4 * seconds)
            beside = rate_of_small_commits(leader, 2 * seconds)
            time.sleep(2 * seconds)
            batch_rate = batches() / DURATION
        sample()
        outage = kill(cluster, leader, clients)
    return {
        f'lag of the best follower after {DURATION} s, s': lags[-1],
        '  at most until then, s': max(lags),
        'time without writes after a kill, s': outage,
        'batches/s': batch_rate,
        '  with max_replay_lag = 0': unslowed_batches,
        'small commits/s of one client, alone': alone,
        '  beside the writers': beside,
        '  beside the writers, with max_replay_lag = 0': unslowed,
        '  share of that which back pressure leaves': beside / unslowed,
    }


def kill_after_migration(cluster):
    leader, _ = begin_round(cluster)
    with table_clients(cluster) as clients:
        work = timed(leader, MIGRATION)
        outage = kill(cluster, leader, clients)
    return {
        'the work, s': work,
        'time without writes after a kill, s': outage,
        '  over the time of the work': outage / work,
    }


def switchover_after(statements, cluster):
    leader, successor = begin_round(cluster)
    with table_clients(cluster) as clients:
        work = timed(leader, statements)
        begin = time.monotonic()
        cluster.switch_over(leader, successor)
        call = time.monotonic() - begin
        catch_up(cluster)  # what is left of the work could still stop a writer
    pauses = {f'  of {client.table}': longest_pause([client], begin) for client in clients}
    return {
        'the work, s': work,
        'raft_transfer_leadership(), s': call,
        'longest pause of any table, s': max(pauses.values()),
        **pauses,
    }


CASES = {
    'kill_batches': kill_under_batches,
    'kill_migration': kill_after_migration,
    'kill_logical': kill_after_migration,
    'switch_migration': functools.partial(switchover_after, MIGRATION),
    'switch_rewrite': functools.partial(switchover_after, REWRITE),
    'switch_index': functools.partial(switchover_after, UNIQUE_INDEX),
}


def measure_on_real_disk(cases, original):
    with Raft('large', original) as cluster:
        print(value(NODES[0], """SELECT format('The database has %s MB, and shared_buffers %s.',
            pg_database_size('app') >> 20, current_setting('shared_buffers'))"""))
        memory = PeakMemory(cluster)
        evict(cluster)
        with repeating(1, lambda: evict(cluster)), repeating(0.5, memory.sample):
            for case in cases:
                measure(case, lambda: CASES[case](cluster))
        memory.report()


def measure_on_small_database(cases, original):
    """Only the batches get cold data, from few buffers and a simulated disk."""
    cold = {'settings': ['shared_buffers=16MB'],
            'environment': [f'LD_PRELOAD={Path("slow_reads.so").resolve()}']}
    options = {'kill_batches': cold, 'kill_logical': {'settings': ['wal_level=logical']}}
    for case in cases:
        with Raft(case, original, **options.get(case, {})) as cluster:
            measure(case, lambda: CASES[case](cluster))


def main():
    if GIGABYTES:
        del CASES['kill_logical']  # it needs servers of its own
    cases = chosen('BUSY', CASES)
    original = Path(os.environ.get('DIR', '.'), f'app-{GIGABYTES:g}GB-{ACCOUNTS}rows')
    if not original.exists():
        create_database(original, LOAD)
    if GIGABYTES:
        measure_on_real_disk(cases, original)
    else:
        measure_on_small_database(cases, original)


main()
