//! The results of operations.

use jettra_client::wire::Effect;
use serde::{Deserialize, Serialize};

use crate::error::{Error, Result};
use crate::service::bulk::bulk_write::{BulkResult, BulkSummary};
use crate::service::catalog::indexes::IndexCreation;
use crate::service::query::rows::{QueryResult, ReadPosition};
use crate::service::stream::Output;
use crate::service::updates::update_spec::UpdateResult;

/// The result of an operation.
pub enum Outcome {
    /// A JSON array.
    Rows(QueryResult<Output>),
    /// One JSON value: a document, `null`, or a query plan.
    Value(QueryResult<Output>),
    Count(QueryResult<u64>),
    /// The first batch was delivered, and this cursor has the other rows.
    Cursor(QueryResult<Option<i64>>),
    /// The rows of `RETURNING`, or the empty result of a pipeline with an output stage.
    Returned(QueryResult<Output>, Effect),
    /// The result of a find-and-modify.
    Modified(UpdateResult),
    Bulk(BulkResult),
    Write(WriteSummary),
}

impl Outcome {
    /// The error for an outcome that the caller's operation cannot have.
    pub fn unexpected() -> Error {
        Error::internal("an operation returned a result of the wrong kind")
    }

    /// An empty result that reflects the log up to `index`.
    pub(super) fn no_rows(index: u64, effect: Option<Effect>) -> Outcome {
        let position = Some(ReadPosition { index, rev: None });
        let rows = QueryResult { value: Output::Complete("[]".into()), position, next: None };
        match effect {
            Some(effect) => Outcome::Returned(rows, effect),
            None => Outcome::Rows(rows),
        }
    }

    /// The effect of a write.
    pub fn effect(&self) -> Option<Effect> {
        match self {
            Outcome::Rows(_) | Outcome::Value(_) | Outcome::Count(_) | Outcome::Cursor(_) => None,
            Outcome::Returned(_, effect) => Some(effect.clone()),
            Outcome::Modified(result) => Some(effect_of_update(result)),
            Outcome::Bulk(result) => Some(effect_of_bulk(&result.summary)),
            Outcome::Write(summary) => Some(summary.effect()),
        }
    }

    /// The JSON of a query.
    pub fn into_output(self) -> Result<QueryResult<Output>> {
        match self {
            Outcome::Rows(output) | Outcome::Value(output) | Outcome::Returned(output, _) => Ok(output),
            _ => Err(Outcome::unexpected()),
        }
    }

    pub fn into_count(self) -> Result<QueryResult<u64>> {
        if let Outcome::Count(count) = self { Ok(count) } else { Err(Outcome::unexpected()) }
    }
}

/// The effect of a statement that writes. `index` is the log index that it reflects.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WriteSummary {
    Inserted {
        ids: Vec<String>,
        /// The number of documents that were replaced.
        #[serde(default)]
        found: u64,
        rev: u64,
        index: u64,
    },
    Updated(UpdateResult),
    Deleted(UpdateResult),
    Bulk(BulkSummary),
    IndexCreated {
        /// The collection and the indexed fields, as `collection.fields`.
        target: String,
        creation: IndexCreation,
    },
    IndexDropped {
        collection: String,
        /// The index's name, if the statement gave one.
        name: Option<String>,
        /// The name of the index, if it did not exist.
        missing: Option<String>,
        index: Option<u64>,
        effect: Effect,
    },
    CollectionChanged {
        collection: String,
        /// A participle, such as `created`.
        action: String,
        index: u64,
        effect: Effect,
    },
}

impl WriteSummary {
    pub fn effect(&self) -> Effect {
        match self {
            WriteSummary::Inserted { ids, found, rev, .. } => Effect::new(*found, ids.len() as u64, Some(*rev)),
            WriteSummary::Updated(result) => effect_of_update(result),
            WriteSummary::Deleted(result) => Effect::new(result.matched, result.matched, result.rev),
            WriteSummary::Bulk(summary) => effect_of_bulk(summary),
            WriteSummary::IndexCreated { creation, .. } => creation.effect.clone(),
            WriteSummary::IndexDropped { effect, .. } | WriteSummary::CollectionChanged { effect, .. } => {
                effect.clone()
            }
        }
    }
}

fn effect_of_update(result: &UpdateResult) -> Effect {
    Effect::new(result.matched, result.written, result.rev)
}

fn effect_of_bulk(summary: &BulkSummary) -> Effect {
    let created = (summary.inserted.len() + summary.upserted.len()) as u64;
    Effect::new(summary.matched + summary.deleted, created + summary.modified + summary.deleted, summary.last_change)
}
