//! `POST /api/batch`: atomic writes to any collections.

use std::sync::Arc;

use bytes::Bytes;
use jettra_client::wire::ErrorCode;
use serde_json::json;

use crate::document::{CollectionName, DatabaseName, Document, DocumentId, MergePatch, ValueModel};
use crate::error::{Error, Result};
use crate::http::app::App;
use crate::http::body_fields::BodyKind;
use crate::http::request::Request;
use crate::http::request::not_one_of;
use crate::http::request_bodies::{BatchOperation, BatchRequest};
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::limits;
use crate::service::access::WRITE;
use crate::service::documents;
use crate::service::{Context, access};
use crate::state::{Action, Condition, Write};

pub(super) const ROUTES: &[Route] = &[
    route!(POST "/api/batch" of "db", Access::Role(WRITE), Write, ["tx?"], batch, BodyKind::strict::<BatchRequest>()),
];

async fn batch(app: &Arc<App>, request: &Request) -> Result<Response> {
    let batch: BatchRequest = request.json()?;
    let limit = limits::BULK_DOCUMENTS;
    if batch.operations.len() > limit {
        let message = format!(
            "the batch has {} operations, and the limit is {limit}: send several batches",
            batch.operations.len()
        );
        return Err(Error::too_large(message).with("limit", limit as u64));
    }
    // One lookup of an unknown database brings this node up to date for all of them.
    if let Some(db) = unknown_database(app, &request.context, &batch.operations) {
        let ids: Vec<&str> = batch.operations.iter().filter_map(|operation| operation.id.as_deref()).collect();
        app.service.model_for_write(&request.context, &db, ids.into_iter()).await;
    }
    let writes = batch
        .operations
        .into_iter()
        .enumerate()
        .map(|(n, operation)| operation.write(app, &request.context).map_err(|error| in_operation(n, &error)));
    let writes = writes.collect::<Result<Vec<_>>>()?;
    if writes.is_empty() {
        return Err(Error::bad_request("operations: the list is empty"));
    }
    for (n, write) in writes.iter().enumerate() {
        match documents::check_patch(&app.service, &request.context, write).await {
            Err(error) if error.code() == ErrorCode::BadRequest => return Err(in_operation(n, &error)),
            checked => checked?,
        }
    }

    // Whether each write changes its document if that is missing, and if it exists.
    let changes: Vec<[bool; 2]> = writes
        .iter()
        .map(|write| match write.action {
            Action::Check { .. } => [false, false],
            Action::Delete { .. } => [false, true],
            _ => [true, true],
        })
        .collect();

    let is_one = writes.len() == 1;
    let written =
        documents::write_batch(&app.service, &request.context, writes).await.map_err(|error| match error.code() {
            ErrorCode::Conflict | ErrorCode::ValidationFailed | ErrorCode::NotFound | ErrorCode::TooLarge
                if is_one && error.operation().is_none() =>
            {
                error.with_operation(0)
            }
            _ => error,
        })?;
    let results: Vec<_> = written.results.iter().map(|result| json!({ "id": result.id, "rev": result.rev })).collect();
    let response = Response::json(&json!({ "rev": written.rev, "results": results }))?;
    let changed = changes.iter().zip(&written.results).filter(|(changes, result)| changes[usize::from(result.existed)]);
    Ok(response.written(&written, changed.count()))
}

fn in_operation(n: usize, error: &Error) -> Error {
    Error::new(error.code(), format!("operation {n}: {}", error.message())).with_operation(n as u64)
}

fn unknown_database(app: &App, context: &Context, operations: &[BatchOperation]) -> Option<DatabaseName> {
    let runs = operations.chunk_by(|a, b| a.db == b.db);
    runs.filter_map(|run| DatabaseName::parse(&run[0].db).ok()).find(|db| app.service.needs_barrier(context, db))
}

impl BatchOperation {
    fn write(self, app: &App, context: &Context) -> Result<Write> {
        let (db, col) = (DatabaseName::parse(&self.db)?, CollectionName::parse(&self.col)?);
        access::check_write(&context.principal, &db, &col)?;
        let model = app.service.local_model(context, &db).unwrap_or(ValueModel::Json);
        let max_bytes = app.service.config.max_body_bytes;
        let condition = match (self.if_rev, self.if_absent) {
            (Some(_), Some(true)) => return Err(Error::bad_request("give if_rev or if_absent, not both")),
            (Some(rev), _) => Some(Condition::Rev(rev)),
            (None, Some(true)) => Some(Condition::Absent),
            (None, _) => None,
        };
        let text =
            || self.id.as_deref().ok_or_else(|| Error::bad_request(format!("{} needs the id of a document", self.op)));
        let id = || DocumentId::of_text(text()?, model);
        let json = || {
            let raw = self.doc.as_ref().ok_or_else(|| Error::bad_request(format!("{} needs a doc", self.op)))?;
            Ok::<_, Error>(Bytes::copy_from_slice(raw.get().as_bytes()))
        };
        let document = || Document::parse(&json()?, max_bytes, model)?.check_replacement();
        let action = match self.op.as_str() {
            "save" => {
                let document = document()?;
                Action::Save(match &self.id {
                    Some(id) => document.with_client_id(id)?,
                    None => document.with_own_id(app.service.id_generator())?,
                })
            }
            "replace" => Action::Save(document()?.with_client_id(text()?)?),
            "patch" => {
                let id = id()?;
                Action::Update { patch: MergePatch::parse(&json()?, &id, model)?, id }
            }
            "delete" => Action::Delete { id: id()? },
            "check" if condition.is_none() => {
                return Err(Error::bad_request("check needs if_rev or if_absent"));
            }
            "check" => Action::Check { id: id()? },
            other => return Err(not_one_of("op", other, "save, replace, patch, delete, check")),
        };
        if matches!(action, Action::Delete { .. } | Action::Check { .. }) && self.doc.is_some() {
            return Err(Error::bad_request(format!("{} takes no doc", self.op)));
        }
        Ok(Write { db, col, action, condition })
    }
}
