//! Creates, maintains and drops indexes.

use std::sync::Arc;

use super::namespaces::{collection_for_writing, next_id, save_doc};
use super::{rules, schema_events, size_limits};
use crate::document::budget::steps::{MAX_STEPS, Shape, StepBudget};
use crate::document::extended::id::for_client;
use crate::document::index::contents::Contents;
use crate::document::index::duplicate_key::unique_violation;
use crate::document::index::fault::IndexFault;
use crate::document::index::key::difference;
use crate::document::index::multikey::Multikey;
use crate::document::names::{quote_for_model, quote_truncated};
use crate::document::{CollectionName, DatabaseName, IndexDefinition, ValueModel};
use crate::error::{Cause, CollectionFault, Error};
use crate::feature;
use crate::replay;
use crate::state::command::IndexBy;
use crate::state::model::{
    ApplyError, CommandResult, EntrySpans, Envelope, Index, IndexState, InsertPosition, Note, RULES, Stats, id_text,
    stored_key, system,
};
use crate::state::stage::Stage;
use crate::storage::keys::{self, CollectionId};

type Result<T> = std::result::Result<T, ApplyError>;

/// Steps after which a build step or an expiry takes no further document.
pub(super) const BACKGROUND_STEPS: u64 = MAX_STEPS / 32;
/// Steps to add or remove one index entry.
const ENTRY_STEPS: u64 = 1_000;
/// The limit per collection, excluding the primary key.
const MAX_INDEXES: usize = 64;

pub(super) const UNCHANGED: CommandResult = CommandResult::Done { changed: false };
pub(super) const CHANGED: CommandResult = CommandResult::Done { changed: true };

/// `create_index`: does nothing if an identical index exists, and restarts a failed one.
pub(super) fn create(
    stage: &mut Stage<'_>,
    db: &DatabaseName,
    col: &CollectionName,
    definition: &IndexDefinition,
) -> Result<CommandResult> {
    if col.as_str() == RULES && definition.expire_after.is_some() {
        return Err(
            Error::bad_request("rules do not end by themselves: make the index without expireAfterSeconds").into()
        );
    }
    let collection = collection_for_writing(stage, db, col)?;
    check_options(stage, col, collection, definition)?;
    let model = stage.core.catalog.model(db.as_str()).unwrap_or(ValueModel::Json);
    if definition.model != model {
        return Err(model.mismatch(db.as_str()).into());
    }
    let indexes = stage.core.catalog.indexes(collection);
    let mut others = indexes.iter().filter(|other| other.is_maintained() && other.definition.name != definition.name);
    if definition.text().is_some()
        && let Some(other) = others.find(|other| other.definition.text().is_some())
    {
        let name = quote_truncated(&other.definition.name);
        let message = format!("a collection can have only one text index: drop the index {name} first");
        return Err(Error::conflict(message).with_fault_id(IndexFault::SecondTextIndex.id()).into());
    }
    if let Some(known) = indexes.iter().find(|known| known.definition.name == definition.name).cloned() {
        // A program that creates its indexes at each start must still start while one of them is hidden or prepared.
        let hidden = known.definition.hidden || definition.hidden;
        let prepares_unique = known.definition.prepares_unique || definition.prepares_unique;
        let mut wanted = IndexDefinition { hidden, prepares_unique, ..definition.clone() };
        if stage.core.has(replay::EQUAL_COLLATIONS) {
            wanted.adopt_collation(&known.definition);
        }

        if *known.definition != wanted {
            let name = quote_truncated(&definition.name);
            let message =
                format!("there is an index {name} with another definition: drop it first, or choose another name");
            let error = Error::conflict(message).because(Cause::IndexConflict, definition.name.clone());
            let are_text = definition.text().and(known.definition.text()).is_some();
            return Err(if are_text { error.with_fault_id(IndexFault::SecondTextIndex.id()) } else { error }.into());
        }
        if known.is_maintained() {
            return Ok(UNCHANGED);
        }
        drop_index(stage, &known)?;
    } else if indexes.len() >= MAX_INDEXES {
        let message = format!("{db}/{col} has {MAX_INDEXES} indexes and that is the limit: drop one first");
        let error = Error::too_large(message).with("limit", MAX_INDEXES as u64);
        let has_fault = stage.core.has(replay::COUNT_LIMIT_ERRORS);
        return Err(if has_fault { error.with_fault_id(IndexFault::InvalidDefinition.id()) } else { error }.into());
    }
    if stage.core.has(replay::SIZE_LIMITS) {
        size_limits::check_index(&stage.core.catalog, (db, col), definition)?;
    }
    rules::check_ttl_allowed(stage, db.as_str(), col.as_str(), definition.expire_after.is_some())?;
    let id = CollectionId(next_id(stage)?);
    let due = if definition.expire_after.is_some() { Some(CollectionId(next_id(stage)?)) } else { None };
    let state = match stage.stats(collection).count {
        0 => IndexState::Ready,
        _ if definition.vector().is_some() => IndexState::Ready,
        _ => IndexState::Building { after: String::new(), looked_at: 0 },
    };
    let contents = (stage.core.has(replay::INDEX_CONTENTS)).then_some(Contents::NONE);
    let index = Index {
        id,
        collection,
        contents,
        definition: Arc::new(definition.clone()),
        state,
        multikey: Multikey::initial(definition, stage.core.feature_level),
        due,
        backfill: None,
    };
    set(stage, index)?;
    schema_events::index(stage, db, col, "createIndexes", definition);
    Ok(CHANGED)
}

/// Rejects an index that the options of its collection do not allow.
pub(super) fn check_options(
    stage: &Stage<'_>,
    col: &CollectionName,
    collection: CollectionId,
    definition: &IndexDefinition,
) -> Result<()> {
    let Some(stored) = stage.core.catalog.options(collection) else { return Ok(()) };
    if stored.options.cap.is_some() && definition.expire_after.is_some() {
        return Err(CollectionFault::CappedExpiry.error(format!("{col} is capped and cannot have a TTL index")).into());
    }
    Ok(stored.options.check_stored(col.as_str())?)
}

/// `delete_index`: drops an index by name or by paths, if it exists.
pub(super) fn delete_index(
    stage: &mut Stage<'_>,
    db: &DatabaseName,
    col: &CollectionName,
    name: &str,
    by: Option<IndexBy>,
) -> Result<CommandResult> {
    let Some(collection) = stage.core.catalog.collection(db.as_str(), col.as_str()) else { return Ok(UNCHANGED) };
    let indexes = stage.core.catalog.indexes(collection);
    let called = |by: IndexBy| -> Vec<_> {
        let is_called = |index: &&Arc<Index>| match by {
            IndexBy::Name => index.definition.name == name,
            IndexBy::Field => index.definition.field() == name,
        };
        indexes.iter().filter(is_called).cloned().collect()
    };
    let mut named = called(by.unwrap_or(IndexBy::Name));
    if by.is_none() && named.is_empty() {
        named = called(IndexBy::Field);
    }
    for index in &named {
        if index.definition.is_built_in() {
            return Err(Error::conflict("the _id index is built in and cannot be dropped").into());
        }
        if index.definition.special.is_none() {
            rules::check_drop(stage, db.as_str(), col.as_str(), Some(&index.definition.field()))?;
        }
        drop_index(stage, index)?;
        schema_events::index(stage, db, col, "dropIndexes", &index.definition);
    }
    Ok(CommandResult::Done { changed: !named.is_empty() })
}

pub(super) fn drop_all(stage: &mut Stage<'_>, collection: CollectionId) -> Result<()> {
    for index in stage.core.catalog.indexes(collection).iter() {
        drop_index(stage, index)?;
    }
    Ok(())
}

pub(super) fn drop_index(stage: &mut Stage<'_>, index: &Index) -> Result<()> {
    forget_entries(stage, index);
    Arc::make_mut(&mut stage.core.catalog).remove_index(index.collection, index.id);
    stage.remove(system::CATALOG, &id_text(index.id.0))?;
    Ok(())
}

/// Hands the entries of an index to the reclaimer.
pub(super) fn forget_entries(stage: &mut Stage<'_>, index: &Index) {
    for id in std::iter::once(index.id).chain(index.due) {
        stage.note_garbage(&Note::Index { index: id });
        stage.set_stats(id, Stats::default());
    }
}

pub(super) fn set(stage: &mut Stage<'_>, index: Index) -> Result<()> {
    save_doc(stage, index.id.0, &index.to_doc())?;
    Arc::make_mut(&mut stage.core.catalog).set_index(index);
    Ok(())
}

/// The bytes of entries that one command may add or remove. Arrays and multiple indexes multiply the size of its input.
const MAX_ENTRY_BYTES_PER_COMMAND: usize = 256 << 20;
/// The estimated memory of an entry in addition to its key and id.
pub(super) const ENTRY_OVERHEAD: usize = 144;
/// The same for a [`Claim`].
const CLAIM_OVERHEAD: usize = 96;

/// The keys that a command has added to unique indexes. They are checked after its last write, so documents can swap
/// keys.
#[derive(Default)]
pub(super) struct UniqueClaims {
    all: Vec<Claim>,
    /// The bytes of the entries that the command has added or removed so far.
    pub entry_bytes: usize,
}

struct Claim {
    index: Arc<Index>,
    key: Vec<u8>,
    position: Option<InsertPosition>,
    id: String,
    /// The position of the write in its command.
    write: usize,
}

/// The document to which index entries belong.
#[derive(Clone, Copy)]
pub(super) struct Owner<'a> {
    pub id: &'a str,
    /// See [`Stage::insert_position`].
    pub position: Option<InsertPosition>,
}

/// Updates all indexes for a document that changes from `old` to `new`. `write` is the position of the write in its
/// command.
pub(super) fn update_entries(
    stage: &mut Stage<'_>,
    collection: CollectionId,
    owner: Owner<'_>,
    (old, new): (Option<&[u8]>, Option<&[u8]>),
    write: usize,
    claims: &mut UniqueClaims,
) -> Result<()> {
    // Checked before this document's removals are counted, so that a single document can always be deleted.
    claims.check_bytes(stage)?;
    if old.is_some() != new.is_some() {
        update_order(stage, collection, owner, new.is_some())?;
    }

    let indexes = stage.core.catalog.indexes(collection);
    if indexes.is_empty() {
        return Ok(());
    }

    // The work limit takes precedence over the error of any index.
    let versions = [old, new].map(|version| version.map(|document| (document, Shape::of(document))));
    let kept = indexes.iter().filter(|index| index.is_maintained());
    let changes = kept.clone().map(|index| charge_update(stage, index, versions)).collect::<Result<Vec<_>>>()?;

    for (index, may_change) in kept.zip(changes) {
        if may_change {
            update_keys(stage, index, owner, [old, new], write, claims)?;
        }
        if let Some(due) = index.due {
            update_expiry_entry(stage, (&index.definition, due), owner.id, (old, new))?;
        }
    }
    Ok(())
}

/// Adds a document to the insertion order of its collection, or removes it.
pub(super) fn update_order(
    stage: &mut Stage<'_>,
    collection: CollectionId,
    owner: Owner<'_>,
    is_insert: bool,
) -> Result<()> {
    let Some(position) = owner.position else { return Ok(()) };
    let Some(order) = stage.core.catalog.insertion_order(collection) else { return Ok(()) };

    stage.budget.charge(ENTRY_STEPS)?;
    if is_insert {
        stage.enter_first(order, &position.to_bytes(), owner.id);
    } else {
        stage.leave(order, &position.to_bytes(), owner.id)?;
    }
    Ok(())
}

/// Charges for updating one index from the old to the new version of a document. Returns whether its keys may change.
fn charge_update(stage: &Stage<'_>, index: &Index, versions: [Option<(&[u8], Shape)>; 2]) -> Result<bool> {
    let definition = &index.definition;
    // The comparison has a separate budget, so that a changed index costs the same at every level.
    let mut unchanged_steps = None;
    // An index that is being built may not have checked the old version.
    if let [Some((old, old_shape)), Some((new, new_shape))] = versions
        && index.is_ready()
    {
        let comparison = StepBudget::new(stage.budget.available());
        let is_unchanged = definition.charge_comparison(&comparison, old, old_shape).is_ok()
            && definition.charge_comparison(&comparison, new, new_shape).is_ok()
            && definition.has_same_inputs(old, new);
        unchanged_steps = is_unchanged.then(|| comparison.used());
    }

    match unchanged_steps {
        // A TTL index still computes the expiry time.
        Some(steps) if stage.core.has(replay::UNCHANGED_INDEXES) && index.due.is_none() => {
            stage.budget.charge(steps)?;
        }
        _ => {
            for (document, shape) in versions.into_iter().flatten() {
                definition.charge(&stage.budget, document, shape)?;
            }
        }
    }
    Ok(unchanged_steps.is_none())
}

/// Replaces the entries of the old version of a document in one index with those of the new version.
fn update_keys(
    stage: &mut Stage<'_>,
    index: &Arc<Index>,
    owner: Owner<'_>,
    versions: [Option<&[u8]>; 2],
    write: usize,
    claims: &mut UniqueClaims,
) -> Result<()> {
    let Owner { id, position } = owner;
    let [before, after] = keys_to_compare(stage, index, owner, versions)?;

    for key in difference(&before, &after) {
        claims.add_entry(stage, key, id);
        stage.check_memory()?;
        stage.budget.charge(ENTRY_STEPS)?;
        stage.leave(index.id, &stored_key(key, position), id)?;
    }

    for key in difference(&after, &before) {
        claims.add_entry(stage, key, id);
        claims.check_bytes(stage)?;
        stage.budget.charge(ENTRY_STEPS)?;
        stage.enter(index.id, &stored_key(key, position), id)?;
        // A backup has the duplicates that a prepared index tolerated.
        if index.definition.unique || (index.definition.prepares_unique && !stage.is_restore) {
            stage.memory.add(CLAIM_OVERHEAD + key.len() + id.len());
            claims.all.push(Claim { index: Arc::clone(index), key: key.clone(), position, id: id.to_owned(), write });
        }
    }
    Ok(())
}

/// The sorted keys of both versions of a document, possibly without some that both have. Records the new version.
fn keys_to_compare(
    stage: &mut Stage<'_>,
    index: &Index,
    owner: Owner<'_>,
    versions: [Option<&[u8]>; 2],
) -> Result<[Vec<Vec<u8>>; 2]> {
    let level = stage.core.feature_level;
    if let [Some(old), Some(new)] = versions
        && let Some(contents) = index.contents.filter(|_| index.is_ready())
        && let Some(appended) = index.definition.appended_keys(old, new, contents, &index.multikey, level)
    {
        let mut existing = Vec::new();
        for key in &appended {
            if has_live_entry(stage, index, key, owner)? {
                existing.push(key.clone());
            }
        }
        return Ok([existing, appended]);
    }

    let [old, new] = versions;
    let keys = |document: Option<&[u8]>| document.map_or(Ok(Vec::new()), |body| index.definition.keys_at(body, level));
    // A document that cannot be indexed has no entries.
    let before = keys(old).unwrap_or_default();
    let after = keys(new)?;
    new.map_or(Ok(()), |document| record_document(stage, index, document, after.len()))?;
    Ok([before, after])
}

/// Moves the expiry entry of a document. The old entry may have been written before [`replay::DATES`], so it is looked
/// for under both rules.
pub(super) fn update_expiry_entry(
    stage: &mut Stage<'_>,
    (definition, due): (&IndexDefinition, CollectionId),
    id: &str,
    (old, new): (Option<&[u8]>, Option<&[u8]>),
) -> Result<()> {
    let level = stage.core.feature_level;
    let key = |document: Option<&[u8]>, level| Some(definition.due_ms(document?, level)?.to_be_bytes());
    let mut before = vec![key(old, level)];
    if replay::DATES.is_on(level) {
        before.push(key(old, replay::DATES.before()));
        before.dedup();
    }
    let after = key(new, level);
    for stale in before.iter().filter(|key| **key != after).flatten() {
        stage.leave(due, stale, id)?;
    }
    if let Some(key) = after.filter(|_| before != [after]) {
        stage.enter(due, &key, id)?;
    }
    Ok(())
}

/// Corrects an overdue entry that was written before [`replay::DATES`] for a number that no longer counts as a date.
/// Returns the size of the document if it stays.
pub(super) fn correct_legacy_expiry(
    stage: &mut Stage<'_>,
    collection: CollectionId,
    due: CollectionId,
    id: &str,
    cutoff_ms: u64,
) -> Result<Option<usize>> {
    let level = stage.core.feature_level;
    if !replay::DATES.is_on(level) {
        return Ok(None);
    }
    let index = stage.core.catalog.indexes(collection).iter().find(|index| index.due == Some(due)).cloned();
    let (Some(index), Some(document)) = (index, stage.live(collection, id)?) else { return Ok(None) };
    let body = document.body().map_or(&[][..], |body| body);
    if index.definition.due_ms(body, level).is_some_and(|due_ms| due_ms <= cutoff_ms) {
        return Ok(None);
    }
    update_expiry_entry(stage, (&index.definition, due), id, (Some(body), Some(body)))?;
    Ok(Some(body.len()))
}

/// Records what the planner must know about a document that has `keys` keys in an index.
fn record_document(stage: &mut Stage<'_>, index: &Index, document: &[u8], keys: usize) -> Result<()> {
    let Some(known) = stage.core.catalog.index(index.collection, index.id) else { return Ok(()) };
    let mut multikey = known.multikey.clone();
    multikey.record(&known.definition, document, keys, stage.core.feature_level, stage.rev);

    let document = known.definition.model.value(document);
    let contents = known.contents.map(|contents| contents.with(&known.definition.keys, document));
    if multikey == known.multikey && contents == known.contents {
        return Ok(());
    }
    let changed = Index { multikey, contents, ..Index::clone(known) };
    set(stage, changed)
}

impl UniqueClaims {
    fn add_entry(&mut self, stage: &mut Stage<'_>, key: &[u8], id: &str) {
        let bytes = ENTRY_OVERHEAD + key.len() + id.len();
        self.entry_bytes += bytes;
        stage.memory.add(bytes);
    }

    fn check_bytes(&self, stage: &Stage<'_>) -> Result<()> {
        stage.check_memory()?;
        if self.entry_bytes <= MAX_ENTRY_BYTES_PER_COMMAND || !stage.core.has(replay::FAN_OUT) {
            return Ok(());
        }
        let message = format!(
            "these writes change more than {} MiB of index entries: send fewer at once, or index fewer elements of arrays",
            MAX_ENTRY_BYTES_PER_COMMAND >> 20
        );
        Err(Error::too_large(message).into())
    }

    /// Rejects the command if two documents share a unique key. If the index is still being built, the build fails
    /// instead.
    ///
    /// An index build that fails here stores its ids as `id_model` shows them. That is the model of the database for
    /// `modify`, and `json` for every other command; changing it requires a feature level.
    pub fn check(self, stage: &mut Stage<'_>, is_batch: bool, id_model: ValueModel) -> Result<()> {
        for Claim { index, key, position, id, write } in self.all {
            let Some(now) = stage.core.catalog.index(index.collection, index.id).cloned() else { continue };
            if !now.is_maintained() || !has_live_entry(stage, &now, &key, Owner { id: &id, position })? {
                continue;
            }
            let Some(other) = stage.other_holder(index.id, &key, &id)? else { continue };
            if !now.is_ready() {
                fail(stage, &now, vec![other, id], id_model)?;
                continue;
            }
            let body = stage.live(index.collection, &id)?.and_then(Envelope::into_body);
            let reports_key = index.definition.model.is_bson() || stage.core.feature_level >= feature::DUPLICATE_KEYS;
            let body = body.filter(|_| reports_key);
            let key = (stage.core.has(replay::DUPLICATE_ELEMENTS)).then_some(&key[..]);
            let error = unique_violation(&index.definition, &id, &other, body.as_deref(), key);
            return Err(if is_batch { error.with_operation(write as u64) } else { error }.into());
        }
        Ok(())
    }
}

/// Whether the document still has this index key. A later write of the same command may have changed it.
fn has_live_entry(stage: &Stage<'_>, index: &Index, key: &[u8], owner: Owner<'_>) -> Result<bool> {
    let entry = keys::entry(index.id, &stored_key(key, owner.position), owner.id);
    let lives = stage.get(&entry)?.map(|bytes| EntrySpans::decode(&bytes)).transpose()?;
    Ok(lives.is_some_and(|lives| lives.is_alive()))
}

pub(super) fn fail(stage: &mut Stage<'_>, index: &Index, ids: Vec<String>, model: ValueModel) -> Result<()> {
    let named: Vec<String> = ids.iter().map(|id| quote_for_model(id, model)).collect();
    let why = format!("documents have the same {}: {}", index.definition.field(), named.join(", "));
    let ids = ids.iter().map(|id| for_client(id, None, model).into_owned()).collect();
    forget_entries(stage, index);
    set(stage, Index { state: IndexState::Failed { why, ids }, ..index.clone() })
}
