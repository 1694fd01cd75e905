//! The frame of a write: access, its place among the queued writes, and the proposal of its commands.

use std::sync::Arc;
use std::time::Duration;

use super::documents::{Barrier, Documents, Extent};
use super::need::Need;
use super::transaction;
use crate::cluster::{Call, Cluster};
use crate::error::Result;
use crate::raft::Committed;
use crate::service::context::{Context, ReadLevel};
use crate::service::shared::Service;
use crate::state::{Command, Op};
use crate::transaction::Session;

/// A write whose caller has the access that it needs. It borrows nothing, so a job can take it to its thread.
#[derive(Debug, Clone, Copy)]
pub struct Writing(());

impl Service {
    /// Begins a write. No abandoned write of its user to the same database starts afterwards.
    ///
    /// # Errors
    /// `forbidden`, or `invalid_name`. Names are checked against the actual value model when a command is proposed.
    pub(in crate::service) fn write(&self, context: &Context, need: Need<'_>) -> Result<Writing> {
        need.check(&context.principal)?;
        match need {
            Need::Login | Need::Cluster(_) => {}
            Need::ClusterFor(_, db)
            | Need::Database(_, db)
            | Need::AnyIn(db)
            | Need::Inspect(db, _)
            | Need::Read(db, _)
            | Need::Change(_, db, _)
            | Need::Relayed(db) => self.note_write(context, db.as_str()),
            Need::Writes(writes) => {
                for run in writes.chunk_by(|a, b| a.db == b.db) {
                    self.note_write(context, run[0].db.as_str());
                }
            }
        }
        Ok(Writing(()))
    }

    /// Proposes the node's own upkeep, which has no caller.
    pub(in crate::service) async fn write_as_node(&self, op: Op, limit: Duration) -> Result<Committed> {
        self.cluster.write(&Call::internal(limit), &Command::new(op)).await
    }
}

impl Writing {
    /// Proposes a command under the context's idempotency key and waits until the leader has applied it.
    pub async fn propose(self, service: &Service, context: &Context, op: Op) -> Result<Committed> {
        let command = Command { request: context.key()?, op };
        let timer = service.time_step(context);
        let committed = timer.stop(service.cluster.write(&context.call, &command).await)?;
        service.record_wait(context, &command.op, &committed);
        Ok(committed)
    }

    /// Like [`Self::propose`], for a command with a key, a lease or a deadline of its own.
    pub async fn send(self, service: &Service, context: &Context, call: &Call, command: &Command) -> Result<Committed> {
        let timer = service.time_step(context);
        timer.stop(service.cluster.write(call, command).await)
    }

    /// Like [`Self::send`], for a job or an index build. These have their own pace, so the write queue does not time them.
    pub async fn send_step(self, cluster: &Arc<Cluster>, call: &Call, command: &Command) -> Result<Committed> {
        cluster.write(call, command).await
    }

    /// Opens the documents that the write is computed from. The quarantine applies also to a client that reads locally.
    pub async fn documents(
        self,
        service: &Service,
        context: &Context,
        extent: Extent<'_>,
        barrier: Barrier<'_>,
    ) -> Result<Documents> {
        let index = barrier.wait(service, context).await?;
        Documents::open(&service.cluster, extent, index)
    }

    /// Like [`Self::documents`] without a barrier, for a job that has passed one or a lookup that `apply` repeats.
    pub fn lookup(self, cluster: &Cluster, extent: Extent<'_>) -> Result<Documents> {
        Documents::open(cluster, extent, 0)
    }

    /// Enters the context's transaction, if it has one, to write to these collections.
    pub async fn enter<'a>(
        self,
        service: &Service,
        context: &Context,
        extents: impl IntoIterator<Item = Extent<'a>>,
    ) -> Result<Option<Session>> {
        let Some(session) = transaction::enter(service, context).await? else { return Ok(None) };
        for extent in extents {
            self.lookup(&service.cluster, extent)?;
        }
        Ok(Some(session))
    }

    /// Lets the commit of a command confirm the read before it, if that saves a round trip. The caller then puts the result
    /// into [`Call::term`], reads with [`Barrier::Passed`], and confirms every outcome that is not committed.
    pub async fn defer_barrier(self, service: &Service, context: &Context) -> Result<Option<u64>> {
        let options = context.read_options.clone()?;
        if options.level != ReadLevel::Linearizable {
            return Ok(None);
        }
        let term = service.cluster.catch_up_unconfirmed(&context.call, options.min_index).await?;
        Ok(term.filter(|_| service.check_models(context).is_ok()))
    }

    /// Waits until this node is as recent as the context requires, for example to see the outcome of an earlier command.
    pub async fn catch_up(self, service: &Service, context: &Context) -> Result<u64> {
        Barrier::Requested.wait(service, context).await
    }

    /// Rejects a key that another request has used. `apply` does so only at the command that has the key, so a request
    /// must call this if other commands can take effect without that one.
    pub async fn reject_reused_key(self, service: &Service, context: &Context) -> Result<()> {
        if context.transaction.is_some() || context.key()?.is_none() {
            return Ok(());
        }

        self.catch_up(service, &context.for_copying().renewed(service)).await?;
        let error = service.earlier_outcome(context).await?.and_then(|outcome| outcome.result.err());
        error.filter(|error| error.key_rejection().is_some()).map_or(Ok(()), Err)
    }
}
