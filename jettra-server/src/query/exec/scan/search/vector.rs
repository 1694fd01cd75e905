//! The exact nearest vectors among the documents that match a filter.

use std::sync::Arc;

use super::top_vectors::{Neighbor, TopVectors};
use super::{other_conditions, quantized};
use crate::document::Sort;
use crate::document::geo::float_json;
use crate::document::index::fault::IndexFault;
use crate::document::names::quote_truncated;
use crate::document::path::set::PathSet;
use crate::document::projection::metadata::{self, Meta};
use crate::document::value::compose::ObjectWriter;
use crate::document::vector::{Ranking, Similarity, VectorField, VectorQuery};
use crate::error::{Error, Result};
use crate::query::exec::scan::reader::{Hit, Reader, items};
use crate::query::exec::scan::{self, Choice};
use crate::query::logical::{Demand, Scan};
use crate::query::memory::Budget;
use crate::query::source::{Found, Items, Source};

/// Runs a resolved scan whose filter has `query` as a conjunct. The choice is that of its [`prefilter`].
pub fn start(
    source: &Arc<dyn Source>,
    scan: &Scan,
    query: &VectorQuery,
    budget: &Budget,
) -> Result<(Items<Found>, Choice)> {
    scan.filter.test.check_search()?;
    let (index, field) = find_field(&**source, scan, query)?;
    field.check(&query.vector).map_err(|defect| Error::bad_request(format!("the query vector {defect}")))?;
    budget.used_index(index);

    let reader = Reader::new(source, scan, budget)?;
    let prefilter = prefilter(scan, query);
    let mut top = TopVectors::new(&reader, query, field);
    let choice = rank(&reader, &prefilter, &mut top)?;
    if query.ranking == Ranking::Distance && !top.is_full() {
        scan::find(source, &prefilter, budget)?.try_for_each(|found| top.offer_skipped(found?))?;
    }

    let mut neighbors = top.finish().skip(scan.offset);
    let reader = reader.continuing(choice.work.clone());
    let similarity = field.similarity;
    let found = items(move || neighbors.next().map(|neighbor| fetch(&reader, neighbor, similarity)).transpose());
    Ok((found, choice))
}

/// Offers every matching document that may be among the results.
fn rank(reader: &Reader, prefilter: &Scan, top: &mut TopVectors<'_>) -> Result<Choice> {
    if let Some(choice) = quantized::rank(reader, prefilter, top)? {
        return Ok(choice);
    }

    metrics::counter!("jettra_vector_searches_total", "cached" => "none").increment(1);
    let (mut matches, choice) = scan::start(&reader.source, prefilter, &reader.budget)?;
    matches.try_for_each(|found| top.offer(found?))?;
    Ok(choice)
}

/// The ordinary scan of the documents that are ranked. A transaction validates it like any other.
pub fn prefilter(scan: &Scan, query: &VectorQuery) -> Scan {
    let mut reads = PathSet::Nothing;
    reads.add_path(&query.path);
    if let Some(condition) = &query.condition {
        reads.add_expression(condition);
    }

    Scan {
        filter: Arc::new(other_conditions(&scan.filter)),
        sort: Sort::by_id(scan.filter.model()).ignoring_insertion().under(scan.sort.collation.clone()),
        offset: 0,
        limit: None,
        goal: None,
        demand: Demand::Documents,
        reads,
        ..scan.clone()
    }
}

/// The id of the index that a query names, and its field.
fn find_field<'s>(source: &'s dyn Source, scan: &Scan, query: &VectorQuery) -> Result<(u64, &'s VectorField)> {
    let all = source.indexes().iter().filter_map(|index| Some((index, index.definition.vector()?)));
    let name = || quote_truncated(&query.index);
    let Some((index, layout)) = all.clone().find(|(index, _)| index.definition.name == query.index) else {
        let known: Vec<&str> = all.map(|(index, _)| index.definition.name.as_str()).collect();
        let advice = match known[..] {
            [] => "create it with createSearchIndex".to_owned(),
            _ => format!("use {}", known.join(" or ")),
        };
        let message = format!("{} has no vector index {}: {advice}", scan.collection, name());
        return Err(IndexFault::IndexRequired.error(message));
    };

    let field = layout.fields.iter().find(|field| field.path == query.path).ok_or_else(|| {
        Error::bad_request(format!(
            "the vector index {} is on {}, not {}",
            name(),
            index.definition.field(),
            query.path
        ))
    })?;
    Ok((index.id, field))
}

fn fetch(reader: &Reader, neighbor: Neighbor, similarity: Similarity) -> Result<Found> {
    let mut hit = Hit { id: neighbor.id, ..Hit::default() };
    reader.fetch(&mut hit)?;
    let mut body = hit.body.ok_or_else(|| Error::internal("a ranked document is missing from its snapshot"))?;

    if reader.scan.has_metadata
        && let Some(query) = reader.scan.filter.vector_query()
    {
        let score = float_json(reader.scan.scoring.score(query, similarity, neighbor.distance), reader.source.model());
        let mut values = Vec::new();
        let mut object = ObjectWriter::new(&mut values);
        object.key(Meta::VectorScore.name()).extend(score);
        object.end();
        body = metadata::attach(body, &values);
    }
    Ok(Found { id: hit.id, body })
}
