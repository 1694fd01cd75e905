//! The sending side: finds the node that owns a transaction and calls it.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use jettra_client::wire::ErrorCode;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::messages::{Caller, Operation, Request};
use crate::cluster::Cluster;
use crate::error::{Error, Result};
use crate::peers::PeerError;
use crate::raft::{Envelope, refuses};
use crate::service::context::Context;
use crate::service::shared::Service;
use crate::state::MemberDoc;
use crate::transaction;

/// The other node that owns the context's transaction, if there is one.
pub fn owner(service: &Service, context: &Context) -> Option<Box<Owner>> {
    Owner::of(service, context.transaction.as_deref()?)
}

/// Another member, and a transaction that it owns.
pub struct Owner {
    pub member: MemberDoc,
    pub transaction: String,
    cluster: Arc<Cluster>,
}

impl Owner {
    /// The owner of a transaction, unless that is this node or no current member.
    pub fn of(service: &Service, id: &str) -> Option<Box<Owner>> {
        let consensus = service.cluster.running().filter(|consensus| !transaction::is_on(id, consensus.id()))?;
        let member = consensus.state().members().into_iter().find(|member| transaction::is_on(id, member.raft_id))?;
        Some(Box::new(Owner { member, transaction: id.to_owned(), cluster: service.cluster.clone() }))
    }

    /// Runs an operation other than a commit or a rollback on the owner. The future is boxed to keep those of local
    /// operations small.
    ///
    /// # Errors
    /// `not_found` if the owner has exited; otherwise as [`call_member`].
    pub(in crate::service) fn call<'a, T: DeserializeOwned + Send + 'a>(
        &'a self,
        service: &'a Service,
        context: &'a Context,
        operation: Operation,
    ) -> BoxFuture<'a, Result<T>> {
        Box::pin(async move {
            match self.send(service, context, operation).await {
                Ok(result) => Ok(result),
                Err(error) => Err(self.explain(error).await),
            }
        })
    }

    /// Runs an operation on the owner, and leaves a failure to the caller.
    pub(in crate::service) async fn send<T: DeserializeOwned>(
        &self,
        service: &Service,
        context: &Context,
        operation: Operation,
    ) -> Result<T> {
        // A commit or a rollback keeps half of its time to decide through the log.
        let is_end = matches!(operation, Operation::Commit | Operation::Rollback);
        let timeout = context.call.left() / if is_end { 2 } else { 1 };
        let may_write = operation.may_write();

        let request = Request {
            transaction: self.transaction.clone(),
            caller: Caller::new(context, timeout),
            has_timeout: context.deadline.is_chosen(),
            read_options: context.read_options.clone(),
            idempotency_key: context.key().map(|key| key.map(Into::into)),
            operation,
        };
        call_member(service, &self.member, ("/raft/rpc/transaction", request), timeout, may_write).await
    }

    /// Replaces the error of a relayed operation with `not_found` if the transaction was lost with its owner.
    pub async fn explain(&self, error: Error) -> Error {
        if self.has_exited(&error).await { self.transaction_lost() } else { error }
    }

    /// Whether `error` occurred because the owner's process is no longer running.
    async fn has_exited(&self, error: &Error) -> bool {
        matches!(error.code(), ErrorCode::Unavailable | ErrorCode::Timeout)
            && refuses(&self.member.url, self.cluster.environment()).await
    }

    pub(in crate::service) fn transaction_lost(&self) -> Error {
        transaction::not_found(
            &self.transaction,
            &format!("it ended with {}, which has stopped or does not respond", self.member.id),
        )
    }
}

/// Calls another member on behalf of a client.
///
/// # Errors
/// The member's error; `unavailable` at once if it is known to be down. If it does not respond: `timeout` (outcome
/// unknown) if `may_write`, otherwise `unavailable`.
pub async fn call_member<T: DeserializeOwned>(
    service: &Service,
    member: &MemberDoc,
    (path, body): (&str, impl Serialize),
    timeout: Duration,
    may_write: bool,
) -> Result<T> {
    let consensus = service.cluster.consensus()?;
    let no_response = || format!("{} must serve this request and does not respond", member.id);
    // A call that has begun is not abandoned, because the member may be at work on it.
    if service.cluster.local.is_down(&consensus, member.raft_id) {
        return Err(Error::unavailable(format!("{}: try again", no_response())));
    }

    let peer = service.cluster.peers.member(member.raft_id, &member.url);
    let envelope = Envelope { cluster: consensus.cluster().to_owned(), from: consensus.id(), to: member.raft_id, body };
    peer.call_json(path, &envelope, timeout).await.map_err(|error| match error {
        PeerError::Refused(error) => error,
        PeerError::NoAnswer { .. } if may_write => Error::in_doubt(&no_response()),
        error => Error::unavailable(format!("{}: {}: try again", no_response(), error.outside())),
    })
}
