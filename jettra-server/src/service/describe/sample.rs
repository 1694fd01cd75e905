//! Chooses the documents of a description. The work is limited by the size of the sample, and the same data gives the
//! same sample.

use std::collections::VecDeque;
use std::ops::Bound::{self, Excluded, Included, Unbounded};
use std::sync::Arc;

use bytes::Bytes;

use crate::document::{Filter, ValueModel};
use crate::error::Result;
use crate::query::Budget;
use crate::query::exec::Executor;
use crate::query::logical::Scan;
use crate::query::source::{Found, Items, Source};
use crate::storage::Order;

/// Large documents get a smaller sample, of about this size.
const SAMPLE_BYTES: u64 = 32 << 20;
/// An unbiased sample needs one scan, whose result is cached. The scan may read this much per requested document.
const SCANNED_DOCUMENTS: u64 = 2_000;
const SCANNED_BYTES: u64 = 1 << 20;
/// The rows of a view that are read per requested document.
const VIEW_ROWS: u64 = 20;
/// A collection that is too large to scan is sampled in about this many runs of consecutive documents.
const RUNS: usize = 100;

pub(super) struct Sample {
    pub documents: Items<Bytes>,
    /// The number of all documents, if it is known.
    pub population: Option<u64>,
}

pub(super) fn of_collection(source: &Arc<dyn Source>, size: u64, budget: &Budget) -> Result<Sample> {
    let count = source.count();
    let bytes = count.saturating_mul(source.mean_bytes() as u64);
    let positions = positions(count, bytes, size);

    let ids = if positions.len() as u64 == count {
        None
    } else if count <= size * SCANNED_DOCUMENTS && bytes <= size * SCANNED_BYTES {
        source.at_positions(&positions, budget)?
    } else {
        Some(spread_ids(source.as_ref(), positions.len(), budget)?)
    };

    let source = source.clone();
    let documents: Items<Bytes> = match ids {
        Some(ids) => Box::new(ids.into_iter().filter_map(move |id| source.document(&id).transpose())),
        None => pick(source.documents(Unbounded, Unbounded, Order::Ascending), positions),
    };
    Ok(Sample { documents, population: Some(count) })
}

/// A view has no random access, so this samples its first rows. It reads them twice in order to buffer none.
pub(super) fn of_view(executor: &Executor, name: &str, model: ValueModel, size: u64) -> Result<Sample> {
    let max_rows = size * VIEW_ROWS;
    let scan = Scan { limit: Some(max_rows as usize), ..Scan::new(name, Filter::all(model)) };

    let mut count = 0;
    let mut bytes = 0;
    let mut is_cut = false;
    for row in executor.scan(&scan)? {
        count += 1;
        bytes += row?.body.len() as u64;
        is_cut = count == max_rows || bytes > 4 * SAMPLE_BYTES;
        if is_cut {
            break;
        }
    }

    let documents = pick(executor.scan(&scan)?, positions(count, bytes, size));
    Ok(Sample { documents, population: (!is_cut).then_some(count) })
}

/// A stratified sample: one position from each of up to `size` equal parts. A hash chooses it, because a fixed stride
/// could coincide with a period in the data.
fn positions(count: u64, bytes: u64, size: u64) -> Vec<u64> {
    let affordable = count.saturating_mul(SAMPLE_BYTES) / bytes.max(1);
    let parts = size.min(affordable.max(1)).min(count);

    let mut random = blake3::Hasher::new().finalize_xof();
    let position = |part: u64| {
        let start = part * count / parts;
        let end = (part + 1) * count / parts;
        debug_assert!(start < end);

        let mut offset = [0; 8];
        random.fill(&mut offset);
        start + u64::from_le_bytes(offset) % (end - start)
    };
    (0..parts).map(position).collect()
}

/// The rows at ascending positions.
fn pick(rows: Items<Found>, positions: Vec<u64>) -> Items<Bytes> {
    let end = positions.last().map_or(0, |last| last + 1);
    let picked = (0..end).zip(rows).filter(move |(at, row)| row.is_err() || positions.binary_search(at).is_ok());
    Box::new(picked.map(|(_, row)| row.map(|found| found.body)))
}

/// Up to `size` ids without a scan: bisects the range of ids, and takes the end of each part. Sparse ranges of ids are
/// overrepresented.
fn spread_ids(source: &dyn Source, size: usize, budget: &Budget) -> Result<Vec<String>> {
    let seek = |from: Bound<&str>, to: Bound<&str>, order: Order| -> Result<String> {
        budget.check()?;
        Ok(source.documents(from, to, order).next().transpose()?.map(|found| found.id).unwrap_or_default())
    };

    let run_length = size.div_ceil(RUNS);
    let all = (seek(Unbounded, Unbounded, Order::Ascending)?, seek(Unbounded, Unbounded, Order::Descending)?);
    let mut ranges = VecDeque::from([all]);
    let mut ids = Vec::new();
    while ids.len() + ranges.len() * run_length < size
        && let Some((first, last)) = ranges.pop_front()
    {
        let Some(middle) = between(&first, &last) else {
            ids.push(first);
            continue;
        };
        ranges.push_back((first, seek(Unbounded, Excluded(&middle), Order::Descending)?));
        ranges.push_back((seek(Included(&middle), Unbounded, Order::Ascending)?, last));
    }

    for (first, last) in ranges {
        budget.check()?;
        for found in source.documents(Included(&first), Included(&last), Order::Descending).take(run_length) {
            ids.push(found?.id);
        }
    }

    ids.truncate(size);
    ids.sort_unstable();
    Ok(ids)
}

/// A string above `first` and not above `last`; `None` if they are equal.
fn between(first: &str, last: &str) -> Option<String> {
    let mut lower = first.chars();
    for (at, high) in last.char_indices() {
        let low = lower.next();
        if low != Some(high) {
            let middle = (low.map_or(0, u32::from) + u32::from(high)).div_ceil(2);
            return Some(format!("{}{}", &last[..at], char::from_u32(middle).unwrap_or(high)));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::query::MemoryCollection;

    #[test]
    fn large_documents_get_a_smaller_sample() {
        assert_eq!(positions(5_000, 5_000 << 20, 1_000).len(), 32);
        assert_eq!(positions(3, 300, 1_000), [0, 1, 2]);
        assert!(positions(0, 0, 1_000).is_empty());
    }

    #[test]
    fn a_sample_without_a_scan_covers_the_range_of_ids() {
        let ids = (0..5_000).map(|n| format!("order-{n:04}")).chain(["config".to_owned()]);
        let source = MemoryCollection::new(ids.map(|id| (id, Bytes::new())).collect::<Vec<_>>(), ValueModel::Json);
        let ids = spread_ids(&source, 200, &Budget::standalone(|| Ok(()))).unwrap();

        assert_eq!(ids.len(), 200);
        assert!(ids.is_sorted_by(|a, b| a < b));
        for prefix in ["config", "order-0", "order-1", "order-2", "order-3", "order-4999"] {
            assert!(ids.iter().any(|id| id.starts_with(prefix)), "{prefix}");
        }
    }

    proptest! {
        #[test]
        fn a_bisection_separates_any_two_ids(a in "a?(?s).{0,2}", b in "a?(?s).{0,2}") {
            let first = a.as_str().min(b.as_str());
            let last = a.as_str().max(b.as_str());
            match between(first, last) {
                Some(middle) => prop_assert!(first < middle.as_str() && middle.as_str() <= last),
                None => prop_assert_eq!(first, last),
            }
        }
    }
}
