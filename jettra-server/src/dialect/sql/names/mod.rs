//! The one resolver of names: collections, tables of `WITH`, fields and column aliases.
//!
//! - `resolver`: its state, and the values that pass into nested queries; `scope`: the sources of one `SELECT`
//! - `fields`: decides to which source a field belongs; `aliases`: whether a name means a column instead
//! - `record`: records each use for the [checks](crate::dialect::checks)

mod aliases;
mod fields;
mod record;
mod resolver;
mod scope;

pub(super) use aliases::{Meaning, Site};
pub(super) use resolver::{Documents, Findings, Resolver};
pub(super) use scope::{CommonTable, Definition, Merged, Named, NamedColumn, Scope, Shape, TableColumn};
