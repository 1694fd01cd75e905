//! Plans the search of a single-document update that `apply` evaluates.

use super::access::{Access, IndexAccess, KeyRange, Ties, single_id};
use super::candidates::{Planner, find_small};
use super::walk::WalkPlanner;
use crate::document::projection::metadata::Meta;
use crate::document::sort::NaturalOrder;
use crate::query::logical::Scan;
use crate::query::source::{Entry, Source};
use crate::state::{self, Stats};
use crate::storage::Order;

/// Ranges and ids that one command may name.
const MAX_RANGES: usize = 64;
/// Index entries whose documents one command may have to sort.
const MAX_SORTED: usize = 120;
/// Entries before the first match in an index that only gives the order. The step budget allows twice as many.
const MAX_SKIPPED: usize = 450;
/// A scan is planned up to half of the limits of `apply`, so that concurrent inserts rarely make it decline.
const SCAN_DOCUMENTS: u64 = state::Access::MAX_SCAN_DOCUMENTS / 2;
const SCAN_BYTES: u64 = state::Access::MAX_SCAN_BYTES / 2;
/// A collated comparison is charged so much more that a longer scan would exceed the step budget.
const COLLATED_SCAN_DOCUMENTS: u64 = 250;

/// The search for one document that matches a scan.
pub struct Search<'a> {
    source: &'a dyn Source,
    scan: Scan,
    /// The size of the collection; without it, neither merges nor scans are planned.
    size: Option<Stats>,
    /// Whether a search on this node has just found a match, so that even a long walk is worth a log entry.
    pub expects_match: bool,
}

/// The parts of an access path that `apply` reads one after the other.
#[derive(Default)]
struct Streams {
    /// Only the first match of each is needed.
    ordered: Vec<state::Access>,
    unordered: Vec<state::Access>,
}

impl<'a> Search<'a> {
    /// Unless `is_ordered`, any matching document will do, and not only the first in the order of the scan. That never
    /// holds with the option `insertionOrder`. The scan must be collated.
    pub fn new(source: &'a dyn Source, mut scan: Scan, is_ordered: bool, size: Option<Stats>) -> Self {
        debug_assert!(is_ordered || size.is_none(), "a merge needs an order");
        scan.goal = (is_ordered || source.natural_order() == NaturalOrder::ByInsertion).then_some(1);
        // A document with a string as its id may be inserted before the command is applied.
        scan.sort.has_collated_ids = !scan.sort.collation.is_simple() && !scan.sort.is_natural();
        scan.sort.resolve(source.natural_order());
        Search { source, scan, size, expects_match: false }
    }

    fn planner(&self) -> Planner<'_> {
        Planner::for_later_state(self.source, &self.scan)
    }

    /// The only id that can match, if the filter names one.
    pub fn by_id(&self) -> Option<state::Access> {
        match self.planner().primary_path() {
            Access::Documents { ids, .. } if ids.len() == 1 => single_id(&ids[0]).cloned().map(state::Access::Id),
            _ => None,
        }
    }

    /// Where `apply` finds the document; `None` if its work may be unbounded. Reads of the store go through `blocking`.
    pub fn access(
        &self,
        blocking: impl FnOnce(&dyn Fn() -> Option<state::Access>) -> Option<state::Access>,
    ) -> Option<state::Access> {
        // `apply` breaks ties as the indexes of the collection do.
        let sort = &self.scan.sort;
        let has_ties = sort.is_natural() || !sort.parts.iter().any(|part| sort.is_id(part));
        if has_ties && sort.uses_insertion != (self.source.natural_order() == NaturalOrder::ByInsertion) {
            return self.by_id();
        }
        if self.scan.filter.has_alternatives() {
            return blocking(&|| self.choose(&self.contenders()));
        }

        let paths = self.contenders();
        match &paths[..] {
            [] => self.full_scan(),
            [path] => self.bounded(path).or_else(|| blocking(&|| self.choose(&paths))),
            _ => blocking(&|| self.choose(&paths)),
        }
    }

    /// The paths other than a full scan, with the bounded ones first.
    fn contenders(&self) -> Vec<Access> {
        let mut paths = self.planner().contenders().unwrap_or_default();
        paths.retain(|path| path.is_narrowed() || path.as_index().is_some());
        paths.sort_by_cached_key(|path| self.bounded(path).is_none());
        paths
    }

    /// Blocks.
    fn choose(&self, paths: &[Access]) -> Option<state::Access> {
        let small = if paths.len() > 1 { find_small(self.source, paths) } else { None };
        let Some(path) = paths.get(small.unwrap_or(0)) else { return self.full_scan() };

        match self.bounded(path) {
            None if self.size.is_some() && self.has_few_entries(path) => self.combine(self.streams(path, None)?),
            None => paths.iter().find_map(|path| self.walk(path)).or_else(|| self.full_scan()),
            Some(_) if self.size.is_some() && !path.is_narrowed() && self.starts_far_from_match(path) => {
                self.full_scan()
            }
            bounded => bounded,
        }
    }

    /// The access for a path that does not have to be read to its end.
    fn bounded(&self, path: &Access) -> Option<state::Access> {
        self.combine(self.streams(path, None).filter(|streams| streams.unordered.is_empty())?)
    }

    /// The access for a path that gives the order except within runs of equal values. Blocks.
    fn walk(&self, path: &Access) -> Option<state::Access> {
        if self.size.is_none() || !path.is_ordered() {
            return None;
        }

        let mut walks = WalkPlanner::new(self.source, &self.scan);
        let streams = self.streams(path, Some(&mut walks))?;
        if streams.unordered.is_empty() || !(self.expects_match || walks.is_worthwhile()) {
            return None;
        }
        self.combine(streams)
    }

    /// Whether a path has streams, and the unordered ones are short. Blocks.
    fn has_few_entries(&self, path: &Access) -> bool {
        let unordered = path.branches().iter().filter_map(Access::as_index).filter(|access| !is_order_of_apply(access));
        let mut entries = unordered.flat_map(|access| {
            let read =
                |(from, to): &KeyRange| self.source.entries(access.index.id, from, to.as_deref(), Order::Ascending);
            access.ranges.iter().flat_map(read)
        });
        self.streams(path, None).is_some() && entries.nth(MAX_SORTED).is_none()
    }

    /// Whether an index begins with many documents that do not match, such as the finished jobs of a queue. Blocks.
    fn starts_far_from_match(&self, path: &Access) -> bool {
        // Expressions and patterns could take any time.
        let filter = self.scan.filter.replicable();
        let is_skipped = |entry: &Entry| match self.source.document(&entry.id) {
            Ok(Some(document)) => filter.matches(&document).is_ok_and(|matches| !matches),
            _ => false,
        };

        path.as_index().is_some_and(|access| {
            let entries = self.source.entries(access.index.id, &[], None, access.direction());
            entries.map_while(Result::ok).take_while(is_skipped).nth(MAX_SKIPPED).is_some()
        })
    }

    fn full_scan(&self) -> Option<state::Access> {
        let size = self.size?;
        let max_documents = if self.scan.sort.collation.is_simple() { SCAN_DOCUMENTS } else { COLLATED_SCAN_DOCUMENTS };
        if size.count > max_documents || size.bytes > SCAN_BYTES || self.source.natural_order() == NaturalOrder::Capped
        {
            return None;
        }

        if self.scan.sort.is_by_id() && self.source.natural_order() == NaturalOrder::ById {
            return Some(state::Access::Scan);
        }
        self.combine(Streams { ordered: Vec::new(), unordered: vec![state::Access::Scan] })
    }

    fn streams(&self, path: &Access, mut walks: Option<&mut WalkPlanner<'_>>) -> Option<Streams> {
        let mut streams = Streams::default();
        let mut spare_ranges = MAX_RANGES;

        for branch in path.branches() {
            match branch {
                Access::Documents { ids, .. } => {
                    spare_ranges = spare_ranges.checked_sub(ids.len())?;
                    for range in ids.iter() {
                        streams.ordered.push(state::Access::Id(single_id(range)?.clone()));
                    }
                }
                Access::Index(access) if !access.is_special() => {
                    spare_ranges = spare_ranges.checked_sub(access.ranges.len())?;
                    self.add_index(access, &mut streams, walks.as_deref_mut())?;
                }
                _ => return None,
            }
        }
        Some(streams)
    }

    fn add_index(
        &self,
        access: &IndexAccess,
        streams: &mut Streams,
        walks: Option<&mut WalkPlanner<'_>>,
    ) -> Option<()> {
        let stream = |ranges: &[KeyRange], direction: Order| state::Access::Index {
            index: access.index.id,
            ranges: ranges.iter().map(|(from, to)| (hex::encode(from), to.as_deref().map(hex::encode))).collect(),
            is_descending: direction == Order::Descending,
            is_multikey: access.index.multikey.is_set(),
            arrays_at: access.index.multikey.changed_at(),
        };

        match (&access.order, walks) {
            _ if self.scan.goal.is_none() => streams.ordered.push(stream(&access.ranges, access.direction())),
            (Some(order), _) if is_order_of_apply(access) => {
                streams.ordered.extend(order.streams.iter().map(|(_, ranges)| stream(ranges, order.direction)));
            }
            (Some(order), Some(walks)) => {
                for (_, ranges) in &order.streams {
                    streams.unordered.push(walks.plan(access, order, ranges, stream(ranges, order.direction))?);
                }
            }
            _ => streams.unordered.push(stream(&access.ranges, Order::Ascending)),
        }
        Some(())
    }

    fn combine(&self, Streams { mut ordered, unordered }: Streams) -> Option<state::Access> {
        if ordered.len() == 1 && unordered.is_empty() {
            return ordered.pop();
        }
        self.size?;

        // A command cannot express a sort by metadata, or the stored order of ids under a collation.
        let sort = &self.scan.sort;
        let ignores_collation = sort.is_natural() && !sort.collation.is_simple();
        if sort.parts.iter().any(|part| ignores_collation || Meta::of_sort(part).is_some()) {
            return None;
        }

        let sort = match &sort.parts[..] {
            [part] if sort.is_natural() => format!(r#"{{"$natural":{}}}"#, if part.is_descending { -1 } else { 1 }),
            _ => String::from_utf8(sort.to_json()).ok()?,
        };
        Some(state::Access::Least { sort, ordered, unordered })
    }
}

/// `apply` reads the ranges of a stream one after the other, and equal keys in stored order in either direction.
fn is_order_of_apply(access: &IndexAccess) -> bool {
    access.order.as_ref().is_some_and(|order| match order.ties {
        Ties::InOrder => order.direction == Order::Ascending || order.sorted.end < access.keys().len(),
        Ties::Reversed => order.direction == Order::Descending,
        Ties::SortIds(_) | Ties::SortDocuments => false,
    })
}
