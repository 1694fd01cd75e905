//! The write path: checks and encodes a command, and takes it to the leader.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use jettra_client::wire::ErrorCode;
use tokio::time::Instant;

use super::call::{Call, NODE_PRINCIPAL, Requester};
use super::consistency::{Consistency, ReadBarrier, may_depend_on_data, term_ended};
use super::entry_memory::EntryMemory;
use super::forward::{Attempt, Forwarder, Reached, Transport};
use super::leases::LeaseId;
use super::library_changes;
use super::messages::{EncodedCommand, Forwarded, Work, wrong_answer};
use super::permission::check_forwarded_permission;
use super::proposer::{Proposal, Proposer};
use super::redaction::hide_key_holders;
use crate::cluster::local::clock::ClusterClock;
use crate::cluster::local::disk_guard::DiskGuard;
use crate::cluster::local::node::LocalNode;
use crate::cluster::local::write_throttle::MIN_DELAYED_BYTES;
use crate::document::{DatabaseName, ValueModel};
use crate::error::{Cause, Error, Result};
use crate::planted::inject;
use crate::probes::probe;
use crate::raft::{Committed, Consensus};
use crate::state::Allowance;
use crate::state::{Command, CommandResult, Head, Models, Op, RequestKey};
use crate::sys::blocking::{MAX_WORKER_BYTES, off_runtime_if};

/// Larger commands take over a millisecond to encode, for which other requests must not wait.
const MAX_INLINE_WRITES: usize = 1_000;
/// With its old versions, index entries and redo record, a larger command may exceed [`crate::limits::ENTRY_MEMORY`].
const MAX_UNRESERVED_LEASED_BYTES: usize = 4 << 20;

/// Proposes commands.
pub struct Writer {
    local: Arc<LocalNode>,
    disk: Arc<DiskGuard>,
    clock: Arc<ClusterClock>,
    forwarder: Arc<Forwarder>,
    reads: Arc<ReadBarrier>,
    proposer: Proposer,
    pub entry_memory: Arc<EntryMemory>,
}

impl Writer {
    pub fn new(
        local: &Arc<LocalNode>,
        disk: &Arc<DiskGuard>,
        clock: &Arc<ClusterClock>,
        forwarder: &Arc<Forwarder>,
        reads: &Arc<ReadBarrier>,
        proposer: Proposer,
    ) -> Arc<Self> {
        Arc::new(Writer {
            local: local.clone(),
            disk: disk.clone(),
            clock: clock.clone(),
            forwarder: forwarder.clone(),
            reads: reads.clone(),
            proposer,
            entry_memory: EntryMemory::new(local),
        })
    }

    /// Proposes `op` as an internal operation, through the leader, and returns its result.
    pub async fn propose(self: &Arc<Self>, op: Op) -> Result<CommandResult> {
        let call = Call::internal(Duration::from_secs(10));
        self.commit_or_recall(&call, &Command::new(op)).await?.outcome.into_result()
    }

    /// Proposes a command, and returns the recorded outcome if it is a retry that is rejected before it reaches the log.
    pub fn commit_or_recall<'a>(
        self: &'a Arc<Self>,
        call: &'a Call,
        command: &'a Command,
    ) -> BoxFuture<'a, Result<Committed>> {
        Box::pin(async move {
            let done = self.commit_renewing_access(call, command).await;
            // No commit has confirmed the read from which a rejected command was computed.
            if let Some(term) = call.term
                && done.as_ref().is_err_and(may_depend_on_data)
            {
                self.reads.confirm_term(call, term).boxed().await?;
            }
            if command.op.depends_on_model() && done.as_ref().is_ok_and(|done| done.outcome.has_success()) {
                call.models.make_final();
            }
            let mut committed = match done {
                // These errors say that the request was not applied, which is untrue if an earlier attempt was.
                Err(error)
                    if command.request.is_some()
                        && matches!(error.code(), ErrorCode::StorageFull | ErrorCode::Busy) =>
                {
                    self.recorded(call, command, &error).boxed().await.ok_or(error)
                }
                done => done,
            }?;

            // A node that is stopping must still report a write that has succeeded.
            if let Ok(state) = self.local.state() {
                hide_key_holders(&state, call, &command.op, &mut committed.outcome);
            }
            Ok(committed)
        })
    }

    async fn recorded(&self, call: &Call, command: &Command, rejection: &Error) -> Option<Committed> {
        // A busy cluster is not sent further work; its clients retry until the log answers.
        if rejection.code() == ErrorCode::StorageFull {
            self.reads.ready_to_read(call, Consistency::Linearizable, None).await.ok();
        }
        self.local_outcome(command).await
    }

    /// The outcome that this node's state records for an earlier attempt of `command`.
    async fn local_outcome(&self, command: &Command) -> Option<Committed> {
        let state = self.local.state().ok()?;
        let key = command.request.clone()?;
        let now_ms = self.clock.time_ms();

        let read = self.local.environment.blocking.spawn(move || {
            let outcome = state.outcome_of(&key, now_ms).ok()??;
            Some(Committed {
                index: state.index_of(outcome.rev),
                outcome,
                second: None,
                waited: Duration::ZERO,
                is_lease_expired: false,
            })
        });
        read.await.ok()?
    }

    /// Proposes a command, and again if its user has changed meanwhile but still has the permissions that it needs.
    pub async fn commit_renewing_access(self: &Arc<Self>, call: &Call, command: &Command) -> Result<Committed> {
        let renew = || call.renewed(&self.local.state().ok()?).filter(|_| is_renewable(&command.op));
        let mut renewed = renew();
        loop {
            let attempt = renewed.as_deref().unwrap_or(call);
            let done = self.commit_reserving_memory(attempt, command).await;
            let error = done.as_ref().map_or_else(Some, |done| done.outcome.last_error());
            if !error.is_some_and(|error| error.has_cause(Cause::UserChanged)) {
                return done;
            }

            // Nothing was written or recorded, so the command can be proposed again once this node knows the change.
            self.reads.ready_to_read(call, Consistency::Linearizable, None).boxed().await.ok();
            match renew() {
                Some(next) if next.by != attempt.by && !call.left().is_zero() => renewed = Some(next),
                _ => return done,
            }
        }
    }

    /// Proposes a command, and reserves memory on every member if `apply` needs more than any entry may use.
    async fn commit_reserving_memory(self: &Arc<Self>, call: &Call, command: &Command) -> Result<Committed> {
        // An attempt that lacks memory would use up the lease, and the next one would conflict again.
        if call.lease.is_some() && document_bytes(command) > MAX_UNRESERVED_LEASED_BYTES {
            return self.commit_with_reservation(call, command).boxed().await;
        }

        let allowance = if call.may_split { Allowance::Splittable } else { Allowance::Ordinary };

        let done = self.send_to_leader(call, command, allowance).await?;
        if needs_memory(&done) { self.commit_with_reservation(call, command).boxed().await } else { Ok(done) }
    }

    /// Proposes a command again with ever larger reservations. An attempt that exceeds one has written and recorded nothing.
    async fn commit_with_reservation(self: &Arc<Self>, call: &Call, command: &Command) -> Result<Committed> {
        let mut exceeded = self.local.environment.tunables.shared.entry_memory;
        loop {
            let mut reservation = self.entry_memory.reserve(call, exceeded).await?;
            probe!(MemoryReserved);
            reservation.index = None;
            let done = self.send_to_leader(call, command, reservation.allowance()).await?;
            reservation.index = Some(done.index);
            if !needs_memory(&done) {
                return Ok(done);
            }

            probe!(ReservationExceeded);
            exceeded = exceeded.max(reservation.bytes());
        }
    }

    /// Checks and encodes a command, proposes it here or forwards it, and waits until the leader has applied it.
    async fn send_to_leader(self: &Arc<Self>, call: &Call, command: &Command, memory: Allowance) -> Result<Committed> {
        if command.op.check_names(&|_| ValueModel::Json).is_err() || !command.op.bson_database_names().is_empty() {
            self.check_bson_names(call, &command.op).boxed().await?;
        }
        let unstamped = encode(command, &head(call, &command.op, memory))?;

        library_changes::check(&self.local.state()?, &command.op)?;
        let own = call.principal == NODE_PRINCIPAL;
        // An idempotent command takes effect at most once, so it may be sent again if its response is lost.
        let repeatable = command.is_idempotent();
        let raw = &unstamped;
        let term = call.term;
        inject!(ProposeInAnyTerm, term = None);
        let here = move |consensus: Arc<Consensus>, limit: Duration| async move {
            if !own {
                self.disk.check_leader_space(&consensus, &command.op)?;
            }
            self.throttle(raw.len(), limit).await;
            let proposal = Proposal {
                op: &command.op,
                unstamped: raw,
                lease: call.lease,
                term,
                transport: Transport::Alone,
                deadline: call.deadline,
            };
            match self.proposer.propose(&consensus, &call.principal, &proposal).await {
                // The command must not be forwarded.
                Ok(Err(_)) if term.is_some() => Err(term_ended()),
                attempt => attempt,
            }
        };

        let attempts = AtomicU64::new(0);
        let work = || {
            debug_assert!(term.is_none(), "no other leader appends the result of an unconfirmed read");
            let attempt = attempts.fetch_add(1, Ordering::Relaxed);
            inject!(ForwardAnew => if attempt > 0 {
                return Ok(Work::Command(EncodedCommand(encode_with_new_key(command, attempt))));
            });
            Ok(Work::Command(EncodedCommand(raw.clone())))
        };
        match self.forwarder.at_leader(call, repeatable, here, work).await? {
            Reached::Here(Forwarded::Committed(committed)) => Ok(committed),
            Reached::There(Forwarded::Committed(committed)) => {
                if let Some((second, state)) = committed.second.zip(self.local.state().ok()) {
                    state.record_second(committed.outcome.rev, second);
                }
                Ok(committed)
            }
            Reached::Here(_) | Reached::There(_) => Err(wrong_answer()),
        }
    }

    /// Delays a command of `bytes` if compaction is behind. `limit` is the time that its request has left.
    async fn throttle(&self, bytes: usize, limit: Duration) {
        if bytes < MIN_DELAYED_BYTES {
            return;
        }

        let delay = self.disk.throttle.delay(self.disk.backlog(), bytes, limit);
        if !delay.is_zero() {
            tokio::time::sleep(delay).boxed().await;
        }
    }

    /// Checks an operation with a name that only a `bson` database accepts.
    async fn check_bson_names(&self, call: &Call, op: &Op) -> Result<()> {
        let check = || {
            let state = self.local.state()?;
            let model = |db: &DatabaseName| state.value_model(db).unwrap_or(call.models.default_model());
            op.check_database_names(&model).and_then(|()| op.check_names(&model))
        };
        if check().is_err() {
            // This node's catalog may be old.
            self.reads.ready_to_read(call, Consistency::Linearizable, None).await?;
            check()?;
        }

        Ok(())
    }

    /// Fails unless the cluster has reached the `needed` feature level, below which a member could misread a command.
    pub async fn check_feature_level(&self, call: &Call, needed: u64) -> Result<()> {
        // The level only rises, so a sufficient local level needs no confirmation.
        if needed <= self.local.state()?.feature_level() {
            return Ok(());
        }
        // The local state may be stale, so catch up before rejecting.
        self.reads.ready_to_read(call, Consistency::Linearizable, None).boxed().await?;
        let level = self.local.state()?.feature_level();
        if needed <= level {
            return Ok(());
        }
        Err(Error::conflict(format!(
            "this needs feature level {needed}, but the cluster is at {level}: when all members run a version \
             that supports it, raise the level: curl -X POST {}/api/cluster/upgrade",
            self.local.url()
        ))
        .because(Cause::FeatureLevel, level))
    }

    /// Proposes a command that another node forwarded, if this node leads.
    pub async fn propose_forwarded(
        &self,
        consensus: &Arc<Consensus>,
        unstamped: Bytes,
        who: &Requester,
        lease: Option<LeaseId>,
        transport: Transport,
        limit: Duration,
    ) -> Attempt<Forwarded> {
        let deadline = Instant::now() + limit;

        // An entry that cannot be decoded would halt every node.
        let decoded = off_runtime_if(unstamped.len() > MAX_WORKER_BYTES, || Command::decode(&unstamped));
        let (command, _) = decoded.map_err(|e| Error::bad_request(format!("invalid forwarded command: {e}")))?;
        if who.principal != NODE_PRINCIPAL {
            check_forwarded_permission(&self.local, consensus, who.by.as_ref(), limit).await?;
            self.disk.check_leader_space(consensus, &command.op)?;
        }

        library_changes::check(&consensus.state(), &command.op)?;
        self.throttle(unstamped.len(), limit).await;
        let proposal = Proposal { op: &command.op, unstamped: &unstamped, lease, term: None, transport, deadline };
        self.proposer.propose(consensus, &who.principal, &proposal).await
    }
}

fn needs_memory(done: &Committed) -> bool {
    done.outcome.result.as_ref().is_err_and(|error| error.has_cause(Cause::NeedsMemory))
}

fn document_bytes(command: &Command) -> usize {
    command.op.writes().iter().filter_map(|write| write.action.document()).map(Bytes::len).sum()
}

fn encode(command: &Command, head: &Head) -> Result<Bytes> {
    let is_large = command.op.writes().len() > MAX_INLINE_WRITES || document_bytes(command) > MAX_WORKER_BYTES;

    off_runtime_if(is_large, || {
        let unstamped = command.encode_with(head);
        command.check_readable(&unstamped)?;
        Ok(unstamped)
    })
}

/// Whether an operation depends on its user only through the permissions that its own request has checked.
fn is_renewable(op: &Op) -> bool {
    match op {
        // The writes of a transaction were checked by earlier requests. A load commits without a snapshot.
        Op::Commit { since, .. } => *since == 0,
        // A change of one's own password carries the roles, and would bring the former ones back.
        Op::SetUser { .. } => false,
        _ => true,
    }
}

/// The metadata of a call's command.
fn head(call: &Call, op: &Op, memory: Allowance) -> Head {
    Head {
        time_ms: None,
        by: call.by.clone(),
        models: if op.depends_on_model() { call.models.get() } else { Models::default() },
        bypasses_validation: call.bypasses_validation,
        audit: call.audit.clone().filter(|_| !call.is_step),
        transaction_tag: call.transaction_tag.clone(),
        memory,
    }
}

/// Encodes a retry under another request key, so that it is not recognized. Only for [`Bug::ForwardAnew`].
fn encode_with_new_key(command: &Command, attempt: u64) -> Bytes {
    let mut command = command.clone();
    match &mut command.request {
        Some(RequestKey::Key { key, .. } | RequestKey::Step { key, .. }) => key.push_str(&format!("+{attempt}")),
        Some(RequestKey::Session { sequence, .. }) => *sequence += attempt,
        None => {}
    }
    command.encode_unstamped(None)
}
