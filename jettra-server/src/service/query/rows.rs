//! The results of queries.

use serde::{Deserialize, Serialize};

use crate::error::Result;

/// The result of a read from one revision of a database.
#[derive(Debug, Serialize, Deserialize)]
pub struct QueryResult<T> {
    pub value: T,
    /// `None` if the node has applied no entry yet.
    pub position: Option<ReadPosition>,
    /// The cursor of the next page, if there is one.
    pub next: Option<String>,
}

/// The point in the log that a result reflects.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct ReadPosition {
    pub index: u64,
    /// The revision, if the query can be continued at it.
    pub rev: Option<u64>,
}

impl<T> QueryResult<T> {
    pub fn map<U>(self, convert: impl FnOnce(T) -> U) -> QueryResult<U> {
        QueryResult { value: convert(self.value), position: self.position, next: self.next }
    }

    pub fn try_map<U>(self, convert: impl FnOnce(T) -> Result<U>) -> Result<QueryResult<U>> {
        Ok(QueryResult { value: convert(self.value)?, position: self.position, next: self.next })
    }
}
