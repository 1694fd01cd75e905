//! Documents and the pure operations on them: validation, filters, updates, expressions and index keys.
//!
//! Input is parsed into types that cannot hold an invalid value. Nothing here knows the store or the log, so `apply` and
//! queries share this code.
//!
//! - [`names`]: the names of databases, collections and nodes, and the ids of documents; `body`: an incoming document
//! - [`json`]: JSON that stays as it was written; [`extended`]: BSON types as JSON; [`model`]: the value model of a database
//! - [`value`], [`number`], [`date`], [`path`]: values, arithmetic, instants, and the paths that lead to a value
//! - `placeholder`: text that stands for a missing value
//! - [`filter`], [`expression`], [`sort`], [`projection`], [`update`]: the query language; [`parsing`]: what its parsers share
//! - [`collation`], `pattern`, [`text`], [`geo`], [`vector`]: string order, regular expressions, terms, geometry and vectors
//! - [`index`]: index definitions and their keys
//! - [`options`], [`validation`]: the options of a collection, and the rules for its documents
//! - [`budget`], [`environment`]: the limits of a replicated command, and its inputs other than the document
//! - `libraries`: records the use of libraries whose results change between releases
//! - `unicode`: pinned character data; `golden`: the recorded results of each feature level

mod body;
pub mod budget;
pub mod collation;
pub mod date;
pub mod environment;
pub mod expression;
pub mod extended;
pub mod filter;
pub mod geo;
#[cfg(test)]
mod golden;
pub mod index;
pub mod json;
pub(crate) mod libraries;
pub mod model;
pub mod names;
pub mod number;
pub mod options;
pub mod parsing;
pub mod path;
mod pattern;
pub(crate) mod placeholder;
pub mod projection;
pub mod sort;
pub mod text;
mod unicode;
pub mod update;
pub mod validation;
pub mod value;
pub mod vector;

pub use body::{Document, IdentifiedDocument, too_large};
pub use collation::{Collate, Collation};
pub use environment::Environment;
pub use filter::Filter;
pub use index::IndexDefinition;
pub use model::ValueModel;
pub use names::{CollectionName, DatabaseName, DocumentId, NodeName};
pub use sort::Sort;
pub use update::patch::MergePatch;
pub use value::Value;
