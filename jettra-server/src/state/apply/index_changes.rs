//! Changes the settings of an existing index. It stays usable and enforced throughout.

use std::sync::Arc;

use super::namespaces::next_id;
use super::{indexes, rules, schema_events, size_limits};
use crate::document::names::quote_truncated;
use crate::document::{CollectionName, DatabaseName, IndexDefinition, json};
use crate::error::{CollectionFault, Error};
use crate::state::command::IndexChange;
use crate::state::model::{ApplyError, Index, Note, Stats};
use crate::state::stage::Stage;
use crate::storage::keys::CollectionId;

/// Drops `old`, and gives its name to the unique index `name`.
fn replace(stage: &mut Stage<'_>, old: &Index, name: &str) -> Result<(), ApplyError> {
    let all = stage.core.catalog.indexes(old.collection);
    let wanted = old.definition.as_unique(name);
    let Some(new) = all.iter().find(|index| index.is_ready() && index.id != old.id && *index.definition == wanted)
    else {
        let message =
            format!("the index {} changed during its conversion: try again", quote_truncated(&old.definition.name));
        return Err(CollectionFault::IndexNotFound.error(message).into());
    };

    indexes::drop_index(stage, old)?;
    Arc::make_mut(&mut stage.core.catalog).remove_index(old.collection, new.id);
    indexes::set(
        stage,
        Index { definition: Arc::new(new.definition.as_unique(&old.definition.name)), ..Index::clone(new) },
    )
}

/// Returns whether anything changed.
pub(super) fn alter(
    stage: &mut Stage<'_>,
    (db, col): (&DatabaseName, &CollectionName),
    collection: CollectionId,
    change: &IndexChange,
) -> Result<bool, ApplyError> {
    let all = stage.core.catalog.indexes(collection);
    let old = all.iter().find(|index| index.is_ready() && index.definition.name == change.name).ok_or_else(|| {
        CollectionFault::IndexNotFound
            .error(format!("{db}/{col} has no index {} that is ready", quote_truncated(&change.name)))
    })?;
    if let Some(name) = &change.replacement {
        schema_events::index(stage, db, col, "dropIndexes", &old.definition.as_unique(name));
        return replace(stage, old, name).map(|()| true);
    }

    let mut definition = IndexDefinition::clone(&old.definition);
    if let Some(fields) = &change.vector_fields {
        definition = with_vector_fields(&old.definition, fields)?;
        let added = definition.memory_bytes().saturating_sub(old.definition.memory_bytes());
        size_limits::check_options(&stage.core.catalog, (db, col), added)?;
    }
    definition.prepares_unique = change.prepares_unique.unwrap_or(definition.prepares_unique);
    definition.expire_after = change.expire_after.or(definition.expire_after);
    definition.hidden = change.hidden.unwrap_or(definition.hidden);
    let definition = definition.settled().map_err(|error| CollectionFault::InvalidOptions.error(error.message()))?;
    if definition == *old.definition {
        return Ok(false);
    }
    let mut index = Index { definition: Arc::new(definition), ..Index::clone(old) };
    if index.definition.expire_after != old.definition.expire_after {
        indexes::check_options(stage, col, collection, &index.definition)?;
        rules::check_ttl_allowed(stage, db.as_str(), col.as_str(), true)?;
        // Expiry entries are sorted by their deadline, so all of them are computed again.
        if let Some(due) = index.due.replace(CollectionId(next_id(stage)?)) {
            stage.note_garbage(&Note::Index { index: due });
            stage.set_stats(due, Stats::default());
        }
        index.backfill = Some(String::new());
    }
    // The catalog measures a definition when its index is added.
    Arc::make_mut(&mut stage.core.catalog).remove_index(collection, index.id);
    indexes::set(stage, index)?;
    Ok(true)
}

/// A vector index has no entries, so any part of its definition can change.
fn with_vector_fields(old: &IndexDefinition, text: &str) -> Result<IndexDefinition, Error> {
    if old.vector().is_none() {
        return Err(
            CollectionFault::IndexNotFound.error(format!("{} is not a vector index", quote_truncated(&old.name)))
        );
    }

    let fields = json::compact(text.as_bytes(), old.model)
        .map_err(|error| Error::bad_request(format!("the fields are not JSON: {error}")))?;
    IndexDefinition::of_vector_fields(&old.name, old.model.value(&fields))
}
