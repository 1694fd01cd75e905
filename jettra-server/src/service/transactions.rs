//! Interactive transactions: begin, commit, rollback, and the outcome of one whose node is gone.

use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::{Effect, ErrorCode};
use serde::{Deserialize, Serialize};

use super::access::CHANGE_SCHEMA;
use super::budgets::work::COMMAND_COPIES;
use super::contention::{Hints, attempts};
use super::context::Context;
use super::frame::{Need, in_use};
use super::relay::{Operation, Owner};
use super::shared::Service;
use crate::cluster::{Call, Consistency};
use crate::document::names::quote_truncated;
use crate::error::{Cause, Error, KeyRejection, Result};
use crate::planted::inject;
use crate::probes::probe;
use crate::state::{AuthContext, Command, CommandResult, Models, Op, RequestKey};
use crate::transaction::{self, Commit, Options, Transaction, key};

/// The interval between two checks for expired transactions.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(2);

/// A new transaction.
pub struct Started {
    pub id: String,
    /// The revision that it reads.
    pub rev: u64,
    /// The cluster time at which it expires, in milliseconds since 1970.
    pub expires_ms: u64,
}

/// A committed transaction.
#[derive(Debug, Serialize, Deserialize)]
pub struct CommitResult {
    pub rev: u64,
    /// The log index of the commit, if this request applied it.
    pub index: Option<u64>,
    /// An owner that runs 0.7.0 sends none.
    #[serde(default)]
    pub effect: Option<Effect>,
}

impl CommitResult {
    fn at(rev: u64) -> Self {
        CommitResult { rev, index: None, effect: Some(Effect::whole(rev)) }
    }

    fn read_only(rev: u64) -> Self {
        CommitResult { rev, index: None, effect: Some(Effect::new(1, 0, None)) }
    }
}

/// Aborts expired transactions, closes idle cursors and prunes query statistics until the node stops.
pub async fn expire_periodically(service: Arc<Service>) {
    let mut tick = tokio::time::interval(EXPIRY_INTERVAL);
    loop {
        tick.tick().await;
        let cluster = &service.cluster;
        service.transactions.tidy(cluster.disk.is_full(), |by| cluster.check_permission(Some(by)).is_ok());
        service.attempts.expire(|id| service.transactions.is_open(id));
        super::cursors::expiry::expire(&service);
        service.activity.maintain();
        metrics::gauge!("jettra_transactions").set(service.transactions.count() as f64);
    }
}

/// Begins a transaction that this node owns. If `hints` predict a conflict, it first waits for a lease.
pub async fn begin(service: &Arc<Service>, context: &Context, options: Options, hints: Hints) -> Result<Started> {
    // The read barrier makes the snapshot include every write that was acknowledged before this request.
    service.cluster.ready_to_read(&context.call, Consistency::Linearizable, None).await?;
    let attempt = attempts::begin(service, context, hints).await;

    let consensus = service.cluster.consensus()?;
    let (shared, by, state) = (service.clone(), context.call.by.clone(), consensus.state());
    let begun = service
        .blocking(move || shared.transactions.begin(state, by, consensus.id(), shared.cluster.time_ms()))
        .await?;
    begun.configure(options);
    service.attempts.register(&begun.id, attempt);

    let expires_ms = service.cluster.time_ms() + transaction::MAX_LIFETIME.as_millis() as u64;
    Ok(Started { id: begun.id.clone(), rev: begun.rev(), expires_ms })
}

/// Commits a transaction. Committing it again returns the first result.
///
/// # Errors
/// `conflict` if something that it read has changed; `not_found` if it ended without a commit.
pub async fn commit(service: &Service, context: &Context, id: &str) -> Result<CommitResult> {
    if let Some(owner) = Owner::of(service, id) {
        return match owner.send(service, context, Operation::Commit).await {
            Err(error) => resolve_relayed_commit(service, context, &owner, error).await,
            committed => committed,
        };
    }
    let transaction = match service.transactions.find(id, context.call.by.as_ref()) {
        Ok(transaction) => transaction,
        // The transaction is not open, so this may be a retry. Report the earlier outcome, or fence off a late commit.
        Err(error) => match service.transactions.read_at(id) {
            Some(rev) => return Ok(CommitResult::read_only(rev)),
            None => return outcome(service, context, id, true).await?.ok_or(error)?.map(CommitResult::at),
        },
    };
    commit_open(service, context, &transaction).await
}

/// Commits a transaction that has an [`Options::commit_key`]. `id` is known if it began on this node. If it is not open here,
/// this returns the result of an earlier commit, or ensures that there will be none.
pub async fn commit_by_key(
    service: &Service,
    context: &Context,
    id: Option<&str>,
    key: RequestKey,
) -> Result<CommitResult> {
    if let Some(transaction) = id.and_then(|id| service.transactions.find(id, context.call.by.as_ref()).ok()) {
        return commit_open(service, context, &transaction).await;
    }
    if let Some(rev) = id.and_then(|id| service.transactions.read_at(id)) {
        return Ok(CommitResult::read_only(rev));
    }
    // Whichever reaches the log first, this fence or the commit, takes the key, and the other gets its outcome.
    let fence = Command { request: Some(key), op: Op::Batch(Vec::new()) };
    let outcome = service.write(context, Need::Login)?.send(service, context, &context.call, &fence).await?.outcome;
    // Only the fence's empty batch yields `Written`. Any other result is the replayed outcome of the commit.
    match outcome.result? {
        CommandResult::Written(_) => {
            Err(transaction::not_found(id.unwrap_or_default(), "it was aborted, or began on another node"))
        }
        _ => Ok(CommitResult::at(outcome.rev)),
    }
}

/// Whether the result of a commit shows that a fence has taken its key.
fn is_fenced(result: &Result<CommandResult>) -> bool {
    match result {
        Ok(answer) => matches!(answer, CommandResult::Written(_)),
        Err(error) => error.key_rejection() == Some(KeyRejection::Reused),
    }
}

async fn commit_open(service: &Service, context: &Context, transaction: &Transaction) -> Result<CommitResult> {
    let id = transaction.id.as_str();
    let command =
        match tokio::time::timeout(context.call.left(), transaction.commit()).await.map_err(|_| in_use())?? {
            Commit::Read(rev) => {
                // A read-only transaction is serialized at its snapshot, so it needs neither validation nor a log entry.
                service.transactions.end_read(id, rev);
                service.attempts.end(id);
                return Ok(CommitResult::read_only(rev));
            }
            Commit::Write(command) => {
                inject!(ValidateBeforeApply, command = validated_here(service, &command)?.into());
                command
            }
            Commit::Retry(command) => {
                probe!(CommitRepeated);
                // Without the record of an earlier attempt, the log would apply the command a second time.
                if matches!(command.request, Some(RequestKey::Key { .. }))
                    && may_be_forgotten(service, context, id).await?
                    && let Err(error) = outcome(service, context, id, false).await
                {
                    // The command can never be applied now, and its snapshot would hold up compaction and erasures.
                    service.transactions.end(id, "the outcome of its commit is not known");
                    service.attempts.end(id);
                    return Err(error);
                }
                command
            }
        };
    let mut of = tokio::time::timeout(context.call.left(), transaction.written_models()).await.map_err(|_| in_use())?;
    // The option covers the whole commit, including databases in which no statement has used it.
    let may_bypass = of.keys().all(|db| context.principal.can(CHANGE_SCHEMA, db));

    // For a database that is still missing, `apply` accepts only the default model of the commit.
    let default = context.call.models.default_model();
    let catalog = service.cluster.state()?.approximate_pin();
    for (db, assumed) in transaction.assumed_models() {
        if assumed == default || catalog.has_database(&db) {
            of.entry(db).or_insert(assumed);
        }
    }

    let _memory = service.reserve_work(COMMAND_COPIES * transaction.written_bytes(), context.call.left()).await?;
    let call = Call {
        models: Models { default, of: of.into() }.into(),
        bypasses_validation: may_bypass && transaction.has_bypassed_validation(),
        transaction_tag: transaction.tag(),
        ..context.call.clone()
    };
    // If the outcome is unknown, the transaction stays open so that the commit can be retried.
    let committed = attempts::commit(service, context, call, id, &command).await?;
    if is_fenced(&committed.outcome.result) {
        let reason = "another node aborted it because this node did not respond";
        service.transactions.end_undone(id, reason);
        return Err(transaction::not_found(id, reason));
    }
    // `apply` validated the reads and applied the writes in one step, so the outcome is the same on every replica.
    match committed.outcome.result {
        Ok(_) => {
            service.transactions.end_written(id, committed.outcome.rev);
            Ok(CommitResult { index: Some(committed.index), ..CommitResult::at(committed.outcome.rev) })
        }
        // The caller's credentials were revoked, or are newer than the state that checked them.
        Err(error) if error.has_cause(Cause::UserChanged) => Err(error),
        Err(error) => {
            service.transactions.end_undone(id, format!("it was not committed: {}", error.message()));
            Err(error)
        }
    }
}

/// Determines the result of a commit from the log after relaying it to the transaction's owner failed with `error`.
async fn resolve_relayed_commit(
    service: &Service,
    context: &Context,
    owner: &Owner,
    error: Error,
) -> Result<CommitResult> {
    // The log orders the fence and the commit, so fencing is safe even if the owner is only slow.
    let fences = is_undecided(&error);
    match outcome(service, context, &owner.transaction, fences).await.and_then(Option::transpose) {
        Ok(Some(rev)) => Ok(CommitResult::at(rev)),
        Ok(None) if fences => Err(owner.transaction_lost()),
        Ok(None) => Err(error),
        Err(e) if is_undecided(&e) => Err(error),
        Err(e) => Err(e),
    }
}

/// Whether `error` is a failure to reach a node or a majority, which says nothing about the transaction.
fn is_undecided(error: &Error) -> bool {
    matches!(error.code(), ErrorCode::NoLeader | ErrorCode::Unavailable | ErrorCode::Timeout)
}

/// Rolls a transaction back. Rolling back one that has ended without a commit succeeds.
///
/// # Errors
/// `conflict` if it was committed, or may have been.
pub async fn rollback(service: &Service, context: &Context, id: &str) -> Result<()> {
    if let Some(owner) = Owner::of(service, id) {
        return match owner.send(service, context, Operation::Rollback).await {
            Err(error) => resolve_relayed_rollback(service, context, &owner, error).await,
            rolled_back => rolled_back,
        };
    }
    let Ok(transaction) = service.transactions.find(id, context.call.by.as_ref()) else {
        return check_not_committed(service, context, id).await;
    };
    // Once a commit was requested, its command may be in the log, and discarding the local state would not undo it.
    if !tokio::time::timeout(context.call.left(), transaction.roll_back()).await.map_err(|_| in_use())? {
        return Err(Error::conflict(format!(
            "transaction {} is being committed and may already be: repeat the commit to learn its outcome",
            quote_truncated(id)
        )));
    }
    service.transactions.end_undone(id, "it was rolled back");
    service.attempts.end(id);
    Ok(())
}

/// Rolls back a transaction of this node if it is still open and nobody has asked to commit it.
pub async fn abandon(service: &Service, context: &Context, id: &str) {
    abandon_as(service, context.call.by.as_ref(), id).await;
}

/// Like [`abandon`], with the credentials under which the transaction began.
pub async fn abandon_as(service: &Service, by: Option<&AuthContext>, id: &str) {
    if let Ok(transaction) = service.transactions.find(id, by)
        && tokio::time::timeout(service.config.request_timeout, transaction.roll_back()).await == Ok(true)
    {
        service.transactions.end_undone(id, "it was aborted");
        service.attempts.end(id);
    }
}

/// Determines the result of a rollback after relaying it to the transaction's owner failed with `error`.
async fn resolve_relayed_rollback(service: &Service, context: &Context, owner: &Owner, error: Error) -> Result<()> {
    if !is_undecided(&error) {
        return Err(error);
    }
    check_not_committed(service, context, &owner.transaction).await
}

/// [`Bug::ValidateBeforeApply`]: removes the reads of collections that are unchanged on this node from a commit.
fn validated_here(service: &Service, command: &Command) -> Result<Command> {
    let (state, mut command) = (service.cluster.state()?, command.clone());
    if let Op::Commit { reads, .. } = &mut command.op {
        reads.retain(|read| state.stats(&read.db, &read.col).mark() != read.seen.mark);
    }
    Ok(command)
}

/// Fails if a transaction that is no longer open was committed: it must not appear to be rolled back.
async fn check_not_committed(service: &Service, context: &Context, id: &str) -> Result<()> {
    if service.transactions.has_written_nothing(id) {
        return Ok(());
    }
    let Some(Ok(rev)) = outcome(service, context, id, true).await? else { return Ok(()) };
    let message =
        format!("transaction {} was committed at revision {rev} and cannot be rolled back", quote_truncated(id));
    Err(Error::conflict(message).with("rev", rev))
}

/// The revision of the transaction's commit, or its error; `None` if there was no commit. With `fences`, a commit that is
/// still in flight will not be applied afterwards.
///
/// # Errors
/// `timeout` if there is no record of a commit, and one may have been evicted.
async fn outcome(service: &Service, context: &Context, id: &str, fences: bool) -> Result<Option<Result<u64>>> {
    let by = context.call.by.as_ref();
    if let Some(rev) = service.transactions.written_at(id, by) {
        return Ok(Some(Ok(rev)));
    }
    let recorded = async || {
        // Without the barrier, a lagging node could miss a commit and report that there was none.
        service.cluster.ready_to_read(&context.call, Consistency::Linearizable, None).await?;
        let (key, now_ms) = (key(id, by), service.cluster.time_ms());
        let outcome = service.read_state(move |state| state.outcome_of(&key, now_ms)).await?;
        Ok::<_, Error>(outcome.map(|outcome| outcome.result.map(|_| outcome.rev)))
    };
    let mut outcome = recorded().await?;
    // No fence is needed if the outcome is known, or if the id cannot be that of a transaction.
    if outcome.is_some() || service.transactions.has_written_nothing(id) || uuid::Uuid::parse_str(id).is_err() {
        return Ok(outcome);
    }
    if fences {
        probe!(CommitFenced);
        // An empty commit takes the transaction's key, so the real commit is applied before it or never.
        let op = Op::Commit { since: 0, reads: Vec::new(), writes: Vec::new() };
        let fence = Command { request: Some(transaction::end_key(id, by)), op };
        service.write(context, Need::Login)?.send(service, context, &context.call, &fence).await?;
        // Read again, because the commit may have reached the log before the fence.
        outcome = recorded().await?;
    }
    // A missing record proves that there was no commit only if records of that age are still retained.
    if outcome.is_none() && may_be_forgotten(service, context, id).await? {
        let message = format!(
            "transaction {} may or may not have been committed: its outcome is no longer recorded; read the documents that it wrote",
            quote_truncated(id)
        );
        return Err(Error::timeout(message));
    }
    Ok(outcome)
}

/// Whether the record of the transaction's commit, if there was one, may have expired or been evicted.
async fn may_be_forgotten(service: &Service, context: &Context, id: &str) -> Result<bool> {
    let state = service.cluster.state()?;
    let now_ms = service.cluster.time_ms().max(state.time_ms());
    let begun_ms = transaction::begun_ms(id);
    if begun_ms.is_some_and(|begun_ms| begun_ms.saturating_add(state.settings().request_ms) <= now_ms) {
        return Ok(true);
    }
    // For an id of an earlier release, assume the oldest commit that may still be retried.
    let since_ms = begun_ms.unwrap_or(now_ms.saturating_sub(transaction::ENDED_RETENTION.as_millis() as u64));
    let user = context.call.by.as_ref().map_or_default(|by| by.user.to_string());
    service.read_state(move |state| state.may_have_evicted_requests(&user, since_ms, begun_ms.is_some())).await
}

/// Whether a transaction is open on this node and runs no statement.
pub fn is_idle(service: &Service, id: &str) -> bool {
    service.transactions.is_idle(id)
}
