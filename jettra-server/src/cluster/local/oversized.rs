//! Gets a member past a committed entry for which it lacks the memory.
//!
//! A member that is down is judged by the capacity that it last reported, and may return with less. Its `apply` then halts
//! at such an entry, before it exceeds the node's total. The node restarts, and fetches a state that includes the entry.
//! `library_changes` gets past its entries in the same way.

use std::sync::Arc;

use super::addresses::Address;
use super::identity::Membership;
use super::lifecycle::Repair;
use super::node::LocalNode;
use super::repair::{SEARCH_TIME, fetch_state_within};
use super::{avoided_entry, library_changes};
use crate::raft::StateStore;
use crate::sys::fatal::FatalError;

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

    if let Some(record) = avoided_entry::read(local).await {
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

        if is_applied {
            avoided_entry::remove(local).await;
        }
    }

    store.state().set_entry_capacity(local.options().memory.entry_capacity());
    Ok(())
}
