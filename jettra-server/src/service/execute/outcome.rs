//! The results of operations.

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
    pub(super) fn no_rows(index: u64) -> Outcome {
        let position = Some(ReadPosition { index, rev: None });
        Outcome::Rows(QueryResult { value: Output::Complete("[]".into()), position, next: None })
    }

    /// The JSON of a read.
    pub fn into_output(self) -> Result<QueryResult<Output>> {
        match self {
            Outcome::Rows(output) | Outcome::Value(output) => Ok(output),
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
    },
    CollectionChanged {
        collection: String,
        /// A participle, such as `created`.
        action: String,
        index: u64,
    },
    CollectionDropped {
        collection: String,
        index: u64,
    },
}
