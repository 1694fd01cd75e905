//! The activity of the whole cluster, as far as the caller may see it. Without `db`, a report covers all readable databases.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};

use jettra_client::wire::{
    ContentionList, IndexUsage, IndexUsageList, JobList, OperationList, SlowQueryList, WriteUsage,
};

use super::node::{self, KillResult, Request};
use super::{contention_log, slow_log};
use crate::document::index::PRIMARY;
use crate::document::names::quote_truncated;
use crate::document::{CollectionName, DatabaseName};
use crate::error::{Error, Result};
use crate::query::Budget;
use crate::service::access::{self, KILL_OPERATIONS, MONITOR};
use crate::service::context::Context;
use crate::service::sessions::{SessionSet, SessionUse};
use crate::service::shared::Service;

fn checked(context: &Context, db: Option<&DatabaseName>) -> Result<Option<String>> {
    db.map(|db| access::check_inspect(&context.principal, db).map(|()| db.to_string())).transpose()
}

fn is_visible(context: &Context, db: &str) -> bool {
    DatabaseName::parse(db).is_ok_and(|db| access::check_inspect(&context.principal, &db).is_ok())
}

pub async fn operations(service: &Service, context: &Context, db: Option<&DatabaseName>) -> Result<OperationList> {
    let (responses, missing) =
        node::call_all(service, context, Request::Operations { db: checked(context, db)? }).await?;
    let (mut list, principal) = (OperationList::default(), &context.principal);
    list.missing_nodes = missing;
    list.operations = responses.into_iter().flat_map(|response| response.operations).collect();
    list.operations.retain(|operation| is_visible(context, &operation.query.database));
    list.operations.sort_by_key(|operation| Reverse(operation.elapsed_ms));
    for operation in &mut list.operations {
        operation.may_kill = principal.has(KILL_OPERATIONS) || operation.user.as_ref() == Some(&principal.name);
        if !operation.may_kill && !principal.has(MONITOR) {
            (operation.user, operation.client) = (None, None);
        }
    }
    Ok(list)
}

/// Tells an operation to stop, and returns whether it was running. One that the caller cannot see counts as not running.
///
/// # Errors
/// `forbidden` for another user's operation, unless the caller may kill those;
/// `unavailable` if its node does not respond.
pub async fn kill(service: &Service, context: &Context, id: &str) -> Result<bool> {
    let Some((node, Ok(number))) = id.rsplit_once(':').map(|(node, number)| (node, number.parse())) else {
        let message = format!(
            "invalid operation id {}: use an id from the list of operations, such as node1:42",
            quote_truncated(id)
        );
        return Err(Error::bad_request(message));
    };
    let user = context.principal.name.clone();
    let is_admin = context.principal.has(KILL_OPERATIONS);
    match node::call_one(service, context, node, Request::Kill { number, user, is_admin }).await?.kill {
        KillResult::Killing => {
            // Any reader can kill their own queries, and could otherwise displace the entries of the audit log.
            if is_admin {
                service.cluster.audit(&context.call, ("kill_operation", format!("{node}:{number}")), &Ok(()));
            }
            Ok(true)
        }
        KillResult::OtherUser { db } if is_visible(context, &db) => Err(Error::forbidden(format!(
            "operation {} belongs to another user: ask an administrator to kill it",
            quote_truncated(id)
        ))),
        KillResult::OtherUser { .. } | KillResult::NotRunning => Ok(false),
    }
}

/// Ends the operations, cursors and transactions of sessions. Returns the members that were not reached.
///
/// # Errors
/// `forbidden` for the sessions of other users, unless the caller may kill their operations.
pub async fn kill_sessions(service: &Service, context: &Context, sessions: SessionSet) -> Result<Vec<String>> {
    if sessions.users.as_ref().is_none_or(|users| users.iter().any(|user| *user != context.principal.name)) {
        context.principal.require(KILL_OPERATIONS)?;
        let users = sessions.users.as_ref().map_or_else(|| "all".to_owned(), |users| users.len().to_string());
        service.cluster.audit(&context.call, ("kill_operation", format!("the sessions of {users} users")), &Ok(()));
    }

    let (_, missing) = node::call_all(service, context, Request::KillSessions(sessions)).await?;
    Ok(missing)
}

/// The sessions of some or all users, on this node or on all that respond.
///
/// # Errors
/// `forbidden` for the sessions of other users, unless the caller may monitor the cluster.
pub async fn sessions(
    service: &Service,
    context: &Context,
    users: Option<HashSet<String>>,
    is_local: bool,
) -> Result<Vec<SessionUse>> {
    if users.as_ref().is_none_or(|users| users.iter().any(|user| *user != context.principal.name)) {
        context.principal.require(MONITOR)?;
    }
    let request = Request::Sessions { users };
    if is_local {
        return Ok(node::respond(service, request).await?.sessions);
    }

    let (responses, _) = node::call_all(service, context, request).await?;
    let mut all: Vec<_> = responses.into_iter().flat_map(|response| response.sessions).collect();
    all.sort_by(|a, b| (&a.user, a.id, b.used_ms).cmp(&(&b.user, b.id, a.used_ms)));
    all.dedup_by(|a, b| a.id == b.id && a.user == b.user);
    Ok(all)
}

/// Restarts the count of an index on the members that respond.
pub(in crate::service) async fn reset_index_usage(service: &Service, context: &Context, index: u64) -> Result<()> {
    node::call_all(service, context, Request::ResetIndexUsage { index }).await.map(drop)
}

pub async fn slow_queries(service: &Service, context: &Context, db: Option<&DatabaseName>) -> Result<SlowQueryList> {
    let (responses, missing) =
        node::call_all(service, context, Request::SlowQueries { db: checked(context, db)? }).await?;
    let mut shapes = BTreeMap::new();
    for runs in responses.into_iter().flat_map(|response| response.slow_queries) {
        shapes.entry(runs.query.clone()).and_modify(|totals| slow_log::add(totals, &runs)).or_insert(runs);
    }
    let mut list = SlowQueryList::default();
    list.missing_nodes = missing;
    list.threshold_ms = service.config.slow_query.as_millis() as u64;
    list.queries = shapes.into_values().filter(|totals| is_visible(context, &totals.query.database)).collect();
    list.queries.sort_by_key(|totals| Reverse(totals.total_ms));
    Ok(list)
}

pub async fn contention(
    service: &Service,
    context: &Context,
    db: Option<&DatabaseName>,
    includes_writers: bool,
) -> Result<ContentionList> {
    let request = Request::Contention { db: checked(context, db)? };
    let (responses, missing) = node::call_all(service, context, request).await?;

    let mut list = ContentionList::default();
    if includes_writers {
        list.writers = visible_writers(context, responses.iter().flat_map(|response| &response.writers));
    }

    let mut shapes = BTreeMap::new();
    for entry in responses.into_iter().flat_map(|response| response.contention) {
        shapes.entry(entry.query.clone()).and_modify(|totals| contention_log::add(totals, &entry)).or_insert(entry);
    }

    list.missing_nodes = missing;
    list.queries = shapes.into_values().filter(|totals| is_visible(context, &totals.query.database)).collect();
    list.queries.sort_by_key(|totals| Reverse((totals.waited_ms, totals.conflicts)));
    Ok(list)
}

/// Merges the reports of the recent leaders. Other users are summed without a name, unless the caller may monitor them.
fn visible_writers<'a>(context: &Context, reported: impl Iterator<Item = &'a WriteUsage>) -> Vec<WriteUsage> {
    let principal = &context.principal;
    let mut merged = BTreeMap::<_, WriteUsage>::new();
    for usage in reported.filter(|usage| is_visible(context, &usage.database)) {
        let user = usage.user.as_ref().filter(|user| **user == principal.name || principal.has(MONITOR));
        let totals = merged.entry((&usage.database, user)).or_default();
        totals.database.clone_from(&usage.database);
        totals.user = user.cloned();
        totals.period_ms = totals.period_ms.max(usage.period_ms);

        totals.writes += usage.writes;
        totals.bytes += usage.bytes;
        totals.apply_ms += usage.apply_ms;

        totals.waits += usage.waits;
        totals.waited_ms += usage.waited_ms;
        totals.max_waited_ms = totals.max_waited_ms.max(usage.max_waited_ms);
        totals.timeouts += usage.timeouts;
    }

    let mut writers: Vec<_> = merged.into_values().collect();
    writers.sort_by_key(|usage| Reverse(usage.apply_ms));
    writers
}

pub async fn jobs(service: &Service, context: &Context) -> Result<JobList> {
    context.principal.require(MONITOR)?;
    let (responses, missing) = node::call_all(service, context, Request::Jobs).await?;

    let mut list = JobList::default();
    list.missing_nodes = missing;
    list.jobs = responses.into_iter().flat_map(|response| response.jobs).collect();
    list.jobs.sort_by_key(|job| Reverse(job.elapsed_ms));
    Ok(list)
}

/// The usage of the secondary indexes that this node knows, after that of the `_id` index of the collection `primary`.
pub async fn index_usage(
    service: &Service,
    context: &Context,
    db: Option<&DatabaseName>,
    primary: Option<&CollectionName>,
) -> Result<IndexUsageList> {
    let (db, state) = (checked(context, db)?, service.cluster.state()?);
    let indexes = node::indexes(&state, db.as_deref());
    let request = Request::IndexUsage { db: db.clone(), primary: primary.map(ToString::to_string) };
    let (responses, missing) = node::call_all(service, context, request).await?;
    let mut totals = HashMap::<u64, IndexUsage>::new();
    for (id, (uses, since)) in responses.into_iter().flat_map(|response| response.index_usage) {
        let usage = totals.entry(id).or_default();
        (usage.uses, usage.since) = (usage.uses + uses, usage.since.max(since));
    }
    let mut list = IndexUsageList::default();
    list.missing_nodes = missing;
    for ((db, col), index) in indexes {
        let Some(mut usage) = totals.remove(&index.id.0).filter(|_| is_visible(context, db.as_str())) else { continue };
        (usage.database, usage.collection) = (db.to_string(), col.to_string());
        usage.name = index.definition.name.clone();
        usage.bytes = state.index_bytes(&index);
        usage.unique = index.definition.unique;
        usage.ttl = index.definition.expire_after.is_some();
        list.indexes.push(usage);
    }
    list.indexes.sort_by_key(|usage| usage.uses);
    if let Some((db, col)) = db.zip(primary)
        && let Some(mut usage) = state.primary_index(&db, col.as_str()).and_then(|id| totals.remove(&id))
    {
        (usage.database, usage.collection, usage.name) = (db, col.to_string(), PRIMARY.to_owned());
        usage.unique = true;
        list.indexes.insert(0, usage);
    }
    Ok(list)
}

/// The number of queries of this node that have scanned a collection without an index.
pub fn full_scans(service: &Service, context: &Context, db: &DatabaseName, col: &CollectionName) -> Result<u64> {
    access::check_inspect(&context.principal, db)?;
    let primary = service.cluster.state()?.primary_index(db.as_str(), col.as_str());
    let primary = primary.ok_or_else(|| Error::not_found(format!("database {db} has no collection {col}")))?;
    Ok(service.activity.indexes.get(Budget::full_scan_id(primary)).0)
}
