//! Executes a statement in SQL, JQL or mongosh syntax.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::context::Context;
pub use super::execute::WriteSummary;
use super::execute::{Delivery, Outcome};
use super::parsing::ParseCost;
use super::queries::parse_and_execute;
use super::query::rows::{QueryResult, ReadPosition};
use super::relay::{self, Operation};
use super::shared::Service;
use super::stream::Output;
use crate::dialect::{self, Converted, Environment};
use crate::document::DatabaseName;
use crate::error::Result;

/// The result of a statement. `R` holds the bytes of a read.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StatementResult<R> {
    /// A JSON array.
    Rows(QueryResult<R>),
    /// One JSON value: a document, `null`, or a query plan.
    Value(QueryResult<R>),
    Count(QueryResult<u64>),
    Write(WriteSummary),
}

/// Parses `text`, binds `parameters` to its placeholders, and executes it on a database.
pub async fn run(
    service: &Service,
    context: &Context,
    db: DatabaseName,
    text: String,
    parameters: Vec<Box<RawValue>>,
) -> Result<Converted<StatementResult<Output>>> {
    let cost = ParseCost::of_statement(&text, parameters.iter().map(|json| json.get()));
    let mut loses_types = false;
    let mut parse = |model| {
        let has_exact_arithmetic = service.config.sql_exact_arithmetic;
        let environment = Environment { now_ms: service.cluster.time_ms(), model, has_exact_arithmetic };
        let parsed = dialect::parse_in(&text, &parameters, environment)?;
        loses_types = parsed.loses_types;
        Ok(parsed.value)
    };

    let Some(owner) = relay::owner(service, context) else {
        let outcome = parse_and_execute(service, context, db, cost, parse, Delivery::Whole).await?;
        return Ok(Converted { value: result_of(outcome)?, loses_types });
    };

    // The response of the transaction's owner has no field for conversions. The owner reports any error.
    let model = service.cluster.state()?.value_model(&db).unwrap_or_default();
    if model.is_json() {
        let _permit = service.parse_budget.admit(cost, context.call.left()).await?;
        cost.run(|| parse(model)).ok();
    }

    let operation = Operation::Statement { db: db.to_string(), text, parameters };
    let value = match owner.call::<StatementResult<Box<RawValue>>>(service, context, operation).await? {
        StatementResult::Rows(rows) => StatementResult::Rows(rows.map(relay::output_of)),
        StatementResult::Value(value) => StatementResult::Value(value.map(relay::output_of)),
        StatementResult::Count(count) => StatementResult::Count(count),
        StatementResult::Write(summary) => StatementResult::Write(summary),
    };
    Ok(Converted { value, loses_types })
}

fn result_of(outcome: Outcome) -> Result<StatementResult<Output>> {
    Ok(match outcome {
        Outcome::Rows(rows) => StatementResult::Rows(rows),
        Outcome::Value(value) => StatementResult::Value(value),
        Outcome::Count(count) => StatementResult::Count(count),
        Outcome::Modified(result) => StatementResult::Value(QueryResult {
            value: Output::Complete(result.document.unwrap_or(Bytes::from_static(b"null"))),
            position: Some(ReadPosition { index: result.index, rev: None }),
            next: None,
        }),
        Outcome::Bulk(result) => StatementResult::Write(WriteSummary::Bulk(result.into_summary()?)),
        Outcome::Write(summary) => StatementResult::Write(summary),
        Outcome::Cursor(_) => return Err(Outcome::unexpected()),
    })
}

/// Converts a value in mongosh text to JSON in the model of a database. See [`dialect::parse_value`].
pub async fn parse_value(
    service: &Service,
    context: &Context,
    db: &DatabaseName,
    text: &str,
    is_query: bool,
) -> Result<Converted<Vec<u8>>> {
    context.principal.check(super::access::INSPECT, db.as_str())?;
    // The caller may store the result, so the model must be current.
    service.wait_until_readable(context).await?;
    let model = service.local_model(context, db).unwrap_or_default();
    let cost = ParseCost { bytes: text.len(), patterns: 0 };
    let _permit = service.parse_budget.admit(cost, context.call.left()).await?;
    cost.run(|| dialect::parse_value(text, is_query, service.cluster.time_ms(), model))
}
