//! SQL: from text to a statement.
//!
//! `syntax` parses the text with `sqlparser`, which knows far more than is supported here. Each structure of its tree is
//! therefore destructured whole, so that a clause of a newer version does not compile until it is bound or rejected.
//!
//! `statement` hands the tree to `query`, `insert`, `modify` or `index`, which bind its clauses. Each expression in them
//! goes through four passes, as a `term`:
//!
//! 1. `resolve` decides what its names mean, with the one resolver in `names`.
//! 2. `infer` gives each operation a type.
//! 3. `check` finds operands that probably have the wrong type.
//! 4. `lower` converts the operands of comparisons by one rule, and evaluates constants.
//!
//! The passes share the `input`, which they do not change, and the `counters` of the statement's limits.

mod check;
mod clause;
mod compile;
mod context;
mod counters;
mod index;
mod infer;
mod input;
mod insert;
mod lower;
mod modify;
mod names;
mod query;
mod resolve;
mod statement;
mod syntax;
mod term;
mod tokens;

#[cfg(test)]
pub(super) use resolve::{AGGREGATES, WINDOW_FUNCTIONS};
pub(super) use statement::parse;
pub(super) use syntax::Grammar;
