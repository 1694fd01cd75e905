//! SQL's join: one row for each matching pair, in the order of the input and then of the foreign rows. The way in which
//! the matches are found changes neither the rows nor their order.
//!
//! - `pairs`: evaluates the condition, and completes outer joins
//! - `candidates`: the foreign rows that may match a row, from an index or a hash table
//! - `reduce`: a hash table of only the documents that the input asks for
//! - `search`: the foreign rows for a join without an equality
//! - `elements`: the rows of `UNNEST`

mod candidates;
mod elements;
mod pairs;
mod reduce;
mod search;

pub use candidates::is_indexed;
pub(super) use pairs::run;
pub use search::is_indexed as is_search_indexed;
