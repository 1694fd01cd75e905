//! Gets a member past a committed entry for which it lacks the memory.
//!
//! A member that is down is judged by the capacity that it last reported, and may return with less. Its `apply` then halts
//! at such an entry, before it exceeds the node's total. The node restarts, and fetches a state that includes the entry.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::addresses::Address;
use super::identity::Membership;
use super::json_file;
use super::lifecycle::Repair;
use super::node::LocalNode;
use super::repair::fetch_state_within;
use crate::raft::StateStore;
use crate::sys::fatal::FatalError;

/// How long a start looks for a member that has applied the entry. A transfer that has begun may take longer.
pub(super) const SEARCH_TIME: Duration = Duration::from_secs(10);

/// The content of `oversized.json`.
#[derive(Serialize, Deserialize)]
struct Oversized {
    /// The log index of the entry.
    index: u64,
}

fn path(data_dir: &Path) -> PathBuf {
    data_dir.join("oversized.json")
}

/// Records the entry at which `apply` has halted, and requests a restart. The caller stops the node.
pub async fn record(local: &LocalNode, index: u64) {
    let record = Oversized { index };
    let written =
        local.data_dir.write(move |dir, environment| json_file::write(&path(dir), &record, &*environment.disk));
    match written.await {
        Ok(()) => local.lifecycle.request_restart(),
        Err(error) => tracing::error!(%error, "failed to record the oversized entry"),
    }
}

/// Fetches a state that includes the recorded entry, if there is one, and then limits the memory of later entries.
///
/// If none of `others` supplies a state, nothing is limited. The entry is committed, so the cluster can continue only if
/// some member applies it.
///
/// # Errors
/// The node is stopped.
pub async fn skip(
    local: &LocalNode,
    membership: &Membership,
    store: &Arc<StateStore>,
    others: &[Address],
) -> Result<(), FatalError> {
    if others.is_empty() {
        return Ok(());
    }

    // An unreadable record is written again at the next halt.
    let record = local.data_dir.read(|dir, environment| json_file::read::<Oversized>(&path(dir), &*environment.disk));
    if let Ok(Some(Oversized { index })) = record.await {
        let is_pending = store.state().applied().index.is_none_or(|applied| applied < index);
        if is_pending {
            local.lifecycle.set_repairing(Repair::OversizedEntry);
            if fetch_state_within(local, membership, store, others, index, SEARCH_TIME).await?.is_none() {
                tracing::warn!(index, "no member supplies a state with this entry; applying it beyond MemoryBytes");
                return Ok(());
            }
        }

        // A record that remains is ignored, because its entry is applied.
        local.data_dir.write(|dir, environment| environment.disk.remove_file(&path(dir))).await.ok();
    }

    store.state().set_entry_capacity(local.options().memory.entry_capacity());
    Ok(())
}
