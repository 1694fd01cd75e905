//! The program that runs under a lock, on Unix.
//!
//! The program gets a process group of its own, so that a signal reaches its descendants too. Such a group is stopped when it
//! uses the terminal, and then gets the terminal as from a shell with job control.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{CString, OsString};
use std::fs::File;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::time::Duration;

use nix::errno::Errno;
use nix::spawn::{PosixSpawnAttr, PosixSpawnFileActions, PosixSpawnFlags, posix_spawnp};
use nix::sys::signal::{SigSet, Signal, kill, killpg};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::{Pid, getpgid, getpgrp, tcgetpgrp, tcsetpgrp};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::relay::child_mask;
pub use super::relay::{Relay, block_job_control, signal_code};
use super::watchdog::Watchdog;
use super::{Extent, descendants};
use crate::output;
use crate::signals::is_ignored;

const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The watchdog learns of a new process group within this time.
const WATCHDOG_INTERVAL: Duration = Duration::from_millis(100);
/// The time in which a program can handle SIGTSTP, for example to stop a process group of its own.
const STOP_GRACE: Duration = Duration::from_millis(200);

/// The end of the program's first process.
#[derive(Clone, Copy)]
struct Exit {
    code: u8,
    at: Instant,
}

/// A running program.
pub struct Program {
    /// Also the id of its process group.
    pid: Pid,
    extent: Extent,
    changes: mpsc::Receiver<nix::Result<WaitStatus>>,
    terminal: Option<File>,
    watchdog: Option<Watchdog>,
    exit: Option<Exit>,
    /// Whether the group was asked to end. Its first process may then end before those that do the work.
    is_signaled: bool,
    /// Whether the group is stopped until this job is in the foreground.
    needs_terminal: bool,
}

impl Program {
    pub fn start(command_line: &[OsString], environment: &[(&str, &str)], extent: Extent) -> io::Result<Program> {
        let mut watchdog = None;
        if extent == Extent::Group {
            adopt_orphans();
            watchdog = Some(Watchdog::start()?);
        }

        let pid = spawn(command_line, environment)?;
        if let Some(Err(error)) = watchdog.as_mut().map(|watchdog| watchdog.guard([pid].into())) {
            killpg(pid, Signal::SIGKILL).ok();
            return Err(error);
        }

        // Neither the standard library nor tokio reports that a child has been stopped.
        let (sender, changes) = mpsc::channel(1);
        std::thread::spawn(move || {
            loop {
                let change = waitpid(None, Some(WaitPidFlag::WUNTRACED));
                sender.blocking_send(change).ok();
                if change == Err(Errno::ECHILD) {
                    return;
                }
            }
        });

        let terminal = File::open("/dev/tty").ok();
        Ok(Program { pid, extent, changes, terminal, watchdog, exit: None, is_signaled: false, needs_terminal: false })
    }

    /// Waits until the lock is no longer needed, and returns the exit code of the first process. This method is cancel safe.
    pub async fn wait(&mut self) -> io::Result<u8> {
        loop {
            if let Some(exit) = self.exit
                && self.is_over(exit)
            {
                return Ok(exit.code);
            }
            if self.needs_terminal && self.move_terminal(getpgrp(), self.pid) {
                self.resume();
            }
            self.update_watchdog();

            // No event reports the start or the end of a group, or `fg` for a job that is running.
            let is_urgent = self.exit.is_some() || self.needs_terminal;
            let interval = if is_urgent { POLL_INTERVAL } else { WATCHDOG_INTERVAL };
            tokio::select! {
                Some(change) = self.changes.recv() => self.handle_change(change)?,
                () = tokio::time::sleep(interval), if is_urgent || self.watchdog.is_some() => {}
                else => return Err(io::ErrorKind::UnexpectedEof.into()),
            }
        }
    }

    /// Passes on a signal that asks the program to end. A stopped process handles it only after SIGCONT.
    pub fn forward(&mut self, signal: Signal) {
        adopt_orphans();
        self.is_signaled = true;
        self.send(signal);
        self.resume();
    }

    /// Stops the program and then this process, whose renewals stop with it. Returns when this process is continued, and
    /// leaves the program stopped.
    pub async fn suspend(&mut self, signal: Signal, relay: &mut Relay) {
        self.send(Signal::SIGTSTP);
        if relay.is_continued_within(STOP_GRACE).await {
            return;
        }

        // A process can ignore SIGTSTP.
        self.send(Signal::SIGSTOP);
        self.update_watchdog();
        self.move_terminal(self.pid, getpgrp());
        relay.stop(signal);
    }

    pub fn resume(&mut self) {
        self.needs_terminal = false;
        self.send(Signal::SIGCONT);
    }

    /// Asks the program and its descendants to end, and kills those that remain after `grace`. Without a grace, a stopped
    /// program does not run again.
    pub async fn terminate(mut self, grace: Duration) {
        let deadline = Instant::now() + grace;
        self.changes.close();
        if !grace.is_zero() {
            self.forward(Signal::SIGTERM);
        }

        while self.has_processes() {
            if deadline <= Instant::now() {
                return self.send(Signal::SIGKILL);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// The process groups of the program and its descendants that have not ended.
    fn groups(&self) -> BTreeSet<Pid> {
        let mut groups = descendants::groups();
        groups.retain(|group| self.watchdog.as_ref().is_none_or(|watchdog| watchdog.pid != *group));
        if killpg(self.pid, None).is_ok() {
            groups.insert(self.pid);
        }
        groups
    }

    /// An error means that a group has ended.
    fn send(&self, signal: Signal) {
        // Without supervision, another group may be a daemon that must survive.
        let reaches_all = self.extent == Extent::Group || matches!(signal, Signal::SIGSTOP | Signal::SIGCONT);
        let groups = if reaches_all { self.groups() } else { [self.pid].into() };
        for group in groups {
            killpg(group, signal).ok();
        }
    }

    fn has_processes(&self) -> bool {
        !self.groups().is_empty()
    }

    /// An error means that the watchdog has been killed.
    fn update_watchdog(&mut self) {
        let groups = if self.watchdog.is_some() { self.groups() } else { return };
        if let Some(watchdog) = &mut self.watchdog {
            watchdog.guard(groups).ok();
        }
    }

    fn is_over(&self, exit: Exit) -> bool {
        let Extent::FirstProcess { group_limit } = self.extent else { return !self.has_processes() };
        if !self.is_signaled || !self.has_processes() {
            return true;
        }

        // A daemon may remain on purpose.
        let is_late = exit.at.elapsed() >= group_limit;
        if is_late {
            output::note("the lock is released while processes of the program remain, because of --no-supervise");
        }
        is_late
    }

    fn handle_change(&mut self, change: nix::Result<WaitStatus>) -> io::Result<()> {
        let code = match change {
            Ok(WaitStatus::Exited(pid, code)) if pid == self.pid => u8::try_from(code).unwrap_or(1),
            Ok(WaitStatus::Signaled(pid, signal, _)) if pid == self.pid => signal_code(signal),
            Ok(WaitStatus::Stopped(pid, signal)) if getpgid(Some(pid)) == Ok(self.pid) => {
                self.handle_stop(signal);
                return Ok(());
            }
            // An error does not name its process, which may be an adopted one.
            Err(error) if error != Errno::EINTR && self.exit.is_none() && kill(self.pid, None) == Err(Errno::ESRCH) => {
                return Err(error.into());
            }
            Ok(_) | Err(_) => return Ok(()),
        };

        // If the group has the terminal, Ctrl-C reaches it directly.
        let is_interrupted = [Signal::SIGINT, Signal::SIGQUIT].map(signal_code).contains(&code);
        self.is_signaled |= is_interrupted && self.has_terminal(self.pid);
        self.exit = Some(Exit { code, at: Instant::now() });
        Ok(())
    }

    fn handle_stop(&mut self, signal: Signal) {
        match signal {
            Signal::SIGTTIN | Signal::SIGTTOU => {
                if self.has_terminal(self.pid) || self.move_terminal(getpgrp(), self.pid) {
                    self.resume();
                } else if !std::mem::replace(&mut self.needs_terminal, true) {
                    output::note("the program is stopped, because it used the terminal in the background");
                }
            }
            // Ctrl-Z has reached only the program's group, and must suspend this job too.
            Signal::SIGTSTP if self.move_terminal(self.pid, getpgrp()) => {
                killpg(getpgrp(), signal).ok();
                if is_ignored(signal as i32) {
                    self.resume();
                }
            }
            _ => {}
        }
    }

    fn has_terminal(&self, group: Pid) -> bool {
        self.terminal.as_ref().is_some_and(|terminal| tcgetpgrp(terminal) == Ok(group))
    }

    /// Makes `to` the foreground group if `from` is. Returns whether it has done so.
    fn move_terminal(&self, from: Pid, to: Pid) -> bool {
        let Some(terminal) = self.terminal.as_ref().filter(|_| self.has_terminal(from)) else { return false };

        // Otherwise the call would stop this process while it is in the background.
        SigSet::from(Signal::SIGTTOU).thread_block().and_then(|()| tcsetpgrp(terminal, to)).is_ok()
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        self.move_terminal(self.pid, getpgrp());

        // The id of a group that has ended can be reused.
        self.update_watchdog();
    }
}

/// Starts a program in a process group of its own, with `environment` added to that of this process.
///
/// The standard library cannot set a child's signal mask. If this process unblocked the signals instead, a Ctrl-Z at that
/// moment would stop only itself.
fn spawn(command_line: &[OsString], environment: &[(&str, &str)]) -> io::Result<Pid> {
    let arguments = command_line.iter().map(|word| CString::new(word.as_bytes())).collect::<Result<Vec<_>, _>>()?;
    let program = arguments.first().ok_or(io::ErrorKind::InvalidInput)?;

    let mut variables: BTreeMap<OsString, OsString> = std::env::vars_os().collect();
    variables.extend(environment.iter().map(|(name, value)| (name.into(), value.into())));
    let entries =
        variables.iter().map(|(name, value)| CString::new([name.as_bytes(), b"=", value.as_bytes()].concat()));
    let entries = entries.collect::<Result<Vec<_>, _>>()?;

    // Rust's runtime ignores SIGPIPE, which the program must not inherit.
    let mut attributes = PosixSpawnAttr::init()?;
    attributes.set_pgroup(Pid::from_raw(0))?;
    attributes.set_sigmask(&child_mask()?)?;
    attributes.set_sigdefault(&SigSet::from(Signal::SIGPIPE))?;
    attributes.set_flags(
        PosixSpawnFlags::POSIX_SPAWN_SETPGROUP
            | PosixSpawnFlags::POSIX_SPAWN_SETSIGMASK
            | PosixSpawnFlags::POSIX_SPAWN_SETSIGDEF,
    )?;

    Ok(posix_spawnp(program, &PosixSpawnFileActions::init()?, &attributes, &arguments, &entries)?)
}

/// Makes this process reap the descendants whose parents end. In a container, the first process may never do so, and a
/// zombie counts as a member of its group.
fn adopt_orphans() {
    #[cfg(target_os = "linux")]
    nix::sys::prctl::set_child_subreaper(true).ok();
}

pub fn host_name() -> OsString {
    nix::unistd::gethostname().unwrap_or_default()
}
