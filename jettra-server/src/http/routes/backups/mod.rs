//! Creates, lists, downloads, verifies, deletes and restores backups, and restores from the recovery window.

pub(super) mod peers;
mod range;
mod schedule;

use std::sync::Arc;

use futures_util::StreamExt as _;
use jettra_client::wire::{BackupPolicy, BackupScheduleChange, Effect, Undo};
use serde_json::{Value, json};

use self::peers::Location;
use self::range::ByteRange;
use crate::backup::shelf::by_time;
use crate::document::DatabaseName;
use crate::error::{Error, Result};
use crate::http::app::App;
use crate::http::body_fields::BodyKind;
use crate::http::request::Request;
use crate::http::request_bodies::{RestoreRequest, UndoRequest};
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::http::upload::Upload;
use crate::service::access::{ADMINISTER, BACKUP, CHANGE_SCHEMA, LIST_BACKUPS, RESTORE};
use crate::service::restore::undo::Undone;
use crate::service::restore::{ArchiveChoice, RestoreOptions, Restored};
use crate::service::{self, backups};
use crate::sys::age_key::Identities;

pub(super) const ROUTES: &[Route] = &[
    route!(POST "/api/backup", Access::Role(BACKUP), Plain, ["db?"], create),
    route!(GET "/api/backups", Access::Role(LIST_BACKUPS), Plain, ["detail?", "here?"], list),
    route!(GET "/api/backup/download", Access::Role(BACKUP), Plain, ["file", "here?"], download),
    route!(POST "/api/backup/verify", Access::Role(LIST_BACKUPS), Plain, ["file", "here?"], verify),
    route!(DELETE "/api/backup", Access::Role(ADMINISTER), Plain, ["file", "here?"], delete),
    route!(GET "/api/backup/schedule", Access::Role(LIST_BACKUPS), Read, [], schedule::get),
    route!(PUT "/api/backup/schedule", Access::Role(ADMINISTER), Write, [], schedule::set, BodyKind::strict::<BackupPolicy>()),
    route!(PATCH "/api/backup/schedule", Access::Role(ADMINISTER), Write, [], schedule::alter, BodyKind::strict::<BackupScheduleChange>()),
    route!(POST "/api/restore", Access::Role(RESTORE), Write, ["here?"], restore, BodyKind::strict::<RestoreRequest>()),
    route!(POST "/api/undo" of "db", Access::Role(CHANGE_SCHEMA), Write, [], undo, BodyKind::strict::<UndoRequest>()),
    route!(GET "/api/restore", Access::Role(CHANGE_SCHEMA), Plain, [], restoring),
    route!(POST "/api/restore/upload", Access::Role(RESTORE), Upload, ["db", "from?", "col?", "as?", "at?", "ttl?", "skip?"], upload, BodyKind::Data),
];

async fn create(app: &Arc<App>, request: &Request) -> Result<Response> {
    request.reject_idempotency_key()?;
    let db = request.query.get("db").map(DatabaseName::parse).transpose()?;
    Response::json(&backups::create(&app.service, &request.context, db).await?)
}

async fn list(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (detail, node) = (request.query.flag("detail")?, app.service.cluster.name());
    let local = backups::list(&app.service, &request.context)?;
    let describe =
        |(name, bytes)| if detail { json!({ "file": name, "bytes": bytes, "node": node }) } else { json!(name) };
    let mut all: Vec<Value> = local.files.into_iter().map(describe).collect();
    if detail && let Some((name, records)) = local.in_progress {
        all.push(json!({ "file": name, "node": node, "records": records, "state": "being written" }));
    }
    if !request.query.flag("here")? {
        let mut listings = peers::list_all(&app.service, request, detail)?;
        while let Some((_, files)) = listings.next().await {
            // The backups of an unreachable member could not be used now.
            all.extend(files.unwrap_or_default());
        }
        let name = |backup: &Value| backup.as_str().or_else(|| backup["file"].as_str()).unwrap_or_default().to_owned();
        all.sort_by_cached_key(|backup| by_time(&name(backup)));
        // Nodes may share a directory.
        all.dedup_by(|a, b| name(a) == name(b) && a["bytes"] == b["bytes"]);
    }
    Response::json(&all)
}

async fn download(app: &Arc<App>, request: &Request) -> Result<Response> {
    let name = request.query.required("file")?.to_owned();
    let backup = match peers::locate_or_fetch(&app.service, request, &name).await? {
        Location::Local(backup) => backup,
        Location::Remote(member) => {
            return peers::download(&app.service, *member, request.without_upload(), name).await;
        }
    };
    let length = backup.size()?;
    let Some(range) = ByteRange::of(request.header("range")?, length) else { return ByteRange::missing(length) };
    let output = backup.read(&app.service, &request.context, range.from..range.end).await?;
    Ok(range.head(Response::output(output), length, &name))
}

async fn verify(app: &Arc<App>, request: &Request) -> Result<Response> {
    match peers::locate_or_fetch(&app.service, request, request.query.required("file")?).await? {
        Location::Local(backup) => {
            let identities = private_keys(request, None)?;
            let (manifest, warning) = backup.verify(&app.service, identities).await?;

            let mut body = json!({ "status": "verified", "documents": manifest.documents, "rev": manifest.rev });
            if let Some(warning) = warning {
                body["warning"] = warning.into();
            }
            Response::json(&body)
        }
        Location::Remote(member) => peers::forward(&app.service, &member, request).await,
    }
}

async fn delete(app: &Arc<App>, request: &Request) -> Result<Response> {
    match peers::locate(&app.service, request, request.query.required("file")?).await? {
        Location::Local(backup) => {
            backup.delete(&app.service, &request.context).await.and_then(|()| Response::status_only("deleted"))
        }
        Location::Remote(member) => peers::forward(&app.service, &member, request).await,
    }
}

async fn restore(app: &Arc<App>, request: &Request) -> Result<Response> {
    let RestoreRequest { file, archive, cluster, timeline, identities, db, from, col, name, at, ttl, skip } =
        request.json()?;
    let at = at.map(|at| at.as_str().map_or_else(|| at.to_string(), str::to_owned));
    let collection = (col.as_deref(), name.as_deref());
    let options = RestoreOptions::parse(DatabaseName::parse(&db)?, from, collection, at.as_deref(), ttl)?;
    let mut options = options.skipping(skip.unwrap_or_default())?.limited_to(&request.context.principal)?;
    options.identities = private_keys(request, identities.as_deref())?;
    if let Some(rev) = backups::restored_at(&app.service, &request.context).await? {
        return restored_earlier(rev);
    }

    let file = match (file, archive_choice(archive, cluster, timeline)?) {
        (Some(file), None) => file,
        (None, Some(choice)) => {
            return restored(None, backups::restore_archive(&app.service, &request.context, choice, options).await?);
        }
        _ => return Err(Error::bad_request("the body needs either the field `file` or the field `archive`")),
    };
    match peers::locate_or_fetch(&app.service, request, &file).await? {
        Location::Local(backup) => restored(None, backup.restore(&app.service, &request.context, options).await?),
        Location::Remote(member) => peers::forward(&app.service, &member, request).await,
    }
}

fn archive_choice(
    archive: Option<Value>,
    cluster: Option<String>,
    timeline: Option<String>,
) -> Result<Option<ArchiveChoice>> {
    let folder = match archive {
        Some(Value::Bool(true)) => None,
        Some(Value::String(folder)) => Some(folder),
        None | Some(Value::Bool(false)) if cluster.is_none() && timeline.is_none() => return Ok(None),
        None => return Err(Error::bad_request("cluster and timeline apply only to an archive")),
        _ => return Err(Error::bad_request("archive: expected true, \"s3://bucket/folder\" or a directory")),
    };
    let timeline = timeline.map(|text| text.parse().map_err(|why| Error::bad_request(format!("timeline: {why}"))));
    Ok(Some(ArchiveChoice { folder, cluster, timeline: timeline.transpose()? }))
}

/// The keys in the header and in a field of the body. They are never a parameter, because URLs are logged.
fn private_keys(request: &Request, field: Option<&str>) -> Result<Identities> {
    let mut identities = Identities::default();
    for text in request.header("x-jettra-identities")?.into_iter().chain(field) {
        identities.add(text).map_err(|why| Error::bad_request(format!("identities: {why}")))?;
    }
    Ok(identities)
}

async fn undo(app: &Arc<App>, request: &Request) -> Result<Response> {
    let UndoRequest { db, col, at, name, into, ttl, skip } = request.json()?;
    let mut undo = Undo::database(&db, at, &name);
    undo.col = col;
    undo.into = into;
    undo.ttl = ttl;

    match service::restore::undo::undo(&app.service, &request.context, undo, skip.unwrap_or_default()).await? {
        Undone::Now(result) => restored(None, result),
        Undone::Earlier(rev) => restored_earlier(rev),
    }
}

async fn upload(app: &Arc<App>, request: &Request) -> Result<Response> {
    request.reject_idempotency_key()?;
    let query = &request.query;
    let (from, collection) = (query.get("from").map(str::to_owned), (query.get("col"), query.get("as")));
    let ttl = query.parsed("ttl", "true or false")?;
    let options = RestoreOptions::parse(query.database()?, from, collection, query.get("at"), ttl)?;
    let mut options =
        options.skipping(query.get("skip").unwrap_or_default().split_terminator(',').map(str::to_owned).collect())?;
    options.identities = private_keys(request, None)?;
    let (compression, file) =
        (request.header("content-encoding")?.unwrap_or_default().to_owned(), Upload::of(request)?);
    let (name, result) = backups::restore_upload(&app.service, &request.context, options, compression, file).await?;
    restored(Some(name), result)
}

fn restored(file: Option<String>, restored: Restored) -> Result<Response> {
    let mut body = json!({ "status": "restored" });
    if let Some(file) = file {
        body["file"] = file.into();
    }
    body["documents"] = restored.documents.into();
    body["versions"] = "left out".into();
    if !restored.ttl_left_out.is_empty() {
        body["ttlLeftOut"] = restored.ttl_left_out.into();
    }
    if !restored.warnings.is_empty() {
        body["warning"] = restored.warnings.join("; ").into();
    }
    if !restored.users_without_access.is_empty() {
        body["usersWithoutAccess"] = restored.users_without_access.into();
    }
    if restored.failed > 0 {
        body["failed"] = restored.failed.into();
        body["errors"] = restored.errors.into();
    }
    Ok(Response::json(&body)?.effect(&Effect::whole(restored.rev)))
}

/// The response to a retry, for which only the revision is stored.
fn restored_earlier(rev: u64) -> Result<Response> {
    Ok(Response::status_only("restored")?.effect(&Effect::whole(rev)))
}

async fn restoring(app: &Arc<App>, request: &Request) -> Result<Response> {
    let counts = backups::restores_in_progress(&app.service, &request.context)?;
    Response::json(&counts.into_iter().map(|documents| json!({ "documents": documents })).collect::<Vec<_>>())
}
