//! `POST /api/command`: a statement in SQL, JQL or mongosh syntax. `POST /api/parse`: a value in mongosh syntax.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::cursors;
use crate::dialect::{DatabaseCommand, ResultColumn};
use crate::document::DatabaseName;
use crate::document::value::type_loss;
use crate::error::{Error, Result};
use crate::formats::Format;
use crate::http::app::App;
use crate::http::body_fields::BodyKind;
use crate::http::proxy::client as proxy;
use crate::http::request::{Request, not_one_of, required};
use crate::http::request_bodies::{CommandRequest, ParseRequest};
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::mongo;
use crate::service::access::READ;
use crate::service::bulk::bulk_write::BulkSummary;
use crate::service::catalog::indexes::{CreationStatus, IndexCreation};
use crate::service::relay::Owner;
use crate::service::statements::{self, Execution, Layout, Options, StatementResult, WriteSummary};
use crate::service::steps::{self, Text};
use crate::service::stream::{Chunk, Output};
use crate::service::updates::update_spec::UpdateResult;
use crate::sys::plural::count_of;

pub(super) const ROUTES: &[Route] = &[
    route!(POST "/api/command", Access::Role(READ), Read, ["db", "batch_rows?", "columns?", "strict?", "format?", "raw?", "steps?", "tx?"], command, BodyKind::strict::<CommandRequest>()),
    route!(POST "/api/parse", Access::Role(READ), Read, ["db"], parse, BodyKind::strict::<ParseRequest>()),
];

async fn parse(app: &Arc<App>, request: &Request) -> Result<Response> {
    let db = request.query.database()?;
    let ParseRequest { text, query } = request.json()?;
    let json = statements::parse_value(&app.service, &request.context, &db, &text, query).await?;
    Ok(with_warning(Response::raw_json(json.value.into()), json.loses_types))
}

async fn command(app: &Arc<App>, request: &Request) -> Result<Response> {
    let db = request.query.database()?;
    let CommandRequest { command, params } = request.json()?;
    let text = required(command, "command")?;
    if request.query.get("columns") == Some("only") {
        return describe(app, request, db, text, params.0).boxed().await;
    }

    let batch = cursors::batch_size(request)?;
    let options = options(request, batch)?;
    if let Some(token) = request.query.get("steps") {
        return run_step(app, request, Text { db, text, parameters: params.0 }, options, token).boxed().await;
    }

    let needs_owner = options.skips_checks || options.wants_columns || matches!(options.layout, Layout::Csv { .. });
    if let Some(owner) = other_owner(app, request).filter(|_| needs_owner) {
        return on_owner(app, request, &owner, options).boxed().await;
    }

    let (result, columns, effect) =
        match statements::run(&app.service, &request.context, db, text, params.0, options).await? {
            Execution::Done { result, columns, effect } => (result, columns, effect),
            Execution::Delegated(command) => return database_command(app, request, &command).boxed().await,
        };

    let response = match result.value {
        StatementResult::Rows(rows) if options.wants_columns => {
            cursors::respond(rows.map(|rows| with_columns(rows, columns)), batch)
        }
        StatementResult::Rows(output) | StatementResult::Value(output) => cursors::respond(output, batch),
        StatementResult::Count(count) => {
            Response::query(count, |count| Response::json(&json!({ "message": count.to_string(), "count": count })))
        }
        StatementResult::Write(summary) => {
            let (body, index) = render(summary);
            Ok(index.into_iter().fold(Response::json(&body)?, Response::index))
        }
    }?;
    let response = effect.as_deref().into_iter().fold(response, Response::effect);
    Ok(with_warning(with_media_type(response, options), result.loses_types))
}

fn options(request: &Request, batch: Option<usize>) -> Result<Options> {
    let query = &request.query;
    let wants_columns = match query.get("columns") {
        None | Some("false") => false,
        Some("true") => true,
        Some(other) => return Err(not_one_of("columns", other, "true, false, only")),
    };

    let is_raw = query.flag("raw")?;
    let layout = match query.get("format").unwrap_or("json") {
        "json" if is_raw => return Err(Error::bad_request("raw applies only to format=csv")),
        "json" => batch.map_or(Layout::Json, Layout::Batches),
        "csv" if wants_columns || batch.is_some() => {
            return Err(Error::bad_request("format=csv returns one file with a header: remove columns and batch_rows"));
        }
        "csv" => Layout::Csv { is_raw },
        other => return Err(not_one_of("format", other, "json, csv")),
    };

    let skips_checks = match query.get("strict") {
        None | Some("true" | "all") => false,
        Some("false") => true,
        Some(other) => return Err(not_one_of("strict", other, "true, false")),
    };
    Ok(Options { layout, skips_checks, wants_columns })
}

/// The node of the request's transaction, unless it is this one.
fn other_owner(app: &App, request: &Request) -> Option<Box<Owner>> {
    request.context.transaction.as_deref().and_then(|id| Owner::of(&app.service, id))
}

/// Forwards the whole request, because a relayed statement has no options.
async fn on_owner(app: &App, request: &Request, owner: &Owner, options: Options) -> Result<Response> {
    Ok(with_media_type(proxy::to_owner(&app.service, owner, request).await?, options))
}

fn with_media_type(mut response: Response, options: Options) -> Response {
    if matches!(options.layout, Layout::Csv { .. }) && response.is_success() {
        (_, response.content_type) = Format::Csv.names();
    }
    response
}

/// Makes an array of rows the last member of an object that names their columns.
fn with_columns(rows: Output, columns: Option<Vec<ResultColumn>>) -> Output {
    let start = Bytes::from(format!(r#"{{"columns":{},"rows":"#, json!(columns)));
    let chunks = match rows {
        Output::Complete(rows) => return Output::Complete([&start[..], &rows, b"}"].concat().into()),
        Output::Stream(chunks) => chunks,
    };

    let closed = chunks.flat_map(|chunk| {
        let end = matches!(chunk, Chunk::End).then(|| Chunk::Bytes(Bytes::from_static(b"}")));
        stream::iter(end.into_iter().chain([chunk]))
    });
    Output::Stream(stream::iter([Chunk::Bytes(start)]).chain(closed).boxed())
}

async fn describe(
    app: &App,
    request: &Request,
    db: DatabaseName,
    text: String,
    parameters: Vec<Box<RawValue>>,
) -> Result<Response> {
    let columns = statements::columns(&app.service, &request.context, db, text, parameters).await?;
    Response::json(&json!({ "columns": columns }))
}

async fn database_command(app: &App, request: &Request, command: &DatabaseCommand) -> Result<Response> {
    if let Some(owner) = other_owner(app, request) {
        return proxy::to_owner(&app.service, &owner, request).await;
    }

    let reply = mongo::run_statement(&app.mongo, &request.context, &request.origin, command).await?;
    let response = Response::raw_json(reply.json.into()).warning(reply.warning.as_deref());
    let response = reply.effect.iter().fold(response, Response::effect);
    Ok(reply.index.into_iter().fold(response, Response::index))
}

/// Runs one step of an update or a delete of any size. `token` is `start`, or the field `next` of the previous response.
async fn run_step(app: &App, request: &Request, text: Text, options: Options, token: &str) -> Result<Response> {
    if options.wants_columns || !matches!(options.layout, Layout::Json) {
        return Err(Error::bad_request("a statement in steps returns no rows: remove batch_rows, columns and format"));
    }

    let progress = match token {
        "start" => steps::start(&app.service, &request.context, text, options.skips_checks).await?,
        token => steps::run(&app.service, &request.context, text, token).await?,
    };

    let effect = progress.summary.effect();
    let (mut body, index) = render(progress.summary);
    if let Some(next) = progress.next {
        body["next"] = next.into();
    }
    let response = index.into_iter().fold(Response::json(&body)?.effect(&effect), Response::index);
    Ok(with_warning(response, progress.loses_types))
}

/// The warning is a header, because the body may be a document.
fn with_warning(response: Response, loses_types: bool) -> Response {
    response.warning(loses_types.then_some(type_loss::WARNING))
}

/// The response body of a write, and the log index that it reflects. JettraDBVM's clients read only `message`.
fn render(summary: WriteSummary) -> (Value, Option<u64>) {
    match summary {
        WriteSummary::Inserted { ids, rev, index, .. } => {
            let message = if let [id] = &ids[..] { id.clone() } else { count_of(ids.len(), "document") };
            (json!({ "message": message, "count": ids.len(), "ids": ids, "rev": rev }), Some(index))
        }
        WriteSummary::Updated(result) => {
            let body = match &result.upserted {
                Some(id) => json!({ "message": "1 document inserted", "count": 0, "modified": 0, "upserted": id }),
                None => {
                    let message = format!("{} updated", count_of(result.matched, "document"));
                    json!({ "message": message, "count": result.matched, "modified": result.written })
                }
            };
            with_rev(body, &result)
        }
        WriteSummary::Deleted(result) => {
            let message = format!("{} deleted", count_of(result.matched, "document"));
            with_rev(json!({ "message": message, "count": result.matched }), &result)
        }
        WriteSummary::Bulk(summary) => {
            let BulkSummary { inserted, matched, modified, deleted, upserted, .. } = &summary;
            let (inserted, upserted) = (inserted.len(), upserted.len());
            let message = format!(
                "{inserted} inserted, {matched} matched, {modified} modified, {deleted} deleted, {upserted} upserted"
            );
            let count = (inserted + upserted) as u64 + matched + deleted;
            (json!({ "message": message, "count": count, "result": summary.to_json() }), Some(summary.index))
        }
        WriteSummary::IndexCreated { target, creation: IndexCreation { status, index, ttl, .. } } => {
            let message = match status {
                CreationStatus::Created => format!("Index created on {target}"),
                _ => format!("Index on {target} is still being built: GET /api/index shows its progress"),
            };
            let body = match ttl {
                Some(ttl) => json!({ "message": format!("{message}; {ttl}"), "ttl": ttl }),
                None => json!({ "message": message }),
            };
            (body, Some(index))
        }
        WriteSummary::IndexDropped { collection, name, missing, index, .. } => {
            let message = match (missing, name) {
                (Some(missing), _) => format!("There is no index {missing} on {collection}"),
                (None, Some(name)) => format!("Index {name} dropped from {collection}"),
                (None, None) => format!("Index dropped from {collection}"),
            };
            (json!({ "message": message }), index)
        }
        WriteSummary::CollectionChanged { collection, action, index, .. } => {
            (json!({ "message": format!("Collection {collection} {action}") }), Some(index))
        }
    }
}

fn with_rev(mut body: Value, result: &UpdateResult) -> (Value, Option<u64>) {
    if let Some(rev) = result.rev {
        body["rev"] = rev.into();
    }
    (body, Some(result.index))
}
