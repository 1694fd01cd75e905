//! The lease of a transaction: taken before its snapshot, and ended by its commit or its rollback.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use jettra_client::wire::QueryShape;
use tokio::time::Instant;

use super::registry::{Attempt, Hints};
use super::retries::{ConflictNotice, Loss};
use super::shapes;
use crate::cluster::{Call, Lease, MAX_LEASE_TERM};
use crate::document::{CollectionName, DatabaseName};
use crate::error::Result;
use crate::raft::{Committed, Envelope};
use crate::service::access;
use crate::service::activity::contention_log::Delay;
use crate::service::context::Context;
use crate::service::frame::Need;
use crate::service::shared::Service;
use crate::state::{Command, Op};
use crate::sys::task;

/// The time limit for sending a [`ConflictNotice`].
const NOTICE_TIMEOUT: Duration = Duration::from_secs(1);

/// Waits for a lease if the transaction is a retry or is likely to conflict.
pub async fn begin(service: &Service, context: &Context, hints: Hints) -> Attempt {
    let arrived = Instant::now();
    let may_retry = hints.previous.as_ref().filter(|_| context.principal.has(access::WRITE));
    let history =
        may_retry.and_then(|name| service.attempts.notices.lock().take(&context.principal.name, name, arrived));
    let history =
        history.and_then(|history| history.for_retry(hints.first_statement, service.environment().clock.now_ms()));

    let earned = history.as_ref().filter(|history| !history.is_paused());
    let mut cause = earned.map(|history| history.query.clone());
    let mut claims = earned.map(|history| history.claims.clone()).unwrap_or_default();
    let history = history.unwrap_or_default();
    if let Some(first) = hints.first_write.as_ref().filter(|first| may_write(context, &first.db, &first.col)) {
        let predicted = service.attempts.turns.lock().claim(first, &mut claims);
        cause = cause.or(predicted);
    }

    let mut lease = None;
    if let Some(query) = cause {
        // After a long wait the transaction begins without a lease, and needs time for its first statement.
        let call = Call { deadline: arrived + context.call.left() * 3 / 4, ..context.call.clone() };
        let attempt = Duration::from_millis(history.attempt_ms);
        lease = service.cluster.routing.leases.acquire(&call, claims, history.conflicts, attempt).boxed().await;
        service.activity.record_delay(context, query, Delay { conflicts: 0, waited: arrived.elapsed() });
    }
    Attempt { hints, history, lease, started: Instant::now() }
}

/// Proposes the commit of the transaction `id` under its lease, and prepares its retry if it conflicts.
pub async fn commit(
    service: &Service,
    context: &Context,
    call: Call,
    id: &str,
    command: &Command,
) -> Result<Committed> {
    let writing = service.write(context, Need::Login)?;
    let Some(mut attempt) = service.attempts.end(id) else {
        return writing.send(service, context, &call, command).await;
    };
    let duration = attempt.started.elapsed();

    let call = Call { lease: attempt.lease.as_ref().map(Lease::id), ..call };
    let committed = writing.send(service, context, &call, command).await?;
    if let Some(lease) = attempt.lease.take() {
        lease.mark_used();
    }

    let losses = committed.outcome.result.as_ref().err().map(Loss::all_of).unwrap_or_default();
    let Some(loss) = losses.first() else {
        service.record_wait(context, &command.op, &committed);
        if let Some(first) = attempt.hints.first_write.filter(|_| attempt.history.conflicts == 0) {
            service.attempts.turns.lock().record_attempt(first.shape, None, Instant::now());
        }
        return Ok(committed);
    };

    let query = shapes::of_commit(&command.op, loss);
    service.activity.record_delay(context, query.clone(), Delay { conflicts: 1, waited: committed.waited });

    let failure =
        Failure { commit: &command.op, losses, query, duration, is_lease_expired: committed.is_lease_expired };
    if let Some(mut notice) = next_lease(service, context, attempt.history, &attempt.hints, failure) {
        notice.user.clone_from(&context.principal.name);
        notice.name = attempt.hints.name.unwrap_or_else(|| id.to_owned());
        notice.first_statement = attempt.hints.first_statement;
        announce(service, &notice);
        receive(service, notice);
    }
    Ok(committed)
}

/// An attempt whose commit has conflicted.
struct Failure<'a> {
    commit: &'a Op,
    losses: Vec<Loss>,
    query: QueryShape,
    duration: Duration,
    is_lease_expired: bool,
}

/// Adds a failure to the history of its transaction. `None` if the retry counts as a first attempt.
fn next_lease(
    service: &Service,
    context: &Context,
    history: ConflictNotice,
    hints: &Hints,
    failure: Failure<'_>,
) -> Option<ConflictNotice> {
    let Failure { commit, losses, query, duration, is_lease_expired } = failure;
    let mut notice = ConflictNotice { contended_statement: None, query, ..history };

    if notice.is_paused() {
        if notice.protects_any(&losses) {
            notice.add_paused_attempt(duration);
            return Some(notice);
        }
        // The expired leases say nothing about this conflict.
        notice = ConflictNotice { query: notice.query, ..ConflictNotice::default() };
    } else if is_lease_expired && notice.conflicts > 0 {
        notice.add_expiry(service.environment().clock.now_ms());
        return Some(notice);
    }

    // A lease that expires before the commit would only delay others.
    if duration >= MAX_LEASE_TERM {
        return None;
    }

    if let Some(first) = &hints.first_write {
        if losses.iter().any(|loss| loss.db == first.db && loss.col == first.col) {
            notice.contended_statement = Some(first.key);
        } else if notice.conflicts == 0 {
            service.attempts.turns.lock().record_attempt(first.shape, Some(&notice.query), Instant::now());
        }
    }

    notice.attempt_ms = duration.as_millis() as u64;
    notice.add_conflict(commit, &losses, |db, col| may_write(context, db, col));
    Some(notice)
}

/// Remembers a conflict of this node or of another one.
pub fn receive(service: &Service, notice: ConflictNotice) {
    let now = Instant::now();
    if let Some(key) = notice.contended_statement {
        service.attempts.turns.lock().mark_contended(key, &notice.query, now);
    }
    service.attempts.notices.lock().add(notice, now);
}

/// Notifies the other members, because a driver or a load balancer may send the retry to any of them. A notice takes
/// half a round trip, and the retry's read barrier a whole one. A late or lost notice costs an attempt.
fn announce(service: &Service, notice: &ConflictNotice) {
    let Some(consensus) = service.cluster.running() else { return };
    let notice = Arc::new(notice.clone());
    let from = consensus.id();

    let mut members = consensus.state().members();
    members.retain(|member| member.raft_id != from && !service.cluster.local.is_down(&consensus, member.raft_id));
    for member in members {
        let peer = service.cluster.peers.member(member.raft_id, &member.url);
        let cluster = consensus.cluster().to_owned();
        let envelope = Envelope { cluster, from, to: member.raft_id, body: notice.clone() };
        task::spawn(async move { peer.call_json::<()>("/raft/rpc/conflict", &envelope, NOTICE_TIMEOUT).await.ok() });
    }
}

fn may_write(context: &Context, db: &str, col: &str) -> bool {
    let (Ok(db), Ok(col)) = (DatabaseName::parse(db), CollectionName::parse(col)) else { return false };
    access::check_write(&context.principal, &db, &col).is_ok()
}
