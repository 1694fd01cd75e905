//! Scans of which only the number of documents matters, and that need no hit for each of them.

use std::sync::Arc;

use bytes::Bytes;

use super::reader::Reader;
use crate::error::Result;
use crate::query::logical::Demand;
use crate::query::optimize::access::Access;
use crate::query::source::{Found, Items};

/// The number of matches, if it is the number of entries of an index path and the source can count those.
pub fn count_entries(reader: &Reader, path: &Access) -> Result<Option<u64>> {
    let is_count = reader.scan.demand == Demand::Count && !reader.scan.is_paged();
    let Some(access) = path.as_index().filter(|access| is_count && access.is_exact() && !access.is_special()) else {
        return Ok(None);
    };
    // A document may have several keys, but none of them twice.
    let is_one_key = access.has_whole_keys() && access.ranges.len() == 1;
    if access.index.multikey.is_set() && !is_one_key {
        return Ok(None);
    }

    let mut total = 0;
    for (from, to) in &access.ranges {
        let Some(count) = reader.source.count_entries(access.index.id, from, to.as_deref(), &reader.budget)? else {
            return Ok(None);
        };
        total += count;
    }
    reader.count_keys(total);
    Ok(Some(total))
}

/// This many empty documents.
pub fn stand_ins(reader: Arc<Reader>, count: u64) -> Items<Found> {
    /// Passing one on takes less time than counting a step.
    const ROWS_PER_STEP: u64 = 8;

    Box::new((0..count).map(move |n| {
        if n.is_multiple_of(ROWS_PER_STEP) {
            reader.budget.step()?;
        }
        reader.work.count_returned();
        Ok(Found { id: String::new(), body: Bytes::from_static(b"{}") })
    }))
}
