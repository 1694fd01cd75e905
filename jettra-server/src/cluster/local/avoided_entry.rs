//! The record of the entry at which `apply` has halted, from which the next start learns that it must fetch a state.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::json_file;
use super::node::LocalNode;
use crate::raft::StateStore;
use crate::state::Halt;

/// The content of `oversized.json`.
#[derive(Serialize, Deserialize)]
pub(super) struct AvoidedEntry {
    /// The log index of the entry.
    pub index: u64,
    /// Whether the cause is [`Halt::LibraryChange`] instead of the entry's size.
    #[serde(default, rename = "libraryChange", skip_serializing_if = "std::ops::Not::not")]
    pub is_library_change: bool,
}

impl AvoidedEntry {
    pub fn is_pending(&self, store: &StateStore) -> bool {
        store.state().applied().index.is_none_or(|applied| applied < self.index)
    }
}

fn path(data_dir: &Path) -> PathBuf {
    data_dir.join("oversized.json")
}

/// Records the entry at which `apply` has halted, and requests a restart. The caller stops the node.
pub(super) async fn record(local: &LocalNode, halt: &Halt) {
    let (Halt::Oversized { index } | Halt::LibraryChange { index, .. }) = *halt else { return };
    let record = AvoidedEntry { index, is_library_change: matches!(halt, Halt::LibraryChange { .. }) };
    let written =
        local.data_dir.write(move |dir, environment| json_file::write(&path(dir), &record, &*environment.disk));
    match written.await {
        Ok(()) => local.lifecycle.request_restart(),
        Err(error) => tracing::error!(%error, "failed to record the oversized entry"),
    }
}

/// Whether `apply` has halted for a changed library at an entry that the state still lacks.
pub(super) async fn is_changed_entry_pending(local: &LocalNode, store: &StateStore) -> bool {
    read(local).await.is_some_and(|record| record.is_library_change && record.is_pending(store))
}

/// An unreadable record is written again at the next halt.
pub(super) async fn read(local: &LocalNode) -> Option<AvoidedEntry> {
    local.data_dir.read(|dir, environment| json_file::read(&path(dir), &*environment.disk)).await.ok()?
}

/// A record that remains is ignored once its entry is applied.
pub(super) async fn remove(local: &LocalNode) {
    local.data_dir.write(|dir, environment| environment.disk.remove_file(&path(dir))).await.ok();
}
