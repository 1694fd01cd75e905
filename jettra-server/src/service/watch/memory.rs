//! Limits the memory that all watchers of a node use for change events.
//!
//! Only a few watchers read at a time, and a large event is charged until its last reference is dropped. Small events are
//! not charged, because a watcher holds at most one step and one outbox of them. A long wait for a permit or for memory
//! signals memory pressure, under which watchers with slow clients are disconnected.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use jettra_client::wire::Position;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::state::{Changed, Changes, Halt};
use crate::sys::environment::Blocking;
use crate::sys::memory::{self, Charge, Class};

/// The maximum number of concurrent reads. Each briefly holds two copies of its documents.
const MAX_READERS: usize = 2;
/// The maximum number of watchers that evaluate their filters concurrently.
const MAX_FILTERS: usize = 4;
/// Events above this size are charged to the memory budget.
const LARGE_EVENT_BYTES: usize = 16 << 10;
/// A wait longer than this signals memory pressure.
const PRESSURE_AFTER: Duration = Duration::from_secs(5);

/// The resources that the watchers of a node share.
pub(super) struct Memory {
    readers: Arc<Semaphore>,
    /// Permits to evaluate filters, so that slow filters delay only other filtered watchers.
    pub filters: Arc<Semaphore>,
    shared: Arc<memory::Memory>,
    patience: Duration,
    pressing: AtomicUsize,
    /// Encodes a change as an event.
    encode: fn(&Changed) -> Bytes,
    blocking: Blocking,
}

/// Changes as events.
pub(super) enum Step {
    /// The selected changes after the requested position.
    Run {
        /// Each change, without its document, and its encoded event.
        events: Vec<(Changed, Bytes)>,
        /// The position up to which `events` is complete.
        through: Position,
    },
    /// As [`Changes::Compacted`].
    Compacted { oldest: u64 },
}

/// A permit to read one step.
pub(super) struct Turn {
    memory: Arc<Memory>,
    _reads: OwnedSemaphorePermit,
}

/// An event's text, which stays charged while any slice of it is alive.
struct ChargedText {
    text: Bytes,
    /// The charge of all large events of its step.
    _charge: Arc<Charge>,
}

impl AsRef<[u8]> for ChargedText {
    fn as_ref(&self) -> &[u8] {
        &self.text
    }
}

/// A guard that signals memory pressure while it lives.
struct PressureGuard<'a>(&'a AtomicUsize);

impl<'a> PressureGuard<'a> {
    fn new(count: &'a AtomicUsize) -> Self {
        count.fetch_add(1, Ordering::Relaxed);
        PressureGuard(count)
    }
}

impl Drop for PressureGuard<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
impl Default for Memory {
    fn default() -> Self {
        Memory::new(|changed| changed.doc.clone().unwrap_or_default(), memory::Memory::of(256 << 20), Blocking::Threads)
    }
}

impl Memory {
    pub fn new(encode: fn(&Changed) -> Bytes, shared: Arc<memory::Memory>, blocking: Blocking) -> Self {
        let readers = Arc::new(Semaphore::new(MAX_READERS));
        let filters = Arc::new(Semaphore::new(MAX_FILTERS));
        Memory { readers, filters, shared, patience: PRESSURE_AFTER, pressing: AtomicUsize::new(0), encode, blocking }
    }

    /// Whether a watcher has been waiting too long for a permit or for memory.
    pub fn is_pressed(&self) -> bool {
        self.pressing.load(Ordering::Relaxed) > 0
    }

    /// Waits for a read permit. Permits are granted in request order.
    pub async fn turn(self: &Arc<Self>) -> Result<Turn, String> {
        let reads = self.wait(self.readers.clone().acquire_owned()).await.map_err(|e| e.to_string())?;
        Ok(Turn { memory: self.clone(), _reads: reads })
    }

    /// Charges the large `events` to the memory budget, waiting until it has space.
    async fn count(&self, events: &mut [(Changed, Bytes)]) -> Result<(), String> {
        let large: Vec<_> =
            events.iter_mut().map(|(_, text)| text).filter(|text| text.len() > LARGE_EVENT_BYTES).collect();
        if large.is_empty() {
            return Ok(());
        }

        let bytes = large.iter().map(|text| text.len()).sum();
        let charge = self.wait(self.shared.acquire(Class::Events, bytes, crate::limits::SCAN)).await;
        let charge = Arc::new(charge.map_err(|e| e.to_string())?);
        for text in large {
            *text = Bytes::from_owner(ChargedText { text: std::mem::take(text), _charge: charge.clone() });
        }
        Ok(())
    }

    /// Encodes a change and drops its document, which the event now contains.
    fn event(&self, mut changed: Changed) -> (Changed, Bytes) {
        let text = (self.encode)(&changed);
        changed.doc = None;
        (changed, text)
    }

    async fn wait<T>(&self, turn: impl Future<Output = T>) -> T {
        tokio::pin!(turn);
        match tokio::time::timeout(self.patience, &mut turn).await {
            Ok(came) => came,
            Err(_) => {
                let _pressing = PressureGuard::new(&self.pressing);
                turn.await
            }
        }
    }
}

impl Turn {
    /// Runs `read` on a blocking thread and encodes the changes as events.
    pub async fn read(self, read: impl FnOnce() -> Result<Changes, Halt> + Send + 'static) -> Result<Step, String> {
        // The permit moves into the closure, so it is held until the read ends even if the caller is canceled.
        let written = self.memory.blocking.clone().spawn(move || {
            let step = read().map(|changes| match changes {
                Changes::Run { changes, through } => Step::Run {
                    events: changes.into_iter().map(|changed| self.memory.event(changed)).collect(),
                    through,
                },
                Changes::Compacted { oldest } => Step::Compacted { oldest },
            });
            (step, self)
        });
        let (step, turn) = written.await.map_err(|e| e.to_string())?;
        let mut step = step.map_err(|e| e.to_string())?;
        if let Step::Run { events, .. } = &mut step {
            turn.memory.count(events).await?;
        }
        Ok(step)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::poll_immediate;

    use super::*;
    use crate::state::Change;

    const SHORT: Duration = Duration::from_millis(100);

    /// Builds changes with documents of these sizes.
    fn changes(sizes: &[usize]) -> Changes {
        let changed = |(n, size): (usize, &usize)| Changed {
            before: None,
            position: Position { rev: 1, n: n as u32 },
            db: "shop".to_owned(),
            col: "users".to_owned(),
            change: Change::Saved { id: n.to_string() },
            detail: None,
            is_new: false,
            collection: 1,
            doc: Some(vec![b'x'; *size].into()),
        };
        Changes::Run { changes: sizes.iter().enumerate().map(changed).collect(), through: Position::after(1) }
    }

    async fn read(memory: &Arc<Memory>, sizes: &[usize]) -> Vec<Bytes> {
        let changes = changes(sizes);
        let Step::Run { events, .. } = memory.turn().await.unwrap().read(|| Ok(changes)).await.unwrap() else {
            unreachable!()
        };
        assert!(events.iter().all(|(changed, _)| changed.doc.is_none()), "documents are not kept beside their texts");
        events.into_iter().map(|(_, text)| text).collect()
    }

    #[tokio::test]
    async fn large_events_count_until_the_last_piece_of_them_is_let_go() {
        let memory = Arc::new(Memory { shared: memory::Memory::of(4 << 20), patience: SHORT, ..Memory::default() });
        let mut slow = read(&memory, &[600_000, 10]).await;
        assert_eq!(memory.shared.held_by(Class::Events), 600_000);
        let mut next = tokio::spawn({
            let memory = memory.clone();
            async move { read(&memory, &[600_000]).await }
        });
        // Small events do not wait for memory.
        assert_eq!(read(&memory, &[10, 1000]).await.len(), 2);
        assert!(tokio::time::timeout(SHORT * 3, &mut next).await.is_err(), "there is no room for it");
        assert!(memory.is_pressed());

        let rest = slow[0].split_off(500_000);
        slow.clear();
        assert!(tokio::time::timeout(SHORT, &mut next).await.is_err(), "a piece of it is still there");
        drop(rest);
        let got = next.await.unwrap();
        assert!(!memory.is_pressed());
        drop(got);
        assert_eq!(memory.shared.held_by(Class::Events), 0);
        // An event larger than the entire budget takes all of it.
        let larger = read(&memory, &[3 << 20]).await;
        assert_eq!(memory.shared.held_by(Class::Events), 2 << 20);
        drop(larger);
        assert_eq!(memory.shared.held_by(Class::Events), 0);
    }

    #[tokio::test]
    async fn few_read_at_a_time() {
        let memory = Arc::new(Memory::default());
        let mut turns = Vec::new();
        for _ in 0..MAX_READERS {
            turns.push(memory.turn().await.unwrap());
        }
        assert!(poll_immediate(std::pin::pin!(memory.turn())).await.is_none());
        turns.pop();
        memory.turn().await.unwrap();
    }
}
