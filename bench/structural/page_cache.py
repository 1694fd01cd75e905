"""Keeps a share of a node's files out of the page cache, and counts the disk reads that follow."""

from __future__ import annotations

import contextlib
import os
import re
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import processes
from launcher import Failed

PAGE_BYTES = os.sysconf("SC_PAGE_SIZE")
SECTOR_BYTES = 512
# Each stretch of this size begins with one evicted range. Read-ahead does not usually reach from one range to the next,
# so a miss causes one disk request.
STRETCH_BYTES = 2 << 20
# A page that was read is evicted again long before it is likely to be needed.
SWEEP_SECONDS = 0.02


class Files:
    """The large files in a folder, which must be idle."""

    def __init__(self, folder: Path, cleanup: contextlib.ExitStack) -> None:
        self.sizes: dict[int, int] = {}
        for path in folder.rglob("*"):
            if path.is_file() and (size := path.stat().st_size) >= STRETCH_BYTES:
                descriptor = cleanup.enter_context(path.open("rb")).fileno()
                self.sizes[descriptor] = size

                # Linux cannot evict a part of a large folio. Without read-ahead, `load` caches single pages.
                os.fsync(descriptor)
                os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_DONTNEED)
                os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_RANDOM)
        self.load()

    def stretches(self) -> list[tuple[int, int]]:
        return [(file, start) for file, size in self.sizes.items() for start in range(0, size, STRETCH_BYTES)]

    def load(self) -> None:
        for file, start in self.stretches():
            os.pread(file, STRETCH_BYTES, start)

    @contextlib.contextmanager
    def evicting(self, share: float) -> Iterator[None]:
        """Evicts during the block, and caches everything again after it."""
        length = max(1, round(share * STRETCH_BYTES / PAGE_BYTES)) * PAGE_BYTES
        stretches = self.stretches()
        stop = threading.Event()

        def sweep() -> None:
            while not stop.wait(SWEEP_SECONDS):
                for file, start in stretches:
                    os.posix_fadvise(file, start, length, os.POSIX_FADV_DONTNEED)

        with ThreadPoolExecutor(1) as pool:
            sweeper = pool.submit(sweep)
            try:
                yield
            finally:
                stop.set()
        sweeper.result()
        self.load()


class DiskReads:
    """The disk requests of a process from now on. Linux counts only its bytes, so the device gives their mean size."""

    def __init__(self, pid: int, folder: Path) -> None:
        device = folder.stat().st_dev
        self.device = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
        self.pid = pid
        self.before = self.counters()

    def counters(self) -> tuple[int, int, int]:
        """The bytes of the process, and the requests and bytes of the device."""
        own = re.search(r"^read_bytes: (\d+)", processes.read(f"/proc/{self.pid}/io"), re.MULTILINE)
        device = processes.read(self.device).split()
        if not own or not device:
            raise Failed(f"cannot read /proc/{self.pid}/io and {self.device}; name a folder on a disk with --dir")
        return int(own[1]), int(device[0]), int(device[2]) * SECTOR_BYTES

    def so_far(self) -> float:
        own_bytes, requests, all_bytes = (now - then for now, then in zip(self.counters(), self.before, strict=True))
        return requests * own_bytes / all_bytes if all_bytes else 0
