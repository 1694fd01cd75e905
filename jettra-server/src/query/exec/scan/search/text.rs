//! The candidates of `$text`.

use std::sync::Arc;

use super::postings::{self, MAX_STREAMS, Posting};
use super::{Candidates, Checks, Ranker, is_by, other_conditions};
use crate::document::Sort;
use crate::document::filter::{Filter, Search, SearchForm, Test};
use crate::document::index::fault::IndexFault;
use crate::document::projection::metadata::Meta;
use crate::document::text::{TextMatcher, TextQuery};
use crate::error::{Error, Result};
use crate::query::exec::scan::reader::{Hit, Reader};
use crate::query::logical::{Demand, Scan};
use crate::query::memory::Sorter;
use crate::query::optimize::access::Access;
use crate::query::optimize::candidates::Planner;
use crate::query::optimize::special_path;
use crate::query::source::Items;
use crate::storage::Order;

/// The longest ranked page whose documents are searched for negated words.
const MAX_CHECKED_ROWS: usize = 100;

pub(super) fn candidates(reader: &Arc<Reader>, search: &Search, query: &TextQuery) -> Result<Candidates> {
    let (scan, conjuncts) = (&reader.scan, reader.scan.filter.conjuncts());
    if scan.hint.is_some() {
        return Err(Error::bad_request("a query with $text uses the text index: omit the hint"));
    }
    let mut usable = reader.source.indexes().iter().filter(|index| index.is_ready && !index.definition.hidden);
    let (index, layout) = usable
        .find_map(|index| Some((index, index.definition.text()?)))
        .ok_or_else(|| IndexFault::IndexRequired.error("text index required for $text query"))?;
    let mut matcher = TextMatcher::new(query, layout)?;
    if !conjuncts.iter().any(|test| matches!(test, Test::Search(_))) {
        return alternatives(reader, search, matcher);
    }
    let unusable =
        |needed: &str| IndexFault::NoPlan.error(format!("the text index {} needs {needed}", index.definition.name));
    if !Planner::new(&*reader.source, scan).may_use(index) {
        return Err(unusable("a query that implies its filter"));
    }
    let residual = other_conditions(&scan.filter);
    // The first rows by score are fewer than the entries of a negated word, so their documents decide.
    let is_by_score = is_by(&scan.sort, Meta::TextScore);
    let is_first_page = is_by_score && scan.after.is_none() && scan.end().is_some_and(|end| end <= MAX_CHECKED_ROWS);
    let negated = matcher.take_negated(if is_first_page { 0 } else { MAX_STREAMS });
    let (access, negated) = special_path::text(index, &matcher, &conjuncts, residual.clone())
        .zip(special_path::term_keys(index, &negated, &conjuncts))
        .ok_or_else(|| unusable("an equality on each field that precedes its text fields"))?;
    let mut found = postings::matching(reader, index.id, &access.ranges, &negated)?;
    if is_by_score {
        let is_exact = residual.is_all() && !matcher.needs_document() && scan.after.is_none();
        found = by_score(reader, found, scan.end().filter(|_| is_exact))?;
    }
    Ok(Candidates {
        ranked: Box::new(found.map(|posting| posting.map(Posting::into_ranked))),
        is_ordered: is_by_score || reader.id_order() == Some(Order::Ascending),
        path: Access::Index(Arc::new(access)),
        checks: Checks { reader: reader.clone(), residual, ranker: Ranker::Text(matcher) },
    })
}

/// Sorts by descending score. The sort is stable, so ties without a position stay in id order.
fn by_score(reader: &Reader, postings: Items<Posting>, limit: Option<usize>) -> Result<Items<Posting>> {
    let mut sorter = Sorter::new(reader.memory(), limit);
    let mut rank = Vec::new();
    for posting in postings {
        let posting = posting?;
        rank.clear();
        posting.push_rank(&mut rank);
        sorter.push(&rank, posting.id.as_bytes())?;
    }

    Ok(Box::new(sorter.finish()?.map(|record| {
        let record = record?;
        Ok(Posting::of_rank(record.payload(), record.key()))
    })))
}

/// A search inside `$or` becomes an ordinary condition, so that the planner can combine the indexes of the branches.
fn alternatives(reader: &Arc<Reader>, search: &Search, matcher: TextMatcher) -> Result<Candidates> {
    let (mut filter, model) = (Filter::clone(&reader.scan.filter), reader.source.model());
    filter
        .test
        .set_search(&Arc::new(Search { json: search.json.clone(), form: SearchForm::BoundText(matcher.clone()) }));
    let demand = if reader.scan.demand == Demand::Count { Demand::Count } else { Demand::Documents };
    let all = Scan {
        filter: Arc::new(filter),
        sort: Sort::by_id(model),
        offset: 0,
        limit: None,
        after: None,
        goal: None,
        demand,
        ..reader.scan.clone()
    };
    let (found, choice) = super::super::start_planned(&reader.source, &all, &reader.budget)?;
    let hits = found.map(|found| found.map(|found| Hit { id: found.id, body: Some(found.body), ..Hit::default() }));
    Ok(Candidates {
        ranked: Box::new(hits.map(|hit| Ok((hit?, None)))),
        is_ordered: reader.id_order() == Some(Order::Ascending),
        path: choice.path,
        checks: Checks {
            reader: reader.continuing(choice.work),
            residual: Filter::all(model),
            ranker: Ranker::Text(matcher),
        },
    })
}
