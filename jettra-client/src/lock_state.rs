//! The facts about a lock that batches, transactions and waiters need: its document, its observed state, and its loss.

use std::time::Duration;

use serde_json::Value;

use crate::error::{Error, LOST_LOCK};
use crate::values::Date;

pub(crate) const COLLECTION: &str = "jettra_locks";
/// With these prefixes, an id has the same text in both value models.
pub(crate) const LOCK_PREFIX: &str = "lock:";
pub(crate) const QUEUE_COLLECTION: &str = "jettra_lock_queue";
/// The id of a ticket is `ticket:NAME:UNIQUE`, and the last part has no colon.
pub(crate) const TICKET_PREFIX: &str = "ticket:";

/// The state of a held lock, as a contender has read it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Observation {
    pub(crate) token: u64,
    /// The revision and the time of the last renewal.
    pub(crate) renewal: Option<(u64, Date)>,
    pub(crate) period: Duration,
}

impl Observation {
    /// Compares the clocks of two machines, so it must never justify a takeover.
    pub(crate) fn seems_alive(&self) -> bool {
        let Some((_, Date(renewed))) = self.renewal else { return false };
        renewed.elapsed().unwrap_or_else(|ahead| ahead.duration()) < self.period
    }
}

/// The lock that an operation of a batch checks.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct LockCheck {
    pub(crate) database: String,
    pub(crate) name: String,
}

impl LockCheck {
    /// Whether `error` is a commit's conflict on the document of this lock.
    pub(crate) fn is_cause_of(&self, error: &Error) -> bool {
        let Error::Server { details, .. } = error else { return false };
        let others = details.get("also_lost_to").and_then(Value::as_array).into_iter().flatten();

        let id = format!("{LOCK_PREFIX}{}", self.name);
        let is_lock = |loss: &Value| {
            // In a `bson` database, the id in a conflict starts with a byte for its type.
            let changed = loss["id"].as_str().unwrap_or_default().trim_start_matches(char::is_control);
            loss["db"] == self.database && loss["col"] == COLLECTION && changed == id
        };
        details.get("lost_to").into_iter().chain(others).any(is_lock)
    }

    /// Marks a conflict as the loss of this lock.
    pub(crate) fn lost(&self, mut conflict: Error) -> Error {
        if let Error::Server { message, details, .. } = &mut conflict {
            *message = format!("the lock {:?} is no longer held, so nothing was written; acquire it again", self.name);
            details.insert(LOST_LOCK.to_owned(), self.name.as_str().into());
        }
        conflict
    }
}
