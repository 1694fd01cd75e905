//! Implements openraft's state machine on [`crate::state`].
//!
//! `apply` writes to memory, and the log replays whatever a crash loses. A checkpoint (a *durable point* in names) first
//! waits for the local log, so the state on disk never runs ahead of it. Building a snapshot is only a checkpoint, and
//! sending one pins a view.

use std::io;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{FutureExt as _, Stream, StreamExt};
use openraft::storage::{ApplyResponder, EntryResponder, RaftStateMachine, Snapshot};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, watch};
use tokio::time::Instant;

use super::log::{Entry, LogId, LogStore, Member, json};
use super::position::{log_id, position};
use super::store::{Fresh, StateStore};
use super::trace::Trace;
use super::types::{Reply, SnapshotMeta, StoredMembership, TypeConfig};
use super::{deferred, leaderships, prefetch};
use crate::document::NodeName;
use crate::planted::inject;
use crate::state::{Halt, Importer, LogEntry, MemberInfo, Outcome, Payload, Pin, State, UNMETERED_STEPS};
use crate::sys::blocking::off_runtime;
use crate::sys::environment::Blocking;
use crate::sys::supervise::panic_text;

/// The approximate size limit of one batch of applied entries.
const BATCH_BYTES: usize = 1 << 20;
/// Batches up to this size are applied on the async thread.
const MAX_INLINE_BYTES: usize = 64 << 10;
/// Steps, about two milliseconds, after which the remaining entries move to a thread that may block. A short command can
/// be expensive, for example a patch of a large document under a schema.
const MAX_INLINE_STEPS: u64 = UNMETERED_STEPS - 1;
/// After this time, the entries applied so far become visible and get their responses before the batch continues.
const MAX_RUN_TIME: Duration = Duration::from_millis(4);
/// Fewer waits for the disk during one batch do not justify a prefetch of the next. They may be those of concurrent gets.
const MIN_COLD_WAITS: u64 = 4;

/// The content of a snapshot.
pub enum SnapshotData {
    /// A checkpoint, which has no data to send.
    DurablePoint,
    /// A pinned view to send to a peer.
    View(Box<(State, Pin)>),
    /// A complete received state that is not installed yet.
    Received {
        /// Declared first, so that it closes before `fresh` removes its directory.
        state: State,
        /// Its directory.
        fresh: Fresh,
    },
}

pub(super) type SnapshotOf = openraft::alias::SnapshotOf<TypeConfig, SnapshotData>;

/// The phase of Raft's start. While starting, openraft treats the current snapshot as the limit for purging the log. Later it
/// requests one only to send it.
#[derive(Clone)]
pub enum Start {
    /// Starting with an empty state.
    Empty,
    /// Starting from this checkpoint. Replayed entries are checkpointed later, so that the start does not wait for the disk.
    At(SnapshotMeta),
    /// It has started.
    Over,
}

/// Applies committed entries to a node's state, and builds and installs its snapshots.
pub struct Machine {
    store: Arc<StateStore>,
    /// `None` only in openraft's storage test suite, which applies entries that it never appended.
    log: Option<LogStore>,
    applied: watch::Sender<u64>,
    start: Arc<Mutex<Start>>,
    /// Whether many reads waited for the disk during the previous batch.
    was_cold: bool,
    /// The next `apply` panics.
    #[cfg(test)]
    dies: bool,
}

impl Machine {
    /// A state machine over `store`, which publishes its applied index to `applied`.
    pub fn new(store: Arc<StateStore>, log: Option<LogStore>, applied: watch::Sender<u64>) -> Self {
        let opened = store.state().applied();
        // `applied_state` reports any decoding error.
        let at_start = decode_position(&opened.position, opened.membership.as_deref())
            .ok()
            .filter(|_| opened.index.is_some())
            .map(|(last_log_id, last_membership)| SnapshotMeta { last_log_id, last_membership });
        if let Some(log) = &log {
            store.follow(log);
        }
        let machine = Machine {
            store,
            log,
            applied,
            start: Arc::new(Mutex::new(at_start.map_or(Start::Empty, Start::At))),
            was_cold: false,
            #[cfg(test)]
            dies: false,
        };
        machine.publish_applied();
        machine
    }

    /// The startup phase, which the caller sets to [`Start::Over`] once Raft has started.
    pub fn start(&self) -> Arc<Mutex<Start>> {
        self.start.clone()
    }

    #[cfg(test)]
    pub(super) fn die(&mut self) {
        self.dies = true;
    }

    fn publish_applied(&self) {
        if let Some(index) = self.store.state().applied().index {
            self.applied.send_replace(index);
        }
    }

    async fn apply_batch(&mut self, batch: Vec<(Entry, Option<ApplyResponder<TypeConfig>>)>) -> io::Result<()> {
        let Some(last) = batch.last().map(|(entry, _)| entry.log_id) else { return Ok(()) };
        self.store.set_applying_index(last.index);
        let first = batch[0].0.log_id.index;
        let trace = self.log.as_ref().and_then(LogStore::trace).filter(|trace| trace.covers(first)).cloned();

        let bytes: usize = batch.iter().map(|(entry, _)| size(entry)).sum();
        let started = Instant::now();
        let blocking = &self.store.environment().blocking;
        let command_times = batch.iter().map(|(entry, _)| simulated_time(entry, blocking)).sum();
        blocking.delay_apply(command_times).await;
        let state = self.store.state();

        // After a prefetch all reads are warm, so the store alone would report only every other batch as cold.
        let cold_reads = state.store().cold_reads();
        let cold_before = cold_reads.count();
        let is_cold = self.was_cold || cold_reads.are_likely();
        // A prefetch decodes the whole batch, so the trace can blame only its first entry. The next start finds the right one.
        if is_cold && trace.as_ref().is_none_or(|trace| trace.suspect().is_none()) {
            if let Some(trace) = &trace {
                off_runtime(|| trace.enter(first));
            }
            let commands = batch.iter().filter_map(|(entry, _)| command(entry)).collect();
            prefetch::warm(&state, commands, blocking).boxed().await;
        }

        // A small batch runs on this thread, because applying it takes less time than waking another thread.
        let is_inline = bytes <= MAX_INLINE_BYTES && !is_cold && trace.is_none() && !state.may_delay_writes();
        let work = ApplyBatch {
            state: state.clone(),
            is_limited: is_inline || (bytes <= MAX_INLINE_BYTES && batch.len() > 1),
            batch,
            applied: self.applied.clone(),
            blocking: blocking.clone(),
            is_inline,
            trace,
            #[cfg(test)]
            dies: self.dies,
        };
        let mut next = Some(work);
        while let Some(work) = next {
            let applied = if work.is_inline {
                std::panic::catch_unwind(AssertUnwindSafe(|| work.run()))
                    .map_err(|panic| format!("apply panicked: {}", panic_text(&*panic)))
            } else if state.store().is_busy() {
                // A full write buffer needs a checkpoint first.
                blocking.spawn_write(move || work.run()).await.map_err(|e| e.to_string())
            } else {
                blocking.spawn(move || work.run()).await.map_err(|e| e.to_string())
            };
            let applied = applied.unwrap_or_else(|panic| Err(Halt::Misuse { what: panic }));
            next = applied.map_err(|halt| self.store.ending(halt))?;
        }

        self.was_cold = cold_reads.count() - cold_before >= MIN_COLD_WAITS;
        metrics::histogram!("jettra_apply_seconds").record(started.elapsed().as_secs_f64());
        self.store.request_checkpoint_if_full(&state);
        Ok(())
    }
}

/// Some entries to apply.
struct ApplyBatch {
    state: State,
    batch: Vec<(Entry, Option<ApplyResponder<TypeConfig>>)>,
    applied: watch::Sender<u64>,
    blocking: Blocking,
    /// Whether this runs on an async thread and must not block.
    is_inline: bool,
    /// Whether the next run ends before an expensive entry, so that the cheap ones do not wait for it.
    is_limited: bool,
    /// Set if each entry is noted before it is applied.
    trace: Option<Arc<Trace>>,
    #[cfg(test)]
    dies: bool,
}

impl ApplyBatch {
    /// Applies entries, sends their results, and reclaims superseded keys if that is due. Returns the remaining entries, for
    /// a thread that may block.
    fn run(mut self) -> Result<Option<ApplyBatch>, Halt> {
        #[cfg(test)]
        assert!(!self.dies, "a bug");
        while !self.batch.is_empty() {
            self.apply_run()?;
            if self.is_inline || self.state.store().is_busy() {
                break;
            }
        }

        let must_reclaim = self.state.owes();
        if !self.batch.is_empty() || (must_reclaim && self.is_inline) {
            return Ok(Some(ApplyBatch { is_inline: false, ..self }));
        }
        if must_reclaim {
            self.state.reclaim_owed()?;
        }
        Ok(None)
    }

    /// Applies a prefix of the entries, publishes its index and sends its results.
    fn apply_run(&mut self) -> Result<(), Halt> {
        let started = Instant::now();
        let mut staged_after = Vec::with_capacity(self.batch.len());
        let enter = |position: usize| {
            if let (Some(trace), Some((entry, _))) = (&self.trace, self.batch.get(position)) {
                trace.enter(entry.log_id.index);
            }
        };
        let mut continues = || {
            let elapsed = started.elapsed();
            staged_after.push(elapsed);
            let continues = elapsed < MAX_RUN_TIME;
            if continues {
                enter(staged_after.len());
            }
            continues
        };

        let is_limited = std::mem::take(&mut self.is_limited);
        debug_assert!(is_limited || !self.is_inline);
        let allowance = if is_limited { MAX_INLINE_STEPS } else { u64::MAX };
        enter(0);
        let outcomes = apply_with(&self.batch, |entries| {
            self.state.apply_while(entries, allowance, !self.is_inline, &mut continues)
        });
        if let Some(trace) = &self.trace {
            trace.leave(&outcomes, self.state.applied().index);
        }
        let outcomes = outcomes?;
        debug_assert_eq!(outcomes.len(), staged_after.len());

        let Some(staged) = staged_after.last() else { return Ok(()) };
        self.applied.send_replace(self.batch[outcomes.len() - 1].0.log_id.index);

        // The entries share the time of the write to the store. An abandoned attempt at the next entry is not their cost.
        let is_abandoned = is_limited && outcomes.len() < self.batch.len();
        let scale = if is_abandoned || staged.is_zero() { 1.0 } else { started.elapsed().div_duration_f64(*staged) };

        let mut previous = Duration::ZERO;
        for (((entry, responder), outcome), end) in self.batch.drain(..outcomes.len()).zip(outcomes).zip(staged_after) {
            if let Some(responder) = responder {
                let apply_time = end.saturating_sub(previous).mul_f64(scale) + simulated_time(&entry, &self.blocking);
                let outcome = matches!(entry.payload, EntryPayload::Normal(_)).then_some(outcome);
                responder.send(Reply { outcome, apply_time });
            }
            previous = end;
        }
        Ok(())
    }
}

fn simulated_time(entry: &Entry, blocking: &Blocking) -> Duration {
    match &entry.payload {
        EntryPayload::Normal(command) => blocking.command_time(&command.0),
        _ => Duration::ZERO,
    }
}

fn command(entry: &Entry) -> Option<Bytes> {
    match &entry.payload {
        EntryPayload::Normal(command) => Some(command.0.clone()),
        _ => None,
    }
}

/// The approximate memory size of an entry, in bytes.
fn size(entry: &Entry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(command) => command.0.len() + 256,
        _ => 1024,
    }
}

/// Applies one entry outside Raft. Blocks.
pub(super) fn apply_entry(state: &State, entry: Entry, trace: Option<&Trace>) -> Result<(), Halt> {
    traced(state, entry.log_id.index, trace, || {
        apply_with(&[(entry, None)], |entries| state.apply_within(entries, u64::MAX))
    })
}

/// Records an entry as failed instead of applying it. Its retries get an error only if it `may_decode` the command. Blocks.
pub(super) fn skip_entry(state: &State, entry: &Entry, may_decode: bool, trace: Option<&Trace>) -> Result<(), Halt> {
    let index = entry.log_id.index;
    let command = command(entry).filter(|_| may_decode);
    let skipped = LogEntry { index, position: &position(entry.log_id), payload: Payload::Skipped(command.as_ref()) };
    traced(state, index, trace, || state.apply_within(&[skipped], u64::MAX))
}

/// Runs `apply` for the entry at `index`, and notes that in the trace.
fn traced(
    state: &State,
    index: u64,
    trace: Option<&Trace>,
    apply: impl FnOnce() -> Result<Vec<Outcome>, Halt>,
) -> Result<(), Halt> {
    let Some(trace) = trace else { return apply().map(drop) };
    trace.enter(index);
    let result = apply();
    trace.leave(&result, state.applied().index);
    result.map(drop)
}

/// Converts the entries for `apply`, which applies a prefix of them.
fn apply_with(
    batch: &[(Entry, Option<ApplyResponder<TypeConfig>>)],
    apply: impl FnOnce(&[LogEntry<'_>]) -> Result<Vec<Outcome>, Halt>,
) -> Result<Vec<Outcome>, Halt> {
    let positions: Vec<[u8; 16]> = batch.iter().map(|(entry, _)| position(entry.log_id)).collect();
    let raws: Vec<Bytes> = batch
        .iter()
        .map(|(entry, _)| match &entry.payload {
            EntryPayload::Membership(m) => {
                let stored = StoredMembership::new(Some(entry.log_id), m.clone());
                json::encode(&stored).map(Bytes::from).map_err(|e| Halt::Misuse { what: e.to_string() })
            }
            _ => Ok(Bytes::new()),
        })
        .collect::<Result<_, _>>()?;
    let entries: Vec<LogEntry<'_>> = batch
        .iter()
        .zip(&positions)
        .zip(&raws)
        .map(|(((entry, _), position), raw)| LogEntry {
            index: entry.log_id.index,
            position,
            payload: match &entry.payload {
                EntryPayload::Blank => Payload::Blank,
                EntryPayload::Normal(content) => {
                    leaderships::decode(&content.0).map_or(Payload::Command(&content.0), Payload::Leadership)
                }
                EntryPayload::Membership(m) => Payload::Membership { members: members(m), raw },
            },
        })
        .collect();
    apply(&entries)
}

/// Installs a copy of a local view. Blocks.
fn install_copy(state: &State, pin: &Pin, store: &StateStore, permit: OwnedSemaphorePermit) -> Result<(), Halt> {
    let fresh = store.fresh_with(permit)?;
    let mut importer = Importer::new(fresh.store()?)?;
    for record in state.export(pin) {
        let (key, value) = record?;
        importer.put(key, value)?;
    }
    importer.finish()?;
    let state = State::open(fresh.store()?)?;
    store.swap(fresh, state)
}

pub(super) fn members(membership: &openraft::Membership<u64, Member>) -> Vec<MemberInfo> {
    let voters: std::collections::BTreeSet<u64> = membership.voter_ids().collect();
    membership
        .nodes()
        .map(|(id, member)| MemberInfo {
            raft_id: *id,
            name: node_name(*id, &member.name),
            url: member.url.clone(),
            incarnation: member.incarnation.clone(),
            voter: voters.contains(id),
        })
        .collect()
}

/// Parses a member's name. Registration validates names, so only tests reach the fallback.
fn node_name(id: u64, name: &str) -> NodeName {
    NodeName::parse(name).unwrap_or_else(|_| NodeName::numbered(id))
}

/// Decodes a state's last log id and membership.
fn decode_position(position: &[u8], membership: Option<&[u8]>) -> io::Result<(Option<LogId>, StoredMembership)> {
    let membership = match membership {
        Some(raw) if !raw.is_empty() => json::decode(raw)?,
        _ => StoredMembership::default(),
    };
    Ok((log_id(position)?, membership))
}

fn meta_of_pin(pin: &Pin) -> io::Result<SnapshotMeta> {
    let (last_log_id, last_membership) = decode_position(pin.position(), pin.membership().map(|m| &m[..]))?;
    Ok(SnapshotMeta { last_log_id, last_membership })
}

/// Writes a checkpoint when openraft requests a snapshot.
pub struct Builder {
    store: Arc<StateStore>,
    state: State,
    meta: io::Result<SnapshotMeta>,
}

impl RaftSnapshotBuilder<TypeConfig> for Builder {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf> {
        let state = self.state.clone();
        let store = self.store.clone();
        let checkpoint = move || {
            inject!(PurgePastDurable => return Ok(None));
            store.durable_point(&state)
        };
        let written = self.store.environment().blocking.spawn_write(checkpoint).await.map_err(io::Error::other)?;
        written.map_err(|halt| self.store.ending(halt))?;

        // The position was taken before the checkpoint, so openraft purges no entry that the checkpoint lacks.
        let meta = std::mem::replace(&mut self.meta, Err(io::Error::other("the snapshot was built already")))?;
        Ok(Snapshot { meta, snapshot: SnapshotData::DurablePoint })
    }
}

impl RaftStateMachine<TypeConfig> for Machine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        let applied = self.store.state().applied();
        let (stands, membership) = decode_position(&applied.position, applied.membership.as_deref())?;
        inject!(ApplyTwice, stands = rewound(self.log.as_ref(), stands).await?);
        Ok((stands, membership))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> io::Result<()>
    where
        Strm: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        let mut batch = Vec::new();
        let mut bytes = 0;
        let mut loader = deferred::Loader::default();

        while let Some(next) = entries.next().await {
            let (mut entry, responder) = next?;
            if let Some(log) = &self.log {
                entry = loader.complete(entry, log).await?;
            }

            // The responses of small entries do not wait for a large one that follows them.
            let is_slow = !simulated_time(&entry, &self.store.environment().blocking).is_zero();
            if (size(&entry) > MAX_INLINE_BYTES || is_slow) && bytes <= MAX_INLINE_BYTES {
                self.apply_batch(std::mem::take(&mut batch)).await?;
                bytes = 0;
            }

            bytes += size(&entry);
            batch.push((entry, responder));
            if bytes >= BATCH_BYTES || batch.len() >= self.store.environment().tunables.apply_batch_entries {
                self.apply_batch(std::mem::take(&mut batch)).await?;
                bytes = 0;
            }
        }
        self.apply_batch(batch).await
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        let state = self.store.state();
        let applied = state.applied();
        let meta = decode_position(&applied.position, applied.membership.as_deref())
            .map(|(last_log_id, last_membership)| SnapshotMeta { last_log_id, last_membership });
        Builder { store: self.store.clone(), state, meta }
    }

    async fn install_snapshot(&mut self, _meta: &SnapshotMeta, snapshot: SnapshotData) -> io::Result<()> {
        let store = self.store.clone();
        let blocking = &self.store.environment().blocking;
        let installed = match snapshot {
            // A local checkpoint is already the current state.
            SnapshotData::DurablePoint => return Ok(()),
            SnapshotData::Received { fresh, state } => blocking.spawn_write(move || store.swap(fresh, state)),
            SnapshotData::View(view) => {
                let permit = store.import_permit().await.map_err(io::Error::other)?;
                blocking.spawn_write(move || install_copy(&view.0, &view.1, &store, permit))
            }
        };

        installed.await.map_err(io::Error::other)?.map_err(|halt| self.store.ending(halt))?;
        self.publish_applied();
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf>> {
        let start = self.start.lock().clone();
        let bounds_log = match start {
            Start::At(meta) => return Ok(Some(Snapshot { meta, snapshot: SnapshotData::DurablePoint })),
            Start::Empty => true,
            Start::Over => false,
        };
        let state = self.store.state();
        if state.applied().index.is_none() {
            return Ok(None);
        }

        let pinned = self.store.environment().blocking.spawn(move || {
            let pin = state.pin();
            // A snapshot for a peer is committed and need not be durable here. A checkpoint could wait for a long compaction,
            // and would block apply meanwhile.
            if bounds_log {
                state.durable_point()?;
            }
            Ok::<_, Halt>((state, pin))
        });
        let (state, pin) = pinned.await.map_err(io::Error::other)?.map_err(|halt| self.store.ending(halt))?;
        let meta = meta_of_pin(&pin)?;
        Ok(Some(Snapshot { meta, snapshot: SnapshotData::View(Box::new((state, pin))) }))
    }
}

/// For the injected bug `apply-twice`: a position 16 entries before `applied`, as far as the log has them.
async fn rewound(log: Option<&LogStore>, applied: Option<LogId>) -> io::Result<Option<LogId>> {
    let Some((log, last)) = log.zip(applied) else { return Ok(applied) };
    Ok(log.id_at(last.index.saturating_sub(16).max(log.bounds().0)).await?.or(applied))
}
