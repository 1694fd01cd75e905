//! Takes a few hits in advance, so that the source can look up their documents together.

use std::collections::VecDeque;
use std::sync::Arc;

use super::reader::{Hit, Pending, Reader};
use crate::error::Result;
use crate::query::logical::Demand;
use crate::query::optimize::access::Access;
use crate::query::source::Items;

/// About as many loads as a core can have in flight.
const MAX_HITS: usize = 16;
const MIN_HITS: usize = 3;
/// Larger documents have blocks of their own, which leaves no search to overlap.
const MAX_MEAN_BYTES: usize = 8 << 10;

/// Like [`Reader::verified`], for hits that are cheap to produce.
pub fn verified(reader: &Arc<Reader>, hits: Items<Hit>, path: &Access) -> Items<Hit> {
    let has_bodies = matches!(path, Access::Documents { .. }) && !path.is_unique();
    // A transaction would depend on the further hits.
    if has_bodies || reader.source.unrecorded().is_some() || reader.source.mean_bytes() > MAX_MEAN_BYTES {
        return reader.verified(hits, path);
    }

    let feeds_sort = !path.is_ordered() && reader.tiebreaker_order().is_none();
    let lookahead = Lookahead { reader: reader.clone(), hits: hits.fuse(), queue: VecDeque::new(), feeds_sort };
    reader.verified(Box::new(lookahead), path)
}

struct Lookahead {
    reader: Arc<Reader>,
    hits: std::iter::Fuse<Items<Hit>>,
    queue: VecDeque<Result<Hit>>,
    /// A sort reads every document, whatever the offset, the limit and the demand.
    feeds_sort: bool,
}

impl Lookahead {
    /// The id of a hit whose document will be read.
    fn wanted_id<'h>(&self, item: &'h Result<Hit>) -> Option<&'h str> {
        let hit = item.as_ref().ok().filter(|hit| hit.body.is_none())?;
        let has_stand_in = matches!(self.reader.scan.demand, Demand::Count | Demand::Fields { .. });
        let is_returned = !has_stand_in && self.reader.scan.offset == 0;
        (self.feeds_sort || is_returned || hit.pending != Pending::Nothing).then_some(hit.id.as_str())
    }

    /// Queues the hits after `first`. A scan with a limit takes only those that it needs in any case.
    fn gather_from(&mut self, first: &str) -> Result<()> {
        let passed = self.reader.scan.offset.saturating_add(self.reader.work.returned() as usize);
        let goal = self.reader.scan.row_goal().filter(|_| !self.feeds_sort);
        let count = goal.map_or(MAX_HITS, |goal| goal.saturating_sub(passed).min(MAX_HITS));

        while self.queue.len() + 1 < count
            && self.queue.back().is_none_or(|last| self.wanted_id(last).is_some())
            && let Some(next) = self.hits.next()
        {
            self.queue.reserve(count - self.queue.len());
            self.queue.push_back(next);
        }
        if self.queue.len() + 1 < MIN_HITS {
            return Ok(());
        }

        let mut ids = Vec::with_capacity(count);
        ids.push(first);
        ids.extend(self.queue.iter().filter_map(|item| self.wanted_id(item)));
        self.reader.source.gather(&ids)
    }
}

impl Iterator for Lookahead {
    type Item = Result<Hit>;

    fn next(&mut self) -> Option<Result<Hit>> {
        if !self.queue.is_empty() {
            return self.queue.pop_front();
        }

        let first = self.hits.next()?;
        if let Some(id) = self.wanted_id(&first)
            && let Err(error) = self.gather_from(id)
        {
            return Some(Err(error));
        }
        Some(first)
    }
}
