//! The request context: the caller, and the options that apply to any operation.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::budgets::write_queue::{Submitter, Turn};
use super::frame::Deadline;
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
    /// The time limits from which the deadline of `call` follows.
    pub deadline: Deadline,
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
    /// Set once a write has passed the write queue.
    pub turn: Option<Turn>,
}

impl Context {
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
