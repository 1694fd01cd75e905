//! Supplies the documents for the [diagnostics](crate::dialect::diagnostics) of SQL. None of this runs in `apply`.
//!
//! - `aliases`: decides the aliases in another case
//! - `guard`: guards the writes by id, which otherwise read nothing on this node
//! - `warnings`: the warnings of a statement, from a `sample` of each collection and a `cache` of the evidence

pub mod aliases;
pub mod cache;
pub mod guard;
mod sample;
pub mod warnings;
