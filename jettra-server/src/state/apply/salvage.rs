//! Rebuilds the derived records of a salvaged state. No command leads here.

use super::membership::halted;
use super::{capped, history, index_builds, indexes};
use crate::state::model::{CommandResult, Halt, Index, IndexState};
use crate::state::stage::Stage;
use crate::storage::keys::CollectionId;

/// Empties the recovery window, and forgets the dropped collections that it retained.
pub fn clear_window(stage: &mut Stage<'_>) -> Result<(), Halt> {
    let now = stage.now();
    if let Some(window) = &mut stage.meta.window {
        window.clear(now);
    }
    let dropped: Vec<CollectionId> = stage.core.policies.dropped().map(|(id, _)| id).collect();
    dropped.into_iter().try_for_each(|id| history::release(stage, id)).map_err(halted)
}

/// Adds a document to the insertion order of its collection. In a capped collection it becomes the last one.
pub fn append(stage: &mut Stage<'_>, collection: CollectionId, id: &str) -> Result<(), Halt> {
    let Some(document) = stage.live(collection, id)? else { return Ok(()) };
    let owner = indexes::Owner { id, position: stage.insert_position(collection, Some(&document)) };

    indexes::update_order(stage, collection, owner, true).map_err(halted)?;
    capped::keep(stage, collection, id, (None, document.body().map(|body| &body[..]))).map_err(halted)
}

/// Starts the build of an index that has no entries.
pub fn restart_build(stage: &mut Stage<'_>, index: &Index) -> Result<(), Halt> {
    let state = IndexState::Building { after: String::new(), looked_at: 0 };
    indexes::set(stage, Index { state, backfill: None, ..index.clone() }).map_err(halted)
}

/// Does one step of the build, and returns whether there was one to do.
pub fn advance_build(stage: &mut Stage<'_>, index: &Index) -> Result<bool, Halt> {
    Ok(matches!(
        index_builds::build_alone(stage, index.collection, index.id).map_err(halted)?,
        CommandResult::Done { changed: true }
    ))
}
