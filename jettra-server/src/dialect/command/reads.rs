//! `find`, `aggregate`, `count` and `distinct`.

use std::sync::Arc;

use super::arguments::{Arguments, Usage, missing};
use super::hint::{Hint, hinted_scan};
use super::parser::{Parser, collation};
use crate::dialect::operation::{Find, Operation, Statement};
use crate::document::path::Path;
use crate::document::path::field_set::FieldSet;
use crate::document::{CollectionName, Filter, Value};
use crate::error::Result;
use crate::query::logical::{Dependencies, FindProjection, KeyBounds, Operator, Pipeline, Scan};

pub fn parse_find(
    parser: &Parser,
    collection: &CollectionName,
    fields: &dyn Arguments,
    hint: Hint,
) -> Result<Statement> {
    let filter = parser.filter(fields, "filter")?;
    let mut projection = parser.projection(fields, "projection")?;
    if fields.is_set("returnKey")? {
        projection = FindProjection::index_key();
    } else if fields.is_set("showRecordId")? {
        projection = projection.with_record_id();
    }
    let sort = parser.sort(fields)?;
    let bounds = key_bounds(parser, fields)?;

    let scan = Scan {
        sort: if bounds.is_some() { sort } else { hint.order_or(sort) },
        bounds,
        collation: collation(fields)?,
        offset: fields.coerced_count("skip")?.unwrap_or(0),
        limit: fields.coerced_count("limit")?.filter(|limit| *limit > 0),
        ..hinted_scan(parser, collection, filter, hint)
    };
    Ok(Operation::Find(Box::new(Find { scan, fields: projection, is_one: false })))
}

fn key_bounds(parser: &Parser, fields: &dyn Arguments) -> Result<Option<Arc<KeyBounds>>> {
    let bound = |name| -> Result<_> {
        if !fields.has(name) {
            return Ok(None);
        }
        Ok(Some(fields.to_object(name, Usage::Data(parser.model))?).filter(|json| json != b"{}"))
    };
    let min = bound("min")?;
    let max = bound("max")?;
    Ok((min.is_some() || max.is_some()).then(|| Arc::new(KeyBounds { min, max })))
}

pub fn pipeline_json(parser: &Parser, fields: &dyn Arguments) -> Result<Vec<u8>> {
    parser
        .variables
        .bind_pipeline(fields.to_json("pipeline", Usage::Query(parser.model))?.ok_or_else(|| missing("pipeline"))?)
}

pub fn parse_aggregate(
    parser: &Parser,
    collection: &CollectionName,
    pipeline: &[u8],
    fields: &dyn Arguments,
    hint: Hint,
) -> Result<Statement> {
    let pipeline = Pipeline::parse(pipeline, parser.model)?;
    let order = hint.order_or(parser.sort(fields)?);

    let mut scan = hinted_scan(parser, collection, Filter::all(parser.model), hint);
    if shows_input_order(&pipeline) {
        scan.sort = order;
    }
    Ok(Operation::Aggregate { scan, pipeline }.with_collation(collation(fields)?))
}

/// A pipeline that only counts or sorts its matches does not pay for the order of a hint.
fn shows_input_order(pipeline: &Pipeline) -> bool {
    match pipeline.stages.iter().map(|stage| &stage.operator).find(|operator| !matches!(operator, Operator::Match(_))) {
        Some(Operator::Sort { .. } | Operator::Count(_)) => false,
        Some(Operator::Group(group)) => group.inputs() != FieldSet::EMPTY,
        _ => true,
    }
}

pub fn parse_count(
    parser: &Parser,
    collection: &CollectionName,
    fields: &dyn Arguments,
    hint: Hint,
) -> Result<Statement> {
    let offset = fields.coerced_count("skip")?.unwrap_or(0);
    let limit =
        fields.integer("limit")?.filter(|limit| *limit != 0).and_then(|limit| limit.unsigned_abs().try_into().ok());
    Ok(Operation::Count(Scan {
        offset,
        limit,
        collation: collation(fields)?,
        ..hinted_scan(parser, collection, parser.filter(fields, "query")?, hint)
    }))
}

pub fn parse_distinct(
    parser: &Parser,
    collection: &CollectionName,
    fields: &dyn Arguments,
    hint: Hint,
) -> Result<Statement> {
    let key = fields.string("key")?.ok_or_else(|| missing("key"))?;
    let path = Path::parse(&key, parser.model).map_err(|error| fields.locate("key", error))?;
    Ok(Operation::Distinct { scan: hinted_scan(parser, collection, parser.filter(fields, "query")?, hint), path }
        .with_collation(collation(fields)?))
}

/// Whether a pipeline combines `$collStats` or `$indexStats` with stored collections, which needs the query engine.
/// Statistics alone need no permission to read documents.
pub fn is_joined_report(pipeline: Value<'_>) -> bool {
    let has = |stage: Option<Value<'_>>, names: [&str; 2]| {
        stage.is_some_and(|stage| names.iter().any(|name| stage.member(name).is_some()))
    };
    has(pipeline.elements().next(), ["$collStats", "$indexStats"])
        && (Dependencies::of("", pipeline).collections.len() > 1 || has(pipeline.elements().last(), ["$out", "$merge"]))
}
