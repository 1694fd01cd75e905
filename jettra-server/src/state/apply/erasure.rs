//! `history` with the kind `erase`: removes the records of single documents.
//!
//! The results say nothing about the records that were found, because replicas delete garbage at their own pace.

use std::collections::BTreeSet;

use super::indexes::{self, CHANGED, UNCHANGED};
use super::{cleanup, history, requests};
use crate::state::command::ErasureStep;
use crate::state::model::{
    ApplyError, ChangeRecord, CommandResult, ERASED_ID, ErasedIds, Index, IndexState, id_text, system,
};
use crate::state::stage::Stage;
use crate::storage::keys::{self, CollectionId};

type Result<T> = std::result::Result<T, ApplyError>;

pub(super) fn run(stage: &mut Stage<'_>, step: &ErasureStep) -> Result<CommandResult> {
    match step {
        ErasureStep::Begin { .. } => {}
        ErasureStep::Changes { ids, records } => redact_changes(stage, &ErasedIds::new(ids), records)?,
        ErasureStep::Results { ids, collection, records } => {
            let ids = ErasedIds::new(ids);
            for record in records {
                requests::redact(stage, *collection, record, |outcome| outcome.redact(Some(&ids)))?;
            }
        }
        ErasureStep::PurgedResults { revs, collection, records } => {
            let revs: BTreeSet<_> = revs.iter().collect();
            for record in records {
                requests::redact(stage, *collection, record, |one| revs.contains(&one.rev) && one.redact(None))?;
            }
        }
        ErasureStep::Versions { ids, collection, since } => {
            erase_versions(stage, &ErasedIds::new(ids), *collection, *since)?;
        }
        ErasureStep::IndexHistory { index, oldest } => {
            stage.truncate_history(system::CATALOG, &id_text(index.0), *oldest)?;
        }
        ErasureStep::IndexFailure { collection, index } => return redact_failure(stage, *collection, *index),
        ErasureStep::Finish { collections, counts, .. } => {
            finish(stage, collections)?;
            return Ok(CommandResult::Erased(*counts));
        }
    }
    Ok(CHANGED)
}

fn redact_changes(stage: &mut Stage<'_>, ids: &ErasedIds, records: &[(u64, u32)]) -> Result<()> {
    // Even if this replica has compacted the records, a snapshot that is being sent may have them.
    stage.has_redacted_changes = true;
    for (rev, n) in records {
        let key = keys::change(*rev, *n);
        let Some(value) = stage.get(&key)? else { continue };
        if let Some(redacted) = ChangeRecord::decode(&key, &value)?.without(ids) {
            stage.put(key, redacted);
        }
    }
    Ok(())
}

fn erase_versions(stage: &mut Stage<'_>, ids: &ErasedIds, collection: CollectionId, since: u64) -> Result<()> {
    let is_dropped = stage.core.policies.of(collection).dropped.is_some();
    // The reclaimer deletes a released collection as a whole.
    if !stage.core.stored_collections().contains(&collection) {
        return Ok(());
    }

    for (id, _) in ids.keys() {
        // An expired tombstone is garbage, which only some replicas still have.
        let newest = stage.envelope(collection, id)?.filter(|newest| !stage.has_expired(collection, newest));
        // Only an ordinary delete removes index entries. A dropped collection has none.
        let is_in_use = newest.is_some_and(|newest| newest.rev > since || (newest.body().is_some() && !is_dropped));
        if !is_in_use {
            stage.erase(collection, id)?;
        }
    }
    Ok(())
}

fn redact_failure(stage: &mut Stage<'_>, collection: CollectionId, id: CollectionId) -> Result<CommandResult> {
    let Some(index) = stage.core.catalog.index(collection, id).cloned() else { return Ok(UNCHANGED) };
    let (IndexState::Failed { ids, .. }, Some(why)) = (&index.state, index.failure_summary()) else {
        return Ok(UNCHANGED);
    };

    // The number of ids tells a duplicate key from a document that cannot be indexed.
    let state = IndexState::Failed { why, ids: vec![ERASED_ID.to_owned(); ids.len()] };
    indexes::set(stage, Index { state, backfill: None, ..Index::clone(&index) })?;
    stage.truncate_history(system::CATALOG, &id_text(id.0), stage.rev)?;
    Ok(CHANGED)
}

fn finish(stage: &mut Stage<'_>, collections: &[CollectionId]) -> Result<()> {
    let stored = stage.core.stored_collections();
    let collections: Vec<_> = collections.iter().copied().filter(|id| stored.contains(id)).collect();

    let now_ms = stage.now_ms();
    for id in &collections {
        history::change_policy(stage, *id, |policy| policy.erased_ms = now_ms)?;
    }
    cleanup::request(stage, &collections)
}
