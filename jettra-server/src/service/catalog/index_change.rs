//! The member `index` of `collMod`, which changes the settings of an index or makes it unique.

use std::sync::Arc;

use tokio::time::Instant;

use super::indexes::{self, CreationStatus};
use crate::document::index::pattern::KeyPattern;
use crate::document::number::numeric::Numeric;
use crate::document::parsing::context::quoted;
use crate::document::value::Kind;
use crate::document::{CollectionName, DatabaseName, IndexDefinition, Value};
use crate::error::{CollectionFault, Error, Result};
use crate::service::context::{Context, Namespace};
use crate::service::frame::Writing;
use crate::service::shared::Service;
use crate::state::{IndexBy, IndexChange, State};

/// A boolean, or a number that stands for one.
pub(in crate::service) fn flag(value: Value<'_>) -> Option<bool> {
    match value.kind() {
        Kind::True | Kind::False => Some(value == b"true"),
        Kind::Number => Some(value.integer() != Some(0)),
        _ => None,
    }
}

/// NaN is rejected, because reading it as 0 would expire every document.
fn seconds(value: Value<'_>) -> Option<u64> {
    if value.kind() != Kind::Number {
        return None;
    }
    let coerced = || Some(Numeric::of(value).ok()?.coerced()?.min(i32::MAX.into()));
    value.integer().or_else(coerced)?.try_into().ok()
}

/// Parses `{name or keyPattern, expireAfterSeconds?, hidden?, prepareUnique?, unique?}`, and finds the index.
pub(in crate::service) fn parse(
    state: &State,
    (db, col): (&DatabaseName, &CollectionName),
    json: Value<'_>,
) -> Result<(Arc<IndexDefinition>, IndexChange)> {
    let invalid = || {
        let wanted = "name or keyPattern, with expireAfterSeconds (a non-negative integer), hidden or prepareUnique \
                      (booleans), or only with unique: true";
        CollectionFault::InvalidOptions.error(format!("index takes {wanted}, not {}", quoted(json)))
    };

    let mut selector = None;
    let mut change = IndexChange::default();
    let mut makes_unique = false;
    for (name, value) in json.members() {
        match (&*name, value.kind()) {
            ("name", Kind::String) | ("keyPattern", Kind::Object) if selector.is_none() => selector = Some(value),
            ("hidden", _) => change.hidden = Some(flag(value).ok_or_else(invalid)?),
            ("prepareUnique", _) => change.prepares_unique = Some(flag(value).ok_or_else(invalid)?),
            ("unique", _) if flag(value) == Some(true) => makes_unique = true,
            ("expireAfterSeconds", _) => change.expire_after = Some(seconds(value).ok_or_else(invalid)?),
            _ => return Err(invalid()),
        }
    }
    let selector = selector.filter(|_| makes_unique == (change == IndexChange::default())).ok_or_else(invalid)?;

    let index = find(state, (db, col), selector)?;
    if makes_unique && !index.unique {
        if !index.prepares_unique {
            return Err(CollectionFault::InvalidOptions.error("set prepareUnique on the index before making it unique"));
        }
        change.replacement = Some(format!("{} (unique)", index.name));
    }
    change.name.clone_from(&index.name);
    Ok((index, change))
}

fn find(
    state: &State,
    (db, col): (&DatabaseName, &CollectionName),
    selector: Value<'_>,
) -> Result<Arc<IndexDefinition>> {
    if matches!(selector.bytes(), br#""_id_""# | br#""_id""# | br#"{"_id":1}"#) {
        return Err(Error::bad_request("the _id index is built in and cannot be changed"));
    }
    let pattern = selector.is_object().then(|| KeyPattern::of_json(selector)).transpose()?;
    let mut found = state
        .indexes(db, col)
        .into_iter()
        .map(|(index, _)| index.definition.clone())
        .filter(|index| !index.is_built_in())
        .filter(|index| {
            pattern.as_ref().map_or_else(|| index.name == selector.text(), |pattern| index.has_pattern(pattern))
        });
    match (found.next(), found.next()) {
        (Some(index), None) if index.vector().is_some() => {
            Err(CollectionFault::InvalidOptions.error("a vector index cannot be hidden, unique or have an expiry"))
        }
        (Some(index), None) => Ok(index),
        (None, _) => Err(CollectionFault::IndexNotFound.error(format!("{db}/{col} has no index {}", quoted(selector)))),
        _ => {
            Err(CollectionFault::InvalidOptions
                .error(format!("several indexes are on {}: give a name", quoted(selector))))
        }
    }
}

/// Builds the unique index that will replace another, because its keys may differ. A dry run drops it again.
///
/// # Errors
/// `conflict` if documents share a key; `timeout` if the build continues, for which a repeated request waits.
pub(in crate::service) async fn build_replacement(
    service: &Service,
    context: &Context,
    writing: Writing,
    namespace: Namespace,
    definition: IndexDefinition,
    is_dry_run: bool,
) -> Result<()> {
    let name = definition.name.clone();
    let wait = context.deadline.of_work(&context.call).saturating_duration_since(Instant::now());
    let built = indexes::build(service, writing, &context.call, None, namespace.clone(), definition, wait).await;

    let is_obsolete = match &built {
        Ok((CreationStatus::Building, _)) => {
            return Err(Error::timeout(format!("the index {name} is still being built: repeat the command")));
        }
        Ok(_) => is_dry_run,
        Err(error) => error.is_duplicate_key(),
    };
    if is_obsolete {
        let context = Context { idempotency_key: Ok(None), ..context.renewed(service) };
        indexes::drop(service, &context, namespace, name, IndexBy::Name).await?;
    }
    built.map(drop)
}
