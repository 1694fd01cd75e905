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
use crate::service::admin::history;
use crate::service::backups;

pub(super) const ROUTES: &[Route] = &[
    route!(GET "/api/history", Access::Role(READ), Read, ["db?"], report),
    route!(PUT "/api/history/retention", Access::Role(CHANGE_SCHEMA), Write, ["db", "col"], set_retention, BodyKind::strict::<NewRetention>()),
    route!(POST "/api/history/purge", Access::Role(ADMINISTER), Write, ["db?", "col?", "all?"], purge),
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
    let index = history::set_retention(&app.service, &request.context, (&db, &col), retention).await?;
    Ok(Response::json(&retention)?.index(index))
}

async fn purge(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (service, query) = (&app.service, &request.query);
    let col = query.get("col").map(CollectionName::parse).transpose()?;
    let scope = match (query.get("db"), query.flag("all")?) {
        (Some(db), false) => Some((DatabaseName::parse(db)?, col)),
        (None, true) if col.is_none() => None,
        _ => return Err(Error::bad_request("give either db, optionally with col, or all=true")),
    };
    let (mut purged, index) = history::purge(service, &request.context, scope).await?;
    let local = backups::list(service, &request.context).ok();
    let files = local.map(|local| local.files.into_iter().chain(local.in_progress).map(|(name, _)| name).collect());
    purged.copies.extend(history::backup_copies(&service.cluster.name(), files));
    let mut listings = peers::list_all(service, request, true)?;
    while let Some((member, listed)) = listings.next().await {
        let files =
            listed.ok().map(|all| all.iter().filter_map(|one| one["file"].as_str().map(str::to_owned)).collect());
        purged.copies.extend(history::backup_copies(&member.id, files));
    }
    Ok(Response::json(&purged)?.index(index))
}
