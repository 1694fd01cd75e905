//! Logical plans: what a query computes, whichever language it was written in.
//!
//! - `plan`: a scan and its stages. Joins, unions and facets contain further plans
//! - `demand`: what the stages need from the scan; `dependencies`: their other inputs
//! - `parse`: the table of pipeline stages; `arguments`: their checks; `bind`: variables of `let`
//! - `projection`, `columns`, `joined_names`: the fields of a result; `positions`: of those that are removed and set again
//! - `group`, `accumulator`, `ranking`, `distribution`: groups and their values
//! - `order`, `join`, `lookup`, `graph`, `unwind`, `geo_near`, `vector_search`: the operands of those stages
//! - `nested`: subqueries, set operations and recursion; `row_key`: the rows that they count as equal
//! - `window`: window functions and their frames
//! - `fill`, `densify`: the stages that complete a series; `partition_fields`: their partitions
//! - `reads`: the paths that a transaction must validate
//! - `sources`: the collections whose writes a query must wait for
//! - `target`: the operands of `$out` and `$merge`; `granularity`: the bounds of `$bucketAuto`
//! - `report`: the stages that return statistics
//! - `short_steps`, `shape_hash`: whether a plan may run inline, and the key of its history
//! - `redact`: a plan without its values; `collate`: a plan under a collation

pub(super) mod accumulator;
mod arguments;
pub(super) mod bind;
mod collate;
mod columns;
mod demand;
pub(super) mod densify;
mod dependencies;
mod distribution;
mod fill;
mod geo_near;
pub(super) mod granularity;
mod graph;
mod group;
mod join;
mod joined_names;
pub(super) mod lookup;
mod nested;
mod order;
mod parse;
mod partition_fields;
mod plan;
mod positions;
mod projection;
pub(super) mod ranking;
mod reads;
mod redact;
mod report;
mod row_key;
mod shape_hash;
mod short_steps;
mod sources;
mod target;
mod unwind;
mod vector_search;
mod window;

pub(super) use crate::document::projection::reshape::placed;
pub use accumulator::{Accumulator, Summary};
pub use bind::{CommandTime, Variables};
pub use columns::{Column, Output};
pub use demand::Demand;
pub use dependencies::Dependencies;
pub(super) use graph::GraphLookup;
pub use group::Group;
pub use join::{
    ArraySide, ELEMENT, Foreign, ForeignCollection, Join, JoinKey, JoinKind, JoinMode, JoinRange, JoinSearch,
    JoinState, ORDINALITY,
};
pub use joined_names::{JoinedNames, StarReads, unnumbered, unused_name};
pub use nested::{Computed, Extension, Invocation, Recursion, SetOperation};
pub use order::{OrderBy, OrderKey, SortKey};
pub(super) use parse::bound_pipeline;
pub(super) use plan::{Facets, Lookup};
pub use plan::{IndexChoice, Input, KeyBounds, Operator, Pipeline, Plan, Scan, Stage};
pub use projection::FindProjection;
pub use report::{Report, ReportKind};
pub use row_key::RowKey;
pub use shape_hash::ShapeHash;
pub use target::{Merge, Target, WhenMatched, WhenNotMatched};
pub(super) use unwind::Unwind;
#[cfg(test)]
pub(crate) use window::reference as window_functions;
pub use window::{Frame, FrameBound, KeyType, Window, WindowFunction, WindowOrder, WindowOutput};
#[cfg(test)]
pub(crate) use {accumulator::reference as accumulators, parse::reference as stages};
