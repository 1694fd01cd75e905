//! Maintains the insertion order of capped collections.

use super::LOOKUP_STEPS;
use crate::document::ValueModel;
use crate::document::options::Cap;
use crate::document::value::size::BYTE_STEPS;
use crate::state::model::catalog::options::{Usage, id_key, id_prefix, position_in, position_key, positioned};
use crate::state::model::{ApplyError, EntrySpans, Halt, StoredOptions};
use crate::state::stage::Stage;
use crate::storage::Order;
use crate::storage::keys::{self, CollectionId};

type Result<T> = std::result::Result<T, ApplyError>;

/// Steps for the seeks and the entries of one write.
const WRITE_STEPS: u64 = 16 * LOOKUP_STEPS;

/// Records that a document changes from `old` to `new`. An updated document keeps its position.
pub(super) fn keep(
    stage: &mut Stage<'_>,
    collection: CollectionId,
    id: &str,
    (old, new): (Option<&[u8]>, Option<&[u8]>),
) -> Result<()> {
    let Some(stored) = stage.core.catalog.options(collection) else { return Ok(()) };
    let (Some(order), model) = (stored.capped_order(), stored.options.model) else { return Ok(()) };
    stage
        .budget
        .charge(WRITE_STEPS + old.iter().chain(&new).map(|json| BYTE_STEPS * json.len() as u64).sum::<u64>())?;
    let before = usage(stage, order)?;
    let bytes = (before.bytes + size(new, model)).saturating_sub(size(old, model));
    let position = set_usage(stage, order, before, Usage { bytes, ..before })?;
    if old.is_none() {
        stage.enter_first(order, &position_key(position), id);
        stage.enter_first(order, &id_key(id, position), "");
    } else if new.is_none() {
        let position = position_in(&first_with_prefix(stage, order, &id_prefix(id))?.ok_or_else(incomplete)?)?;
        stage.leave(order, &position_key(position), id)?;
        stage.leave(order, &id_key(id, position), "")?;
    }
    Ok(())
}

/// If the collection exceeds a limit, marks its oldest document as evicted and returns its id. The caller deletes it.
/// The newest document always stays.
pub(super) fn next_eviction(stage: &mut Stage<'_>, collection: CollectionId) -> Result<Option<String>> {
    let Some(StoredOptions { id: order, options }) = stage.core.catalog.options(collection).cloned() else {
        return Ok(None);
    };
    let (before, count) = (usage(stage, order)?, stage.stats(collection).count);
    if !options.cap.is_some_and(|cap| cap.is_exceeded(count, before.bytes)) {
        return Ok(None);
    }
    let oldest = first_live(stage, order, &position_key(before.evicted + 1), &position_key(u64::MAX))?;
    let (evicted, id) = oldest.as_deref().and_then(positioned).ok_or_else(incomplete)?;
    set_usage(stage, order, before, Usage { evicted, ..before })?;
    Ok(Some(id.to_owned()))
}

fn incomplete() -> Halt {
    Halt::damage("a document is missing from the insertion order of its collection")
}

fn size(document: Option<&[u8]>, model: ValueModel) -> u64 {
    document.map_or(0, |json| Cap::size_of(model.value(json)))
}

fn usage(stage: &Stage<'_>, order: CollectionId) -> Result<Usage> {
    let place = first_with_prefix(stage, order, Usage::PREFIX)?;
    Ok(place.map(|place| Usage::of_key(&place[keys::ENTRY_KEY..])).transpose()?.unwrap_or_default())
}

/// Counts a write, and returns its number.
fn set_usage(stage: &mut Stage<'_>, order: CollectionId, before: Usage, after: Usage) -> Result<u64> {
    let writes = before.writes + 1;
    stage.leave(order, &before.key(), "")?;
    stage.enter_first(order, &Usage { writes, ..after }.key(), "");
    Ok(writes)
}

fn first_with_prefix(stage: &Stage<'_>, order: CollectionId, prefix: &[u8]) -> Result<Option<Vec<u8>>> {
    first_live(stage, order, prefix, &keys::after_prefix(prefix).unwrap_or_default())
}

/// The storage key of the first live entry between two keys. Unlike `Stage::first_live_entry`, it may follow removals.
fn first_live(stage: &Stage<'_>, order: CollectionId, from: &[u8], to: &[u8]) -> Result<Option<Vec<u8>>> {
    let (mut from, to) = (keys::entry(order, from, ""), keys::entry(order, to, ""));
    while let Some((place, value)) = stage.first(&from, &to, Order::Ascending)? {
        if EntrySpans::decode(&value)?.is_alive() {
            return Ok(Some(place));
        }
        from = place;
    }
    Ok(None)
}
