//! The results of statements.

use serde::{Deserialize, Serialize};

use crate::service::bulk_write::BulkSummary;
use crate::service::indexes::IndexCreation;
use crate::service::query::rows::QueryResult;
use crate::service::update_spec::UpdateResult;

/// The result of a statement. `R` holds the bytes of a read.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StatementResult<R> {
    /// Rows in the caller's format.
    Rows(QueryResult<R>),
    /// One JSON value: a document, `null`, or a query plan.
    Value(QueryResult<R>),
    Count(QueryResult<u64>),
    Write(WriteSummary),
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
    CollectionDropped {
        collection: String,
        index: u64,
    },
}
