//! The signals that would end or stop this process, on Unix.

use std::io;
use std::task::Poll;
use std::time::Duration;

use nix::sys::signal::{SigSet, Signal, raise};
use tokio::signal::unix::{self, SignalKind};
use tokio::sync::mpsc;

use super::Event;
use crate::signals::is_ignored;

/// The signals that other processes send, and that would end this one.
const ENDINGS: [Signal; 7] = [
    Signal::SIGINT,
    Signal::SIGTERM,
    Signal::SIGHUP,
    Signal::SIGQUIT,
    Signal::SIGUSR1,
    Signal::SIGUSR2,
    Signal::SIGALRM,
];
const MAX_PENDING_SIGNALS: usize = 8;

/// The signals of job control. One that is ignored stays ignored.
fn job_control() -> SigSet {
    let signals = [Signal::SIGTSTP, Signal::SIGTTIN, Signal::SIGTTOU, Signal::SIGCONT];
    signals.into_iter().filter(|signal| !is_ignored(*signal as i32)).collect()
}

/// Leaves the signals of job control to the [`Relay`]. Call it before the process starts a thread.
///
/// They are blocked instead of handled, so that their default action remains available. Unlike SIGSTOP, it does not stop a
/// process that no shell could continue, as under `ssh -t`.
pub fn block_job_control() -> io::Result<()> {
    Ok(job_control().thread_block()?)
}

/// The signal mask for a child, which must not inherit the blocked signals of job control.
pub fn child_mask() -> io::Result<SigSet> {
    let blocked = job_control();
    Ok(SigSet::thread_get_mask()?.iter().filter(|signal| !blocked.contains(*signal)).collect())
}

pub struct Relay {
    endings: Vec<(Signal, unix::Signal)>,
    job_control: mpsc::Receiver<Signal>,
}

impl Relay {
    /// A signal that is ignored, as under `nohup`, stays ignored for the program too.
    pub fn new() -> io::Result<Relay> {
        let handled = ENDINGS.into_iter().filter(|signal| !is_ignored(*signal as i32));
        let listen = |signal: Signal| Ok((signal, unix::signal(SignalKind::from_raw(signal as i32))?));
        let endings = handled.map(listen).collect::<io::Result<_>>()?;

        let blocked = job_control();
        let (sender, job_control) = mpsc::channel(MAX_PENDING_SIGNALS);
        std::thread::spawn(move || while blocked.wait().is_ok_and(|signal| sender.blocking_send(signal).is_ok()) {});
        Ok(Relay { endings, job_control })
    }

    /// This method is cancel safe.
    pub async fn next(&mut self) -> Event<Signal> {
        std::future::poll_fn(|context| {
            for (signal, stream) in &mut self.endings {
                if stream.poll_recv(context).is_ready() {
                    return Poll::Ready(Event::End(*signal));
                }
            }
            while let Poll::Ready(Some(signal)) = self.job_control.poll_recv(context) {
                if signal != Signal::SIGCONT {
                    return Poll::Ready(Event::Stop(signal));
                }
            }
            Poll::Pending
        })
        .await
    }

    /// Whether SIGCONT arrives within `limit`, which cancels the last stop.
    pub async fn is_continued_within(&mut self, limit: Duration) -> bool {
        let continued =
            async { while self.job_control.recv().await.is_some_and(|signal| signal != Signal::SIGCONT) {} };
        tokio::time::timeout(limit, continued).await.is_ok()
    }

    /// Stops this process as `signal` would have, and returns when it is continued.
    pub fn stop(&self, signal: Signal) {
        let only = SigSet::from(signal);
        raise(signal).and_then(|()| only.thread_unblock()).and_then(|()| only.thread_block()).ok();
    }
}

/// The exit code of a process that `signal` has ended.
pub fn signal_code(signal: Signal) -> u8 {
    128 + signal as u8
}
