//! The open cursors of a node, limited in number and idle time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::auth::Principal;
use crate::error::{Error, Result};
use crate::limits;
use crate::service::context::Context;
use crate::service::sessions::{SessionId, SessionSet};
use crate::sys::environment::Random;

/// A cursor keeps dropped data from being freed, so on a full disk it may be this old at most.
const MAX_AGE_ON_FULL_DISK: Duration = Duration::from_secs(20);

/// Cursors by id. Each is visible only to the user who opened it.
pub struct Registry<T>(Mutex<BTreeMap<i64, Slot<T>>>);

struct Slot<T> {
    user: String,
    session: Option<SessionId>,
    opened: Instant,
    used: Instant,
    cursor: Arc<tokio::sync::Mutex<T>>,
}

/// A cursor that no request is using.
pub struct IdleCursor {
    pub id: i64,
    pub user: String,
    pub namespace: String,
    pub opened: Instant,
    pub used: Instant,
}

impl<T> Default for Registry<T> {
    fn default() -> Self {
        Registry(Mutex::default())
    }
}

impl<T> Registry<T> {
    /// Adds a cursor and returns its id, a positive random number.
    ///
    /// # Errors
    /// `busy` at the limit of the node or of the user.
    pub fn insert(&self, context: &Context, cursor: T, random: &Random) -> Result<i64> {
        let principal = &context.principal;
        let mut slots = self.0.lock();
        let share = limits::CURSORS / 4 * 3;
        if slots.len() >= limits::CURSORS
            || (slots.len() >= share && slots.values().filter(|slot| slot.user == principal.name).count() >= share)
        {
            return Err(Error::busy(format!(
                "too many open cursors: a node allows {}, and {share} for one user; close some",
                limits::CURSORS
            )));
        }

        let id = i64::from_le_bytes(random.bytes()) & i64::MAX | 1 << 62;
        let now = Instant::now();
        let user = principal.name.clone();
        let cursor = Arc::new(cursor.into());
        slots.insert(id, Slot { user, session: context.session, opened: now, used: now, cursor });
        Ok(id)
    }

    /// A cursor of this user.
    pub fn get(&self, principal: &Principal, id: i64) -> Option<Arc<tokio::sync::Mutex<T>>> {
        let mut slots = self.0.lock();
        let slot = slots.get_mut(&id).filter(|slot| slot.user == principal.name)?;
        slot.used = Instant::now();
        Some(slot.cursor.clone())
    }

    /// Closes a cursor of this user, and returns whether there was one.
    pub fn remove(&self, principal: &Principal, id: i64) -> bool {
        let mut slots = self.0.lock();
        slots.get(&id).is_some_and(|slot| slot.user == principal.name) && slots.remove(&id).is_some()
    }

    /// Closes the cursors that no request is using and that `has_ended` selects.
    pub fn remove_idle(&self, has_ended: impl Fn(&T) -> bool) {
        self.0
            .lock()
            .retain(|_, slot| !Arc::get_mut(&mut slot.cursor).is_some_and(|cursor| has_ended(cursor.get_mut())));
    }

    /// Closes the cursors of sessions.
    pub fn remove_sessions(&self, sessions: &SessionSet) {
        self.0.lock().retain(|_, slot| !sessions.contains(&slot.user, slot.session));
    }

    /// The idle cursors of all users. `namespace` gives `database.collection`.
    pub fn idle(&self, namespace: impl Fn(&T) -> String) -> Vec<IdleCursor> {
        let mut idle = Vec::new();
        for (id, slot) in self.0.lock().iter_mut() {
            let Some(cursor) = Arc::get_mut(&mut slot.cursor) else { continue };
            let namespace = namespace(cursor.get_mut());
            idle.push(IdleCursor { id: *id, user: slot.user.clone(), namespace, opened: slot.opened, used: slot.used });
        }
        idle
    }

    /// The number of open cursors.
    pub fn count(&self) -> usize {
        self.0.lock().len()
    }

    /// Closes the cursors that have been idle for too long.
    pub fn expire(&self, is_disk_full: bool) {
        self.0.lock().retain(|_, slot| {
            // A request is still using the cursor.
            if Arc::strong_count(&slot.cursor) > 1 {
                slot.used = Instant::now();
            }
            slot.used.elapsed() < limits::CURSOR_IDLE && !(is_disk_full && slot.opened.elapsed() > MAX_AGE_ON_FULL_DISK)
        });
    }
}
