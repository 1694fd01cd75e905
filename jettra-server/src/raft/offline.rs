//! Replays and restarts the log of a stopped node.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use bytes::Bytes;
use openraft::{EntryPayload, Membership};

use super::log::{LogId, LogStore, Member, Position, Vote, ends_and, entries_from, is_leadership, json};
use super::machine::{apply_entry, members, skip_entry};
use super::position::{log_id, position};
use super::trace::Trace;
use super::types::StoredMembership;
use crate::state::State;

/// The entries that a replay records as failed instead of applying them, by index.
#[derive(Debug, Default)]
pub(crate) struct Skips {
    pub entries: BTreeSet<u64>,
    /// Those of them that are not even decoded.
    pub undecoded: BTreeSet<u64>,
}

/// Applies all readable entries of the log in `dir` that `state` lacks, committed or not, and returns their number. The
/// entries are loaded into memory, which takes up to about `LogRetainBytes`.
///
/// # Errors
/// I/O errors; an entry cannot be applied; the log has a gap after the state's last entry.
pub fn replay(state: &State, dir: &Path) -> Result<u64, String> {
    replay_traced(state, dir, None, &Skips::default())
}

/// Like [`replay`], but notes each entry in `trace`, and skips some.
pub(crate) fn replay_traced(state: &State, dir: &Path, trace: Option<&Trace>, skips: &Skips) -> Result<u64, String> {
    let first = state.applied().index.map_or(0, |index| index + 1);
    let entries = entries_from(dir, first).map_err(|e| format!("{} cannot be read: {e}", dir.display()))?;
    let count = entries.len() as u64;

    for (expected, (index, entry)) in (first..).zip(entries) {
        if index != expected {
            return Err(format!("the log in {} has no entry {expected}, which the state needs next", dir.display()));
        }
        if skips.entries.contains(&index) {
            skip_entry(state, &entry, !skips.undecoded.contains(&index), trace).map_err(|e| e.to_string())?;
            // Further fatal entries are likely, and the next attempt can then begin here.
            state.durable_point().map_err(|e| e.to_string())?;
        } else {
            apply_entry(state, entry, trace).map_err(|e| e.to_string())?;
        }
    }
    Ok(count)
}

/// Adds the readable commands of the log in `dir` to `commands`, by index. Its entries replace those already there.
///
/// # Errors
/// I/O errors.
pub fn read_commands(dir: &Path, commands: &mut BTreeMap<u64, Bytes>) -> Result<(), String> {
    read_commands_from(dir, 0, commands)
}

/// Like [`read_commands`], from the index `first` on.
pub(crate) fn read_commands_from(dir: &Path, first: u64, commands: &mut BTreeMap<u64, Bytes>) -> Result<(), String> {
    for (index, entry) in entries_from(dir, first).map_err(|e| format!("{} cannot be read: {e}", dir.display()))? {
        match entry.payload {
            EntryPayload::Normal(command) if !is_leadership(&command.0) => commands.insert(index, command.0),
            _ => commands.remove(&index),
        };
    }
    Ok(())
}

/// Describes the mismatch, if any, between the state and the log in `dir`. For an installed snapshot, the next start resolves
/// it.
///
/// # Errors
/// I/O errors.
pub fn contradiction(state: &State, dir: &Path) -> Result<Option<String>, String> {
    let failed = |e: std::io::Error| format!("{} cannot be read: {e}", dir.display());
    let Some(at) = log_id(&state.applied().position).map_err(failed)? else { return Ok(None) };
    let (purged, last, there) = ends_and(dir, at.index).map_err(failed)?;
    Ok(super::fetch::contradiction(at, purged, last, there))
}

/// The identity and first position of a new cluster.
pub struct Beginning {
    /// The position of its state. The first log entry follows it.
    pub at: Position,
    /// The cluster's id.
    pub cluster_id: String,
    /// The key that signs the cluster's login tokens.
    pub token_key: Vec<u8>,
    /// The Raft id of its only member.
    pub raft_id: u64,
    /// Its only member.
    pub member: Member,
}

/// Turns `state` into the state of a new single-member cluster, and creates that cluster's log in `dir`, which must
/// be empty.
///
/// # Errors
/// I/O errors.
pub async fn bootstrap_recovered(state: &State, dir: &Path, beginning: &Beginning) -> Result<(), String> {
    let at = LogId::new_term_index(beginning.at.term, beginning.at.index);
    let nodes = BTreeMap::from([(beginning.raft_id, beginning.member.clone())]);
    let voters = vec![BTreeSet::from([beginning.raft_id])];
    let membership = Membership::new(voters, nodes).map_err(|e| e.to_string())?;
    let stored = StoredMembership::new(Some(at), membership.clone());
    let raw = json::encode(&stored).map_err(|e| e.to_string())?;
    state
        .begin_anew(
            beginning.at.index,
            &position(at),
            &members(&membership),
            &raw,
            &beginning.cluster_id,
            &beginning.token_key,
        )
        .map_err(|e| e.to_string())?;
    // The state must be durable before the log is purged up to it, because no entry could rebuild it afterwards.
    state.durable_point().map_err(|e| e.to_string())?;

    let failed = |e: std::io::Error| format!("{}: {e}", dir.display());
    let log = LogStore::open(dir).map_err(failed)?;
    log.save_vote(Vote::new(beginning.at.term, beginning.raft_id)).await.map_err(failed)?;
    // The state replaces all entries up to `at`, like an installed snapshot.
    log.purge(at).await.map_err(failed)?;
    log.write_mark().map_err(failed)
}
