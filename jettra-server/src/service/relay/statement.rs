//! The response to a relayed statement.

use jettra_client::json::JsonText;
use jettra_client::wire::Effect;
use serde::{Deserialize, Serialize};

use crate::service::execute::WriteSummary;
use crate::service::query::QueryResult;

/// Exactly one result is present.
#[derive(Default, Serialize, Deserialize)]
pub struct RelayedStatement {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rows: Option<QueryResult<JsonText>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<QueryResult<JsonText>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub count: Option<QueryResult<u64>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub write: Option<WriteSummary>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effect: Option<Box<Effect>>,
}
