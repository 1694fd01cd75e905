//! The scan: chooses an access path, and returns the matching documents of a collection in order.
//!
//! - `reader`: documents, and the count of the work; `ranges`, `entries`: cursors over ids and over an index
//! - `ordered`, `unordered`: paths that give the order, and paths that need a sort; `cutoff`: a sort with a limit
//! - `lookahead`: documents that are looked up together
//! - `natural`: a whole collection in insertion order
//! - `race`: the choice between paths; `alternatives`: filters with a large `$or`
//! - `covered`: scans that read no documents
//! - `bounded`: scans between two keys of an index; `index_keys`: the key of each result
//! - `observed`: scans whose results a transaction records
//! - `search`: scans with `$text`, `$near` or `$vectorSearch`

mod alternatives;
mod bounded;
mod covered;
mod cutoff;
mod entries;
mod index_keys;
mod lookahead;
mod natural;
mod observed;
mod ordered;
mod race;
mod ranges;
mod reader;
mod search;
mod unordered;

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;

use self::covered::Runs;
use self::entries::Entries;
use self::race::{Outcome, Progress};
pub use self::reader::Work;
use self::reader::{FETCH_COST, Hit, Reader, items};
pub use self::search::quantized::count_vectors;
pub use self::search::vector::prefilter;
use self::unordered::Collector;
use crate::document::Sort;
use crate::document::extended::id;
use crate::document::index::PRIMARY;
use crate::document::sort::NaturalOrder;
use crate::document::value::Kind;
use crate::error::Result;
use crate::query::logical::{Demand, Scan};
use crate::query::memory::Budget;
use crate::query::optimize::access::Access;
use crate::query::optimize::candidates::Planner;
use crate::query::source::{Found, Items, Source};
use crate::storage::Order;
use crate::sys::random::{fresh_seed, next_random};

/// A larger sample is taken from a scan.
const MAX_SAMPLE: u64 = 10_000;

/// How a scan runs.
pub struct Choice {
    pub path: Access,
    /// The work so far.
    pub work: Arc<Work>,
    /// The paths that lost a race, each with the keys and documents that its trials examined.
    pub losers: Vec<(Access, (u64, u64))>,
}

/// The documents of a scan.
///
/// # Errors
/// `bad_request` for a hint that cannot serve; `storage_full` if a sort has no room to spill.
pub fn find(source: &Arc<dyn Source>, scan: &Scan, budget: &Budget) -> Result<Items<Found>> {
    Ok(start(source, scan, budget)?.0)
}

/// Counts the documents of a scan.
pub fn count(source: &Arc<dyn Source>, scan: &Scan, budget: &Budget) -> Result<u64> {
    if scan.filter.is_all() && scan.hint.is_none() && scan.bounds.is_none() && scan.after.is_none() {
        let count = source.count().saturating_sub(scan.offset as u64);
        return Ok(scan.limit.map_or(count, |limit| count.min(limit as u64)));
    }
    let scan = Scan { demand: Demand::Count, sort: Sort::by_id(source.model()), ..scan.clone() };
    find(source, &scan, budget)?.try_fold(0, |count, found| found.map(|_| count + 1))
}

/// Like [`find`], and reports the chosen path.
pub(in crate::query) fn start(
    source: &Arc<dyn Source>,
    scan: &Scan,
    budget: &Budget,
) -> Result<(Items<Found>, Choice)> {
    if scan.hint.is_some() || scan.bounds.is_some() || scan.has_index_keys || scan.filter.has_search() {
        source.depend_on_indexes();
    }
    if let Some(observer) = observed::observer(&**source, scan) {
        return observed::start(observer, scan, budget);
    }

    let scan = &*resolved(&**source, scan)?;
    search::check_sort(scan)?;
    if let Some(bounds) = &scan.bounds {
        let reader = Reader::new(source, scan, budget)?;
        let (hits, path) = bounded::start(&reader, bounds)?;
        return Ok(page(reader, hits, path, Vec::new()));
    }

    let Some(condition) = scan.filter.test.search() else { return start_planned(source, scan, budget) };
    if let Some(query) = scan.filter.vector_query() {
        return search::vector::start(source, scan, query, budget);
    }

    let (reader, hits, path) = search::start(source, scan, condition, budget)?;
    Ok(page(reader, hits, path, Vec::new()))
}

/// Starts a scan on the cheapest of its access paths.
fn start_planned(source: &Arc<dyn Source>, scan: &Scan, budget: &Budget) -> Result<(Items<Found>, Choice)> {
    let (planner, reader) = (Planner::new(&**source, scan), Reader::new(source, scan, budget)?);
    let is_whole = scan.filter.is_all() && !scan.is_paged() && matches!(planner.hint(), Ok(None | Some(PRIMARY)));
    if is_whole && scan.demand == Demand::Count {
        return Ok(known_count(reader, source.count(), Access::all(&scan.sort)));
    }
    if is_whole && let Some(hits) = sample(&reader)? {
        return Ok(page(reader, hits, Access::all(&scan.sort), Vec::new()));
    }
    if let Some(runs) = Runs::plan(&reader, &planner) {
        let path = Access::Index(runs.access.clone());
        return Ok(page(reader.clone(), runs.hits(&reader)?, path, Vec::new()));
    }
    let mut paths = planner.contenders()?;
    // Sorting the matches of an index again for each page, or for each batch of a tail, would take quadratic time.
    if scan.sort.uses_insertion && scan.after.is_some() && source.natural_order() == NaturalOrder::Capped {
        paths = vec![Access::all(&scan.sort)];
    }
    if let [path] = &paths[..]
        && let Some(count) = count_entries(&reader, path)?
    {
        return Ok(known_count(reader, count, path.clone()));
    }

    let Outcome { winner, progress, trials } = match paths.len() {
        1 => Outcome { winner: 0, progress: None, trials: Vec::new() },
        _ => race::run(&reader, &paths)?,
    };
    let examined = |n| {
        let own = trials.iter().filter(|(path, _)| *path == n).map(|(_, work)| work.examined());
        own.fold((0, 0), |sum, work| (sum.0 + work.0, sum.1 + work.1))
    };
    let losers = (0..paths.len()).filter(|n| *n != winner).map(|n| (paths[n].clone(), examined(n))).collect();
    let path = paths.swap_remove(winner);
    if source.unrecorded().is_some() {
        planner.declare_assumptions(&path);
    }
    let (reader, hits) = match progress {
        Some(Progress::Rows(reader, hits)) => (reader, hits),
        Some(Progress::Ids(collector)) => (collector.reader.clone(), collector.finish()?),
        None => (reader.clone(), hits(reader, &path)?),
    };
    Ok(page(reader, hits, path, losers))
}

/// The scan under its collation, and with its tiebreaker. The stored order still serves a sort by `_id` if no id can
/// contain a string.
pub(in crate::query) fn resolved<'a>(source: &dyn Source, scan: &'a Scan) -> Result<Cow<'a, Scan>> {
    let mut scan = scan.collated(&source.collation());
    if !scan.sort.collation.is_simple()
        && !scan.sort.is_natural()
        && scan.sort.parts.iter().any(|part| part.path.is_id())
    {
        let [from, to] = [Kind::String, Kind::Array].map(|kind| id::class(kind).to_string());
        let first = || source.documents(Bound::Included(&from), Bound::Excluded(&to), Order::Ascending).next();
        scan.to_mut().sort.has_collated_ids = source.model().is_json() || first().transpose()?.is_some();
    }

    // An index has not seen the writes of a transaction.
    if scan.filter.test.has_region() && source.uncommitted_ids().next().is_none() {
        let ready = || source.indexes().iter().filter(|index| index.is_ready);
        let filter = Arc::make_mut(&mut scan.to_mut().filter);
        filter.test.trust_shapes(&|path| ready().any(|index| index.definition.validates_shapes_at(path)));
    }

    match source.natural_order() {
        NaturalOrder::ById => {}
        NaturalOrder::Capped if scan.filter.has_search() => {}
        // Reading by id is faster.
        _ if scan.demand == Demand::Count && scan.after.is_none() => {}
        order => scan.to_mut().sort.resolve(order),
    }
    Ok(scan)
}

/// Runs a scan on a given path.
#[cfg(test)]
pub(in crate::query) fn force(
    source: &Arc<dyn Source>,
    scan: &Scan,
    budget: &Budget,
    path: &Access,
) -> Result<Items<Found>> {
    let reader = Reader::new(source, scan, budget)?;
    Ok(page(reader.clone(), hits(reader, path)?, path.clone(), Vec::new()).0)
}

fn hits(reader: Arc<Reader>, path: &Access) -> Result<Items<Hit>> {
    let is_any_order = reader.scan.demand == Demand::Count && (path.is_covered() || reader.scan.limit.is_some());
    match path {
        Access::Index(access) if is_any_order && !access.index.multikey.is_set() => {
            let mut entries = Entries::all(&reader, access);
            Ok(reader.verified(items(move || entries.next_hit()), path))
        }
        _ if let Some(direction) = path.natural_direction(&reader.scan.sort) => Ok(natural::hits(reader, direction)),
        Access::Documents { ids, .. } if path.is_ordered() => {
            Ok(lookahead::verified(&reader, reader.screened_documents(ids.clone(), None), path))
        }
        _ if path.is_ordered() => Ok(ordered::hits(&reader, path)),
        _ => Collector::new(reader, path).finish(),
    }
}

fn known_count(reader: Arc<Reader>, count: u64, path: Access) -> (Items<Found>, Choice) {
    reader.record_use(&path);
    let choice = Choice { path, work: reader.work.clone(), losers: Vec::new() };
    (stand_ins(reader, count), choice)
}

/// The hits for a small sample of the whole collection, if the scan asks for one.
fn sample(reader: &Reader) -> Result<Option<Items<Hit>>> {
    let Reader { source, scan, budget, .. } = reader;
    let Demand::Sample { size } = scan.demand else { return Ok(None) };
    if size as u64 > (source.estimated_count() / (2 * FETCH_COST)).min(MAX_SAMPLE) {
        return Ok(None);
    }

    let mut positions = BTreeSet::new();
    let mut state = fresh_seed();
    while positions.len() < size {
        positions.insert(next_random(&mut state) % source.estimated_count());
    }
    let ids = source.at_positions(&Vec::from_iter(positions), budget)?;
    Ok(ids.map(|ids| Box::new(ids.into_iter().map(|id| Ok(Hit { id, ..Hit::default() }))) as Items<Hit>))
}

/// Applies the offset and the limit, and reads the documents that remain.
fn page(
    reader: Arc<Reader>,
    mut hits: Items<Hit>,
    path: Access,
    losers: Vec<(Access, (u64, u64))>,
) -> (Items<Found>, Choice) {
    reader.record_use(&path);
    let choice = Choice { path: path.clone(), work: reader.work.clone(), losers };
    let mut positions = 0..reader.scan.end().unwrap_or(usize::MAX);
    let found = items(move || {
        for position in &mut positions {
            let Some(mut hit) = hits.next().transpose()? else { break };
            if position < reader.scan.offset {
                continue;
            }
            if hit.body.is_none() {
                hit.body = covered::stand_in(&reader, &path, &hit);
                reader.fetch(&mut hit)?;
            }
            if let Some(mut body) = hit.body {
                if reader.scan.has_index_keys {
                    body = index_keys::attach(&reader, &path, &hit.id, body)?;
                }
                reader.work.count_returned();
                return Ok(Some(Found { id: hit.id, body }));
            }
        }
        Ok(None)
    });
    (found, choice)
}

/// The number of matches, if it is the number of entries of an index path and the source can count those.
fn count_entries(reader: &Reader, path: &Access) -> Result<Option<u64>> {
    let is_count = reader.scan.demand == Demand::Count && !reader.scan.is_paged();
    let Some(access) = path.as_index().filter(|access| is_count && access.is_exact() && !access.is_special()) else {
        return Ok(None);
    };
    // A document may have several keys, but none of them twice.
    let is_one_key = access.has_whole_keys() && access.ranges.len() == 1;
    if access.index.multikey.is_set() && !is_one_key {
        return Ok(None);
    }

    let mut total = 0;
    for (from, to) in &access.ranges {
        let Some(count) = reader.source.count_entries(access.index.id, from, to.as_deref(), &reader.budget)? else {
            return Ok(None);
        };
        total += count;
    }
    reader.count_keys(total);
    Ok(Some(total))
}

/// This many empty documents, for a scan of which only the number of documents matters.
fn stand_ins(reader: Arc<Reader>, count: u64) -> Items<Found> {
    /// Passing one on takes less time than counting a step.
    const ROWS_PER_STEP: u64 = 8;

    Box::new((0..count).map(move |n| {
        if n.is_multiple_of(ROWS_PER_STEP) {
            reader.budget.step()?;
        }
        reader.work.count_returned();
        Ok(Found { id: String::new(), body: Bytes::from_static(b"{}") })
    }))
}
