//! The size, retention and erasure of history.

use std::sync::Arc;

use futures_util::StreamExt as _;
use jettra_client::wire::Retention;
use serde::Deserialize;

use super::backups::peers;
use crate::document::{CollectionName, DatabaseName};
use crate::error::{Error, Result};
use crate::http::app::App;
use crate::http::body_fields::BodyKind;
use crate::http::request::Request;
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::service::access::{ADMINISTER, CHANGE_SCHEMA, READ};
use crate::service::admin::cleanup::{self, MemberBackups};
use crate::service::admin::history;
use crate::service::backups;

pub(super) const ROUTES: &[Route] = &[
    route!(GET "/api/history", Access::Role(READ), Read, ["db?"], report),
    route!(PUT "/api/history/retention", Access::Role(CHANGE_SCHEMA), Write, ["db", "col"], set_retention, BodyKind::strict::<NewRetention>()),
    route!(POST "/api/history/purge", Access::Role(ADMINISTER), Write, ["db?", "col?", "all?", "clean?"], purge),
    route!(GET "/api/history/cleanup", Access::Role(ADMINISTER), Read, ["rev?"], cleanup_status),
];

async fn report(app: &Arc<App>, request: &Request) -> Result<Response> {
    let db = request.query.get("db").map(DatabaseName::parse).transpose()?;
    let (report, index) = history::report(&app.service, &request.context, db.as_ref()).await?;
    Ok(Response::json(&report)?.index(index))
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct NewRetention {
    max_versions: Option<u32>,
    max_age_ms: Option<u64>,
}

async fn set_retention(app: &Arc<App>, request: &Request) -> Result<Response> {
    let db = DatabaseName::parse(request.query.required("db")?)?;
    let col = CollectionName::parse(request.query.required("col")?)?;
    let NewRetention { max_versions, max_age_ms } = request.json()?;
    let retention = Retention { max_versions, max_age_ms };
    let applied = history::set_retention(&app.service, &request.context, (&db, &col), retention).await?;
    Ok(Response::json(&retention)?.applied(&applied))
}

async fn purge(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (service, query) = (&app.service, &request.query);
    let col = query.get("col").map(CollectionName::parse).transpose()?;
    let scope = match (query.get("db"), query.flag("all")?) {
        (Some(db), false) => Some((DatabaseName::parse(db)?, col)),
        (None, true) if col.is_none() => None,
        _ => return Err(Error::bad_request("give either db, optionally with col, or all=true")),
    };
    let (mut purged, applied) = history::purge(service, &request.context, scope, query.flag("clean")?).await?;
    for (node, files) in list_backups(app, request).await? {
        purged.copies.extend(history::backup_copies(&node, files));
    }
    Ok(Response::json(&purged)?.applied(&applied))
}

async fn cleanup_status(app: &Arc<App>, request: &Request) -> Result<Response> {
    let rev = request.query.parsed("rev", "a revision")?;
    let (status, index) = cleanup::status(&app.service, &request.context, rev, list_backups(app, request)).await?;
    Ok(Response::json(&status)?.index(index))
}

/// The backup files of all members, including those that are being written.
async fn list_backups(app: &Arc<App>, request: &Request) -> Result<Vec<MemberBackups>> {
    let service = &app.service;
    let local = backups::list(service, &request.context).ok();
    let files = local.map(|local| local.files.into_iter().chain(local.in_progress).map(|(name, _)| name).collect());
    let mut all = vec![(service.cluster.name(), files)];

    let mut listings = peers::list_all(service, request, true)?;
    while let Some((member, listed)) = listings.next().await {
        let files =
            listed.ok().map(|all| all.iter().filter_map(|one| one["file"].as_str().map(str::to_owned)).collect());
        all.push((member.id, files));
    }
    Ok(all)
}
