//! Keeps the meaning of views when a cluster leaves a level whose semantics differ from those of this release.

use super::json;
use super::namespaces::store_options;
use crate::document::options::ViewDefinition;
use crate::state::model::{ApplyError, VIEW_LEVEL_DOC, ViewLevelDoc, system};
use crate::state::stage::Stage;

/// Stores every view with `level`, the level before this raise, if it needs that.
pub(super) fn carry_over(stage: &mut Stage<'_>, level: u64) -> Result<(), ApplyError> {
    if !ViewDefinition::is_outdated(level) {
        return Ok(());
    }

    let catalog = stage.core.catalog.clone();
    for (db, database) in catalog.databases() {
        for (name, collection) in database.collections.iter() {
            if let Some(stored) = catalog.options(*collection)
                && let Some(options) = stored.options.carried_over(level)?
            {
                store_options(stage, (db, name), *collection, options)?;
            }
        }
    }

    // The history of the catalog stays as it is, so a restore of an earlier point needs this record.
    let doc = ViewLevelDoc { id: VIEW_LEVEL_DOC.to_owned(), level };
    stage.save(system::SETTINGS, VIEW_LEVEL_DOC, json(&doc)?)?;
    Ok(())
}
