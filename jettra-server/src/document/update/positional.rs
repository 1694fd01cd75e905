//! Positional names in the paths of an update: `$` for the element that the filter matched, `$[]` for all elements, and
//! `$[name]` for those that pass an array filter.

use std::collections::{BTreeMap, BTreeSet};

use super::is_insert_only;
use crate::document::budget::steps::Shape;
use crate::document::expression::is_variable;
use crate::document::filter::{Filter, Test};
use crate::document::names::quote_for_model;
use crate::document::parsing::context::{ParseContext, quoted};
use crate::document::path::Path;
use crate::document::value::compose::ObjectWriter;
use crate::document::value::{Kind, Value};
use crate::document::{Collate, Collation, ValueModel};
use crate::error::{Error, Result};

const MAX_ARRAY_FILTERS: usize = 100;

/// The `arrayFilters` of an update, by identifier.
#[derive(Debug, Clone, Default)]
pub(super) struct ArrayFilters(BTreeMap<String, Filter>);

impl Collate for ArrayFilters {
    fn collate(&mut self, collation: &Collation) {
        self.0.values_mut().for_each(|filter| filter.collate(collation));
    }
}

impl ArrayFilters {
    /// Parses checked, compact JSON such as `[{"line.n":{"$gt":1}}]`.
    pub fn parse(json: Value<'_>, at: &ParseContext) -> Result<ArrayFilters> {
        if json.kind() != Kind::Array || json.elements().nth(MAX_ARRAY_FILTERS).is_some() {
            let wanted = format!("a list of at most {MAX_ARRAY_FILTERS} filters");
            return Err(at.error(format!("arrayFilters takes {wanted}, not {}", quoted(json))));
        }
        let mut filters = BTreeMap::new();
        for (n, json) in json.elements().enumerate() {
            let here = at.below(&n.to_string());
            let filter = Filter::parse_in_context(&json, &here).map_err(|error| here.error(error.message()))?;
            let mut names = BTreeSet::new();
            identifiers(&filter.test, &mut names);
            let name = match (names.pop_first(), names.is_empty()) {
                (Some(name), true) if is_variable(name, at.semantics) && !filter.has_expression() => name.to_owned(),
                _ => {
                    return Err(here.error(
                        "the paths of an array filter must start with one identifier, as in {\"line.n\":1}, and $expr is \
                         not supported in it",
                    ));
                }
            };
            if filters.insert(name.clone(), filter).is_some() {
                return Err(here.error(format!("arrayFilters has two filters for {name}: combine them")));
            }
        }
        Ok(ArrayFilters(filters))
    }

    /// Checks a path that may have positional names, and adds its identifiers to `used`.
    pub fn check_path(&self, path: &str, used: &mut BTreeSet<String>, model: ValueModel) -> Result<()> {
        if !path.contains('$') {
            return Path::parse_with(path, model, true).map(drop);
        }

        let invalid =
            |reason: &str| Err(Error::bad_request(format!("invalid path {}: {reason}", quote_for_model(path, model))));
        let is_positional = |name: &str| name == "$" || identifier(name).is_some();
        if path.split('.').next().is_some_and(is_positional) {
            return invalid("a positional operator must follow the name of an array");
        }
        if path.split('.').filter(|name| *name == "$").nth(1).is_some() {
            return invalid("the positional operator $ can appear only once; use $[name] with arrayFilters");
        }
        for name in path.split('.').filter_map(identifier).filter(|name| !name.is_empty()) {
            if !self.0.contains_key(name) {
                return invalid(&format!("arrayFilters has no filter for {}", quote_for_model(name, model)));
            }
            used.insert(name.to_owned());
        }
        let mut plain: Vec<&str> = path.split('.').map(|name| if is_positional(name) { "0" } else { name }).collect();
        if model.is_bson() && is_insert_only(plain[0]) {
            plain[0] = plain[0].trim_start_matches('$');
        }
        Path::parse_with(&plain.join("."), model, true).map(drop)
    }

    /// Whether `apply` may evaluate all of them.
    pub fn is_replicable(&self) -> bool {
        !self.0.values().any(Filter::has_local_condition)
    }

    /// Fails if a filter is not among those that paths use.
    pub fn check_used(&self, used: &BTreeSet<String>, at: &ParseContext) -> Result<()> {
        match self.0.keys().find(|name| !used.contains(*name)) {
            Some(name) => Err(at.error(format!("the array filter for {name} is not used: no path contains $[{name}]"))),
            None => Ok(()),
        }
    }

    /// The steps of [`Self::selects`] for all elements of an array of this shape.
    pub fn steps(&self, name: &str, array: impl FnOnce() -> Shape) -> u64 {
        identifier(name).and_then(|name| self.0.get(name)).map_or(0, |filter| filter.selection_steps(array()))
    }

    /// Whether `name`, which is `$[]` or `$[identifier]`, selects an element.
    pub fn selects(&self, name: &str, element: &[u8]) -> Result<bool> {
        let Some((identifier, filter)) = identifier(name).and_then(|name| self.0.get_key_value(name)) else {
            return Ok(name == "$[]");
        };
        let mut wrapped = Vec::with_capacity(identifier.len() + element.len() + 5);
        let mut object = ObjectWriter::new(&mut wrapped);
        object.key(identifier).extend_from_slice(element);
        object.end();
        filter.matches(&wrapped)
    }
}

/// The text between the brackets of `$[…]`.
fn identifier(name: &str) -> Option<&str> {
    name.strip_prefix("$[")?.strip_suffix(']')
}

/// Collects the first name of each path in a filter.
fn identifiers<'a>(test: &'a Test, found: &mut BTreeSet<&'a str>) {
    match test {
        Test::All(tests) | Test::Any(tests) => tests.iter().for_each(|test| identifiers(test, found)),
        Test::Not(test) => identifiers(test, found),
        Test::At(path, _) => found.extend(path.names().next()),
        Test::Expression(_) | Test::Schema(_) | Test::Search(_) => {}
    }
}
