//! Documents and the pure operations on them: validation, filters, updates, expressions and index keys.
//!
//! This module parses the bytes of requests into types that are valid by construction, and computes documents from other
//! documents. It does not depend on storage, the log or the state; the state machine and the protocols are built on it.
//!
//! - [`names`]: the names of databases, collections and nodes, and document ids
//! - [`json`]: raw JSON, preserved as it was written
//! - [`model`]: the value model of a database; [`extended`]: BSON types as JSON; [`numeric`]: arithmetic in either model
//! - `body`: a whole document on its way in; [`size`]: its limits as text and as BSON; [`zero_names`]: names that BSON lacks
//! - [`value`], [`number`]: values; `value_order`: their total order; [`decimal`]: arithmetic; [`date`]: moments
//! - [`date_literal`], [`numeric_id`]: query operands that stand for stored strings; `expiry`: the dates of a TTL index
//! - `date_string`: the notations of dates that conversions accept; `parse_mode`: the setting that restricts them
//! - [`path`]: dotted paths into a document; [`field_set`]: the fields that a stage reads
//! - [`path_set`]: the parts of a document that a transaction has used; `member_cache`: several paths in one pass
//! - [`filter`]: predicates on documents; [`expression`]: values computed from a document
//! - [`sort`], [`projection`], [`array_projection`]: the order of results, and the fields that they include
//! - [`rule`]: the validation rules in `_rules`; [`schema`]: JSON Schema rules; `work`: their work limit
//! - [`options`]: the options of a collection; [`validator`], `json_schema`, `metered_pattern`: its validator
//! - `numeric_paths`: the paths in a view or validator whose meaning has changed
//! - `semantics`: the language at each feature level; `unicode`: pinned character data; `golden`: the tests of both
//! - [`steps`]: the work budget of a replicated command; `regex_cost`, `index_cost`: what patterns and indexes take of it
//! - [`index`]: index definitions; [`index_key`], [`order_key`]: the keys of a document and their encoding
//! - `key_conditions`, `key_walk`: searches that skip entries by the values in their keys
//! - `index_elements`, [`multikey`]: indexes over arrays; `duplicate_key`: the errors of unique indexes
//! - [`index_pattern`], [`special_index`], `index_fault`: the other index types; [`text`]: terms; [`geo`]: geometry
//! - [`metadata`]: the score or distance of a search result; [`vector`]: vectors and their distances
//! - `patch`: JSON merge patch (RFC 7396); [`update`]: MongoDB's update operators
//! - [`collation`]: the order of strings in a language; `index_collation`: that of an index
//! - `reshape`: the stages that change one document; [`environment`]: the collation, time and seed in a command
//! - [`difference`]: the fields that an update changed
//! - [`compose`]: objects and arrays that are made of others; [`statistics`]: sums and deviations; `zone`: time zones
//! - [`table`]: operator tables; [`place`]: positions in error messages; `pattern`: regular expressions

pub mod array_projection;
mod body;
pub mod collation;
pub mod compose;
pub mod date;
pub mod date_literal;
mod date_string;
pub mod decimal;
pub mod difference;
pub(crate) mod duplicate_key;
pub mod environment;
mod expiry;
pub mod expression;
pub mod extended;
pub(crate) mod field_positions;
pub mod field_set;
pub mod filter;
pub mod geo;
#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::expect_used)]
mod golden;
pub mod index;
mod index_collation;
pub(crate) mod index_contents;
mod index_cost;
mod index_elements;
pub(crate) mod index_fault;
mod index_inputs;
pub mod index_key;
pub mod index_pattern;
pub mod json;
mod json_schema;
pub(crate) mod key_conditions;
pub(crate) mod key_parts;
pub(crate) mod key_walk;
pub(crate) mod member_cache;
mod meta_kind;
pub mod metadata;
mod metered_pattern;
pub mod model;
pub mod multikey;
pub mod names;
pub mod number;
pub mod numeric;
pub mod numeric_id;
mod numeric_paths;
pub mod options;
pub mod order_key;
pub(crate) mod parse_limits;
mod parse_mode;
mod patch;
pub mod path;
pub mod path_set;
mod pattern;
pub(crate) mod percentile;
pub mod place;
pub(crate) mod plain_keys;
pub mod projection;
mod regex_cost;
pub(crate) mod reshape;
pub mod rule;
pub mod schema;
pub(crate) mod semantics;
pub mod size;
pub mod sort;
pub mod special_index;
pub mod statistics;
pub mod steps;
pub mod table;
pub mod text;
pub mod type_loss;
mod unicode;
pub mod update;
pub mod validator;
pub mod value;
mod value_order;
pub mod vector;
mod work;
pub mod zero_names;
mod zone;

pub use body::{Document, IdentifiedDocument, too_large};
pub use collation::{Collate, Collation};
pub use environment::Environment;
pub use filter::Filter;
pub use index::IndexDefinition;
pub use model::ValueModel;
pub use names::{CollectionName, DatabaseName, DocumentId, NodeName};
pub use parse_mode::{Notations, ParseMode};
pub use patch::MergePatch;
pub use sort::Sort;
pub use value::Value;
