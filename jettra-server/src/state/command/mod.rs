//! Commands: what a log entry asks the state to do.
//!
//! In the log a command is a JSON object that a person can read:
//!
//! ```json
//! {"v":1,"time":1700000000000,"op":"save","db":"shop","col":"users","id":"u1","doc":{"_id":"u1","name":"Ann"}}
//! ```
//!
//! `v` is the format, `time` the leader's clock when it proposed the entry, in milliseconds since 1970. A follower that
//! passes a command on leaves `time` out and the leader splices it in with [`stamp`]. `by` says who asks, where it is not
//! a node by itself. Documents stand in it as they came
//! and are sliced out of it again, without a copy and without another look.
//!
//! A new command needs a variant of [`Op`], an arm in `encode`, `decode` and `properties`, and a function under `apply`.

mod collection;
mod decode;
mod encode;
mod history;
mod models;
mod modify;
mod names;
mod op;
mod properties;
mod reads;
mod rejection;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;
mod write;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::error::Error;

pub use collection::{CollectionAction, IndexChange};
pub use decode::CommandError;
pub use encode::stamp;
pub use history::HistoryOp;
pub use models::Models;
pub use modify::{Access, Edit, Image, Modify};
pub use op::{IndexBy, NewUser, NodeChange, Op, Search};
pub use reads::{Range, Ranges, Reads, Seen};
pub use rejection::KeyRejection;
pub use write::{Action, Condition, Version, Write};

/// The format of commands that this version writes, and the only one it reads.
pub const COMMAND_FORMAT: u64 = 1;

/// What stands in a log entry beside the command.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Head {
    /// The leader's clock when it proposed it, in milliseconds since 1970; `None` before.
    pub time_ms: Option<u64>,
    /// Who asks for it; `None` for what nodes do by themselves.
    pub by: Option<By>,
    /// The value models for which the command was prepared, from [`crate::feature::CARRIED_MODELS`] on.
    pub models: Models,
    /// Whether validators do not apply to the command, from [`crate::feature::COLLECTION_OPTIONS`] on.
    pub bypasses_validation: bool,
}

/// By which right somebody asks: what the node that was asked knew of the user. It may know less than the others, so
/// whoever carries out what is asked looks again, and refuses what has ended since: see [`super::State::may`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct By {
    /// The user's name.
    pub user: String,
    /// The revision of the user's last change; 0 in protected mode, as there is no user then.
    pub rev: u64,
    /// The token's id, where it was by a token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
}

/// A command, with the key that makes a repeat of its request harmless.
#[derive(Debug, Clone, PartialEq)]
pub struct Command {
    /// Says which request it is, where the client wants a repeat to be recognised.
    pub request: Option<RequestKey>,
    /// What to do.
    pub op: Op,
}

/// Which request a command is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RequestKey {
    /// From the header `Idempotency-Key`.
    Key {
        /// Who asks; keys of different principals do not meet.
        principal: String,
        /// The client's key.
        key: String,
        /// A hash of the request: another one under the same key is a conflict.
        hash: String,
    },
    /// From the header `Jettra-Session`.
    Session {
        /// Who asks; sessions of different principals do not meet.
        principal: String,
        /// The client's id for the session.
        session: String,
        /// The request's number in it.
        sequence: u64,
        /// The client has the answers of all requests up to this number.
        acked: u64,
    },
    /// A further command of a session's request. Its result is stored under its own key, and it is rejected once the
    /// session has acknowledged the request. In the log from [`crate::feature::SESSION_STEPS`] on.
    Step {
        /// The user of the session.
        principal: String,
        /// The client's id for the session.
        session: String,
        /// The number of the request.
        sequence: u64,
        /// The highest number that the request acknowledges.
        acked: u64,
        /// The key of this command.
        key: String,
    },
}

impl RequestKey {
    /// The key of a further command of the same request. Every attempt must give that command the same `label`, and every
    /// release must derive the same key from it.
    #[must_use]
    pub fn step(self, label: &str) -> RequestKey {
        // No key of a client contains a control character.
        let derived = |base: &str| format!("{}\u{1f}{label}", blake3::hash(base.as_bytes()));
        match self {
            Self::Key { principal, key, hash } => Self::Key { principal, key: derived(&key), hash },
            Self::Session { principal, session, sequence, acked } => {
                Self::Step { key: derived(&format!("{session}\u{1f}{sequence}")), principal, session, sequence, acked }
            }
            Self::Step { principal, session, sequence, acked, key } => {
                Self::Step { key: derived(&key), principal, session, sequence, acked }
            }
        }
    }
}

impl Command {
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

    /// Whether every node can read `encoded`, which is this command: what cannot be read in the log stops them all, at each start.
    ///
    /// # Errors
    /// `bad_request`.
    pub fn check_readable(&self, encoded: &Bytes) -> Result<(), Error> {
        // Nothing but names and documents, which were checked where they came in.
        if matches!(self.op, Op::Write(_) | Op::Batch(_) | Op::Load { .. } | Op::Modify(_)) {
            return Ok(());
        }
        Command::decode(encoded)
            .map(drop)
            .map_err(|e| Error::bad_request(format!("the request cannot be stored in the log: {e}")))
    }

    /// The form in the log, with the leader's time.
    #[cfg(test)]
    pub fn encode(&self, time_ms: u64) -> Bytes {
        encode::command(self, Some(time_ms), None, &Models::default(), false)
    }

    /// The form in which a node passes it on, for whoever asks: the leader [`stamp`]s it.
    pub fn encode_unstamped(&self, by: Option<&By>) -> Bytes {
        self.encode_with_models(by, &Models::default(), false)
    }

    /// Like [`Self::encode_unstamped`], with the value models that `apply` must check.
    pub fn encode_with_models(&self, by: Option<&By>, models: &Models, bypasses_validation: bool) -> Bytes {
        encode::command(self, None, by, models, bypasses_validation)
    }

    /// Reads a command and what stands beside it. Documents are slices of `bytes` and are taken to be checked.
    pub fn decode(bytes: &Bytes) -> Result<(Command, Head), CommandError> {
        decode::command(bytes)
    }
}
