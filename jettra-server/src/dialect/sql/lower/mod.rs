//! The last pass: turns a typed [`Term`](super::term::Term) into a [`Scalar`](crate::dialect::scalar::Scalar).
//!
//! - `coerce`: the one rule that converts the operands of comparisons
//! - `expression`: the pass; `collected`: the aggregates and windows that it moves out of expressions
//! - `subquery`: the comparison of `IN` and `ANY`

pub(super) mod coerce;
mod collected;
mod expression;
mod subquery;

pub(super) use collected::Collected;
pub(super) use expression::{Lowering, Mode};
