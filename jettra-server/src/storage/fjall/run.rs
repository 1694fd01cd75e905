//! A run of tables, and the part of it that a key range covers.

use std::ops::Bound;

use lsm_tree::InternalValue;

use super::table::Table;

pub(super) type Item = lsm_tree::Result<InternalValue>;

/// Tables with disjoint key ranges, in key order.
pub(super) type Run = Vec<Table>;

/// The tables of `run` that may have keys between the bounds.
pub(super) fn overlapping<'a>(run: &'a [Table], from: Bound<&[u8]>, to: Bound<&[u8]>) -> &'a [Table] {
    let start = match from {
        Bound::Included(key) => run.partition_point(|table| table.last_key() < key),
        Bound::Excluded(key) => run.partition_point(|table| table.last_key() <= key),
        Bound::Unbounded => 0,
    };
    let end = match to {
        Bound::Included(key) => run.partition_point(|table| table.first_key() <= key),
        Bound::Excluded(key) => run.partition_point(|table| table.first_key() < key),
        Bound::Unbounded => run.len(),
    };
    run.get(start..end).unwrap_or_default()
}
