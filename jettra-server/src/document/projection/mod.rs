//! Projections, which select the fields of each result: `{"a":1,"b.c":1}`, `{"x":0}` or `a,b.c`.
//!
//! - `array`: operators that return part of an array; `reshape`: the stages that change one document
//! - [`metadata`], `meta_kind`: the score, distance or key of a result

pub mod array;
pub(super) mod meta_kind;
pub mod metadata;
pub(crate) mod reshape;

use std::collections::BTreeMap;

use bytes::{BufMut, Bytes, BytesMut};

use self::array::ArrayProjection;
use super::collation::{Collate, Collation};
use super::filter::Filter;
use super::filter::position::Positions;
use super::json::{self, Fields};
use super::model::{ValueModel, caused_by};
use super::names::quote_truncated;
use super::parsing::context::ParseContext;
use super::parsing::semantics::Semantics;
use super::path::Path;
use super::path::set::{self, PathSet};
use super::unicode;
use super::value::{Kind, Value};
use crate::error::{Error, Result, ValueFault};
use crate::limits;

/// The fields to include in or exclude from a document. The remaining fields keep their order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Projection {
    /// `None` includes every field.
    fields: Option<Choice>,
    /// Whether `_id` is excluded.
    without_id: bool,
    model: ValueModel,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Choice {
    /// Whether `fields` lists the included fields instead of the excluded ones.
    are_shown: bool,
    fields: Tree,
}

/// A trie of field names. A field has a subtree if only some of its nested fields are selected.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
struct Tree(BTreeMap<String, Option<Tree>>);

impl Projection {
    /// The projection that shows every field.
    pub fn whole(model: ValueModel) -> Self {
        Projection { fields: None, without_id: false, model }
    }

    /// Parses a comma-separated list of paths, or a JSON object. Absent or empty text includes every field.
    ///
    /// # Errors
    /// `bad_request` for an invalid path, a mix of inclusion and exclusion, or too many fields.
    pub fn parse(text: Option<&str>, model: ValueModel) -> Result<Self> {
        let text = text.map(unicode::trim).unwrap_or_default();
        if text.starts_with('{') {
            let json = json::compact(text.as_bytes(), model)
                .map_err(|error| Error::bad_request(format!("fields is not JSON: {error}")))?;
            return Self::of_json(model.value(&json));
        }
        if text.starts_with('[') {
            return Err(Error::bad_request("fields: write a,b.c or {\"a\":1,\"b.c\":1}"));
        }
        Self::of_list(text, model)
    }

    /// Parses `a,b.c`. Each name selects the path that it spells, and also the top-level key of exactly that name,
    /// which may contain a dot or start with `$`. Names may repeat and overlap.
    fn of_list(text: &str, model: ValueModel) -> Result<Self> {
        let names: Vec<&str> = text.split(',').filter(|name| !unicode::trim(name).is_empty()).collect();
        check_count(names.len())?;
        let mut fields = Tree::default();
        for name in &names {
            if let Ok(path) = Path::parse(unicode::trim(name), model) {
                fields.include(&mut path.names());
            }
            fields.0.extend([*name, unicode::trim(name)].map(|key| (key.to_owned(), None)));
        }
        let fields = (!names.is_empty()).then_some(Choice { are_shown: true, fields });
        Ok(Projection { fields, without_id: false, model })
    }

    /// Parses a checked JSON object such as `{"a":1,"b.c":1}`.
    pub fn of_json(json: Value<'_>) -> Result<Self> {
        let paths = json.members().map(|(path, choice)| Ok((path.to_string(), is_included(&path, choice)?)));
        Self::of_paths(paths.collect::<Result<_>>()?, json.model())
    }

    fn of_paths(paths: Vec<(String, bool)>, model: ValueModel) -> Result<Self> {
        check_count(paths.len())?;
        let without_id = paths.iter().any(|(path, is_shown)| path == "_id" && !is_shown);
        let mut others = paths.iter().filter(|(path, _)| path != "_id").peekable();
        let Some((_, are_shown)) = others.peek().copied() else {
            // The projection is `{"_id":1}`, `{"_id":0}` or empty.
            let only_id = paths.iter().any(|(path, is_shown)| path == "_id" && *is_shown);
            let fields = only_id.then(|| Choice { are_shown: true, fields: Tree::default() });
            return Ok(Projection { fields, without_id, model });
        };
        let mut fields = Tree::default();
        for (path, is_shown) in others {
            if is_shown != are_shown {
                let error = Error::bad_request("fields: cannot mix included and excluded fields; only _id may differ");
                let fault = if *is_shown { ValueFault::InclusionInExclusion } else { ValueFault::ExclusionInInclusion };
                return Err(caused_by(error, fault, model));
            }
            fields.insert(&Path::parse(path, model)?, model)?;
        }
        Ok(Projection { fields: Some(Choice { are_shown: *are_shown, fields }), without_id, model })
    }

    /// Whether `_id` is included, and the other field, if at most one whole top-level field is included besides.
    pub fn single_field(&self) -> Option<(bool, Option<&str>)> {
        let Tree(fields) = &self.fields.as_ref().filter(|choice| choice.are_shown)?.fields;
        let is_single = fields.len() <= 1 && fields.iter().all(|(name, part)| name != "_id" && part.is_none());
        is_single.then(|| (!self.without_id, fields.keys().next().map(String::as_str)))
    }

    /// Whether the projection leaves documents unchanged.
    pub fn is_whole(&self) -> bool {
        self.fields.is_none() && !self.without_id
    }

    /// Appends the projection of a document, which is checked, compact JSON. Values are copied byte for byte.
    pub fn write(&self, document: &[u8], out: &mut BytesMut) {
        if self.is_whole() {
            return out.put_slice(document);
        }
        let everything = Tree::default();
        let (are_shown, fields) =
            self.fields.as_ref().map_or((false, &everything), |choice| (choice.are_shown, &choice.fields));
        fields.write_object(are_shown, self.model.value(document), out, Some(!self.without_id));
    }
}

/// The projection of a query, which may also return parts of arrays.
#[derive(Debug, Clone)]
pub struct QueryProjection {
    /// Applied first.
    pub arrays: ArrayProjections,
    pub fields: Projection,
}

/// The array operators of a projection.
#[derive(Debug, Default, Clone)]
pub struct ArrayProjections(Vec<ArrayProjection>);

impl Collate for QueryProjection {
    fn collate(&mut self, collation: &Collation) {
        self.arrays.0.collate(collation);
    }
}

impl QueryProjection {
    /// The projection that shows every field and element.
    pub fn whole(model: ValueModel) -> Self {
        QueryProjection { arrays: ArrayProjections::default(), fields: Projection::whole(model) }
    }

    /// The paths on which its result depends, apart from `_id`.
    pub fn reads(&self) -> PathSet {
        let Some(choice) = &self.fields.fields else { return PathSet::All };
        let mut paths = choice.fields.reads(choice.are_shown, 0);
        self.arrays.0.iter().for_each(|array| paths.add_path(&array.path));
        paths
    }

    /// Parses what [`Projection::parse`] does, and the operators of [`QueryProjection::of_json`].
    pub fn parse(text: Option<&str>, model: ValueModel) -> Result<Self> {
        match text.map(|text| json::compact(text.as_bytes(), model)) {
            Some(Ok(json)) if model.value(&json).kind() == Kind::Object => Self::of_json(model.value(&json)),
            _ => Ok(QueryProjection { fields: Projection::parse(text, model)?, arrays: ArrayProjections::default() }),
        }
    }

    /// Reads a checked JSON object such as `{"a":1,"tags":{"$slice":2},"lines.$":1}`.
    pub fn of_json(json: Value<'_>) -> Result<Self> {
        check_count(json.members().count())?;
        let mut paths = Vec::new();
        let mut arrays = Vec::new();
        let mut named = Tree::default();
        let top = ParseContext { has_text_ids: false, ..ParseContext::query(json.model()) };

        for (name, choice) in json.members() {
            match ArrayProjection::parse(&name, choice, &top)? {
                Some(array) => {
                    named.insert(&array.path, json.model())?;
                    paths.extend(array.is_positional().then(|| (array.path.text().to_owned(), true)));
                    arrays.push(array);
                }
                None => {
                    paths.push((name.to_string(), is_included(&name, choice)?));
                    named.insert(&Path::parse(&name, json.model())?, json.model())?;
                }
            }
        }
        let has_positional = arrays.iter().any(ArrayProjection::is_positional);
        if has_positional && arrays.iter().filter(|array| array.includes()).count() > 1 {
            return Err(Error::bad_request("fields: the positional $ cannot be combined with another $ or $elemMatch"));
        }
        let excludes = paths.iter().any(|(path, is_shown)| !is_shown && path != "_id");
        let includes = paths.iter().any(|(_, is_shown)| *is_shown) || arrays.iter().any(ArrayProjection::includes);
        if has_positional || (includes && !excludes) {
            let others = arrays.iter().filter(|array| !array.is_positional());
            paths.extend(others.map(|array| (array.path.text().to_owned(), true)));
        }
        arrays.iter_mut().for_each(|array| array.moves_last = json.model().is_bson() && !excludes);
        Ok(QueryProjection { fields: Projection::of_paths(paths, json.model())?, arrays: ArrayProjections(arrays) })
    }
}

impl ArrayProjections {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether one of them is `$`.
    pub fn has_positional(&self) -> bool {
        self.0.iter().any(ArrayProjection::is_positional)
    }

    /// Applies the array operators to a document that `filter` selected.
    ///
    /// # Errors
    /// `bad_request` if the filter selects no element for `$`.
    pub fn narrow(&self, document: Bytes, filter: &Filter) -> Result<Bytes> {
        if self.0.is_empty() {
            return Ok(document);
        }

        let model = filter.model();
        let positions = Positions::new(filter, model.value(&document), Semantics::Latest);
        let apply =
            |narrowed: Bytes, array: &ArrayProjection| array.apply(model.value(&narrowed), &positions).map(Bytes::from);
        self.0.iter().try_fold(document.clone(), apply)
    }
}

fn is_included(path: &str, choice: Value<'_>) -> Result<bool> {
    match choice.kind() {
        Kind::Number => Ok(!super::number::Number::of(&choice).is_zero()),
        Kind::True | Kind::False => Ok(choice == b"true"),
        _ => Err(Error::bad_request(format!("fields: {} takes 1 (include) or 0 (exclude)", quote_truncated(path)))),
    }
}

fn check_count(names: usize) -> Result<()> {
    if names > limits::FIELDS {
        return Err(Error::bad_request(format!("fields: {names} names; the limit is {}", limits::FIELDS)));
    }
    Ok(())
}

impl Tree {
    fn reads(&self, are_shown: bool, depth: usize) -> PathSet {
        if depth == set::MAX_DEPTH {
            return PathSet::All;
        }

        let reads = |part: &Option<Tree>| match part {
            Some(tree) => tree.reads(are_shown, depth + 1),
            None if are_shown => PathSet::All,
            None => PathSet::Nothing,
        };
        let members = self.0.iter().map(|(name, part)| (name.as_str().into(), reads(part))).collect();
        if are_shown { PathSet::Only(members) } else { PathSet::Except(members) }
    }

    /// Adds a path. Of two overlapping paths the shorter one wins, since it includes the other.
    fn include<'a>(&mut self, names: &mut impl ExactSizeIterator<Item = &'a str>) {
        let Some(name) = names.next() else { return };
        if names.len() == 0 {
            self.0.insert(name.to_owned(), None);
        } else if let Some(part) = self.0.entry(name.to_owned()).or_insert_with(|| Some(Tree::default())) {
            part.include(names);
        }
    }

    fn insert(&mut self, path: &Path, model: ValueModel) -> Result<()> {
        let mut tree = self;
        let mut names = path.names().peekable();
        let twice = |fault| {
            let message = format!("fields: {path} is named twice, or overlaps another path");
            caused_by(Error::bad_request(message), fault, model)
        };
        while let Some(name) = names.next() {
            if names.peek().is_none() {
                return if tree.0.insert(name.to_owned(), None).is_some() {
                    Err(twice(ValueFault::PathAboveAnother))
                } else {
                    Ok(())
                };
            }
            tree = tree
                .0
                .entry(name.to_owned())
                .or_insert_with(|| Some(Tree::default()))
                .as_mut()
                .ok_or_else(|| twice(ValueFault::PathBelowAnother))?;
        }
        Ok(())
    }

    /// The entry of a name. A few names are compared faster than ordered.
    fn get(&self, name: &[u8]) -> Option<&Option<Tree>> {
        match self.0.len() {
            0..=8 => self.0.iter().find(|(known, _)| known.as_bytes() == name).map(|(_, part)| part),
            _ => self.0.get(std::str::from_utf8(name).ok()?),
        }
    }

    /// `shows_id` overrides the tree for the member `_id`.
    fn write_object(&self, are_shown: bool, object: Value<'_>, out: &mut BytesMut, shows_id: Option<bool>) {
        out.put_u8(b'{');
        let (empty, mut fields) = (out.len(), Fields::of_object(object.bytes()).ok());
        // Names are unique, so an inclusion ends with its last member.
        let max_members = if are_shown { self.0.len() + usize::from(shows_id == Some(true)) } else { usize::MAX };
        for _ in 0..max_members {
            let mut part = None;
            let is_wanted = |key: &[u8]| {
                shows_id.filter(|_| key == b"_id").unwrap_or_else(|| {
                    let named = self.get(key);
                    part = named.and_then(Option::as_ref);
                    part.is_some() || named.is_some() == are_shown
                })
            };
            let Some((start, range)) = fields.as_mut().and_then(|fields| fields.find_by(is_wanted)) else { break };
            // Each member but the first is copied with the comma before it.
            let (start, value) = (start - usize::from(out.len() > empty), object.model().value(&object[range.clone()]));
            match part {
                Some(part) if matches!(value.kind(), Kind::Object | Kind::Array) => {
                    out.put_slice(&object[start..range.start]);
                    part.write(are_shown, value, out);
                }
                Some(_) if are_shown => {}
                _ => out.put_slice(&object[start..range.end]),
            }
        }
        out.put_u8(b'}');
    }

    fn write(&self, are_shown: bool, value: Value<'_>, out: &mut BytesMut) {
        if value.kind() != Kind::Array {
            return self.write_object(are_shown, value, out, None);
        }
        out.put_u8(b'[');
        let mut comma = false;
        for element in value.elements() {
            let has_members = matches!(element.kind(), Kind::Object | Kind::Array);
            if !has_members && are_shown {
                continue;
            }
            if std::mem::replace(&mut comma, true) {
                out.put_u8(b',');
            }
            if has_members { self.write(are_shown, element, out) } else { out.put_slice(&element) }
        }
        out.put_u8(b']');
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn projected(fields: Option<&str>, document: &str) -> String {
        let mut out = BytesMut::new();
        Projection::parse(fields, ValueModel::Json).unwrap().write(document.as_bytes(), &mut out);
        String::from_utf8(out.to_vec()).unwrap()
    }

    #[test]
    fn a_projection_shows_the_named_fields_in_the_documents_order() {
        let document = r#"{"a":1.50,"_id":"x","b":{"c":[1],"d":2},"é":null,"l":[{"s":1,"n":2},7]}"#;
        for (fields, want) in [
            (None, document),
            (Some(""), document),
            (Some("é,a,zzz"), r#"{"a":1.50,"_id":"x","é":null}"#),
            (Some("b"), r#"{"_id":"x","b":{"c":[1],"d":2}}"#),
            (Some("b.c, l.s"), r#"{"_id":"x","b":{"c":[1]},"l":[{"s":1}]}"#),
            (Some("_id"), r#"{"_id":"x"}"#),
            (Some(r#"{"a":1,"_id":0}"#), r#"{"a":1.50}"#),
            (Some(r#"{"b.d":0,"l.n":false,"é":0}"#), r#"{"a":1.50,"_id":"x","b":{"c":[1]},"l":[{"s":1},7]}"#),
            (Some(r#"{"_id":0}"#), r#"{"a":1.50,"b":{"c":[1],"d":2},"é":null,"l":[{"s":1,"n":2},7]}"#),
            (Some(r#"{"a.x":1}"#), r#"{"_id":"x"}"#),
        ] {
            assert_eq!(projected(fields, document), want, "{fields:?}");
        }
    }

    #[test]
    fn what_is_no_projection_is_refused() {
        for text in [r#"{"a":1,"b":0}"#, r#"{"a":"x"}"#, r#"{"a":1,"a.b":1}"#, r#"{"a..b":1}"#, "{"] {
            assert!(Projection::parse(Some(text), ValueModel::Json).is_err(), "{text}");
        }
    }
}
