//! Applies the writes of a transaction. Deferred updates are evaluated on the current versions of their documents.

use std::collections::{BTreeMap, HashMap};

use bytes::Bytes;

use super::conflict::ChangedDocument;
use crate::document::{IdentifiedDocument, ValueModel};
use crate::error::{Cause, Error};
use crate::probes::probe;
use crate::state::apply::charge_read;
use crate::state::apply::documents::{self, MAX_TOUCHED_BYTES};
use crate::state::command::{Action, DeferredUpdate, Write};
use crate::state::model::{ApplyError, Envelope};
use crate::state::stage::Stage;

/// The updated documents that another client has written since the snapshot, by the position of the update.
type Merged<'a> = BTreeMap<u64, ChangedDocument<'a>>;

pub(super) fn write(stage: &mut Stage<'_>, since: u64, writes: &[Write]) -> Result<(), ApplyError> {
    if !writes.iter().any(|write| matches!(write.action, Action::Edit { .. })) {
        return documents::writes(stage, writes).map(drop);
    }

    let mut merged = Merged::new();
    let result = evaluate(stage, since, writes, &mut merged).and_then(|writes| documents::writes(stage, &writes));
    let Err(ApplyError::Answer(error)) = result else { return result.map(drop) };
    if error.has_cause(Cause::NeedsMemory) {
        return Err(error.into());
    }

    // The statement succeeded on another version. A retry sees this one, and reports the error where it belongs.
    let cause = match error.operation() {
        Some(position) => merged.get(&position),
        None => merged.values().next_back(),
    };
    Err(cause.map_or(error, |document| document.conflict(stage)).into())
}

/// The writes, with whole documents in place of the deferred updates.
fn evaluate<'a>(
    stage: &Stage<'_>,
    since: u64,
    writes: &'a [Write],
    merged: &mut Merged<'a>,
) -> Result<Vec<Write>, ApplyError> {
    let mut evaluated = Vec::with_capacity(writes.len());
    // The stored revision and the latest body. A commit defers either all writes of a document or none.
    let mut versions: HashMap<_, (u64, Bytes)> = HashMap::new();
    let mut bytes = 0;

    for (position, write) in (0..).zip(writes) {
        let Action::Edit { id, updates } = &write.action else {
            evaluated.push(write.clone());
            continue;
        };

        let key = (write.db.as_str(), write.col.as_str(), id.as_str());
        let (rev, old) = match versions.remove(&key) {
            Some(version) => version,
            None => stored(stage, write)?,
        };
        // A newer version is not a conflict in itself: any values that the transaction used were validated before.
        if rev > since {
            probe!(UpdateMerged);
            merged.insert(position, ChangedDocument::of(write, rev));
        }

        let model = stage.core.catalog.model(write.db.as_str()).unwrap_or(ValueModel::Json);
        let json = updated(stage, write, updates, old, model)?;
        bytes += json.len() as u64;
        if bytes > MAX_TOUCHED_BYTES {
            return Err(Error::too_large("the updated documents exceed the size limit of one write").into());
        }
        stage.check_memory_for(bytes)?;

        versions.insert(key, (rev, json.clone()));
        let action = Action::updating(IdentifiedDocument { id: id.clone(), json }, false, model);
        evaluated.push(Write { db: write.db.clone(), col: write.col.clone(), action, condition: None });
    }
    Ok(evaluated)
}

fn stored(stage: &Stage<'_>, write: &Write) -> Result<(u64, Bytes), ApplyError> {
    let collection = stage.core.catalog.collection(write.db.as_str(), write.col.as_str());
    let document =
        collection.map(|collection| stage.live(collection, write.action.id().as_str())).transpose()?.flatten();
    charge_read(stage, document.as_ref())?;

    let rev = document.as_ref().map(|document| document.rev);
    rev.zip(document.and_then(Envelope::into_body)).ok_or_else(|| ChangedDocument::of(write, 0).conflict(stage).into())
}

fn updated(
    stage: &Stage<'_>,
    write: &Write,
    updates: &[DeferredUpdate],
    mut body: Bytes,
    model: ValueModel,
) -> Result<Bytes, Error> {
    let catalog = &stage.core.catalog;
    let options = catalog.collection(write.db.as_str(), write.col.as_str()).and_then(|id| catalog.options(id));

    for update in updates {
        let new = update.apply(model.value(&body), stage.core.feature_level, &stage.budget)?;
        // Each statement had to pass the validator, but the write shows it only the last version.
        if let Some(stored) = options.filter(|_| updates.len() > 1) {
            stored.options.validate(Some(&body[..]), &new, stage.present_ms(), &stage.budget)?;
        }
        body = new;
    }
    Ok(body)
}
