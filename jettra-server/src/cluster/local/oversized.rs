//! Gets a member past a committed entry for which it lacks the memory.
//!
//! A member that is down is judged by the capacity that it last reported, and may return with less. Its `apply` then halts
//! at such an entry, before it exceeds the node's total. The node restarts, and fetches a state that includes the entry.
//! `library_changes` gets past its entries in the same way.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::addresses::Address;
use super::identity::Membership;
use super::lifecycle::Repair;
use super::node::LocalNode;
use super::repair::fetch_state_within;
use super::{json_file, library_changes};
use crate::raft::StateStore;
use crate::state::Halt;
use crate::sys::fatal::FatalError;

/// How long a start looks for a member that has applied the entry. A transfer that has begun may take longer.
pub(super) const SEARCH_TIME: Duration = Duration::from_secs(10);

/// The content of `oversized.json`.
#[derive(Serialize, Deserialize)]
struct Oversized {
    /// The log index of the entry.
    index: u64,
    /// Whether the cause is [`Halt::LibraryChange`] instead of the entry's size.
    #[serde(default, rename = "libraryChange", skip_serializing_if = "std::ops::Not::not")]
    is_library_change: bool,
}

impl Oversized {
    fn is_pending(&self, store: &StateStore) -> bool {
        store.state().applied().index.is_none_or(|applied| applied < self.index)
    }
}

fn path(data_dir: &Path) -> PathBuf {
    data_dir.join("oversized.json")
}

/// Records the entry at which `apply` has halted, and requests a restart. The caller stops the node.
pub async fn record(local: &LocalNode, halt: &Halt) {
    let (Halt::Oversized { index } | Halt::LibraryChange { index, .. }) = *halt else { return };
    let record = Oversized { index, is_library_change: matches!(halt, Halt::LibraryChange { .. }) };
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

    if let Some(record) = read(local).await {
        let index = record.index;
        let is_applied = if !record.is_pending(store) {
            true
        } else if record.is_library_change {
            library_changes::fetch(local, membership, store, others, index).await?
        } else {
            local.lifecycle.set_repairing(Repair::OversizedEntry);
            if fetch_state_within(local, membership, store, others, index, SEARCH_TIME).await?.is_none() {
                tracing::warn!(index, "no member supplies a state with this entry; applying it beyond MemoryBytes");
                return Ok(());
            }
            true
        };

        // A record that remains is ignored once its entry is applied.
        if is_applied {
            local.data_dir.write(|dir, environment| environment.disk.remove_file(&path(dir))).await.ok();
        }
    }

    store.state().set_entry_capacity(local.options().memory.entry_capacity());
    Ok(())
}

/// Whether `apply` has halted for a changed library at an entry that the state still lacks.
pub(super) async fn is_changed_entry_pending(local: &LocalNode, store: &StateStore) -> bool {
    read(local).await.is_some_and(|record| record.is_library_change && record.is_pending(store))
}

/// An unreadable record is written again at the next halt.
async fn read(local: &LocalNode) -> Option<Oversized> {
    local.data_dir.read(|dir, environment| json_file::read(&path(dir), &*environment.disk)).await.ok()?
}
