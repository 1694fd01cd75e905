//! Pins: while one exists, no record that is visible at its revision is deleted.
//!
//! A run of entries decides at its start which replaced records to keep, so it must know the pins by then. A *shared*
//! run treats its starting revision as pinned, and readers pin that revision freely meanwhile. This leaves garbage for
//! the reclaimer, so a short run is *exclusive* instead, unless readers have overlapped recent runs. A reader therefore
//! waits for at most one short run, and never for maintenance, a checkpoint or a long command.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use parking_lot::{Condvar, Mutex, RwLock};

use super::view::View;
use crate::planted::{self, Bug};
use crate::sys::blocking::off_runtime;

/// The runs that are shared after a reader has overlapped one.
const SHARED_RUNS: u32 = 32;

/// Which revisions are pinned. Registration in memory only.
#[derive(Debug, Default)]
pub(super) struct Pins {
    registry: Mutex<Registry>,
    run_ended: Condvar,
    /// The end of the last run that has rewritten change records.
    redacted_rev: AtomicU64,
}

#[derive(Debug, Default)]
struct Registry {
    pinned: BTreeMap<u64, Pinned>,
    run: Option<RunKind>,
    shared_runs_left: u32,
    /// The readers that wait for the end of an exclusive run.
    waiting: usize,
}

impl Registry {
    /// Holds for the newest revision, because revisions only grow.
    fn has_none_after(&self, rev: u64) -> bool {
        self.pinned.last_key_value().is_none_or(|(last, _)| *last <= rev) || planted::has(Bug::ApplyTwice)
    }
}

/// Whether readers can pin during a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RunKind {
    Shared,
    Exclusive,
}

/// The records that a pin keeps readable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PinScope {
    All,
    WithoutChanges,
}

/// The pins at one revision.
#[derive(Debug)]
struct Pinned {
    count: usize,
    /// How many of them keep the change log readable.
    with_changes: usize,
    view: Arc<View>,
}

impl Pins {
    /// Pins the `newest` view.
    pub fn pin(self: &Arc<Self>, newest: &RwLock<Arc<View>>, scope: PinScope) -> Pin {
        let mut registry = self.registry.lock();
        if registry.run.is_some() {
            registry.shared_runs_left = SHARED_RUNS;
        }
        if registry.run == Some(RunKind::Exclusive) {
            registry.waiting += 1;
            off_runtime(|| self.run_ended.wait_while(&mut registry, |now| now.run == Some(RunKind::Exclusive)));
            registry.waiting -= 1;
        }

        // Read under the lock, so that no pin is older than a view that `oldest` has returned.
        let view = Arc::clone(&newest.read());
        debug_assert!(registry.has_none_after(view.rev()));

        let unused = || Pinned { count: 0, with_changes: 0, view: Arc::clone(&view) };
        let pinned = registry.pinned.entry(view.rev()).or_insert_with(unused);
        pinned.count += 1;
        pinned.with_changes += usize::from(scope == PinScope::All);
        Pin(Arc::new(Registration { pins: Arc::clone(self), view, scope }))
    }

    /// Starts a run after the revision `rev`. Returns the revisions that it must keep readable, oldest first.
    pub fn begin_run(&self, rev: u64, wanted: RunKind) -> (RunGuard<'_>, Vec<u64>) {
        let mut registry = self.registry.lock();
        debug_assert!(registry.run.is_none(), "there is one writer");
        debug_assert!(registry.has_none_after(rev));

        let mut revisions: Vec<u64> = registry.pinned.range(..rev).map(|(rev, _)| *rev).collect();
        let has_readers = registry.shared_runs_left > 0 || registry.waiting > 0 || registry.pinned.contains_key(&rev);
        let kind = if has_readers { RunKind::Shared } else { wanted };
        if kind == RunKind::Shared {
            revisions.push(rev);
        }

        registry.run = Some(kind);
        registry.shared_runs_left = registry.shared_runs_left.saturating_sub(1);
        (RunGuard(self), revisions)
    }

    /// The oldest pinned view, or else the `newest` one.
    pub fn oldest(&self, newest: &RwLock<Arc<View>>) -> Arc<View> {
        let registry = self.registry.lock();
        match registry.pinned.first_key_value() {
            Some((_, pinned)) => Arc::clone(&pinned.view),
            None => Arc::clone(&newest.read()),
        }
    }

    /// The revision below which neither a pin nor the `newest` view needs the change log.
    pub fn changes_floor(&self, newest: &RwLock<Arc<View>>) -> u64 {
        let registry = self.registry.lock();
        match registry.pinned.values().find(|pinned| pinned.with_changes > 0) {
            Some(pinned) => pinned.view.meta.changes_floor,
            None => newest.read().meta.changes_floor,
        }
    }

    /// Call this before the store has the writes of the run that ends with `rev`.
    pub fn note_redaction(&self, rev: u64) {
        self.redacted_rev.store(rev, Ordering::SeqCst);
    }

    /// The number of revisions that are pinned.
    pub fn revisions(&self) -> usize {
        self.registry.lock().pinned.len()
    }

    pub fn is_empty(&self) -> bool {
        self.registry.lock().pinned.is_empty()
    }
}

/// A run in progress. It must be dropped after the run has published its view.
pub(super) struct RunGuard<'a>(&'a Pins);

impl Drop for RunGuard<'_> {
    fn drop(&mut self) {
        self.0.registry.lock().run = None;
        self.0.run_ended.notify_all();
    }
}

/// A snapshot of the state at one revision. It stays readable until the last clone is dropped.
#[derive(Debug, Clone)]
pub struct Pin(Arc<Registration>);

#[derive(Debug)]
struct Registration {
    pins: Arc<Pins>,
    scope: PinScope,
    view: Arc<View>,
}

impl Pin {
    /// A handle on `view` that keeps nothing readable.
    pub(super) fn unregistered(view: Arc<View>) -> Self {
        Pin(Arc::new(Registration { pins: Arc::default(), view, scope: PinScope::All }))
    }

    pub(super) fn view(&self) -> &View {
        &self.0.view
    }

    /// Whether an erasure has rewritten change records since. A pin does not prevent that.
    pub(super) fn has_lost_changes(&self) -> bool {
        self.0.pins.redacted_rev.load(Ordering::SeqCst) > self.rev()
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

    pub(crate) fn has_database(&self, db: &str) -> bool {
        self.0.view.core.catalog.model(db).is_some()
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        let pins = &mut self.pins.registry.lock().pinned;
        let rev = self.view.rev();
        if let Some(pinned) = pins.get_mut(&rev) {
            pinned.count -= 1;
            pinned.with_changes -= usize::from(self.scope == PinScope::All);
            debug_assert!(pinned.with_changes <= pinned.count);
            if pinned.count == 0 {
                pins.remove(&rev);
            }
        }
    }
}
