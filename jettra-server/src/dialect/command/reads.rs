//! `find`, `aggregate`, `count` and `distinct`.

use super::arguments::{Arguments, Usage, missing};
use super::hint::{Hint, hinted_scan};
use super::parser::{Parser, collation};
use crate::dialect::operation::{Find, Operation, Statement};
use crate::document::field_set::FieldSet;
use crate::document::path::Path;
use crate::document::{CollectionName, Filter};
use crate::error::Result;
use crate::query::logical::{Operator, Pipeline, Scan};

pub fn parse_find(
    parser: &Parser,
    collection: &CollectionName,
    fields: &dyn Arguments,
    hint: Hint,
) -> Result<Statement> {
    let filter = parser.filter(fields, "filter")?;
    let projection = parser.projection(fields, "projection")?;

    let scan = Scan {
        sort: hint.order_or(parser.sort(fields)?),
        collation: collation(fields)?,
        offset: fields.coerced_count("skip")?.unwrap_or(0),
        limit: fields.coerced_count("limit")?.filter(|limit| *limit > 0),
        ..hinted_scan(collection, filter, hint)
    };
    Ok(Operation::Find(Box::new(Find { scan, fields: projection, is_one: false })))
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

    let mut scan = hinted_scan(collection, Filter::all(parser.model), hint);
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
        ..hinted_scan(collection, parser.filter(fields, "query")?, hint)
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
    Ok(Operation::Distinct { scan: hinted_scan(collection, parser.filter(fields, "query")?, hint), path }
        .with_collation(collation(fields)?))
}
