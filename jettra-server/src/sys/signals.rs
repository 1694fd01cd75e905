//! The signals that ask a program to stop. That of a terminal that closes is one of them, unless whoever started the program has it
//! ignored, as `nohup` does.

use std::io;

use tokio::signal::unix::{Signal, SignalKind, signal};

use super::platform::ignores_hangup;

/// SIGTERM, SIGINT (Ctrl-C) and SIGHUP, from the moment of [`Signals::listen`] on. None is lost while nobody
/// waits.
pub struct Signals {
    terminate: Signal,
    interrupt: Signal,
    hangup: Option<Signal>,
}

impl Signals {
    /// Takes the signals from their default, which is to end the process. Needs a tokio runtime.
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

    /// Waits for the next one and gives its name.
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
