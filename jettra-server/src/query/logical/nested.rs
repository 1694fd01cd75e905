//! The parts of an SQL plan that run other plans. `P` is the plan type, which contains them in turn.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;

use super::row_key::RowKey;
use crate::document::expression::Expression;
use crate::query::memory::Table;

/// A correlated plan, and the values that it takes from the current row.
#[derive(Debug, Clone)]
pub struct Invocation<P> {
    pub plan: Arc<P>,
    /// The fields of the object that the plan reads through [`Extension::Parameters`].
    pub arguments: Vec<(String, Expression)>,
}

/// The value of a column that is appended to a row.
#[derive(Debug, Clone)]
pub enum Extension<P> {
    Null,
    /// The arguments of the innermost [`Invocation`].
    Parameters,
    Subquery {
        invocation: Invocation<P>,
        /// Whether the value is the existence of a row. Otherwise it is the only column of the only row.
        is_exists: bool,
        /// The value is NULL unless this holds, so that a branch of `CASE` that is not taken cannot fail.
        guard: Option<Box<Expression>>,
    },
}

/// Rows that do not come from a scan.
#[derive(Debug, Clone)]
pub enum Computed<P> {
    Constant(Arc<[Bytes]>),
    /// The result of a plan, which its first reader stores for the others.
    Shared(Arc<P>, Arc<OnceLock<Arc<Table>>>),
    Recursive(Arc<Recursion<P>>),
    /// The rows of the previous iteration of the recursion with this number.
    WorkingTable(usize),
}

/// The rows of `anchor`, followed by those of `step` until it returns none.
#[derive(Debug)]
pub struct Recursion<P> {
    pub number: usize,
    pub anchor: P,
    pub step: P,
    /// Whether a row that has occurred before is dropped.
    pub is_distinct: bool,
    pub key: RowKey,
}

/// `INTERSECT` or `EXCEPT`.
#[derive(Debug)]
pub struct SetOperation<P> {
    pub other: P,
    pub is_intersection: bool,
    /// Whether duplicates count once. Otherwise each row of `other` pairs with one equal row of the input.
    pub is_distinct: bool,
    pub key: RowKey,
}
