//! Shows and changes the backup schedule.

use std::sync::Arc;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use jettra_client::wire::{BackupSchedule, Status};
use serde::Deserialize;

use super::peers;
use crate::error::Result;
use crate::http::app::App;
use crate::http::request::Request;
use crate::http::response::Response;
use crate::service::backups;

pub(super) async fn get(app: &Arc<App>, request: Request) -> Result<Response> {
    let index = backups::prepare_schedule_read(&app.service, &request.context).await?;
    Ok(Response::json(&current(app, &request).await?)?.index(index))
}

/// The schedule, whose `last` is the newest scheduled backup that a reachable node has now.
async fn current(app: &Arc<App>, request: &Request) -> Result<BackupSchedule> {
    let (schedule, made) = app.service.cluster.backup_schedule().await?;
    let mut newest = made.iter().position(|one| one.has_size(app.service.cluster.backups.size(&one.backup.file)));
    let mut members = peers::other_members(&app.service)?;
    members.retain(|member| member.status != Status::Inactive);
    let mut listings: FuturesUnordered<_> =
        members.iter().map(|member| peers::list(&app.service, request, member, true)).collect();
    while newest.unwrap_or(made.len()) > 0
        && let Some(files) = listings.next().await
    {
        let files = files.unwrap_or_default();
        let size = |name: &str| files.iter().find(|file| file["file"] == name).and_then(|file| file["bytes"].as_u64());
        let there = made.iter().position(|one| one.has_size(size(&one.backup.file)));
        newest = newest.into_iter().chain(there).min();
    }
    Ok(BackupSchedule { last: newest.map(|newest| made[newest].backup.clone()), ..schedule })
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NewSchedule {
    every: Option<String>,
    keep: Option<u64>,
    to: Option<String>,
}

pub(super) async fn set(app: &Arc<App>, request: Request) -> Result<Response> {
    let NewSchedule { every, keep, to } = request.json()?;
    backups::set_schedule(&app.service, &request.context, every.as_deref(), keep, to).await?;
    Response::json(&current(app, &request).await?)
}
