//! Builds indexes over existing documents, in bounded steps.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;

use super::index_bulk::{self, Document, Part, Task};
use super::indexes::{
    BACKGROUND_STEPS, CHANGED, ENTRY_OVERHEAD, UNCHANGED, fail, forget_entries, set, update_expiry_entry,
};
use crate::document::budget::steps::{MAX_STEPS, Shape, StepBudget};
use crate::document::extended::id::for_client;
use crate::document::names::quote_for_model;
use crate::replay;
use crate::state::model::{ApplyError, CommandResult, Envelope, Halt, Index, IndexState, stored_key};
use crate::state::stage::Stage;
use crate::storage::ChunkLimit;
use crate::storage::keys::{self, CollectionId};

type Result<T> = std::result::Result<T, ApplyError>;

/// The size of one build step, during which other writes wait.
const STEP: ChunkLimit = ChunkLimit { pairs: 4_000, bytes: 2 << 20 };
/// The least that a build step reads at a time.
const MIN_CHUNK: ChunkLimit = ChunkLimit { pairs: 128, bytes: 32 << 10 };
/// Bytes of entries after which a build step takes no further document: arrays multiply them.
const BUILD_ENTRY_BYTES: usize = 32 << 20;
/// The conflicting documents that a failed index reports.
const MAX_REPORTED_IDS: usize = 10;
/// A build waits for another that is at most this many documents behind, so that both read the rest only once.
const MAX_SHARED_LAG: u64 = 32_000;

/// The last id that a build has passed, and its number of documents so far.
fn progress(index: &Index) -> Option<(&str, u64)> {
    match &index.state {
        IndexState::Building { after, looked_at } if index.backfill.is_none() => Some((after, *looked_at)),
        _ => None,
    }
}

/// `build_index`: advances a build together with the collection's other builds at about the same position.
pub(super) fn build(
    stage: &mut Stage<'_>,
    collection: CollectionId,
    id: CollectionId,
    max_documents: u64,
) -> Result<CommandResult> {
    let limit = ChunkLimit { pairs: max_documents.clamp(1, STEP.pairs as u64) as usize, ..STEP };

    // Special indexes are much slower to build, and would hold up the others.
    let position = |index: &Arc<Index>| Some(progress(index).filter(|_| index.definition.special.is_none())?.1);
    let own = stage.core.catalog.index(collection, id).and_then(position);
    let Some(own) = own.filter(|_| stage.core.has(replay::SHARED_BUILDS)) else {
        return step_alone(stage, collection, id, limit);
    };
    let is_near = |index: &&Arc<Index>| position(index).is_some_and(|other| other.abs_diff(own) <= MAX_SHARED_LAG);
    let mut builds: Vec<_> = stage.core.catalog.indexes(collection).iter().filter(is_near).cloned().collect();
    builds.sort_by_key(|index| index.id);
    step(stage, collection, &builds, limit)
}

/// Advances one build, if it is still in progress.
pub(super) fn build_alone(stage: &mut Stage<'_>, collection: CollectionId, id: CollectionId) -> Result<CommandResult> {
    step_alone(stage, collection, id, STEP)
}

fn step_alone(
    stage: &mut Stage<'_>,
    collection: CollectionId,
    id: CollectionId,
    limit: ChunkLimit,
) -> Result<CommandResult> {
    let Some(index) = stage.core.catalog.index(collection, id).cloned() else { return Ok(UNCHANGED) };
    match index.backfill.as_ref().zip(index.due) {
        Some((after, due)) => backfill(stage, &index, after, due, limit),
        None => step(stage, collection, &[index], limit),
    }
}

/// Reads the next documents of the build that is furthest behind, and gives each build those that it has not passed. The
/// builds divide the limits of one step among them.
fn step(
    stage: &mut Stage<'_>,
    collection: CollectionId,
    builds: &[Arc<Index>],
    limit: ChunkLimit,
) -> Result<CommandResult> {
    let Some((from, _)) = builds.iter().filter_map(|index| progress(index)).min() else { return Ok(UNCHANGED) };
    let limit = ChunkLimit { pairs: (limit.pairs / builds.len()).max(1), bytes: limit.bytes / builds.len() };
    let (documents, last) = next_documents(stage, collection, from, limit)?;
    let bounds = shape_bounds(&documents);
    let batch = StepInput { documents: &documents, bounds: &bounds, last: last.as_deref(), builds: builds.len() };
    let shares: Vec<_> = builds.iter().filter_map(|index| batch.share_of(stage, index)).collect();

    let max_bytes = BUILD_ENTRY_BYTES / builds.len();
    let tasks: Vec<_> = shares.iter().map(|share| Task::new(stage, share.index, share.documents, max_bytes)).collect();
    let computed = index_bulk::compute(stage, &tasks);
    for (share, parts) in shares.iter().zip(computed) {
        add_documents(stage, share, &parts, max_bytes)?;
    }
    Ok(CHANGED)
}

/// The documents that a step has read for its builds.
struct StepInput<'a> {
    documents: &'a [Document],
    /// The [`Shape::bound`] of each document.
    bounds: &'a [Shape],
    /// The id at which the step ends; `None` at the end of the collection.
    last: Option<&'a str>,
    builds: usize,
}

/// The part of a step that one build takes.
struct Share<'a> {
    index: &'a Index,
    documents: &'a [Document],
    last: Option<&'a str>,
    /// The number of documents before these.
    looked_at: u64,
    /// The id of a document that is too expensive to index.
    unaffordable: Option<String>,
}

impl<'a> StepInput<'a> {
    /// `None` if the build has passed the whole step.
    fn share_of(&self, stage: &Stage<'_>, index: &'a Index) -> Option<Share<'a>> {
        let (after, looked_at) = progress(index).filter(|(after, _)| self.last.is_none_or(|last| *after < last))?;
        let passed = self.documents.partition_point(|(id, _)| id.as_str() <= after);
        let documents = &self.documents[passed..];
        let share = Share { index, documents, last: self.last, looked_at, unaffordable: None };
        if !stage.core.has(replay::APPLY_BUDGET) {
            return Some(share);
        }

        Some(match affordable(stage, index, documents, &self.bounds[passed..], BACKGROUND_STEPS / self.builds as u64) {
            Ok(count) if count == documents.len() => share,
            Ok(count) => Share { documents: &documents[..count], last: Some(&documents[count - 1].0), ..share },
            Err(id) => Share { documents: &[], unaffordable: Some(id), ..share },
        })
    }
}

/// Advances one build over its share, or until its entries reach `max_bytes`. `parts` cover the first documents.
fn add_documents(stage: &mut Stage<'_>, share: &Share<'_>, parts: &[Part<'_>], max_bytes: usize) -> Result<()> {
    let definition = &share.index.definition;
    let model = definition.model;
    let level = stage.core.feature_level;
    if let Some(id) = &share.unaffordable {
        let why = format!("indexing document {} exceeds the work limit of one write", quote_for_model(id, model));
        return fail_at(stage, share.index, why, id);
    }

    let mut index = share.index.clone();
    let mut done = index_bulk::add(stage, &mut index, parts)?;
    let mut last = share.last;
    let mut clashes = Vec::new();
    for (id, envelope) in &share.documents[done.documents..] {
        done.documents += 1;
        let Some(body) = envelope.body() else { continue };
        let keys = match definition.keys_at(body, level) {
            Ok(keys) => keys,
            Err(error) => {
                let why = format!("document {} cannot be in it: {}", quote_for_model(id, model), error.message());
                return fail_at(stage, share.index, why, id);
            }
        };

        index.multikey.record(definition, body, keys.len(), level, stage.rev);
        index.contents = index.contents.map(|contents| contents.with(&definition.keys, model.value(body)));
        add_entries(stage, &index, id, envelope, &keys, &mut clashes)?;
        if let Some((due, moment)) = index.due.zip(definition.due_ms(body, level)) {
            stage.enter(due, &moment.to_be_bytes(), id)?;
        }

        done.entry_bytes += keys.iter().map(|key| ENTRY_OVERHEAD + key.len() + id.len()).sum::<usize>();
        if done.entry_bytes >= max_bytes && replay::SIZE_LIMITS.is_on(level) {
            last = Some(id);
            break;
        }
    }

    clashes.truncate(MAX_REPORTED_IDS);
    if !clashes.is_empty() {
        return fail(stage, share.index, clashes, model);
    }
    let looked_at = share.looked_at + done.documents as u64;
    index.state = last.map_or(IndexState::Ready, |after| IndexState::Building { after: after.to_owned(), looked_at });
    set(stage, index)
}

/// Adds the entries of one document, and collects the ids of documents that share a unique key.
fn add_entries(
    stage: &mut Stage<'_>,
    index: &Index,
    id: &str,
    envelope: &Envelope,
    keys: &[Vec<u8>],
    clashes: &mut Vec<String>,
) -> Result<()> {
    let position = stage.insert_position(index.collection, Some(envelope));
    for key in keys {
        // A document that was written since the index was created may have its entries already.
        if envelope.rev < index.created_revision() {
            stage.enter_first(index.id, &stored_key(key, position), id);
        } else {
            stage.enter(index.id, &stored_key(key, position), id)?;
        }

        if index.definition.unique
            && clashes.len() < MAX_REPORTED_IDS
            && let Some(other) = stage.other_holder(index.id, key, id)?
        {
            for id in [other, id.to_owned()] {
                if !clashes.contains(&id) {
                    clashes.push(id);
                }
            }
        }
    }
    Ok(())
}

fn shape_bounds(documents: &[Document]) -> Vec<Shape> {
    documents.iter().map(|(_, envelope)| Shape::bound(envelope.body().map_or(&[][..], |body| body))).collect()
}

/// Ends a build at a document that the index cannot hold.
fn fail_at(stage: &mut Stage<'_>, index: &Index, why: String, id: &str) -> Result<()> {
    let is_for_client = stage.core.has(replay::FAILED_INDEX_IDS);
    let id = if is_for_client { for_client(id, None, index.definition.model).into_owned() } else { id.to_owned() };
    forget_entries(stage, index);
    set(stage, Index { state: IndexState::Failed { why, ids: vec![id] }, ..index.clone() })
}

/// Gives the documents after an id their expiry entries.
fn backfill(
    stage: &mut Stage<'_>,
    index: &Index,
    after: &str,
    due: CollectionId,
    limit: ChunkLimit,
) -> Result<CommandResult> {
    let (mut documents, mut last) = next_documents(stage, index.collection, after, limit)?;
    let count = affordable(stage, index, &documents, &shape_bounds(&documents), BACKGROUND_STEPS).unwrap_or(1);
    if count < documents.len() {
        documents.truncate(count);
        last = documents.last().map(|(id, _)| id.clone());
    }
    for (id, envelope) in &documents {
        update_expiry_entry(stage, (&index.definition, due), id, (None, envelope.body().map(|body| &body[..])))?;
    }
    set(stage, Index { backfill: last, ..index.clone() })?;
    Ok(CHANGED)
}

/// How many of `documents` one build step takes, at least one; or the id of one that is too expensive to index.
///
/// An index gets only its share of the limit, because a later write of the document pays for all indexes together.
fn affordable(
    stage: &Stage<'_>,
    index: &Index,
    documents: &[Document],
    bounds: &[Shape],
    max_steps: u64,
) -> std::result::Result<usize, String> {
    let share = MAX_STEPS / stage.core.catalog.indexes(index.collection).len().max(1) as u64;
    let (mut steps, may_estimate) = (0, stage.core.has(replay::ESTIMATED_BUILDS));
    for (n, (id, envelope)) in documents.iter().enumerate() {
        let body = envelope.body().map_or(&[][..], |body| body);
        if may_estimate && let Some(estimate) = index.definition.estimate_steps(bounds[n]) {
            steps += estimate;
        } else {
            let budget = StepBudget::new(share).with_level(stage.core.feature_level);
            index.definition.charge(&budget, body, Shape::of(body)).map_err(|_| id.clone())?;
            steps += budget.used();
        }
        if steps >= max_steps {
            return Ok(n + 1);
        }
    }
    Ok(documents.len())
}

/// The documents after an id for one build step, and the id after which to continue; `None` at the end.
///
/// Replicas batch entries and reclaim tombstones differently, so neither may affect the end of a step.
fn next_documents(
    stage: &Stage<'_>,
    collection: CollectionId,
    after: &str,
    limit: ChunkLimit,
) -> Result<(Vec<Document>, Option<String>)> {
    let mut from = match after {
        "" => Bound::Included(keys::current_prefix(collection)),
        after => Bound::Excluded(keys::current(collection, after)),
    };
    let (mut documents, mut passed, mut bytes) = (Vec::new(), 0, 0);
    loop {
        // A chunk counts keys and envelopes too, so the first one usually ends a little short of the step.
        let rest = ChunkLimit {
            pairs: (limit.pairs - passed).max(MIN_CHUNK.pairs),
            bytes: (limit.bytes - bytes).max(MIN_CHUNK.bytes),
        };
        let chunk = stage.chunk(from, &keys::current_end(collection), rest)?;
        let Some((last, _)) = chunk.last() else { return Ok((documents, None)) };
        from = Bound::Excluded(last.clone());
        for (key, value) in chunk {
            let id = keys::current_id(&key).ok_or_else(|| Halt::damage("a document key is invalid"))?.to_owned();
            let envelope = Envelope::decode_owned(value)?;
            if envelope.is_expired(stage.now_ms()) || (envelope.body().is_none() && stage.meta.window.is_some()) {
                continue;
            }
            passed += 1;
            bytes += envelope.body().map_or(0, Bytes::len);
            let end = (passed == limit.pairs || bytes >= limit.bytes).then(|| id.clone());
            if envelope.body().is_some() {
                documents.push((id, envelope));
            }
            if end.is_some() {
                return Ok((documents, end));
            }
        }
    }
}
