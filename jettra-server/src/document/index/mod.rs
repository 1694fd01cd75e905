//! Index definitions, which determine the documents that an index contains and their keys.
//!
//! - [`key`], `plain_keys`: the keys of a document; `elements`, [`multikey`]: keys from arrays; `collation`: collated keys
//! - [`pattern`]: the keys as users write them; [`special`]: the other index types; `expiry`: the dates of a TTL index
//! - `contents`: the values that keys do not tell apart; `key_conditions`, `key_walk`: searches that skip entries
//! - `inputs`, `cost`: the keys that an update changes, and their cost; `duplicate_key`, `fault`: errors

pub(super) mod collation;
pub(crate) mod contents;
pub(super) mod cost;
pub(crate) mod duplicate_key;
pub(super) mod elements;
pub(super) mod expiry;
pub(crate) mod fault;
pub(super) mod inputs;
pub mod key;
pub(crate) mod key_conditions;
pub(crate) mod key_walk;
pub mod multikey;
pub mod pattern;
pub(crate) mod plain_keys;
pub mod special;

use std::sync::Arc;

use self::expiry::date_ms;
use self::key::{KeyVersion, Missing};
use self::pattern::KeyPattern;
use self::special::text::TextIndex;
use self::special::vector::{self, VectorIndex};
use self::special::{Layout, SpecialIndex};
use super::collation::{Collate, Collation, VERSION as COLLATION_VERSION};
use super::filter::Filter;
use super::json::push_string;
use super::model::ValueModel;
use super::names::quote_truncated;
use super::parsing::context::quoted;
use super::path::Path;
use super::sort::{Sort, SortPart};
use super::text::ANALYZER;
use super::unicode;
use super::value::compose::ObjectWriter;
use super::value::{Kind, Value};
use crate::error::{Error, Result};

/// The name of the primary index on `_id`, which every collection has.
pub const PRIMARY: &str = "_id";
/// The member of a stored definition that has its [`KeyVersion`], unless that is 1.
const KEY_VERSION: &str = "keyVersion";
/// The member of a stored definition that has the [`COLLATION_VERSION`] of its sort keys.
const VERSION_MEMBER: &str = "collationVersion";
/// The valid members of a definition besides [`EXTENDED_OPTIONS`], including those that name its database and collection.
const MEMBERS: &[&str] = &[
    "analyzer",
    VERSION_MEMBER,
    KEY_VERSION,
    "background",
    "listsSparse",
    "prepareUnique",
    "model",
    "keys",
    "field",
    "name",
    "unique",
    "sparse",
    "filter",
    "expireAfterSeconds",
    "sequential",
    "database",
    "db",
    "collection",
    "col",
];
/// The options that have MongoDB's name and form at every entry point.
pub const EXTENDED_OPTIONS: &[&str] = &[
    "collation",
    "hidden",
    "weights",
    "default_language",
    "language_override",
    "textIndexVersion",
    "2dsphereIndexVersion",
    "bits",
    "min",
    "max",
    "wildcardProjection",
    vector::FIELDS,
    vector::DIMENSIONS,
    vector::SIMILARITY,
];
/// The maximum length of an index name, in characters.
const MAX_NAME_CHARS: usize = 360;

/// The keys and options of an index.
#[derive(Debug, Clone)]
pub struct IndexDefinition {
    /// Unique within the collection.
    pub name: String,
    /// The paths by which it is ordered. A wildcard, text, geospatial or vector index has none.
    pub keys: Vec<SortPart>,
    /// Present for a hashed, wildcard, text, geospatial or vector index.
    pub special: Option<Arc<SpecialIndex>>,
    /// Whether queries ignore it. Writes still maintain and enforce it.
    pub hidden: bool,
    /// In a request, `None` stands for the collection's default. In the catalog it is the simple collation.
    pub declared_collation: Option<Collation>,
    /// MongoDB's obsolete option. It is only listed, because ODMs compare it.
    pub background: Option<bool>,
    /// Whether `sparse` is listed although it is false, for the same reason.
    pub lists_sparse: bool,
    /// Whether the index rejects duplicate keys.
    pub unique: bool,
    /// Whether writes may not add a duplicate key, although stored documents may have some.
    pub prepares_unique: bool,
    /// Whether the index skips documents that have none of the indexed fields.
    pub sparse: bool,
    /// The filter of a partial index, which contains only the matching documents.
    pub filter: Option<Filter>,
    /// For a TTL index: a document is deleted this many seconds after the date in its indexed field.
    pub expire_after: Option<u64>,
    /// Has no effect. It is stored and reported for JettraDBVM clients.
    pub sequential: bool,
    /// The value model of its database, which decides how its keys are encoded.
    pub model: ValueModel,
    /// Not part of its identity: a request for an index that exists with another version changes nothing.
    pub key_version: KeyVersion,
}

impl IndexDefinition {
    /// Parses the definition of a secondary index: a JSON object with `field` (`a,b`) or `keys` (`[["a",1],["b",-1]]`), and
    /// options such as `name` and `unique`. The members that name the database and the collection are left to the caller.
    ///
    /// # Errors
    /// `bad_request` or `invalid_name` for an invalid definition; `conflict` for the `_id` index.
    pub fn parse(json: &[u8]) -> Result<IndexDefinition> {
        // Only the grammar is checked, so every definition that a release has stored passes.
        serde_json::from_slice::<serde::de::IgnoredAny>(json)
            .map_err(|error| Error::bad_request(format!("the index definition is not JSON: {error}")))?;

        // The stored form names its model unless that is `json`.
        IndexDefinition::secondary(ValueModel::Json.value(json))
    }

    fn secondary(json: Value<'_>) -> Result<IndexDefinition> {
        let index = IndexDefinition::read(json)?;
        if index.name == PRIMARY
            || (index.special.is_none()
                && !index.is_built_in()
                && matches!(&index.keys[..], [part] if part.path.is_id()))
        {
            return Err(Error::conflict("every collection has the index _id already"));
        }
        Ok(index)
    }

    /// Parses a client's request for an index. Returns `None` for the `_id` index, which always exists.
    ///
    /// # Errors
    /// As [`IndexDefinition::parse`]. An index on `_id` with another name, direction or filter is a `conflict`.
    pub fn asked(json: Value<'_>) -> Result<Option<IndexDefinition>> {
        let index = IndexDefinition::read(json)?;
        if json.member(KEY_VERSION).is_some() {
            return Err(Error::bad_request("keyVersion cannot be set: a new index gets the newest version"));
        }
        if index.is_built_in() {
            return Err(Error::conflict("the index _id has the collation of its collection"));
        }
        let is_primary =
            index.name == PRIMARY && matches!(&index.keys[..], [part] if part.path.is_id() && !part.is_descending);
        if is_primary && !index.is_extended() && !index.sparse && index.filter.is_none() && index.expire_after.is_none()
        {
            return Ok(None);
        }
        IndexDefinition::secondary(json).map(Some)
    }

    /// Normalizes the definition until serializing and parsing no longer change it, so that the log, the catalog and a
    /// restarted node all have the same one. Serializing a filter may remove nesting, repeat an operator or exceed a limit.
    ///
    /// # Errors
    /// `bad_request` if the filter has no such stable form.
    pub fn settled(&self) -> Result<IndexDefinition> {
        let refuse = |why: &str| {
            Error::bad_request(format!(
                "this filter cannot be stored in an index ({why}): simplify it, or put each operator in a separate \
                 element of $and"
            ))
        };
        let mut written = self.to_json();
        super::json::check_for_tree(&written).map_err(|e| Error::bad_request(format!("the filter: {e}")))?;
        for _ in 0..super::json::MAX_DEPTH {
            let read = IndexDefinition::parse(&written).map_err(|e| refuse(e.message()))?;
            if std::mem::replace(&mut written, read.to_json()) == written {
                return Ok(read);
            }
        }
        Err(refuse("it has no stable normal form"))
    }

    fn read(json: Value<'_>) -> Result<IndexDefinition> {
        let model = json.member("model").map(|name| ValueModel::parse(&name.text())).transpose()?;
        let model = model.unwrap_or(json.model());
        let json = model.value(json.bytes());
        let known = || MEMBERS.iter().chain(EXTENDED_OPTIONS).copied();
        if let Some((unknown, _)) = json.members().find(|(name, _)| !known().any(|known| known == name)) {
            let nearest = unicode::nearest(&unknown, known());
            let nearest = nearest.map_or_else(String::new, |name| format!("; did you mean {name}?"));
            return Err(Error::bad_request(format!("unknown index option {}{nearest}", quote_truncated(&unknown))));
        }
        let given = |name: &str| json.member(name).filter(|value| *value != b"null");
        let flag = |name: &str| match given(name).map(Value::bytes) {
            None | Some(b"false") => Ok(false),
            Some(b"true") => Ok(true),
            Some(_) => Err(Error::bad_request(format!("{name} must be true or false"))),
        };
        let pattern = match (given("keys"), given("field")) {
            (Some(keys), None) => KeyPattern::of_pairs(keys)?,
            (None, Some(field)) if field.kind() == Kind::String => {
                let keys = Sort::parse(&field.text(), model);
                let keys = keys.map_err(|error| Error::bad_request(error.message().replacen("sort:", "field:", 1)))?;
                KeyPattern::of_parts(&keys.parts)
            }
            (Some(_), Some(_)) => return Err(Error::bad_request("specify field or keys, not both")),
            _ => {
                return Err(Error::bad_request(
                    "specify the fields to index: \"field\":\"a,b\" or \"keys\":[[\"a\",1],[\"b\",-1]]",
                ));
            }
        };
        if pattern.0.is_empty() {
            return Err(Error::bad_request("an index needs at least one path"));
        }
        let special = SpecialIndex::parse(&pattern, json)?.map(Arc::new);
        let keys: Vec<SortPart> = match special.as_ref().map(|special| &special.layout) {
            None | Some(Layout::Hashed(_)) => pattern.0.iter().map(|key| key.to_part(model)).collect::<Result<_>>()?,
            Some(_) => Vec::new(),
        };
        let filter = given("filter").map(|filter| Filter::parse_partial(&filter, model));
        let mut filter = filter.transpose()?.filter(|filter| !filter.is_all());
        if filter.as_ref().is_some_and(Filter::has_expression) {
            return Err(Error::bad_request("the filter of an index cannot contain $expr"));
        }
        let number = |value: Value<'_>| {
            (value.kind() == Kind::Number).then(|| super::number::Number::of(&value).to_i64()).flatten()
        };
        let expire_after = given("expireAfterSeconds").map(|seconds| {
            let seconds =
                number(seconds).and_then(|seconds| u64::try_from(seconds).ok()).filter(|seconds| *seconds <= 1 << 40);
            seconds.ok_or_else(|| Error::bad_request("expireAfterSeconds must be a non-negative integer"))
        });
        let expire_after = expire_after.transpose()?;
        if filter.as_ref().is_some_and(Filter::has_regex) {
            // Character classes depend on the Unicode version, and all replicas must have the same entries.
            return Err(Error::bad_request("the filter of an index cannot contain $regex"));
        }
        if filter.as_ref().is_some_and(Filter::has_bit_test) {
            return Err(Error::bad_request("the filter of an index cannot test bits"));
        }
        if expire_after.is_some() && keys.len() > 1 {
            return Err(Error::bad_request("an index with expireAfterSeconds must have exactly one path"));
        }
        let name = match given("name") {
            Some(name) if name.kind() == Kind::String => name.text().into_owned(),
            Some(_) => return Err(Error::bad_request("name must be a string")),
            None if special.is_some() => pattern.driver_name(),
            None => field(&keys),
        };
        check_name(&name)?;
        let (unique, sparse, sequential) = (flag("unique")?, flag("sparse")?, flag("sequential")?);
        let hidden = flag("hidden")?;
        let prepares_unique = flag("prepareUnique")? && !unique;
        if prepares_unique && special.is_some() {
            return Err(Error::bad_request("prepareUnique needs an index with only ascending and descending keys"));
        }
        let background = given("background").map(|_| flag("background")).transpose()?;
        let declared_collation = parse_collation(json)?;
        if let (Some(filter), Some(collation)) = (&mut filter, &declared_collation) {
            filter.collate(collation);
        }
        let key_version = match given(KEY_VERSION).map(Value::bytes) {
            None => KeyVersion::PerPath,
            Some(b"2") => KeyVersion::PerElement,
            Some(_) => return Err(Error::bad_request("the keyVersion of the index is not supported")),
        };
        Ok(IndexDefinition {
            name,
            keys,
            special,
            declared_collation,
            hidden,
            background,
            lists_sparse: flag("listsSparse")?,
            prepares_unique,
            unique,
            sparse,
            filter,
            expire_after,
            sequential,
            model,
            key_version,
        })
    }

    /// The unique index that can replace this one.
    pub fn as_unique(&self, name: &str) -> IndexDefinition {
        IndexDefinition { name: name.to_owned(), unique: true, prepares_unique: false, ..self.clone() }
    }

    /// The default name of an index on these keys.
    pub fn name_of(keys: &[SortPart]) -> String {
        field(keys)
    }

    /// The indexed paths separated by commas, which is the form that JettraDBVM clients expect.
    pub fn field(&self) -> String {
        self.declared_pattern().0.into_iter().map(|key| key.path).collect::<Vec<_>>().join(",")
    }

    /// Its keys as MongoDB lists them.
    pub fn pattern(&self) -> KeyPattern {
        self.special.as_ref().map_or_else(|| KeyPattern::of_parts(&self.keys), |special| special.pattern.clone())
    }

    /// Its keys, with the fields of a text index by name.
    pub fn declared_pattern(&self) -> KeyPattern {
        self.text().map_or_else(|| self.pattern(), |text| text.pattern())
    }

    /// Whether `pattern` names its keys, in either form.
    pub fn has_pattern(&self, pattern: &KeyPattern) -> bool {
        let is_declared =
            |own: KeyPattern| own.0.len() == pattern.0.len() && own.0.iter().all(|key| pattern.0.contains(key));
        self.pattern() == *pattern || self.text().is_some_and(|text| is_declared(text.pattern()))
    }

    /// The layout of a special index.
    pub fn layout(&self) -> Option<&Layout> {
        self.special.as_ref().map(|special| &special.layout)
    }

    /// The fields and languages of a text index.
    pub fn text(&self) -> Option<&Arc<TextIndex>> {
        if let Layout::Text(text) = self.layout()? { Some(text) } else { None }
    }

    /// The fields of a vector index.
    pub fn vector(&self) -> Option<&VectorIndex> {
        if let Layout::Vector(index) = self.layout()? { Some(index) } else { None }
    }

    /// Whether it rejects every document that has an invalid shape at `path`.
    pub(crate) fn validates_shapes_at(&self, path: &Path) -> bool {
        let Some(Layout::Geo(geo)) = self.layout() else { return false };
        geo.is_spherical && self.filter.is_none() && geo.fields.iter().any(|field| field.path == *path)
    }

    /// Those of [`EXTENDED_OPTIONS`] that it has, with their values as JSON. They are stored and listed.
    pub fn extended_options(&self) -> Vec<(&'static str, Vec<u8>)> {
        let mut options = Vec::from_iter(self.hidden.then(|| ("hidden", b"true".to_vec())));
        options.extend(self.prepares_unique.then(|| ("prepareUnique", b"true".to_vec())));
        options.extend(self.background.map(|flag| ("background", flag.to_string().into_bytes())));
        options.extend(self.declared_collation.iter().map(|collation| ("collation", collation.json().into())));
        options.extend(self.special.iter().flat_map(|special| special.options()));
        options
    }

    /// Whether it is of a special type, or has an option beyond `unique`, `sparse`, a filter and a TTL.
    pub fn is_extended(&self) -> bool {
        self.special.is_some() || self.lists_sparse || !self.extended_options().is_empty()
    }

    /// Writes all of its options as `createIndex` takes them.
    pub(crate) fn write_options(&self, object: &mut ObjectWriter<'_>) {
        let common = [
            ("unique", self.unique.then(|| b"true".to_vec())),
            ("sparse", (self.sparse || self.lists_sparse).then(|| self.sparse.to_string().into_bytes())),
            ("partialFilterExpression", self.filter.as_ref().map(Filter::to_json)),
            ("expireAfterSeconds", self.expire_after.map(|seconds| seconds.to_string().into_bytes())),
        ];
        let common = common.into_iter().filter_map(|(name, json)| Some((name, json?)));
        common.chain(self.extended_options()).for_each(|(name, json)| object.key(name).extend(json));
    }

    /// The sorted keys of a document, which is checked, compact JSON. The result is empty if the index skips the document.
    ///
    /// # Errors
    /// `bad_request` if the document cannot be indexed; see [`key::of`].
    pub(crate) fn keys_of(&self, document: &[u8]) -> Result<Vec<Vec<u8>>> {
        self.keys_at(document, crate::feature::LEVEL)
    }

    /// [`IndexDefinition::keys_of`] with the limits of a feature level, for `apply`.
    pub(crate) fn keys_at(&self, document: &[u8], level: u64) -> Result<Vec<Vec<u8>>> {
        self.compute_keys(self.model.value(document), level)
            .map_err(|error| self.advise_rebuild(error, document, level))
    }

    fn compute_keys(&self, document: Value<'_>, level: u64) -> Result<Vec<Vec<u8>>> {
        if let Some(filter) = &self.filter
            && !filter.matches(&document)?
        {
            return Ok(Vec::new());
        }
        if let Some(special) = &self.special
            && let Some(keys) = special.keys_of(document, self.key_version, level)?
        {
            return Ok(keys);
        }
        if self.sparse && !self.keys.iter().any(|part| part.path.any(document, &mut |_| true)) {
            return Ok(Vec::new());
        }

        let paths = self.keys.iter().map(|part| &part.path);
        if self.key_version == KeyVersion::PerElement && key::shares_array(paths, document) {
            return self.element_keys(document, self.max_keys(level));
        }
        key::of(&self.keys, document, self.missing(), self.collation(), self.max_keys(level), self.key_version)
    }

    pub(super) fn missing(&self) -> Missing {
        if self.unique { Missing::IsNull } else { Missing::Apart }
    }

    pub(super) fn max_keys(&self, level: u64) -> usize {
        let is_large = self.model.is_bson() && crate::replay::INDEX_TYPES.is_on(level);
        if is_large { key::MAX_KEYS } else { key::MAX_JSON_KEYS }
    }

    /// The time at which a document expires, in milliseconds since 1970. Returns `None` if the index has no TTL or excludes
    /// the document, or if the path has no date. `level` is the feature level, which decides which numbers are dates.
    pub(crate) fn due_ms(&self, document: &[u8], level: u64) -> Option<u64> {
        let document = self.model.value(document);
        let (part, seconds) = (self.keys.first()?, self.expire_after?);
        if self.filter.as_ref().is_some_and(|filter| !filter.matches(&document).unwrap_or(false)) {
            return None;
        }
        let moments = part.path.values(document).into_iter().flat_map(|value| {
            let mut elements = value.elements().peekable();
            let itself = elements.peek().is_none().then_some(value);
            elements.chain(itself).filter_map(|value| date_ms(value, level)).collect::<Vec<_>>()
        });
        let earliest = moments.min()?.saturating_add_unsigned(seconds.saturating_mul(1_000));
        Some(u64::try_from(earliest).unwrap_or(0))
    }

    /// The estimated memory of the parsed definition. This is replicated logic.
    pub(crate) fn memory_bytes(&self) -> u64 {
        let json = self.to_json();
        // Each value and each name of a path is a separate allocation.
        let parts = json.iter().filter(|byte| matches!(byte, b',' | b'.' | b':')).count();
        (256 + 2 * json.len() + 64 * parts) as u64
    }

    /// Serializes the definition. Equal definitions produce identical bytes.
    pub fn to_json(&self) -> Vec<u8> {
        let mut out = b"{\"name\":".to_vec();
        push_string(&mut out, &self.name);
        out.extend_from_slice(b",\"keys\":");
        self.pattern().push_pairs(&mut out);
        for (name, is_set) in [
            ("unique", self.unique),
            ("sparse", self.sparse),
            ("sequential", self.sequential),
            ("listsSparse", self.lists_sparse),
        ] {
            if is_set {
                out.extend_from_slice(format!(",\"{name}\":true").as_bytes());
            }
        }
        if let Some(filter) = &self.filter {
            out.extend_from_slice(b",\"filter\":");
            out.extend_from_slice(&filter.to_json());
        }
        if let Some(seconds) = self.expire_after {
            out.extend_from_slice(format!(",\"expireAfterSeconds\":{seconds}").as_bytes());
        }
        for (name, json) in self.extended_options() {
            out.extend(format!(",\"{name}\":").bytes().chain(json));
        }
        if self.text().is_some() {
            out.extend_from_slice(format!(",\"analyzer\":\"{ANALYZER}\"").as_bytes());
        }
        if !self.collation().is_simple() {
            out.extend_from_slice(format!(",\"{VERSION_MEMBER}\":\"{}\"", COLLATION_VERSION).as_bytes());
        }
        if self.key_version == KeyVersion::PerElement {
            out.extend_from_slice(format!(",\"{KEY_VERSION}\":2").as_bytes());
        }
        if !self.model.is_json() {
            out.extend_from_slice(format!(",\"model\":\"{}\"", self.model.as_str()).as_bytes());
        }
        out.push(b'}');
        out
    }
}

impl PartialEq for IndexDefinition {
    fn eq(&self, other: &Self) -> bool {
        let IndexDefinition { background, lists_sparse, key_version, .. } = *other;
        IndexDefinition { background, lists_sparse, key_version, ..self.clone() }.to_json() == other.to_json()
    }
}

fn field(keys: &[SortPart]) -> String {
    keys.iter().map(|part| part.path.text()).collect::<Vec<_>>().join(",")
}

fn check_name(name: &str) -> Result<()> {
    let is_fine = (1..=MAX_NAME_CHARS).contains(&name.chars().count()) && !name.contains(unicode::is_control);
    if is_fine {
        Ok(())
    } else {
        Err(Error::invalid_name(format!(
            "{} is no name of an index: it has 1 to {MAX_NAME_CHARS} characters",
            quote_truncated(name)
        )))
    }
}

/// Reads the collation of a definition.
fn parse_collation(definition: Value<'_>) -> Result<Option<Collation>> {
    if let Some(other) = definition.member(VERSION_MEMBER).filter(|version| version.text() != COLLATION_VERSION) {
        return Err(Error::bad_request(format!(
            "the index has the collation data {}, but this version has {}",
            quoted(other),
            COLLATION_VERSION
        )));
    }
    definition.member("collation").map_or(Ok(None), Collation::parse)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(json: &str) -> Result<IndexDefinition> {
        IndexDefinition::parse(json.as_bytes())
    }

    #[test]
    fn a_malformed_number_is_an_error() {
        assert!(parse(r#"{"keys":[["n",1-]]}"#).unwrap_err().message().contains("is not JSON"));
    }

    #[test]
    fn a_definition_is_read_in_both_forms_and_written_in_one() {
        for (json, want) in [
            (r#"{"database":"d","collection":"c","field":"a,b"}"#, r#"{"name":"a,b","keys":[["a",1],["b",1]]}"#),
            (
                r#"{"keys":[["a",1],["b.c",-1]],"unique":true,"name":"x"}"#,
                r#"{"name":"x","keys":[["a",1],["b.c",-1]],"unique":true}"#,
            ),
            (
                r#"{"field":"t","expireAfterSeconds":60,"sparse":true,"filter":{"a":{"$gt":1}},"sequential":true}"#,
                r#"{"name":"t","keys":[["t",1]],"sparse":true,"sequential":true,"filter":{"a":{"$gt":1}},"expireAfterSeconds":60}"#,
            ),
        ] {
            let index = parse(json).unwrap();
            assert_eq!(String::from_utf8(index.to_json()).unwrap(), want);
            assert_eq!(parse(want).unwrap().to_json(), index.to_json());
        }
        assert_eq!(parse(r#"{"keys":[["a",1],["b.c",-1]]}"#).unwrap().field(), "a,b.c");
    }

    #[test]
    fn what_is_no_definition_is_refused() {
        for json in [
            "{}",
            r#"{"field":""}"#,
            r#"{"field":5}"#,
            r#"{"keys":[]}"#,
            r#"{"keys":[["a",2]]}"#,
            r#"{"keys":[["a",1],["a",-1]]}"#,
            r#"{"field":"a","keys":[["a",1]]}"#,
            r#"{"field":"a","unique":1}"#,
            r#"{"field":"a","expireAfterSeconds":-1}"#,
            r#"{"field":"a,b","expireAfterSeconds":1}"#,
            r#"{"field":"a","filter":{"$x":1}}"#,
            r#"{"field":"a","filter":{"$expr":true}}"#,
            r#"{"field":"_id"}"#,
            r#"{"field":"a","name":"_id"}"#,
            r#"{"field":"a","name":""}"#,
        ] {
            assert!(parse(json).is_err(), "{json}");
        }
    }

    #[test]
    fn sparse_and_partial_indexes_leave_documents_out() {
        let keys = |index: &str, document: &str| parse(index).unwrap().keys_of(document.as_bytes()).unwrap().len();
        assert_eq!((keys(r#"{"field":"a"}"#, "{}"), keys(r#"{"field":"a","sparse":true}"#, "{}")), (1, 0));
        assert_eq!(keys(r#"{"field":"a,b","sparse":true}"#, r#"{"b":null}"#), 1);
        let partial = r#"{"field":"a","filter":{"b":1}}"#;
        assert_eq!((keys(partial, r#"{"b":1}"#), keys(partial, r#"{"b":2,"a":1}"#)), (1, 0));
    }
}
