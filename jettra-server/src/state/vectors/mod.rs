//! A node-local cache of quantized vectors. It only rules out documents, so its contents never change a result.
//!
//! `apply` does not know the cache. Readers update it from the change log (`read::vectors`).
//!
//! - `quantize`: vectors as small integers, and the bounds that follow from their rounding errors
//! - `filter_keys`: the values of the filter fields
//! - `segment`: the vectors of consecutive ids; `rows`: sets of them
//! - `table`: an immutable sequence of segments for one field of an index
//! - `nearest`: the scan for the lowest bounds
//! - `cache`: the tables of a node, within its memory limit

mod cache;
mod filter_keys;
mod nearest;
mod quantize;
mod rows;
mod segment;
mod table;
#[cfg(test)]
mod tests;

pub(super) use self::cache::{CacheKey, VectorCache};
pub(super) use self::filter_keys::FilterKey;
pub use self::filter_keys::FilterRanges;
pub use self::nearest::Candidate;
pub use self::quantize::QuantizedQuery;
pub(super) use self::quantize::quantize;
pub use self::rows::RowSet;
pub(super) use self::segment::{Row, max_rows};
pub(super) use self::table::RowChange;
pub use self::table::{Extent, VectorTable};
