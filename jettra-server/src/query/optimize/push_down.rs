//! Leading filters, and a sort, an offset and a limit after them, move into the scan, where indexes can serve them.

use std::sync::Arc;

use crate::document::Filter;
use crate::document::filter::Test;
use crate::query::logical::{Input, Operator, Plan, SortKey};

pub(super) fn rewrite(plan: &mut Plan) {
    let (Input::Scan(scan), stages) = (&mut plan.input, &mut plan.pipeline.stages) else { return };
    if stages.is_empty() || scan.is_paged() {
        return;
    }
    let leading = stages
        .iter()
        .map_while(|stage| if let Operator::Match(filter) = &stage.operator { Some(filter) } else { None });
    let mut moved = leading.clone().count();
    let filters: Vec<_> = std::iter::once(&scan.filter).chain(leading).filter(|filter| !filter.is_all()).collect();
    scan.filter = match filters[..] {
        [only] => only.clone(),
        _ => Arc::new(Filter::new(
            Test::All(filters.iter().map(|filter| filter.test.clone()).collect()),
            plan.pipeline.model,
        )),
    };
    if let Some(Operator::Sort { key: SortKey::Paths(sort), limit }) = stages.get(moved).map(|stage| &stage.operator) {
        (scan.sort, scan.limit) = (sort.clone(), *limit);
        moved += 1;
    }
    for stage in &stages[moved..] {
        match stage.operator {
            Operator::Limit(count) => scan.limit = Some(scan.limit.map_or(count, |limit| limit.min(count))),
            Operator::Skip(count) => {
                scan.offset = scan.offset.saturating_add(count);
                scan.limit = scan.limit.map(|limit| limit.saturating_sub(count));
            }
            _ => break,
        }
        moved += 1;
    }
    stages.drain(..moved);
}
