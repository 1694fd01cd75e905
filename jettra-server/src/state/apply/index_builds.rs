//! Builds indexes over existing documents, in bounded steps.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;

use super::indexes::{
    BACKGROUND_STEPS, CHANGED, ENTRY_OVERHEAD, UNCHANGED, fail, forget_entries, set, update_expiry_entry,
};
use crate::document::extended::id::for_client;
use crate::document::names::shown_in;
use crate::document::steps::{MAX_STEPS, Shape, StepBudget};
use crate::feature;
use crate::state::model::{Answer, AnswerOrHalt, Envelope, Halt, Index, IndexState, stored_key};
use crate::state::stage::Stage;
use crate::storage::ChunkLimit;
use crate::storage::keys::{self, CollectionId};

type Result<T> = std::result::Result<T, AnswerOrHalt>;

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
) -> Result<Answer> {
    let limit = ChunkLimit { pairs: max_documents.clamp(1, STEP.pairs as u64) as usize, ..STEP };

    // Special indexes are much slower to build, and would hold up the others.
    let position = |index: &Arc<Index>| Some(progress(index).filter(|_| index.definition.special.is_none())?.1);
    let own = stage.core.catalog.index(collection, id).and_then(position);
    let Some(own) = own.filter(|_| stage.core.feature_level >= feature::SHARED_BUILDS) else {
        return step_alone(stage, collection, id, limit);
    };
    let is_near = |index: &&Arc<Index>| position(index).is_some_and(|other| other.abs_diff(own) <= MAX_SHARED_LAG);
    let mut builds: Vec<_> = stage.core.catalog.indexes(collection).iter().filter(is_near).cloned().collect();
    builds.sort_by_key(|index| index.id);
    step(stage, collection, &builds, limit)
}

/// Advances one build, if it is still in progress.
pub(super) fn build_alone(stage: &mut Stage<'_>, collection: CollectionId, id: CollectionId) -> Result<Answer> {
    step_alone(stage, collection, id, STEP)
}

fn step_alone(stage: &mut Stage<'_>, collection: CollectionId, id: CollectionId, limit: ChunkLimit) -> Result<Answer> {
    let Some(index) = stage.core.catalog.index(collection, id).cloned() else { return Ok(UNCHANGED) };
    match index.backfill.as_ref().zip(index.due) {
        Some((after, due)) => backfill(stage, &index, after, due, limit),
        None => step(stage, collection, &[index], limit),
    }
}

/// Reads the next documents of the build that is furthest behind, and gives each build those that it has not passed. The
/// builds divide the limits of one step among them.
fn step(stage: &mut Stage<'_>, collection: CollectionId, builds: &[Arc<Index>], limit: ChunkLimit) -> Result<Answer> {
    let Some((from, _)) = builds.iter().filter_map(|index| progress(index)).min() else { return Ok(UNCHANGED) };
    let limit = ChunkLimit { pairs: (limit.pairs / builds.len()).max(1), bytes: limit.bytes / builds.len() };
    let (documents, last) = next_documents(stage, collection, from, limit)?;
    for index in builds {
        add_documents(stage, index, &documents, last.clone(), builds.len())?;
    }
    Ok(CHANGED)
}

/// Advances one of the `builds` of a step over `documents`. The step ends at `last`, or with the collection.
fn add_documents(
    stage: &mut Stage<'_>,
    index: &Index,
    documents: &[Document],
    mut last: Option<String>,
    builds: usize,
) -> Result<()> {
    let is_behind = |(after, _): &(&str, u64)| last.as_deref().is_none_or(|last| *after < last);
    let Some((after, looked_at)) = progress(index).filter(is_behind) else { return Ok(()) };
    let mut documents = &documents[documents.partition_point(|(id, _)| id.as_str() <= after)..];
    let model = index.definition.model;
    if stage.core.feature_level >= feature::APPLY_BUDGET {
        match affordable(stage, index, documents, BACKGROUND_STEPS / builds as u64) {
            Ok(count) if count == documents.len() => {}
            Ok(count) => {
                documents = &documents[..count];
                last = documents.last().map(|(id, _)| id.clone());
            }
            Err(id) => {
                let why = format!("indexing document {} exceeds the work limit of one write", shown_in(&id, model));
                return fail_at(stage, index, why, &id);
            }
        }
    }
    let mut clashes: Vec<String> = Vec::new();
    let mut indexed = 0;
    let mut entry_bytes = 0;
    let mut contents = index.contents;
    let mut multikey = index.multikey.clone();
    for (id, envelope) in documents {
        indexed += 1;
        let Some(body) = envelope.body() else { continue };
        let keys = match index.definition.keys_at(body, stage.core.feature_level) {
            Ok(keys) => keys,
            Err(error) => {
                let why = format!("document {} cannot be in it: {}", shown_in(id, model), error.message());
                return fail_at(stage, index, why, id);
            }
        };
        multikey.record(&index.definition, body, keys.len(), stage.core.feature_level, stage.rev);
        contents = contents.map(|contents| contents.with(&index.definition.keys, model.value(body)));
        // A document that was written since the index was created may have its entries already.
        let is_new = envelope.rev < index.made_at();
        let position = stage.insert_position(index.collection, Some(envelope));
        for key in &keys {
            if is_new {
                stage.enter_first(index.id, &stored_key(key, position), id);
            } else {
                stage.enter(index.id, &stored_key(key, position), id)?;
            }
            if index.definition.unique
                && clashes.len() < MAX_REPORTED_IDS
                && let Some(other) = stage.other_holder_in_build(index.id, key, position, id)?
            {
                clashes
                    .extend([other, id.to_owned()].into_iter().filter(|id| !clashes.contains(id)).collect::<Vec<_>>());
            }
        }
        if let Some((due, moment)) = index.due.zip(index.definition.due_ms(body, stage.core.feature_level)) {
            stage.enter(due, &moment.to_be_bytes(), id)?;
        }
        entry_bytes += keys.iter().map(|key| ENTRY_OVERHEAD + key.len() + id.len()).sum::<usize>();
        if entry_bytes >= BUILD_ENTRY_BYTES / builds && stage.core.feature_level >= feature::SIZE_LIMITS {
            last = Some(id.clone());
            break;
        }
    }
    clashes.truncate(MAX_REPORTED_IDS);
    if !clashes.is_empty() {
        return fail(stage, index, clashes, model);
    }
    let state = match last {
        Some(after) => IndexState::Building { after, looked_at: looked_at + indexed },
        None => IndexState::Ready,
    };
    set(stage, Index { state, multikey, contents, ..index.clone() })
}

/// Ends a build at a document that the index cannot hold.
fn fail_at(stage: &mut Stage<'_>, index: &Index, why: String, id: &str) -> Result<()> {
    let is_for_client = stage.core.feature_level >= feature::FAILED_INDEX_IDS;
    let id = if is_for_client { for_client(id, None, index.definition.model).into_owned() } else { id.to_owned() };
    forget_entries(stage, index);
    set(stage, Index { state: IndexState::Failed { why, ids: vec![id] }, ..index.clone() })
}

/// Gives the documents after an id their expiry entries.
fn backfill(stage: &mut Stage<'_>, index: &Index, after: &str, due: CollectionId, limit: ChunkLimit) -> Result<Answer> {
    let (mut documents, mut last) = next_documents(stage, index.collection, after, limit)?;
    let count = affordable(stage, index, &documents, BACKGROUND_STEPS).unwrap_or(1);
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
    max_steps: u64,
) -> std::result::Result<usize, String> {
    let share = MAX_STEPS / stage.core.catalog.indexes(index.collection).len().max(1) as u64;
    let (mut steps, may_estimate) = (0, stage.core.feature_level >= feature::ESTIMATED_BUILDS);
    for (n, (id, envelope)) in documents.iter().enumerate() {
        let body = envelope.body().map_or(&[][..], |body| body);
        if may_estimate && let Some(estimate) = index.definition.estimate_steps(body) {
            steps += estimate;
        } else {
            let budget = StepBudget::new(share);
            index.definition.charge(&budget, body, Shape::of(body)).map_err(|_| id.clone())?;
            steps += budget.used();
        }
        if steps >= max_steps {
            return Ok(n + 1);
        }
    }
    Ok(documents.len())
}

type Document = (String, Envelope);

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
