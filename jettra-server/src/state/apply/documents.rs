//! Applies the writes of `save`, `update`, `delete`, `restore_version`, `batch` and `load`.

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use bytes::Bytes;

use super::LOOKUP_STEPS;
use super::capped;
use super::change_detail::Detail;
use super::indexes::{self, Owner, UniqueClaims};
use super::namespaces::collection_for_writing;
use super::restore_limits;
use super::rule_changes;
use super::rules::{self, References};
use super::size_limits::{self, rule_sizes};
use crate::document::budget::steps::{MAX_STEPS, Shape};
use crate::document::extended::id::{self, for_client};
use crate::document::names::quote_for_model;
use crate::document::validation::rule::Origin;
use crate::document::value::size::{self, DocumentLimit};
use crate::document::{CollectionName, DatabaseName, DocumentId, IdentifiedDocument, ValueModel};
use crate::error::Error;
use crate::replay;
use crate::state::command::{Action, Version, Write};
use crate::state::model::{ApplyError, Change, CommandResult, Envelope, Halt, RULES, WriteResult};
use crate::state::stage::Stage;
use crate::state::stage::WRITE_BYTES;
use crate::storage::keys::CollectionId;

/// The bytes of stored documents that one command may read, replace or delete. Without a limit, a short command could
/// run for minutes and exhaust memory.
pub const MAX_TOUCHED_BYTES: u64 = 128 << 20;
/// Steps for one byte of an earlier version that becomes current again.
const RESTORED_BYTE_STEPS: u64 = 4;

/// Steps for one byte of the two versions that are compared for the change feed.
pub(super) const DIFFERENCE_BYTE_STEPS: u64 = 16;
/// The documents that one command evicts from capped collections. After a limit was lowered, later inserts continue.
const MAX_EVICTIONS: usize = 20_000;

/// What the writes of one command have done so far.
#[derive(Default)]
struct Totals {
    /// See [`MAX_TOUCHED_BYTES`].
    touched: u64,
    /// The capped collections that have new documents.
    grown: BTreeMap<CollectionId, (DatabaseName, CollectionName)>,
    has_warned: bool,
}

/// Applies the writes in order. The first error fails all of them.
pub(super) fn writes(stage: &mut Stage<'_>, writes: &[Write]) -> Result<CommandResult, ApplyError> {
    writes_showing_ids(stage, writes, ValueModel::Json)
}

/// Like [`writes`], with the `id_model` of [`UniqueClaims::check`].
pub(super) fn writes_showing_ids(
    stage: &mut Stage<'_>,
    writes: &[Write],
    id_model: ValueModel,
) -> Result<CommandResult, ApplyError> {
    let mut results = Vec::with_capacity(writes.len());
    let superseded = superseded(stage, writes.iter().map(|write| (&write.db, &write.col, write.action.id())));
    in_order(stage, writes.iter(), id_model, &superseded, |result| results.push(result))?;
    Ok(CommandResult::Written(results))
}

/// Applies one of the writes of an entry as a command of its own; see [`superseded`].
pub(super) fn single_write(
    stage: &mut Stage<'_>,
    write: &Write,
    is_superseded: bool,
) -> Result<CommandResult, ApplyError> {
    let mut results = Vec::with_capacity(1);
    let superseded = BTreeSet::from_iter(is_superseded.then_some(0));
    in_order(stage, std::iter::once(write), ValueModel::Json, &superseded, |result| results.push(result))?;
    Ok(CommandResult::Written(results))
}

/// Saves the documents of an import atomically.
pub(super) fn load(
    stage: &mut Stage<'_>,
    db: &DatabaseName,
    col: &CollectionName,
    documents: &[IdentifiedDocument],
) -> Result<CommandResult, ApplyError> {
    let save = |document| Write { db: db.clone(), col: col.clone(), action: Action::Save(document), condition: None };
    let mut replaced = 0;
    let superseded = superseded(stage, documents.iter().map(|document| (db, col, &document.id)));
    in_order(stage, documents.iter().cloned().map(save), ValueModel::Json, &superseded, |result| {
        replaced += u64::from(result.existed)
    })?;
    let counts = stage.core.has(replay::LOAD_COUNTS);
    Ok(if counts { CommandResult::Loaded { replaced } } else { CommandResult::Done { changed: true } })
}

/// The positions of the writes to `bson` databases whose document the command names again later. The history keeps one
/// version for each revision, so the change record of such a write carries the document.
pub(super) fn superseded<'a>(
    stage: &Stage<'_>,
    writes: impl ExactSizeIterator<Item = (&'a DatabaseName, &'a CollectionName, &'a DocumentId)>,
) -> BTreeSet<usize> {
    if writes.len() < 2 || !stage.core.has(replay::BSON_EVENTS) {
        return BTreeSet::new();
    }
    let mut latest = HashMap::new();
    writes
        .enumerate()
        .filter(|(_, (db, ..))| stage.core.catalog.model(db.as_str()) != Some(ValueModel::Json))
        .filter_map(|(n, (db, col, id))| latest.insert((db.as_str(), col.as_str(), id.as_str()), n))
        .collect()
}

fn in_order(
    stage: &mut Stage<'_>,
    writes: impl ExactSizeIterator<Item: Borrow<Write>>,
    id_model: ValueModel,
    superseded: &BTreeSet<usize>,
    mut tell: impl FnMut(WriteResult),
) -> Result<(), ApplyError> {
    let (mut totals, are_many) = (Totals::default(), writes.len() > 1);
    let (mut claims, mut references) = (UniqueClaims::default(), References::new(stage));
    let rules_before = Arc::clone(&stage.core.rules);
    for (n, write) in writes.enumerate() {
        match one(stage, write.borrow(), (n, superseded.contains(&n)), (&mut claims, &mut references), &mut totals) {
            Ok(result) => tell(result),
            Err(ApplyError::Answer(error)) if are_many => {
                let error = if n > 0 { stage.split_instead(error) } else { error };
                return Err(error.with_operation(n as u64).into());
            }
            Err(stop) => return Err(stop),
        }
    }
    let core = &stage.core;
    if core.has(replay::SIZE_LIMITS) && !Arc::ptr_eq(&rules_before, &core.rules) {
        size_limits::check_rules(&rule_sizes(core, &rules_before), &rule_sizes(core, &core.rules))?;
    }
    claims.check(stage, are_many, id_model)?;
    evict(stage, &totals, &mut references)?;
    references.check(stage, are_many)
}

/// Deletes the oldest documents of capped collections that exceed a limit.
fn evict(stage: &mut Stage<'_>, totals: &Totals, references: &mut References) -> Result<(), ApplyError> {
    let (mut count, mut bytes) = (0, 0);
    for (&collection, (db, col)) in &totals.grown {
        while count < MAX_EVICTIONS
            && bytes < MAX_TOUCHED_BYTES / 2
            && stage.budget.used() < MAX_STEPS / 2
            && let Some(id) = capped::next_eviction(stage, collection)?
        {
            let (old, mut claims) =
                (stage.live(collection, &id)?.and_then(Envelope::into_body), UniqueClaims::default());
            rules::check_write(stage, (db.as_str(), col.as_str(), &id), (old.as_deref(), None), 0, references)?;
            let size = delete(stage, (db.as_str(), col.as_str(), collection), &id, false, &mut claims)?;
            count += 1;
            bytes += (size.unwrap_or(0) + claims.entry_bytes) as u64;
        }
    }
    Ok(())
}

/// Applies the options of a collection to a document that is saved.
fn apply_options(
    stage: &mut Stage<'_>,
    write: &Write,
    collection: CollectionId,
    (old, new): (Option<&[u8]>, &[u8]),
    totals: &mut Totals,
) -> Result<(), ApplyError> {
    let Some(stored) = stage.core.catalog.options(collection) else { return Ok(()) };
    if !stage.bypasses_validation
        && stored.options.validate(old, new, stage.present_ms(), &stage.budget)?
        && !totals.has_warned
    {
        totals.has_warned = true;
        let id = quote_for_model(write.action.id().as_str(), stored.options.model);
        tracing::warn!(db = write.db.as_str(), col = write.col.as_str(), id, "a document failed validation");
    }
    if stored.options.cap.is_some() && old.is_none() {
        totals.grown.entry(collection).or_insert_with(|| (write.db.clone(), write.col.clone()));
    }
    capped::keep(stage, collection, write.action.id().as_str(), (old, Some(new)))
}

/// Deletes a document with its index entries and records the change. Returns its size, or `None` if it was absent.
pub(super) fn delete(
    stage: &mut Stage<'_>,
    (db, col, collection): (&str, &str, CollectionId),
    id: &str,
    is_expired: bool,
    claims: &mut UniqueClaims,
) -> Result<Option<usize>, ApplyError> {
    let Some(old) = stage.live(collection, id)? else { return Ok(None) };
    stage.memory.add(WRITE_BYTES + old.body().map_or(0, Bytes::len));
    let owner = Owner { id, position: stage.insert_position(collection, Some(&old)) };
    indexes::update_entries(stage, collection, owner, (old.body().map(|body| &body[..]), None), 0, claims)?;
    capped::keep(stage, collection, id, (old.body().map(|body| &body[..]), None))?;
    stage.remove(collection, id)?;
    let id = id.to_owned();
    let change = if is_expired { Change::Expired { id } } else { Change::Deleted { id } };
    let is_bson = stage.core.catalog.model(db) == Some(ValueModel::Bson);
    // The detail is stored, so expiry must keep reading `_id` as plain JSON.
    let model = if is_expired { ValueModel::Json } else { ValueModel::Bson };
    let detail = Detail::new(stage, collection, Some(&old));
    match old.body().filter(|_| is_bson) {
        Some(old) => {
            let header = change.encode(collection, db, col, Some(&[]));
            let record = detail.of_bson(stage, &header, "delete", model.value(old), None, false);
            stage.note_encoded(record);
        }
        None => stage.note_with_detail(collection, (db, col), &change, detail.of_json().as_deref()),
    }
    Ok(Some(old.body().map_or(0, Bytes::len)))
}

fn one(
    stage: &mut Stage<'_>,
    write: &Write,
    (n, is_superseded): (usize, bool),
    (claims, references): (&mut UniqueClaims, &mut References),
    totals: &mut Totals,
) -> Result<WriteResult, ApplyError> {
    let id = write.action.id();
    if write.db.is_system() {
        return Err(Error::forbidden("the documents of _system are changed by cluster commands only").into());
    }
    let model = stage.core.catalog.model(write.db.as_str()).unwrap_or(stage.default_model);
    check_model(stage, write, model)?;
    stage.core.catalog.check_stored(write.db.as_str(), write.col.as_str())?;
    let collection = match &write.action {
        Action::Save(_) | Action::Rewrite(_) => Some(collection_for_writing(stage, &write.db, &write.col)?),
        _ => stage.core.catalog.collection(write.db.as_str(), write.col.as_str()),
    };
    if let (Action::Save(_) | Action::RestoreVersion { .. }, Some(collection)) = (&write.action, collection)
        && !stage.core.rules.is_empty()
        && stage.stats(collection).count == 0
    {
        rule_changes::create_needed_indexes(stage, &write.db, &write.col)?;
    }
    let old = match collection {
        Some(collection) => stage.envelope(collection, id.as_str())?,
        None => None,
    };
    let live = old.as_ref().and_then(|old| Some((old.rev, old.body()?)));
    // The old document is hashed and copied into the history.
    stage.budget.charge(2 * LOOKUP_STEPS + live.map_or(0, |(_, body)| body.len() as u64))?;
    let is_by_itself = matches!(write.action, Action::Save(_) | Action::Rewrite(_) | Action::Delete { .. });
    // Saves and deletes count too, because they move the old version into the history.
    if !is_by_itself || stage.core.has(replay::DELETES) {
        // The first document is exempt, so that any document can be deleted.
        let is_first = totals.touched == 0 && stage.core.has(replay::DELETES);
        totals.touched += live.map_or(0, |(_, body)| body.len() as u64);
        let is_bounded = stage.core.has(replay::TRANSACTIONS);
        if is_bounded && !is_first && totals.touched > MAX_TOUCHED_BYTES.max(stage.core.settings.max_document_bytes) {
            let message = format!(
                "these writes are of documents that have more than {} MiB together: send fewer at once",
                MAX_TOUCHED_BYTES >> 20
            );
            return Err(Error::too_large(message).into());
        }
    }
    write.check(live.map(|(rev, _)| rev), model)?;
    let existed = live.is_some();
    let shown_id =
        for_client(id.as_str(), write.action.document().or(live.map(|(_, body)| body)).map(|body| &body[..]), model);
    let written = WriteResult { id: shown_id.into_owned(), rev: stage.rev, existed };
    let (body, collection) = match (&write.action, collection) {
        (Action::Save(document) | Action::Rewrite(document), Some(collection)) => (document.json.clone(), collection),
        (Action::Update { patch, .. }, Some(collection)) => {
            let (_, body) = live.ok_or_else(|| absent(id, model))?;
            // Each level of the patch scans its part of the document again.
            stage.budget.charge((body.len() + patch.json().len()) as u64 * Shape::of(patch.json()).depth)?;
            let merged = patch
                .merged_into(model.value(body))
                .map_err(|error| Halt::damage(format!("document {:?} is not JSON: {error}", id.as_str())))?;
            (Bytes::from(merged), collection)
        }
        (Action::RestoreVersion { version, .. }, Some(collection)) => {
            let state = match &old {
                Some(newest) => stage.previous_version(collection, id.as_str(), newest, *version)?,
                None => None,
            };
            let state = state.ok_or_else(|| no_version(id, *version, model))?;
            let body = state.body().cloned().unwrap_or_default();
            stage.budget.charge(RESTORED_BYTE_STEPS * body.len() as u64)?;
            (body, collection)
        }
        (Action::Edit { .. }, _) => return Err(Error::internal("only a commit can contain deferred updates").into()),
        (Action::Check { .. }, _) => {
            return Ok(WriteResult { rev: live.map_or(0, |(rev, _)| rev), ..written });
        }
        (Action::Delete { .. }, Some(collection)) if existed => {
            let place = (write.db.as_str(), write.col.as_str());
            rules::check_write(
                stage,
                (place.0, place.1, id.as_str()),
                (live.map(|(_, old)| &old[..]), None),
                n,
                references,
            )?;
            if write.col.as_str() == RULES {
                rule_changes::change(stage, &write.db, collection, id.as_str(), None)?;
            }
            delete(stage, (place.0, place.1, collection), id.as_str(), false, claims)?;
            return Ok(written);
        }
        (Action::Delete { .. }, _) => {
            let tombstone = old.filter(|old| collection.is_some_and(|collection| !stage.has_expired(collection, old)));
            let rev = tombstone.map_or(0, |old| old.rev);
            return Ok(WriteResult { rev, ..written });
        }
        (Action::RestoreVersion { version, .. }, None) => return Err(no_version(id, *version, model).into()),
        (Action::Save(_) | Action::Rewrite(_) | Action::Update { .. }, None) => return Err(absent(id, model).into()),
    };
    check_size(stage, &body, model)?;
    stage.memory.add(WRITE_BYTES + body.len() + live.map_or(0, |(_, old)| old.len()));
    apply_options(stage, write, collection, (live.map(|(_, old)| &old[..]), &body), totals)?;
    let place = (write.db.as_str(), write.col.as_str());
    rules::check_write(
        stage,
        (place.0, place.1, id.as_str()),
        (live.map(|(_, old)| &old[..]), Some(&body)),
        n,
        references,
    )?;
    if write.col.as_str() == RULES {
        let origin = match write.action {
            Action::RestoreVersion { .. } => Origin::Stored,
            _ => Origin::Written { previous: live.map(|(_, old)| &old[..]) },
        };
        rule_changes::change(stage, &write.db, collection, id.as_str(), Some((&body, origin)))?;
    }
    let owner = Owner { id: id.as_str(), position: stage.insert_position(collection, old.as_ref()) };
    indexes::update_entries(stage, collection, owner, (live.map(|(_, old)| &old[..]), Some(&body)), n, claims)?;
    debug_assert_eq!(owner.position, stage.insert_position(collection, old.as_ref()));
    stage.replace(collection, id.as_str(), old.as_ref(), body.clone())?;
    let detail = Detail::new(stage, collection, old.as_ref());
    if model.is_json() {
        match detail.of_json() {
            Some(detail) => {
                stage.note_with_detail(collection, place, &Change::Saved { id: id.to_string() }, Some(&detail))
            }
            None => stage.note_save(collection, write.db.as_str(), write.col.as_str(), id.as_str()),
        }
        return Ok(written);
    }
    let (operation, updated) = match (live, &write.action) {
        (None, _) => ("insert", None),
        (Some((_, old)), Action::Rewrite(_) | Action::Update { .. }) => {
            stage.budget.charge(DIFFERENCE_BYTE_STEPS * (old.len() + body.len()) as u64)?;
            ("update", Some(model.value(old)))
        }
        (Some(_), _) => ("replace", None),
    };
    // The same entry may evict the document.
    let keeps_document = is_superseded || (detail.is_capped && !existed);
    let header = Change::Saved { id: id.to_string() }.encode(collection, place.0, place.1, Some(&[]));
    let record = detail.of_bson(stage, &header, operation, model.value(&body), updated, keeps_document);
    stage.memory.add(record.len());
    stage.note_encoded(record);
    Ok(written)
}

fn check_size(stage: &Stage<'_>, body: &[u8], model: ValueModel) -> Result<(), Error> {
    let feature_level = stage.core.feature_level;
    let max_bytes = restore_limits::max_document_bytes(stage) as usize;
    if body.len() > max_bytes && replay::BSON_SIZES.is_on(feature_level) {
        stage.budget.charge(size::BYTE_STEPS * body.len() as u64)?;
    }
    DocumentLimit { model, feature_level, max_bytes, max_bson_bytes: None }.check_stored(body)
}

/// Rejects a write that was prepared for the other value model, because its node did not know the database yet.
fn check_model(stage: &Stage<'_>, write: &Write, model: ValueModel) -> Result<(), Error> {
    let id = write.action.id().as_str();
    let Some(document) = write.action.document() else {
        return if model.is_json() || id::is_key(id) { Ok(()) } else { Err(model.mismatch(write.db.as_str())) };
    };

    if model.is_json() && (!id::is_key(id) || !stage.core.has(replay::BSON)) {
        return Ok(());
    }
    let own = model.value(document).member("_id").unwrap_or(model.value(b""));
    let expected = if model.is_json() { own.text() } else { id::key(&own).into() };
    if expected != id {
        return Err(model.mismatch(write.db.as_str()));
    }
    if !model.is_json() && write.col.as_str() == RULES {
        return Err(Error::bad_request("a bson database does not support validation rules"));
    }
    Ok(())
}

fn absent(id: &DocumentId, model: ValueModel) -> Error {
    Error::not_found(format!("there is no document {}; save it first", quote_for_model(id.as_str(), model)))
}

fn no_version(id: &DocumentId, version: Version, model: ValueModel) -> Error {
    Error::not_found(format!(
        "document {} has no version {version}; take one of those that GET /api/versions lists",
        quote_for_model(id.as_str(), model)
    ))
}
