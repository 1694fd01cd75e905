//! Commands: the contents of log entries, and their encoding.
//!
//! The log stores a command as a human-readable JSON object:
//!
//! ```json
//! {"v":1,"time":1700000000000,"op":"save","db":"shop","col":"users","id":"u1","doc":{"_id":"u1","name":"Ann"}}
//! ```
//!
//! `v` is the format, and `time` is the leader's clock at the proposal, in milliseconds since 1970. A follower forwards
//! a command without `time`, and the leader inserts it with [`stamp`]. `by` identifies the user, unless the command is
//! internal. Documents are embedded verbatim, and decoding neither copies nor validates them.
//!
//! A new command needs a variant of [`Op`], an arm in `encode`, `decode` and `properties`, and a function
//! under `apply`.

mod collection;
mod decode;
mod deferred;
mod definition;
mod encode;
mod erasure;
mod history;
mod memory;
mod models;
mod modify;
mod names;
mod observed;
mod op;
mod properties;
mod reads;
mod rejection;
#[cfg(test)]
mod tests;
mod write;

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use smol_str::SmolStr;

use super::model::{Audit, Authorization};
use crate::error::Error;

pub use collection::{CollectionAction, IndexChange};
pub use decode::CommandError;
pub use deferred::{DeferredUpdate, StatementContext};
pub use definition::Definition;
pub use encode::stamp;
pub use erasure::ErasureStep;
pub use history::HistoryOp;
pub use memory::Allowance;
pub use models::Models;
pub use modify::{Access, Edit, Extension, Image, Modify, Walk};
pub use observed::{ObservedQuery, ObservedValues, ScanPosition};
pub use op::{IndexBy, NewUser, NodeChange, Op, Search};
pub use reads::{Range, Ranges, ReadSet, Reads};
pub use write::{Action, Condition, Version, Write};

/// The format of commands that this version writes, and the only one it reads.
pub const COMMAND_FORMAT: u64 = 1;

/// See [`Command::is_small_write`].
const MAX_SMALL_WRITES: usize = 100;

/// The metadata of a command in the log.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Head {
    /// The leader's clock at the proposal, in milliseconds since 1970; `None` until the command is stamped.
    pub time_ms: Option<u64>,
    /// The caller; `None` for internal commands.
    pub by: Option<AuthContext>,
    /// The value models for which the command was prepared.
    pub models: Models,
    /// Whether validators do not apply to the command.
    pub bypasses_validation: bool,
    /// The audit entry that `apply` completes and stores.
    pub audit: Option<Arc<Audit>>,
    /// Identifies a transaction in its change records.
    pub transaction_tag: Option<Arc<str>>,
    pub memory: Allowance,
}

/// The caller as the receiving node authenticated them. That node may lag, so the credentials are checked again when
/// the command runs: see [`super::State::may`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "By", expecting = "struct By")]
pub struct AuthContext {
    pub user: SmolStr,
    /// The user's revision at the authentication; 0 in protected mode, which has no users.
    pub rev: u64,
    /// The token's id, if the caller used one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
    /// Exists only on the node that has authenticated the caller: see [`super::State::renew`].
    #[serde(skip)]
    pub authorization: Authorization,
}

impl AuthContext {
    /// The same credentials for a transaction or a stream, which ends with the revision of its user.
    #[must_use]
    pub fn without_renewal(self) -> AuthContext {
        AuthContext { authorization: Authorization::default(), ..self }
    }
}

/// An operation with its idempotency key.
#[derive(Debug, Clone, PartialEq)]
pub struct Command {
    /// Set if retries must be recognized.
    pub request: Option<RequestKey>,
    pub op: Op,
}

/// Identifies a request across retries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RequestKey {
    /// From the header `Idempotency-Key`.
    Key {
        /// The caller. Each principal has separate keys.
        principal: String,
        key: String,
        /// A hash of the request, which detects the reuse of a key for another request.
        hash: String,
    },
    /// From the header `Jettra-Session`.
    Session {
        /// The caller. Each principal has separate sessions.
        principal: String,
        /// The session id that the client chose.
        session: String,
        /// The number of the request within the session.
        sequence: u64,
        /// The client has received the responses to all requests up to this number.
        acked: u64,
        /// A hash of the request, or empty if it has none. `apply` ignores it below
        /// [`crate::replay::SESSION_HASHES`].
        hash: String,
    },
    /// A further command of a session's request. Its result is stored under its own key, and it is rejected once the
    /// session has acknowledged the request.
    Step {
        /// The user of the session.
        principal: String,
        /// The session id that the client chose.
        session: String,
        /// The number of the request.
        sequence: u64,
        /// The highest number that the request acknowledges.
        acked: u64,
        /// As in [`Self::Session`].
        hash: String,
        /// The key of this command.
        key: String,
    },
}

impl RequestKey {
    /// Separates the hashes of a request that has two.
    pub const HASH_SEPARATOR: char = '|';

    /// Whether two requests have a hash in common.
    pub fn is_same_request(first_hash: &str, hash: &str) -> bool {
        first_hash.split(Self::HASH_SEPARATOR).any(|first| hash.split(Self::HASH_SEPARATOR).any(|hash| hash == first))
    }

    /// Whether two uses of a session's number are different requests. A use without a hash counts as a retry, because
    /// it may have preceded an upgrade.
    pub fn is_other_request(first_hash: &str, hash: &str) -> bool {
        !first_hash.is_empty() && !hash.is_empty() && !Self::is_same_request(first_hash, hash)
    }

    /// The key of a further command of the same request. Every attempt must give that command the same `label`, and every
    /// release must derive the same key from it.
    #[must_use]
    pub fn step(self, label: &str) -> RequestKey {
        // No key of a client contains a control character.
        let derived = |base: &str| format!("{}\u{1f}{label}", blake3::hash(base.as_bytes()));
        match self {
            Self::Key { principal, key, hash } => Self::Key { principal, key: derived(&key), hash },
            Self::Session { principal, session, sequence, acked, hash } => Self::Step {
                key: derived(&format!("{session}\u{1f}{sequence}")),
                principal,
                session,
                sequence,
                acked,
                hash,
            },
            Self::Step { principal, session, sequence, acked, hash, key } => {
                Self::Step { key: derived(&key), principal, session, sequence, acked, hash }
            }
        }
    }
}

impl Command {
    /// The most statements of a `sequence` that is a small write.
    pub const MAX_SMALL_SEQUENCE: usize = 10;

    /// A command without a request key.
    pub fn new(op: Op) -> Self {
        Command { request: None, op }
    }

    /// Whether `apply` recognizes a second copy, so that the command may be sent again.
    pub fn is_idempotent(&self) -> bool {
        match &self.op {
            Op::Sequence { commands, .. } => commands.iter().all(Command::is_idempotent),
            _ => self.request.is_some(),
        }
    }

    /// Whether it is a whole request that writes a few documents. Large writes take smaller steps beside such requests.
    pub(in crate::state) fn is_small_write(&self) -> bool {
        let count = match &self.op {
            Op::Write(_) | Op::Modify(_) => 1,
            Op::Sequence { commands, .. } => {
                return commands.len() <= Self::MAX_SMALL_SEQUENCE
                    && commands.first().is_some_and(Command::is_small_write);
            }
            Op::Batch(writes) | Op::UnorderedBatch(writes) | Op::Amend { writes, .. } | Op::Commit { writes, .. } => {
                writes.len()
            }
            _ => return false,
        };
        count <= MAX_SMALL_WRITES && !matches!(self.request, Some(RequestKey::Step { .. }))
    }

    /// Checks that `encoded`, the encoding of this command, can be decoded. An undecodable entry would halt every node
    /// at every start.
    ///
    /// # Errors
    /// `bad_request`.
    pub fn check_readable(&self, encoded: &Bytes) -> Result<(), Error> {
        // These contain only names and documents, which were validated on arrival.
        if matches!(
            self.op,
            Op::Write(_)
                | Op::Batch(_)
                | Op::UnorderedBatch(_)
                | Op::InsertSlice { .. }
                | Op::Load { .. }
                | Op::Modify(_)
        ) {
            return Ok(());
        }
        Command::decode(encoded)
            .map(drop)
            .map_err(|e| Error::bad_request(format!("the request cannot be stored in the log: {e}")))
    }

    /// Encodes the command as the log stores it, with `time_ms` as the leader's time.
    #[cfg(test)]
    pub fn encode(&self, time_ms: u64) -> Bytes {
        self.encode_with(&Head { time_ms: Some(time_ms), ..Head::default() })
    }

    /// Encodes the command without a time, which the leader adds with [`stamp`].
    pub fn encode_unstamped(&self, by: Option<&AuthContext>) -> Bytes {
        self.encode_with(&Head { by: by.cloned(), ..Head::default() })
    }

    /// Encodes the command with its metadata.
    pub fn encode_with(&self, head: &Head) -> Bytes {
        encode::command(self, head)
    }

    /// Decodes a command and its metadata. Documents are slices of `bytes` and are assumed to be valid.
    pub fn decode(bytes: &Bytes) -> Result<(Command, Head), CommandError> {
        decode::command(bytes)
    }
}
