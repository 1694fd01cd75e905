//! Removes the ids of documents from errors, for callers who may insert or build indexes but not read.
//!
//! `apply` stores the same error for every caller, so the node that responds does this.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::call::Call;
use crate::document::extended::id::for_client;
use crate::document::index::duplicate_key::JSON_KEY;
use crate::document::{DatabaseName, DocumentId, ValueModel};
use crate::error::Error;
use crate::state::{CommandResult, Index, IndexState, Op, Outcome, Permission, State};

/// Replaces an id. Clients recognize a duplicate key by the presence of ids.
pub const HIDDEN: &str = "(hidden)";

/// Whether the caller may read the documents of `db`.
pub fn may_read(state: &State, call: &Call, db: &DatabaseName) -> bool {
    let Some(by) = &call.by else { return true };
    match state.users().get(by.user.as_str()) {
        Some(user) => user.roles.allows(Permission::Read, db.as_str()),
        // Protected mode has no user.
        None => by.rev == 0,
    }
}

/// An index of `db` as the caller may see it.
pub fn visible_index(state: &State, call: &Call, db: &DatabaseName, index: &Arc<Index>) -> Arc<Index> {
    match (&index.state, index.failure_summary()) {
        (IndexState::Failed { ids, .. }, Some(why)) if !may_read(state, call, db) => {
            let ids = vec![HIDDEN.to_owned(); ids.len()];
            Arc::new(Index { state: IndexState::Failed { why, ids }, ..Index::clone(index) })
        }
        _ => Arc::clone(index),
    }
}

/// Hides which stored documents have the unique keys that `op` has tried to take.
pub(super) fn hide_key_holders(state: &State, call: &Call, op: &Op, outcome: &mut Outcome) {
    let outcomes = match &mut outcome.result {
        Ok(CommandResult::Sequence(outcomes)) => outcomes.as_mut_slice(),
        Ok(_) => return,
        Err(_) => std::slice::from_mut(outcome),
    };
    let written = written_ids(op);
    if written.iter().all(|(db, _)| may_read(state, call, db)) {
        return;
    }

    // A load orders its own documents by these errors, and the caller knows their ids anyway.
    let shown = |(db, id): &(&DatabaseName, &DocumentId)| {
        for_client(id.as_str(), None, state.value_model(db).unwrap_or(ValueModel::Json)).into_owned()
    };
    let own: BTreeSet<String> = written.iter().map(shown).collect();

    for error in outcomes.iter_mut().filter_map(|outcome| outcome.result.as_mut().err()) {
        error.remove_detail(JSON_KEY);
        if error.unique_key_holder().is_some_and(|holder| !own.contains(holder)) {
            *error = without_key_holder(error.clone());
        }
    }
}

/// Hides the other document of a duplicate key, and the key in a `json` database. Any other error stays as it is.
pub fn without_key_holder(mut error: Error) -> Error {
    if error.unique_key_holder().is_none() {
        return error;
    }

    error.remove_detail(JSON_KEY);
    let anonymous = Error::conflict("another document has the same key in a unique index: change the key");
    error.recast(&anonymous).with("id", HIDDEN)
}

/// The documents of an operation that may consist of inserts. Every role that can update can also read.
fn written_ids(op: &Op) -> Vec<(&DatabaseName, &DocumentId)> {
    match op {
        Op::Write(write) => vec![(&write.db, write.action.id())],
        Op::Batch(writes) | Op::UnorderedBatch(writes) | Op::InsertSlice { writes, .. } | Op::Commit { writes, .. } => {
            writes.iter().map(|write| (&write.db, write.action.id())).collect()
        }
        Op::Load { db, documents, .. } => documents.iter().map(|document| (db, &document.id)).collect(),
        _ => Vec::new(),
    }
}
