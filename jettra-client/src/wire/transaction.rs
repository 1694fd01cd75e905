//! Batches and transactions.

use serde::{Deserialize, Serialize};

/// A batch that was applied.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct BatchWritten {
    /// The revision of the batch.
    pub rev: u64,
    /// The document of each operation, in the order of the request.
    pub results: Vec<super::Saved>,
}

/// A new transaction.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "TransactionStart"))]
pub struct Begun {
    /// The transaction id.
    #[serde(rename = "txID")]
    pub id: String,
    /// The revision that the transaction reads.
    #[serde(default)]
    pub rev: u64,
}
