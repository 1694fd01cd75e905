//! The operations that a log entry can contain, and their arguments.

use jettra_client::wire::{Role, Status};

use super::collection::CollectionAction;
use super::history::HistoryOp;
use super::reads::Reads;
use super::write::Write;
use super::{Command, Modify};
use crate::document::ValueModel;
use crate::document::{CollectionName, DatabaseName, Filter, IdentifiedDocument, IndexDefinition, NodeName};
use crate::state::model::ScramVerifier;
use crate::state::model::{Audit, NewEvent, Settings, Staging, UserRole};
use crate::storage::keys::CollectionId;
use bytes::Bytes;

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
        /// A document to repeat in the answer, so that a retry of the request gets it too.
        returned: Option<Bytes>,
    },
    /// `modify`: finds one document and changes it.
    Modify(Box<Modify>),
    /// `sequence`: commands that share an entry, but succeed, fail and are retried one by one.
    Sequence {
        /// `modify` commands, each with its own request key.
        commands: Vec<Command>,
        /// Whether the first failure ends the sequence.
        is_ordered: bool,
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
        /// Its value model.
        model: ValueModel,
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
        /// See [`StagingContents::fingerprint`](crate::state::StagingContents::fingerprint).
        fingerprint: String,
        /// Whether an existing database is an error instead of being replaced.
        only_new: bool,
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
    /// `collection`: creates a collection with options, alters it, or replaces it.
    Collection {
        /// Its database.
        db: DatabaseName,
        /// Its name.
        name: CollectionName,
        /// What to do.
        action: CollectionAction,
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
    /// `history`: controls the retention of history.
    History(HistoryOp),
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
    /// `set_verifier`: stores a user's SCRAM verifier, unless the password has changed or verifiers are turned off.
    SetVerifier {
        /// The user's name.
        name: String,
        /// The stored hash of the password from which the verifier was derived.
        password_hash: String,
        /// The verifier.
        verifier: ScramVerifier,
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
