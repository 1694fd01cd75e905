//! Finds the process groups that a program's descendants have created, as `timeout` and `set -m` do.

use std::collections::BTreeSet;
use std::fs;

use nix::unistd::{Pid, getpgrp, getpid, getsid};

/// The search ends after this many processes.
const MAX_PROCESSES: usize = 10_000;

/// The groups of the live descendants of this process, without its own group. A process that has called `setsid` is a
/// daemon, and does not count. Only Linux lists children, so the result is empty elsewhere.
pub fn groups() -> BTreeSet<Pid> {
    let session = getsid(None).ok();
    let mut groups = BTreeSet::new();
    let mut unvisited = children(getpid());

    for _ in 0..MAX_PROCESSES {
        let Some(pid) = unvisited.pop() else { break };
        if let Some(process) = Process::read(pid).filter(|process| Some(process.session) == session) {
            groups.insert(process.group);
            unvisited.extend(children(pid));
        }
    }

    groups.remove(&getpgrp());
    groups
}

struct Process {
    group: Pid,
    session: Pid,
}

impl Process {
    /// Returns `None` if the process has ended.
    fn read(pid: Pid) -> Option<Process> {
        Process::parse(&fs::read(format!("/proc/{pid}/stat")).ok()?)
    }

    fn parse(stat: &[u8]) -> Option<Process> {
        // The name, in parentheses, can contain any bytes.
        let stat = String::from_utf8_lossy(stat);
        let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();

        let [state, _parent, group, session, ..] = fields[..] else { return None };
        if state == "Z" {
            return None;
        }

        // In a container, the session may have begun outside the PID namespace. Its id is then 0, as `getsid` reports it too.
        let session = Pid::from_raw(session.parse().ok()?);
        Some(Process { group: parse_pid(group)?, session })
    }
}

/// Each thread has its own list.
fn children(pid: Pid) -> Vec<Pid> {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    let lists: String = threads.filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok()).collect();
    lists.split_whitespace().filter_map(parse_pid).collect()
}

/// A process outside this namespace has the id 0, to which a signal must not be sent.
fn parse_pid(text: &str) -> Option<Pid> {
    text.parse().ok().filter(|id| *id > 0).map(Pid::from_raw)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_may_lie_outside_the_namespace_but_a_group_may_not() {
        let process = Process::parse(b"9 (a) b) S 8 7 0 0 -1").unwrap();
        assert_eq!((process.group.as_raw(), process.session.as_raw()), (7, 0));

        assert!(Process::parse(b"9 (a) S 8 0 0 0 -1").is_none());
    }
}
