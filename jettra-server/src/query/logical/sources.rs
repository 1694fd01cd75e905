//! The collections that a parsed pipeline reads.

use super::plan::{Input, Operator, Pipeline};
use crate::planted::inject;

impl Pipeline {
    /// The collections and views that it reads when it runs on `source`, with repetitions. `None` if the result depends on
    /// more than their documents, or if the pipeline has been planned.
    pub fn sources(&self, source: &str) -> Option<Vec<String>> {
        let mut names = vec![source.to_owned()];
        let mut pending = vec![self];
        while let Some(pipeline) = pending.pop() {
            for stage in &pipeline.stages {
                visit(&stage.operator, &mut names, &mut pending)?;
            }
        }
        Some(names)
    }
}

/// Adds an operator's own sources to `names`, and its nested pipelines to `pending`. The match has no wildcard, because a
/// read misses the writes to a collection that is omitted here.
fn visit<'a>(operator: &'a Operator, names: &mut Vec<String>, pending: &mut Vec<&'a Pipeline>) -> Option<()> {
    match operator {
        Operator::Lookup(lookup) => {
            inject!(ReadPastLookup => return Some(()));
            names.extend(lookup.operands.from.as_deref().map(str::to_owned));
            pending.push(&lookup.pipeline);
        }
        Operator::GraphLookup(lookup) => names.push(lookup.from.to_string()),
        Operator::Facet(facets) => pending.extend(facets.iter().map(|(_, pipeline)| pipeline)),
        Operator::Union(plan) => {
            match &plan.input {
                Input::Scan(scan) => names.push(scan.collection.to_string()),
                Input::Documents(_) => {}
                Input::Computed(..) => return None,
            }
            pending.push(&plan.pipeline);
        }
        Operator::Report(_) | Operator::Join(_) | Operator::Extend(_) | Operator::SetOperation(_) => return None,
        Operator::Match(_)
        | Operator::Where(_)
        | Operator::Shape(_)
        | Operator::Replace(_)
        | Operator::Project(..)
        | Operator::Output(..)
        | Operator::Values(_)
        | Operator::Group(_)
        | Operator::AutoBuckets(..)
        | Operator::Window(_)
        | Operator::Documents(_)
        | Operator::Distinct(_)
        | Operator::Sort { .. }
        | Operator::SortNullRuns { .. }
        | Operator::Skip(_)
        | Operator::Limit(_)
        | Operator::Unwind(_)
        | Operator::Densify(_)
        | Operator::Narrow(_)
        | Operator::Redact(_)
        | Operator::Count(_) => {}
    }
    Some(())
}
