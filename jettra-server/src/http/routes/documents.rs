//! Documents by id: save, get, replace, patch, delete, bulk save, and previous versions.

use std::sync::Arc;

use bytes::Bytes;
use jettra_client::json::JsonSlice;
use jettra_client::wire::{BulkSaved, Effect, Saved};

use crate::document::names::quote_truncated;
use crate::document::{CollectionName, DatabaseName, Document, DocumentId, IdentifiedDocument, MergePatch, ValueModel};
use crate::error::{Error, Result};
use crate::http::app::App;
use crate::http::body_fields::BodyKind;
use crate::http::request::Request;
use crate::http::request::required;
use crate::http::request_bodies::RestoreVersionRequest;
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::limits;
use crate::service::access;
use crate::service::access::{READ, WRITE};
use crate::service::documents::{self, Lookup, Written};
use crate::state::{Action, Version, Write};
use crate::sys::blocking::{MAX_WORKER_BYTES, off_runtime_if};

pub(super) const ROUTES: &[Route] = &[
    route!(POST "/api/doc", Access::Role(WRITE), WriteOne, ["db", "col", "tx?"], save, BodyKind::Data),
    route!(GET "/api/doc", Access::Role(READ), Read, ["db", "col", "id", "tx?"], get),
    route!(PUT "/api/doc", Access::Role(WRITE), WriteOne, ["db", "col", "id", "tx?"], put, BodyKind::Data),
    route!(PATCH "/api/doc", Access::Role(WRITE), WriteOne, ["db", "col", "id", "tx?"], patch, BodyKind::Data),
    route!(DELETE "/api/doc", Access::Role(WRITE), WriteOne, ["db", "col", "id", "tx?"], delete),
    route!(POST "/api/docs", Access::Role(WRITE), Write, ["db", "col", "tx?"], bulk, BodyKind::Data),
    route!(GET "/api/versions", Access::Role(READ), Read, ["db", "col", "id"], versions),
    route!(GET "/api/version", Access::Role(READ), Read, ["db", "col", "id", "version"], version),
    route!(POST "/api/restore-version" of "db", Access::Role(WRITE), WriteOne, [], restore, BodyKind::strict::<RestoreVersionRequest>()),
];

/// The value model of the database `db`. An invalid name is reported when the request is executed.
async fn model(app: &App, request: &Request) -> ValueModel {
    let Ok(db) = request.query.database() else { return ValueModel::Json };
    app.service.model(&request.context, &db).await.unwrap_or(ValueModel::Json)
}

/// The same for a write.
async fn model_for_write(app: &App, request: &Request) -> ValueModel {
    let Ok(db) = request.query.database() else { return ValueModel::Json };
    app.service
        .model_for_write(&request.context, &db, request.query.get("id").into_iter())
        .await
        .unwrap_or(ValueModel::Json)
}

/// The parameter `id`.
fn id(request: &Request, model: ValueModel) -> Result<DocumentId> {
    DocumentId::of_text(request.query.required("id")?, model)
}

fn document(app: &App, request: &Request, model: ValueModel) -> Result<Document> {
    if request.body.is_empty() {
        return Err(Error::bad_request("the body is missing: send a JSON object"));
    }
    Document::parse(&request.body, app.service.config.max_body_bytes, model)?.check_replacement()
}

async fn write(app: &App, request: &Request, action: Action) -> Result<Written> {
    let (db, col) = request.query.namespace()?;
    let write = Write { db, col, action, condition: request.precondition()? };
    documents::check_patch(&app.service, &request.context, &write).await?;
    documents::write_one(&app.service, &request.context, write).await
}

async fn save(app: &Arc<App>, request: &Request) -> Result<Response> {
    let model = model_for_write(app, request).await;
    let document = document(app, request, model)?.with_own_id(app.service.id_generator())?;
    let written = write(app, request, Action::Save(document)).await?;
    let saved = written.single()?;
    Ok(Response::json(&Saved { id: saved.id.clone(), rev: saved.rev })?.etag(saved.rev).written(&written, 1))
}

async fn put(app: &Arc<App>, request: &Request) -> Result<Response> {
    let model = model_for_write(app, request).await;
    let (document, id) = (document(app, request, model)?, request.query.required("id")?);
    // In a `json` database, a numeric `_id` that spells the id of the request, such as 5 for `id=5`, is stored as that string.
    let numeric = |error| {
        let own = document.has_numeric_id().then(|| document.clone().with_imported_id(app.service.id_generator()).ok());
        own.flatten().filter(|own| own.id.as_str() == id).ok_or(error)
    };
    let document = document.clone().with_client_id(id).or_else(numeric)?;
    ok(&write(app, request, Action::Save(document)).await?)
}

async fn patch(app: &Arc<App>, request: &Request) -> Result<Response> {
    let model = model_for_write(app, request).await;
    let id = id(request, model)?;
    let patch = MergePatch::parse(&request.body, &id, model)?;
    ok(&write(app, request, Action::Update { id, patch }).await?)
}

fn ok(written: &Written) -> Result<Response> {
    let rev = written.single()?.rev;
    Ok(Response::status_with_rev("ok", rev)?.etag(rev).written(written, 1))
}

async fn delete(app: &Arc<App>, request: &Request) -> Result<Response> {
    let id = id(request, model_for_write(app, request).await)?;
    let written = write(app, request, Action::Delete { id }).await?;
    Ok(Response::status_only("deleted")?.written(&written, usize::from(written.single()?.existed)))
}

async fn bulk(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (db, col) = request.query.namespace()?;
    access::check_write(&request.context.principal, &db, &col)?;
    let model = model_for_write(app, request).await;
    let max_bytes = app.service.config.max_body_bytes;
    let documents = off_runtime_if(request.body.len() > MAX_WORKER_BYTES, || {
        bulk_documents(&request.body, max_bytes, model, app.service.id_generator())
    })?;
    let (ids, written) = documents::save_many(&app.service, &request.context, (db, col), documents).await?;
    let response = Response::json(&BulkSaved { count: ids.len() as u64, ids })?;
    Ok(match written {
        Some(written) => response.written(&written, written.results.len()),
        None => response.effect(&Effect::default()),
    })
}

/// Parses the documents in a JSON array or in newline-delimited JSON.
fn bulk_documents(
    body: &Bytes,
    max_bytes: usize,
    model: ValueModel,
    fresh_id: impl Fn(ValueModel) -> Result<DocumentId> + Copy,
) -> Result<Vec<IdentifiedDocument>> {
    let is_array = body.iter().find(|b| !b.is_ascii_whitespace()) == Some(&b'[');
    let lines = || body.split(|b| *b == b'\n').map(<[u8]>::trim_ascii).filter(|line| !line.is_empty());
    let invalid = |e| Error::bad_request(format!("the body: {e}"));
    let check_count = |count: usize| match count > limits::BULK_DOCUMENTS {
        true => Err(Error::too_large(format!(
            "the request has {count} documents, and the limit is {}: send several requests",
            limits::BULK_DOCUMENTS
        ))),
        false => Ok(()),
    };
    let pieces: Vec<Bytes> = if is_array {
        // A vector of `IgnoredAny` counts the elements without allocating.
        check_count(serde_json::from_slice::<Vec<serde::de::IgnoredAny>>(body).map_err(invalid)?.len())?;
        let raws: Vec<JsonSlice<'_>> = serde_json::from_slice(body).map_err(invalid)?;
        raws.into_iter().map(|raw| body.slice_ref(raw.get().as_bytes())).collect()
    } else {
        check_count(lines().count())?;
        lines().map(|line| body.slice_ref(line)).collect()
    };
    pieces
        .iter()
        .enumerate()
        .map(|(i, piece)| {
            let parsed = Document::parse(piece, max_bytes, model)
                .and_then(|document| document.check_replacement()?.with_own_id(fresh_id));
            parsed.map_err(|e| Error::new(e.code(), format!("document {} of the request: {}", i + 1, e.message())))
        })
        .collect()
}

async fn get(app: &Arc<App>, request: &Request) -> Result<Response> {
    let ((db, col), id) = (request.query.namespace()?, id(request, model(app, request).await)?);
    let lookup = documents::get(&app.service, &request.context, (db.clone(), col.clone()), id).await?;
    found(lookup, || {
        format!("there is no document {} in {db}/{col}", quote_truncated(request.query.get("id").unwrap_or_default()))
    })
}

fn found(Lookup { index, document }: Lookup, missing: impl FnOnce() -> String) -> Result<Response> {
    match document {
        Some(document) => Ok(Response::raw_json(document.body).etag(document.rev).index(index).permit(document.permit)),
        None => Response::missing(Error::not_found(missing()), index),
    }
}

async fn versions(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (namespace, id) = (request.query.namespace()?, id(request, model(app, request).await)?);
    let (versions, index) = documents::versions(&app.service, &request.context, namespace, id).await?;
    Ok(Response::json(&versions.iter().map(Version::to_string).collect::<Vec<_>>())?.index(index))
}

async fn version(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (namespace, id) = (request.query.namespace()?, id(request, model(app, request).await)?);
    let version: Version = request.query.required("version")?.parse()?;
    let lookup = documents::version(&app.service, &request.context, namespace, id, version).await?;
    found(lookup, || format!("there is no version {version}: see GET /api/versions"))
}

async fn restore(app: &Arc<App>, request: &Request) -> Result<Response> {
    let body: RestoreVersionRequest = request.json()?;
    let db = DatabaseName::parse(&required(body.db, "db")?)?;
    let col = CollectionName::parse(&required(body.col, "col")?)?;
    access::check_write(&request.context.principal, &db, &col)?;
    let model = app
        .service
        .model_for_write(&request.context, &db, body.id.as_deref().into_iter())
        .await
        .unwrap_or(ValueModel::Json);
    let action = Action::RestoreVersion {
        id: DocumentId::of_text(&required(body.id, "id")?, model)?,
        version: required(body.version, "version")?.parse()?,
    };
    let write = Write { db, col, action, condition: request.precondition()? };
    let written = documents::write_one(&app.service, &request.context, write).await?;
    Ok(Response::status_with_rev("restored", written.single()?.rev)?.written(&written, 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bulk_takes_lines_or_an_array() {
        let fresh_id = |_| Err(Error::internal("every document has an id"));
        let ids = |text: &'static str| -> Vec<String> {
            let documents =
                bulk_documents(&Bytes::from_static(text.as_bytes()), 1000, ValueModel::Json, fresh_id).unwrap();
            documents.iter().map(|d| d.id.to_string()).collect()
        };
        assert_eq!(ids("{\"_id\":\"a\"}\n\r\n  {\"_id\":\"b\"}  "), ["a", "b"]);
        assert_eq!(ids(" [ {\"_id\":\"a\"} , {\"_id\":\"b\"} ]"), ["a", "b"]);
        assert!(ids("[]").is_empty() && ids("").is_empty());
        let wrong =
            bulk_documents(&Bytes::from_static(b"{\"_id\":\"a\"}\n{]"), 1000, ValueModel::Json, fresh_id).unwrap_err();
        assert!(wrong.message().contains("document 2"), "{wrong}");
    }
}
