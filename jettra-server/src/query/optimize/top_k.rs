//! A sort that is followed by a limit keeps only the rows that the limit can return.

use crate::query::logical::{Operator, Plan};

pub(super) fn rewrite(plan: &mut Plan) {
    // The number of rows that the later stages read at most.
    let mut needed: Option<usize> = None;
    for stage in plan.pipeline.stages.iter_mut().rev() {
        match &mut stage.operator {
            Operator::Limit(count) => needed = Some(needed.map_or(*count, |needed| needed.min(*count))),
            Operator::Skip(count) => needed = needed.map(|needed| needed.saturating_add(*count)),
            Operator::Sort { limit, .. } | Operator::SortNullRuns { limit, .. } => {
                *limit = limit.take().into_iter().chain(needed.take()).min();
            }
            operator if operator.is_one_to_one() => {}
            _ => needed = None,
        }
    }
}
