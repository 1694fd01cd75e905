//! Binds the clauses of a query. Each expression in them goes through the [passes](super).
//!
//! - `builder`: the state for one query, and queries inside it; `body`: `WITH`, the body and the order of a query
//! - `select`: one `SELECT`, with its `from`, `join`, `list` and `group`
//! - `set_operation`, `with`: queries that consist of others

mod body;
mod builder;
mod from;
mod group;
mod join;
mod list;
mod select;
mod set_operation;
mod with;

pub(super) use body::unsupported_clauses;
pub(super) use builder::Builder;
