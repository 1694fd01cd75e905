//! `$text`, `$near` and `$vectorSearch`: conditions that need an index, and that rank their documents.

use std::sync::Arc;

use super::{Condition, Filter, Test};
use crate::document::geo::near::Near;
use crate::document::index::fault::IndexFault;
use crate::document::path::Path;
use crate::document::projection::metadata::Meta;
use crate::document::text::{TextMatcher, TextQuery};
use crate::document::value::compose::ObjectWriter;
use crate::document::vector::VectorQuery;
use crate::document::{Sort, Value};
use crate::error::{Error, Result};

#[derive(Debug)]
pub(crate) struct Search {
    /// The condition as a filter in compact JSON.
    pub json: Vec<u8>,
    pub form: SearchForm,
}

#[derive(Debug)]
pub(crate) enum SearchForm {
    Text(TextQuery),
    /// A text search after a scan has found its index.
    BoundText(TextMatcher),
    Near(Near),
    Vector(Box<VectorQuery>),
}

impl SearchForm {
    /// The test for the member `name` of a filter.
    pub fn into_test(self, name: &str, operand: Value<'_>) -> Test {
        let mut json = Vec::new();
        let mut object = ObjectWriter::new(&mut json);
        object.key(name).extend_from_slice(&operand);
        object.end();
        Test::Search(Arc::new(Search { json, form: self }))
    }
}

impl Search {
    pub(super) fn holds(&self, document: Value<'_>) -> Result<bool> {
        match &self.form {
            // A document that cannot be analyzed lies outside a partial index.
            SearchForm::BoundText(matcher) => Ok(matcher.score(document).is_ok_and(|score| score.is_some())),
            _ => Err(self.misplaced()),
        }
    }

    pub fn is_near(&self) -> bool {
        matches!(self.form, SearchForm::Near(_))
    }

    /// The error for a search that does not read a collection directly.
    pub fn misplaced(&self) -> Error {
        if matches!(self.form, SearchForm::Vector(_)) {
            return IndexFault::GeoNearNotFirst
                .error("$vectorSearch must be the first stage of a pipeline on a collection");
        }

        if self.is_near() {
            IndexFault::NearInPipeline.error("$near and $nearSphere are not allowed here: use $geoWithin, or begin a pipeline on a collection with $geoNear")
        } else {
            IndexFault::TextNotFirst
                .error("$text is allowed only in the filter or the first stage of a query on a collection")
        }
    }

    pub(super) fn redacted(&self) -> String {
        match &self.form {
            SearchForm::Near(Near { path: Some(path), .. }) => format!("{path}: {{$near: ?}}"),
            SearchForm::Near(_) => "$geoNear: ?".to_owned(),
            SearchForm::Vector(query) => format!("{}: {{$vectorSearch: ?}}", query.path),
            SearchForm::Text(_) | SearchForm::BoundText(_) => "$text: ?".to_owned(),
        }
    }
}

impl Test {
    /// The first search at any depth.
    pub fn search(&self) -> Option<&Arc<Search>> {
        match self {
            Test::Search(search) => Some(search),
            Test::All(tests) | Test::Any(tests) => tests.iter().find_map(Test::search),
            Test::Not(test) => test.search(),
            _ => None,
        }
    }

    /// Whether it has `$geoWithin` or `$geoIntersects`.
    pub fn has_region(&self) -> bool {
        self.has(&|condition| matches!(condition, Condition::Within(_)))
    }

    /// Stops its regions from validating the shapes at the paths that `is_indexed` accepts.
    pub fn trust_shapes(&mut self, is_indexed: &dyn Fn(&Path) -> bool) {
        match self {
            Test::At(path, Condition::Within(region)) if is_indexed(path) => {
                *region = region.for_indexed_shapes().into()
            }
            Test::All(tests) | Test::Any(tests) => tests.iter_mut().for_each(|test| test.trust_shapes(is_indexed)),
            _ => {}
        }
    }

    /// Replaces its search.
    pub fn set_search(&mut self, new: &Arc<Search>) {
        match self {
            Test::Search(search) => search.clone_from(new),
            Test::All(tests) | Test::Any(tests) => tests.iter_mut().for_each(|test| test.set_search(new)),
            _ => {}
        }
    }

    /// Checks that there is at most one search, in a position where an index can serve it.
    pub fn check_search(&self) -> Result<()> {
        let Some(search) = self.search() else { return Ok(()) };
        let problem = match self {
            Test::Not(_) => "$text and $near are not allowed in $nor",
            Test::Any(tests) if tests.len() > 1 && search.is_near() => "$near is not allowed in $or",
            Test::All(tests) | Test::Any(tests) if tests.iter().filter_map(Test::search).count() > 1 => {
                "a query can have only one $text or $near"
            }
            Test::All(tests) | Test::Any(tests) => return tests.iter().try_for_each(Test::check_search),
            _ => return Ok(()),
        };
        Err(Error::bad_request(problem))
    }
}

impl Filter {
    /// Whether it has `$text` or `$near`, which only a scan can evaluate.
    pub fn has_search(&self) -> bool {
        self.test.search().is_some()
    }

    /// Whether its documents are ordered by distance unless the query has a sort.
    pub fn has_near(&self) -> bool {
        self.test.search().is_some_and(|search| search.is_near())
    }

    /// The search for the nearest vectors among the documents that match its other conditions.
    pub(crate) fn vector_query(&self) -> Option<&VectorQuery> {
        if let SearchForm::Vector(query) = &self.test.search()?.form { Some(query) } else { None }
    }

    /// The order of a query with this filter and `sort`.
    pub(crate) fn order(&self, sort: Sort) -> Result<Sort> {
        if sort.parts.is_empty() && sort.is_natural() && self.has_near() {
            return Ok(Sort::new(vec![Meta::Distance.sort_part(self.model)?], self.model));
        }
        Ok(sort)
    }
}
