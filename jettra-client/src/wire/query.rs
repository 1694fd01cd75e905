//! Query plans, and the summaries that commands and bulk writes return.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The plan and the cost of a query.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Explanation {
    /// The plan as a tree. Each step has a `stage` and reads from its `input` or `inputs`.
    pub plan: Value,
    /// The indexes that were considered.
    #[serde(default)]
    pub candidates: Vec<Candidate>,
    /// The number of index entries read.
    pub keys_examined: u64,
    /// The number of documents read.
    pub documents_examined: u64,
    /// The number of documents in the result.
    pub returned: u64,
    /// Whether the documents were sorted in memory.
    pub sort_in_memory: bool,
    /// The execution time in milliseconds.
    pub ms: f64,
    /// The revision that the query read.
    pub revision: u64,
    /// A suggestion for an index that would make the query faster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advice: Option<String>,
}

/// The plan and the cost of an operation, with the alternatives. It is also the result of an `EXPLAIN` statement.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Explanation"))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct PlanReport {
    /// The plan for the first collection, and the cost of the whole operation.
    #[serde(flatten)]
    pub explanation: Explanation,
    /// The other plans that were considered for the first collection.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rejected_plans: Vec<RejectedPlan>,
    /// The first plan for each further collection.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scans: Vec<ScanPlan>,
}

/// A plan that the planner did not choose.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct RejectedPlan {
    /// The plan as a tree.
    pub plan: Value,
    /// The number of index entries that its trial read.
    pub keys_examined: u64,
    /// The number of documents that its trial read.
    pub documents_examined: u64,
    /// Whether it would sort in memory.
    pub sort_in_memory: bool,
}

/// The plan for a collection that a join or a union reads.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ScanPlan {
    /// The name of the collection.
    pub collection: String,
    /// The plan as a tree.
    pub plan: Value,
}

/// An index that the planner considered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "IndexCandidate"))]
pub struct Candidate {
    /// The name of the index.
    pub index: String,
    /// Whether the query uses the index.
    pub taken: bool,
    /// The reason for the choice: a phrase, or a code such as `no_condition`.
    pub why: String,
}

/// The result of a command that returns no rows, such as `{"message":"3 documents updated","count":3}`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "CommandResult"))]
pub struct CommandAnswer {
    /// A summary; after an insert of one document, its `_id`.
    pub message: String,
    /// The number of documents counted, inserted, deleted, or matched by an update.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub count: Option<u64>,
    /// The number of documents that an update changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub modified: Option<u64>,
    /// The `_id`s of the inserted documents, in the order of the command.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ids: Vec<String>,
    /// The revision (log index) of the write.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rev: Option<u64>,
}

/// The effect of a bulk write.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct BulkWriteResult {
    /// The number of documents that `insertOne` operations inserted.
    pub inserted_count: u64,
    /// The number of documents that updates and replacements matched.
    pub matched_count: u64,
    /// The number of matched documents that changed.
    pub modified_count: u64,
    /// The number of deleted documents.
    pub deleted_count: u64,
    /// The number of documents that upserts inserted.
    pub upserted_count: u64,
    /// The id of each inserted document, by the position of its operation.
    #[cfg_attr(feature = "schemars", schemars(with = "BTreeMap<String, String>"))]
    pub inserted_ids: BTreeMap<usize, String>,
    /// The id of each upserted document, by the position of its operation.
    #[cfg_attr(feature = "schemars", schemars(with = "BTreeMap<String, String>"))]
    pub upserted_ids: BTreeMap<usize, String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_explanation_is_read_as_the_contract_shows_it() {
        let json = r#"{"plan":{"stage":"fetch","filter":{"lines.sku":"a"},"input":{"stage":"index","index":"total","direction":"backward","range":["[10","∞)"]}},
            "candidates":[{"index":"total","taken":true,"why":"range on total, gives the sort"},{"index":"_id","taken":false,"why":"no_condition"}],
            "keysExamined":120,"documentsExamined":120,"returned":2,"sortInMemory":false,"ms":1.7,"revision":812,
            "advice":"an index on (\"lines.sku\", total) would examine 2 documents instead of 120"}"#;
        let explanation: Explanation = serde_json::from_str(json).unwrap();
        assert_eq!((explanation.keys_examined, explanation.candidates.len()), (120, 2));
        assert_eq!(explanation.plan["input"]["index"], "total");
    }
}
