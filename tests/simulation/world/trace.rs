//! The record of a run: its events, their hash, coverage counts and the first failure.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::oneshot;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::time::Time;

/// The index of a machine: 0 is `n1`.
pub type MachineId = usize;

pub fn machine_name(id: MachineId) -> String {
    format!("n{}", id + 1)
}

/// The kind of the events of a machine whose history is not the cluster's.
const DIVERGED: &str = "diverged";

/// A line of the timeline.
#[derive(Debug, Clone)]
pub struct Event {
    pub at: Duration,
    pub machine: Option<MachineId>,
    pub kind: &'static str,
    pub detail: String,
}

impl Display for Event {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let machine = self.machine.map(machine_name).unwrap_or_default();
        write!(formatter, "{:8.3} {machine:3} {} {}", self.at.as_secs_f64(), self.kind, self.detail)
    }
}

/// A violated check.
#[derive(Debug, Clone)]
pub struct Failure {
    pub check: &'static str,
    pub message: String,
}

impl Display for Failure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: {}", self.check, self.message)
    }
}

/// Everything that a run has recorded.
#[derive(Debug, Clone, Default)]
pub struct Recording {
    pub hash: u64,
    pub events: Vec<Event>,
    pub counts: BTreeMap<&'static str, u64>,
    pub failure: Option<Failure>,
}

/// The recorder of a run. Clones share it.
#[derive(Debug, Clone)]
pub struct Trace(Arc<Shared>);

type Waiter = oneshot::Sender<Option<MachineId>>;

#[derive(Debug, Default)]
struct Shared {
    time: Time,
    recording: Mutex<Recording>,
    waiters: Mutex<BTreeMap<&'static str, Vec<Waiter>>>,
    diverged: Mutex<BTreeSet<MachineId>>,
    /// Read at every tick, so it is outside the lock.
    has_failed: AtomicBool,
}

impl Trace {
    pub fn new(time: Time) -> Self {
        Trace(Arc::new(Shared { time, ..Shared::default() }))
    }

    /// Hashes and counts an event, and adds it to the timeline.
    pub fn record(&self, machine: Option<MachineId>, kind: &'static str, detail: impl Display) {
        self.mix(format!("{machine:?} {kind} {detail}").as_bytes());
        self.note(machine, kind, detail);
        if !self.is_hidden(machine, kind) {
            self.signal(machine, kind);
        }
    }

    /// Counts an event and wakes its waiters, but leaves it out of the timeline.
    pub fn signal(&self, machine: Option<MachineId>, kind: &'static str) {
        self.count(kind);
        let waiters = self.0.waiters.lock().remove(kind);
        for waiter in waiters.into_iter().flatten() {
            waiter.send(machine).ok();
        }
    }

    /// Adds a line to the timeline without changing the hash, so that a replay can log more than the original run.
    pub fn note(&self, machine: Option<MachineId>, kind: &'static str, detail: impl Display) {
        let mut event = Event { at: self.0.time.now(), machine, kind, detail: detail.to_string() };
        if self.is_hidden(machine, kind) {
            event.kind = DIVERGED;
            event.detail = format!("{kind} {detail}");
        }
        self.0.recording.lock().events.push(event);
    }

    /// Hides the events of a copied or rolled-back node from the checks, because it may hold elections of its own.
    pub fn set_diverged(&self, machine: MachineId, is_diverged: bool) {
        let mut diverged = self.0.diverged.lock();
        if is_diverged {
            diverged.insert(machine);
        } else {
            diverged.remove(&machine);
        }
    }

    pub fn is_diverged(&self, machine: MachineId) -> bool {
        self.0.diverged.lock().contains(&machine)
    }

    fn is_hidden(&self, machine: Option<MachineId>, kind: &str) -> bool {
        kind != "fault" && machine.is_some_and(|machine| self.is_diverged(machine))
    }

    /// Adds `bytes` and the current time to the hash.
    pub fn mix(&self, bytes: &[u8]) {
        let mut recording = self.0.recording.lock();
        recording.hash = xxh3_64_with_seed(bytes, recording.hash ^ self.0.time.unix_ms());
    }

    pub fn count(&self, kind: &'static str) {
        *self.0.recording.lock().counts.entry(kind).or_default() += 1;
    }

    pub fn total(&self, kind: &str) -> u64 {
        self.0.recording.lock().counts.get(kind).copied().unwrap_or(0)
    }

    /// Waits for an event of this kind, and returns its machine.
    pub async fn next(&self, kind: &'static str) -> Option<MachineId> {
        let (sender, receiver) = oneshot::channel();
        self.0.waiters.lock().entry(kind).or_default().push(sender);
        receiver.await.unwrap()
    }

    /// The machine of the latest event of this kind.
    pub fn last(&self, kind: &str) -> Option<MachineId> {
        self.0.recording.lock().events.iter().rfind(|event| event.kind == kind)?.machine
    }

    /// The machines that have led, starting with the most recent one.
    pub fn leaders(&self) -> Vec<MachineId> {
        let mut leaders = Vec::new();
        for event in self.0.recording.lock().events.iter().rev().filter(|event| event.kind == "election") {
            leaders.extend(event.machine.filter(|machine| !leaders.contains(machine)));
        }
        leaders
    }

    /// Ends the run after this tick. Only the first failure is kept, because later ones are usually its effects.
    pub fn fail(&self, check: &'static str, message: impl Display) {
        let failure = Failure { check, message: message.to_string() };
        self.0.recording.lock().failure.get_or_insert(failure);
        self.0.has_failed.store(true, Ordering::Relaxed);
    }

    pub fn has_failed(&self) -> bool {
        self.0.has_failed.load(Ordering::Relaxed)
    }

    pub fn recording(&self) -> Recording {
        self.0.recording.lock().clone()
    }
}
