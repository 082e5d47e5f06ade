"""Reads options, repeats measurements, and prints their figures."""

import os
import signal
import statistics
import sys

ROUNDS = int(os.environ.get('ROUNDS', 5))

# An exception leaves the "with" blocks, which stop the servers.
for number in signal.SIGTERM, signal.SIGHUP:
    signal.signal(number, lambda *_: sys.exit(1))


def chosen(option, known, default=None):
    """Returns the names that an option lists.  "1" stands for the default, or else for all."""
    names = os.environ.get(option, '1').split()
    if names == ['1']:
        return list(default or known)
    if not set(names) <= set(known):
        sys.exit(f'{option} takes 1, or some of: {" ".join(known)}')
    return names


def formatted(figure):
    return f'{figure:8.0f}' if figure >= 100 or figure == int(figure) else f'{figure:8.3f}'


def measure(title, one_round):
    """Repeats one_round(), which returns figures by name.  Prints all, and returns the medians."""
    print(f'\n{title:66}  median | each round', flush=True)
    rounds = [one_round() for _ in range(ROUNDS)]
    medians = {}
    for name in rounds[0]:
        figures = [one[name] for one in rounds]
        medians[name] = statistics.median(figures)
        print(f'  {name:64}{formatted(medians[name])} |', *map(formatted, figures), flush=True)
    return medians
