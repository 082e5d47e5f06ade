"""Clients that keep inserting rows, and note when each was acknowledged."""

import collections
import contextlib
import itertools
import os
import random
import socket
import threading
import time

import psycopg2

from clusters import NODES, connect, sql, wait_for

# The clients' keys are negative, which tells their rows from all others.
keys = itertools.count(-1, -1)


@contextlib.contextmanager
def repeating(interval, *actions):
    """Calls each action again and again during this block, in a thread of its own."""
    done = threading.Event()
    errors = []

    def repeat(action):
        try:
            while not done.wait(interval * random.uniform(0.5, 1.5)):
                action()
        except Exception as error:
            errors.append(error)

    threads = [threading.Thread(target=repeat, args=[action], daemon=True) for action in actions]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        done.set()
    for thread in threads:
        thread.join()
    if errors:
        raise errors[0]


@contextlib.contextmanager
def time_limit(connection, seconds):
    """Breaks the connection if this block takes longer.  A frozen server would ignore a cancel."""
    with socket.socket(fileno=os.dup(connection.fileno())) as line:
        timer = threading.Timer(seconds, line.shutdown, [socket.SHUT_RDWR])
        timer.start()
        try:
            yield
        finally:
            timer.cancel()
            timer.join()


class Client:
    """With several nodes, it lets libpq find the leader.  With one, it keeps trying there.

    It gives a login or a transaction up after "timeout" seconds.  With "duration", each
    transaction stays open for so many seconds.
    """

    def __init__(self, table, nodes=NODES, timeout=900, duration=None):
        self.table = table
        self.nodes = nodes
        self.timeout = timeout
        self.duration = duration
        self.connection = None
        self.acknowledged = []  # pairs of time and key
        self.errors = collections.Counter()  # by the first word of the statement

    def write(self):
        """Tries to insert one row."""
        seeks_leader = len(self.nodes) > 1
        try:
            if not self.connection or self.connection.closed:
                self.connection = connect(
                    *self.nodes, connect_timeout=self.timeout,
                    target_session_attrs='read-write' if seeks_leader else 'any')
        except psycopg2.Error:
            time.sleep(0.08)
            return

        key = next(keys)
        statements = [f'INSERT INTO {self.table} (id) VALUES ({key})']
        if self.duration:
            statements = ['BEGIN', *statements, f'SELECT pg_sleep({self.duration})', 'COMMIT']
        try:
            with time_limit(self.connection, self.timeout):
                for statement in statements:
                    self.connection.cursor().execute(statement)
                self.acknowledged.append((time.monotonic(), key))
        except psycopg2.Error:
            self.errors[statement.split()[0]] += 1
            if seeks_leader:
                self.connection.close()


@contextlib.contextmanager
def writing(clients, interval):
    """The clients write from before this block until after it."""
    with repeating(interval, *(client.write for client in clients)):
        wait_for_writes(clients)
        yield
        wait_for_writes(clients)
    for client in clients:
        if client.connection:
            client.connection.close()


def wait_for_writes(clients):
    """Waits until each client that looks for the leader has written a few more rows."""
    goals = {client: len(client.acknowledged) + 5 for client in clients if len(client.nodes) > 1}
    wait_for('writes', lambda: all(len(client.acknowledged) >= goals[client] for client in goals))


def longest_pause(clients, since):
    """Returns the longest time after "since" in which none of them had a write acknowledged."""
    times = sorted(at for client in clients for at, _ in client.acknowledged if at > since)
    return max(later - earlier for earlier, later in zip([since] + times, times))


def lost_rows(cluster, clients):
    """Counts the acknowledged rows that the leader does not have, once both other nodes follow it."""
    leader, _ = cluster.wait_until_healthy()
    lost = 0
    for client in clients:
        stored = {key for key, in sql(leader, f'SELECT id FROM {client.table} WHERE id < 0')}
        lost += sum(key not in stored for _, key in client.acknowledged)
    return lost
