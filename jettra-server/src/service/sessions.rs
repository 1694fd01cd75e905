//! The logical sessions of drivers, to which operations, cursors and transactions belong.

use std::collections::HashSet;
use std::fmt;

use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};

/// A hash of the id that a driver has chosen. Its text is part of stored idempotency keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SessionId([u8; 16]);

impl SessionId {
    pub fn of(id: &[u8]) -> SessionId {
        let hash = blake3::hash(id);
        SessionId(std::array::from_fn(|n| hash.as_bytes()[n]))
    }
}

impl fmt::Display for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", u128::from_be_bytes(self.0))
    }
}

/// A selection of sessions.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SessionSet {
    /// `None` selects all users.
    pub users: Option<HashSet<String>>,
    /// `None` selects all of their sessions.
    pub ids: Option<HashSet<SessionId>>,
}

impl SessionSet {
    pub fn of_user(user: &str, ids: Option<HashSet<SessionId>>) -> SessionSet {
        SessionSet { users: Some([user.to_owned()].into()), ids }
    }

    pub fn contains(&self, user: &str, session: Option<SessionId>) -> bool {
        self.users.as_ref().is_none_or(|users| users.contains(user))
            && session.is_some_and(|id| self.ids.as_ref().is_none_or(|ids| ids.contains(&id)))
    }
}

/// The last command of a session.
#[derive(Debug, Serialize, Deserialize)]
pub struct SessionUse {
    pub user: String,
    /// The UUID that the driver has chosen.
    pub id: [u8; 16],
    pub used_ms: u64,
}

/// The protocol that knows the cursors and transactions of sessions.
pub trait SessionOwner: Send + Sync {
    /// The unexpired sessions of some or all users on this node.
    fn recent(&self, users: Option<&HashSet<String>>) -> Vec<SessionUse>;

    /// Closes the cursors of the sessions, and rolls back their transactions.
    fn release<'a>(&'a self, sessions: &'a SessionSet) -> BoxFuture<'a, ()>;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_of_an_id_is_that_of_released_versions() {
        for byte in 0..=u8::MAX {
            assert_eq!(SessionId::of(&[byte]).to_string(), blake3::hash(&[byte]).to_hex()[..32]);
        }
    }
}
