//! Statements that only read.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::time::Instant;

use bytes::{Bytes, BytesMut};

use super::result::StatementResult;
use crate::dialect::{IndexChoice, Statement};
use crate::document::ValueModel;
use crate::document::compose::ObjectWriter;
use crate::document::index::PRIMARY;
use crate::document::json::push_string;
use crate::document::path::Path;
use crate::document::projection::QueryProjection;
use crate::document::value::Kind;
use crate::document::{CollectionName, DatabaseName, Sort};
use crate::error::{Error, Result};
use crate::query::aggregate::Pipeline;
use crate::query::source::{Found, Index, Source};
use crate::query::{Budget, Find, count, explain, find};
use crate::service::context::Context;
use crate::service::query::rows::{RowFormat, project};
use crate::service::query::view::{self, Head, QueryError, Scope, View};
use crate::service::shared::Service;
use crate::service::stream::{Output, Sink};
use crate::state::CLUSTERNODES;

/// The memory that a distinct value takes in addition to its bytes.
const VALUE_OVERHEAD: usize = 100;

pub(super) async fn execute(
    service: &Service,
    context: &Context,
    (db, model): (DatabaseName, ValueModel),
    statement: Statement,
    format: impl RowFormat,
) -> Result<StatementResult<Output>> {
    // A statement may read any collection, and `_clusternodes` is the only one with an overlay.
    let scope = Scope::parsed_in(model, (db, CollectionName::parse(CLUSTERNODES)?));
    if let Statement::Count { collection, filter, hint } = statement {
        let counted = view::compute(service, context, scope, move |view, budget| {
            let source = view.database.source(collection.as_str());
            let hint = hint.map(|hint| index_name(&*source, &hint)).transpose()?;
            count(source, &filter, hint.as_deref(), budget)
        });
        return counted.await.map(StatementResult::Count);
    }
    let is_single_value = match &statement {
        Statement::Find(query) => query.is_explained || query.is_one,
        other => matches!(other, Statement::Explain(_)),
    };
    let output = view::stream(service, context, scope, move |sink, view| write(sink, view, &statement, format)).await?;
    Ok(if is_single_value { StatementResult::Value(output) } else { StatementResult::Rows(output) })
}

fn write(sink: &mut Sink<Head>, view: &View, statement: &Statement, format: impl RowFormat) -> Result<(), QueryError> {
    let (budget, database) = (view.budget(sink), &view.database);
    let mut write_value = |json: &[u8]| Ok(sink.complete(view.head(), BytesMut::from(json))?);
    match statement {
        Statement::Explain(select) => {
            let select = select.resolved(database, &budget)?;
            let Some((collection, filter, sort)) = select.first() else {
                return Err(Error::bad_request("there is nothing to explain: the statement reads no collection").into());
            };
            let (offset, limit) = select.window();
            let mut plan = plan(view, collection, &Find { offset, limit, ..Find::of(filter, &sort) }, &budget)?;
            if let Some(joins) = select.joins(database)? {
                plan.pop();
                plan.extend([b",\"joins\":", &joins[..], b"}"].concat());
            }
            write_value(&plan)
        }
        Statement::Find(parsed) => {
            let source = database.source(parsed.collection.as_str());
            let hint = parsed.hint.as_ref().map(|hint| index_name(&*source, hint)).transpose()?;
            let query = Find {
                offset: parsed.skip,
                limit: parsed.limit,
                hint: hint.as_deref(),
                ..Find::of(&parsed.filter, &parsed.sort)
            };
            if parsed.is_explained {
                return write_value(&plan(view, &parsed.collection, &query, &budget)?);
            }
            let (found, QueryProjection { fields, arrays }) = (find(source, &query, &budget)?, &parsed.fields);
            let mut documents =
                found.map(|found| Ok::<_, Error>(project(fields, arrays.narrow(found?.body, &parsed.filter)?)));
            if parsed.is_one {
                return write_value(documents.next().transpose()?.as_deref().unwrap_or(b"null"));
            }
            view.write_rows(sink, format, documents)
        }
        Statement::Distinct { collection, path, filter } => {
            let sort = Sort::by_id(view.database.model());
            let found = find(database.source(collection.as_str()), &Find::of(filter, &sort), &budget)?;
            view.write_rows(sink, format, distinct(found, path, &budget, view.database.model())?.into_values().map(Ok))
        }
        Statement::Aggregate { collection, pipeline } => {
            let pipeline = Pipeline::parse(pipeline, view.database.model())?;
            view.write_rows(sink, format, pipeline.run(collection.as_str(), database, &budget)?)
        }
        Statement::Select(select) => {
            let select = select.resolved(database, &budget)?;
            view.write_rows(sink, format, select.rows(database, &budget)?)
        }
        Statement::ListIndexes { collection } => {
            let source = database.source(collection.as_str());
            let primary = Bytes::from_static(br#"{"name":"_id","key":{"_id":1}}"#);
            view.write_rows(sink, format, std::iter::once(primary).chain(source.indexes().iter().map(describe)).map(Ok))
        }
        _ => Err(Error::internal("a statement that writes was executed as a read").into()),
    }
}

/// The name of the index that `hint()` refers to.
fn index_name(source: &dyn Source, hint: &IndexChoice) -> Result<String> {
    let keys = match hint {
        IndexChoice::Name(name) if name == "_id_" => return Ok(PRIMARY.to_owned()),
        IndexChoice::Name(name) => return Ok(name.clone()),
        IndexChoice::Keys(keys) if keys.parts.len() == 1 && keys.is_by_id() => return Ok(PRIMARY.to_owned()),
        IndexChoice::Keys(keys) => keys,
    };
    let mut matching = source.indexes().iter().filter(|index| index.definition.keys == keys.parts);
    let keys = String::from_utf8_lossy(&keys.to_json()).into_owned();
    match (matching.next(), matching.next()) {
        (Some(index), None) => Ok(index.definition.name.clone()),
        (None, _) => Err(Error::bad_request(format!("hint: there is no index on {keys}"))),
        _ => Err(Error::bad_request(format!("hint: several indexes are on {keys}; name one of them"))),
    }
}

/// An index as a row of `getIndexes()`, with the option names of `createIndex()`.
fn describe(Index { definition, is_ready, .. }: &Index) -> Bytes {
    let mut out = Vec::new();
    let mut object = ObjectWriter::new(&mut out);
    push_string(object.key("name"), &definition.name);
    let flag = |is_set: bool| is_set.then(|| b"true".to_vec());
    let members = [
        ("key", Some(Sort::new(definition.keys.clone(), definition.model).to_json())),
        ("unique", flag(definition.unique)),
        ("sparse", flag(definition.sparse)),
        ("partialFilterExpression", definition.filter.as_ref().map(|filter| filter.to_json())),
        ("expireAfterSeconds", definition.expire_after.map(|seconds| seconds.to_string().into_bytes())),
        ("ready", (!is_ready).then(|| b"false".to_vec())),
    ];
    for (name, json) in members {
        json.into_iter().for_each(|json| object.key(name).extend(json));
    }
    object.end();
    out.into()
}

fn plan(view: &View, collection: &CollectionName, query: &Find<'_>, budget: &Budget<'_>) -> Result<Vec<u8>> {
    let started = Instant::now();
    let results = find(view.database.source(collection.as_str()), query, budget)?;
    explain(results, query, view.pin.rev(), || started.elapsed())
}

/// The distinct values at a path, by their order key. The elements of an array count as values, and a missing field does not.
fn distinct(
    documents: impl Iterator<Item = Result<Found>>,
    path: &Path,
    budget: &Budget<'_>,
    model: ValueModel,
) -> Result<BTreeMap<Vec<u8>, Bytes>> {
    let mut values = BTreeMap::new();
    for document in documents {
        let document = document?;
        budget.step()?;
        for value in path.values(model.value(&document.body)) {
            let scalar = (value.kind() != Kind::Array).then_some(value);
            for value in value.elements().chain(scalar) {
                if let Entry::Vacant(entry) = values.entry(value.order_key()) {
                    let bytes = entry.key().len() + value.len() + VALUE_OVERHEAD;
                    budget.take(bytes, || "collecting the distinct values".to_owned())?;
                    entry.insert(Bytes::copy_from_slice(&value));
                }
            }
        }
    }
    Ok(values)
}
