"""Event counts of running processes, for `put-cost`."""

from __future__ import annotations

import contextlib
import glob
import os
import re
import subprocess
from abc import ABC, abstractmethod
from collections.abc import Iterator

import processes


class Tool(ABC):
    columns: tuple[str, ...]

    def launcher(self, folder: str) -> list[str]:
        """Returns the prefix of a node's command line."""
        return []

    @abstractmethod
    def counting(self, pids: list[int], folder: str) -> contextlib.AbstractContextManager[list[float]]:
        """Counts during a `with` block. Afterwards, the list has the total of each column."""


class Perf(Tool):
    """A handoff is one thread waking another of the same process."""

    columns = ("CPU, µs", "System calls", "Context switches", "Handoffs")

    @contextlib.contextmanager
    def counting(self, pids: list[int], folder: str) -> Iterator[list[float]]:
        totals: list[float] = []
        with contextlib.ExitStack() as stack:
            running = [stack.enter_context(self.attach(pid)) for pid in pids]
            yield totals
            outputs = [perf.communicate()[1].splitlines() for perf in running]
        totals += [sum(float(lines[n].split(";")[0]) for lines in outputs) for n in range(len(self.columns))]
        totals[0] *= 1000

    @staticmethod
    def attach(pid: int) -> subprocess.Popen[str]:
        own_threads = " || ".join(f"pid == {thread}" for thread in processes.threads(pid))
        command = ["perf", "stat", "-x;", "-p", str(pid), "-e", "task-clock,raw_syscalls:sys_enter,context-switches"]
        # The flags exclude wakeups by interrupts.
        command += ["-e", "sched:sched_waking", "--filter", f"({own_threads}) && !(common_flags & 24)"]
        # perf counts while this command runs, which is until its input is closed.
        command += ["--", "sh", "-c", "echo; cat"]
        pipe = subprocess.PIPE
        perf = subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, text=True)
        if not (perf.stdout and perf.stdout.readline()):
            raise SystemExit(f"perf failed: {perf.communicate()[1]}")
        return perf


class Callgrind(Tool):
    """Instructions are those in user space. Allocations are calls of mimalloc, including reallocations."""

    columns = ("Instructions", "Allocations")

    def launcher(self, folder: str) -> list[str]:
        files = [f"--vgdb-prefix={folder}/vgdb", f"--callgrind-out-file={folder}/callgrind.%p"]
        return ["valgrind", "-q", "--tool=callgrind", "--compress-strings=no", *files]

    @contextlib.contextmanager
    def counting(self, pids: list[int], folder: str) -> Iterator[list[float]]:
        def send(command: str) -> None:
            for pid in pids:
                vgdb = ["vgdb", f"--vgdb-prefix={folder}/vgdb", f"--pid={pid}", command]
                subprocess.run(vgdb, check=True, capture_output=True, timeout=120)

        totals = [0.0, 0.0]
        send("zero")
        yield totals
        send("dump")
        for path in glob.glob(f"{folder}/callgrind.*.*"):
            for column, count in enumerate(self.parse(processes.read(path))):
                totals[column] += count
            os.remove(path)

    @staticmethod
    def parse(dump: str) -> tuple[int, int]:
        instructions, allocations, caller, callee = 0, 0, "", ""
        for line in dump.splitlines():
            name, _, value = line.partition("=")
            if name == "fn":
                caller = value
            elif name == "cfn":
                callee = value
            elif name == "calls" and re.match(r"mi_\w*alloc", callee) and not caller.startswith(("mi_", "_mi_")):
                allocations += int(value.split()[0])
            elif line.startswith("totals:"):
                instructions = int(line.split()[1])
        return instructions, allocations
