//! Opens the log and the state.
//!
//! The log holds this node's promises: its vote and the entries it acknowledged. The node takes no part in Raft until it has a
//! state from which the log continues, so it breaks none of them.

use std::path::Path;
use std::sync::Arc;

use super::addresses::{Address, Addresses};
use super::identity::Membership;
use super::node::LocalNode;
use super::repair::{blocking, fetch_state, replace_state};
use super::{fatal_entry, library_changes, oversized, refetch, release_age, upgrade};
use crate::raft::{LogStore, StateStore, fetch, mark_path};
use crate::state::Halt;
use crate::sys::environment::Disk;
use crate::sys::fatal::{FatalError, Kind};

/// Opens this member's log.
///
/// # Errors
/// I/O errors; [`Kind::Damage`] if the log is corrupt or missing.
pub async fn open_log(local: &LocalNode) -> Result<LogStore, FatalError> {
    let has_promised = local.identity.get().has_promised;
    blocking(local, move |options| {
        // Opening creates a missing log, which would hide its loss.
        if let Some(why) = log_is_gone(&options.data_dir, has_promised, &*options.environment.disk) {
            return Err(FatalError::new(Kind::Damage, why));
        }

        let dir = options.data_dir.join("log");
        let opened = LogStore::open_in(&dir, options.retain_bytes, &options.backend, &options.environment);
        let log = opened.map_err(|e| match Kind::of(&e) {
            Kind::Damage => FatalError::new(Kind::Damage, e.to_string()),
            _ => FatalError::io(format_args!("cannot open the Raft log in {}", dir.display()), &e),
        })?;

        // A node that has forgotten its vote could vote twice in one term.
        if log.is_pristine() && has_promised {
            return Err(FatalError::new(Kind::Damage, log_is_lost(&options.data_dir)));
        }
        log.open_trace();
        Ok(log)
    })
    .await
}

/// The other members, as this node last knew them.
pub async fn other_members(local: &LocalNode, membership: &Membership) -> Vec<Address> {
    match local.data_dir.read(|dir, environment| Addresses::load(dir, &*environment.disk)).await {
        Ok(known) => known.unwrap_or_default().others(membership.raft_id).cloned().collect(),
        Err(error) => {
            tracing::warn!(%error, "cannot read the members' addresses; the file will be rewritten");
            Vec::new()
        }
    }
}

/// Opens the state that `log` continues, and first replaces it if it is corrupt or missing.
///
/// # Errors
/// I/O errors; a state that contradicts the log; a corrupt state of which no other copy is known.
pub async fn open_state(
    local: &LocalNode,
    membership: &Membership,
    log: &LogStore,
) -> Result<Arc<StateStore>, FatalError> {
    let others = other_members(local, membership).await;
    let opened = blocking(local, |options| {
        let dir = options.data_dir.join("state");
        Ok(StateStore::open_in(&dir, &options.storage, &options.backend, &options.environment))
    });
    let store = match opened.await? {
        Ok(store) => Arc::new(store),
        // With an empty log, the unreadable state may be the only evidence that the log is lost.
        Err(halt) if !halt.is_damage() || log.is_pristine() => return Err(halt.fault()),
        Err(Halt::Damage { what }) => replace_state(local, membership, log, &others, what).await?,
        Err(halt) => replace_state(local, membership, log, &others, halt.to_string()).await?,
    };

    // An earlier release stores the addresses only some time after it has joined.
    let others = match others.is_empty() {
        true => Addresses::of(&store.state()).others(membership.raft_id).cloned().collect(),
        false => others,
    };

    let applied = store.state().applied().index;
    if log.is_pristine() && applied.is_some() {
        return Err(FatalError::new(Kind::Damage, log_is_lost(&local.options().data_dir)));
    }

    // The log must continue the state without a gap.
    let (first, _) = log.bounds();
    let next = applied.map_or(0, |index| index + 1);
    if next < first {
        // Corruption does not produce an intact but outdated state: an old copy was put here.
        if applied.is_some() || others.is_empty() {
            let what = format!(
                "the state in {} ends before index {next}, but the log begins at {first}: the entries in between \
                 are lost",
                store.dir().display()
            );
            return Err(FatalError::new(Kind::Damage, what));
        }
        fetch_state(local, membership, &store, &others, first - 1).await?;
    }

    refetch::fetch_if_requested(local, membership, &store).await?;
    oversized::skip(local, membership, &store, &others).await?;
    fatal_entry::avoid(local, membership, log, &store, &others).await?;

    // A fetched state may contain entries of a term that is later than this node's vote.
    if store.has_arrived() {
        let adopted = fetch::adopt_term(log, &store.state(), membership.raft_id).await;
        adopted.map_err(|e| FatalError::io("failed to store the term of the fetched state", &e))?;
    }
    fetch::reconcile(log, &store).await?;
    library_changes::check(local, membership, log, &store, &others).await?;
    release_age::forget_after_rollback(local).await.map_err(|e| FatalError::io("failed to remove release.json", &e))?;
    upgrade::begin(local, &store.state()).await?;
    Ok(store)
}

/// The error if the log is missing although `data_dir` shows that there was one.
fn log_is_gone(data_dir: &Path, has_promised: bool, disk: &dyn Disk) -> Option<String> {
    let log = data_dir.join("log");
    let had_log = has_promised || disk.exists(&mark_path(&log)) || disk.exists(&data_dir.join("state").join("CURRENT"));
    (!disk.is_dir(&log) && had_log).then(|| log_is_lost(data_dir))
}

/// The error message for a missing Raft log.
fn log_is_lost(data_dir: &Path) -> String {
    format!(
        "the Raft log in {} is missing: it held this node's votes and acknowledged entries",
        data_dir.join("log").display()
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sys::environment::SystemDisk;

    #[test]
    fn a_log_may_be_missing_only_before_anything_was_promised() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(log_is_gone(dir.path(), false, &SystemDisk), None);
        assert!(log_is_gone(dir.path(), true, &SystemDisk).unwrap().contains("is missing"));
        std::fs::write(dir.path().join("log.acked"), "").unwrap();
        assert!(log_is_gone(dir.path(), false, &SystemDisk).is_some());
        std::fs::create_dir(dir.path().join("log")).unwrap();
        assert_eq!(log_is_gone(dir.path(), true, &SystemDisk), None);
        std::fs::remove_file(dir.path().join("log.acked")).unwrap();
        std::fs::remove_dir(dir.path().join("log")).unwrap();
        std::fs::create_dir(dir.path().join("state")).unwrap();
        std::fs::write(dir.path().join("state/CURRENT"), "").unwrap();
        assert!(log_is_gone(dir.path(), false, &SystemDisk).is_some());
    }
}
