//! The backup schedule: shown and changed.

use std::sync::Arc;

use axum::http::Method;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use jettra_client::wire::{BackupSchedule, Status};
use serde::Deserialize;
use serde_json::{Map, Value};

use super::{ASKED, others};
use crate::backup::bucket::Bucket;
use crate::document::names::shown;
use crate::error::{Error, Result};
use crate::http::answer::Answer;
use crate::http::request::{Query, Request};
use crate::http::{App, relay};
use crate::state::{BACKUP_TO, MemberDoc};

/// The default number of backups to keep.
const KEEP: u64 = 28;

pub(super) async fn get(app: &Arc<App>, request: Request) -> Result<Answer> {
    let index = request.ready_to_read(app).await?;
    Ok(Answer::json(&current(app, &request).await?)?.index(index))
}

/// The schedule, whose `last` is the newest scheduled backup that a reachable node has now.
async fn current(app: &Arc<App>, request: &Request) -> Result<BackupSchedule> {
    let (schedule, made) = app.cluster.backup_schedule().await?;
    let mut newest = made.iter().position(|one| one.has_size(app.cluster.backups.size(&one.backup.file)));
    let mut members = others(app)?;
    members.retain(|member| member.status != Status::Inactive);
    let mut listings: FuturesUnordered<_> = members.iter().map(|member| files_of(app, request, member)).collect();
    while newest.unwrap_or(made.len()) > 0
        && let Some(files) = listings.next().await
    {
        let size = |name: &str| files.iter().find(|file| file["file"] == name).and_then(|file| file["bytes"].as_u64());
        let there = made.iter().position(|one| one.has_size(size(&one.backup.file)));
        newest = newest.into_iter().chain(there).min();
    }
    Ok(BackupSchedule { last: newest.map(|newest| made[newest].backup.clone()), ..schedule })
}

/// The names and sizes of another member's backups; none if it does not respond.
async fn files_of(app: &App, request: &Request, member: &MemberDoc) -> Vec<Value> {
    let mut listing = request.beside(Method::GET, "/api/backups", ASKED);
    listing.query = Query::of([("detail".to_owned(), "true".to_owned())]);
    let Ok(answer) = relay::here(app, member, &listing).await else { return Vec::new() };
    answer.whole().and_then(|body| serde_json::from_slice(body).ok()).unwrap_or_default()
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewSchedule {
    every: Option<String>,
    keep: Option<u64>,
    to: Option<String>,
}

pub(super) async fn set(app: &Arc<App>, request: Request) -> Result<Answer> {
    let NewSchedule { every, keep, to } = request.json()?;
    if keep == Some(0) {
        return Err(Error::bad_request("keep: the newest one always stays: 1 or more"));
    }
    let to = to.filter(|to| to != "dir").unwrap_or_default();
    if !to.is_empty() {
        let refused = |why: String| {
            Error::bad_request(format!(
                "to: {}: {why}; \"dir\": they stay in the BackupDir of the node that makes them",
                shown(&to)
            ))
        };
        // Better now than when the first one is due.
        let bucket = Bucket::open(&to).map_err(refused)?;
        let asked = tokio::time::timeout(request.call.left(), bucket.look()).await;
        let silent = "the bucket does not answer; outside of its cloud each node needs AWS_ACCESS_KEY_ID and the like in its environment";
        asked.map_err(|_| refused(silent.to_owned()))?.map_err(refused)?;
    }
    let every_ms = match every.as_deref() {
        None | Some("never") => 0,
        Some(text) => {
            let every = humantime::parse_duration(text).ok().map(|every| every.as_millis());
            every.and_then(|ms| u64::try_from(ms).ok()).filter(|ms| *ms > 0).ok_or_else(|| {
                Error::bad_request(format!("every: {} is not a duration like \"6h\", \"30m\" or \"1d\"", shown(text)))
            })?
        }
    };
    let mut changes = Map::new();
    changes.insert("backupEveryMs".to_owned(), every_ms.into());
    changes.insert("backupKeep".to_owned(), keep.unwrap_or(KEEP).into());
    changes.insert(BACKUP_TO.to_owned(), to.into());
    crate::http::cluster::set(app, &request, changes).await?;
    Answer::json(&current(app, &request).await?)
}
