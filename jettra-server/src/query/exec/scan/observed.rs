//! Scans whose results a transaction records. No plan changes a result, so the record does not depend on the plan.

use super::{Choice, resolved, start_planned};
use crate::document::path::set::PathSet;
use crate::error::Result;
use crate::query::logical::{Demand, Scan};
use crate::query::memory::Budget;
use crate::query::optimize::access::{Access, single_id};
use crate::query::optimize::candidates::Planner;
use crate::query::source::{Candidates, Found, Items, Observer, Source};

/// The observer of a scan, if the source has one and the filter and the sort alone determine the result.
pub fn observer(source: &dyn Source, scan: &Scan) -> Option<Box<dyn Observer>> {
    let observable = source.observable()?;
    let is_capped = source.options().is_some_and(|options| options.cap.is_some());
    let needs_no_scan = match scan.demand {
        Demand::Count => scan.filter.is_all() && !scan.is_paged(),
        Demand::Sample { .. } => true,
        _ => false,
    };
    let depends_on_index = scan.hint.is_some() || scan.bounds.is_some() || scan.has_index_keys;
    if is_capped || needs_no_scan || depends_on_index || scan.after.is_some() || scan.filter.has_search() {
        return None;
    }

    let mut scan = scan.collated(&source.collation());
    if scan.demand == Demand::Count {
        scan.to_mut().reads = PathSet::Nothing;
    }
    observable.observe(&scan, &|| Planner::new(source, &scan).candidates().iter().any(Access::is_narrowed))
}

pub fn start(observer: Box<dyn Observer>, scan: &Scan, budget: &Budget) -> Result<(Items<Found>, Choice)> {
    // The result also depends on the skipped documents, and a digest needs more than a stand-in.
    let whole = Scan { offset: 0, limit: scan.end(), goal: scan.row_goal(), demand: Demand::Documents, ..scan.clone() };
    super::search::check_sort(&whole)?;

    let source = observer.source();
    let started = resolved(&*source, &whole).and_then(|whole| start_planned(&source, &whole, budget));
    if started.is_err() && !budget.is_abandoned() {
        observer.record_failure();
    }
    let (matches, choice) = started?;

    // `take` stops without asking for another match, so the observer does not mistake the limit for the end.
    let matches = observer.record(matches, candidates(&choice.path))?.take(scan.end().unwrap_or(usize::MAX));
    let offset = scan.offset;
    let page = matches.enumerate().filter_map(move |(n, found)| (n >= offset || found.is_err()).then_some(found));
    Ok((Box::new(page), choice))
}

fn candidates(path: &Access) -> Candidates<'_> {
    if let Access::Documents { ids, .. } = path
        && let Some(ids) = ids.iter().map(|range| single_id(range).map(String::as_str)).collect()
    {
        return Candidates::Ids(ids);
    }
    if path.is_narrowed() { Candidates::Ranges } else { Candidates::Collection }
}
