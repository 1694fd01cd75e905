//! The methods that query a collection.

use super::call::{BYPASS_VALIDATION, Call};
use super::helpers::delegate;
use super::options::{Located, Options};
use super::target::Target;
use crate::dialect::action::{Action, Catalog};
use crate::dialect::command::{self, Arguments};
use crate::dialect::operation::Statement;
use crate::document::CollectionName;
use crate::document::names::STANDARD_COLLECTIONS;
use crate::document::value::Kind;
use crate::document::value::compose::ArrayWriter;
use crate::error::Result;

/// The first stages that the `aggregate` command evaluates instead of the query engine.
const COMMAND_STAGES: [&str; 6] =
    ["$listSessions", "$indexStats", "$listSearchIndexes", "$collStats", "$currentOp", "$changeStream"];

/// `find` and `findOne`.
pub(super) fn find(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    let filter = call.object()?;
    let projection = if call.take_if(&[Kind::Null]).is_some() { None } else { call.object()? };
    let mut options = call.options(&[
        "collation",
        "hint",
        "let",
        "sort",
        "skip",
        "limit",
        "projection",
        "min",
        "max",
        "returnKey",
        "showRecordId",
    ])?;
    options.set("filter", filter);
    if !options.has("projection") {
        options.set("projection", projection);
    }

    let hint = target.hint(&mut options)?;
    let mut statement = command::parse_find(&call.parser(&options)?, &target.collection, &options, hint)?;
    if let Statement::Find(find) = &mut statement
        && call.method == "findOne"
    {
        find.is_one = true;
        find.scan.limit = Some(1);
    }
    Ok(statement.into())
}

pub(super) fn count(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    let is_total = call.method == "estimatedDocumentCount";
    let filter = if is_total { None } else { call.object()? };
    let mut options = call.options(if is_total { &[] } else { &["collation", "hint", "skip", "limit"] })?;
    options.set("query", filter);

    let hint = target.hint(&mut options)?;
    command::parse_count(&call.parser(&options)?, &target.collection, &options, hint).map(Action::from)
}

pub(super) fn distinct(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    let path = call.value(&[Kind::String], "a path in quotes")?;
    let filter = call.object()?;
    let mut options = call.options(&["collation", "hint"])?;
    options.set("key", path);
    options.set("query", filter);

    let hint = target.hint(&mut options)?;
    command::parse_distinct(&call.parser(&options)?, &target.collection, &options, hint).map(Action::from)
}

pub(super) fn aggregate(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    let options = aggregate_options(call)?;
    if begins_with(&options, &COMMAND_STAGES) && !options.value("pipeline").is_some_and(command::is_joined_report) {
        return report(call, target.catalog, target.collection.as_str().into(), &options);
    }
    pipeline(call, target, options)
}

/// `db.aggregate()`.
pub(super) fn aggregate_without_collection(call: &mut Call, catalog: Catalog<'_>) -> Result<Action> {
    let options = aggregate_options(call)?;
    if !begins_with(&options, &["$documents"]) {
        return report(call, catalog, 1.into(), &options);
    }
    if options.has("hint") {
        return Err(call.place.error("hint requires a collection"));
    }

    // An operation needs a collection, even if it reads none.
    let collection = CollectionName::parse(STANDARD_COLLECTIONS[0])?;
    pipeline(call, &mut Target::new(collection, catalog), options)
}

fn aggregate_options(call: &mut Call) -> Result<Options> {
    let stages = match call.take_if(&[Kind::Array]) {
        Some(stages) => stages,
        None => separate_stages(call)?,
    };
    let mut options = call.options(&["collation", "hint", "let", "explain", BYPASS_VALIDATION])?;
    options.set("pipeline", stages);
    Ok(options)
}

/// The form in which each stage is an argument.
fn separate_stages(call: &mut Call) -> Result<Located> {
    let mut json = Vec::new();
    let mut stages = ArrayWriter::new(&mut json);
    while let Some((_, stage)) = call.optional(&[Kind::Object], "a list of stages")? {
        stages.push(&stage);
    }
    stages.end();
    Ok((call.place, json))
}

fn begins_with(options: &Options, stages: &[&str]) -> bool {
    let first = options.value("pipeline").and_then(|pipeline| pipeline.elements().next());
    first.is_some_and(|first| stages.iter().any(|name| first.member(name).is_some()))
}

fn pipeline(call: &Call, target: &mut Target<'_>, mut options: Options) -> Result<Action> {
    let hint = target.hint(&mut options)?;
    let parser = call.parser(&options)?;
    let json = command::pipeline_json(&parser, &options)?;
    let statement = command::parse_aggregate(&parser, &target.collection, &json, &options, hint)?;

    Ok(if options.is_set("explain")? { Statement::Explain(Box::new(statement)) } else { statement }.into())
}

/// A pipeline over statistics, whose rows are all in the first batch.
fn report(call: &Call, catalog: Catalog<'_>, source: serde_json::Value, options: &Options) -> Result<Action> {
    if options.is_set("explain")? {
        return Err(call.place.error("this pipeline reads no documents, so it cannot be explained"));
    }
    Ok(delegate(catalog.database, "aggregate", source, options, &["cursor", "firstBatch"]))
}
