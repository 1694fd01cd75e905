//! Recognizes the conflicts that mean the loss of a lock.

use serde_json::Value;

use super::documents::{COLLECTION, LOCK_PREFIX};
use crate::error::{Error, LOST_LOCK};

/// The lock that an operation of a batch checks.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct LockCheck {
    pub(super) database: String,
    pub(super) name: String,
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
