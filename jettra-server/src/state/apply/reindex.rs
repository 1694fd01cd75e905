//! Rebuilds indexes in a salvaged state. No command leads here.

use super::indexes;
use super::membership::halted;
use crate::state::model::{Answer, Halt, Index, IndexState};
use crate::state::stage::Stage;

/// Starts the build of an index that has no entries.
pub fn restart(stage: &mut Stage<'_>, index: &Index) -> Result<(), Halt> {
    let state = IndexState::Building { after: String::new(), looked_at: 0 };
    indexes::set(stage, Index { state, ..index.clone() }).map_err(halted)
}

/// Does one step of the build, and returns whether there was one to do.
pub fn advance(stage: &mut Stage<'_>, index: &Index) -> Result<bool, Halt> {
    Ok(matches!(indexes::build(stage, index.collection, index.id).map_err(halted)?, Answer::Done { changed: true }))
}
