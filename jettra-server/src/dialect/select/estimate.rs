//! Estimates for the order of joins, from the size of each collection and its first documents.

use std::collections::BTreeMap;
use std::ops::Bound::Unbounded;

use bytes::Bytes;

use super::conjuncts::{self, Places};
use super::tree::{Block, Member, Source};
use crate::dialect::scalar::superset::superset;
use crate::dialect::scalar::{Relation, Scalar, Test};
use crate::document::ValueModel;
use crate::document::expression::Expression;
use crate::error::Result;
use crate::query::exec::Executor;
use crate::storage::Order;

const MAX_SAMPLE_DOCUMENTS: usize = 256;
const MAX_SAMPLE_BYTES: usize = 256 << 10;
/// Fewer runs of equal values in a sample may be chance.
const MIN_RUNS: usize = 4;
/// The assumed size of a view.
const VIEW_ROWS: f64 = 1_000.0;
/// The assumed size of an array or a working table.
const FEW_ROWS: f64 = 4.0;
/// The assumed share of the rows that a condition or a grouping leaves.
pub(super) const DEFAULT_SELECTIVITY: f64 = 0.25;

/// The statistics of one item of `FROM`.
pub(super) struct Statistics {
    /// At least 1.
    pub rows: f64,
    /// Empty unless the item is a stored collection.
    sample: Vec<Bytes>,
    places: Places,
    model: ValueModel,
}

impl Statistics {
    pub fn of(member: &Member, block: &Block, executor: &Executor) -> Result<Statistics> {
        let mut sample = Vec::new();
        if let Member::Source(place) = member
            && let Source::Stored(name) = &block.sources[*place]
            && let Some(source) = executor.collections.for_estimates(name.as_str())
        {
            let mut bytes = 0;
            for found in source.documents(Unbounded, Unbounded, Order::Ascending).take(MAX_SAMPLE_DOCUMENTS) {
                executor.budget.step()?;
                let body = found?.body;
                bytes += body.len();
                if bytes > MAX_SAMPLE_BYTES {
                    break;
                }
                sample.push(body);
            }
        }
        Ok(Statistics {
            rows: member_rows(member, block, executor).max(1.0),
            sample,
            places: member.places(),
            model: block.model,
        })
    }

    pub fn is_sampled(&self) -> bool {
        !self.sample.is_empty()
    }

    /// The share of its rows that can satisfy `condition`, which may also read other sources.
    pub fn selectivity(&self, condition: &Scalar) -> f64 {
        let mut own = conjuncts::split(condition);
        own.retain(|part| conjuncts::places(part) == self.places && !conjuncts::has_subquery(part));
        if !self.is_sampled() {
            return if own.is_empty() { 1.0 } else { DEFAULT_SELECTIVITY };
        }

        let filter = superset(condition, self.places.trailing_zeros() as usize, self.model);
        let exact = self.on_sample(conjuncts::all(own.iter().copied().cloned().collect()));
        // The statement itself reports an error, if it reaches that document.
        let passes = |document: &&Bytes| {
            filter.matches(document).unwrap_or(true)
                && exact.holds_for_row(std::slice::from_ref(*document)).unwrap_or(true)
        };
        let matches = self.sample.iter().filter(passes).count();
        if matches > 1 {
            return matches as f64 / self.sample.len() as f64;
        }

        // The sample is too small for a rare value, but it shows how many values there are.
        let by_values = own.iter().filter_map(|part| match (part, part.operands()) {
            (
                Scalar::Test(Test::Compare(Relation::Equal), _),
                [key, Scalar::Literal(_)] | [Scalar::Literal(_), key],
            ) => Some(1.0 / self.distinct(key)),
            (Scalar::Test(Test::In(list), _), [key]) => Some(list.values.len() as f64 / self.distinct(key)),
            _ => None,
        });
        by_values.fold(1.0 / self.sample.len() as f64, f64::min)
    }

    /// The number of different values of an expression, by the Chao1 estimator.
    pub fn distinct(&self, key: &Scalar) -> f64 {
        let key = self.on_sample(key.clone());
        let mut counts: BTreeMap<u64, usize> = BTreeMap::new();
        let mut runs = Vec::new();
        for value in self.sample.iter().filter_map(|document| key.evaluate(document).ok().flatten()) {
            let hash = xxhash_rust::xxh3::xxh3_64(&value);
            *counts.entry(hash).or_default() += 1;
            runs.push(hash);
        }

        // If equal values are adjacent, as in the lines of orders, later documents have other ones.
        runs.dedup();
        if runs.len() == counts.len() && runs.len() >= MIN_RUNS {
            return self.rows * runs.len() as f64 / self.sample.len() as f64;
        }

        let occurring = |times: usize| counts.values().filter(|count| **count == times).count();
        let once = occurring(1);
        if once == counts.len() {
            return self.rows;
        }
        let unseen = (once * once.saturating_sub(1)) as f64 / (2 * (occurring(2) + 1)) as f64;
        (counts.len() as f64 + unseen).min(self.rows)
    }

    fn on_sample(&self, mut scalar: Scalar) -> Expression {
        scalar.rewrite(&mut |part| {
            if let Scalar::Field { place, .. } = part {
                *place = 0;
            }
        });
        scalar.lower(self.model)
    }
}

fn member_rows(member: &Member, block: &Block, executor: &Executor) -> f64 {
    match member {
        Member::Nested(items) => {
            items.iter().map(|item| member_rows(&item.member, block, executor)).fold(1.0, f64::max)
        }
        Member::Source(place) => match &block.sources[*place] {
            Source::Stored(name) => executor
                .collections
                .for_estimates(name.as_str())
                .map_or(VIEW_ROWS, |source| source.estimated_count() as f64),
            Source::Derived(table, _) => table.query.blocks().iter().map(|block| block_rows(block, executor)).sum(),
            Source::Elements(_) | Source::WorkingTable(_) => FEW_ROWS,
        },
    }
}

fn block_rows(block: &Block, executor: &Executor) -> f64 {
    if block.groups.as_ref().is_some_and(|groups| groups.keys.is_empty()) {
        return 1.0;
    }

    // Most joins follow a foreign key, and so have as many rows as their largest source.
    let joined = block.from.iter().map(|item| member_rows(&item.member, block, executor)).fold(1.0, f64::max);
    let reductions = [block.condition.is_some(), block.groups.is_some(), block.having.is_some(), block.is_distinct];
    let rows = reductions.iter().filter(|applies| **applies).fold(joined, |rows, _| rows * DEFAULT_SELECTIVITY);
    block.limit.map_or(rows, |limit| rows.min(limit as f64))
}
