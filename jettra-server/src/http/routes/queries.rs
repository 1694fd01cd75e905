//! Queries, counts, aggregation pipelines, and the check of validation rules.

use std::sync::Arc;

use jettra_client::wire::CountAnswer;
use serde_json::value::RawValue;

use super::cursors;
use crate::document::{CollectionName, DatabaseName};
use crate::error::{Error, Result};
use crate::http::app::App;
use crate::http::body_fields::BodyKind;
use crate::http::request::Query;
use crate::http::request::Request;
use crate::http::request_bodies::QueryRequest;
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::service::Namespace;
use crate::service::access::READ;
use crate::service::catalog::violations;
use crate::service::queries;
use crate::service::query::{CountSpec, FindSpec, NEWEST};

pub(super) const ROUTES: &[Route] = &[
    route!(GET "/api/query", Access::Role(READ), Read, ["db", "col", "filter?", "sort?", "fields?", "limit?", "offset?", "after?", "hint?", "collation?", "explain?", "at?", "batch_rows?", "tx?"], query),
    route!(POST "/api/query", Access::Role(READ), Read, ["db?", "col?", "at?", "batch_rows?", "tx?"], query_of_body, BodyKind::strict::<QueryRequest>()),
    route!(GET "/api/explain", Access::Role(READ), Read, ["db", "col", "filter?", "sort?", "fields?", "limit?", "offset?", "after?", "hint?", "collation?", "explain?", "at?", "tx?"], explained),
    route!(GET "/api/count", Access::Role(READ), Read, ["db", "col", "filter?", "hint?", "collation?", "explain?", "at?", "tx?"], counted),
    route!(POST "/api/aggregate", Access::Role(READ), Read, ["db", "col", "collation?", "explain?", "batch_rows?", "tx?"], aggregate, BodyKind::Data),
    route!(POST "/api/rules/check", Access::Role(READ), Read, ["db"], check_rules, BodyKind::Data),
];

/// The query that the parameters of a URL describe.
pub(super) fn find_spec(query: &Query) -> Result<FindSpec> {
    Ok(FindSpec {
        filter: query.get("filter").map(str::to_owned),
        sort: query.non_empty("sort"),
        fields: query.non_empty("fields"),
        limit: query.parsed("limit", "a number")?,
        offset: query.parsed("offset", "a non-negative number")?,
        after: query.non_empty("after"),
        hint: query.non_empty("hint"),
        collation: query.non_empty("collation"),
        at: snapshot(query)?,
    })
}

fn snapshot(query: &Query) -> Result<Option<u64>> {
    match query.get("at") {
        Some("newest") => Ok(Some(NEWEST)),
        _ => query.parsed("at", "a revision, or newest"),
    }
}

async fn query(app: &Arc<App>, request: &Request) -> Result<Response> {
    find(app, request, request.query.namespace()?, find_spec(&request.query)?, request.query.flag("explain")?).await
}

async fn explained(app: &Arc<App>, request: &Request) -> Result<Response> {
    request.query.flag("explain")?;
    find(app, request, request.query.namespace()?, find_spec(&request.query)?, true).await
}

async fn query_of_body(app: &Arc<App>, request: &Request) -> Result<Response> {
    let body: QueryRequest = request.json()?;
    let name = |name: &str, value: Option<String>| match value {
        Some(value) => request.query.check_same(name, &value).map(|()| value),
        None => request.query.required(name).map(str::to_owned),
    };
    let namespace = (DatabaseName::parse(&name("db", body.db)?)?, CollectionName::parse(&name("col", body.col)?)?);
    let spec = FindSpec {
        filter: body.filter.map(|filter| filter.get().to_owned()),
        sort: Some(object_or_text("sort", body.sort)?),
        fields: Some(object_or_text("fields", body.fields)?),
        limit: body.limit,
        offset: body.offset,
        after: body.after,
        hint: body.hint,
        collation: body.collation.map(|collation| collation.get().to_owned()),
        at: snapshot(&request.query)?,
    };
    find(app, request, namespace, spec, body.explain.unwrap_or(false)).await
}

/// A field of the body that is a JSON object, or a string with the same text as in a URL.
fn object_or_text(name: &str, value: Option<Box<RawValue>>) -> Result<String> {
    match value {
        None => Ok(String::new()),
        Some(value) if value.get().starts_with('{') => Ok(value.get().to_owned()),
        Some(value) => {
            serde_json::from_str::<Option<String>>(value.get()).map(Option::unwrap_or_default).map_err(|_| {
                Error::bad_request(format!(
                    "{name} must be an object such as {{\"age\":1}}, or a string such as \"age,name\""
                ))
            })
        }
    }
}

async fn find(app: &App, request: &Request, namespace: Namespace, spec: FindSpec, explains: bool) -> Result<Response> {
    let batch = cursors::batch_size(request)?;
    cursors::respond(queries::find(&app.service, &request.context, namespace, spec, explains, batch).await?, batch)
}

async fn counted(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (parameters, namespace) = (&request.query, request.query.namespace()?);
    let (filter, hint) = (parameters.get("filter").map(str::to_owned), parameters.non_empty("hint"));
    let spec = CountSpec { filter, hint, collation: parameters.non_empty("collation"), at: snapshot(parameters)? };
    if parameters.flag("explain")? {
        return Response::query_output(queries::explain_count(&app.service, &request.context, namespace, spec).await?);
    }
    let count = queries::count(&app.service, &request.context, namespace, spec).await?;
    Response::query(count, |count| Response::json(&CountAnswer { count }))
}

async fn aggregate(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (namespace, explains) = (request.query.namespace()?, request.query.flag("explain")?);
    let collation = request.query.non_empty("collation");
    let batch = cursors::batch_size(request)?;

    let rows = queries::aggregate(&app.service, &request.context, namespace, &request.body, collation, explains, batch);
    let (rows, effect) = rows.await?;
    Ok(effect.iter().fold(cursors::respond(rows, batch)?, Response::effect))
}

async fn check_rules(app: &Arc<App>, request: &Request) -> Result<Response> {
    let rules = Some(&request.body[..]).filter(|body| !body.is_empty());
    let violations = violations::check(&app.service, &request.context, request.query.database()?, rules).await?;
    Response::query(violations, |violations| Response::json(&violations))
}
