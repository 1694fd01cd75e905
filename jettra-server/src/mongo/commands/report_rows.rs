//! Pipelines whose first stage reports on the server instead of reading documents.

use bytes::Bytes;
use serde_json::Value;

use crate::document::{ValueModel, json};
use crate::error::{Error, Result};
use crate::mongo::batch::Batch;
use crate::mongo::request::{Reply, Request};
use crate::query::Budget;
use crate::query::exec::run_on_documents;
use crate::query::logical::Pipeline;
use crate::service::budgets::parsing::ParseCost;

/// Passes the rows that a pipeline's first stage has produced through its other stages.
pub async fn run_later_stages(request: &Request<'_>, namespace: &str, rows: &[Bytes], stages: &[u8]) -> Result<Reply> {
    let pipeline = ParseCost::of_json([stages]).run(|| Pipeline::parse_from(stages, 1, ValueModel::Bson))?;
    let run = |budget: &Budget| run_on_documents(&pipeline, rows, budget.clone());
    let rows = request.service.evaluate(request.context.call.deadline, run).await?;
    Batch::whole(request.server, namespace, &rows, ValueModel::Bson)
}

/// Extended JSON in the normal form that filters and pipelines expect.
pub fn document(row: &Value) -> Result<Bytes> {
    let text = row.to_string();
    let normal =
        json::compact(text.as_bytes(), ValueModel::Bson).map_err(|error| Error::internal(error.to_string()))?;
    Ok(Bytes::copy_from_slice(&normal))
}
