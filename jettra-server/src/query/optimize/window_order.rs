//! A window that follows the scan takes its order from an index, and then returns rows before it has read them all.

use std::sync::Arc;

use crate::document::Sort;
use crate::query::logical::{Input, Operator, Plan, Scan};

/// Runs after the other rules. `has_index` reports whether an index gives a scan an order.
pub(in crate::query) fn rewrite(plan: &mut Plan, has_index: impl FnOnce(&Scan, &Sort) -> bool) {
    let Input::Scan(scan) = &mut plan.input else { return };
    let Some(Operator::Window(window)) = plan.pipeline.stages.first_mut().map(|stage| &mut stage.operator) else {
        return;
    };
    let Some(sort) = window.as_sort() else { return };

    if scan.sort != sort {
        let is_free = scan.sort.parts.is_empty() && !scan.is_paged() && !scan.filter.has_search();
        if !is_free || !has_index(scan, &sort) {
            return;
        }
        scan.sort = sort;
    }

    Arc::make_mut(window).is_sorted = true;
    super::demand::rewrite(plan);
}
