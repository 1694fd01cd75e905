//! Tells the scan how many rows the stages are likely to read, and what they need of them.

use crate::document::Sort;
use crate::query::logical::{Column, Demand, Input, Operator, Output, Plan, SortKey, Stage};

pub(super) fn rewrite(plan: &mut Plan) {
    let (Input::Scan(scan), stages) = (&mut plan.input, &plan.pipeline.stages[..]) else { return };
    scan.goal = goal(stages).or(scan.goal);
    scan.demand = demand(stages).unwrap_or(Demand::Documents);
    if scan.demand == Demand::Count && scan.after.is_none() && scan.hint.is_none() {
        scan.sort = Sort::by_id(plan.pipeline.model);
    }
}

/// The rows up to the first limit, if no stage before it reads its whole input.
fn goal(stages: &[Stage]) -> Option<usize> {
    let mut skipped = 0_usize;
    for stage in stages {
        match stage.operator {
            Operator::Limit(count) => return Some(count.saturating_add(skipped)),
            Operator::Skip(count) => skipped = skipped.saturating_add(count),
            Operator::Window(ref window) if window.sorts() => return None,
            Operator::Sort { .. }
            | Operator::Group(_)
            | Operator::AutoBuckets(..)
            | Operator::Count(_)
            | Operator::Facet(_) => return None,
            _ => {}
        }
    }
    None
}

fn demand(stages: &[Stage]) -> Option<Demand> {
    let (first, later) = stages.split_first()?;
    let is_distinct = later.first().is_some_and(|stage| matches!(stage.operator, Operator::Distinct(_)));
    match &first.operator {
        Operator::Count(_) => Some(Demand::Count),
        Operator::Group(group) => group.demand(),
        Operator::Shape(shape) if !shape.computes() => {
            demand(later.get(..1)?).filter(|demand| *demand == Demand::Count)
        }
        Operator::Values(path) if is_distinct => Some(Demand::Values(path.clone())),
        Operator::Project(projection, _) => projection.demand(),
        Operator::Sort { key: SortKey::Random { seed: None }, limit } => Some(Demand::Sample { size: (*limit)? }),
        // The sort key of `SELECT DISTINCT` comes from the first of equal rows.
        Operator::Output(output, order) if is_distinct => {
            let Output::Columns(columns) = &**output else { return None };
            let path = |column: &Column| if let Column::Named(_, value) = column { value.as_path() } else { None };
            let paths = columns.iter().map(path).collect::<Option<_>>()?;
            Some(Demand::Groups { paths, needs_first: !order.is_empty(), is_counted: false })
        }
        _ => None,
    }
}
