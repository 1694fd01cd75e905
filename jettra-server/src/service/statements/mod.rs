//! Executes a statement in SQL, JQL or mongosh syntax.

mod read;
mod result;
mod write;

use serde_json::value::RawValue;

pub use self::result::{StatementResult, WriteSummary};
use super::context::Context;
use super::parsing::ParseCost;
use super::query::rows::{RowFormat, convert_rows};
use super::relay::{self, Operation};
use super::shared::Service;
use super::stream::Output;
use crate::dialect;
use crate::dialect::Statement;
use crate::document::DatabaseName;
use crate::document::ValueModel;
use crate::error::Result;

/// Parses `text`, binds `parameters` to its placeholders, and executes it on a database.
pub async fn execute(
    service: &Service,
    context: &Context,
    db: DatabaseName,
    text: String,
    parameters: Vec<Box<RawValue>>,
    format: impl RowFormat,
) -> Result<StatementResult<Output>> {
    if let Some(owner) = relay::owner(service, context) {
        let operation = Operation::Statement { db: db.to_string(), text, parameters };
        return Ok(match owner.call::<StatementResult<Box<RawValue>>>(service, context, operation).await? {
            StatementResult::Rows(rows) => StatementResult::Rows(rows.try_map(|rows| convert_rows(&rows, format))?),
            StatementResult::Value(value) => {
                StatementResult::Value(value.map(|json| Output::Complete(relay::bytes_of(json))))
            }
            StatementResult::Count(count) => StatementResult::Count(count),
            StatementResult::Write(summary) => StatementResult::Write(summary),
        });
    }
    let model = service.model(context, &db).await.unwrap_or_default();
    let cost = ParseCost::of_statement(&text, parameters.iter().map(|json| json.get()));
    let _permit = service.parse_budget.admit(cost, context.call.left()).await?;
    let statement = cost.run(|| dialect::parse(&text, &parameters, service.cluster.time_ms(), model))?;
    run(service, context, (db, model), statement, format).await
}

/// Executes a statement that was parsed in the value model of its database. A transaction must belong to this node.
///
/// # Errors
/// Those of the statement.
pub async fn run(
    service: &Service,
    context: &Context,
    db: (DatabaseName, ValueModel),
    statement: Statement,
    format: impl RowFormat,
) -> Result<StatementResult<Output>> {
    if statement.writes() {
        write::execute(service, context, db, statement, format).await
    } else {
        read::execute(service, context, db, statement, format).await
    }
}
