//! The signals that request a shutdown. SIGHUP is one of them, unless the process starts with it ignored, as under `nohup`.

use std::io;

use tokio::signal::unix::{Signal, SignalKind, signal};

use super::platform::ignores_hangup;

/// Receives SIGTERM, SIGINT (Ctrl-C) and SIGHUP after [`Signals::listen`]. A signal that arrives while no task is waiting
/// stays pending.
pub struct Signals {
    terminate: Signal,
    interrupt: Signal,
    hangup: Option<Signal>,
}

impl Signals {
    /// Installs the handlers, which replace the default action of terminating the process. Requires a Tokio runtime.
    pub fn listen() -> io::Result<Self> {
        Ok(Signals {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
            hangup: if ignores_hangup() { None } else { Some(signal(SignalKind::hangup())?) },
        })
    }

    /// Returns SIGHUP for another use, even under `nohup`. It no longer counts as a request to stop.
    pub fn take_hangup(&mut self) -> io::Result<Signal> {
        self.hangup.take().map_or_else(|| signal(SignalKind::hangup()), Ok)
    }

    /// Waits for the next signal and returns its name.
    pub async fn next(&mut self) -> &'static str {
        let hangup = async {
            match &mut self.hangup {
                Some(hangup) => hangup.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = self.terminate.recv() => "SIGTERM",
            _ = self.interrupt.recv() => "SIGINT",
            _ = hangup => "SIGHUP",
        }
    }
}
