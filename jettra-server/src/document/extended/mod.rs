//! The `bson` value model: BSON values as Extended JSON text.
//!
//! A bare integer is an int32, or an int64 if it does not fit. A number with a point or an exponent is a double. Every
//! other type that JSON lacks is an object with a reserved key, such as `{"$oid":"…"}`. Each value has one stored form.
//!
//! - `typed`: the wrapped values, parsed and written; `common`, `double`, `binary`: shortcuts for the frequent ones
//! - `normalize`: from any Extended JSON to the stored form; `nan`: the forms that Extended JSON lacks
//! - `types`: the names and numbers of the BSON types
//! - [`id`]: the storage key of an `_id`

mod binary;
mod common;
mod double;
pub mod id;
pub(crate) mod nan;
mod normalize;
#[cfg(test)]
mod tests;
mod typed;
mod types;

pub(crate) use binary::StoredBinary;
pub(crate) use common::{Common, Digits};
pub(crate) use double::{SURROUNDING_BYTES, read_double, read_listed_double};
pub(crate) use normalize::{check_name, normalize};
pub(super) use typed::wrapper_kind;
pub(crate) use typed::{Typed, UNDEFINED, is_dbref_field, is_wrapped, number_text};
pub(crate) use types::BsonType;
