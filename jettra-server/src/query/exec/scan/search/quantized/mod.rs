//! Vector search with the node's cache of quantized vectors, which gives a lower bound of each distance.
//!
//! Every distance in a result is computed from its document. The cache only shows which documents need no reading.
//!
//! - `ranking`: reads documents in the order of their bounds
//! - `filter_fields`: rules out documents by the cached values of the fields that the index declares
//! - `probe`: finds the documents that an index allows the filter to match

mod filter_fields;
mod probe;
mod ranking;

use std::sync::Arc;

use self::probe::Probe;
use self::ranking::CachedRanking;
use super::top_vectors::TopVectors;
use crate::document::vector::VectorField;
use crate::error::Result;
use crate::query::exec::scan::reader::Reader;
use crate::query::exec::scan::{Choice, observed};
use crate::query::logical::Scan;
use crate::query::memory::{Budget, Consumer, Reservation};
use crate::query::source::Source;
use crate::state::{CachedVectors, Extent, VectorReader};

/// A transaction reads up to this many matches, so that it depends only on their vectors and not on their other fields.
const MAX_OBSERVED_MATCHES: u64 = 1_000;
/// A search does not wait for a cold cache if an index limits it to one of this many documents.
const COLD_SELECTIVITY: u64 = 8;
const CONSUMER: Consumer = Consumer::Named("the vector search");

/// Offers every match of `prefilter` that may be among the results. Returns `None`, having offered nothing, if the
/// caller must scan.
pub fn rank(search: &Reader, prefilter: &Scan, top: &mut TopVectors<'_>) -> Result<Option<Choice>> {
    let documents = search.source.estimated_count();
    let Some(limit) = search.scan.end().filter(|limit| *limit as u64 <= documents / 4) else { return Ok(None) };
    if prefilter.hint.is_some() || prefilter.after.is_some() {
        return Ok(None);
    }

    let observer = observed::observer(&*search.source, prefilter);
    let source = observer.as_ref().map_or_else(|| search.source.clone(), |observer| observer.source());
    let Some(vectors) = source.vectors(top.field) else { return Ok(None) };
    let reader = Reader::new(&source, prefilter, &search.budget)?;
    // A transaction records the results as they are fetched, which would omit those that an offset skips.
    if observer.is_some() && (search.scan.offset > 0 || matches_at_most(&reader, MAX_OBSERVED_MATCHES)?) {
        return Ok(None);
    }

    let check = || search.budget.check();
    vectors.record_query();
    vectors.catch_up(&check)?;
    if vectors.can_load() && !matches_at_most(&reader, documents / COLD_SELECTIVITY)? {
        vectors.load(&check)?;
    }

    let mut memory = search.budget.reservation(CONSUMER);
    let Some(cached) = read(&*source, &vectors, &mut memory)? else { return Ok(None) };
    let Some(ranking) = CachedRanking::new(&reader, &vectors, &cached, top, memory)? else { return Ok(None) };
    let extent = if cached.table.extent == Extent::All { "all" } else { "part" };
    metrics::counter!("jettra_vector_searches_total", "cached" => extent).increment(1);

    let result = ranking.run(limit);
    match observer {
        Some(observer) if result.is_ok() => observer.record_unread_matches(),
        Some(observer) => observer.record_failure(),
        None => {}
    }
    result.map(Some)
}

/// The number of documents that have a usable vector, if the cache covers the whole collection.
///
/// # Errors
/// If the store fails, or the query is canceled.
pub fn count_vectors(source: &Arc<dyn Source>, field: &VectorField, budget: &Budget) -> Result<Option<u64>> {
    let Some(vectors) = source.vectors(field) else { return Ok(None) };
    let mut memory = budget.reservation(CONSUMER);
    let cached = read(&**source, &vectors, &mut memory)?.filter(|cached| cached.table.extent == Extent::All);
    let Some(CachedVectors { table, changed }) = cached else { return Ok(None) };

    let mut count = table.all_rows().count() as u64;
    let mut buffer = Vec::new();
    for id in &changed {
        budget.step()?;
        let body = source.document(id)?;
        count += u64::from(body.is_some_and(|body| field.read(source.model().value(&body), &mut buffer).is_ok()));
        count -= u64::from(table.find(id).is_some());
    }
    Ok(Some(count))
}

/// The cached vectors. The writes of a transaction count as changes.
fn read(source: &dyn Source, vectors: &VectorReader, memory: &mut Reservation) -> Result<Option<CachedVectors>> {
    let mut reserve = |bytes| memory.budget().check().and_then(|()| memory.try_grow(bytes));
    let Some(mut cached) = vectors.read(&mut reserve)? else { return Ok(None) };

    for id in source.uncommitted_ids().filter(|id| cached.table.extent.contains(id)) {
        if !memory.try_grow(CachedVectors::id_bytes(id))? {
            return Ok(None);
        }
        cached.changed.insert(id.to_owned());
    }
    Ok(Some(cached))
}

/// Whether the size of the collection or an index shows that the filter has at most about `count` matches.
fn matches_at_most(reader: &Arc<Reader>, count: u64) -> Result<bool> {
    if reader.source.estimated_count() <= count {
        return Ok(true);
    }

    for mut probe in Probe::all(reader)? {
        if probe.advance(count, |_| {})? {
            return Ok(true);
        }
    }
    Ok(false)
}
