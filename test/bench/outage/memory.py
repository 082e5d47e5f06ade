"""Keeps a cluster's data out of the kernel's cache, and watches the memory of its processes."""

import collections
import contextlib
import os
import re
from pathlib import Path

from clusters import HOST, NODES


def evict(cluster):
    """Drops the clean pages of all relations from the cache, and starts to write the others."""
    for node in NODES:
        for path in cluster.data(node).glob('base/[0-9]*/*'):
            with contextlib.suppress(FileNotFoundError):
                # Small relations, such as catalogs, would stay cached on any server.
                if path.stat().st_size > 8 << 20:
                    with path.open() as file:
                        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def kind_of_process(title):
    if 'Raft stream' in title:
        return 'session of another member'
    if HOST in title:
        return 'session of a client' if title.startswith('postgres: ') else 'postmaster'
    name = re.match(
        r'postgres: (raft_pg [a-z ]+|startup|checkpointer|logical [a-z ]+|[a-z]+( [a-z]+)?)', title)
    return name[1].strip() if name else 'postmaster'


class PeakMemory:
    """The most resident memory that a sample has found in one process of each kind."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.peaks = collections.defaultdict(collections.Counter)

    def sample(self):
        for node in NODES:
            for process in self.cluster.processes(node):
                with contextlib.suppress(OSError):
                    status = Path(f'/proc/{process.pid}/status').read_text()
                    if title := Path(f'/proc/{process.pid}/cmdline').read_text():
                        peak = self.peaks[kind_of_process(title)]
                        for field, kilobytes in re.findall(r'(Rss\w+):\s*(\d+)', status):
                            peak[field] = max(peak[field], int(kilobytes) / 1024)

    def report(self):
        print(f'\n{"Peak memory of one process, MB":42} private  shared')
        for kind, peak in sorted(self.peaks.items()):
            print(f'  {kind:40}{peak["RssAnon"]:8.0f}{peak["RssShmem"]:8.0f}')
