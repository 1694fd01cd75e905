//! The methods for vector indexes, which stand for the search index commands.

use serde_json::json;

use super::call::Call;
use super::helpers::delegate;
use super::options::Options;
use super::target::Target;
use crate::dialect::action::Action;
use crate::document::value::Kind;
use crate::error::Result;

const NAME: &str = "the name of an index";
const DEFINITION: &str =
    "a definition such as {fields: [{type: 'vector', path: 'embedding', numDimensions: 384, similarity: 'cosine'}]}";

fn command(target: &Target<'_>, name: &str, options: &Options, result_path: &'static [&'static str]) -> Action {
    delegate(target.catalog.database, name, target.collection.as_str(), options, result_path)
}

/// `createSearchIndex(name?, type?, definition)` or `createSearchIndex({name?, type?, definition})`.
pub(super) fn create(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    let mut index = Options::new(call.model);
    index.set("name", call.take_if(&[Kind::String]));
    index.set("type", call.take_if(&[Kind::String]));
    let last = call.value(&[Kind::Object], DEFINITION)?;
    let place = last.0;
    if index.value("name").is_none() && call.model.value(&last.1).member("definition").is_some() {
        index = Options::of(&last, call.model);
    } else {
        index.set("definition", last);
    }

    let mut options = Options::new(call.model);
    options.set("indexes", (place, [b"[", &index.to_document(None)[..], b"]"].concat()));
    Ok(command(target, "createSearchIndexes", &options, &["indexesCreated"]))
}

pub(super) fn create_many(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    let mut options = Options::new(call.model);
    options.set("indexes", call.value(&[Kind::Array], "a list such as [{name, type, definition}]")?);
    Ok(command(target, "createSearchIndexes", &options, &["indexesCreated"]))
}

pub(super) fn update(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    let mut options = Options::new(call.model);
    options.set("name", call.value(&[Kind::String], NAME)?);
    options.set("definition", call.value(&[Kind::Object], DEFINITION)?);
    Ok(command(target, "updateSearchIndex", &options, &[]))
}

pub(super) fn drop(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    let mut options = Options::new(call.model);
    options.set("name", call.value(&[Kind::String], NAME)?);
    Ok(command(target, "dropSearchIndex", &options, &[]))
}

pub(super) fn list(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    let selector = match call.optional(&[Kind::String], NAME)? {
        Some((_, name)) => json!({ "name": call.model.value(&name).text() }),
        None => json!({}),
    };

    let mut options = Options::new(call.model);
    options.set("pipeline", call.implied(json!([{ "$listSearchIndexes": selector }])));
    Ok(command(target, "aggregate", &options, &["cursor", "firstBatch"]))
}
