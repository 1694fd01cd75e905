//! Dotted paths into documents, such as `address.city` and `lines.0.sku`.
//!
//! - [`set`]: the parts of a document that a transaction has used; [`field_set`]: the fields that a stage reads
//! - `member_cache`: several paths in one pass; `field_positions`: the position of a field that is removed and set again

pub(crate) mod field_positions;
pub mod field_set;
pub(crate) mod member_cache;
pub mod set;

use std::collections::HashSet;
use std::sync::Arc;

use super::extended::UNDEFINED;
use super::model::ValueModel;
use super::names::quote_for_model;
use super::value::{Kind, Value};
use crate::error::{Error, Result};

/// The maximum length of a path, in bytes.
const MAX_PATH_BYTES: usize = 1_024;
/// The maximum number of names in a path.
const MAX_PATH_NAMES: usize = 32;

/// A sequence of field names separated by dots. In an object, a name selects that field. In an array, it selects the field
/// of every element that is an object; a numeric name also selects the element with that index.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Path {
    text: Arc<str>,
    names: Arc<[Name]>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Name {
    text: Arc<str>,
    /// The array index, if the name is numeric.
    place: Option<usize>,
}

/// Whether a name begins with `$` but is neither a positional operator nor reserved for Extended JSON.
pub(crate) fn is_dollar_field(name: &str) -> bool {
    name.strip_prefix('$').is_some_and(|rest| !rest.is_empty() && !rest.starts_with('['))
        && super::extended::check_name(name, ValueModel::Bson).is_ok()
}

impl Path {
    /// Parses a path.
    ///
    /// # Errors
    /// `bad_request` if the path is empty or too long, or has a name that is empty or starts with `$`.
    pub fn parse(text: &str, model: ValueModel) -> Result<Path> {
        Self::parse_with(text, model, false)
    }

    /// With `allows_dollars`, a name after the first may begin with `$` in a `bson` database, as in MongoDB's filters and updates.
    pub(crate) fn parse_with(text: &str, model: ValueModel, allows_dollars: bool) -> Result<Path> {
        let wrong =
            |what: &str| Err(Error::bad_request(format!("{} is no path: {what}", quote_for_model(text, model))));
        if text.is_empty() {
            return wrong("it is empty");
        }
        if text.len() <= MAX_PATH_BYTES && !text.bytes().any(|byte| matches!(byte, b'.' | b'$')) {
            let name = Name { text: text.into(), place: place(text) };
            return Ok(Path { text: name.text.clone(), names: Arc::new([name]) });
        }

        if text.len() > MAX_PATH_BYTES || text.split('.').count() > MAX_PATH_NAMES {
            return wrong(&format!("it has more than {MAX_PATH_BYTES} bytes or {MAX_PATH_NAMES} names"));
        }
        if text.split('.').any(str::is_empty) {
            return wrong("there is no name between two dots, or at an end");
        }
        let is_reference = |name: &str| model.is_bson() && super::extended::is_dbref_field(name);
        let is_data = |n: usize, name: &str| {
            is_reference(name) || (allows_dollars && n > 0 && model.is_bson() && is_dollar_field(name))
        };
        if text.split('.').enumerate().any(|(n, name)| name.starts_with('$') && !is_data(n, name)) {
            return wrong("a name in it starts with $");
        }
        Ok(Path::unchecked(text))
    }

    /// A path that the caller has validated.
    pub(in crate::document) fn unchecked(text: &str) -> Path {
        let names = text.split('.').map(|name| Name { text: name.into(), place: place(name) });
        Path { text: text.into(), names: names.collect() }
    }

    /// The path as it was written.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Whether it is `_id`.
    pub fn is_id(&self) -> bool {
        &*self.text == "_id"
    }

    /// Whether its last name can be a position in an array.
    pub(crate) fn ends_in_position(&self) -> bool {
        self.names.last().is_some_and(|name| name.place.is_some())
    }

    /// Whether any of its names can be a position in an array.
    pub(crate) fn has_position(&self) -> bool {
        self.names.iter().any(|name| name.place.is_some())
    }

    /// The number of leading names that two paths have in common.
    pub(crate) fn common_depth(&self, other: &Path) -> usize {
        self.names().zip(other.names()).take_while(|(own, other)| own == other).count()
    }

    /// The text of its first `depth` names.
    pub(crate) fn prefix(&self, depth: usize) -> &str {
        let length: usize = self.names().take(depth).map(|name| name.len() + 1).sum();
        &self.text[..length.saturating_sub(1)]
    }

    /// The names in a range of depths, applied to the value to which the earlier names lead.
    pub(super) fn section<'a>(&self, depths: std::ops::Range<usize>, value: Option<Value<'a>>) -> PathRest<'_, 'a> {
        PathRest { names: &self.names[depths], value, is_nested: self.names.len() > 1 }
    }

    /// Its names, in order.
    pub fn names(&self) -> impl ExactSizeIterator<Item = &str> {
        self.names.iter().map(|name| &*name.text)
    }

    /// Follows the path as far as it leads through objects, so that several questions share that search.
    pub(crate) fn enter<'a>(&self, document: Value<'a>) -> PathRest<'_, 'a> {
        let mut rest = PathRest { names: &self.names, value: Some(document), is_nested: self.names.len() > 1 };
        while let ([name, names @ ..], Some(object)) = (rest.names, rest.value)
            && object.is_object()
        {
            rest = PathRest { names, value: object.member(&name.text), ..rest };
        }
        rest
    }

    /// Whether it leads to the same text in both documents. An array on the way is compared as a whole.
    pub(crate) fn is_same_in(&self, one: Value<'_>, other: Value<'_>) -> bool {
        let one = self.enter(one);
        let other = self.enter(other);
        one.names.len() == other.names.len() && one.text() == other.text()
    }

    /// Calls `visit` with each value at the path until it returns true, and returns whether it did.
    pub(crate) fn any<'a>(&self, document: Value<'a>, visit: &mut dyn FnMut(Value<'a>) -> bool) -> bool {
        self.enter(document).any(visit)
    }

    /// All values at the path. The result is empty if the field is missing.
    pub(crate) fn values<'a>(&self, document: Value<'a>) -> Vec<Value<'a>> {
        let mut values = Vec::new();
        self.any(document, &mut |value| {
            values.push(value);
            false
        });
        values
    }

    /// Whether the field is missing in the document, or in any element of an array along the path.
    pub(crate) fn is_missing_somewhere(&self, document: Value<'_>) -> bool {
        self.enter(document).is_missing_somewhere()
    }

    /// Whether MongoDB's `{path: null}` matches because a field is missing. Only objects count among the elements of an array.
    pub(crate) fn has_gap(&self, document: Value<'_>) -> bool {
        self.enter(document).has_gap()
    }

    /// Visits the values by which a document is sorted and indexed: those at the path, with arrays element by element.
    pub(crate) fn sort_values<'a>(&self, document: Value<'a>, visit: &mut dyn FnMut(Value<'a>)) {
        self.enter(document).sort_values(document.model(), visit);
    }

    /// The single value at the path. Arrays are entered only by a numeric index, and are not searched.
    pub(crate) fn value<'a>(&self, document: Value<'a>) -> Option<Value<'a>> {
        self.names.iter().try_fold(document, |value, name| match value.kind() {
            Kind::Object => value.member(&name.text),
            Kind::Array => value.elements().nth(name.place?),
            _ => None,
        })
    }
}

/// The names that remain after [`Path::enter`]. The methods are those of [`Path`].
#[derive(Clone, Copy)]
pub(crate) struct PathRest<'p, 'a> {
    names: &'p [Name],
    /// `None` if a member is missing.
    value: Option<Value<'a>>,
    /// Whether the whole path has several names.
    is_nested: bool,
}

impl<'a> PathRest<'_, 'a> {
    pub fn any(self, visit: &mut dyn FnMut(Value<'a>) -> bool) -> bool {
        let Some(value) = self.value else { return false };
        if self.names.is_empty() {
            return visit(value);
        }
        // In an array, a numeric name is both an index and a field name. With several of them, branches can reach the same
        // value, so track the visited values to avoid exponential work.
        let places = self.names.iter().filter(|name| name.place.is_some()).count();
        walk(self.names, value, &mut (places > 1).then(HashSet::new), visit)
    }

    /// The JSON that contains all values at the path; empty if a member is missing.
    pub fn text(self) -> &'a [u8] {
        self.value.map_or(&[], Value::bytes)
    }

    /// The first array on the path, and the number of names after it.
    pub fn array(self) -> Option<(Value<'a>, usize)> {
        self.value.filter(|value| value.starts_with(b"[")).map(|array| (array, self.names.len()))
    }

    /// The only value at the path, if no array is involved.
    pub fn scalar(self) -> Option<Value<'a>> {
        self.value.filter(|value| self.names.is_empty() && value.kind() != Kind::Array)
    }

    pub fn sort_values(self, model: ValueModel, visit: &mut dyn FnMut(Value<'a>)) {
        let mut visit_elements = |value: Value<'a>| {
            match value.bytes() {
                b"[]" => visit(if model.is_bson() { model.value(UNDEFINED) } else { value }),
                [b'[', ..] => value.elements().for_each(&mut *visit),
                _ => visit(value),
            }
            false
        };
        let adds_null = model.is_bson() && self.is_nested;
        let mut has_null = false;
        match (self.names, self.value) {
            // A path such as `items.sku` needs only one pass over the array.
            ([Name { text, place: None }], Some(array)) if array.kind() == Kind::Array => {
                for element in array.elements() {
                    if element.member(text).map(&mut visit_elements).is_none() {
                        has_null |= adds_null && PathRest { value: Some(element), ..self }.is_missing_somewhere();
                    }
                }
            }
            _ => {
                self.any(&mut visit_elements);
                has_null = adds_null && (self.has_gap() || self.is_missing_somewhere());
            }
        }
        if has_null {
            visit(model.value(b"null"));
        }
    }

    fn is_missing_somewhere(self) -> bool {
        fn lacks(names: &[Name], value: Value<'_>) -> bool {
            let Some((name, rest)) = names.split_first() else { return false };
            match (value.kind(), name.place) {
                (Kind::Object, _) => value.member(&name.text).is_none_or(|member| lacks(rest, member)),
                (Kind::Array, Some(place)) => value.elements().nth(place).is_none_or(|one| lacks(rest, one)),
                (Kind::Array, None) => value.elements().any(|element| lacks(names, element)),
                _ => true,
            }
        }
        self.value.is_none_or(|value| lacks(self.names, value))
    }

    pub fn has_gap(self) -> bool {
        fn lacks(names: &[Name], value: Value<'_>, seen: &mut HashSet<(*const u8, usize)>) -> bool {
            let Some((name, rest)) = names.split_first() else { return false };
            match value.kind() {
                Kind::Object => value.member(&name.text).is_none_or(|member| lacks(rest, member, seen)),
                Kind::Array if name.place.is_some() && !seen.insert((value.as_ptr(), names.len())) => false,
                Kind::Array => value.elements().enumerate().any(|(place, element)| {
                    let is_container = matches!(element.kind(), Kind::Object | Kind::Array);
                    (element.is_object() && lacks(names, element, seen))
                        || (name.place == Some(place) && is_container && lacks(rest, element, seen))
                }),
                _ => true,
            }
        }
        self.value.is_none_or(|value| lacks(self.names, value, &mut HashSet::new()))
    }
}

/// Parses a name as an array index: a number without a sign or leading zeros.
pub(crate) fn place(name: &str) -> Option<usize> {
    (name == "0" || name.starts_with(|c: char| ('1'..='9').contains(&c))).then(|| name.parse().ok()).flatten()
}

impl std::fmt::Display for Path {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.text)
    }
}

/// Visits the values at `names`. If present, `seen` records each visited value with the number of remaining names.
fn walk<'a>(
    names: &[Name],
    value: Value<'a>,
    seen: &mut Option<HashSet<(*const u8, usize)>>,
    visit: &mut dyn FnMut(Value<'a>) -> bool,
) -> bool {
    if let Some(seen) = seen
        && !seen.insert((value.as_ptr(), names.len()))
    {
        return false;
    }
    let Some((name, rest)) = names.split_first() else { return visit(value) };
    match value.kind() {
        Kind::Object => value.member(&name.text).is_some_and(|member| walk(rest, member, seen, visit)),
        Kind::Array => value.elements().enumerate().any(|(place, element)| {
            (name.place == Some(place) && walk(rest, element, seen, visit))
                || (element.is_object()
                    && element.member(&name.text).is_some_and(|member| walk(rest, member, seen, visit)))
        }),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn nested() -> impl Strategy<Value = String> {
        prop::sample::select(&["1", "2", "null", "{}", r#"{"$minKey":1}"#][..]).prop_map(String::from).prop_recursive(
            4,
            64,
            3,
            |inner| {
                prop_oneof![
                    prop::collection::vec(inner.clone(), 0..4).prop_map(|all| format!("[{}]", all.join(","))),
                    (inner.clone(), inner).prop_map(|(a, b)| format!(r#"{{"0":{a},"a":{b}}}"#)),
                ]
            },
        )
    }

    proptest! {
        #[test]
        fn shortcuts_agree_with_a_walk_from_the_top(json in nested()) {
            let json = format!(r#"{{"a":{json}}}"#);
            for model in [ValueModel::Json, ValueModel::Bson] {
                for text in ["a", "b", "a.a", "a.b", "a.0", "a.a.a", "a.0.a", "a.0.0"] {
                    let (path, document) = (Path::parse(text, model).unwrap(), model.value(json.as_bytes()));
                    let whole = PathRest { names: &path.names, value: Some(document), is_nested: text.len() > 1 };
                    let [entered, expected] = [path.enter(document), whole].map(|rest| {
                        let mut values = Vec::new();
                        rest.sort_values(model, &mut |value| values.push(value.bytes()));
                        assert!(rest.scalar().is_none_or(|value| values == [value.bytes()]));
                        (values, rest.has_gap(), rest.is_missing_somewhere())
                    });
                    prop_assert_eq!(entered, expected, "{}", text);
                }
            }
        }
    }

    fn yields(path: &str, document: &str) -> Vec<String> {
        let path = Path::parse(path, ValueModel::Json).unwrap();
        path.values(ValueModel::Json.value(document.as_bytes()))
            .into_iter()
            .map(|value| String::from_utf8_lossy(value.bytes()).into_owned())
            .collect()
    }

    #[test]
    fn a_path_goes_through_objects_and_over_arrays() {
        let document = r#"{"a":{"b":1},"l":[{"s":"x","n":[1,2]},{"s":"y"},3,[{"s":"z"}]],"0":"zero","\u00e9":5}"#;
        assert_eq!(yields("a.b", document), ["1"]);
        assert_eq!(yields("l.s", document), [r#""x""#, r#""y""#]);
        assert_eq!(yields("l.0.s", document), [r#""x""#]);
        assert_eq!(yields("l.3.s", document), [r#""z""#]);
        assert_eq!(yields("l.n", document), ["[1,2]"]);
        assert_eq!(yields("0", document), [r#""zero""#]);
        assert_eq!(yields("é", document), ["5"]);
        assert!(yields("a.b.c", document).is_empty() && yields("l.7", document).is_empty());
        let one = |path: &str| {
            Path::parse(path, ValueModel::Json)
                .unwrap()
                .value(ValueModel::Json.value(document.as_bytes()))
                .map(|value| value.to_vec())
        };
        assert_eq!((one("l.s"), one("l.1.s")), (None, Some(br#""y""#.to_vec())));
    }

    #[test]
    fn ways_that_meet_again_are_gone_once() {
        // Each `0` is both an index and a field name, so the number of routes grows like the Fibonacci numbers.
        let depth = 40;
        let document = format!("{}[1,2]{}", r#"{"0":["#.repeat(depth), "]}".repeat(depth));
        let found = yields(&vec!["0"; 31].join("."), &document);
        assert!(!found.is_empty() && found.len() < 100, "{}", found.len());
    }

    #[test]
    fn what_is_no_path_is_refused() {
        for text in ["", ".", "a.", ".a", "a..b", "$a", "a.$b", &"a.".repeat(40), &"a".repeat(2_000)] {
            assert!(Path::parse(text, ValueModel::Json).is_err(), "{text}");
        }
    }
}
