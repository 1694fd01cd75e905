//! The first pass: turns an expression of the syntax tree into a [`Term`](super::term::Term) whose names are resolved.
//!
//! - `walker`: the state of the pass; `expression`: names, constants and operators; `operands`: words in double quotes
//! - `call`, `cast`, `time_zone`: functions
//! - `aggregate`, `window`, `window_definition`, `subquery`: expressions that read other rows

mod aggregate;
mod call;
mod cast;
mod expression;
mod operands;
mod subquery;
mod tables;
mod time_zone;
mod walker;
mod window;
mod window_definition;

pub(super) use tables::TABLE_FUNCTIONS;
#[cfg(test)]
pub(in crate::dialect) use tables::{AGGREGATES, WINDOW_FUNCTIONS};
pub(super) use walker::{NamedWindows, Walker};
