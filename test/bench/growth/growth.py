"""Measures whether costs grow as on one server: each dimension at three sizes, beside a primary with a standby.

Prints a line for each operation and cost, and exits with 1 if one misses the bar.  Leaves the ratios of
processor time in growth.data, for the chart.
"""

import os
import resource
import signal
import sys
from pathlib import Path

import psycopg2

from dimensions import DIMENSIONS
from servers import Group, Meter, Plain

# The bar: the ratio to the plain server at most doubles from the smallest size to the largest, and the
# leader needs at most five times the processor time.
MAX_GROWTH = 2
MAX_LEADER_RATIO = 5

# A cost that misses the bar by design must still not be quadratic, which would make it grow 256 times.
MAX_COST_GROWTH = 64

# Each cost has a unit, and a least amount.  A smaller one is noise, and counts as this much.
COSTS = {'time': ('s', 0.05), 'memory': ('MB', 32), 'locks': ('locks', 200), 'wal': ('MB of WAL', 1)}


def measure(system, operation, size):
    """Returns the costs of the leader and of a follower, or the error with which the operation has failed."""
    steps = operation(system, size)
    meters = {}
    try:
        system.settle()
        servers = next(steps)
        meters = {server: Meter(server) for server in {*(servers or system.servers)} - {None}}
        next(steps, None)
        system.settle()
        costs = {server: meters.pop(server).finish() for server in list(meters)}
        leader, follower = servers or (system.leader, next(
            (server for server in system.servers if server is not system.leader and server.postmaster)))
        next(steps, None)
        return {'leader': costs[leader], 'follower': costs.get(follower)}
    except psycopg2.Error as error:
        for meter in meters.values():
            meter.finish()
        if isinstance(system, Plain):
            raise
        return str(error).splitlines()[0]


def run(dimension, sizes):
    """Returns for each operation a list with the results of both systems at each size."""
    operations = dimension.operations | dimension.common
    results = {name: [] for name in operations}
    with Plain(dimension.settings) as plain, Group(dimension.settings) as group:
        group.yardstick = plain
        for system in plain, group:
            system.sql('CREATE TABLE note (id serial PRIMARY KEY)', *dimension.setup)
        for old, size in zip([0] + sizes, sizes):
            for system in plain, group:
                dimension.grow(system, old, size)
                system.sql('VACUUM ANALYZE')
                system.settle()
                for server in system.servers:
                    server.sql('CHECKPOINT')
            for name, operation in operations.items():
                results[name].append([measure(system, operation, size) for system in (plain, group)])
    return results


def ratios_of(pairs, cost):
    least = COSTS[cost][1]
    return [max(ours, least) / max(theirs, least) for theirs, ours in pairs]


def grows(pairs, cost):
    """Returns true if the ratio more than doubles.  At the smallest size, the samples may miss a whole peak."""
    first, *_, last = ratios_of(pairs, cost)
    return last > MAX_GROWTH * max(first, 1 if cost in ('memory', 'locks') else 0.5)


def judge(results, server, cost, is_limit):
    """Returns what to say about one cost of an operation: nothing if it meets the bar."""
    pairs = [[result[server][cost] for result in pair] for pair in results]
    if not grows(pairs, cost) and ((server, cost) != ('leader', 'time') or
                                   max(ratios_of(pairs, cost)) <= MAX_LEADER_RATIO):
        return ''
    if server == 'follower' and not grows([(theirs['leader'][cost], ours[server][cost])
                                           for theirs, ours in results], cost):
        return 'as the primary'
    first, *_, last = (max(ours, COSTS[cost][1]) for _, ours in pairs)
    return 'see limits.md' if is_limit and last <= MAX_COST_GROWTH * first else 'MISSED'


def report(name, results, sizes, limits, chart):
    """Prints the costs of an operation, other than those that are too small to count.  Returns the misses."""
    if errors := [ours for _, ours in results if isinstance(ours, str)]:
        print(f'  {name:32}REFUSED: {errors[0]}')
        return 1
    misses = 0
    for server in 'leader', 'follower':
        for cost, (unit, least) in COSTS.items():
            if not all(result[server] for pair in results for result in pair):
                continue
            pairs = [[result[server][cost] for result in pair] for pair in results]
            ratios = ratios_of(pairs, cost)
            verdict = judge(results, server, cost, cost in limits)
            misses += verdict == 'MISSED'
            if cost == 'time':
                chart[server] += [*(f'{size} {ratio}' for size, ratio in zip(sizes, ratios)), '']
            if cost == 'time' or max(map(max, pairs)) > least:
                print(f'  {name:32}{server:9}{unit:10}', *(
                    f'{ours:9.2f} /{theirs:9.2f} ={ratio:6.1f}' for (theirs, ours), ratio in zip(pairs, ratios)),
                    verdict, flush=True)
    return misses


def main():
    keys = list(DIMENSIONS) if os.environ['GROWTH'] == '1' else os.environ['GROWTH'].split()
    if not set(keys) <= set(DIMENSIONS):
        sys.exit(f'GROWTH takes 1, or some of: {" ".join(DIMENSIONS)}')
    # An exception leaves the "with" blocks, which stop the servers.
    for number in signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, lambda *_: sys.exit(1))
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)

    misses = 0
    for key in keys:
        dimension = DIMENSIONS[key]()
        sizes = [max(dimension.largest // int(os.environ.get('SHRINK', 1)) // n, 1) for n in (16, 4, 1)]
        chart = {'leader': [], 'follower': []}
        print(f'\n{dimension.__doc__ + ": raft_pg / plain = ratio":53}', *(f'{size:28}' for size in sizes), flush=True)
        for name, results in run(dimension, sizes).items():
            misses += report(name, results, sizes, dimension.limits.get(name, ()), chart)
        with Path('growth.data').open('a') as data:
            for lines in chart.values():
                print(f'# "{dimension.__doc__}"', *lines, '', sep='\n', file=data)
    print(f'\n{misses} costs miss the bar')
    sys.exit(misses > 0)


main()
