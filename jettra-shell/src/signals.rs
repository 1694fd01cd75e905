//! Ctrl-C, SIGTERM and SIGHUP. The shell cancels its statement, cleans up, and then lets the signal end the process.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use signal_hook::consts::{SIGINT, SIGTERM};
use tokio::sync::{Notify, OwnedRwLockReadGuard, RwLock};

/// The same on every Unix. Windows has no such signal.
const SIGHUP: i32 = 1;
/// After this time a signal ends a shell that is blocked, for example on its output.
const GRACE: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Signal {
    /// SIGINT, or Ctrl-C.
    Interrupt,
    /// SIGTERM.
    Terminate,
    /// SIGHUP. Only a command that has something to say before it ends handles it.
    HangUp,
}

impl Signal {
    fn number(self) -> i32 {
        match self {
            Signal::Interrupt => SIGINT,
            Signal::Terminate => SIGTERM,
            Signal::HangUp => SIGHUP,
        }
    }

    /// Ends the process as if it had no handler, so that a calling shell stops its loop too.
    pub fn end_process(self) -> ! {
        signal_hook::low_level::emulate_default_handler(self.number()).ok();
        std::process::exit(128 + self.number())
    }

    pub fn is_ignored(self) -> bool {
        is_ignored(self.number())
    }

    #[cfg(unix)]
    fn stream(self) -> io::Result<tokio::signal::unix::Signal> {
        tokio::signal::unix::signal(tokio::signal::unix::SignalKind::from_raw(self.number()))
    }

    #[cfg(windows)]
    fn stream(self) -> io::Result<tokio::signal::windows::CtrlC> {
        tokio::signal::windows::ctrl_c()
    }
}

/// Whether the parent process has made this one ignore a signal, as `trap '' INT` and `&` in a script do. It is false on
/// systems other than Linux.
pub fn is_ignored(number: i32) -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    mask.is_some_and(|mask| mask & (1 << (number - 1)) != 0)
}

/// The signals that this process has received. Clones share their state.
#[derive(Clone, Default)]
pub struct Signals(Arc<State>);

#[derive(Default)]
struct State {
    interrupt: Flag,
    terminate: Flag,
    hang_up: Flag,
    arrival: Notify,
    /// Each [`Cleanup`] holds a read lock.
    cleanups: Arc<RwLock<()>>,
}

#[derive(Default)]
struct Flag {
    has_handler: AtomicBool,
    /// Set by the handler itself, so no statement can start between the signal and its notification.
    is_received: Arc<AtomicBool>,
}

/// While it exists, no signal ends the process before the owner has been dropped. The owner must not block for long.
pub struct Cleanup {
    _guard: OwnedRwLockReadGuard<()>,
}

impl Signals {
    /// Handles a signal that must end the process. Call it inside the runtime.
    pub fn end_on(&self, signal: Signal) -> io::Result<()> {
        self.handle(signal, true)
    }

    /// Handles Ctrl-C at the prompt, where it cancels only the current line.
    pub fn cancel_on_interrupt(&self) -> io::Result<()> {
        self.handle(Signal::Interrupt, false)
    }

    pub fn forget_interrupt(&self) {
        self.0.interrupt.is_received.store(false, Ordering::SeqCst);
    }

    pub fn received(&self) -> Option<Signal> {
        let is_received = |signal: &Signal| self.flag(*signal).is_received.load(Ordering::SeqCst);
        [Signal::Terminate, Signal::HangUp, Signal::Interrupt].into_iter().find(is_received)
    }

    /// Waits until a signal has been received.
    pub async fn wait(&self) -> Signal {
        loop {
            let arrival = self.0.arrival.notified();
            if let Some(signal) = self.received() {
                return signal;
            }
            arrival.await;
        }
    }

    /// Announces something that must be removed before the process ends, such as a temporary file.
    pub async fn cleanup(&self) -> Cleanup {
        Cleanup { _guard: self.0.cleanups.clone().read_owned().await }
    }

    fn flag(&self, signal: Signal) -> &Flag {
        match signal {
            Signal::Interrupt => &self.0.interrupt,
            Signal::Terminate => &self.0.terminate,
            Signal::HangUp => &self.0.hang_up,
        }
    }

    fn handle(&self, signal: Signal, is_fatal: bool) -> io::Result<()> {
        let flag = self.flag(signal);
        let is_supported = cfg!(unix) || signal == Signal::Interrupt;
        if !is_supported || flag.has_handler.swap(true, Ordering::SeqCst) {
            return Ok(());
        }

        // Handlers run in the order of their registration, so the flag is set before the notification.
        #[cfg(unix)]
        signal_hook::flag::register(signal.number(), flag.is_received.clone())?;
        let mut stream = signal.stream()?;

        let signals = self.clone();
        tokio::spawn(async move {
            while stream.recv().await.is_some() {
                #[cfg(windows)]
                signals.flag(signal).is_received.store(true, Ordering::SeqCst);
                signals.0.arrival.notify_waiters();

                if is_fatal {
                    tokio::time::sleep(GRACE).await;
                    let _no_cleanups = signals.0.cleanups.write().await;
                    signal.end_process();
                }
            }
        });
        Ok(())
    }
}
