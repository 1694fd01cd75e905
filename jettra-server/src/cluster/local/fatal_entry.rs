//! Gets a member past a committed entry on which its process dies.
//!
//! The trace of the log names the entry. A node that has died there repeatedly fetches a state that includes it, as for an
//! oversized entry. If no member supplies one, the node applies the entry again, because it may have been killed from
//! outside or upgraded since. It states the remedy first, since it cannot do so afterwards.

use std::path::Path;
use std::sync::Arc;

use super::addresses::Address;
use super::identity::Membership;
use super::lifecycle::Repair;
use super::node::LocalNode;
use super::repair::{SEARCH_TIME, blocking, fetch_state_within};
use crate::raft::{LogStore, StateStore, Suspect};
use crate::sys::fatal::{FatalError, fatal_entry_steps};

/// Reports the entry at which the last process has died, if there is one, and tries to fetch a state that includes it.
///
/// # Errors
/// The node is stopped.
pub async fn avoid(
    local: &LocalNode,
    membership: &Membership,
    log: &LogStore,
    store: &Arc<StateStore>,
    others: &[Address],
) -> Result<(), FatalError> {
    let Some(suspect) = pending(local, log, store).await? else { return Ok(()) };
    let index = suspect.index;

    if suspect.needs_fetch() && !others.is_empty() {
        tracing::warn!(index, "this node keeps dying on log entry {index}; looking for a member that has applied it");
        local.lifecycle.set_repairing(Repair::FatalEntry { index });
        fetch_state_within(local, membership, store, others, index, SEARCH_TIME).await?;
        if pending(local, log, store).await?.is_none() {
            return Ok(());
        }
    }

    let steps = fatal_entry_steps(Path::new(&local.full_data_dir()), !others.is_empty());
    if suspect.needs_fetch() {
        tracing::error!(
            index,
            "this node has died repeatedly while it applied log entry {index}, and tries again. {steps}"
        );
    } else {
        tracing::warn!(index, "this node has died again, while it applied log entry {index}, and tries again. {steps}");
    }
    blocking(local, |options| {
        options.environment.host.flush_log();
        Ok(())
    })
    .await
}

/// The suspect of the log, unless the state includes its entry.
async fn pending(local: &LocalNode, log: &LogStore, store: &StateStore) -> Result<Option<Suspect>, FatalError> {
    let Some(trace) = log.trace().filter(|trace| trace.suspect().is_some()).cloned() else { return Ok(None) };
    let applied = store.state().applied().index;
    blocking(local, move |_| {
        trace.settle(applied);
        Ok(trace.suspect())
    })
    .await
}
