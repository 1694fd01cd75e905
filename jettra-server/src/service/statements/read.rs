//! Statements that only read.

use bytes::{Bytes, BytesMut};

use super::result::StatementResult;
use crate::dialect::{Find, Statement};
use crate::document::compose::ObjectWriter;
use crate::document::json::push_string;
use crate::document::{CollectionName, DatabaseName, Sort, ValueModel};
use crate::error::{Error, Result};
use crate::query::logical::{Input, Pipeline, Plan, Scan};
use crate::query::source::Index;
use crate::query::{exec, with_joins};
use crate::service::context::Context;
use crate::service::query::rows::RowFormat;
use crate::service::query::view::{self, Head, QueryError, Scope, View};
use crate::service::shared::Service;
use crate::service::stream::{Output, Sink};
use crate::state::CLUSTERNODES;

pub(super) async fn execute(
    service: &Service,
    context: &Context,
    (db, model): (DatabaseName, ValueModel),
    statement: Statement,
    format: impl RowFormat,
) -> Result<StatementResult<Output>> {
    // A statement may read any collection, and `_clusternodes` is the only one with an overlay.
    let scope = Scope::parsed_in(model, (db, CollectionName::parse(CLUSTERNODES)?));
    if let Statement::Count(scan) = statement {
        let counted = view::compute(service, context, scope, move |view, _| view.count(&scan));
        return counted.await.map(StatementResult::Count);
    }
    let is_single_value = match &statement {
        Statement::Find(query) => query.is_explained || query.is_one,
        other => matches!(other, Statement::Explain(_)),
    };
    let output = view::stream(service, context, scope, move |sink, view| write(sink, view, statement, format)).await?;
    Ok(if is_single_value { StatementResult::Value(output) } else { StatementResult::Rows(output) })
}

fn write(sink: &mut Sink<Head>, view: &View, statement: Statement, format: impl RowFormat) -> Result<(), QueryError> {
    let mut write_value = |json: &[u8]| Ok(sink.complete(view.head(), BytesMut::from(json))?);
    let plan = match statement {
        Statement::Explain(select) => {
            let (scan, joins) = select.explained(&view.executor)?;
            return write_value(&with_joins(view.explain(&scan)?, &joins, &view.executor)?);
        }
        Statement::Find(find) => {
            let Find { scan, fields, is_one, is_explained } = *find;
            if is_explained {
                return write_value(&view.explain(&scan)?);
            }
            let plan = Plan::find(scan, fields);
            if is_one {
                return write_value(exec::run(plan, &view.executor)?.next().transpose()?.as_deref().unwrap_or(b"null"));
            }
            plan
        }
        Statement::Distinct { collection, path, filter } => {
            Plan::distinct(Scan::new(collection.as_str(), filter), path)
        }
        Statement::Aggregate { collection, pipeline } => Plan::aggregate(collection.as_str(), pipeline),
        Statement::Select(select) => select.plan(&view.executor)?,
        Statement::ListIndexes { collection } => {
            let source = view.database.source(collection.as_str());
            let primary = Bytes::from_static(br#"{"name":"_id","key":{"_id":1}}"#);
            let input =
                Input::Documents(std::iter::once(primary).chain(source.indexes().iter().map(describe)).collect());
            Plan { input, pipeline: Pipeline::empty(source.model()) }
        }
        _ => return Err(Error::internal("a statement that writes was executed as a read").into()),
    };
    view.write_plan(sink, format, plan)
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
