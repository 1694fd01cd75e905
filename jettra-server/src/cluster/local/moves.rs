//! This node's records of members that appear at new URLs. `membership::incumbents` decides about them.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// A moved node announces itself every few seconds, so an entry of this age is obsolete.
const LIFETIME: Duration = Duration::from_secs(15);
const MAX_ENTRIES: usize = 64;

/// Recent entries by URL.
#[derive(Default)]
struct Recent(BTreeMap<String, (String, Instant)>);

impl Recent {
    fn current(&mut self) -> &mut BTreeMap<String, (String, Instant)> {
        self.0.retain(|_, (_, at)| at.elapsed() < LIFETIME);
        &mut self.0
    }

    /// Returns whether the entry is new.
    fn insert(&mut self, url: &str, name: &str) -> bool {
        let entries = self.current();
        let has_room = entries.len() < MAX_ENTRIES || entries.contains_key(url);
        has_room && entries.insert(url.to_owned(), (name.to_owned(), Instant::now())).is_none()
    }
}

#[derive(Default)]
pub struct Moves {
    /// The URLs that an operator has just registered, with the operator's name.
    approved: Mutex<Recent>,
    /// The URLs of the claimants that wait, with their `NodeID`.
    waiting: Mutex<Recent>,
}

impl Moves {
    pub fn approve(&self, url: &str, operator: &str) {
        self.approved.lock().insert(url, operator);
    }

    pub fn is_approved(&self, url: &str) -> bool {
        self.approved.lock().current().contains_key(url)
    }

    /// Records that the member `name` has appeared at `url`, and is not accepted there yet.
    pub fn note_waiting(&self, name: &str, url: &str) {
        if self.waiting.lock().insert(url, name) {
            tracing::warn!(node = name, url, "a member has appeared at a new URL; it may be a copy, and must wait");
        }
    }

    pub fn end_waiting(&self, url: &str) {
        self.waiting.lock().0.remove(url);
    }

    /// The `NodeID` of each claimant that waits, by its URL.
    pub fn waiting(&self) -> BTreeMap<String, String> {
        self.waiting.lock().current().iter().map(|(url, (name, _))| (url.clone(), name.clone())).collect()
    }
}
