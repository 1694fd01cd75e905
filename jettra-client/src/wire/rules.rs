//! Rule checks.

use serde::{Deserialize, Serialize};

/// The result of checking documents against rules.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct RulesChecked {
    /// The first 100 violations.
    pub violations: Vec<Violation>,
    /// Whether there are more violations.
    pub more: bool,
}

/// A document that violates a rule.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct Violation {
    /// The collection.
    pub col: String,
    /// The `_id` of the document.
    pub id: String,
    /// What is wrong.
    pub message: String,
}
