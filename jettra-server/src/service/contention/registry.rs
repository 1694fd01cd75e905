//! The attempts of this node's open transactions.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::retries::{ConflictNotice, FirstStatement, Notices};
use super::turns::{FirstWrite, Turns};
use crate::cluster::Lease;

/// What a protocol knows about a transaction that is about to begin. Hints affect only who waits, never a result.
#[derive(Debug, Default)]
pub struct Hints {
    /// The name of the transaction that this one may retry.
    pub previous: Option<String>,
    /// The name by which a retry will refer to this transaction. The default is its id.
    pub name: Option<String>,
    pub first_statement: Option<FirstStatement>,
    pub first_write: Option<FirstWrite>,
}

/// The attempts of this node's open transactions, and the conflicts that affect future ones.
#[derive(Default)]
pub struct Attempts {
    /// By transaction id.
    pub(super) open: Mutex<BTreeMap<String, Attempt>>,
    pub(super) notices: Mutex<Notices>,
    pub(super) turns: Mutex<Turns>,
}

pub struct Attempt {
    pub(super) hints: Hints,
    /// The conflicts of the earlier attempts.
    pub(super) history: ConflictNotice,
    pub(super) lease: Option<Lease>,
    pub(super) started: Instant,
}

impl Attempts {
    pub fn register(&self, id: &str, attempt: Attempt) {
        self.open.lock().insert(id.to_owned(), attempt);
    }

    pub fn count(&self) -> usize {
        self.open.lock().len()
    }

    /// Forgets a transaction. Dropping the result releases its lease.
    pub fn end(&self, id: &str) -> Option<Attempt> {
        self.open.lock().remove(id)
    }

    pub fn expire(&self, is_open: impl Fn(&str) -> bool) {
        let now = Instant::now();
        self.open.lock().retain(|id, _| is_open(id));
        self.notices.lock().expire(now);
        self.turns.lock().expire(now);
    }
}
