"""What the kernel tells of processes in /proc, and how they are held and let go."""
import collections
import os
import re
import signal
import threading
import time

TICKS_A_SECOND = os.sysconf("SC_CLK_TCK")


def read(path):
    """A file of /proc; empty if its process has ended."""
    try:
        with open(path, encoding="utf-8", errors="replace") as file:
            return file.read()
    except OSError:
        return ""


def family(pid):
    """A process, its children, theirs, and so on."""
    children = {}
    for entry in filter(str.isdigit, os.listdir("/proc")):
        if stat := read(f"/proc/{entry}/stat"):
            parent = int(stat.rpartition(")")[2].split()[1])
            children.setdefault(parent, []).append(int(entry))
    found = [pid]
    for one in found:
        found += children.get(one, [])
    return found


def threads(pid):
    """Names of a process's threads, by thread id."""
    try:
        return {int(tid): read(f"/proc/{pid}/task/{tid}/comm").strip() for tid in os.listdir(f"/proc/{pid}/task")}
    except OSError:
        return {}


def processor_seconds(pids):
    """What processes have had of the processors so far."""
    ticks = 0
    for pid in pids:
        if stat := read(f"/proc/{pid}/stat"):
            user, system = stat.rpartition(")")[2].split()[11:13]
            ticks += int(user) + int(system)
    return ticks / TICKS_A_SECOND


def precise_seconds(pid):
    """The CPU time of a process with nanosecond resolution, including threads that have exited."""
    # The clock id that clock_getcpuclockid(3) returns on Linux; Python does not expose that function.
    return time.clock_gettime(~pid << 3 | 2)


def switches(pids, kinds=("voluntary", "nonvoluntary")):
    """The context switches of each of their threads so far. A voluntary one is a sleep."""
    counts = {}
    for pid in pids:
        for tid in threads(pid):
            lines = read(f"/proc/{pid}/task/{tid}/status").splitlines()
            counts[tid] = sum(int(line.split()[1]) for line in lines if line.startswith(kinds))
    return counts


class Cost:
    """What processes take from now on."""

    def __init__(self, pids):
        self.pids = pids
        self.seconds, self.switches = processor_seconds(pids), switches(pids)

    def so_far(self):
        """Processor seconds and context switches since then. What a thread that has ended switched is lost."""
        switched = sum(self.switches_by_thread().values())
        return {"processorSeconds": processor_seconds(self.pids) - self.seconds, "contextSwitches": switched}

    def switches_by_thread(self):
        """Context switches since then, by the names of threads."""
        names = {tid: name for pid in self.pids for tid, name in threads(pid).items()}
        counts = collections.Counter()
        for tid, count in switches(self.pids).items():
            counts[names.get(tid, "")] += count - self.switches.get(tid, 0)
        return counts


def rss(pids):
    """Resident MB of each."""
    return {pid: int(re.search(r"VmRSS:\s+(\d+)", read(f"/proc/{pid}/status"))[1]) / 1024 for pid in pids}


class Peak:
    """How much more memory the largest node takes while something is done."""

    def __init__(self, pids):
        self.pids, self.before, self.most, self.over = pids, rss(pids), 0, False
        self.thread = threading.Thread(target=self.watch)

    def watch(self):
        while not self.over:
            now = rss(self.pids)
            self.most = max(self.most, *(now[pid] - self.before[pid] for pid in self.pids))
            time.sleep(0.05)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.over = True
        self.thread.join()


def wait_until_idle(pids, limit=30, interval=0.5):
    """Waits until processes have done what was left to do: together they take less than a tenth of a processor."""
    end = time.monotonic() + limit
    while time.monotonic() < end:
        before = processor_seconds(pids)
        time.sleep(interval)
        if processor_seconds(pids) - before < interval / 10:
            return


def wait_for_compactions(pids: list[int], limit: float = 120, rounds: int = 1) -> None:
    """JettraDB starts its last compactions after two quiet seconds."""
    for _ in range(rounds):
        time.sleep(2.5)
        wait_until_idle(pids, limit)


def memory_mib(pid: int, field: str) -> float:
    """A field of the process's status, such as VmHWM; 0 after its exit."""
    found = re.search(rf"{field}:\s+(\d+)", read(f"/proc/{pid}/status"))
    return int(found[1]) / 1024 if found else 0


def send(pids, number):
    """Sends a signal to those that are still there."""
    for pid in pids:
        try:
            os.kill(pid, number)
        except ProcessLookupError:
            pass


def hold(pids):
    """Lets processes stand still, so that others have the machine."""
    send(pids, signal.SIGSTOP)


def let_go(pids):
    """Lets them go on."""
    send(pids, signal.SIGCONT)
