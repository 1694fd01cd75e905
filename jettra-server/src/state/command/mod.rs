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
//! Adding a command is one variant of [`Op`], one arm in `encode` and `decode`, and one function under `apply`.

mod decode;
mod encode;
mod reads;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;

use bytes::Bytes;
use jettra_client::wire::{EventKind, Role, Status};
use serde::{Deserialize, Serialize};

use super::model::{Audit, NewEvent, Settings, Staging, UserRole, staging_name};
use crate::document::json::parse_u64;
use crate::document::names::shown;
use crate::document::{
    CollectionName, DatabaseName, DocumentId, Filter, IdentifiedDocument, IndexDefinition, MergePatch, NodeName,
};
use crate::error::Error;
use crate::feature;
use crate::storage::keys::CollectionId;

pub use decode::CommandError;
pub use encode::stamp;
pub use reads::{Range, Ranges, Reads, Seen};

/// The format of commands that this version writes, and the only one it reads.
pub const COMMAND_FORMAT: u64 = 1;

/// What stands in a log entry beside the command.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Head {
    /// The leader's clock when it proposed it, in milliseconds since 1970; `None` before.
    pub time_ms: Option<u64>,
    /// Who asks for it; `None` for what nodes do by themselves.
    pub by: Option<By>,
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
}

/// What documents were searched for that are changed together, all in one collection.
#[derive(Debug, Clone, PartialEq)]
pub struct Search {
    /// The revision up to which it is known which they are.
    pub since: u64,
    /// What they all pass, as JSON.
    pub filter: Vec<u8>,
}

impl Search {
    /// A longer filter lets everything pass: then any other write to the collection is in the way.
    const FILTER: usize = 64 << 10;

    /// Documents that pass `filter`, up to revision `since`.
    pub fn new(since: u64, filter: &Filter) -> Search {
        let mut filter = filter.to_json();
        if filter.len() > Self::FILTER {
            filter = b"{}".to_vec();
        }
        Search { since, filter }
    }
}

/// What a command does.
#[derive(Debug, Clone, PartialEq)]
pub enum Op {
    /// One write.
    Write(Write),
    /// Writes that are carried out together or not at all, in order; a later one sees the earlier ones.
    Batch(Vec<Write>),
    /// `amend`: writes that were made of documents as they were read, and carried out together where none of those has
    /// changed since, and no others have come. Else nothing is done, and nothing kept of the request: whoever asks reads again.
    Amend {
        /// How many documents were meant.
        matched: u64,
        /// The writes, each with the condition that its document is as it was read.
        writes: Vec<Write>,
        /// What was searched for, where any further document like that would be changed too.
        search: Option<Search>,
    },
    /// `commit`: a transaction, whose writes are carried out together where it would read now what it has read.
    Commit {
        /// The revision that it has read at.
        since: u64,
        /// What it has read.
        reads: Vec<Reads>,
        /// What it writes, in order.
        writes: Vec<Write>,
    },
    /// `load`: a part of a file. It does what a `commit` of as many saves does, in half the bytes.
    Load {
        /// The database.
        db: DatabaseName,
        /// The collection.
        col: CollectionName,
        /// What is saved there, in order.
        documents: Vec<IdentifiedDocument>,
    },
    /// `create_db`: fine where it exists.
    CreateDatabase {
        /// Its name.
        name: DatabaseName,
        /// The engine to report, where one was named.
        engine: Option<String>,
    },
    /// `delete_db`: fine where it is absent.
    DeleteDatabase {
        /// Its name.
        name: DatabaseName,
    },
    /// `rename_db`: in the place of one that has the name, where it `replaces`.
    RenameDatabase {
        /// Its name now.
        from: DatabaseName,
        /// Its name from then on.
        to: DatabaseName,
        /// Whether one that has that name already is dropped.
        replaces: bool,
    },
    /// `finish_restore`: gives the staging area of a restore its final name, if its contents are the verified ones.
    FinishRestore {
        /// The staging area and its final name.
        staging: Staging,
        /// See [`StagingContents::fingerprint`](super::StagingContents::fingerprint).
        fingerprint: String,
    },
    /// `create_collection`: fine where it exists; creates the database too.
    CreateCollection {
        /// Its database.
        db: DatabaseName,
        /// Its name.
        name: CollectionName,
    },
    /// `delete_collection`: fine where it is absent.
    DeleteCollection {
        /// Its database.
        db: DatabaseName,
        /// Its name.
        name: CollectionName,
    },
    /// `rename_collection`.
    RenameCollection {
        /// Its database.
        db: DatabaseName,
        /// Its name now.
        from: CollectionName,
        /// Its name from then on.
        to: CollectionName,
    },
    /// `create_index`: fine where there is the same.
    CreateIndex {
        /// Its database.
        db: DatabaseName,
        /// Its collection.
        col: CollectionName,
        /// What it is.
        definition: Box<IndexDefinition>,
    },
    /// `delete_index`: fine where it is absent.
    DeleteIndex {
        /// Its database.
        db: DatabaseName,
        /// Its collection.
        col: CollectionName,
        /// Its name, or its paths with commas between them.
        name: String,
        /// Which of the two; absent: its name, and where there is none its paths.
        by: Option<IndexBy>,
    },
    /// `build_index`: takes the next documents into an index.
    BuildIndex {
        /// The collection's number.
        collection: CollectionId,
        /// The index's number.
        index: CollectionId,
    },
    /// `expire`: deletes documents whose time is over.
    Expire,
    /// `cluster_init`: gives the cluster its identity, once.
    ClusterInit {
        /// The cluster's id.
        cluster_id: String,
        /// The key that signs tokens.
        token_key: Vec<u8>,
        /// The settings to start with.
        settings: Settings,
        /// The feature level to start with.
        feature_level: u64,
    },
    /// `cluster_register`: gives a node its id in Raft.
    ClusterRegister {
        /// Its `NodeID`.
        id: NodeName,
        /// Where the others reach it.
        url: String,
        /// The id of its data directory.
        incarnation: String,
        /// What an administrator says of it.
        description: Option<String>,
        /// Whether a node that is not known yet is to be a read replica; a known one stays what it is.
        replica: bool,
    },
    /// `cluster_deregister`: fine where it is absent.
    ClusterDeregister {
        /// The member's `NodeID`.
        id: NodeName,
    },
    /// `cluster_stop`: marks the member INACTIVE.
    ClusterStop {
        /// The member's `NodeID`.
        id: NodeName,
    },
    /// `cluster_update_node`: what the leader has seen of the members.
    ClusterUpdateNode {
        /// What to change; a member that is not there is passed over.
        nodes: Vec<NodeChange>,
    },
    /// `set_user`: creates or replaces a user.
    SetUser {
        /// The user.
        user: NewUser,
        /// Do it only while there is no administrator; else `conflict`.
        only_if_no_admin: bool,
        /// Do it only where the user was changed at this revision last; 0: where there is none.
        expected: Option<u64>,
    },
    /// `delete_user`: fine where there is none.
    DeleteUser {
        /// The name.
        name: String,
    },
    /// `token_issue`: somebody has logged in, and got a token; fine where that is known.
    TokenIssue {
        /// The token's id.
        id: String,
        /// Whose it is.
        user: String,
        /// The user's revision at that time.
        user_rev: u64,
        /// When it was issued, in milliseconds since 1970.
        issued_ms: u64,
        /// When it ends unless it is used before, in milliseconds since 1970.
        expires_ms: u64,
    },
    /// `token_renew`: a token lives until `expires_ms`.
    TokenRenew {
        /// The token's id.
        id: String,
        /// Whose it is.
        user: String,
        /// In milliseconds since 1970.
        expires_ms: u64,
    },
    /// `token_end`: a token is good no more.
    TokenEnd {
        /// The token's id.
        id: String,
        /// Whose it is.
        user: String,
        /// It is remembered until then, in milliseconds since 1970: by itself it would have ended by that time.
        until_ms: u64,
    },
    /// `rotate_token_key`: tokens are signed with another key from now on, and all earlier ones end.
    RotateTokenKey {
        /// The new one.
        token_key: Vec<u8>,
    },
    /// `audit`: an entry of the audit log.
    Audit(Audit),
    /// `cluster_event`: a line for the journal.
    ClusterEvent(NewEvent),
    /// `digest_check`: each node keeps the digests of its collections as they are at this entry.
    DigestCheck,
    /// `set_settings`: changes some of the replicated settings, by name.
    SetSettings(serde_json::Map<String, serde_json::Value>),
    /// `raise_feature_level`: the nodes may write what this level knows; fine where it is so already.
    RaiseFeatureLevel {
        /// The level.
        level: u64,
    },
}

impl Op {
    /// Whether it brings documents or collections in. What does not takes them away, or is the little that people and the
    /// cluster need so that they can: it goes on while a disk is nearly full.
    pub fn brings_in(&self) -> bool {
        match self {
            Op::Write(write) => write.brings_in(),
            Op::Batch(writes) | Op::Amend { writes, .. } | Op::Commit { writes, .. } => {
                writes.iter().any(Write::brings_in)
            }
            Op::Load { .. }
            | Op::CreateDatabase { .. }
            | Op::RenameDatabase { .. }
            | Op::FinishRestore { .. }
            | Op::CreateCollection { .. }
            | Op::RenameCollection { .. }
            | Op::CreateIndex { .. }
            | Op::BuildIndex { .. } => true,
            Op::DeleteDatabase { .. }
            | Op::DeleteCollection { .. }
            | Op::DeleteIndex { .. }
            | Op::Expire
            | Op::ClusterInit { .. }
            | Op::ClusterRegister { .. }
            | Op::ClusterDeregister { .. }
            | Op::ClusterStop { .. }
            | Op::ClusterUpdateNode { .. }
            | Op::SetUser { .. }
            | Op::DeleteUser { .. }
            | Op::TokenIssue { .. }
            | Op::TokenRenew { .. }
            | Op::TokenEnd { .. }
            | Op::RotateTokenKey { .. }
            | Op::Audit(_)
            | Op::ClusterEvent(_)
            | Op::DigestCheck
            | Op::SetSettings(_)
            | Op::RaiseFeatureLevel { .. } => false,
        }
    }

    /// Whether it modifies the staging area of a restore other than by dropping all of it.
    pub fn modifies_staging(&self) -> bool {
        let is_staging = |name: &str| staging_name(name).is_some();
        let inside = |db: &DatabaseName, col: &CollectionName| is_staging(db.as_str()) || is_staging(col.as_str());
        match self {
            Op::Write(write) => inside(&write.db, &write.col),
            Op::Batch(writes) | Op::Amend { writes, .. } | Op::Commit { writes, .. } => {
                writes.iter().any(|write| inside(&write.db, &write.col))
            }
            Op::Load { db, col, .. }
            | Op::CreateCollection { db, name: col }
            | Op::CreateIndex { db, col, .. }
            | Op::DeleteIndex { db, col, .. } => inside(db, col),
            Op::RenameCollection { db, from, to } => inside(db, from) || inside(db, to),
            Op::CreateDatabase { name: db, .. } | Op::DeleteCollection { db, .. } => is_staging(db.as_str()),
            Op::RenameDatabase { from, to, .. } => is_staging(from.as_str()) || is_staging(to.as_str()),
            _ => false,
        }
    }
}

impl Write {
    fn brings_in(&self) -> bool {
        !matches!(self.action, Action::Delete { .. } | Action::Check { .. })
    }
}

/// One write to one document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Write {
    /// The database.
    pub db: DatabaseName,
    /// The collection.
    pub col: CollectionName,
    /// What to do.
    pub action: Action,
    /// What must be so before.
    pub condition: Option<Condition>,
}

/// What a write does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Replace or create.
    Save(IdentifiedDocument),
    /// Merge a patch into a document that is there.
    Update {
        /// The document.
        id: DocumentId,
        /// The change.
        patch: MergePatch,
    },
    /// Delete; fine where it is absent.
    Delete {
        /// The document.
        id: DocumentId,
    },
    /// Only see to it that the condition holds.
    Check {
        /// The document.
        id: DocumentId,
    },
    /// Make a superseded state the newest one again.
    RestoreVersion {
        /// The document.
        id: DocumentId,
        /// Which state.
        version: Version,
    },
}

impl Condition {
    /// Refuses a document that is at `rev`, or not there, where it should not be so.
    ///
    /// # Errors
    /// `conflict` with the actual `rev`; 0 where there is none.
    pub fn check(self, rev: Option<u64>, id: &DocumentId) -> Result<(), Error> {
        let id = shown(id.as_str());
        match (self, rev) {
            (Condition::Absent, None) => Ok(()),
            (Condition::Rev(wanted), Some(rev)) if wanted == rev => Ok(()),
            (Condition::Rev(wanted), Some(rev)) => Err(Error::conflict(format!(
                "document {id} has revision {rev}, not {wanted}; read it again and repeat the change"
            ))
            .with("rev", rev)),
            (Condition::Rev(wanted), None) => Err(Error::conflict(format!(
                "document {id} does not exist and revision {wanted} was expected; read it again"
            ))
            .with("rev", 0)),
            (Condition::Absent, Some(rev)) => {
                Err(Error::conflict(format!("document {id} exists already, at revision {rev}")).with("rev", rev))
            }
        }
    }
}

impl Action {
    /// The document it is about.
    pub fn id(&self) -> &DocumentId {
        match self {
            Action::Save(document) => &document.id,
            Action::Update { id, .. }
            | Action::Delete { id }
            | Action::Check { id }
            | Action::RestoreVersion { id, .. } => id,
        }
    }
}

/// What must be so for a write to be carried out; else it answers `conflict` with the actual `rev`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Condition {
    /// The document is there and has this revision (`If-Match`).
    Rev(u64),
    /// The document is not there (`If-None-Match: *`).
    Absent,
}

/// A superseded state of a document. As text it is `<time>_<rev>`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version {
    /// Cluster time of the write, in milliseconds since 1970.
    pub time_ms: u64,
    /// The revision of the write.
    pub rev: u64,
}

impl std::fmt::Display for Version {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}_{}", self.time_ms, self.rev)
    }
}

impl std::str::FromStr for Version {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let number = |text: &str| parse_u64(text.as_bytes());
        let parts = text.split_once('_').and_then(|(time, rev)| Some((number(time)?, number(rev)?)));
        let (time_ms, rev) = parts.ok_or_else(|| {
            Error::not_found(format!("{} is no version; take one of those that GET /api/versions lists", shown(text)))
        })?;
        Ok(Version { time_ms, rev })
    }
}

/// What changes of a member; `None` stays as it is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeChange {
    /// The member's `NodeID`.
    pub id: NodeName,
    /// Its part in Raft.
    pub role: Option<Role>,
    /// Whether it is heard. A paused member that is heard has the status PAUSED, whatever is said here.
    pub status: Option<Status>,
    /// Whether it may not be elected.
    pub paused: Option<bool>,
    /// Where the others reach it.
    pub url: Option<String>,
    /// What an administrator says of it; an empty one takes it away.
    pub description: Option<String>,
    /// Whether it is to be a read replica.
    pub replica: Option<bool>,
}

impl NodeChange {
    /// No change of the member `id`.
    pub fn of(id: NodeName) -> Self {
        NodeChange { id, role: None, status: None, paused: None, url: None, description: None, replica: None }
    }
}

/// A user to be stored.
#[derive(Clone, PartialEq, Eq)]
pub struct NewUser {
    /// The name.
    pub name: String,
    /// What the user may do.
    pub role: UserRole,
    /// The password's hash, as a PHC string.
    pub password_hash: String,
    /// The databases the user may use; `*` is all.
    pub databases: Vec<String>,
}

impl std::fmt::Debug for NewUser {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NewUser").field("name", &self.name).field("role", &self.role).finish_non_exhaustive()
    }
}

/// What an index is called by.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IndexBy {
    /// Its name.
    Name,
    /// Its paths, with commas between them.
    Field,
}

impl IndexBy {
    /// As the log has it.
    pub fn as_str(self) -> &'static str {
        match self {
            IndexBy::Name => "name",
            IndexBy::Field => "field",
        }
    }

    /// The one that is written so.
    pub fn parse(text: &str) -> Option<IndexBy> {
        [IndexBy::Name, IndexBy::Field].into_iter().find(|by| by.as_str() == text)
    }
}

impl Op {
    /// The feature level from which on it may be in the log: a version of a lower one could not read it.
    pub fn feature_level(&self) -> u64 {
        let plain = |db: &DatabaseName, col: &CollectionName| db.is_plain() && col.is_plain();
        let is_plain = match self {
            Op::CreateIndex { definition, .. } if definition.filter.as_ref().is_some_and(Filter::has_date) => {
                return feature::DATES;
            }
            Op::DeleteIndex { by: Some(_), .. } => return feature::INDEX_NAMES,
            Op::Amend { .. } | Op::CreateIndex { .. } | Op::DeleteIndex { .. } | Op::BuildIndex { .. } | Op::Expire => {
                return feature::INDEXES;
            }
            Op::SetUser { expected: Some(_), .. } | Op::DeleteUser { .. } => return feature::USERS,
            Op::Commit { .. } => return feature::TRANSACTIONS,
            Op::Batch(writes) if writes.iter().any(|write| matches!(write.action, Action::Check { .. })) => {
                return feature::TRANSACTIONS;
            }
            Op::SetSettings(changes) if changes.keys().any(|name| name.starts_with("backup")) => {
                return feature::SCHEDULE;
            }
            Op::ClusterEvent(event) if event.kind == EventKind::Backup => return feature::SCHEDULE,
            Op::Load { .. } => return feature::BULK,
            Op::FinishRestore { .. } => return feature::VERIFIED_RESTORES,
            Op::Audit(_) => return feature::AUDIT,
            Op::RotateTokenKey { .. } => return feature::TOKEN_KEY,
            Op::TokenEnd { .. } => return feature::RIGHTS,
            Op::TokenIssue { .. } => return feature::LOGINS,
            Op::ClusterRegister { replica: true, .. } => return feature::REPLICAS,
            Op::ClusterUpdateNode { nodes } if nodes.iter().any(|node| node.replica.is_some()) => {
                return feature::REPLICAS;
            }
            Op::Write(write) => plain(&write.db, &write.col),
            Op::Batch(writes) => writes.iter().all(|write| plain(&write.db, &write.col)),
            Op::CreateDatabase { name, .. } | Op::DeleteDatabase { name } => name.is_plain(),
            Op::RenameDatabase { replaces: true, .. } => return feature::TRANSACTIONS,
            Op::RenameDatabase { from, to, .. } => from.is_plain() && to.is_plain(),
            Op::CreateCollection { db, name } | Op::DeleteCollection { db, name } => plain(db, name),
            Op::RenameCollection { db, from, to } => plain(db, from) && to.is_plain(),
            _ => true,
        };
        if is_plain { 1 } else { feature::UNICODE_NAMES }
    }
}

impl Command {
    /// A command without a request key.
    pub fn new(op: Op) -> Self {
        Command { request: None, op }
    }

    /// Whether every node can read `encoded`, which is this command: what cannot be read in the log stops them all, at each start.
    ///
    /// # Errors
    /// `bad_request`.
    pub fn check_readable(&self, encoded: &Bytes) -> Result<(), Error> {
        // Nothing but names and documents, which were checked where they came in.
        if matches!(self.op, Op::Write(_) | Op::Batch(_) | Op::Load { .. }) {
            return Ok(());
        }
        Command::decode(encoded)
            .map(drop)
            .map_err(|e| Error::bad_request(format!("this cannot be kept in the log: {e}")))
    }

    /// The form in the log, with the leader's time.
    #[cfg(test)]
    pub fn encode(&self, time_ms: u64) -> Bytes {
        encode::command(self, Some(time_ms), None)
    }

    /// The form in which a node passes it on, for whoever asks: the leader [`stamp`]s it.
    pub fn encode_unstamped(&self, by: Option<&By>) -> Bytes {
        encode::command(self, None, by)
    }

    /// Reads a command and what stands beside it. Documents are slices of `bytes` and are taken to be checked.
    pub fn decode(bytes: &Bytes) -> Result<(Command, Head), CommandError> {
        decode::command(bytes)
    }
}
