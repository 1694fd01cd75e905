"""A memory limit for a server, for `query-engine` and `scale`."""

from __future__ import annotations

import contextlib
import os
import resource
import uuid
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import processes
from launcher import Launch


@dataclass
class Limit:
    name: str
    launch: Launch


@contextlib.contextmanager
def memory_limit(size: int, prefers_cgroup: bool) -> Iterator[Limit]:
    """A cgroup below this process's own if one can be created, and otherwise `RLIMIT_DATA`."""
    own = dict(line.split(":", 2)[1:] for line in processes.read("/proc/self/cgroup").splitlines())
    if "memory" in own:
        parent, memory, swap = f"/memory{own['memory']}", "memory.limit_in_bytes", "memory.swappiness"
    else:
        parent, memory, swap = own.get("", ""), "memory.max", "memory.swap.max"
    group = Path(f"/sys/fs/cgroup{parent}", f"jettra-bench-{uuid.uuid4()}")
    limit = Limit("RLIMIT_DATA", Launch(prepare=lambda: resource.setrlimit(resource.RLIMIT_DATA, (size, size))))
    with contextlib.ExitStack() as cleanup:
        if prefers_cgroup and (group.parent / "cgroup.procs").exists():
            with contextlib.suppress(OSError):
                group.mkdir()
                cleanup.callback(group.rmdir)
                (group / memory).write_text(str(size))
                if (group / swap).exists():
                    (group / swap).write_text("0")
                members = group / "cgroup.procs"
                limit = Limit("a cgroup", Launch(prepare=lambda: members.write_text(str(os.getpid()))))
        yield limit
