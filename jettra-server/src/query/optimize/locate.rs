//! Plans the search of a single-document update that `apply` evaluates.

use super::access::{Access, IndexAccess, Ties, single_id};
use super::candidates::{Planner, find_small};
use super::id_path;
use crate::query::logical::Scan;
use crate::query::source::Source;
use crate::state;
use crate::storage::Order;
use crate::sys::random::to_hex;

/// Ranges that one command may name.
const MAX_RANGES: usize = 64;

/// The search for one document that matches a scan.
pub struct Search<'a> {
    source: &'a dyn Source,
    scan: Scan,
}

impl<'a> Search<'a> {
    /// Unless `is_ordered`, any matching document will do, and not only the first in the order of the scan.
    pub fn new(source: &'a dyn Source, scan: Scan, is_ordered: bool) -> Self {
        Search { source, scan: Scan { goal: is_ordered.then_some(1), ..scan } }
    }

    /// Whether [`Search::access`] may read the store, and so block.
    pub fn may_block(&self) -> bool {
        self.scan.filter.has_alternatives() || self.contenders().len() > 1
    }

    /// The only id that can match, if the filter names one.
    pub fn by_id(&self) -> Option<state::Access> {
        let ids = id_path::ranges(&self.scan.filter.conjuncts(), self.source.model())?;
        self.command(&Access::Documents { ids: ids.into(), order: None })
    }

    fn contenders(&self) -> Vec<Access> {
        let mut paths = Planner::new(self.source, &self.scan).contenders().unwrap_or_default();
        paths.retain(|path| path.is_narrowed() || path.as_index().is_some());
        paths
    }

    /// Where `apply` finds the document. `None` if the best path needs a scan of the collection, a merge or a sort.
    pub fn access(&self) -> Option<state::Access> {
        // `apply` does not search in insertion order.
        if self.scan.sort.is_natural() && self.source.insertion_order().is_some() {
            return self.by_id();
        }
        let mut paths = self.contenders();
        paths.sort_by_cached_key(|path| self.command(path).is_none());
        let small = (paths.len() > 1).then(|| find_small(self.source, &paths)).flatten();
        self.command(paths.get(small.unwrap_or(0))?)
    }

    fn command(&self, path: &Access) -> Option<state::Access> {
        match path {
            Access::Documents { ids, .. } if ids.len() == 1 => single_id(&ids[0]).cloned().map(state::Access::Id),
            Access::Index(access) if access.is_special() => None,
            Access::Index(access) if access.ranges.len() <= MAX_RANGES => {
                (self.scan.goal.is_none() || is_order_of_apply(access)).then(|| state::Access::Index {
                    index: access.index.id,
                    ranges: access.ranges.iter().map(|(from, to)| (to_hex(from), to.as_deref().map(to_hex))).collect(),
                    is_descending: access.direction() == Order::Descending,
                    is_multikey: access.index.is_multikey,
                })
            }
            _ => None,
        }
    }
}

/// `apply` reads one range after the other, and equal keys by ascending id in either direction.
fn is_order_of_apply(access: &IndexAccess) -> bool {
    access.order.as_ref().filter(|order| order.streams.len() == 1).is_some_and(|order| match order.ties {
        Ties::InOrder => order.direction == Order::Ascending || order.sorted.end < access.keys().len(),
        Ties::Reversed => order.direction == Order::Descending,
        Ties::SortIds(_) | Ties::SortDocuments => false,
    })
}
