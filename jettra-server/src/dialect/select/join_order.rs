//! Chooses the order in which the items of `FROM` are joined.
//!
//! The search adds one item at a time, and keeps the cheapest order for each set of items, as in System R. With many
//! items it keeps only the cheapest sets. It forms a cross product only if no item is connected. Indexes play no part, so
//! that creating one never changes the order of a result.

use std::collections::BTreeSet;

use super::conjuncts::{self, Equality, OUTER, Places};
use super::estimate::{DEFAULT_SELECTIVITY, Statistics};
use super::tree::{Block, Item, Member, Source};
use crate::dialect::scalar::Scalar;
use crate::error::{Error, Result};
use crate::query::exec::Executor;
use crate::query::logical::JoinKind;

/// The partial orders that the search keeps, in all of its steps together.
const MAX_PREFIXES: usize = 512;
/// The conditions between one item and others that are estimated.
const MAX_EDGES: usize = 128;
/// The cost of a row that a join returns, relative to that of a document that it reads.
const ROW_COST: f64 = 2.0;

impl Block {
    /// Whether `FROM` is a chain of collections, each joined `ON` an equality with the earlier ones. Such a chain runs as
    /// it is written, because programs rely on the order of its rows.
    pub fn has_written_order(&self) -> bool {
        let is_link = |(position, item): (usize, &Item)| {
            matches!(item.member, Member::Source(place) if place == position)
                && matches!(self.sources[position], Source::Stored(_))
                && (position == 0 || item.on.as_ref().is_some_and(|on| Equality::with_earlier(on, position).is_some()))
        };
        !self.is_correlated && self.from.iter().enumerate().all(is_link)
    }
}

/// An item in the join graph.
struct Node {
    places: Places,
    /// The sources that must precede it.
    needs: Places,
    is_inner: bool,
    rows: f64,
    /// The share of its rows that pass its own conditions.
    selectivity: f64,
    /// The most selective one is first.
    edges: Vec<Edge>,
}

/// A condition on a node and other sources.
struct Edge {
    others: Places,
    /// The share of the pairs that pass it.
    selectivity: f64,
    /// For an equality, a number that identifies the expression on the side of the node.
    key: Option<usize>,
}

/// The positions of `items` in the order in which to join them. `condition` applies to all of their inner joins.
pub(super) fn choose(items: &[Item], condition: &Scalar, block: &Block, executor: &Executor) -> Result<Vec<usize>> {
    let statistics =
        items.iter().map(|item| Statistics::of(&item.member, block, executor)).collect::<Result<Vec<_>>>()?;

    let mut nodes = Vec::new();
    for (position, item) in items.iter().enumerate() {
        executor.budget.check()?;
        let is_inner = item.kind == JoinKind::Inner;
        let places = item.member.places();
        let outer_on = item.on.as_ref().filter(|_| !is_inner);
        let condition = outer_on.unwrap_or(condition);
        nodes.push(Node {
            places,
            needs: (item.member.dependencies(&block.sources) | outer_on.map_or(0, conjuncts::places)) & !places,
            is_inner,
            rows: statistics[position].rows,
            selectivity: statistics[position].selectivity(condition),
            edges: edges(position, condition, items, &statistics),
        });
    }

    let mut prefixes = vec![Prefix { order: Vec::new(), joined: OUTER, rows: 1.0, cost: 0.0 }];
    for _ in &nodes {
        executor.budget.check()?;
        prefixes = prefixes.iter().flat_map(|prefix| prefix.successors(&nodes)).collect();
        prefixes.sort_by(|a, b| a.cost.total_cmp(&b.cost));

        let mut seen = BTreeSet::new();
        prefixes.retain(|prefix| seen.insert(prefix.joined));
        prefixes.truncate(MAX_PREFIXES / nodes.len());
    }
    prefixes.pop().map(|complete| complete.order).ok_or_else(unreachable_source)
}

/// The error for a reference to a source whose rows are not available there.
pub(super) fn unreachable_source() -> Error {
    Error::bad_request(
        "a part of a RIGHT, FULL or bracketed join refers to a source outside that part: reorder the joins",
    )
}

fn edges(position: usize, condition: &Scalar, items: &[Item], statistics: &[Statistics]) -> Vec<Edge> {
    let places = items[position].member.places();
    let own = &statistics[position];

    let mut keys: Vec<&Scalar> = Vec::new();
    let mut edges: Vec<Edge> = Vec::new();
    for part in conjuncts::split(condition) {
        let read = conjuncts::places(part);
        let others = read & !places;
        if read & places == 0 || others == 0 {
            continue;
        }
        if edges.len() == MAX_EDGES {
            break;
        }
        let Some(equality) = Equality::of(part, places) else {
            edges.push(Edge { others, selectivity: DEFAULT_SELECTIVITY, key: None });
            continue;
        };

        let mut values = own.distinct(equality.foreign);
        if let Some(other) = items.iter().position(|item| item.member.places() == others) {
            let other = &statistics[other];
            values = values.max(other.distinct(equality.local));
            // A foreign key can look unique in a sample, but has no more values than the collection that it refers to.
            if own.is_sampled() && other.is_sampled() {
                values = values.min(own.rows).min(other.rows);
            }
        }

        let key = keys.iter().position(|known| *known == equality.foreign).unwrap_or(keys.len());
        if key == keys.len() {
            keys.push(equality.foreign);
        }
        edges.push(Edge { others, selectivity: 1.0 / values, key: Some(key) });
    }

    edges.sort_by(|a, b| a.selectivity.total_cmp(&b.selectivity));
    edges
}

/// The beginning of an order.
struct Prefix {
    order: Vec<usize>,
    joined: Places,
    rows: f64,
    cost: f64,
}

impl Prefix {
    /// The orders that have one more item.
    fn successors(&self, nodes: &[Node]) -> Vec<Prefix> {
        let is_first = self.order.is_empty();
        let is_ready = |node: &Node| {
            node.places & self.joined == 0 && node.needs & !self.joined == 0 && (node.is_inner || !is_first)
        };
        let mut ready: Vec<_> = nodes.iter().enumerate().filter(|(_, node)| is_ready(node)).collect();
        if !is_first && ready.iter().any(|(_, node)| !node.is_product(self.joined)) {
            ready.retain(|(_, node)| !node.is_product(self.joined));
        }
        ready.into_iter().map(|(position, node)| self.followed_by(position, node)).collect()
    }

    fn followed_by(&self, position: usize, node: &Node) -> Prefix {
        let with_key = self.rows * node.rows * node.key_selectivity(self.joined);
        let candidates = with_key * node.selectivity;
        let others = node.edges_to(self.joined).filter(|edge| edge.key.is_none());
        let matches = others.fold(candidates, |rows, edge| rows * edge.selectivity);
        // With less than one row, all later joins would appear to be free.
        let rows = matches.max(if node.is_inner { 1.0 } else { self.rows });

        let documents = if self.order.is_empty() { candidates } else { with_key.min(node.rows) };
        Prefix {
            order: [&self.order[..], &[position]].concat(),
            joined: self.joined | node.places,
            rows,
            cost: self.cost + documents + candidates + ROW_COST * rows,
        }
    }
}

impl Node {
    fn edges_to(&self, joined: Places) -> impl Iterator<Item = &Edge> {
        self.edges.iter().filter(move |edge| edge.others & !joined == 0)
    }

    /// The parts of a compound key are rarely independent, and equalities of one field imply each other. Of each such
    /// group, only the most selective counts.
    fn key_selectivity(&self, joined: Places) -> f64 {
        let mut counted: Vec<&Edge> = Vec::new();
        for edge in self.edges_to(joined).filter(|edge| edge.key.is_some()) {
            if counted.iter().all(|known| known.others != edge.others && known.key != edge.key) {
                counted.push(edge);
            }
        }
        counted.iter().map(|edge| edge.selectivity).product()
    }

    /// Whether joining it now would pair each row with all of its rows.
    fn is_product(&self, joined: Places) -> bool {
        self.rows > 1.0 && self.needs & !OUTER == 0 && !self.edges_to(joined).any(|edge| edge.key.is_some())
    }
}
