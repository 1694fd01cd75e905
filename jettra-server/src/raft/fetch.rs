//! Obtains a state for a node that still has its log: from another member, or by replaying that log.
//!
//! The stream is that of a snapshot without its header. The applied position is one of the records.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use futures_util::Stream;

use super::consensus::Consensus;
use super::log::{LogId, LogStore, Position, Vote};
use super::machine::apply_entry;
use super::position::log_id;
use super::snapshot::{Reader, Writer};
use super::snapshot_producer::{self, Producer};
use super::snapshot_receiver;
use super::store::StateStore;
use crate::peers::StreamKey;
use crate::state::{Halt, Pin, State};
use crate::sys::fatal::{FatalError, Kind};
use crate::sys::task;

const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// Bytes of entries that [`rebuild`] reads at once.
const REPLAY_BYTES: usize = 1 << 20;

/// The pinned state as a stream of sealed chunks, for the member with Raft id `to`.
pub fn stream(
    consensus: &Consensus,
    to: u64,
    state: State,
    pin: Pin,
    key: StreamKey,
) -> impl Stream<Item = Result<Bytes, std::convert::Infallible>> + Send + use<> {
    let (frames, mut receiver) = snapshot_producer::channel();
    let transfer = Arc::new(OnceLock::from(consensus.transfers.begin(to)));
    let producer = Producer { writer: Writer::new(&state, &pin, key), frames, transfer };
    task::spawn(producer.run(IDLE_TIMEOUT, consensus.store().environment().blocking.clone()));

    futures_util::stream::poll_fn(move |context| receiver.poll_recv(context).map(|frame| frame.map(Ok)))
}

/// Receives the state of the member `from` into a new store, verifies it, and installs it if it has applied at least `min_index`.
///
/// # Errors
/// The stream is truncated or corrupt, the state is too old or in quarantine, or I/O fails. This process then keeps its current state.
pub async fn receive<S, E>(
    store: Arc<StateStore>,
    body: S,
    key: StreamKey,
    from: u64,
    min_index: u64,
) -> Result<(), String>
where
    S: Stream<Item = Result<Bytes, E>> + Unpin,
    E: std::fmt::Display,
{
    let imported = snapshot_receiver::import(&store, Reader::default(), key, None, body).await;
    let (fresh, state) = imported.map_err(|e| e.to_string())?;

    // A sender of version 0.6.0 does not check.
    state.check_source(from).map_err(|e| e.message().to_owned())?;

    // The log no longer has the entries between an older state and `min_index`.
    if state.applied().index.is_none_or(|index| index < min_index) {
        let at = state.applied().index.map_or_else(|| "the beginning".to_owned(), |index| format!("index {index}"));
        return Err(format!("its state is at {at}, but this node's log requires at least index {min_index}"));
    }

    let blocking = store.environment().blocking.clone();
    let swapped = blocking.spawn_write(move || store.swap(fresh, state)).await;
    swapped.map_err(|e| e.to_string())?.map_err(|e| e.to_string())
}

/// Applies the committed entries of a log that was never purged to a new store, verifies it and installs it. It stops before
/// an entry on which an earlier process has died, so that the node can still avoid that one.
///
/// # Errors
/// I/O errors, and corruption of the log or the new store. The state in use is then untouched.
pub async fn rebuild(log: &LogStore, store: &Arc<StateStore>) -> Result<(), FatalError> {
    let permit = store.import_permit().await.map_err(|halt| halt.fault())?;
    let (fresh, state) = write(store, |store| {
        let fresh = store.fresh_with(permit)?;
        let state = State::open(fresh.store()?)?;
        Ok((fresh, state))
    })
    .await?;

    // A leader may still replace the entries after the last commit record.
    let end = log.committed().map_or(0, |id| id.index + 1);
    let end = log.trace().and_then(|trace| trace.suspect()).map_or(end, |suspect| end.min(suspect.index));
    let mut next = 0;
    while next < end {
        let entries = log.read(next, end, REPLAY_BYTES).await;
        let entries = entries.map_err(|e| FatalError::io("cannot read the Raft log", &e))?;
        if entries.is_empty() {
            return Err(FatalError::new(Kind::Damage, format!("the Raft log has no entry {next}")));
        }
        next += entries.len() as u64;

        let state = state.clone();
        let trace = log.trace().cloned();
        write(store, move |_| entries.into_iter().try_for_each(|entry| apply_entry(&state, entry, trace.as_deref())))
            .await?;
    }

    write(store, move |store| {
        state.durable_point()?;
        state.verify()?;
        store.swap(fresh, state)
    })
    .await
}

/// Runs a step that writes to the disk.
async fn write<T: Send + 'static>(
    store: &Arc<StateStore>,
    step: impl FnOnce(&StateStore) -> Result<T, Halt> + Send + 'static,
) -> Result<T, FatalError> {
    let target = store.clone();
    let result = store.environment().blocking.spawn_write(move || step(&target)).await;
    result.map_err(|e| FatalError::other(e.to_string()))?.map_err(|halt| halt.fault())
}

/// Advances the stored term to that of a fetched state, so that no entry of the log is newer than the vote. The node votes for
/// itself, which cannot affect that term: it already has a leader.
pub async fn adopt_term(log: &LogStore, state: &State, raft_id: u64) -> std::io::Result<()> {
    let term = log_id(&state.applied().position)?.map_or(0, |id| Position::from(id).term);
    if term > log.vote().map_or(0, |vote| vote.leader_id.term) {
        log.save_vote(Vote::new(term, raft_id)).await?;
    }
    Ok(())
}

/// Adjusts the log to an installed state, and removes `ARRIVED`. Any other state must already match the log.
///
/// # Errors
/// I/O errors; the log lacks the state's last entry or has a different one.
pub async fn reconcile(log: &LogStore, store: &Arc<StateStore>) -> Result<(), FatalError> {
    let unread = |e: std::io::Error| FatalError::io("cannot reconcile the log with the state", &e);
    let state = store.state();
    if !store.has_arrived() {
        let Some(at) = log_id(&state.applied().position).map_err(unread)? else { return Ok(()) };
        let (purged, last) = log.ends();
        let there = log.id_at(at.index).await.map_err(unread)?;
        return match contradiction(at, purged, last, there) {
            Some(why) => {
                let what = format!("the state in {} does not match the Raft log: {why}", store.dir().display());
                Err(FatalError::new(Kind::Damage, what))
            }
            None => Ok(()),
        };
    }

    // The marker goes last, so that the next start repeats an interrupted adjustment.
    fit_log(log, &state).await.map_err(unread)?;
    let settled = write(store, |store| Ok(store.settle(u64::MAX))).await?;
    settled.map_err(|e| FatalError::io("cannot remove the marker of the fetched state", &e))
}

/// Describes the mismatch, if any, between a state that has applied `at` and a log whose entry at that index is `there`.
pub(super) fn contradiction(
    at: LogId,
    purged: Option<LogId>,
    last: Option<LogId>,
    there: Option<LogId>,
) -> Option<String> {
    let show = |id: LogId| Position::from(id).to_string();
    if last.is_none_or(|last| last.index < at.index) {
        let last = last.map_or_else(|| "nothing".to_owned(), show);
        return Some(format!("the state has applied {}, but the log ends at {last}", show(at)));
    }
    let there = there.or(purged.filter(|purged| purged.index == at.index));
    let other = there.filter(|there| *there != at)?;
    Some(format!("the state has applied {}, but the log has {} at that index", show(at), show(other)))
}

/// Resets the log to continue after the state, unless it contains the state's last entry.
///
/// That entry is committed. If the log has a different one at its index or ends earlier, each of the log's uncommitted
/// entries is either included in the state or can never be committed.
async fn fit_log(log: &LogStore, state: &State) -> std::io::Result<()> {
    let Some(at) = log_id(&state.applied().position)? else { return Ok(()) };
    if at.index < log.bounds().0 {
        return Ok(());
    }
    if log.id_at(at.index).await? == Some(at) {
        return Ok(());
    }
    let known = log.ends().0.max(log.committed());
    tracing::info!(
        at = at.index,
        known = known.map(|id| id.index),
        "resetting the log to continue after the fetched state"
    );
    log.truncate_after(known).await?;
    log.purge(at).await
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;

    use super::*;
    use crate::raft::log::Entry;
    use crate::state::{Importer, LogEntry, Payload};
    use crate::storage::{Options, Store};

    /// Builds a state that has applied blank entries of `term` up to `index`.
    fn state(term: u64, index: u64) -> State {
        let state = State::open(Arc::new(Store::in_memory())).unwrap();
        for index in 0..=index {
            let position = super::super::position::position(LogId::new_term_index(term, index));
            state.apply(&[LogEntry { index, position: &position, payload: Payload::Blank }]).unwrap();
        }
        state
    }

    /// Builds a log of blank entries with these `terms`, committed up to `committed`.
    async fn log(dir: &std::path::Path, terms: &[u64], committed: Option<LogId>) -> LogStore {
        let log = LogStore::open(dir).unwrap();
        let entries = terms.iter().enumerate();
        let entry = |(n, term): (usize, &u64)| Entry {
            log_id: LogId::new_term_index(*term, n as u64),
            payload: EntryPayload::Blank,
        };
        let (written, done) = tokio::sync::oneshot::channel();
        log.submit_append(entries.map(entry).collect(), Box::new(|result| written.send(result).unwrap()))
            .await
            .unwrap();
        done.await.unwrap().unwrap();
        if let Some(committed) = committed {
            log.save_committed(committed).unwrap();
        }
        log
    }

    #[test]
    fn a_state_that_did_not_come_from_elsewhere_must_go_with_the_log() {
        let id = LogId::new_term_index;
        let at = id(2, 5);
        for (purged, last, there, goes) in [
            (None, Some(id(2, 7)), Some(at), true),
            (Some(at), Some(at), None, true),
            (Some(id(2, 4)), Some(at), Some(at), true),
            (None, None, None, false),
            (None, Some(id(2, 4)), None, false),
            (None, Some(id(3, 4)), None, false),
            (None, Some(id(3, 7)), Some(id(3, 5)), false),
            (Some(id(1, 5)), Some(id(2, 7)), None, false),
        ] {
            let why = contradiction(at, purged, last, there);
            assert_eq!(why.is_none(), goes, "{purged:?} {last:?} {there:?}: {why:?}");
        }
    }

    /// Builds a store in `dir` that has applied blank entries of term 1 up to `index`.
    fn store(dir: &std::path::Path, index: u64) -> Arc<StateStore> {
        let store = StateStore::open(dir, &Options::default()).unwrap();
        for index in 0..=index {
            let position = super::super::position::position(LogId::new_term_index(1, index));
            store.state().apply(&[LogEntry { index, position: &position, payload: Payload::Blank }]).unwrap();
        }
        Arc::new(store)
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn only_a_state_that_was_fetched_has_the_log_fitted_to_it() {
        let dir = tempfile::tempdir().unwrap();
        let log = log(&dir.path().join("log"), &[1, 1, 1, 1], Some(LogId::new_term_index(1, 1))).await;
        let own = store(&dir.path().join("state"), 5);
        let refused = reconcile(&log, &own).await.unwrap_err().to_string();
        assert!(refused.contains("index 5 of term 1") && refused.contains("does not match the Raft log"), "{refused}");
        assert_eq!(log.bounds(), (0, 4), "nothing was changed");
        drop(own);

        // The same state is received from another node, and a crash follows the swap.
        let member = StateStore::open(&dir.path().join("member"), &Options::default()).unwrap();
        let member = Arc::new(member);
        let given = store(&dir.path().join("given"), 5).state();
        let taker = member.clone();
        tokio::task::spawn_blocking(move || {
            let fresh = taker.fresh().unwrap();
            let mut importer = Importer::new(fresh.store().unwrap()).unwrap();
            for record in given.export(&given.pin()) {
                let (key, value) = record.unwrap();
                importer.put(key, value).unwrap();
            }
            importer.finish().unwrap();
            let state = State::open(fresh.store().unwrap()).unwrap();
            taker.swap(fresh, state).unwrap();
        })
        .await
        .unwrap();
        assert!(member.has_arrived());
        assert!(dir.path().join("member/ARRIVED").exists());
        reconcile(&log, &member).await.unwrap();
        assert_eq!(log.bounds(), (6, 6));
        assert!(!member.has_arrived() && !dir.path().join("member/ARRIVED").exists());
        reconcile(&log, &member).await.unwrap();
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_rebuild_applies_only_committed_entries_and_keeps_the_log() {
        let dir = tempfile::tempdir().unwrap();
        let log = log(&dir.path().join("log"), &[1, 1, 2, 2], Some(LogId::new_term_index(2, 2))).await;
        let store = store(&dir.path().join("state"), 0);
        rebuild(&log, &store).await.unwrap();
        reconcile(&log, &store).await.unwrap();
        assert_eq!((store.state().applied().index, log.bounds()), (Some(2), (0, 4)));
    }

    #[tokio::test]
    async fn a_fetched_state_replaces_only_the_vote_of_an_earlier_term() {
        let dir = tempfile::tempdir().unwrap();
        let log = log(&dir.path().join("log"), &[1], None).await;
        log.save_vote(Vote::new(3, 9)).await.unwrap();
        for (term, expected) in [(2, Vote::new(3, 9)), (3, Vote::new(3, 9)), (4, Vote::new(4, 1))] {
            adopt_term(&log, &state(term, 5), 1).await.unwrap();
            assert_eq!(log.vote(), Some(expected));
        }
    }

    #[tokio::test]
    async fn the_log_keeps_what_it_acknowledged_behind_the_state_and_nothing_that_contradicts_it() {
        for (terms, at, bounds) in [
            // The log contains the state's last entry, so the later entries stay.
            (&[1, 1, 1, 1, 1, 1][..], state(1, 3), (0, 6)),
            // The state is ahead of the log's end.
            (&[1, 1, 1], state(1, 5), (6, 6)),
            // The state comes from a later term that replaced the log's tail, at a lower index and at a higher one.
            (&[1, 1, 2, 2, 2, 2], state(3, 3), (4, 4)),
            (&[1, 1, 2, 2], state(3, 7), (8, 8)),
            // The entries of term 2 never reached the other members, and the state is from term 1.
            (&[1, 1, 2, 2, 2, 2], state(1, 3), (4, 4)),
        ] {
            let dir = tempfile::tempdir().unwrap();
            let log = log(&dir.path().join("log"), terms, Some(LogId::new_term_index(1, 1))).await;
            fit_log(&log, &at).await.unwrap();
            assert_eq!(log.bounds(), bounds, "{terms:?}");
            fit_log(&log, &at).await.unwrap();
            assert_eq!(log.bounds(), bounds, "again");
        }
    }
}
