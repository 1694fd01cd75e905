//! Gives each of this node's leaderships an id, and tracks the leaderships in its log.
//!
//! openraft begins a term with a blank entry. The log stores the id in its place. openraft reads the log to replicate and to
//! apply, so no node ever holds an entry of the term without its id.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use openraft::EntryPayload;
use parking_lot::Mutex;

use super::history::History;
use super::log::{Entry, LEADERSHIP_PREFIX, LogId, LogStore, Proposal};
use super::position::log_id;
use super::store::StateStore;
use crate::feature;
use crate::peers::EntryId;
use crate::probes::probe;
use crate::state::Leadership;

/// openraft starts a term's replication a moment before it appends the first entry.
const FIRST_ENTRY_POLL: Duration = Duration::from_millis(1);
const MAX_FIRST_ENTRY_POLLS: usize = 100;

/// The leadership that an entry with this content begins.
pub(super) fn decode(content: &[u8]) -> Option<Leadership> {
    serde_json::from_slice(content.strip_prefix(LEADERSHIP_PREFIX)?.strip_suffix(b"}")?).ok()
}

fn encode(leadership: Leadership) -> io::Result<Proposal> {
    Ok(Proposal([LEADERSHIP_PREFIX, &serde_json::to_vec(&leadership)?, b"}"].concat().into()))
}

fn begun_by(entry: &Entry) -> Option<Leadership> {
    let EntryPayload::Normal(content) = &entry.payload else { return None };
    decode(&content.0)
}

pub(super) fn entry_id(id: LogId) -> EntryId {
    EntryId { term: id.committed_leader_id().term, index: id.index }
}

/// The leaderships of one node's log and state.
pub(super) struct Leaderships {
    /// This node's Raft id.
    id: u64,
    log: LogStore,
    store: Arc<StateStore>,
    /// The leaderships in the log that the state may not have yet, oldest first.
    unapplied: Mutex<Vec<Leadership>>,
}

impl Leaderships {
    /// Finds the first entry of each term that is not applied, by binary search.
    pub async fn load(id: u64, log: &LogStore, store: &Arc<StateStore>) -> io::Result<Arc<Self>> {
        let applied = log_id(&store.state().applied().position)?.map(entry_id).unwrap_or_default();
        let last_term = log.ends().1.map_or(0, |last| entry_id(last).term);
        let (first, end) = log.bounds();

        let mut unapplied = Vec::new();
        let mut term = applied.term;
        let mut low = first.max(applied.index);
        while term < last_term {
            let mut high = end;
            while low < high {
                let middle = low.midpoint(high);
                let is_later = log.id_at(middle).await?.is_some_and(|id| entry_id(id).term > term);
                if is_later { high = middle } else { low = middle + 1 }
            }

            let Some(entry) = log.read(low, end.min(low + 1), usize::MAX).await?.pop() else { break };
            unapplied.extend(begun_by(&entry));
            term = entry_id(entry.log_id).term;
        }
        Ok(Arc::new(Leaderships { id, log: log.clone(), store: store.clone(), unapplied: Mutex::new(unapplied) }))
    }

    /// Prepares `entries` for the log: identifies a leadership of this node, and records those that begin among them.
    pub fn admit(&self, entries: &mut [Entry]) -> io::Result<()> {
        let mut previous_term = self.log.ends().1.map_or(0, |last| entry_id(last).term);
        for entry in entries {
            let EntryId { term, index } = entry_id(entry.log_id);
            if term == previous_term {
                continue;
            }

            if matches!(entry.payload, EntryPayload::Blank) && self.must_identify(term) {
                probe!(LeadershipIdentified);
                let id = self.store.environment().random.u64();
                entry.payload = EntryPayload::Normal(encode(Leadership { term, index, previous_term, id })?);
            }
            if let Some(leadership) = begun_by(entry) {
                let applied = self.store.state().applied().index;
                let mut unapplied = self.unapplied.lock();
                unapplied.retain(|earlier| Some(earlier.index) > applied);
                unapplied.push(leadership);
            }
            previous_term = term;
        }
        Ok(())
    }

    /// Whether this node leads `term`; a follower stores what it receives. The entry stays blank in a directory that awaits
    /// its upgrade, so that the release that wrote the directory can open it until the level is raised.
    fn must_identify(&self, term: u64) -> bool {
        let leader = self.log.vote().filter(|vote| vote.is_committed()).map(|vote| *vote.leader_id());
        leader.is_some_and(|leader| leader.term == term && leader.voted_for == self.id)
            && self.store.state().feature_level() >= feature::LEVEL - 1
    }

    /// Call this before the log loses the entries that `is_retained` rejects by their index.
    pub fn retain(&self, is_retained: impl Fn(u64) -> bool) {
        self.unapplied.lock().retain(|leadership| is_retained(leadership.index));
    }

    /// The history of the whole log. It comes from memory, so a hung disk does not delay it.
    pub fn history(&self) -> History {
        let unapplied = self.unapplied.lock();
        let state = self.store.state();
        let applied = log_id(&state.applied().position).ok().flatten();
        let mut leaderships = state.leaderships().to_vec();

        // A received state can be ahead of the log, and supersedes its entries.
        let known = applied.map(|id| id.index).max(leaderships.last().map(|newest| newest.index));
        leaderships.extend(unapplied.iter().filter(|leadership| Some(leadership.index) > known));
        let last = self.log.ends().1.into_iter().chain(applied).max_by_key(|id| id.index);

        let last = last.map(entry_id).unwrap_or_default();
        History { leaderships, last }.up_to(last)
    }

    /// The history up to the last entry that this node knows to be committed.
    pub fn committed(&self) -> History {
        let applied = log_id(&self.store.state().applied().position).ok().flatten();
        let committed = self.log.committed().into_iter().chain(applied).max_by_key(|id| id.index);
        self.history().up_to(committed.map(entry_id).unwrap_or_default())
    }

    /// The history of the leader of `term`, which must include that term's id.
    pub async fn history_as_leader(&self, term: u64) -> io::Result<History> {
        for _ in 0..MAX_FIRST_ENTRY_POLLS {
            let history = self.history();
            if history.last.term >= term {
                return Ok(history);
            }
            tokio::time::sleep(FIRST_ENTRY_POLL).await;
        }
        Err(io::Error::other("the leader has not appended the first entry of its term"))
    }
}
