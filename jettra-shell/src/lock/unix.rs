//! The program that runs under a lock, and the signals for it.
//!
//! The program gets a process group of its own, so that a signal reaches its descendants too. Such a group is stopped when it
//! uses the terminal, and then gets the terminal as from a shell with job control.

use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::task::Poll;
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::signal::{SigSet, Signal, killpg};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::{Pid, getpgrp, tcgetpgrp, tcsetpgrp};
use tokio::signal::unix::{self, SignalKind};
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::output;

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The signals that would end this process.
pub struct Relay(Vec<(Signal, unix::Signal)>);

impl Relay {
    /// A signal that is ignored, as under `nohup`, stays ignored for the program too.
    pub fn new() -> io::Result<Relay> {
        let signals = [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP, Signal::SIGQUIT];
        let handled = signals.into_iter().filter(|signal| !crate::signals::is_ignored(*signal as i32));
        let listen = |signal: Signal| Ok((signal, unix::signal(SignalKind::from_raw(signal as i32))?));
        handled.map(listen).collect::<io::Result<_>>().map(Relay)
    }

    pub async fn next(&mut self) -> Signal {
        std::future::poll_fn(|context| {
            for (signal, stream) in &mut self.0 {
                if stream.poll_recv(context).is_ready() {
                    return Poll::Ready(*signal);
                }
            }
            Poll::Pending
        })
        .await
    }
}

/// The exit code of a process that `signal` has ended.
pub fn signal_code(signal: Signal) -> u8 {
    128 + signal as u8
}

/// A running program.
pub struct Program {
    /// Also the id of its process group.
    pid: Pid,
    changes: mpsc::Receiver<nix::Result<WaitStatus>>,
    terminal: Option<File>,
}

impl Program {
    pub fn start(command_line: &[OsString], environment: &[(&str, &str)]) -> io::Result<Program> {
        let (program, arguments) = command_line.split_first().ok_or(io::ErrorKind::InvalidInput)?;
        let child = Command::new(program).args(arguments).envs(environment.iter().copied()).process_group(0).spawn()?;
        let pid = Pid::from_raw(i32::try_from(child.id()).map_err(io::Error::other)?);

        // Neither the standard library nor tokio reports that a child has been stopped.
        let (sender, changes) = mpsc::channel(1);
        std::thread::spawn(move || {
            loop {
                let change = waitpid(pid, Some(WaitPidFlag::WUNTRACED));
                let is_final = !matches!(change, Ok(WaitStatus::Stopped(..)) | Err(Errno::EINTR));
                if sender.blocking_send(change).is_err() || is_final {
                    return;
                }
            }
        });
        Ok(Program { pid, changes, terminal: File::open("/dev/tty").ok() })
    }

    /// Returns the exit code. This method is cancel safe.
    pub async fn wait(&mut self) -> io::Result<u8> {
        loop {
            match self.changes.recv().await.ok_or(io::ErrorKind::UnexpectedEof)? {
                Ok(WaitStatus::Exited(_, code)) => return Ok(u8::try_from(code).unwrap_or(1)),
                Ok(WaitStatus::Signaled(_, signal, _)) => return Ok(signal_code(signal)),
                Ok(WaitStatus::Stopped(_, signal)) => self.handle_stop(signal),
                Ok(_) | Err(Errno::EINTR) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// A stopped process handles the signal only after SIGCONT. An error means that the group has ended.
    pub fn forward(&self, signal: Signal) {
        killpg(self.pid, signal).and_then(|()| killpg(self.pid, Signal::SIGCONT)).ok();
    }

    /// Asks the program and its descendants to end, and kills those that remain after `grace`.
    pub async fn terminate(self, grace: Duration) {
        let deadline = Instant::now() + grace;
        self.forward(Signal::SIGTERM);

        while killpg(self.pid, None).is_ok() {
            if deadline <= Instant::now() {
                return self.forward(Signal::SIGKILL);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    fn handle_stop(&self, signal: Signal) {
        match signal {
            Signal::SIGTTIN | Signal::SIGTTOU if self.move_terminal(getpgrp(), self.pid) => {
                self.forward(Signal::SIGCONT)
            }
            Signal::SIGTTIN | Signal::SIGTTOU => {
                output::note("the program is stopped, because it used the terminal in the background")
            }
            // Ctrl-Z suspends this job too. If the lock is lost meanwhile, the program is ended after `fg`.
            Signal::SIGTSTP if self.move_terminal(self.pid, getpgrp()) => {
                killpg(getpgrp(), Signal::SIGTSTP).ok();
                self.forward(Signal::SIGCONT);
            }
            _ => {}
        }
    }

    /// Makes `to` the foreground group if `from` is. Returns whether it has done so.
    fn move_terminal(&self, from: Pid, to: Pid) -> bool {
        let Some(terminal) = self.terminal.as_ref().filter(|terminal| tcgetpgrp(terminal) == Ok(from)) else {
            return false;
        };

        // Otherwise the call would stop this process while it is in the background.
        SigSet::from(Signal::SIGTTOU).thread_block().and_then(|()| tcsetpgrp(terminal, to)).is_ok()
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        self.move_terminal(self.pid, getpgrp());
    }
}

pub fn host_name() -> OsString {
    nix::unistd::gethostname().unwrap_or_default()
}
