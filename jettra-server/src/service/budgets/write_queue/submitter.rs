//! The facts about a write that its request's context carries for the queue.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::order::Write;

/// The sender of a write, which a protocol shares with the queue.
#[derive(Debug, Default)]
pub struct Submitter {
    /// Identifies the connection, if it carries several requests at once.
    pub(super) connection: Option<SocketAddr>,
    /// Canceled when the client disconnects.
    pub(super) departure: CancellationToken,
    must_finish: AtomicBool,
}

/// The start of a write that has passed the queue.
#[derive(Debug, Clone, Copy)]
pub struct Turn {
    pub(super) write: Write,
    pub(super) started: Instant,
}

impl Submitter {
    pub fn new(connection: Option<SocketAddr>) -> Self {
        Submitter { connection, ..Submitter::default() }
    }

    /// Records that the client has disconnected.
    pub fn leave(&self) {
        self.departure.cancel();
    }

    pub(super) fn has_left(&self) -> bool {
        self.departure.is_cancelled()
    }

    /// Whether the request must run on after a disconnect. Only the queue may drop it then.
    pub fn must_finish(&self) -> bool {
        self.must_finish.load(Relaxed)
    }

    /// Makes the request run on after a disconnect.
    pub fn finish_after_disconnect(&self) {
        self.must_finish.store(true, Relaxed);
    }
}
