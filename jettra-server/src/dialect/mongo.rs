//! Mongo shell text: `db.<collection>.<method>(…)`, and what may follow `find()`.

use std::collections::VecDeque;

use jettra_client::nearest;

use super::parameters::Dollars;
use super::relaxed::{self, Dates, Position};
use super::statement::{Change, Condition, Find, Index, IndexChoice, Statement};
use super::text::{Place, Reader};
use crate::document::filter::Filter;
use crate::document::names::{CollectionName, shown};
use crate::document::number::Number;
use crate::document::path::Path;
use crate::document::projection::Projection;
use crate::document::sort::Sort;
use crate::document::update::Update;
use crate::document::value::{self, Kind};
use crate::error::{Error, Result};

const METHODS: [&str; 17] = [
    "find",
    "findOne",
    "countDocuments",
    "distinct",
    "aggregate",
    "insert",
    "insertOne",
    "insertMany",
    "updateOne",
    "updateMany",
    "replaceOne",
    "deleteOne",
    "deleteMany",
    "remove",
    "createIndex",
    "dropIndex",
    "drop",
];

/// What people write, and what serves them here.
const OTHERS: [(&str, &str); 6] = [
    ("count", "countDocuments"),
    ("estimatedDocumentCount", "countDocuments"),
    ("update", "updateOne, updateMany or replaceOne"),
    ("save", "replaceOne with {upsert: true}"),
    ("ensureIndex", "createIndex"),
    ("dropIndexes", "dropIndex for each"),
];

/// Parses one command.
///
/// # Errors
/// `bad_request`, with line and column.
pub(super) fn parse(text: &str, parameters: &[Vec<u8>], now_ms: u64) -> Result<Statement> {
    let mut reader = Reader::new(text, parameters);
    reader.keyword("db")?;
    let (collection, mut call) = target(&mut reader, now_ms)?;
    let statement = match &*call.method {
        "find" | "findOne" => {
            let mut find = Find {
                collection,
                filter: call.filter()?,
                fields: call.parsed(Projection::of_json)?.unwrap_or_default(),
                sort: Sort::default(),
                skip: 0,
                limit: None,
                is_one: call.method == "findOne",
                is_explained: false,
            };
            if !find.is_one {
                follow(&mut reader, &mut find, now_ms)?;
            }
            Statement::Find(Box::new(find))
        }
        "countDocuments" => Statement::Count { collection, filter: call.filter()? },
        "distinct" => {
            let (place, name) = call.text("a path")?;
            let path = Path::parse(&name).map_err(|error| place.named_in(error))?;
            Statement::Distinct { collection, path, filter: call.filter()? }
        }
        "aggregate" => Statement::Aggregate { collection, pipeline: call.value(&[Kind::Array], "a list of stages")?.1 },
        "insert" | "insertOne" | "insertMany" => Statement::Insert { collection, documents: call.documents()? },
        "updateOne" | "updateMany" | "replaceOne" => call.update(collection)?,
        "deleteOne" | "deleteMany" | "remove" => {
            let condition = call.condition()?;
            let is_many = call.method != "deleteOne" && !(call.method == "remove" && call.is_one()?);
            Statement::Delete { collection, condition, is_many }
        }
        "createIndex" => Statement::CreateIndex { collection, index: call.index()? },
        "dropIndex" => {
            let (place, index) = call.value(&[Kind::String, Kind::Object], "a name or the keys")?;
            let index = match value::kind(&index) {
                Kind::String => IndexChoice::Name(value::text(&index).into_owned()),
                _ => IndexChoice::Keys(Sort::of_json(&index).map_err(|error| place.named_in(error))?),
            };
            Statement::DropIndex { collection, index }
        }
        "drop" => Statement::DropCollection { collection },
        _ => return Err(call.unknown(&METHODS)),
    };
    call.end()?;
    if reader.take('.') {
        let place = reader.place();
        let (next, method) = (reader.word(), &call.method);
        return Err(place.error(format!("{next} is not served behind {method}()")));
    }
    reader.end()?;
    Ok(statement)
}

/// `.users.find(…)`, `["users"].find(…)` or `.getCollection("users").find(…)`: the collection and the call.
fn target(reader: &mut Reader<'_>, now_ms: u64) -> Result<(CollectionName, Call)> {
    let mut names: Vec<String> = Vec::new();
    let start = reader.place();
    loop {
        if reader.take('[') {
            match reader.peek() {
                Some('"' | '\'') => names.push(reader.quoted()?),
                _ => return Err(reader.unexpected("a name in quotes")),
            }
            reader.expect(']')?;
            continue;
        }
        reader.expect('.')?;
        reader.skip_blank();
        let place = reader.place();
        let name = reader.word();
        if name.is_empty() {
            return Err(reader.unexpected("a name"));
        }
        if reader.peek() != Some('(') {
            names.push(name.to_owned());
            continue;
        }
        let mut call = Call::read(reader, name, place, now_ms)?;
        if names.is_empty() && name == "getCollection" {
            names.push(call.text("a name")?.1);
            call.end()?;
            continue;
        }
        if names.is_empty() {
            return Err(place.error(format!("db.{name}() is not served; there is db.<collection>.<method>()")));
        }
        let collection = CollectionName::parse(&names.join(".")).map_err(|error| start.named_in(error))?;
        return Ok((collection, call));
    }
}

/// What stands behind `find()`, each at most once.
fn follow(reader: &mut Reader<'_>, find: &mut Find, now_ms: u64) -> Result<()> {
    let mut seen: Vec<&str> = Vec::new();
    while reader.take('.') {
        reader.skip_blank();
        let place = reader.place();
        let name = reader.word();
        let mut call = Call::read(reader, name, place, now_ms)?;
        if seen.contains(&name) {
            return Err(place.error(format!("{name}() is there twice")));
        }
        seen.push(name);
        match name {
            "sort" => {
                find.sort =
                    call.parsed(Sort::of_json)?.ok_or_else(|| place.error("sort takes an object such as {age: -1}"))?
            }
            "skip" => find.skip = call.count()?,
            // As in MongoDB, 0 is no limit.
            "limit" => find.limit = Some(call.count()?).filter(|limit| *limit > 0),
            "explain" => find.is_explained = true,
            _ => return Err(call.unknown(&["sort", "skip", "limit", "explain"])),
        }
        call.end()?;
    }
    Ok(())
}

/// A method with its arguments, which are taken one after the other.
struct Call {
    method: String,
    place: Place,
    arguments: VecDeque<(Place, Vec<u8>)>,
}

impl Call {
    fn read(reader: &mut Reader<'_>, method: &str, place: Place, now_ms: u64) -> Result<Call> {
        let mut arguments = VecDeque::new();
        reader.expect('(')?;
        reader.dollars = match method {
            "insert" | "insertOne" | "insertMany" => Dollars::Plain,
            "aggregate" => Dollars::Paths,
            _ => Dollars::Operators,
        };
        while !reader.take(')') {
            let place = reader.place();
            let position = match (method, arguments.len()) {
                ("insert" | "insertOne" | "insertMany", _) | ("replaceOne", 1) => Position::Document,
                ("updateOne" | "updateMany", 1) => Position::Update,
                _ => Position::Query,
            };
            arguments.push_back((place, relaxed::value(reader, Dates { position, now_ms })?));
            if !reader.take(',') && reader.peek() != Some(')') {
                return Err(reader.unexpected("',' or ')'"));
            }
        }
        Ok(Call { method: method.to_owned(), place, arguments })
    }

    /// Fails where an argument is left: nothing is ignored.
    fn end(&self) -> Result<()> {
        match self.arguments.front() {
            None => Ok(()),
            Some((place, _)) => Err(place.error(format!("{} takes no such argument", self.method))),
        }
    }

    fn unknown(&self, known: &[&'static str]) -> Error {
        let instead = match OTHERS.iter().find(|(name, _)| *name == self.method) {
            Some((_, instead)) => format!("use {instead}"),
            None => match nearest(&self.method, known.iter().copied()) {
                Some(near) => format!("did you mean {near}?"),
                None => format!("there are {}", known.join(" ")),
            },
        };
        self.place.error(format!("{}() is not served; {instead}", self.method))
    }

    /// The next argument, which is of one of these types.
    fn value(&mut self, kinds: &[Kind], wanted: &str) -> Result<(Place, Vec<u8>)> {
        let (place, json) =
            self.arguments.pop_front().ok_or_else(|| self.place.error(format!("{} takes {wanted}", self.method)))?;
        if kinds.contains(&value::kind(&json)) {
            Ok((place, json))
        } else {
            Err(place.error(format!("{} takes {wanted} here", self.method)))
        }
    }

    fn text(&mut self, wanted: &str) -> Result<(Place, String)> {
        let (place, json) = self.value(&[Kind::String], &format!("{wanted} in quotes"))?;
        Ok((place, value::text(&json).into_owned()))
    }

    fn count(&mut self) -> Result<usize> {
        let (place, json) = self.value(&[Kind::Number], "a number")?;
        let count = Number::of(&json).to_i64().and_then(|count| usize::try_from(count).ok());
        count.ok_or_else(|| place.error(format!("{} takes a whole number from 0 on", self.method)))
    }

    /// The next argument, if there is one, read by `parse`.
    fn parsed<T>(&mut self, parse: impl FnOnce(&[u8]) -> Result<T>) -> Result<Option<T>> {
        if self.arguments.is_empty() {
            return Ok(None);
        }
        let (place, json) = self.value(&[Kind::Object], "an object")?;
        parse(&json).map(Some).map_err(|error| place.named_in(error))
    }

    /// The next argument as a filter; none is one that everything passes.
    fn filter(&mut self) -> Result<Filter> {
        Ok(self.parsed(Filter::parse)?.unwrap_or_else(Filter::all))
    }

    /// The next argument as a filter that may not be left out.
    fn condition(&mut self) -> Result<Condition> {
        let filter = self.parsed(Filter::parse)?;
        let missing = || self.place.error(format!("{} takes a filter; {{}} is for all", self.method));
        filter.map(Condition::from).ok_or_else(missing)
    }

    /// The members of the next argument, if there is one, that are among `known`.
    fn options(&mut self, known: &[&'static str]) -> Result<Options> {
        let Some((place, json)) = self.arguments.front().cloned() else {
            return Ok(Options { place: self.place, json: b"{}".to_vec() });
        };
        self.value(&[Kind::Object], "an object with options")?;
        if let Some((name, _)) = value::members(&json).find(|(name, _)| !known.contains(&&**name)) {
            let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
            return Err(place.error(format!(
                "{} is no option of {} that is served; there are: {known}",
                shown(&name),
                self.method
            )));
        }
        Ok(Options { place, json })
    }

    fn documents(&mut self) -> Result<Vec<Vec<u8>>> {
        let (kinds, wanted): (&[Kind], _) = match &*self.method {
            "insertOne" => (&[Kind::Object], "a document"),
            "insertMany" => (&[Kind::Array], "a list of documents"),
            _ => (&[Kind::Object, Kind::Array], "a document, or a list of them"),
        };
        let (place, json) = self.value(kinds, wanted)?;
        if value::kind(&json) == Kind::Object {
            return Ok(vec![json]);
        }
        // One more than the limit is enough for the caller to reject the list.
        let documents = value::elements(&json).take(crate::limits::BULK_DOCUMENTS + 1);
        let documents: Vec<Vec<u8>> = documents.map(<[u8]>::to_vec).collect();
        if documents.is_empty() || documents.iter().any(|document| value::kind(document) != Kind::Object) {
            return Err(place.error(format!("{} takes a list of documents, one at least", self.method)));
        }
        Ok(documents)
    }

    fn update(&mut self, collection: CollectionName) -> Result<Statement> {
        let condition = self.condition()?;
        let is_replacement = self.method == "replaceOne";
        let wanted = if is_replacement { "a document" } else { "operators such as {$set: {a: 1}}" };
        let (place, json) = self.value(&[Kind::Object], wanted)?;
        let has_operators = value::members(&json).any(|(name, _)| name.starts_with('$'));
        if is_replacement && has_operators {
            return Err(place.error("replaceOne takes a whole document; operators are for updateOne and updateMany"));
        }
        if !is_replacement && !has_operators {
            return Err(place.error(format!(
                "{} takes operators such as {{$set: {{a: 1}}}}; for a whole document use replaceOne",
                self.method
            )));
        }
        Update::parse(&json).map_err(|error| place.named_in(error))?;
        let is_upsert = self.options(&["upsert"])?.truth("upsert")?;
        let change = if is_replacement { Change::Replacement(json) } else { Change::Operators(json) };
        Ok(Statement::Update { collection, condition, change, is_many: self.method == "updateMany", is_upsert })
    }

    /// The second argument of `remove`: `true`, or `{justOne: true}`.
    fn is_one(&mut self) -> Result<bool> {
        match self.arguments.front().map(|(_, json)| &**json) {
            Some(b"true" | b"1") => Ok(self.arguments.pop_front().is_some()),
            Some(b"false" | b"0") => Ok(self.arguments.pop_front().is_none()),
            _ => self.options(&["justOne"])?.truth("justOne"),
        }
    }

    fn index(&mut self) -> Result<Index> {
        let place = self.place;
        let keys = self.parsed(Sort::of_json)?.filter(|keys| !keys.0.is_empty());
        let mut index =
            Index::of(keys.ok_or_else(|| place.error("createIndex takes keys such as {age: 1, name: -1}"))?);
        let options = self.options(&["unique", "sparse", "name", "expireAfterSeconds", "partialFilterExpression"])?;
        index.is_unique = options.truth("unique")?;
        index.is_sparse = options.truth("sparse")?;
        index.name = options.read("name", "a text", |json| {
            (value::kind(json) == Kind::String).then(|| value::text(json).into_owned())
        })?;
        let seconds = |json: &[u8]| {
            (value::kind(json) == Kind::Number).then(|| Number::of(json).to_i64()).flatten()?.try_into().ok()
        };
        index.expire_after_seconds = options.read("expireAfterSeconds", "a whole number from 0 on", seconds)?;
        let filter = value::member(&options.json, "partialFilterExpression");
        let filter = filter.map(|filter| Filter::parse_replicated(filter, crate::feature::LEVEL)).transpose();
        index.filter = filter.map_err(|error| options.place.named_in(error))?;
        Ok(index)
    }
}

/// An argument with options.
struct Options {
    place: Place,
    json: Vec<u8>,
}

impl Options {
    fn read<T>(&self, name: &str, wanted: &str, read: impl FnOnce(&[u8]) -> Option<T>) -> Result<Option<T>> {
        let Some(json) = value::member(&self.json, name) else { return Ok(None) };
        read(json).map(Some).ok_or_else(|| self.place.error(format!("{name} takes {wanted}")))
    }

    fn truth(&self, name: &str) -> Result<bool> {
        let truth = |json: &[u8]| match json {
            b"true" => Some(true),
            b"false" => Some(false),
            _ => None,
        };
        Ok(self.read(name, "true or false", truth)?.unwrap_or(false))
    }
}
