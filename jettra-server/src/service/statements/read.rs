//! Statements that only read.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::time::Instant;

use bytes::{Bytes, BytesMut};

use super::result::StatementResult;
use crate::dialect::Statement;
use crate::document::path::Path;
use crate::document::value::{self, Kind};
use crate::document::{CollectionName, DatabaseName, Sort, order_key};
use crate::error::{Error, Result};
use crate::query::aggregate::Pipeline;
use crate::query::source::Found;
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
    db: DatabaseName,
    statement: Statement,
    format: impl RowFormat,
) -> Result<StatementResult<Output>> {
    // A statement may read any collection, and `_clusternodes` is the only one with an overlay.
    let scope = Scope::new((db, CollectionName::parse(CLUSTERNODES)?));
    if let Statement::Count { collection, filter } = statement {
        let counted = view::compute(service, context, scope, move |view, budget| {
            count(view.database.source(collection.as_str()), &filter, None, budget)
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
            let query = Find { offset: parsed.skip, limit: parsed.limit, ..Find::of(&parsed.filter, &parsed.sort) };
            if parsed.is_explained {
                return write_value(&plan(view, &parsed.collection, &query, &budget)?);
            }
            let found = find(database.source(parsed.collection.as_str()), &query, &budget)?;
            let mut documents = found.map(|found| Ok::<_, Error>(project(&parsed.fields, found?.body)));
            if parsed.is_one {
                return write_value(documents.next().transpose()?.as_deref().unwrap_or(b"null"));
            }
            view.write_rows(sink, format, documents)
        }
        Statement::Distinct { collection, path, filter } => {
            let sort = Sort::default();
            let found = find(database.source(collection.as_str()), &Find::of(filter, &sort), &budget)?;
            view.write_rows(sink, format, distinct(found, path, &budget)?.into_values().map(Ok))
        }
        Statement::Aggregate { collection, pipeline } => {
            let pipeline = Pipeline::parse(pipeline)?;
            view.write_rows(sink, format, pipeline.run(collection.as_str(), database, &budget)?)
        }
        Statement::Select(select) => view.write_rows(sink, format, select.rows(database, &budget)?),
        _ => Err(Error::internal("a statement that writes was executed as a read").into()),
    }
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
) -> Result<BTreeMap<Vec<u8>, Bytes>> {
    let mut values = BTreeMap::new();
    for document in documents {
        let document = document?;
        budget.step()?;
        for value in path.values(&document.body) {
            let scalar = (value::kind(value) != Kind::Array).then_some(value);
            for value in value::elements(value).chain(scalar) {
                if let Entry::Vacant(entry) = values.entry(order_key::of(value)) {
                    let bytes = entry.key().len() + value.len() + VALUE_OVERHEAD;
                    budget.take(bytes, || "collecting the distinct values".to_owned())?;
                    entry.insert(Bytes::copy_from_slice(value));
                }
            }
        }
    }
    Ok(values)
}
