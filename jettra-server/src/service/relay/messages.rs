//! The messages of the `transaction` call between nodes.

use std::time::Duration;

use bytes::Bytes;
use jettra_client::json::JsonText;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use tokio::time::Instant;

use crate::auth::{ALL_DATABASES, Principal, Role, RoleGrant, Roles};
use crate::cluster::Call;
use crate::error::Result;
use crate::service::context::{Context, ReadOptions};
use crate::service::query::spec::{CountSpec, FindSpec};
use crate::service::shared::internal;
use crate::service::stream::Output;
use crate::state::{Authorization, Command, Models, Op, RequestKey, stamp};

/// The maximum time that a node works on a relayed request.
const MAX_TIMEOUT: Duration = Duration::from_secs(600);

/// An operation on a transaction, and its context.
#[derive(Debug, Serialize, Deserialize)]
pub struct Request {
    pub(super) transaction: String,
    pub(super) caller: Caller,
    pub(super) has_timeout: bool,
    pub(super) read_options: Result<ReadOptions>,
    pub(super) idempotency_key: Result<Option<IdempotencyKey>>,
    pub(super) operation: Operation,
}

/// The user whom the relaying node authenticated, and the time that is left. The field names are those of the `relay` call.
#[derive(Debug, Serialize, Deserialize)]
pub struct Caller {
    user: String,
    role: Role,
    rev: u64,
    #[serde(default)]
    token: Option<String>,
    #[serde(default)]
    databases: Option<Vec<String>>,
    /// See [`Roles::grants`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    grants: Vec<RoleGrant>,
    limit_ms: u64,
    id: String,
    models: Models,
}

impl Caller {
    pub fn new(context: &Context, timeout: Duration) -> Self {
        let Principal { name: user, roles, rev, token, .. } = context.principal.clone();
        let limit_ms = u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX);
        Caller {
            user,
            role: roles.role(),
            rev,
            token,
            databases: (!roles.has_all_databases()).then(|| roles.databases().to_vec()),
            grants: roles.grants().to_vec(),
            limit_ms,
            id: context.call.id.clone(),
            models: context.call.models.get(),
        }
    }

    /// The principal and the call on the receiving node.
    pub(super) fn into_parts(self) -> (Principal, Call) {
        let Caller { user: name, role, rev, token, databases, grants, limit_ms, id, models } = self;
        let roles = Roles::from_parts(role, databases.unwrap_or_else(|| vec![ALL_DATABASES.to_owned()]), grants);
        let principal = Principal { name, roles: roles.into(), rev, token, authorization: Authorization::default() };
        let call = Call {
            principal: principal.name.clone(),
            by: principal.by(),
            deadline: Instant::now() + Duration::from_millis(limit_ms).min(MAX_TIMEOUT),
            forward: true,
            id,
            address: None,
            is_step: false,
            may_split: false,
            audit: None,
            transaction_tag: None,
            lease: None,
            term: None,
            bypasses_validation: false,
            models: models.into(),
        };
        (principal, call)
    }
}

/// The serialized form of a [`RequestKey`].
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum IdempotencyKey {
    Key {
        principal: String,
        key: String,
        hash: String,
    },
    Session {
        principal: String,
        session: String,
        sequence: u64,
        acked: u64,
        #[serde(default, skip_serializing_if = "String::is_empty")]
        hash: String,
    },
}

impl From<RequestKey> for IdempotencyKey {
    fn from(key: RequestKey) -> Self {
        match key {
            RequestKey::Key { principal, key, hash } => Self::Key { principal, key, hash },
            RequestKey::Step { principal, key, .. } => Self::Key { principal, key, hash: String::new() },
            RequestKey::Session { principal, session, sequence, acked, hash } => {
                Self::Session { principal, session, sequence, acked, hash }
            }
        }
    }
}

impl From<IdempotencyKey> for RequestKey {
    fn from(key: IdempotencyKey) -> Self {
        match key {
            IdempotencyKey::Key { principal, key, hash } => Self::Key { principal, key, hash },
            IdempotencyKey::Session { principal, session, sequence, acked, hash } => {
                Self::Session { principal, session, sequence, acked, hash }
            }
        }
    }
}

/// An operation that can be part of a transaction. Each response is the JSON form of the operation's result, with rows as
/// an array.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Operation {
    Get {
        db: String,
        col: String,
        id: String,
    },
    /// A write or a batch, encoded as in the log.
    Write(JsonText),
    Find {
        db: String,
        col: String,
        spec: FindSpec,
    },
    Explain {
        db: String,
        col: String,
        spec: FindSpec,
    },
    Count {
        db: String,
        col: String,
        spec: CountSpec,
    },
    Aggregate {
        db: String,
        col: String,
        pipeline: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        collation: Option<String>,
    },
    ExplainCount {
        db: String,
        col: String,
        spec: CountSpec,
    },
    ExplainAggregate {
        db: String,
        col: String,
        pipeline: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        collation: Option<String>,
    },
    Statement {
        db: String,
        text: String,
        parameters: Vec<Box<RawValue>>,
    },
    Commit,
    Rollback,
}

impl Operation {
    pub(in crate::service) fn write(op: Op) -> Result<Self> {
        json_of(&stamp(&Command::new(op).encode_unstamped(None), 0)?).map(Operation::Write)
    }

    /// Whether the outcome is unknown if the owner does not respond.
    pub(super) fn may_write(&self) -> bool {
        matches!(self, Self::Write(_) | Self::Statement { .. } | Self::Commit | Self::Rollback)
    }
}

/// The response to [`Operation::Get`].
#[derive(Serialize, Deserialize)]
pub struct RelayedDocument {
    pub index: u64,
    /// The revision and the document.
    pub document: Option<(u64, JsonText)>,
}

/// Embeds JSON text in a message without changing its bytes.
pub(super) fn json_of(text: &[u8]) -> Result<JsonText> {
    serde_json::from_slice(text).map_err(internal)
}

pub fn bytes_of(json: JsonText) -> Bytes {
    json.into_inner().into_string().into()
}

pub fn output_of(json: JsonText) -> Output {
    Output::Complete(bytes_of(json))
}
