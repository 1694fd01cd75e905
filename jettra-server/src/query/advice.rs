//! The indexes that would serve a query.

use std::sync::Arc;

use super::logical::lookup::LookupOperands;
use super::logical::{Input, Operator, Pipeline, Plan, Scan};
use super::optimize::implied::Implied;
use super::optimize::optimize;
use crate::document::path::Path;
use crate::document::{Collation, Filter, IndexDefinition, Sort};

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
    /// The collation that the query needs; `None` for the default of the collection.
    collation: Option<Collation>,
    /// Whether an index with another collation may fail to serve the query.
    compares_strings: bool,
}

impl Advice {
    pub fn for_scan(scan: &Scan) -> Option<Advice> {
        if scan.filter.has_search() {
            return None;
        }
        let model = scan.filter.model();
        let plain = Implied { model, is_scalar: &|_| true }.by(&scan.filter.test);
        let filter = plain.map_or_else(|| Filter::all(model), |test| Filter::new(test, model));
        let index = AdvisedKeys::of(&filter, &scan.sort)?;
        let is_collated = index.sorted > 0 || filter.test.compares_strings();
        // The prefix of a pattern is a range of code points.
        let collation = if is_collated { scan.collation.clone() } else { Some(Collation::default()) };
        let compares_strings = is_collated || filter.has_regex();
        Some(Advice { collection: scan.collection.clone(), index, collation, compares_strings })
    }

    /// The collation that the index must name in a collection with this default.
    pub fn named_collation(&self, default: &Collation) -> Option<&Collation> {
        self.collation.as_ref().filter(|own| self.compares_strings && *own != default)
    }

    /// Whether an index of a collection with this default collation serves the query as well.
    pub fn is_covered_by(&self, index: &IndexDefinition, default: &Collation) -> bool {
        self.index.is_covered_by(index)
            && (!self.compares_strings || index.collation() == self.collation.as_ref().unwrap_or(default))
    }

    /// The index for the foreign side of a join.
    pub fn for_join(collection: &str, field: &Path) -> Option<Advice> {
        let index = AdvisedKeys { keys: vec![(field.text().to_owned(), 1)], equalities: 1, sorted: 0 };
        (!field.is_id()).then(|| Advice {
            collection: collection.into(),
            index,
            collation: None,
            compares_strings: false,
        })
    }

    /// The indexes for a plan's scan, lookups and unions.
    pub fn for_plan(mut plan: Plan) -> Vec<Advice> {
        optimize(&mut plan);
        let mut others = Advice::for_stages(&plan.pipeline);
        let Input::Scan(scan) = &plan.input else { return others };
        for other in others.iter_mut().filter(|other| other.collation.is_none() && scan.collation.is_some()) {
            (other.collation, other.compares_strings) = (scan.collation.clone(), true);
        }
        Advice::for_scan(scan).into_iter().chain(others).collect()
    }

    fn for_stages(pipeline: &Pipeline) -> Vec<Advice> {
        let mut advice = Vec::new();
        for stage in &pipeline.stages {
            match &stage.operator {
                Operator::Lookup(lookup) => {
                    let operands = &lookup.operands;
                    advice.extend(
                        foreign_field(operands).and_then(|field| Advice::for_join(operands.from.as_deref()?, &field)),
                    );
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
