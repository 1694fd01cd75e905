//! The version of the query language under which a filter, update, expression or pattern is parsed and evaluated.

use crate::document::model::ValueModel;
use crate::replay::{self, Gate};

/// Selects the operators that exist, and their results, errors and costs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Semantics {
    /// Those of this release. Only for work that a single node does, such as a query.
    Latest,
    /// Those of a feature level, which are the same in every release. `apply` uses no others.
    Level(u64),
}

impl Semantics {
    /// Whether the change with this constant of [`crate::feature`] or [`crate::replay`] applies.
    pub fn has(self, gate: impl Into<Gate>) -> bool {
        match self {
            Semantics::Latest => true,
            Semantics::Level(level) => gate.into().is_on(level),
        }
    }

    /// Whether a number in the path of an expression or of `$unwind` selects an element of an array.
    pub fn has_positions(self, model: ValueModel) -> bool {
        model.is_json() || !self.has(replay::NUMERIC_FIELD_NAMES)
    }
}
