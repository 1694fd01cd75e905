//! Shows and changes the backup schedule.

use std::sync::Arc;

use futures_util::StreamExt as _;
use jettra_client::wire::{BackupReport, BackupSchedule, BackupStatus};

use super::peers;
use crate::error::Result;
use crate::http::app::App;
use crate::http::request::Request;
use crate::http::response::Response;
use crate::service::backups::schedule;

pub(super) async fn get(app: &Arc<App>, request: &Request) -> Result<Response> {
    let index = schedule::prepare_read(&app.service, &request.context).await?;
    let cluster = &app.service.cluster;
    let mut bucket_warnings = cluster.backups.observed.lock().bucket_warnings.clone();
    if cluster.state()?.settings().backup_to.is_empty() {
        bucket_warnings.clear();
    }
    Ok(Response::json(&current(app, request, &bucket_warnings).await?)?.index(index))
}

/// The schedule, whose `last` is the newest scheduled backup that a reachable node or the bucket has now.
async fn current(app: &Arc<App>, request: &Request, bucket_warnings: &[String]) -> Result<BackupReport> {
    let (schedule, made) = app.service.cluster.backup_schedule().await?;
    let (directory, settings) = (&app.service.cluster.backups, app.service.cluster.state()?.settings());
    let observed = directory.observed.lock().clone();
    let sizes = |name: &str| [directory.size(name), observed.copy_size(name)];
    let mut newest = made.iter().position(|one| sizes(&one.backup.file).into_iter().any(|size| one.has_size(size)));
    let mut listings = peers::list_all(&app.service, request, true)?;
    while newest.unwrap_or(made.len()) > 0
        && let Some((_, files)) = listings.next().await
    {
        let files = files.unwrap_or_default();
        let size = |name: &str| files.iter().find(|file| file["file"] == name).and_then(|file| file["bytes"].as_u64());
        let there = made.iter().position(|one| one.has_size(size(&one.backup.file)));
        newest = newest.into_iter().chain(there).min();
    }
    let last = newest.map(|newest| made[newest].backup.clone());
    let mut status = BackupStatus::from(BackupSchedule { last, ..schedule });
    status.continuous = settings.is_backup_continuous();
    status.remove_uploaded = settings.backup_remove_uploaded == 1;
    status.copies = observed.copies.unwrap_or_default().into_keys().collect();
    (status.archived_rev, status.archived_time) = observed.archived.map(|head| (head.rev, head.time)).unzip();

    let mut report = BackupReport::from(status);
    report.warnings = app.service.cluster.backup_warnings().await?;
    report.warnings.extend(bucket_warnings.iter().map(|warning| format!("{}{warning}", BackupReport::BUCKET_PREFIX)));
    Ok(report)
}

pub(super) async fn set(app: &Arc<App>, request: &Request) -> Result<Response> {
    let changed = schedule::replace(&app.service, &request.context, request.json()?).await?;
    Ok(Response::json(&current(app, request, &changed.bucket_warnings).await?)?.effect(&changed.effect))
}

pub(super) async fn alter(app: &Arc<App>, request: &Request) -> Result<Response> {
    let changed = schedule::alter(&app.service, &request.context, request.json()?).await?;
    Ok(Response::json(&current(app, request, &changed.bucket_warnings).await?)?.effect(&changed.effect))
}
