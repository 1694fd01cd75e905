//! The request context: the caller, and the options that apply to any operation.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::budgets::write_queue::{LastApplied, Submitter};
use super::sessions::SessionId;
use crate::auth::Principal;
use crate::cluster::{Call, Consistency};
use crate::document::{CollectionName, DatabaseName};
use crate::error::Result;
use crate::state::RequestKey;

/// A collection and its database.
pub type Namespace = (DatabaseName, CollectionName);

/// The protocol-neutral part of a request.
///
/// Clients send some options with every request. An invalid option is therefore kept as an error, and fails only the
/// operations that use it.
#[derive(Debug, Clone)]
pub struct Context {
    /// The authenticated user.
    pub principal: Principal,
    /// The deadline, the request id, and whether the request may be forwarded to the leader.
    pub call: Call,
    /// Whether the caller chose the deadline. Otherwise long operations use their own default.
    pub has_timeout: bool,
    /// The deadline of queries and searches, which replaces their default timeouts. Each wait for the cluster still ends
    /// with the deadline of `call`.
    pub work_deadline: Option<Instant>,
    /// Set if the write has waited in the queue while the cluster committed nothing. That counts towards its default timeout.
    pub stall: Option<LastApplied>,
    /// The id of the transaction that the operation belongs to.
    pub transaction: Option<String>,
    /// The driver's session, with which the operation and its cursor can be killed.
    pub session: Option<SessionId>,
    /// How recent a read must be.
    pub read_options: Result<ReadOptions>,
    /// Identifies retries of the same write. The fingerprint in it is stored, so a protocol must never change how it
    /// computes the fingerprint.
    pub idempotency_key: Result<Option<RequestKey>>,
    /// For a client that receives documents as BSON: the size of the largest that it may write.
    pub max_bson_bytes: Option<usize>,
    /// Set if the request may be a write whose client can disconnect.
    pub submitter: Option<Arc<Submitter>>,
}

impl Context {
    /// Adds a deadline that the caller chose. It replaces the default ones, but not an earlier one of the caller.
    pub fn set_deadline(&mut self, deadline: Instant) {
        self.call.deadline = if self.has_timeout { self.call.deadline.min(deadline) } else { deadline };
        self.work_deadline = Some(self.call.deadline);
        self.has_timeout = true;
    }

    /// The context for reading the source of a write. Whichever consistency the client uses for its reads, a write must
    /// copy neither stale documents nor quarantined ones.
    pub(super) fn for_copying(&self) -> Context {
        Context { read_options: Ok(ReadOptions::default()), ..self.clone() }
    }

    /// The idempotency key, for an operation that uses it.
    pub fn key(&self) -> Result<Option<RequestKey>> {
        self.idempotency_key.clone()
    }
}

/// The consistency level of a read; see [`Consistency`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReadLevel {
    #[default]
    Linearizable,
    Lease,
    Local,
}

/// How recent the state must be that a read sees.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct ReadOptions {
    pub level: ReadLevel,
    /// The log index that this node must have applied.
    pub min_index: Option<u64>,
    /// The number of entries that a local read may lag behind.
    pub max_lag: Option<u64>,
}

impl ReadOptions {
    pub(super) fn consistency(self) -> Consistency {
        match self.level {
            ReadLevel::Linearizable => Consistency::Linearizable,
            ReadLevel::Lease => Consistency::Lease,
            ReadLevel::Local => Consistency::Local { max_lag: self.max_lag },
        }
    }
}
