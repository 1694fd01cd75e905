//! Sorts, offsets and limits move before joins and projections, which then run only for the rows of the page.

use crate::document::Sort;
use crate::query::logical::{Operator, Plan, SortKey, Stage};

pub(super) fn rewrite(plan: &mut Plan) {
    let stages = &mut plan.pipeline.stages;
    for n in 0..stages.len() {
        let position = match &stages[n].operator {
            Operator::Skip(_) | Operator::Limit(_) => {
                n - stages[..n].iter().rev().take_while(|stage| stage.operator.is_one_to_one()).count()
            }
            Operator::Sort { key: SortKey::Paths(sort), limit: None } => {
                let is_limited = stages[n..].iter().any(|stage| matches!(stage.operator, Operator::Limit(_)));
                if is_limited { earliest(sort, &stages[..n]) } else { n }
            }
            _ => n,
        };
        stages[position..=n].rotate_right(1);
    }
}

/// A sort that passes a filter or `$unwind` must keep all of its rows. Only a join is worth that.
fn earliest(sort: &Sort, stages: &[Stage]) -> usize {
    let fields = sort.parts.iter().filter_map(|part| part.path.names().next()).chain(["_id"]);
    let mut position = stages.len();
    for (n, Stage { operator, .. }) in stages.iter().enumerate().rev() {
        match operator {
            _ if !operator.preserves(fields.clone()) => break,
            Operator::Sort { .. } => break,
            Operator::Lookup(_) => position = n,
            Operator::Shape(_) if position == n + 1 => position = n,
            _ => {}
        }
    }
    position
}
