//! openraft's state machine over [`crate::state`].
//!
//! `apply` works in memory and waits for nothing; what a crash takes back the log gives again. A durable point waits until
//! the local log is on disk through what it writes, so that the state on disk never outruns the log.
//! A snapshot costs nothing until a peer needs one: building one is a durable point, reading one
//! pins a view.

use std::io;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use openraft::storage::{ApplyResponder, EntryResponder, RaftStateMachine, Snapshot};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use parking_lot::Mutex;
use tokio::sync::watch;

use super::log::{Entry, LogId, LogStore, Member};
use super::store::{Fresh, StateStore};
use super::types::{Reply, SnapshotMeta, StoredMembership, TypeConfig};
use crate::document::NodeName;
use crate::planted::{self, Bug};
use crate::state::{Halt, Importer, LogEntry, MemberInfo, Payload, Pin, State, UNMETERED_STEPS};
use crate::sys::supervise::panic_text;

/// Bytes of entries applied in one batch, about.
const BATCH_BYTES: usize = 1 << 20;
/// Entries applied in one batch.
const BATCH_ENTRIES: usize = 1024;
/// Bytes of entries that are applied at once, on the thread that got them.
const HERE_BYTES: usize = 64 << 10;
/// Steps, about two milliseconds, after which the remaining entries move to a thread that may block. A short command can
/// be expensive, for example a patch of a large document under a schema.
const HERE_STEPS: u64 = UNMETERED_STEPS - 1;

/// Entries that [`Bug::ApplyTwice`] applies once more.
const AGAIN: u64 = 16;

/// A snapshot in the hand.
pub enum SnapshotData {
    /// A durable point: nothing to send.
    DurablePoint,
    /// A view that a peer is sent.
    View(Box<(State, Pin)>),
    /// A state that was received whole and waits to be put in use.
    Received {
        /// The state. It goes first: what is still open in a directory may write there.
        state: State,
        /// Where it lies.
        fresh: Fresh,
    },
}

/// A snapshot as openraft hands it around.
pub(super) type SnapshotOf = openraft::alias::SnapshotOf<TypeConfig, SnapshotData>;

/// How far Raft's start is. Only meanwhile openraft takes the current snapshot for what the log may be purged up to; later it asks
/// for one to send it.
#[derive(Clone)]
pub enum Start {
    /// With an empty state.
    Empty,
    /// With a state that stood here, which is durable and what openraft is told of. What it replays meanwhile is made durable behind
    /// it, or each start would wait for the disk.
    At(SnapshotMeta),
    /// It has started.
    Over,
}

/// The state machine of one node.
pub struct Machine {
    store: Arc<StateStore>,
    /// The log; the storage suite, which applies what it never appended, has none.
    log: Option<LogStore>,
    applied: watch::Sender<u64>,
    start: Arc<Mutex<Start>>,
    /// The next `apply` panics.
    #[cfg(test)]
    dies: bool,
}

impl Machine {
    /// A state machine over `store`; `applied` is told the index of the last entry applied.
    pub fn new(store: Arc<StateStore>, log: Option<LogStore>, applied: watch::Sender<u64>) -> Self {
        let opened = store.state().applied();
        // What cannot be read is an error of `applied_state`.
        let at_start = stands_at(&opened.position, opened.membership.as_deref())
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
            #[cfg(test)]
            dies: false,
        };
        machine.tell_applied();
        machine
    }

    /// To be set to [`Start::Over`] once Raft has started.
    pub fn start(&self) -> Arc<Mutex<Start>> {
        self.start.clone()
    }

    #[cfg(test)]
    pub(super) fn die(&mut self) {
        self.dies = true;
    }

    fn tell_applied(&self) {
        if let Some(index) = self.store.state().applied().index {
            self.applied.send_replace(index);
        }
    }

    async fn apply_batch(&mut self, batch: Vec<(Entry, Option<ApplyResponder<TypeConfig>>)>) -> io::Result<()> {
        let Some(last) = batch.last().map(|(entry, _)| entry.log_id) else { return Ok(()) };
        let bytes: usize = batch.iter().map(|(entry, _)| size(entry)).sum();
        let started = std::time::Instant::now();
        let state = self.store.state();
        // A few writes are applied in less time than it takes another thread to wake.
        let is_here = bytes <= HERE_BYTES && !state.is_busy();
        let work = Work {
            state,
            batch,
            is_here,
            #[cfg(test)]
            dies: self.dies,
        };
        let mut next = Some(work);
        while let Some(work) = next {
            let applied = if work.is_here {
                std::panic::catch_unwind(AssertUnwindSafe(|| work.run()))
                    .map_err(|panic| format!("apply panicked: {}", panic_text(&*panic)))
            } else {
                tokio::task::spawn_blocking(move || work.run()).await.map_err(|e| e.to_string())
            };
            next = applied.map_err(io::Error::other)?.map_err(|halt| self.store.ending(halt))?;
        }
        metrics::histogram!("jettra_apply_seconds").record(started.elapsed().as_secs_f64());
        self.applied.send_replace(last.index);
        self.store.look_at(&self.store.state());
        Ok(())
    }
}

/// Some entries to apply.
struct Work {
    state: State,
    batch: Vec<(Entry, Option<ApplyResponder<TypeConfig>>)>,
    /// Whether others wait for the thread that does this.
    is_here: bool,
    #[cfg(test)]
    dies: bool,
}

impl Work {
    /// Applies them, answers who waits, and deletes what was superseded where that is due; the rest goes each second.
    /// Returns the entries that remain, for a thread that may block.
    fn run(mut self) -> Result<Option<Work>, Halt> {
        #[cfg(test)]
        assert!(!self.dies, "a bug");
        let outcomes = apply_within(&self.state, &self.batch, if self.is_here { HERE_STEPS } else { u64::MAX })?;
        for ((_, responder), outcome) in self.batch.drain(..outcomes.len()).zip(outcomes) {
            if let Some(responder) = responder {
                responder.send(outcome);
            }
        }
        if !self.batch.is_empty() {
            return Ok(Some(Work { is_here: false, ..self }));
        }
        if self.state.owes() && !(self.is_here && self.state.is_busy()) {
            self.state.reclaim_owed()?;
        }
        Ok(None)
    }
}

/// Bytes that an entry takes, about.
fn size(entry: &Entry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(command) => command.0.len() + 256,
        _ => 1024,
    }
}

pub(super) fn apply_entries(
    state: &State,
    mut batch: &[(Entry, Option<ApplyResponder<TypeConfig>>)],
) -> Result<(), Halt> {
    while !batch.is_empty() {
        batch = &batch[apply_within(state, batch, u64::MAX)?.len()..];
    }
    Ok(())
}

/// See [`State::apply_within`].
fn apply_within(
    state: &State,
    batch: &[(Entry, Option<ApplyResponder<TypeConfig>>)],
    allowance: u64,
) -> Result<Vec<Reply>, Halt> {
    let positions: Vec<[u8; 16]> = batch.iter().map(|(entry, _)| position(entry.log_id)).collect();
    let raws: Vec<Bytes> = batch
        .iter()
        .map(|(entry, _)| match &entry.payload {
            EntryPayload::Membership(m) => {
                let stored = StoredMembership::new(Some(entry.log_id), m.clone());
                serde_json::to_vec(&stored).map(Bytes::from).map_err(|e| Halt::Misuse { what: e.to_string() })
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
                EntryPayload::Normal(p) => Payload::Command(&p.0),
                EntryPayload::Membership(m) => Payload::Membership { members: members(m), raw },
            },
        })
        .collect();
    let outcomes = state.apply_within(&entries, allowance)?;
    Ok(entries
        .iter()
        .zip(outcomes)
        .map(|(entry, outcome)| Reply(matches!(entry.payload, Payload::Command(_)).then_some(outcome)))
        .collect())
}

/// Copies a view into a fresh store of `store`, as a snapshot that travelled nowhere.
fn copy(state: &State, pin: &Pin, store: &StateStore) -> Result<(Fresh, State), Halt> {
    let fresh = store.fresh()?;
    let mut importer = Importer::new(fresh.store()?)?;
    for record in state.export(pin) {
        let (key, value) = record?;
        importer.put(key, value)?;
    }
    importer.finish()?;
    let state = State::open(fresh.store()?)?;
    Ok((fresh, state))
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

/// The name that a member was registered with; a registration checks it, so the fallback is for tests.
fn node_name(id: u64, name: &str) -> NodeName {
    NodeName::parse(name).unwrap_or_else(|_| NodeName::numbered(id))
}

/// A log id as the state keeps it: term and index, big-endian.
pub(super) fn position(id: LogId) -> [u8; 16] {
    let mut bytes = [0; 16];
    bytes[..8].copy_from_slice(&id.committed_leader_id().term.to_be_bytes());
    bytes[8..].copy_from_slice(&id.index.to_be_bytes());
    bytes
}

pub(super) fn log_id(position: &[u8]) -> io::Result<Option<LogId>> {
    if position.is_empty() {
        return Ok(None);
    }
    let word = |range: std::ops::Range<usize>| -> io::Result<u64> {
        let bytes = position.get(range).and_then(|b| b.try_into().ok());
        bytes.map(u64::from_be_bytes).ok_or_else(|| io::Error::other("the state's log position is corrupt"))
    };
    Ok(Some(LogId::new_term_index(word(0..8)?, word(8..16)?)))
}

/// The log id and the membership that a state stands at.
fn stands_at(position: &[u8], membership: Option<&[u8]>) -> io::Result<(Option<LogId>, StoredMembership)> {
    let membership = match membership {
        Some(raw) if !raw.is_empty() => serde_json::from_slice(raw)?,
        _ => StoredMembership::default(),
    };
    Ok((log_id(position)?, membership))
}

fn meta_of_pin(pin: &Pin) -> io::Result<SnapshotMeta> {
    let (last_log_id, last_membership) = stands_at(pin.position(), pin.membership().map(|m| &m[..]))?;
    Ok(SnapshotMeta { last_log_id, last_membership })
}

/// Makes a durable point when openraft wants a snapshot.
pub struct Builder {
    store: Arc<StateStore>,
    state: State,
    meta: io::Result<SnapshotMeta>,
}

impl RaftSnapshotBuilder<TypeConfig> for Builder {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf> {
        let (state, store) = (self.state.clone(), self.store.clone());
        tokio::task::spawn_blocking(move || match planted::has(Bug::PurgePastDurable) {
            true => Ok(None),
            false => store.durable_point(&state),
        })
        .await
        .map_err(io::Error::other)?
        .map_err(|halt| self.store.ending(halt))?;
        let meta = std::mem::replace(&mut self.meta, Err(io::Error::other("the snapshot was built already")))?;
        Ok(Snapshot { meta, snapshot: SnapshotData::DurablePoint })
    }
}

impl RaftStateMachine<TypeConfig> for Machine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        let applied = self.store.state().applied();
        let (stands, membership) = stands_at(&applied.position, applied.membership.as_deref())?;
        if planted::has(Bug::ApplyTwice)
            && let (Some(log), Some(stands)) = (&self.log, stands)
        {
            // What is purged cannot be applied again.
            let index = stands.index.saturating_sub(AGAIN).max(log.bounds().0);
            return Ok((log.id_at(index).await?.or(Some(stands)), membership));
        }
        Ok((stands, membership))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> io::Result<()>
    where
        Strm: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        let mut batch = Vec::new();
        let mut bytes = 0;
        while let Some(next) = entries.next().await {
            let (entry, responder) = next?;
            bytes += size(&entry);
            batch.push((entry, responder));
            if bytes >= BATCH_BYTES || batch.len() >= BATCH_ENTRIES {
                self.apply_batch(std::mem::take(&mut batch)).await?;
                bytes = 0;
            }
        }
        self.apply_batch(batch).await
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        let state = self.store.state();
        let applied = state.applied();
        let meta = stands_at(&applied.position, applied.membership.as_deref())
            .map(|(last_log_id, last_membership)| SnapshotMeta { last_log_id, last_membership });
        Builder { store: self.store.clone(), state, meta }
    }

    async fn install_snapshot(&mut self, _meta: &SnapshotMeta, snapshot: SnapshotData) -> io::Result<()> {
        let store = self.store.clone();
        let install = move || match snapshot {
            // What this node built itself is in use already.
            SnapshotData::DurablePoint => Ok(()),
            SnapshotData::Received { fresh, state } => store.swap(fresh, state),
            SnapshotData::View(view) => {
                let (fresh, state) = copy(&view.0, &view.1, &store)?;
                store.swap(fresh, state)
            }
        };
        let installed = tokio::task::spawn_blocking(install).await.map_err(io::Error::other)?;
        installed.map_err(|halt| self.store.ending(halt))?;
        self.tell_applied();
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
        let pinned = tokio::task::spawn_blocking(move || {
            let pin = state.pin();
            // What is sent is committed, and need not be in this store: nothing is applied meanwhile, and a durable point may
            // have to wait for a long merge.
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
