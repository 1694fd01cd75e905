//! The memory of queries, and the disk space that they use instead when it is short.
//!
//! - `pool`: the memory that all queries of a node share
//! - `budget`: one query's part of it, and its cancellation; `row`: the large rows between its operators
//! - `time_slices`: the cores that long queries take in turns
//! - `spill`: the node's temporary file
//! - `record`, `sorter`, `table`, `spool`: an external sort, a lookup table and a queue, for the operators that spill
//! - `range_table`: rows that a join looks up by ranges

mod budget;
mod pool;
mod range_table;
mod record;
mod row;
mod shapes;
mod sorter;
mod spill;
mod spool;
mod table;
#[cfg(test)]
pub(crate) mod tests;
mod time_slices;

pub use budget::{Budget, Consumer, Reservation};
pub use pool::{MAX_REQUIRED_BYTES, Pool};
pub use range_table::{KeyRange, RangeEntry, RangeTable};
pub(crate) use record::{Record, pack, unpack};
pub(super) use row::{LARGE_ROW_BYTES, RowMemory};
pub(super) use shapes::ShapeMemory;
pub(crate) use sorter::Sorter;
pub use spill::{RunRecords, RunWriter, SpillFile};
pub(super) use spool::Spool;
pub use table::Table;
