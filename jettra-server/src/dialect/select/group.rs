//! `GROUP BY` and the aggregates: `COUNT SUM AVG MIN MAX`. They skip NULL; sums are exact.

use std::collections::HashMap;

use bytes::Bytes;

use super::output::Seen;
use super::{Row, Rows};
use crate::dialect::scalar::Scalar;
use crate::document::ValueModel;
use crate::document::decimal::Decimal;
use crate::document::order_key;
use crate::document::value::{Kind, Value};
use crate::error::Result;
use crate::query::Budget;

/// Bytes that a group takes in memory beside its values, and one more aggregate of it.
const OVERHEAD: usize = 128;

/// What rows are put together by, and what is worked out for each group. A group's row has the aggregates first, then
/// the keys.
#[derive(Debug, Clone)]
pub(in crate::dialect) struct Groups {
    /// None: all rows are one group, even where there are none.
    pub keys: Vec<Scalar>,
    pub aggregates: Vec<Aggregate>,
}

/// One aggregate of a group.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::dialect) struct Aggregate {
    pub summary: Summary,
    pub of: Scalar,
    /// Whether equal values count once.
    pub is_distinct: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::dialect) enum Summary {
    Count,
    Sum,
    Average,
    Least,
    Greatest,
}

impl Aggregate {
    /// The value to aggregate. In `SUM` and `AVG` a computed truth value, such as `a > 1`, counts as 1 or 0.
    fn summand<'v>(&self, value: &'v [u8]) -> &'v [u8] {
        let is_summed = matches!(self.summary, Summary::Sum | Summary::Average);
        match value {
            _ if !is_summed || matches!(self.of, Scalar::Field { .. }) => value,
            b"true" => b"1",
            b"false" => b"0",
            _ => value,
        }
    }
}

struct Group<'a> {
    keys: Row,
    totals: Vec<Total<'a>>,
}

/// What an aggregate has seen so far.
struct Total<'a> {
    count: u64,
    sum: Decimal,
    /// The least or the greatest value.
    extreme: Option<Vec<u8>>,
    seen: Option<Seen<'a>>,
}

impl Groups {
    /// A row for each group, in the order in which they were first seen.
    pub fn rows<'a>(&'a self, rows: Rows<'a>, budget: &'a Budget<'a>, model: ValueModel) -> Result<Rows<'a>> {
        let mut groups: Vec<Group<'a>> = Vec::new();
        let mut places: HashMap<Vec<u8>, usize> = HashMap::new();
        if self.keys.is_empty() {
            groups.push(self.group(Row::new(), budget));
            places.insert(Vec::new(), 0);
        }
        let mut key = Vec::new();
        for row in rows {
            let row = row?;
            key.clear();
            for scalar in &self.keys {
                order_key::push(&mut key, scalar.value(&row, model)?.as_deref(), false, model);
            }
            let place = match places.get(&key) {
                Some(place) => *place,
                None => {
                    let value = |scalar: &Scalar| {
                        Ok(scalar.value(&row, model)?.map_or_else(Bytes::new, |value| Bytes::copy_from_slice(&value)))
                    };
                    let values = self.keys.iter().map(value).collect::<Result<Row>>()?;
                    let kept: usize = values.iter().map(Bytes::len).sum();
                    let bytes = 2 * key.len() + kept + OVERHEAD * (1 + self.aggregates.len());
                    budget.take(bytes, || "GROUP BY".to_owned())?;
                    places.insert(key.clone(), groups.len());
                    groups.push(self.group(values, budget));
                    groups.len() - 1
                }
            };
            let Some(group) = groups.get_mut(place) else { continue };
            for (aggregate, total) in self.aggregates.iter().zip(&mut group.totals) {
                if let Some(value) = aggregate.of.value(&row, model)? {
                    total.add(aggregate.summary, model.value(aggregate.summand(&value)), budget)?;
                }
            }
        }
        Ok(Box::new(groups.into_iter().map(|group| {
            let aggregates =
                self.aggregates.iter().zip(group.totals).map(|(aggregate, total)| total.result(aggregate.summary));
            Ok(aggregates.chain(group.keys).collect())
        })))
    }

    fn group<'a>(&self, keys: Row, budget: &'a Budget<'a>) -> Group<'a> {
        let total = |aggregate: &Aggregate| Total {
            count: 0,
            sum: Decimal::ZERO,
            extreme: None,
            seen: aggregate.is_distinct.then(|| Seen::new("DISTINCT in an aggregate", budget)),
        };
        Group { keys, totals: self.aggregates.iter().map(total).collect() }
    }
}

impl Total<'_> {
    fn add(&mut self, summary: Summary, value: Value<'_>, budget: &Budget<'_>) -> Result<()> {
        let is_summed = matches!(summary, Summary::Sum | Summary::Average);
        // What is no number has no part in a sum.
        if is_summed && value.kind() != Kind::Number {
            return Ok(());
        }
        if let Some(seen) = &mut self.seen
            && !seen.is_new(value)?
        {
            return Ok(());
        }
        self.count += 1;
        if is_summed {
            self.sum = self.sum.add(Decimal::of(&value)?)?;
        }
        let is_extreme = |found: &Vec<u8>| match summary {
            Summary::Least => value.compare(value.model().value(found)).is_lt(),
            Summary::Greatest => value.compare(value.model().value(found)).is_gt(),
            Summary::Count | Summary::Sum | Summary::Average => false,
        };
        let is_sought = matches!(summary, Summary::Least | Summary::Greatest);
        if is_sought && self.extreme.as_ref().is_none_or(is_extreme) {
            budget.take(value.len(), || "GROUP BY".to_owned())?;
            budget.give_back(self.extreme.replace(value.to_vec()).map_or(0, |old| old.len()));
        }
        Ok(())
    }

    /// Its value; empty where it is NULL.
    fn result(self, summary: Summary) -> Bytes {
        let of_values =
            |value: Option<Decimal>| value.filter(|_| self.count > 0).map(Decimal::to_json).unwrap_or_default();
        match summary {
            Summary::Count => self.count.to_string().into(),
            Summary::Sum => of_values(Some(self.sum)).into(),
            Summary::Average => of_values(self.sum.divide(i64::try_from(self.count).unwrap_or(i64::MAX).into())).into(),
            Summary::Least | Summary::Greatest => self.extreme.unwrap_or_default().into(),
        }
    }
}
