//! Pins: while one exists, no record that is visible at its revision is deleted.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

use super::view::View;

/// Which revisions are pinned. Registration in memory only.
#[derive(Debug, Default)]
pub(super) struct Pins(Mutex<BTreeMap<u64, Pinned>>);

/// The pins at one revision.
#[derive(Debug)]
struct Pinned {
    count: usize,
    view: Arc<View>,
}

impl Pins {
    /// The revisions that are pinned, oldest first.
    pub fn revisions(&self) -> Vec<u64> {
        self.0.lock().keys().copied().collect()
    }

    /// The oldest pinned view.
    pub fn oldest(&self) -> Option<Arc<View>> {
        self.0.lock().first_key_value().map(|(_, pinned)| Arc::clone(&pinned.view))
    }
}

/// The state at one revision, kept readable while this lives. Clones share it.
#[derive(Debug, Clone)]
pub struct Pin(Arc<Registration>);

#[derive(Debug)]
struct Registration {
    pins: Arc<Pins>,
    view: Arc<View>,
}

impl Pin {
    pub(super) fn new(pins: Arc<Pins>, view: Arc<View>) -> Self {
        pins.0.lock().entry(view.rev()).or_insert_with(|| Pinned { count: 0, view: Arc::clone(&view) }).count += 1;
        Pin(Arc::new(Registration { pins, view }))
    }

    pub(super) fn view(&self) -> &View {
        &self.0.view
    }

    pub(super) fn is_among(&self, pins: &Arc<Pins>) -> bool {
        Arc::ptr_eq(&self.0.pins, pins)
    }

    pub fn rev(&self) -> u64 {
        self.0.view.rev()
    }

    /// Cluster time at the pinned revision.
    pub fn time_ms(&self) -> u64 {
        self.0.view.meta.time_ms
    }

    /// The log index of the pinned revision.
    pub fn index(&self) -> Option<u64> {
        self.0.view.meta.index
    }

    /// The encoded Raft log id of the pinned revision.
    pub fn position(&self) -> &[u8] {
        &self.0.view.meta.position
    }

    /// The encoded Raft membership at the pinned revision.
    pub fn membership(&self) -> Option<&Bytes> {
        self.0.view.meta.membership.as_ref()
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        let mut pins = self.pins.0.lock();
        let rev = self.view.rev();
        if let Some(pinned) = pins.get_mut(&rev) {
            pinned.count -= 1;
            if pinned.count == 0 {
                pins.remove(&rev);
            }
        }
    }
}
