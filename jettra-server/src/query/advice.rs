//! The indexes that would serve a query.

use std::sync::Arc;

use super::logical::lookup::LookupOperands;
use super::logical::{Input, Operator, Pipeline, Plan, Scan};
use super::optimize::implied::Implied;
use super::optimize::optimize;
use crate::document::path::Path;
use crate::document::{Filter, IndexDefinition, Sort};

/// An index is advised if a query examines more than this many documents for each that it returns.
const MAX_EXAMINED_PER_RESULT: u64 = 8;
const MAX_KEYS: usize = 4;

/// Whether a query examined enough documents in vain that an index is worth its cost.
pub fn is_wasteful(examined: u64, returned: u64) -> bool {
    examined > MAX_EXAMINED_PER_RESULT.saturating_mul(returned.max(1))
}

/// The keys of an advised index: paths with given values, then the sort, then ranges.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdvisedKeys {
    /// Each path with its direction, 1 or -1.
    pub keys: Vec<(String, i8)>,
    /// The number of leading keys that may come in any order.
    equalities: usize,
    /// The number of keys after those whose directions matter.
    sorted: usize,
}

impl AdvisedKeys {
    /// `None` if no secondary index would help.
    pub fn of(filter: &Filter, sort: &Sort) -> Option<Self> {
        let (equal, ranges): (Vec<_>, Vec<_>) = filter.useful_paths().into_iter().partition(|(_, rank)| *rank == 0);
        let mut keys: Vec<(String, i8)> = Vec::new();
        let mut add = |path: &str, is_descending: bool| {
            let is_added = keys.len() < MAX_KEYS && keys.iter().all(|(known, _)| known != path);
            keys.extend(is_added.then(|| (path.to_owned(), if is_descending { -1 } else { 1 })));
            usize::from(is_added)
        };
        let equalities = equal.iter().map(|(path, _)| add(path, false)).sum();
        let order = sort.parts.iter().take_while(|part| !part.path.is_id());
        let sorted = order.map(|part| add(part.path.text(), part.is_descending)).sum();
        for (path, _) in ranges {
            add(path, false);
        }
        (!keys.is_empty()).then_some(AdvisedKeys { keys, equalities, sorted })
    }

    /// Whether an index on all documents begins with equivalent keys.
    pub fn is_covered_by(&self, index: &IndexDefinition) -> bool {
        let Some(existing) = index.keys.get(..self.keys.len()) else { return false };
        let (leading, rest) = existing.split_at(self.equalities);
        let rest = rest.iter().zip(&self.keys[self.equalities..]);
        let reversed = rest.clone().take(self.sorted).filter(|(part, key)| part.is_descending != (key.1 < 0)).count();
        index.filter.is_none()
            && leading.iter().all(|part| self.keys[..self.equalities].iter().any(|key| key.0 == part.path.text()))
            && rest.clone().all(|(part, key)| part.path.text() == key.0)
            && (reversed == 0 || reversed == self.sorted)
    }
}

/// An advised index and its collection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Advice {
    pub collection: Arc<str>,
    pub index: AdvisedKeys,
}

impl Advice {
    pub fn for_scan(scan: &Scan) -> Option<Advice> {
        if scan.filter.has_search() {
            return None;
        }
        let model = scan.filter.model();
        let plain = Implied { model, is_scalar: &|_| true }.by(&scan.filter.test);
        let filter = plain.map_or_else(|| Filter::all(model), |test| Filter::new(test, model));
        Some(Advice { collection: scan.collection.clone(), index: AdvisedKeys::of(&filter, &scan.sort)? })
    }

    /// The index for the foreign side of a join.
    pub fn for_join(collection: &str, field: &Path) -> Option<Advice> {
        let index = AdvisedKeys { keys: vec![(field.text().to_owned(), 1)], equalities: 1, sorted: 0 };
        (!field.is_id()).then(|| Advice { collection: collection.into(), index })
    }

    /// The indexes for a plan's scan, lookups and unions.
    pub fn for_plan(mut plan: Plan) -> Vec<Advice> {
        optimize(&mut plan);
        let own = if let Input::Scan(scan) = &plan.input { Advice::for_scan(scan) } else { None };
        own.into_iter().chain(Advice::for_stages(&plan.pipeline)).collect()
    }

    fn for_stages(pipeline: &Pipeline) -> Vec<Advice> {
        let mut advice = Vec::new();
        for stage in &pipeline.stages {
            match &stage.operator {
                Operator::Lookup(lookup) => {
                    let operands = &lookup.operands;
                    advice.extend(foreign_field(operands).and_then(|field| Advice::for_join(&operands.from, &field)));
                    advice.extend(Advice::for_stages(&lookup.pipeline));
                }
                Operator::GraphLookup(graph) => advice.extend(Advice::for_join(&graph.from, &graph.connect_to)),
                Operator::Facet(facets) => {
                    advice.extend(facets.iter().flat_map(|(_, facet)| Advice::for_stages(facet)))
                }
                Operator::Union(plan) => advice.extend(Advice::for_plan(Plan::clone(plan))),
                _ => {}
            }
        }
        advice
    }
}

/// `foreignField`, or the field that the lookup's pipeline compares with a variable.
fn foreign_field(lookup: &LookupOperands) -> Option<Path> {
    lookup.on.as_ref().map(|on| on.foreign.clone()).or_else(|| lookup.equality.as_ref()?.foreign.as_path())
}
