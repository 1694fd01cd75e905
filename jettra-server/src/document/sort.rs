//! Sort specifications, such as `{"age":-1,"name":1}` or `age:desc,name`.

use std::cmp::Ordering;

use super::budget::steps::{Shape, StepBudget, VALUE_STEPS};
use super::collation::{Collate, Collation};
use super::json::{self, push_string};
use super::model::ValueModel;
use super::names::{quote_for_model, quote_truncated};
use super::path::Path;
use super::projection::metadata::{FIELD, Meta};
use super::unicode;
use super::value::{Kind, Value};
use crate::error::{Error, Result};

/// The maximum number of paths in a sort.
pub(crate) const MAX_SORT_PATHS: usize = 16;

/// The order of a collection where a query does not decide it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NaturalOrder {
    ById,
    /// By insertion without a sort, but by `_id` among the ties of one.
    Capped,
    /// By insertion in both cases. Index entries with equal keys have that order too.
    ByInsertion,
}

/// The order that a sort asks for among documents that its paths do not tell apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fallback {
    /// That of an unsorted query. A part on `_id` only gives the direction.
    Natural,
    /// That of the ties of a sort.
    Ties,
    Id,
}

/// The paths by which documents are ordered. Their *tiebreaker* is `_id`, or the position of their insert.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sort {
    pub(crate) parts: Vec<SortPart>,
    fallback: Fallback,
    /// Whether the tiebreaker is the position of the insert. [`Sort::resolve`] sets it.
    pub(crate) uses_insertion: bool,
    pub(crate) collation: Collation,
    /// Whether `collation` is that of an index, and so is not replaced by the query's.
    has_own_collation: bool,
    /// Whether the collation puts some ids of the collection in another order than the stored one.
    pub(crate) has_collated_ids: bool,
    model: ValueModel,
}

/// One key of a sort or an index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SortPart {
    pub path: Path,
    pub is_descending: bool,
}

impl Collate for Sort {
    fn collate(&mut self, collation: &Collation) {
        if !self.has_own_collation {
            self.collation = collation.clone();
        }
    }
}

impl Sort {
    /// The order by `parts`, and then by the tiebreaker.
    pub fn new(parts: Vec<SortPart>, model: ValueModel) -> Sort {
        Sort {
            fallback: if parts.is_empty() { Fallback::Natural } else { Fallback::Ties },
            parts,
            uses_insertion: false,
            collation: Collation::default(),
            has_own_collation: false,
            has_collated_ids: false,
            model,
        }
    }

    /// The same order under this collation, whichever one the query has.
    #[must_use]
    pub fn under(self, collation: Collation) -> Sort {
        Sort { collation, has_own_collation: true, ..self }
    }

    /// The order of a query that specifies none.
    pub fn by_id(model: ValueModel) -> Sort {
        Sort::new(Vec::new(), model)
    }

    /// Like [`Sort::of_json`] for a query, which may also ask for `{"$natural":1}` or `{"$natural":-1}`.
    pub fn of_query(json: Value<'_>) -> Result<Sort> {
        match json.member("$natural").filter(|_| json.members().count() == 1).and_then(Value::integer) {
            Some(direction @ (1 | -1)) => Sort::natural(direction < 0, json.model()),
            _ => Sort::of_json(json),
        }
    }

    fn natural(is_descending: bool, model: ValueModel) -> Result<Sort> {
        Ok(Sort {
            fallback: Fallback::Natural,
            ..Sort::new(vec![SortPart { path: Path::parse("_id", model)?, is_descending }], model)
        })
    }

    /// Whether it asks for the [`NaturalOrder`] of the collection.
    pub fn is_natural(&self) -> bool {
        self.fallback == Fallback::Natural
    }

    /// The same order with `_id` as the tiebreaker, in any collection and with `$near` too.
    #[must_use]
    pub fn ignoring_insertion(self) -> Sort {
        Sort { fallback: Fallback::Id, ..self }
    }

    /// The same order, with the order of ties in place of the natural one and of the distance of `$near`.
    #[must_use]
    pub fn like_ties(self) -> Sort {
        Sort { fallback: Fallback::Ties, ..self }
    }

    /// Chooses the tiebreaker for a collection.
    pub(crate) fn resolve(&mut self, order: NaturalOrder) {
        self.uses_insertion = match self.fallback {
            Fallback::Natural => order != NaturalOrder::ById,
            Fallback::Ties => order == NaturalOrder::ByInsertion && !self.parts.iter().any(|part| self.is_id(part)),
            Fallback::Id => false,
        };
    }

    /// The same order for documents of another model.
    #[must_use]
    pub fn in_model(self, model: ValueModel) -> Sort {
        Sort { model, ..self }
    }

    /// The value model of the documents that it applies to.
    pub fn model(&self) -> ValueModel {
        self.model
    }

    /// Parses a sort in JSON or list form. Empty text means that the query is unsorted.
    pub fn parse(text: &str, model: ValueModel) -> Result<Sort> {
        if unicode::trim(text).starts_with('{') {
            let json = json::compact(text.as_bytes(), model)
                .map_err(|error| Error::bad_request(format!("sort is not JSON: {error}")))?;
            return Sort::of_query(model.value(&json));
        }
        if let Some(direction @ ("" | ":asc" | ":desc")) = unicode::trim(text).strip_prefix("$natural") {
            return Sort::natural(direction == ":desc", model);
        }
        let parts = text.split(',').map(unicode::trim).filter(|part| !part.is_empty()).map(|part| {
            // Reject other notations, such as `-age` and `age desc`. The JSON form can still name such a field.
            let is_other = part.starts_with(['-', '+', '['])
                || [" asc", " desc"].iter().any(|end| {
                    part.len() > end.len()
                        && part.is_char_boundary(part.len() - end.len())
                        && part[part.len() - end.len()..].eq_ignore_ascii_case(end)
                });
            if is_other {
                return Err(Error::bad_request(format!(
                    "sort: {} is not a path: write age:desc,name or {{\"age\":-1,\"name\":1}}",
                    quote_truncated(part)
                )));
            }
            let (path, direction) = part.split_once(':').unwrap_or((part, "asc"));
            let is_descending = match direction {
                "asc" | "1" => false,
                "desc" | "-1" => true,
                other => {
                    return Err(Error::bad_request(format!(
                        "sort: {} is neither asc nor desc",
                        quote_truncated(other)
                    )));
                }
            };
            Ok((Path::parse(path, model)?, is_descending))
        });
        Sort::of_parts(parts.collect::<Result<_>>()?, model)
    }

    /// Parses a checked JSON object such as `{"age":-1,"name":1}`.
    pub fn of_json(json: Value<'_>) -> Result<Sort> {
        Sort::of_object(json, true)
    }

    fn of_object(json: Value<'_>, has_metadata: bool) -> Result<Sort> {
        if json.kind() != Kind::Object {
            return Err(Error::bad_request("sort is an object such as {\"age\":-1,\"name\":1}"));
        }
        // Only queries have metadata, and `apply` must not accept fractions.
        let integer = if has_metadata { Value::coerced_integer } else { Value::integer };
        let parts = json.members().map(|(path, direction)| match integer(direction) {
            Some(direction @ (1 | -1)) => Ok((Path::parse(&path, json.model())?, direction < 0)),
            None if has_metadata && let Some(operand) = direction.member("$meta") => {
                Meta::parse(operand)?.sort_part(json.model()).map(|part| (part.path, part.is_descending))
            }
            _ => Err(Error::bad_request(format!(
                "sort: {} takes 1 (ascending) or -1 (descending)",
                quote_for_model(&path, json.model())
            ))),
        });
        Sort::of_parts(parts.collect::<Result<_>>()?, json.model())
    }

    fn of_parts(parts: Vec<(Path, bool)>, model: ValueModel) -> Result<Sort> {
        if parts.len() > MAX_SORT_PATHS {
            return Err(Error::bad_request(format!("sort: {} paths; the limit is {MAX_SORT_PATHS}", parts.len())));
        }
        if let Some((_, (path, _))) =
            parts.iter().enumerate().find(|(n, part)| parts[..*n].iter().any(|one| one.0 == part.0))
        {
            return Err(Error::bad_request(format!("sort: {path} is listed twice")));
        }
        Ok(Sort::new(parts.into_iter().map(|(path, is_descending)| SortPart { path, is_descending }).collect(), model))
    }

    /// Whether the tiebreaker alone decides, in ascending order.
    pub fn is_by_id(&self) -> bool {
        self.parts.first().is_none_or(|part| self.is_id(part) && !part.is_descending)
    }

    /// Whether a part is `_id` in its stored order, which leaves no ties.
    pub(crate) fn is_id(&self, part: &SortPart) -> bool {
        part.path.is_id() && !self.has_collated_ids
    }

    /// The sort key of a document, without the tiebreaker.
    pub(crate) fn values(&self, document: &[u8]) -> Vec<u8> {
        let mut key = Vec::with_capacity(32);
        self.push_values(&mut key, document);
        key
    }

    /// Like [`Sort::values`] inside `apply`.
    pub(crate) fn values_within(&self, document: &[u8], budget: &StepBudget) -> Result<Vec<u8>> {
        let shape = Shape::of(document);

        for part in &self.parts {
            budget.charge(2 * shape.walk(&part.path))?;
            let found = Shape::at(&part.path, self.model.value(document));
            budget.charge(self.collation.scale(2 * found.scan() * (1 + found.depth)) + found.values * VALUE_STEPS)?;
        }
        Ok(self.values(document))
    }

    /// Appends the order keys of the values at the sort paths.
    pub(crate) fn push_values(&self, key: &mut Vec<u8>, document: &[u8]) {
        self.parts.iter().for_each(|part| part.push_value(key, self.model.value(document), &self.collation));
    }

    /// The sort key followed by the id, which makes it unique within a collection.
    #[cfg(test)]
    pub(crate) fn key(&self, id: &str, document: &[u8]) -> Vec<u8> {
        let mut key = self.values(document);
        let mut quoted = Vec::with_capacity(id.len() + 2);
        push_string(&mut quoted, id);
        super::value::order_key::push(&mut key, Some(&quoted), false, self.model);
        key
    }

    /// As JSON.
    pub fn to_json(&self) -> Vec<u8> {
        let mut out = vec![b'{'];
        for (n, part) in self.parts.iter().enumerate() {
            if n > 0 {
                out.push(b',');
            }
            if let Some(meta) = Meta::of_sort(part) {
                out.extend(format!(r#""{0}":{{"$meta":"{0}"}}"#, meta.name()).bytes());
                continue;
            }
            push_string(&mut out, part.path.text());
            out.extend_from_slice(if part.is_descending { b":-1" } else { b":1" });
        }
        out.push(b'}');
        out
    }
}

impl SortPart {
    /// Appends the order key of the value by which a document sorts.
    pub(crate) fn push_value(&self, key: &mut Vec<u8>, document: Value<'_>, collation: &Collation) {
        let value = extreme(&self.path, document, self.is_descending, collation);
        collation.push_key(key, value.as_deref(), self.is_descending, document.model());
    }
}

impl Meta {
    /// The sort key that puts the best score or the least distance first.
    pub fn sort_part(self, model: ValueModel) -> Result<SortPart> {
        if self == Meta::IndexKey {
            return Err(Error::bad_request("indexKey cannot be sorted by: sort by the paths of the index"));
        }
        Ok(SortPart {
            path: Path::parse(&format!("{FIELD}.{}", self.name()), model)?,
            is_descending: matches!(self, Meta::TextScore | Meta::VectorScore | Meta::Random),
        })
    }

    /// The inverse of [`Meta::sort_part`].
    pub fn of_sort(part: &SortPart) -> Option<Meta> {
        let name = part.path.text().strip_prefix(FIELD)?.strip_prefix('.')?;
        Meta::ALL.into_iter().find(|meta| meta.name() == name)
    }
}

/// The order of array elements: by the elements themselves (`1` or `-1`), or by paths inside them.
#[derive(Debug, Clone)]
pub(crate) enum ElementOrder {
    Whole {
        is_descending: bool,
    },
    /// An array at a path counts as its least or greatest element. `apply` has always sorted `$push` this way.
    By(Sort),
    /// An array at a path is compared as a whole.
    ByValues(Sort),
}

impl ElementOrder {
    /// Parses `1`, `-1` or an object such as `{"age":-1}`.
    pub fn of_json(json: Value<'_>) -> Result<ElementOrder> {
        match json.integer() {
            Some(direction @ (1 | -1)) => Ok(ElementOrder::Whole { is_descending: direction < 0 }),
            _ => Sort::of_object(json, false).map(ElementOrder::By),
        }
    }

    /// The number of values in the key of an element.
    pub fn key_count(&self) -> usize {
        match self {
            ElementOrder::Whole { .. } => 1,
            ElementOrder::By(sort) | ElementOrder::ByValues(sort) => sort.parts.len(),
        }
    }

    /// Like [`Self::sort`], but reads each element only once, however often a long one is compared.
    pub fn sort_by_keys(&self, elements: &mut [Value<'_>], collation: &Collation) {
        let ElementOrder::Whole { is_descending } = self else { return self.sort(elements, collation) };
        elements.sort_by_cached_key(|element| {
            let mut key = Vec::with_capacity(element.len() + 8);
            collation.push_key(&mut key, Some(element.bytes()), *is_descending, element.model());
            key
        });
    }

    /// Sorts elements. Equal ones keep their order.
    pub fn sort(&self, elements: &mut [Value<'_>], collation: &Collation) {
        match self {
            ElementOrder::Whole { is_descending: false } => elements.sort_by(|a, b| collation.compare(*a, *b)),
            ElementOrder::Whole { is_descending: true } => elements.sort_by(|a, b| collation.compare(*b, *a)),
            ElementOrder::By(sort) => elements.sort_by_cached_key(|element| {
                let mut key = Vec::new();
                sort.parts.iter().for_each(|part| part.push_value(&mut key, *element, collation));
                key
            }),
            ElementOrder::ByValues(sort) => elements.sort_by_cached_key(|element| {
                let mut key = Vec::new();
                for SortPart { path, is_descending } in &sort.parts {
                    collation.push_key(&mut key, path.value(*element).as_deref(), *is_descending, element.model());
                }
                key
            }),
        }
    }
}

/// The least or the greatest of the values and array elements at a path.
pub(crate) fn extreme<'a>(
    path: &Path,
    document: Value<'a>,
    greatest: bool,
    collation: &Collation,
) -> Option<Value<'a>> {
    let mut found: Option<Value<'_>> = None;
    let mut take = |value: Value<'a>| {
        let wanted = if greatest { Ordering::Greater } else { Ordering::Less };
        if found.is_none_or(|found| collation.compare(value, found) == wanted) {
            found = Some(value);
        }
    };
    path.sort_values(document, &mut take);
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sorted(sort: &str, documents: &[&str]) -> Vec<String> {
        let sort = Sort::parse(sort, ValueModel::Json).unwrap();
        let mut keyed: Vec<_> = documents
            .iter()
            .enumerate()
            .map(|(n, document)| (sort.key(&n.to_string(), document.as_bytes()), *document))
            .collect();
        keyed.sort();
        keyed.into_iter().map(|(_, document)| document.to_owned()).collect()
    }

    #[test]
    fn documents_are_put_in_order() {
        let documents = [
            r#"{"a":2,"b":1}"#,
            r#"{"a":1,"b":9}"#,
            r#"{"a":2.0,"b":3}"#,
            r#"{"b":5}"#,
            r#"{"a":[0,7]}"#,
            r#"{"a":null}"#,
        ];
        let want = [3, 5, 4, 1, 0, 2].map(|n: usize| documents[n].to_owned());
        assert_eq!(sorted("a", &documents), want);
        assert_eq!(sorted(r#"{"a":1,"b":1}"#, &documents), want);
        let want = [4, 2, 0, 1, 5, 3].map(|n: usize| documents[n].to_owned());
        assert_eq!(sorted("a:desc,b:desc", &documents), want);
    }

    #[test]
    fn what_is_no_order_is_refused() {
        for text in ["a:down", "{\"a\":2}", "{\"a\":\"x\"}", "a,a", "{", "a..b", &"a,".repeat(3)] {
            assert!(Sort::parse(text, ValueModel::Json).is_err(), "{text}");
        }
        assert!(
            Sort::parse("", ValueModel::Json).unwrap().is_by_id()
                && Sort::parse("_id", ValueModel::Json).unwrap().is_by_id()
        );
        assert!(!Sort::parse("_id:desc", ValueModel::Json).unwrap().is_by_id());
    }
}
