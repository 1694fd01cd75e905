//! A query whose names are resolved, and its translation to a plan of the query engine.
//!
//! - `tree`: the query; `terms`: its groups and order; `window`: its calls with `OVER`; `redact`: its text without values
//! - `statement`: the query with the means to bind it again; `fields`: the facts about documents that decide names
//! - `planner`: plans set operations and derived tables; `lower`: one `SELECT`; `nearest`: one with a vector index
//! - `conjuncts`: the parts of a condition; `push_down`: those that a derived table can apply
//! - `estimate`, `join_order`: the order of the sources; `joins`: their operators; `searches`: those without an
//!   equality; `sides`: their keys; `stars`: the names of their fields
//! - `subquery`: runs the uncorrelated subqueries; `layout`: assigns columns to fields and to the other subqueries

mod conjuncts;
mod estimate;
mod fields;
mod join_order;
mod joins;
mod layout;
mod lower;
mod nearest;
mod planner;
mod push_down;
mod redact;
mod searches;
mod sides;
mod stars;
mod statement;
mod subquery;
mod terms;
mod tree;
mod window;

pub(super) use fields::{FieldFinder, SAMPLE_DOCUMENTS, Unqualified};
pub(super) use statement::Rebind;
pub use statement::Select;
pub(super) use terms::{Aggregate, Groups, Order};
pub(super) use tree::{
    Block, Column, Combination, Derived, EXPANSION, Item, Member, Membership, Output, Quantified, Query, SetOperator,
    Source, Subqueries, Subquery,
};
pub(super) use window::{Analytic, Window, WindowCall, WindowKeys};

pub(super) use crate::query::logical::Summary;
