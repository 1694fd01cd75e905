//! Raft's rules for the log, checked at the moment of each write.
//!
//! A client notices a violation only if further faults follow it, so most would otherwise pass unseen.

use std::collections::BTreeMap;
use std::sync::Arc;

use jettra_server::environment::{Entry, LogId};
use openraft::EntryPayload;
use parking_lot::Mutex;

use super::retries::{Exposure, Retries};
use super::trace::Failure;

/// The names of the voters. A joint configuration has two sets, and needs a majority of each.
type Configuration = Vec<Vec<String>>;

/// The committed log of one cluster, and the entries that each machine has synced. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct Ledger(Arc<Mutex<Option<Records>>>);

#[derive(Debug, Default)]
struct Records {
    /// Each entry as the first node to commit it had it.
    committed: BTreeMap<u64, Entry>,
    configuration: Option<Configuration>,
    /// The configurations in any log that are not known to be committed, with their indexes.
    proposed: Vec<(u64, Configuration)>,
    /// The highest index that each machine has ever synced in each term. A disk that is erased later still counts.
    synced: BTreeMap<String, BTreeMap<u64, u64>>,
    /// The highest term of a vote that each machine has ever synced.
    voted: BTreeMap<String, u64>,
    /// The commit index that each machine has last recorded.
    commit_indexes: BTreeMap<String, u64>,
    /// The highest term of an entry in any log.
    newest_term: u64,
    /// The machine that first appended an entry of each term.
    leaders: BTreeMap<u64, String>,
    /// A commit that only a configuration can justify which its leader has not written yet.
    doubted: Option<LogId>,
    retries: Retries,
    /// See [`Ledger::cluster_time_ms`].
    cluster_time_ms: u64,
}

impl Ledger {
    /// Starts the checks. They need a single cluster, whose nodes are named like their machines.
    pub fn start(&self) {
        *self.0.lock() = Some(Records::default());
    }

    /// Ends the checks, before a fault that Raft cannot survive.
    pub fn stop(&self) {
        *self.0.lock() = None;
    }

    pub fn is_started(&self) -> bool {
        self.0.lock().is_some()
    }

    /// Checks an entry that `machine` appends after `previous`.
    pub fn check_append(&self, machine: &str, previous: Option<LogId>, entry: &Entry) -> Result<(), Failure> {
        let Some(records) = &mut *self.0.lock() else { return Ok(()) };
        if let Some(configuration) = configuration_of(entry) {
            records.proposed.push((entry.log_id.index, configuration));
        }
        if term(entry.log_id) <= records.newest_term {
            return Ok(());
        }

        records.newest_term = term(entry.log_id);
        records.leaders.insert(records.newest_term, machine.to_owned());
        match records.last_committed() {
            Some(committed) if previous < Some(committed) || entry.log_id.index <= committed.index => {
                let message = format!("{} follows {previous:?}, but {committed} is committed", entry.log_id);
                Err(Failure { check: "a new leader has all committed entries", message })
            }
            Some(_) if !records.is_elected(records.newest_term) => {
                let message =
                    format!("{} is appended, but the disks have votes only for {:?}", entry.log_id, records.voted);
                Err(Failure { check: "a leader's votes are on a majority's disks", message })
            }
            _ => Ok(()),
        }
    }

    /// The highest term whose leader has appended an entry.
    pub fn newest_term(&self) -> Option<u64> {
        Some(self.0.lock().as_ref()?.newest_term)
    }

    /// The highest term whose leader has committed an entry.
    pub fn committed_term(&self) -> Option<u64> {
        self.0.lock().as_ref()?.last_committed().map(term)
    }

    /// The highest index that any node has committed.
    pub fn committed_index(&self) -> u64 {
        self.0.lock().as_ref().and_then(Records::last_committed).map_or(0, |id| id.index)
    }

    /// The commit index that `machine` has last recorded.
    pub fn committed_index_of(&self, machine: &str) -> u64 {
        self.0.lock().as_ref().and_then(|records| records.commit_indexes.get(machine).copied()).unwrap_or(0)
    }

    /// Whether the committed configuration has more than one voter.
    pub fn has_several_voters(&self) -> bool {
        let records = self.0.lock();
        records.iter().filter_map(|records| records.configuration.as_ref()).flatten().any(|voters| voters.len() > 1)
    }

    /// The term of the committed entry at `index`.
    pub fn term_at(&self, index: u64) -> Option<u64> {
        Some(term(self.0.lock().as_ref()?.committed.get(&index)?.log_id))
    }

    /// The limits on stored results under which a retry of this user's could have come too late.
    pub fn exposure(&self, user: &str) -> Exposure {
        self.0.lock().as_ref().map(|records| records.retries.exposure(user)).unwrap_or_default()
    }

    /// Whether the committed configuration is in the middle of a change.
    pub fn is_joint(&self) -> bool {
        self.0.lock().iter().filter_map(|records| records.configuration.as_ref()).any(|sets| sets.len() > 1)
    }

    /// The greatest time that a leader has written into a committed command.
    pub fn cluster_time_ms(&self) -> u64 {
        self.0.lock().as_ref().map_or(0, |records| records.cluster_time_ms)
    }

    /// Records that the log of `machine` is on its disk up to `last`.
    pub fn note_sync(&self, machine: &str, last: LogId) {
        let Some(records) = &mut *self.0.lock() else { return };
        let index = records.synced.entry(machine.to_owned()).or_default().entry(term(last)).or_default();
        *index = last.index.max(*index);
    }

    /// Records that `machine` has a vote of `term` on its disk.
    pub fn note_vote(&self, machine: &str, term: u64) {
        let Some(records) = &mut *self.0.lock() else { return };
        let highest = records.voted.entry(machine.to_owned()).or_default();
        *highest = term.max(*highest);
    }

    /// Checks the `entries` that `machine` has just learned to be committed.
    pub fn check_commit<'a>(
        &self,
        machine: &str,
        entries: impl Iterator<Item = &'a Entry> + Clone,
    ) -> Result<(), Failure> {
        let Some(records) = &mut *self.0.lock() else { return Ok(()) };
        let Some(last) = entries.clone().last().map(|entry| entry.log_id) else { return Ok(()) };
        records.commit_indexes.insert(machine.to_owned(), last.index);

        let is_leader = records.leaders.get(&term(last)).is_some_and(|leader| leader == machine);
        let is_unchecked = !records.committed.contains_key(&last.index) || (is_leader && records.doubted == Some(last));

        if is_unchecked && !records.is_on_majority(last, 0) {
            // A leader uses the removal of a voter while that entry is still queued for its log, so a follower may record
            // the commit first. The leader's own record follows the entry, and must pass.
            if is_leader || !records.is_on_majority(last, 1) {
                let message = format!("{last} is committed, but the disks have synced only {:?}", records.synced);
                return Err(Failure { check: "a committed entry is on a majority's disks", message });
            }
            records.doubted = Some(last);
        }
        entries.into_iter().try_for_each(|entry| records.commit(entry))
    }
}

impl Records {
    fn last_committed(&self) -> Option<LogId> {
        self.committed.last_key_value().map(|(_, entry)| entry.log_id)
    }

    fn is_on_majority(&self, id: LogId, removed_voters: usize) -> bool {
        self.has_quorum(removed_voters, |name| {
            let terms = self.synced.get(name);
            terms.is_some_and(|terms| terms.range(term(id)..).any(|(_, index)| *index >= id.index))
        })
    }

    fn is_elected(&self, term: u64) -> bool {
        self.has_quorum(0, |name| self.voted.get(name).is_some_and(|voted| *voted >= term))
    }

    /// A leader uses the last configuration in its log, which may be any of the proposed ones.
    fn has_quorum(&self, removed_voters: usize, agrees: impl Fn(&str) -> bool) -> bool {
        let has_majority = |voters: &Vec<String>| {
            2 * voters.iter().filter(|name| agrees(name)).count() + removed_voters > voters.len()
        };

        let proposed = self.proposed.iter().map(|(_, configuration)| configuration);
        proposed.chain(&self.configuration).any(|configuration| configuration.iter().all(has_majority))
    }

    fn commit(&mut self, entry: &Entry) -> Result<(), Failure> {
        let index = entry.log_id.index;
        match self.committed.get(&index) {
            Some(first) if first == entry => return Ok(()),
            Some(first) => {
                let message = format!("{first:?} and {entry:?} are both committed");
                return Err(Failure { check: "all nodes commit the same entries", message });
            }
            None => {}
        }

        self.committed.insert(index, entry.clone());
        if let EntryPayload::Normal(command) = &entry.payload {
            self.retries.note(&String::from_utf8_lossy(&command.0));
        }
        self.cluster_time_ms = self.cluster_time_ms.max(time_of(entry).unwrap_or(0));
        self.proposed.retain(|(proposed_at, _)| *proposed_at > index);
        self.configuration = configuration_of(entry).or(self.configuration.take());
        Ok(())
    }
}

fn term(id: LogId) -> u64 {
    id.committed_leader_id().term
}

/// The time of a command follows the version of its format.
fn time_of(entry: &Entry) -> Option<u64> {
    let EntryPayload::Normal(command) = &entry.payload else { return None };
    let head = String::from_utf8_lossy(&command.0[..command.0.len().min(64)]);
    head.split(',').nth(1)?.strip_prefix(r#""time":"#)?.parse().ok()
}

fn configuration_of(entry: &Entry) -> Option<Configuration> {
    let EntryPayload::Membership(membership) = &entry.payload else { return None };
    let name = |id: &u64| membership.get_node(id).unwrap().name.clone();
    Some(membership.get_joint_config().iter().map(|voters| voters.iter().map(name).collect()).collect())
}
