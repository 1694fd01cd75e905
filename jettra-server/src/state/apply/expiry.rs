//! Deletes the documents that a TTL index has expired.

use std::ops::Bound;

use super::documents::delete;
use super::indexes::{BACKGROUND_STEPS, UniqueClaims, correct_legacy_expiry};
use crate::document::budget::steps::StepBudget;
use crate::replay;
use crate::state::model::{ApplyError, CommandResult, EntrySpans, ExpiryIndex, Halt};
use crate::state::stage::{Stage, expiry_key};
use crate::storage::ChunkLimit;
use crate::storage::keys::{self, CollectionId};

/// The maximum number of documents that one command deletes.
const MAX_DOCUMENTS: u64 = 1_000;
/// A command stops after deleting this many bytes.
const MAX_BYTES: usize = 16 << 20;

/// `expire`: deletes documents that have expired by its cutoff, in each index the earliest first.
pub(super) fn expire(stage: &mut Stage<'_>, max_documents: u64) -> Result<CommandResult, ApplyError> {
    let max_documents = max_documents.clamp(1, MAX_DOCUMENTS) as usize;
    let (mut deleted, mut bytes) = (0, 0);
    // A rejection would stop expiry for good, so the steps only decide how many documents this command takes.
    stage.budget = StepBudget::new(u64::MAX);
    let is_fair = stage.core.has(replay::DELETES);
    // Rotate, so that an index with a permanent backlog does not starve the others.
    let rotation = if is_fair { stage.rev } else { 0 };
    let now_ms = cutoff_ms(stage);

    let mut visited = Vec::new();
    for ExpiryIndex { id: due, db, col, collection } in stage.expiry_cursors.due(&stage.core, now_ms, rotation) {
        if deleted >= max_documents || bytes >= MAX_BYTES {
            break;
        }

        let mut reached = stage.expiry_cursors.search_range(due, now_ms).start;
        let end = expiry_key(due, now_ms + 1);
        let mut from = Bound::Included(reached.clone());
        while deleted < max_documents && bytes < MAX_BYTES {
            let chunk = stage.chunk(from, &end, ChunkLimit { pairs: max_documents, bytes: 1 << 20 })?;
            let Some((last, _)) = chunk.last() else { break };
            from = Bound::Excluded(last.clone());
            for (place, value) in &chunk {
                let lives = EntrySpans::decode(value)?;
                reached.clone_from(place);
                // Dead entries exist only on replicas with pins, so they must not count.
                if !lives.is_alive() {
                    continue;
                }
                let id = keys::entry_id(place, lives.id_length);
                let id = id.ok_or_else(|| Halt::damage("the id of an index entry is invalid"))?;
                stage.expiry_cursors.record_expiry(due, now_ms);
                let mut claims = UniqueClaims::default();
                // A corrected entry counts as a deletion, so that the work of one command stays limited.
                let size = match correct_legacy_expiry(stage, collection, due, id, now_ms)? {
                    Some(size) => Some(size),
                    None => delete(stage, (db.as_str(), col.as_str(), collection), id, true, &mut claims)?,
                };
                bytes += if stage.core.has(replay::FAN_OUT) { claims.entry_bytes } else { 0 };
                deleted += usize::from(size.is_some());
                bytes += size.filter(|_| is_fair).unwrap_or(0);
                if stage.core.has(replay::APPLY_BUDGET) && stage.budget.used() >= BACKGROUND_STEPS {
                    bytes = MAX_BYTES;
                }
                if deleted == max_documents || bytes >= MAX_BYTES {
                    break;
                }
            }
        }
        let is_drained = deleted < max_documents && bytes < MAX_BYTES;
        visited.push((due, if is_drained { next_entry(stage, due, end)? } else { reached }));
    }

    // Only now, because an error would have discarded the deletions.
    for (index, key) in visited {
        stage.expiry_cursors.seek(index, key);
    }
    Ok(CommandResult::Done { changed: deleted > 0 })
}

/// The latest deadline that the command expires: its own time, because a wrong clock may have advanced cluster time.
fn cutoff_ms(stage: &Stage<'_>) -> u64 {
    if stage.core.has(replay::CLOCK_ERRORS) { stage.clock().clock_ms } else { stage.now_ms() }
}

/// A lower bound of the entries of an expiry index from the key `from` on.
fn next_entry(stage: &Stage<'_>, index: CollectionId, from: Vec<u8>) -> Result<Vec<u8>, Halt> {
    if stage.stats(index).count == 0 {
        return Ok(expiry_key(index, u64::MAX));
    }
    let end = stage.expiry_cursors.search_range(index, cutoff_ms(stage)).end;
    let first = stage.chunk(Bound::Included(from), &end, ChunkLimit::ONE)?.into_iter().next();
    Ok(first.map_or(end, |(key, _)| key))
}
