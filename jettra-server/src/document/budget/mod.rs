//! Deterministic limits on the work of a replicated command.
//!
//! - [`steps`]: the step budget; `rule_budget`: the budget of validation rules
//! - `compile_cost`, `regex_cost`, `metered_pattern`: the cost of regular expressions
//! - `combining_marks`: the part of collating that is not linear
//! - `narrow`: the part of a large document that a computation reads

pub(crate) mod combining_marks;
pub(super) mod compile_cost;
pub(super) mod metered_pattern;
pub(crate) mod narrow;
pub(super) mod regex_cost;
pub(super) mod rule_budget;
pub mod steps;
