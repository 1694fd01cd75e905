//! Reads the documents in ranges of ids.

use std::ops::Bound;
use std::sync::Arc;

use super::cutoff::Cutoff;
use super::reader::{Hit, Pending, Reader, SCAN_COST, items};
use crate::document::filter::Needles;
use crate::document::geo;
use crate::error::Result;
use crate::query::memory::LARGE_ROW_BYTES;
use crate::query::optimize::access::{IdRange, single_id};
use crate::query::source::{Found, Items, Positioned};
use crate::storage::{Order, Screen, Screened};

impl Reader {
    /// The documents in ranges of ids. They come in the order of the scan if that is by `_id`.
    pub fn documents(self: &Arc<Self>, ids: Arc<[IdRange]>) -> Items<Hit> {
        self.ranges(ids, None)
    }

    /// Like [`Reader::documents`], but documents that do not match may be counted and dropped, also by other threads.
    /// So may those beyond `cutoff`. One step can then be long, so a race cannot use it.
    pub fn screened_documents(self: &Arc<Self>, ids: Arc<[IdRange]>, cutoff: Option<Arc<Cutoff>>) -> Items<Hit> {
        if (self.scan.filter.is_all() && cutoff.is_none()) || ids.iter().all(|range| single_id(range).is_some()) {
            return self.documents(ids);
        }

        let filter = self.scan.filter.clone();
        let needles = Needles::of(&filter);
        let alternatives = self.alternatives().cloned();
        let has_region = filter.test.has_region();
        let matches = move |body: &[u8]| match &needles {
            // The query must reserve memory for a large document.
            _ if body.len() >= LARGE_ROW_BYTES => None,
            _ if has_region && geo::parsed_bytes(body) >= LARGE_ROW_BYTES => None,
            Some(needles) if needles.rule_out(body) => Some(false),
            _ if let Some(alternatives) = &alternatives => alternatives.matches(&filter, body).ok(),
            _ => filter.matches(body).ok(),
        };
        // The filter comes first, because its errors must not depend on the cutoff.
        let screen =
            move |body: &[u8]| Some(matches(body)? && !cutoff.as_ref().is_some_and(|cutoff| cutoff.excludes(body)));
        self.ranges(ids, Some(Arc::new(screen)))
    }

    fn ranges(self: &Arc<Self>, ids: Arc<[IdRange]>, screen: Option<Screen>) -> Items<Hit> {
        let reader = self.clone();
        let order = self.id_order().unwrap_or(Order::Ascending);

        let count = ids.len();
        let open = move |n: usize| -> Items<Hit> {
            let range = &ids[if order == Order::Ascending { n } else { ids.len() - 1 - n }];
            if let Some(id) = single_id(range) {
                return Box::new(std::iter::once(Ok(Hit {
                    id: id.clone(),
                    pending: Pending::Filter,
                    ..Hit::default()
                })));
            }

            let mut cursor =
                RangeCursor { reader: reader.clone(), range: range.clone(), order, screen: screen.clone(), open: None };
            if let Some(last) = reader.after.as_ref().filter(|_| reader.id_order().is_some())
                && !matches!(&*cursor.start(), Bound::Included(id) | Bound::Excluded(id) if !reader.is_passed(None, id))
            {
                *cursor.start() = Bound::Excluded(last.id.clone());
            }
            items(move || cursor.next_hit())
        };
        if count == 1 { open(0) } else { Box::new((0..count).flat_map(open)) }
    }
}

struct RangeCursor {
    reader: Arc<Reader>,
    range: IdRange,
    order: Order,
    screen: Option<Screen>,
    open: Option<Items<Screened<Positioned>>>,
}

impl RangeCursor {
    fn start(&mut self) -> &mut Bound<String> {
        if self.order == Order::Ascending { &mut self.range.0 } else { &mut self.range.1 }
    }

    fn next_hit(&mut self) -> Result<Option<Hit>> {
        self.reader.row.prepare()?;
        loop {
            let open = self.open.get_or_insert_with(|| {
                let [from, to] = [&self.range.0, &self.range.1].map(|bound| bound.as_ref().map(String::as_str));
                self.reader.source.screened(from, to, self.order, self.screen.clone())
            });
            let ((Found { id, body }, position), pending) = match open.next().transpose()? {
                None => return Ok(None),
                Some(Screened::Undecided(found)) => (found, Pending::Filter),
                Some(Screened::Accepted(found)) => (found, Pending::Nothing),
                Some(Screened::Rejected { count, bytes }) => {
                    self.reader.row.hold(0)?;
                    self.reader.count_documents(count, bytes);
                    self.reader.charge(SCAN_COST * count as u64)?;
                    continue;
                }
            };

            let bytes = body.len();
            if self.reader.row.try_hold(bytes) {
                self.reader.count_documents(1, bytes);
                self.reader.charge(SCAN_COST)?;
                return Ok(Some(Hit { id, position, body: Some(body), pending, ..Hit::default() }));
            }

            // The query waits without the document and the data that was read ahead.
            drop(body);
            self.open = None;
            *self.start() = Bound::Included(id);
            self.reader.row.hold(bytes)?;
        }
    }
}
