//! Plans the [`KeyWalk`] of a `modify`, and tries it on this node so that `apply` rarely has to decline it.

use super::access::{IndexAccess, IndexOrder, KeyRange, KeyTest, Ties};
use super::key_alternatives;
use crate::document::Filter;
use crate::document::index::key::KEY_PREFIX_BYTES;
use crate::document::index::key_conditions::{END, KeyCondition, KeyConditions, bound_past};
use crate::document::index::key_walk::{KeyReader, KeyWalk};
use crate::document::sort::NaturalOrder;
use crate::query::logical::Scan;
use crate::query::source::{Entry, Items, Source};
use crate::state;
use crate::storage::Order;

/// Costs are counted in sequentially read entries. The step budget of `apply` allows about three times this.
const MAX_COST: usize = 8_000;
/// A longer search without a match is left to the proposer, so that polling an empty queue does not occupy `apply`.
const MAX_FRUITLESS_COST: usize = 1_000;
const SEEK_COST: usize = 32;
/// The size of the conditions of all walks in one command.
const MAX_CONDITION_BYTES: usize = 64 << 10;

/// Plans the walks of one command.
pub(super) struct WalkPlanner<'a> {
    source: &'a dyn Source,
    scan: &'a Scan,
    filter: Filter,
    cost: usize,
    condition_bytes: usize,
    has_match: bool,
}

impl<'a> WalkPlanner<'a> {
    pub fn new(source: &'a dyn Source, scan: &'a Scan) -> Self {
        // Expressions and patterns could take any time.
        let filter = scan.filter.replicable();
        WalkPlanner { source, scan, filter, cost: 0, condition_bytes: 0, has_match: false }
    }

    /// The walk over the `ranges` of one ordered `stream`. `None` if the command would need too much work. Blocks.
    pub fn plan(
        &mut self,
        access: &IndexAccess,
        order: &IndexOrder,
        ranges: &[KeyRange],
        stream: state::Access,
    ) -> Option<state::Access> {
        let conditions = conditions_of(access);
        let bounds = conditions.0.iter().flatten().flat_map(|(_, ranges)| ranges);
        self.condition_bytes += bounds.map(|(from, to)| from.len() + to.len()).sum::<usize>();
        if self.condition_bytes > MAX_CONDITION_BYTES || access.index.definition.special.is_some() {
            return None;
        }

        let has_positions = self.source.natural_order() == NaturalOrder::ByInsertion;
        let has_ordered_ties =
            order.ties == Ties::SortIds(Order::Ascending) && has_positions == self.scan.sort.uses_insertion;
        let run_paths = order.sorted.end;

        let walk =
            KeyWalk { index: &access.index.definition, conditions: &conditions, order: order.direction, run_paths };
        let ranges = ranges.iter().map(|(from, to)| (from.clone(), to.clone().unwrap_or_else(|| END.to_vec())));
        let mut trial = Trial { planner: self, access, has_ordered_ties, open: Box::new(std::iter::empty()) };
        let has_match = walk.run(ranges.collect(), &mut trial).ok()?;
        self.has_match |= has_match;

        let conditions = conditions.0.iter().map(|all| all.iter().map(encode).collect()).collect();
        Some(state::Access::Walk(Box::new(state::Walk { stream, run_paths, has_ordered_ties, conditions })))
    }

    /// Whether the planned walks are worth a log entry.
    pub fn is_worthwhile(&self) -> bool {
        self.has_match || self.cost <= MAX_FRUITLESS_COST
    }
}

/// The alternatives of a path, each with the key filters.
fn conditions_of(access: &IndexAccess) -> KeyConditions {
    let common = access.key_filters.iter().filter_map(|filter| match &filter.test {
        KeyTest::Within(ranges) => key_alternatives::condition(filter.position, ranges),
        KeyTest::Matches(_) | KeyTest::Inside(_) => None,
    });
    let common = Vec::from_iter(common);

    let mut conditions = access.alternatives.clone().unwrap_or_else(|| KeyConditions(vec![Vec::new()]));
    for alternative in &mut conditions.0 {
        alternative.extend_from_slice(&common);
        alternative.sort_by_key(|(position, _)| *position);
    }
    conditions
}

fn encode((position, ranges): &KeyCondition) -> KeyCondition<String> {
    (*position, ranges.iter().map(|(from, to)| (hex::encode(from), hex::encode(to))).collect())
}

/// The walk is too long, meets a truncated key or fails. The proposer's own search reports any error.
struct Unsuitable;

struct Trial<'t, 'a> {
    planner: &'t mut WalkPlanner<'a>,
    access: &'t IndexAccess,
    has_ordered_ties: bool,
    open: Items<Entry>,
}

impl Trial<'_, '_> {
    fn charge(&mut self, cost: usize) -> Result<(), Unsuitable> {
        self.planner.cost += cost;
        if self.planner.cost > MAX_COST { Err(Unsuitable) } else { Ok(()) }
    }
}

impl KeyReader for Trial<'_, '_> {
    type Error = Unsuitable;

    fn seek(&mut self, from: &[u8], to: &[u8]) -> Result<Option<Vec<u8>>, Unsuitable> {
        self.charge(SEEK_COST)?;
        self.open = self.planner.source.first_entries(self.access.index.id, from, Some(to), self.access.direction());
        self.next_key()
    }

    fn next_key(&mut self) -> Result<Option<Vec<u8>>, Unsuitable> {
        self.charge(1)?;
        match self.open.next() {
            None => Ok(None),
            Some(Ok(entry)) if entry.key.len() < KEY_PREFIX_BYTES => Ok(Some(entry.key.to_vec())),
            Some(_) => Err(Unsuitable),
        }
    }

    fn visit(&mut self, key: &[u8]) -> Result<bool, Unsuitable> {
        let source = self.planner.source;
        let end = bound_past(key, Order::Ascending);
        let mut has_match = false;

        for entry in source.first_entries(self.access.index.id, key, Some(&end), Order::Ascending) {
            self.charge(SEEK_COST)?;
            let document = entry.and_then(|entry| source.document(&entry.id)).map_err(|_| Unsuitable)?;
            // The source is not pinned, so it may lack a job that has just been claimed.
            has_match |= document.is_none_or(|document| self.planner.filter.matches(&document).unwrap_or(true));
            if has_match && self.has_ordered_ties {
                break;
            }
        }
        Ok(has_match)
    }
}
