//! One node's part of a report. [`Request`] and [`Response`] are the format of the `activity` RPC.

use std::collections::HashSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::{join, join_all};
use jettra_client::wire::{BackgroundJob, ContendedQuery, RunningOperation, SlowQuery, WriteUsage};
use serde::{Deserialize, Serialize};

use super::tracker::Tracker;
use crate::document::DatabaseName;
use crate::error::Result;
use crate::limits;
use crate::service::context::{Context, Namespace};
use crate::service::relay::call_member;
use crate::service::sessions::{SessionSet, SessionUse};
use crate::service::shared::Service;
use crate::state::{Index, MemberDoc, State};
use crate::sys::scheduler::{JobStatus, Scheduler};

/// How long a report waits for a nearby member.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(2);

/// Without `db`, a request covers all databases. The calling node checks access.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(tag = "call", rename_all = "snake_case")]
pub enum Request {
    Operations {
        db: Option<String>,
    },
    SlowQueries {
        db: Option<String>,
    },
    Contention {
        db: Option<String>,
    },
    /// Includes the `_id` index of the collection `primary`.
    IndexUsage {
        db: Option<String>,
        primary: Option<String>,
    },
    ResetIndexUsage {
        index: u64,
    },
    /// The sessions of these users, or of all.
    Sessions {
        users: Option<HashSet<String>>,
    },
    Jobs,
    KillSessions(SessionSet),
    Kill {
        number: u64,
        user: String,
        is_admin: bool,
    },
}

/// Only the field that was requested is filled.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Response {
    pub(super) operations: Vec<RunningOperation>,
    pub(super) slow_queries: Vec<SlowQuery>,
    pub(super) contention: Vec<ContendedQuery>,
    /// Filled together with `contention`.
    pub(super) writers: Vec<WriteUsage>,
    /// For each index id: the uses, and the time at which counting began.
    pub(super) index_usage: Vec<(u64, (u64, u64))>,
    pub(super) jobs: Vec<BackgroundJob>,
    pub(super) sessions: Vec<SessionUse>,
    pub(super) kill: KillResult,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum KillResult {
    #[default]
    NotRunning,
    Killing,
    OtherUser {
        db: String,
    },
}

/// Serves a request on this node. It needs neither a leader nor a query thread.
pub async fn respond(service: &Service, request: Request) -> Result<Response> {
    let (tracker, state, node) = (service.activity.clone(), service.cluster.state()?, service.cluster.name());
    let scheduler = service.cluster.local.scheduler.clone();
    let owner = service.session_owner.get().and_then(Weak::upgrade);
    let for_owner = request.clone();
    let mut response = service.blocking(move || Ok(response(&tracker, &scheduler, &state, &node, request))).await?;

    match (for_owner, owner) {
        // A rollback waits for the running statement, so that is killed first.
        (Request::KillSessions(sessions), Some(owner)) => owner.release(&sessions).await,
        (Request::Sessions { users }, Some(owner)) => response.sessions = owner.recent(users.as_ref()),
        (Request::Contention { db }, _) => {
            response.writers = service.cluster.routing.admission.usage();
            response.writers.retain(|usage| db.as_ref().is_none_or(|db| *db == usage.database));
        }
        _ => {}
    }
    Ok(response)
}

fn response(tracker: &Tracker, scheduler: &Scheduler, state: &State, node: &str, request: Request) -> Response {
    let is_in = |db: &Option<String>, name: &str| db.as_ref().is_none_or(|db| db == name);
    let mut response = Response::default();
    match request {
        Request::Operations { db } => {
            let running = tracker.running().into_iter().filter(|operation| is_in(&db, operation.database.as_str()));
            response.operations =
                running.take(limits::LISTED_OPERATIONS).map(|operation| operation.report(node)).collect();
        }
        Request::SlowQueries { db } => {
            for mut entry in
                tracker.slow_log.entries().into_iter().filter(|entry| is_in(&db, &entry.totals.query.database))
            {
                entry.totals.suggested_indexes = entry.suggestions(state);
                response.slow_queries.push(entry.totals);
            }
        }
        Request::Contention { db } => {
            response.contention = tracker.contention.entries();
            response.contention.retain(|entry| is_in(&db, &entry.query.database));
        }
        Request::IndexUsage { db, primary } => {
            let ids = indexes(state, db.as_deref()).into_iter().map(|(_, index)| index.id.0);
            let primary = db.as_deref().zip(primary.as_deref()).and_then(|(db, col)| state.primary_index(db, col));
            response.index_usage = ids.chain(primary).map(|id| (id, tracker.indexes.get(id))).collect();
        }
        Request::ResetIndexUsage { index } => tracker.indexes.reset(index),
        Request::Sessions { .. } => {}
        Request::Jobs => {
            let jobs = scheduler.jobs().into_iter().take(limits::LISTED_OPERATIONS);
            response.jobs = jobs.map(|status| job_report(node, status)).collect();
        }
        Request::KillSessions(sessions) => {
            for operation in tracker.running() {
                if sessions.contains(&operation.user, operation.session) {
                    operation.switch.kill();
                }
            }
        }
        Request::Kill { number, user, is_admin } => match tracker.find(number) {
            Some(operation) if is_admin || operation.user == user => {
                operation.switch.kill();
                response.kill = KillResult::Killing;
            }
            Some(operation) => response.kill = KillResult::OtherUser { db: operation.database.to_string() },
            None => {}
        },
    }
    response
}

fn job_report(node: &str, status: JobStatus) -> BackgroundJob {
    let mut job = BackgroundJob::default();
    job.node = node.to_owned();
    job.kind = status.kind.name().to_owned();
    job.subject = status.subject;
    job.done = status.done;
    job.total = status.total.map(|total| total.max(status.done));
    job.unit = status.kind.unit().to_owned();
    job.elapsed_ms = status.started.elapsed().as_millis() as u64;
    job.worked_ms = status.worked.as_millis() as u64;
    job
}

/// The indexes of one database or of all, without those whose build has failed.
pub(super) fn indexes(state: &State, only: Option<&str>) -> Vec<(Namespace, Arc<Index>)> {
    let databases = state.list_databases().into_iter().filter(|db| only.is_none_or(|only| only == db.name));
    let mut found = Vec::new();
    for db in databases.filter_map(|db| DatabaseName::parse(&db.name).ok()) {
        for col in state.list_collections(&db) {
            let indexes = state.indexes(&db, &col).into_iter().filter(|(index, _)| index.is_maintained());
            found.extend(indexes.map(|(index, _)| ((db.clone(), col.clone()), index)));
        }
    }
    found
}

/// Sends a request to the named node. A node that is not a member runs nothing.
pub(super) async fn call_one(service: &Service, context: &Context, node: &str, request: Request) -> Result<Response> {
    if node == service.cluster.name() {
        return respond(service, request).await;
    }
    match service.cluster.state()?.members().iter().find(|member| member.id == node) {
        Some(member) => call(service, member, &request, context.call.left()).await,
        None => Ok(Response::default()),
    }
}

/// Sends a request to all members. Returns their responses, and the names of those without one.
pub(super) async fn call_all(
    service: &Service,
    context: &Context,
    request: Request,
) -> Result<(Vec<Response>, Vec<String>)> {
    let (own_id, mut others) = (service.cluster.consensus()?.id(), service.cluster.state()?.members());
    others.retain(|member| member.raft_id != own_id);
    let calls = join_all(others.iter().map(|member| {
        let timeout = service.cluster.peers.round_trips.timeout(member.raft_id, MEMBER_TIMEOUT);
        call(service, member, &request, timeout.min(context.call.left() / 2))
    }));
    let (own, results) = join(respond(service, request.clone()), calls).await;
    let (mut responses, mut missing) = (vec![own?], Vec::new());
    for (member, result) in others.into_iter().zip(results) {
        match result {
            Ok(response) => responses.push(response),
            Err(_) => missing.push(member.id),
        }
    }
    missing.sort_unstable();
    Ok((responses, missing))
}

async fn call(service: &Service, member: &MemberDoc, request: &Request, timeout: Duration) -> Result<Response> {
    call_member(service, member, ("/raft/rpc/activity", request), timeout, false).await
}
