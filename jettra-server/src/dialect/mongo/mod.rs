//! mongosh text: `db.<collection>.<method>(…)`, followed by cursor methods.

mod call;
mod collections;
mod writes;

use call::Call;
use collections::DATABASE_METHODS;

use super::operation::{Find, Statement};
use super::text::Reader;
use crate::document::Collation;
use crate::document::filter::Filter;
use crate::document::names::CollectionName;
use crate::document::path::Path;
use crate::document::sort::Sort;
use crate::document::table::{self, Entry, entry};
use crate::document::value::Kind;
use crate::error::Result;
use crate::query::logical::{FindProjection, Pipeline, Scan};

/// Parses the arguments of a collection method.
type Method = fn(&mut Call, CollectionName) -> Result<Statement>;
/// Applies a cursor method to a query. Returns a statement if the query has become a different one.
type CursorMethod = fn(&mut Call, &mut Find) -> Result<Option<Statement>>;

static METHODS: &[Entry<Method>] = &[
    entry("find", "`(filter?, projection?)`: the matching documents", find),
    entry("findOne", "`(filter?, projection?)`: the first one, or null", find),
    entry("countDocuments", "`(filter?)`: the number of matching documents", count),
    entry("count", "The same as `countDocuments`", count),
    entry(
        "estimatedDocumentCount",
        "`()`: the number of documents, which is exact and needs no scan",
        |call, collection| Ok(Statement::Count(Scan::new(collection.as_str(), Filter::all(call.model)))),
    ),
    entry("distinct", "`(path, filter?)`: the distinct values, with array elements one by one", distinct),
    entry("aggregate", "`(pipeline)`: the results of the [stages](#pipeline-stages)", |call, collection| {
        let (_, json) = call.value(&[Kind::Array], "a list of stages")?;
        Ok(Statement::aggregate(&collection, Pipeline::parse(&json, call.model)?).with_collation(call.collation()?))
    }),
    entry("insertOne", "`(document)`", insert),
    entry("insertMany", "`([document, …])`: inserts all of them or none", insert),
    entry("insert", "Either of the two", insert),
    entry("updateOne", "`(filter, operators or pipeline, {upsert?, arrayFilters?})`", writes::update),
    entry("updateMany", "The same for all matching documents, atomically", writes::update),
    entry("replaceOne", "`(filter, document, {upsert?})`", writes::update),
    entry(
        "findOneAndUpdate",
        "`(filter, operators or pipeline, {sort?, projection?, upsert?, returnDocument?, arrayFilters?})`: updates the first matching document and returns it as it was `\"before\"` or is `\"after\"`, or null",
        writes::find_and_modify,
    ),
    entry(
        "findOneAndReplace",
        "`(filter, document, {sort?, projection?, upsert?, returnDocument?})`",
        writes::find_and_modify,
    ),
    entry("findOneAndDelete", "`(filter, {sort?, projection?})`", writes::find_and_modify),
    entry(
        "bulkWrite",
        "`([{insertOne, updateOne, updateMany, replaceOne, deleteOne or deleteMany}, …], {ordered?})`: each operation is atomic by itself. If one fails, the earlier ones remain; with `ordered: false` the later ones run too",
        writes::bulk,
    ),
    entry("deleteOne", "`(filter)`", delete),
    entry("deleteMany", "`(filter)`: deletes all matching documents, atomically", delete),
    entry("remove", "`(filter, justOne?)`", delete),
    entry(
        "createIndex",
        "`(keys, {unique?, sparse?, name?, expireAfterSeconds?, partialFilterExpression?, hidden?, …})`, with the options of its [type](../guide/search.md)",
        |call, collection| Ok(Statement::CreateIndex { collection, index: call.index()? }),
    ),
    entry(
        "createIndexes",
        "`([keys, …], options?)`: one after the other. If one fails, the earlier ones remain",
        |call, collection| Ok(Statement::CreateIndexes { collection, indexes: call.indexes()? }),
    ),
    entry("getIndexes", "`()`: the name, keys and options of each index", |_, collection| {
        Ok(Statement::ListIndexes { collection })
    }),
    entry("dropIndex", "`(name or keys)`", |call, collection| {
        Ok(Statement::DropIndex { collection, index: call.index_choice()? })
    }),
    entry(
        "hideIndex",
        "`(name or keys)`: queries stop using the index, and writes keep it up to date",
        collections::hide_index,
    ),
    entry("unhideIndex", "`(name or keys)`", collections::hide_index),
    entry("renameCollection", "`(name, dropTarget?)`", collections::rename),
    entry("drop", "`()`: drops the collection", |_, collection| Ok(Statement::DropCollection { collection })),
];

static CURSOR_METHODS: &[Entry<CursorMethod>] = &[
    entry("sort", "`({path: 1 or -1, …})`", sort),
    entry(
        "collation",
        "`({locale, …})`: the [collation](../guide/collations.md). Other methods that search take it as the option `collation`",
        |call, find| {
            let collation = call.parsed(Collation::parse)?;
            find.scan.collation =
                collation.ok_or_else(|| call.place.error("collation takes an object such as {locale: \"en\"}"))?;
            Ok(None)
        },
    ),
    entry("skip", "`(n)`", |call, find| {
        find.scan.offset = call.count()?;
        Ok(None)
    }),
    entry("limit", "`(n)`; 0 means no limit", |call, find| {
        find.scan.limit = Some(call.count()?).filter(|limit| *limit > 0);
        Ok(None)
    }),
    entry("hint", "`(name or keys)`: uses this index, or fails if it cannot serve the query", |call, find| {
        find.scan.hint = Some(call.index_choice()?);
        Ok(None)
    }),
    entry(
        "explain",
        "`(verbosity?)`: runs the query and returns its [plan](../guide/queries.md#explain). Also before or after other methods that search",
        |call, _| verbosity(call).map(|()| None),
    ),
    entry("count", "`()`: the number of matching documents. Not allowed with `skip` or `limit`", count_found),
    entry("batchSize", "`(n)`: has no effect", |call, _| call.count().map(|_| None)),
    entry("comment", "`(text)`: has no effect", |call, _| call.text("a comment").map(|_| None)),
    entry("allowDiskUse", "`(true?)`: has no effect, since a large sort always uses the disk", |call, _| {
        call.end().or_else(|_| call.value(&[Kind::True], "true").map(drop)).map(|()| None)
    }),
    entry("toArray", "`()`: has no effect, since the result is an array. Also after `aggregate`", |_, _| Ok(None)),
    entry("pretty", "`()`: has no effect. Also after `aggregate`", |_, _| Ok(None)),
];

/// The rows of the reference page, for collection methods and for cursor methods.
#[cfg(test)]
pub(super) fn reference() -> [Vec<[String; 2]>; 2] {
    [
        METHODS.iter().map(Entry::row).chain(DATABASE_METHODS.iter().map(Entry::row)).collect(),
        CURSOR_METHODS.iter().map(Entry::row).collect(),
    ]
}

/// Parses one command.
///
/// # Errors
/// `bad_request`, with line and column.
pub(super) fn parse(reader: &mut Reader<'_>, now_ms: u64) -> Result<Statement> {
    reader.keyword("db")?;
    let (collection, mut call) = target(reader, now_ms)?;
    let Some(collection) = collection else { return database_method(call, reader) };
    let mut seen = Vec::new();
    if call.method == "explain" {
        verbosity(&mut call)?;
        call.end()?;
        reader.expect('.')?;
        seen.push(call.method);
        call = next_call(reader, now_ms)?;
    }
    let method = table::find(METHODS, &call.method).ok_or_else(|| call.unknown(&table::names(METHODS)))?;
    let mut statement = (method.value)(&mut call, collection)?;
    call.end()?;
    if !seen.is_empty() && !statement.is_explainable() {
        return Err(call.place.error(format!("{} is not supported after explain()", call.method)));
    }
    while reader.take('.') {
        let mut next = next_call(reader, now_ms)?;
        let (place, name) = (next.place, &*next.method.clone());
        match &mut statement {
            Statement::Find(_) if seen.contains(&next.method) => {
                return Err(place.error(format!("{name}() is called twice")));
            }
            Statement::Find(find) if !find.is_one => {
                let method =
                    table::find(CURSOR_METHODS, name).ok_or_else(|| next.unknown(&table::names(CURSOR_METHODS)))?;
                if let Some(other) = (method.value)(&mut next, find)? {
                    statement = other;
                }
            }
            Statement::Aggregate { .. } if matches!(name, "toArray" | "pretty") => {}
            other if name == "explain" && other.is_explainable() => verbosity(&mut next)?,
            _ => return Err(place.error(format!("{name} is not supported after {}()", call.method))),
        }
        next.end()?;
        seen.push(name.to_owned());
        call = next;
    }
    reader.end()?;
    Ok(if seen.iter().any(|name| name == "explain") { Statement::Explain(Box::new(statement)) } else { statement })
}

fn database_method(mut call: Call, reader: &mut Reader<'_>) -> Result<Statement> {
    let unknown = || call.place.error(format!("db.{}() is not supported; use db.<collection>.<method>()", call.method));
    let method = table::find(DATABASE_METHODS, &call.method).ok_or_else(unknown)?;
    let statement = (method.value)(&mut call)?;
    call.end()?;
    reader.end().map(|()| statement)
}

/// The call after a dot.
fn next_call(reader: &mut Reader<'_>, now_ms: u64) -> Result<Call> {
    reader.skip_blank();
    let (place, name) = (reader.place(), reader.word());
    Call::read(reader, name, place, now_ms)
}

/// Checks the argument of `explain`. Every verbosity gives the full report.
fn verbosity(call: &mut Call) -> Result<()> {
    const WANTED: &str = r#""queryPlanner", "executionStats" or "allPlansExecution""#;
    if call.end().is_ok() {
        return Ok(());
    }
    let (place, json) = call.value(&[Kind::String, Kind::True, Kind::False], WANTED)?;
    let value = call.model.value(&json);
    if value.kind() == Kind::String
        && !matches!(&*value.text(), "queryPlanner" | "executionStats" | "allPlansExecution")
    {
        return Err(place.error(format!("explain takes {WANTED}")));
    }
    Ok(())
}

/// `.users.find(…)`, `["users"].find(…)` or `.getCollection("users").find(…)`: the collection, if any, and the call.
fn target(reader: &mut Reader<'_>, now_ms: u64) -> Result<(Option<CollectionName>, Call)> {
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
            return Ok((None, call));
        }
        let collection = CollectionName::parse(&names.join(".")).map_err(|error| start.named_in(error))?;
        return Ok((Some(collection), call));
    }
}

fn find(call: &mut Call, collection: CollectionName) -> Result<Statement> {
    Ok(Statement::Find(Box::new(Find {
        scan: Scan { limit: (call.method == "findOne").then_some(1), ..Scan::new(collection.as_str(), call.filter()?) },
        fields: call.parsed(FindProjection::of_json)?.unwrap_or_else(|| FindProjection::whole(call.model)),
        is_one: call.method == "findOne",
    }))
    .with_collation(call.collation()?))
}

fn count(call: &mut Call, collection: CollectionName) -> Result<Statement> {
    Ok(Statement::Count(Scan::new(collection.as_str(), call.filter()?)).with_collation(call.collation()?))
}

fn distinct(call: &mut Call, collection: CollectionName) -> Result<Statement> {
    let (place, name) = call.text("a path")?;
    let path = Path::parse(&name, call.model).map_err(|error| place.named_in(error))?;
    Ok(Statement::Distinct { scan: Scan::new(collection.as_str(), call.filter()?), path }
        .with_collation(call.collation()?))
}

fn insert(call: &mut Call, collection: CollectionName) -> Result<Statement> {
    let (documents, options) = (call.documents()?, call.options(&["ordered"])?);
    let wanted = "only true here, since the insert is atomic; use bulkWrite to continue after an error";
    options.read("ordered", wanted, |json| (json.kind() == Kind::True).then_some(()))?;
    Ok(Statement::Insert { collection, documents })
}

fn delete(call: &mut Call, collection: CollectionName) -> Result<Statement> {
    let condition = call.condition()?;
    let is_many = call.method != "deleteOne" && !(call.method == "remove" && call.is_one()?);
    Ok(Statement::modify(collection, condition, None, is_many).with_collation(call.collation()?))
}

fn sort(call: &mut Call, find: &mut Find) -> Result<Option<Statement>> {
    let sort = call.parsed(Sort::of_query)?;
    find.scan.sort = sort.ok_or_else(|| call.place.error("sort takes an object such as {age: -1}"))?;
    Ok(None)
}

/// MongoDB's shells disagree on whether `count()` applies `skip` and `limit`, so that combination is rejected.
fn count_found(call: &mut Call, find: &mut Find) -> Result<Option<Statement>> {
    if find.scan.offset > 0 || find.scan.limit.is_some() {
        let instead = "remove them, or use aggregate with $limit and $count";
        return Err(call.place.error(format!("count() cannot follow skip() or limit(): {instead}")));
    }
    Ok(Some(Statement::Count(Scan { sort: Sort::by_id(call.model), ..find.scan.clone() })))
}
