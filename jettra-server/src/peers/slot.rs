//! The calling side's session with one other node.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::future::{BoxFuture, Shared};
use parking_lot::Mutex;

use super::failure::PeerError;
use super::seal::Key;

/// An open session with one other node.
pub(super) struct Session {
    pub(super) name: String,
    pub(super) key: Key,
    /// The value of `Peers::session_epoch` when the handshake began.
    pub(super) epoch: u64,
    sequence: AtomicU64,
}

impl Session {
    pub(super) fn new(name: String, key: Key, epoch: u64) -> Self {
        Session { name, key, epoch, sequence: AtomicU64::new(1) }
    }

    /// Allocates the sequence number of the next call.
    pub(super) fn next(&self) -> u64 {
        self.sequence.fetch_add(1, Ordering::Relaxed)
    }
}

type Opening = Shared<BoxFuture<'static, Result<Arc<Session>, PeerError>>>;

/// The session with one other node, or the handshake in progress.
#[derive(Default)]
pub(super) struct Slot {
    pub(super) state: Mutex<State>,
}

#[derive(Default)]
pub(super) struct State {
    pub(super) session: Option<Arc<Session>>,
    pub(super) opening: Option<Opening>,
}

impl Slot {
    pub(super) fn set(&self, session: Option<Arc<Session>>) {
        self.state.lock().session = session;
    }

    pub(super) fn is_open(&self) -> bool {
        self.state.lock().session.is_some()
    }

    /// Discards `session`, unless it was already replaced.
    pub(super) fn forget(&self, session: &Arc<Session>) {
        let mut state = self.state.lock();
        if state.session.as_ref().is_some_and(|now| Arc::ptr_eq(now, session)) {
            state.session = None;
        }
    }
}
