//! Scans with `$text` or `$near`. The index supplies a rank for each document, its score or its distance, so only the
//! documents of the requested page are read.
//!
//! A search for the nearest vectors has no entries to read: see `vector`, `top_vectors` and `quantized`.

mod nearest;
mod postings;
pub mod quantized;
mod text;
mod top_vectors;
pub mod vector;

use std::sync::Arc;

use super::reader::{Hit, Reader};
use crate::document::filter::{Filter, Search, SearchForm, Test};
use crate::document::geo::float_json;
use crate::document::geo::near::Near;
use crate::document::projection::metadata::{self, Meta};
use crate::document::text::TextMatcher;
use crate::document::{Sort, Value};
use crate::error::Result;
use crate::query::logical::{Demand, Scan};
use crate::query::memory::Budget;
use crate::query::optimize::access::Access;
use crate::query::source::{Items, Source};

/// A document and its rank, if the index has supplied that.
type Ranked = (Hit, Option<f64>);

/// The documents that an index yields for a search.
struct Candidates {
    ranked: Items<Ranked>,
    /// Whether they have the order of the scan.
    is_ordered: bool,
    path: Access,
    checks: Checks,
}

/// The work that needs the document of a candidate.
struct Checks {
    reader: Arc<Reader>,
    residual: Filter,
    ranker: Ranker,
}

enum Ranker {
    Text(TextMatcher),
    Near(Near),
}

/// Rejects a sort by metadata that the scan does not have.
pub fn check_sort(scan: &Scan) -> Result<()> {
    let is_missing = |meta: &Meta| match meta {
        // A sort follows the limit of `$vectorSearch`, so it is never part of that scan.
        Meta::VectorScore => true,
        _ if meta.is_optional() => false,
        _ => !scan.filter.has_search() || scan.filter.has_near() == (*meta == Meta::TextScore),
    };
    scan.sort.parts.iter().filter_map(Meta::of_sort).find(is_missing).map_or(Ok(()), |meta| Err(meta.unavailable()))
}

/// The matching documents in the order of the scan, with their reader and their path.
pub fn start(
    source: &Arc<dyn Source>,
    scan: &Scan,
    search: &Search,
    budget: &Budget,
) -> Result<(Arc<Reader>, Items<Hit>, Access)> {
    scan.filter.test.check_search()?;
    let mut sort = scan.filter.order(scan.sort.clone())?;
    sort.uses_insertion = scan.sort.uses_insertion;

    let reader = Reader::new(source, &Scan { sort, ..scan.clone() }, budget)?;
    let Candidates { ranked, is_ordered, path, checks } = match &search.form {
        SearchForm::Text(query) => text::candidates(&reader, search, query)?,
        SearchForm::Near(near) => nearest::candidates(&reader, near)?,
        SearchForm::BoundText(_) | SearchForm::Vector(_) => return Err(search.misplaced()),
    };
    let is_wanted = scan.has_metadata && scan.demand != Demand::Count;
    let is_sorted_by = reader.scan.sort.parts.iter().any(|part| Meta::of_sort(part).is_some());
    let is_needed = is_wanted || (is_sorted_by && (!is_ordered || scan.after.is_some()));
    let (reader, checks) = (checks.reader.clone(), Arc::new(checks));
    let verifier = checks.clone();
    let hits = ranked.filter_map(move |one| one.and_then(|one| verifier.verify(one, is_needed)).transpose());
    let hits: Items<Hit> = if is_ordered { Box::new(hits) } else { reader.sorted(hits)? };
    let hits = hits.map(move |hit| match hit? {
        // A sort reads large documents again, without their metadata.
        hit if is_wanted => checks.with_metadata((hit, None)),
        hit => Ok(Hit { body: hit.body.map(metadata::detach), ..hit }),
    });
    Ok((reader, Box::new(hits), path))
}

impl Checks {
    fn verify(&self, (mut hit, rank): Ranked, needs_metadata: bool) -> Result<Option<Hit>> {
        if self.reader.is_passed(hit.position, &hit.id) {
            return Ok(None);
        }
        let matcher = match &self.ranker {
            Ranker::Text(matcher) if rank.is_some() && matcher.needs_document() => Some(matcher),
            _ => None,
        };
        let needs_document = matcher.is_some() || !self.residual.is_all();
        if needs_document && !self.reader.passes(&mut hit, |body| self.matches(body, matcher))? {
            return Ok(None);
        }

        self.reader.verify(if needs_metadata { self.with_metadata((hit, rank))? } else { hit }, None)
    }

    /// Evaluates the parts of the filter that the index has not decided.
    fn matches(&self, body: &[u8], matcher: Option<&TextMatcher>) -> Result<bool> {
        self.reader.cover_shapes(body)?;

        let document = self.residual.model().value(body);
        Ok(self.residual.matches(body)? && matcher.map_or(Ok(true), |matcher| matcher.accepts(document))?)
    }

    fn with_metadata(&self, (mut hit, rank): Ranked) -> Result<Hit> {
        self.reader.fetch(&mut hit)?;
        if let Some(body) = hit.body.take_if(|body| metadata::of(body).is_none()) {
            self.reader.cover_shapes(&body)?;
            let values = self.ranker.metadata(self.residual.model().value(&body), rank);
            hit.body = Some(metadata::attach(body, &values));
        }
        Ok(hit)
    }
}

impl Ranker {
    fn metadata(&self, document: Value<'_>, rank: Option<f64>) -> Vec<u8> {
        let mut json = Vec::with_capacity(128);
        let mut object = crate::document::value::compose::ObjectWriter::new(&mut json);
        match self {
            Ranker::Text(matcher) => {
                let score = rank.or_else(|| matcher.score(document).ok()?);
                let score = score.map_or_else(|| b"null".to_vec(), |score| float_json(score, document.model()));
                object.key(Meta::TextScore.name()).extend(score);
            }
            Ranker::Near(near) => {
                if let Some((distance, point)) = near.nearest(document) {
                    object.key(Meta::Distance.name()).extend(float_json(distance * near.multiplier, document.model()));
                    object.key(Meta::Point.name()).extend_from_slice(&point);
                }
            }
        }
        object.end();
        json
    }
}

/// The conditions beside the search, which is one of the conjuncts.
fn other_conditions(filter: &Filter) -> Filter {
    let others = filter.conjuncts().into_iter().filter(|test| !matches!(test, Test::Search(_)));
    Filter::new(Test::All(others.cloned().collect()), filter.model())
}

/// Whether the order is by `meta` and then by the ascending tiebreaker.
fn is_by(sort: &Sort, meta: Meta) -> bool {
    sort.parts.first().and_then(Meta::of_sort) == Some(meta)
        && sort.parts.get(1).is_none_or(|part| sort.is_id(part) && !part.is_descending)
}
