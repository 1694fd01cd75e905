//! The logical sessions that have recently sent a command to this node.

use std::collections::{HashMap, HashSet};

use bson::RawDocument;
use parking_lot::Mutex;
use smol_str::SmolStr;
use uuid::Uuid;

use crate::service::sessions::SessionUse;
use crate::sys::clock::now_ms;

/// The idle time after which a session has expired.
pub const SESSION_MINUTES: u32 = 30;
/// With more sessions, the list starts again.
const MAX_RECENT_SESSIONS: usize = 20_000;

#[derive(Clone, PartialEq, Eq, Hash)]
struct SessionKey {
    user: SmolStr,
    id: Uuid,
}

impl SessionKey {
    fn of(user: &str, lsid: &RawDocument) -> Option<SessionKey> {
        Some(SessionKey { user: user.into(), id: Uuid::from_slice(lsid.get_binary("id").ok()?.bytes).ok()? })
    }
}

/// The last use of each session, in milliseconds since 1970. Only the stages that list sessions read it.
#[derive(Default)]
pub struct RecentSessions(Mutex<HashMap<SessionKey, u64>>);

impl RecentSessions {
    pub fn record(&self, user: &str, lsid: &RawDocument) {
        let Some(key) = SessionKey::of(user, lsid) else { return };
        let now = now_ms();

        let mut all = self.0.lock();
        if all.len() >= MAX_RECENT_SESSIONS {
            all.clear();
        }
        all.insert(key, now);
    }

    pub fn remove(&self, user: &str, lsid: &RawDocument) {
        if let Some(key) = SessionKey::of(user, lsid) {
            self.0.lock().remove(&key);
        }
    }

    pub fn list(&self, users: Option<&HashSet<String>>) -> Vec<SessionUse> {
        let all = self.0.lock();
        let wanted = all.iter().filter(|(key, _)| users.is_none_or(|users| users.contains(key.user.as_str())));
        wanted
            .map(|(key, used_ms)| SessionUse { user: key.user.to_string(), id: key.id.into_bytes(), used_ms: *used_ms })
            .collect()
    }

    pub fn expire(&self) {
        let oldest = now_ms().saturating_sub(u64::from(SESSION_MINUTES) * 60_000);
        self.0.lock().retain(|_, used| *used >= oldest);
    }
}
