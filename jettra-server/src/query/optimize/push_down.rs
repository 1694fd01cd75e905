//! Leading filters and a sort after them move into the scan, where indexes can serve them.

use std::sync::Arc;

use crate::document::Filter;
use crate::document::filter::Test;
use crate::query::logical::{Input, Operator, Plan, SortKey};

pub(super) fn rewrite(plan: &mut Plan) {
    let (Input::Scan(scan), stages) = (&mut plan.input, &mut plan.pipeline.stages) else { return };
    if stages.is_empty() || scan.offset > 0 || scan.limit.is_some() || scan.after.is_some() {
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
    stages.drain(..moved);
}
