//! A method call in mongosh text, and the parsing of its arguments.

use std::collections::VecDeque;

use jettra_client::nearest;

use crate::dialect::operation::{Condition, Index, IndexChoice};
use crate::dialect::parameters::Dollars;
use crate::dialect::relaxed::{self, Dates, Position};
use crate::dialect::text::{Place, Reader};
use crate::document::filter::Filter;
use crate::document::index::EXTENDED_OPTIONS;
use crate::document::index_pattern::KeyPattern;
use crate::document::names::shown;
use crate::document::value::{Kind, Value};
use crate::document::{Collation, ValueModel};
use crate::error::{Error, Result};

/// Unsupported methods, each with its replacement.
const REPLACED: [(&str, &str); 5] = [
    ("findAndModify", "findOneAndUpdate, findOneAndReplace or findOneAndDelete"),
    ("update", "updateOne, updateMany or replaceOne"),
    ("save", "replaceOne with {upsert: true}"),
    ("ensureIndex", "createIndex"),
    ("dropIndexes", "dropIndex for each index"),
];
/// Options that cannot change a result: every write waits for a majority, indexes are built in the background, and
/// large sorts use the disk.
const WITHOUT_EFFECT: [&str; 6] = ["allowDiskUse", "background", "batchSize", "comment", "cursor", "writeConcern"];
/// Indexes in one `createIndexes`, which is also the limit for a collection.
const MAX_INDEXES: usize = 64;

/// A method with its arguments, which are taken one after the other.
pub(super) struct Call {
    pub method: String,
    pub place: Place,
    arguments: VecDeque<(Place, Vec<u8>)>,
    pub model: ValueModel,
}

impl Call {
    pub fn read(reader: &mut Reader<'_>, method: &str, place: Place, now_ms: u64) -> Result<Call> {
        if matches!(method, "forEach" | "map" | "filter" | "hasNext" | "next" | "length") {
            return Err(place.error(relaxed::no_javascript(method)));
        }
        let mut arguments = VecDeque::new();
        reader.expect('(')?;
        while !reader.take(')') {
            let place = reader.place();
            let position = match (method, arguments.len()) {
                ("insert" | "insertOne" | "insertMany", _) | ("replaceOne" | "findOneAndReplace", 1) => {
                    Position::Document
                }
                ("updateOne" | "updateMany" | "findOneAndUpdate", 1) => Position::Update,
                ("bulkWrite", 0) => Position::Bulk,
                _ => Position::Query,
            };
            reader.dollars = match method {
                "insert" | "insertOne" | "insertMany" => Dollars::Plain,
                "findOneAndReplace" if position == Position::Document => Dollars::Plain,
                "aggregate" => Dollars::Paths,
                "createView" | "createCollection" | "runCommand" => Dollars::Paths,
                _ => Dollars::Operators,
            };
            reader.conversions.is_in_filter = position == Position::Query && method != "aggregate";
            // A definition that is stored must not contain the present time in place of `$$NOW`.
            reader.binds_now = !matches!(method, "createView" | "createCollection" | "runCommand");
            arguments.push_back((place, relaxed::value(reader, Dates { position, now_ms })?));
            if !reader.take(',') && reader.peek() != Some(')') {
                return Err(reader.unexpected("',' or ')'"));
            }
        }
        Ok(Call { method: method.to_owned(), place, arguments, model: reader.model })
    }

    /// A call whose arguments were given by name, as in `bulkWrite`.
    pub fn of(method: &str, place: Place, arguments: impl IntoIterator<Item = Vec<u8>>, model: ValueModel) -> Call {
        Call {
            method: method.to_owned(),
            place,
            arguments: arguments.into_iter().map(|json| (place, json)).collect(),
            model,
        }
    }

    /// Fails where an argument is left: nothing is ignored.
    pub fn end(&self) -> Result<()> {
        match self.arguments.front() {
            None => Ok(()),
            Some((place, _)) => Err(place.error(format!("{} has too many arguments", self.method))),
        }
    }

    pub fn unknown(&self, known: &[&'static str]) -> Error {
        let instead = match REPLACED.iter().find(|(name, _)| *name == self.method) {
            Some((_, instead)) => format!("use {instead}"),
            None => match nearest(&self.method, known.iter().copied()) {
                Some(near) => format!("did you mean {near}?"),
                None => format!("expected one of {}", known.join(" ")),
            },
        };
        self.place.error(format!("{}() is not supported; {instead}", self.method))
    }

    /// The next argument, which is of one of these types.
    pub fn value(&mut self, kinds: &[Kind], wanted: &str) -> Result<(Place, Vec<u8>)> {
        let (place, json) =
            self.arguments.pop_front().ok_or_else(|| self.place.error(format!("{} takes {wanted}", self.method)))?;
        if kinds.contains(&self.model.value(&json).kind()) {
            Ok((place, json))
        } else {
            Err(place.error(format!("{} takes {wanted} here", self.method)))
        }
    }

    pub fn text(&mut self, wanted: &str) -> Result<(Place, String)> {
        let (place, json) = self.value(&[Kind::String], &format!("{wanted} in quotes"))?;
        Ok((place, self.model.value(&json).text().into_owned()))
    }

    pub fn count(&mut self) -> Result<usize> {
        let (place, json) = self.value(&[Kind::Number], "a number")?;
        let count = self.model.value(&json).integer().and_then(|count| usize::try_from(count).ok());
        count.ok_or_else(|| place.error(format!("{} takes a non-negative integer", self.method)))
    }

    /// The next argument, if there is one, read by `parse`.
    pub fn parsed<T>(&mut self, parse: impl FnOnce(Value<'_>) -> Result<T>) -> Result<Option<T>> {
        if self.arguments.is_empty() {
            return Ok(None);
        }
        let (place, json) = self.value(&[Kind::Object], "an object")?;
        parse(self.model.value(&json)).map(Some).map_err(|error| place.named_in(error))
    }

    /// The next argument as a filter; none is one that everything passes.
    pub fn filter(&mut self) -> Result<Filter> {
        Ok(self.parsed(|json| Filter::parse(&json, json.model()))?.unwrap_or_else(|| Filter::all(self.model)))
    }

    /// The next argument as a filter that may not be left out.
    pub fn condition(&mut self) -> Result<Condition> {
        let filter = self.parsed(|json| Filter::parse(&json, json.model()))?;
        let missing = || self.place.error(format!("{} takes a filter; {{}} is for all", self.method));
        filter.map(Condition::from).ok_or_else(missing)
    }

    /// The members of the next argument, if there is one, that are among `known`.
    pub fn options(&mut self, known: &[&'static str]) -> Result<Options> {
        let Some((place, json)) = self.arguments.front().cloned() else {
            return Ok(Options { place: self.place, json: b"{}".to_vec(), model: self.model });
        };
        self.value(&[Kind::Object], "an object with options")?;
        let is_known = |name: &str| known.contains(&name) || WITHOUT_EFFECT.contains(&name);
        if let Some((name, _)) = self.model.value(&json).members().find(|(name, _)| !is_known(name)) {
            let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
            return Err(place.error(format!(
                "the option {} of {} is not supported; the options are: {known}",
                shown(&name),
                self.method
            )));
        }
        Ok(Options { place, json, model: self.model })
    }

    /// The next argument, if there is one, as options that have only a collation.
    pub fn collation(&mut self) -> Result<Option<Collation>> {
        self.options(&["collation"])?.collation()
    }

    pub fn documents(&mut self) -> Result<Vec<Vec<u8>>> {
        let (kinds, wanted): (&[Kind], _) = match &*self.method {
            "insertOne" => (&[Kind::Object], "a document"),
            "insertMany" => (&[Kind::Array], "a list of documents"),
            _ => (&[Kind::Object, Kind::Array], "a document, or a list of them"),
        };
        let (place, json) = self.value(kinds, wanted)?;
        if self.model.value(&json).kind() == Kind::Object {
            return Ok(vec![json]);
        }
        // One more than the limit is enough for the caller to reject the list.
        let documents = self.model.value(&json).elements().take(crate::limits::BULK_DOCUMENTS + 1);
        let documents: Vec<Vec<u8>> = documents.map(|document| document.to_vec()).collect();
        if documents.is_empty() || documents.iter().any(|document| self.model.value(document).kind() != Kind::Object) {
            return Err(place.error(format!("{} takes a non-empty list of documents", self.method)));
        }
        Ok(documents)
    }

    /// The next argument as the name or the keys of an index.
    pub fn index_choice(&mut self) -> Result<IndexChoice> {
        let (place, index) = self.value(&[Kind::String, Kind::Object], "a name or the keys")?;
        match self.model.value(&index).kind() {
            Kind::String => Ok(IndexChoice::Name(self.model.value(&index).text().into_owned())),
            _ => KeyPattern::of_json(self.model.value(&index))
                .map(IndexChoice::Keys)
                .map_err(|error| place.named_in(error)),
        }
    }

    /// The second argument of `remove`: `true`, or `{justOne: true}`.
    pub fn is_one(&mut self) -> Result<bool> {
        match self.arguments.front().map(|(_, json)| &**json) {
            Some(b"true" | b"1") => Ok(self.arguments.pop_front().is_some()),
            Some(b"false" | b"0") => Ok(self.arguments.pop_front().is_none()),
            _ => self.options(&["justOne"])?.truth("justOne"),
        }
    }

    pub fn index(&mut self) -> Result<Index> {
        let place = self.place;
        let keys = self.parsed(KeyPattern::of_json)?.filter(|keys| !keys.0.is_empty());
        self.with_options(keys.ok_or_else(|| place.error("createIndex takes keys such as {age: 1, name: -1}"))?)
    }

    /// The arguments of `createIndexes`: a list of keys, and options that apply to each index.
    pub fn indexes(&mut self) -> Result<Vec<Index>> {
        let wanted = format!("a list of 1 to {MAX_INDEXES} keys such as [{{age: 1}}, {{name: -1}}]");
        let (place, json) = self.value(&[Kind::Array], &wanted)?;
        let keys = self
            .model
            .value(&json)
            .elements()
            .take(MAX_INDEXES + 1)
            .map(KeyPattern::of_json)
            .collect::<Result<Vec<_>>>();
        let keys = keys.map_err(|error| place.named_in(error))?;
        if !(1..=MAX_INDEXES).contains(&keys.len()) {
            return Err(place.error(format!("createIndexes takes {wanted}")));
        }
        let shared = self.with_options(KeyPattern::default())?;
        if keys.len() > 1 && (shared.name.is_some() || shared.expire_after_seconds.is_some()) {
            return Err(place.error("name and expireAfterSeconds apply to a single index: use createIndex"));
        }
        Ok(keys.into_iter().map(|keys| Index { keys, ..shared.clone() }).collect())
    }

    fn with_options(&mut self, keys: KeyPattern) -> Result<Index> {
        let mut index = Index::of(keys);
        let common = ["unique", "sparse", "name", "expireAfterSeconds", "partialFilterExpression"];
        let options = self.options(&[&common, EXTENDED_OPTIONS].concat())?;
        let given = self.model.value(&options.json);
        index.options =
            EXTENDED_OPTIONS.iter().filter_map(|name| Some((*name, given.member(name)?.to_vec()))).collect();
        index.is_unique = options.truth("unique")?;
        index.is_sparse = options.truth("sparse")?;
        if self.model.is_bson() && given.member("sparse").is_some() && !index.is_sparse {
            index.options.push(("listsSparse", b"true".to_vec()));
        }
        index.name =
            options.read("name", "a string", |json| (json.kind() == Kind::String).then(|| json.text().into_owned()))?;
        let seconds = |json: Value<'_>| json.integer()?.try_into().ok();
        index.expire_after_seconds = options.read("expireAfterSeconds", "a non-negative integer", seconds)?;
        let filter = self.model.value(&options.json).member("partialFilterExpression");
        let filter =
            filter.map(|filter| Filter::parse_replicated(&filter, crate::feature::LEVEL, self.model)).transpose();
        index.filter = filter.map_err(|error| options.place.named_in(error))?;
        Ok(index)
    }
}

/// An argument with options.
pub(super) struct Options {
    pub place: Place,
    pub json: Vec<u8>,
    model: ValueModel,
}

impl Options {
    pub fn read<T>(&self, name: &str, wanted: &str, read: impl FnOnce(Value<'_>) -> Option<T>) -> Result<Option<T>> {
        let Some(json) = self.model.value(&self.json).member(name) else { return Ok(None) };
        read(json).map(Some).ok_or_else(|| self.place.error(format!("{name} takes {wanted}")))
    }

    pub fn collation(&self) -> Result<Option<Collation>> {
        let given = self.model.value(&self.json).member("collation");
        given.map_or(Ok(None), Collation::parse).map_err(|error| self.place.named_in(error))
    }

    pub fn truth(&self, name: &str) -> Result<bool> {
        let truth = |json: Value<'_>| match json.bytes() {
            b"true" => Some(true),
            b"false" => Some(false),
            _ => None,
        };
        Ok(self.read(name, "true or false", truth)?.unwrap_or(false))
    }
}
