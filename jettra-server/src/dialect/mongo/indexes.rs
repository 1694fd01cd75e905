//! The methods that create and drop indexes.

use super::call::Call;
use super::helpers::delegate;
use super::options::Options;
use super::target::Target;
use crate::dialect::action::Action;
use crate::dialect::command::{self, Arguments, INDEX_OPTIONS};
use crate::dialect::operation::{Index, Statement};
use crate::document::index::EXTENDED_OPTIONS;
use crate::document::index::pattern::KeyPattern;
use crate::document::value::Kind;
use crate::error::Result;

/// Indexes in one `createIndexes`, which is also the limit for a collection.
const MAX_INDEXES: usize = 64;

pub(super) fn create(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    const WANTED: &str = "keys such as {age: 1, name: -1}";
    let (place, json) = call.value(&[Kind::Object], WANTED)?;
    let keys = KeyPattern::of_json(call.model.value(&json)).map_err(|error| place.named_in(error))?;
    if keys.0.is_empty() {
        return Err(call.place.error(format!("{} takes {WANTED}", call.method)));
    }

    Ok(Statement::CreateIndex { collection: target.collection.clone(), index: with_options(call, keys)? }.into())
}

/// `createIndexes`: a list of keys, and options that apply to each index.
pub(super) fn create_many(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    let wanted = format!("a list of 1 to {MAX_INDEXES} keys such as [{{age: 1}}, {{name: -1}}]");
    let (place, json) = call.value(&[Kind::Array], &wanted)?;
    let keys = call.model.value(&json).elements().take(MAX_INDEXES + 1).map(KeyPattern::of_json);
    let keys = keys.collect::<Result<Vec<_>>>().map_err(|error| place.named_in(error))?;
    if !(1..=MAX_INDEXES).contains(&keys.len()) {
        return Err(place.error(format!("createIndexes takes {wanted}")));
    }

    let shared = with_options(call, KeyPattern::default())?;
    if keys.len() > 1 && (shared.name.is_some() || shared.expire_after_seconds.is_some()) {
        return Err(place.error("name and expireAfterSeconds apply to a single index: use createIndex"));
    }
    let indexes = keys.into_iter().map(|keys| Index { keys, ..shared.clone() }).collect();
    Ok(Statement::CreateIndexes { collection: target.collection.clone(), indexes }.into())
}

fn with_options(call: &mut Call, keys: KeyPattern) -> Result<Index> {
    let mut options = call.options(&[INDEX_OPTIONS, EXTENDED_OPTIONS].concat())?;
    // Only a `bson` database lists an explicit `sparse: false`.
    if call.model.is_json() && !options.is_set("sparse")? {
        options.remove("sparse");
    }
    command::parse_index(&options, keys, call.model)
}

pub(super) fn list(_: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    Ok(Statement::ListIndexes { collection: target.collection.clone() }.into())
}

pub(super) fn drop_one(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    Ok(Statement::DropIndex { collection: target.collection.clone(), index: call.index_choice()? }.into())
}

pub(super) fn drop_many(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    let choice = call.optional(&[Kind::String, Kind::Object, Kind::Array], "a name, keys or a list of names")?;
    let mut options = Options::new(call.model);
    options.set("index", choice.unwrap_or_else(|| call.implied("*")));
    Ok(delegate(target.catalog.database, "dropIndexes", target.collection.as_str(), &options, &[]))
}
