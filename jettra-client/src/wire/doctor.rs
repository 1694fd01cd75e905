//! The results of the cluster health check (the doctor).

use serde::{Deserialize, Serialize};

/// The result of a cluster health check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct Diagnosis {
    /// Whether there are no findings.
    pub healthy: bool,
    /// The problems, most severe first.
    pub findings: Vec<Finding>,
}

impl Diagnosis {
    /// Creates a diagnosis that is healthy if `findings` is empty.
    pub fn of(findings: Vec<Finding>) -> Self {
        Diagnosis { healthy: findings.is_empty(), findings }
    }
}

/// The result of a cluster health check, with its notices.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
// Generated clients know the response by the name of the older type.
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "Diagnosis"))]
#[non_exhaustive]
pub struct HealthReport {
    /// Whether there are no findings.
    pub healthy: bool,
    /// The problems, most severe first.
    pub findings: Vec<Finding>,
    /// Conditions that may be intended, and do not affect `healthy`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notices: Vec<Finding>,
}

impl HealthReport {
    /// A report that is healthy if there are no findings.
    pub fn new(findings: Vec<Finding>, notices: Vec<Finding>) -> Self {
        HealthReport { healthy: findings.is_empty(), findings, notices }
    }
}

/// A problem found by the health check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct Finding {
    /// When the problem started, as far as this node knows, in milliseconds since 1970.
    pub since: u64,
    /// What is wrong.
    pub what: String,
    /// What still works.
    pub works: String,
    /// What could happen next.
    pub at_risk: String,
    /// The recommended action, with a command if there is one.
    pub next: String,
    /// The affected collection, if any, as `database/collection`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub collection: Option<String>,
}
