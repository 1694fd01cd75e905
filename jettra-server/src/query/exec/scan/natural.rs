//! Scans of a whole collection in insertion order.

use std::sync::Arc;

use super::reader::{FETCH_COST, Hit, Pending, Reader, SCAN_COST, items};
use crate::document::sort::NaturalOrder;
use crate::error::Result;
use crate::query::cursor::Boundary;
use crate::query::optimize::access::ALL_IDS;
use crate::query::source::{Entry, Items};
use crate::storage::Order;

/// A scan stays with lookups until it has rejected this many documents, and at least this share of the collection.
const MIN_REJECTED: u64 = 256;
const REJECTED_DIVISOR: u64 = 32;

/// The documents from the end of the previous page on, before [`Reader::verify`].
pub fn candidates(reader: &Arc<Reader>, direction: Order) -> Items<Hit> {
    let pending = if reader.scan.filter.is_all() { Pending::Nothing } else { Pending::Filter };
    let entries = reader.source.by_position(reader.after.as_ref().and_then(|after| after.position), direction);

    let reader = reader.clone();
    Box::new(entries.map(move |entry| {
        let Entry { position, id, .. } = entry?;
        reader.charge(1)?;
        Ok(Hit { id, position, pending, ..Hit::default() })
    }))
}

/// The matching documents. Each one costs a lookup, so if few match, the rest come from a scan by id and a sort.
pub fn hits(reader: Arc<Reader>, direction: Order) -> Items<Hit> {
    let max_rejected = match reader.source.natural_order() {
        NaturalOrder::ByInsertion => MIN_REJECTED.max(reader.source.estimated_count() / REJECTED_DIVISOR),
        // A tail reads only the end of its collection.
        _ => u64::MAX,
    };
    let mut candidates = candidates(&reader, direction);
    let mut rest: Option<Items<Hit>> = None;
    let mut matched = 0;
    let mut rejected = 0;

    items(move || {
        loop {
            if let Some(rest) = &mut rest {
                return rest.next().transpose();
            }
            let Some(hit) = candidates.next().transpose()? else { return Ok(None) };

            if rejected >= max_rejected && rejected * SCAN_COST > matched * FETCH_COST {
                rest = Some(sorted_from(&reader, hit, direction)?);
            } else if let Some(hit) = reader.verify(hit, None)? {
                matched += 1;
                return Ok(Some(hit));
            } else {
                rejected += 1;
            }
        }
    })
}

/// The matches from the candidate `first` on.
fn sorted_from(reader: &Arc<Reader>, first: Hit, direction: Order) -> Result<Items<Hit>> {
    let first = Boundary { values: Vec::new(), position: first.position, id: first.id };
    let remaining = |hit: Hit| -> Result<Option<Hit>> {
        let Some(mut hit) = reader.verify(hit, None)? else { return Ok(None) };
        reader.locate(&mut hit)?;

        let order = first.compare_tiebreaker(hit.position, &hit.id);
        let remains = if direction == Order::Ascending { order.is_ge() } else { order.is_le() };
        Ok(remains.then_some(hit))
    };
    reader
        .sorted(reader.screened_documents([ALL_IDS].into(), None).filter_map(|hit| hit.and_then(remaining).transpose()))
}
