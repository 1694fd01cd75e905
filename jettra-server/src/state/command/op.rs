//! The operations that a log entry can contain, and their arguments.

use std::collections::BTreeSet;
use std::sync::Arc;

use jettra_client::wire::{Role, Status};

use super::collection::CollectionAction;
use super::history::HistoryOp;
use super::reads::Reads;
use super::write::Write;
use super::{Command, Modify};
use crate::document::ValueModel;
use crate::document::{
    CollectionName, DatabaseName, Environment, Filter, IdentifiedDocument, IndexDefinition, NodeName,
};
use crate::state::model::{Audit, AuditEvent, NewEvent, PlacementUpdate, Roles, Settings, Staging};
use crate::state::model::{OldPassword, ScramVerifier};
use crate::storage::keys::CollectionId;
use bytes::Bytes;

/// The operation of a command.
#[derive(Debug, Clone, PartialEq)]
pub enum Op {
    Write(Write),
    /// Writes that are applied atomically and in order. Each sees the earlier ones.
    Batch(Vec<Write>),
    /// `unordered_batch`: a `batch` whose writes are applied one by one if they fail together.
    UnorderedBatch(Vec<Write>),
    /// `insert_slice`: the first inserts of a step of a bulk write, under the key of that step. If it fails, no outcome is
    /// stored, and the proposer sends the whole step.
    InsertSlice {
        writes: Vec<Write>,
        /// The number of inserts in the whole step.
        step_len: u64,
        /// Whether it is applied as an `unordered_batch` instead of a `batch`.
        skips_rejected: bool,
        /// Whether the answer lists the ids, which a retry needs if they were generated.
        returns_ids: bool,
    },
    /// `amend`: writes that were computed from a read. They are applied atomically if no document that was read has
    /// changed and no other one matches now. Otherwise no outcome is stored, and the proposer reads again.
    Amend {
        /// The number of documents that matched.
        matched: u64,
        /// The writes, each conditional on the revision that was read.
        writes: Vec<Write>,
        /// Set if a newly matching document must cause a conflict.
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
    /// `commit`: applies the writes of a transaction atomically if its read set is unchanged.
    Commit {
        /// The revision of the transaction's snapshot.
        since: u64,
        /// The read set.
        reads: Vec<Reads>,
        writes: Vec<Write>,
    },
    /// `load`: a chunk of an import. It is equivalent to a `commit` of saves, with a more compact encoding.
    Load {
        db: DatabaseName,
        col: CollectionName,
        /// The documents to save, in order.
        documents: Vec<IdentifiedDocument>,
    },
    /// `create_db`: does nothing if the database exists.
    CreateDatabase {
        name: DatabaseName,
        /// The engine name to report, if one was given.
        engine: Option<String>,
        /// Its value model.
        model: ValueModel,
    },
    /// `alter_db`: sets the defaults for new collections.
    AlterDatabase {
        name: DatabaseName,
        /// `None` follows the cluster setting.
        insertion_order: Option<bool>,
    },
    /// `delete_db`: does nothing if the database is absent.
    DeleteDatabase {
        name: DatabaseName,
    },
    /// `rename_db`.
    RenameDatabase {
        from: DatabaseName,
        to: DatabaseName,
        /// Whether an existing database named `to` is dropped.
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
    /// `create_collection`: does nothing if the collection exists. Creates its database if necessary.
    CreateCollection {
        db: DatabaseName,
        name: CollectionName,
    },
    /// `delete_collection`: does nothing if the collection is absent.
    DeleteCollection {
        db: DatabaseName,
        name: CollectionName,
    },
    /// `collection`: creates a collection with options, alters it, or replaces it.
    Collection {
        db: DatabaseName,
        name: CollectionName,
        action: CollectionAction,
    },
    /// `rename_collection`.
    RenameCollection {
        db: DatabaseName,
        from: CollectionName,
        to: CollectionName,
    },
    /// `create_index`: does nothing if an identical index exists.
    CreateIndex {
        db: DatabaseName,
        col: CollectionName,
        definition: Box<IndexDefinition>,
    },
    /// `delete_index`: does nothing if the index is absent.
    DeleteIndex {
        db: DatabaseName,
        col: CollectionName,
        /// The name of the index, or its comma-separated paths.
        name: String,
        /// The meaning of `name`. `None` tries the name first, then the paths.
        by: Option<IndexBy>,
    },
    /// `build_index`: runs one step of an index build.
    BuildIndex {
        collection: CollectionId,
        index: CollectionId,
    },
    /// `expire`: deletes documents whose TTL has passed.
    Expire,
    /// `build_index_up_to`: like `build_index`, for at most this many documents.
    BuildIndexUpTo {
        collection: CollectionId,
        index: CollectionId,
        documents: u64,
    },
    /// `expire_up_to`: like `expire`, for at most this many documents.
    ExpireUpTo {
        documents: u64,
    },
    /// `history`: controls the retention of history.
    History(HistoryOp),
    /// `cluster_init`: sets the cluster's identity, unless it already has one.
    ClusterInit {
        cluster_id: String,
        /// The key that signs tokens.
        token_key: Vec<u8>,
        settings: Box<Settings>,
        feature_level: u64,
    },
    /// `cluster_register`: registers a node and assigns its Raft id.
    ClusterRegister {
        /// Its `NodeID`.
        id: NodeName,
        /// The URL at which other members reach the node.
        url: String,
        /// The id of its data directory.
        incarnation: String,
        description: Option<String>,
        /// Whether a new node becomes a read replica. Ignored for a known node.
        replica: bool,
    },
    /// `cluster_deregister`: does nothing if the member is absent.
    ClusterDeregister {
        /// The member's `NodeID`.
        id: NodeName,
    },
    /// `cluster_stop`: marks the member INACTIVE.
    ClusterStop {
        /// The member's `NodeID`.
        id: NodeName,
    },
    /// `cluster_update_node`: changes the attributes of members.
    ClusterUpdateNode {
        /// Unknown members are skipped.
        nodes: Vec<NodeChange>,
    },
    /// `set_user`: creates or replaces a user.
    SetUser {
        user: NewUser,
        /// Fail with `conflict` if an administrator exists.
        only_if_no_admin: bool,
        /// The revision of the user's last change; 0 if the user must not exist.
        expected: Option<u64>,
    },
    /// `set_verifier`: stores a user's SCRAM verifier, unless the password has changed or verifiers are turned off.
    SetVerifier {
        name: String,
        /// The stored hash of the password from which the verifier was derived.
        password_hash: String,
        /// The verifier.
        verifier: ScramVerifier,
    },
    /// `note_password_use`: records that a user's retained password has just been used, unless it has ended.
    NotePasswordUse {
        name: String,
        /// The id of the password's logins.
        password_id: String,
    },
    /// `delete_user`: does nothing if the user is absent.
    DeleteUser {
        name: String,
    },
    /// `token_issue`: records a login, unless it is already recorded.
    TokenIssue {
        id: String,
        user: String,
        /// The user's revision at the login.
        user_rev: u64,
        /// The time of the login, in milliseconds since 1970.
        issued_ms: u64,
        /// The expiry unless the token is renewed, in milliseconds since 1970.
        expires_ms: u64,
    },
    /// `token_renew`: extends a token until `expires_ms`.
    TokenRenew {
        id: String,
        user: String,
        /// In milliseconds since 1970.
        expires_ms: u64,
    },
    /// `token_end`: revokes a token.
    TokenEnd {
        id: String,
        user: String,
        /// The revocation is retained until this time, by which the token has expired. In milliseconds since 1970.
        until_ms: u64,
    },
    /// `rotate_token_key`: replaces the signing key, which invalidates all tokens.
    RotateTokenKey {
        token_key: Vec<u8>,
    },
    /// `audit`: an entry of the audit log.
    Audit(Audit),
    /// `audit_events`: the denials, logins and exports that a node has collected.
    AuditEvents(Vec<AuditEvent>),
    /// `cluster_event`: an entry of the cluster event log.
    ClusterEvent(NewEvent),
    /// `digest_check`: each node records the digests of its collections as of this entry, for a later comparison.
    DigestCheck,
    /// `set_settings`: changes some of the replicated settings, by name.
    SetSettings(serde_json::Map<String, serde_json::Value>),
    /// `raise_feature_level`: does nothing if the cluster is already at or above the level.
    RaiseFeatureLevel {
        level: u64,
    },
}

/// The search of a multi-document update in one collection.
#[derive(Debug, Clone, PartialEq)]
pub struct Search {
    /// The revision up to which the proposer knows all matching documents.
    pub since: u64,
    /// The filter, as JSON.
    pub filter: Vec<u8>,
    /// Present if the filter has a collation, `$expr` or another condition that depends on it.
    pub environment: Option<Box<Environment>>,
}

impl Search {
    /// A longer filter is replaced by one that matches everything, so any concurrent save in the collection conflicts.
    const FILTER: usize = 64 << 10;

    /// A search whose matches are known up to revision `since`.
    pub fn new(since: u64, filter: &Filter) -> Search {
        let mut filter = filter.to_json();
        if filter.len() > Self::FILTER {
            filter = b"{}".to_vec();
        }
        Search { since, filter, environment: None }
    }

    /// Like [`Search::new`], with as many conjuncts of the filter as `apply` can evaluate at a feature level.
    pub fn at_level(since: u64, filter: &Filter, level: u64) -> Search {
        if !filter.has_local_condition() && !filter.has_expression() {
            return Search::new(since, &filter.replicable());
        }

        let (logged, _) = filter.logged(level);
        Search { since, filter: logged.json.into_bytes(), environment: Some(Box::new(logged.environment)) }
    }
}

/// A change of a member. Fields that are `None` stay unchanged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeChange {
    /// The member's `NodeID`.
    pub id: NodeName,
    pub role: Option<Role>,
    /// Whether the member is reachable. A reachable member that is paused always gets the status PAUSED.
    pub status: Option<Status>,
    /// Whether the member is barred from becoming the leader.
    pub paused: Option<bool>,
    /// The URL at which other members reach the node.
    pub url: Option<String>,
    /// Whether the URL that `url` replaces leads to the same process.
    pub keeps_alias: bool,
    /// An empty description removes the existing one.
    pub description: Option<String>,
    /// Whether the member should be a read replica.
    pub replica: Option<bool>,
    pub placement: Option<PlacementUpdate>,
    /// Replaces the collections that the member must not serve.
    pub quarantine: Option<BTreeSet<CollectionId>>,
    /// The bytes of memory that the member has for one log entry.
    pub entry_capacity: Option<u64>,
    /// Whether the member has been found equal to the others after its upgrade.
    pub ends_upgrade: bool,
}

impl NodeChange {
    /// An empty change for the member `id`.
    pub fn of(id: NodeName) -> Self {
        NodeChange {
            id,
            role: None,
            status: None,
            paused: None,
            url: None,
            keeps_alias: false,
            description: None,
            replica: None,
            placement: None,
            quarantine: None,
            entry_capacity: None,
            ends_upgrade: false,
        }
    }
}

/// The user that `set_user` creates or replaces.
#[derive(Clone, PartialEq, Eq)]
pub struct NewUser {
    pub name: String,
    pub roles: Arc<Roles>,
    /// The password's hash, as a PHC string.
    pub password_hash: String,
    /// Whether tokens, connections and running requests stay valid. The user must not lose a permission then.
    pub keeps_logins: bool,
    pub old_password: OldPassword,
}

impl NewUser {
    /// A change that invalidates earlier authentications.
    pub fn new(name: String, roles: impl Into<Arc<Roles>>, password_hash: String) -> Self {
        NewUser { name, roles: roles.into(), password_hash, keeps_logins: false, old_password: OldPassword::Replace }
    }
}

impl std::fmt::Debug for NewUser {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NewUser").field("name", &self.name).field("roles", &self.roles).finish_non_exhaustive()
    }
}

/// The way in which a command identifies an index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IndexBy {
    Name,
    /// By its comma-separated paths.
    Field,
}

impl IndexBy {
    /// The spelling in the log.
    pub fn as_str(self) -> &'static str {
        match self {
            IndexBy::Name => "name",
            IndexBy::Field => "field",
        }
    }

    pub fn parse(text: &str) -> Option<IndexBy> {
        [IndexBy::Name, IndexBy::Field].into_iter().find(|by| by.as_str() == text)
    }
}
