"""What clients of a small database see when the leader goes: raft_pg beside Patroni with etcd.

Six clients, one for each order of the hosts, let libpq find the leader.  Three probes keep trying
to write on one node each, so they find a new leader without waiting for a frozen node.
"""

import collections
import itertools
import time

from clients import Client, longest_pause, lost_rows, wait_for_writes, writing
from clusters import NODES, Patroni, Raft, create_database, sql
from rounds import chosen, measure

TIMEOUT = 2  # the least connect_timeout of libpq 15
NO_WRITES = 'time without writes, s'


def kill(cluster, clients, leader):
    with cluster.killed(leader):
        wait_for_writes(clients)


def freeze(cluster, clients, leader):
    with cluster.frozen(leader):
        wait_for_writes(clients)


def switchover(cluster, clients, leader):
    cluster.switch_over(*cluster.wait_until_healthy())
    cluster.wait_until_healthy()


def rolling_restart(cluster, clients, leader):
    for node in NODES:
        if node != leader:
            cluster.restart(node)
            cluster.wait_until_healthy()
    switchover(cluster, clients, leader)
    if isinstance(cluster, Raft):  # Patroni's switchover has restarted it
        cluster.restart(leader)
        cluster.wait_until_healthy()


FAULTS = {fault.__name__: fault for fault in (kill, freeze, switchover, rolling_restart)}


def one_round(cluster, fault):
    clients = [Client('note', order, TIMEOUT, duration=0.02)
               for order in itertools.permutations(NODES)]
    everybody = clients + [Client('note', [node], TIMEOUT) for node in NODES]
    with writing(everybody, interval=0.02):
        leader, _ = cluster.wait_until_healthy()
        begin = time.monotonic()
        fault(cluster, clients, leader)
    errors = sum((client.errors for client in clients), collections.Counter())
    return {
        NO_WRITES: longest_pause(everybody, begin),
        'longest pause of one client, s': max(longest_pause([one], begin) for one in clients),
        'errors at BEGIN, which lose no work': errors['BEGIN'],
        'errors within a transaction': errors['INSERT'] + errors['SELECT'],
        'commits with an unknown outcome': errors['COMMIT'],
        'acknowledged rows that are lost': lost_rows(cluster, everybody),
    }


def main():
    systems = chosen('OUTAGE', ['raft_pg', *Patroni.TIMINGS], ['raft_pg', 'patroni_shortest'])
    faults = chosen('FAULTS', FAULTS, ['kill', 'freeze'])
    outage = {}
    create_database('empty', [])
    for system in systems:
        with Raft(system, 'empty') if system == 'raft_pg' else Patroni(system) as cluster:
            sql(cluster.wait_until_healthy()[0], 'CREATE TABLE note (id int PRIMARY KEY)')
            for fault in faults:
                medians = measure(f'{system}: {fault}', lambda: one_round(cluster, FAULTS[fault]))
                outage[system, fault] = medians[NO_WRITES]
    print()
    for (system, fault), seconds in outage.items():
        if system != 'raft_pg' and 'raft_pg' in systems:
            ratio = outage['raft_pg', fault] / seconds
            print(f'{fault}: time without writes of raft_pg over that of {system}: {ratio:.3f}')


main()
