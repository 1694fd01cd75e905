//! The system's own collections. Their ids are fixed and below any that a revision gives.
//!
//! Only the visible ones have names that a request can reach; the others are in no answer, query, export or watch.

use super::halt::Halt;
use crate::storage::keys::CollectionId;

/// The database `_system`.
pub const DATABASE: u64 = 0;
/// One document a member of the cluster.
pub const CLUSTERNODES: CollectionId = CollectionId(1);
/// One document a database and a collection.
pub const CATALOG: CollectionId = CollectionId(2);
/// One document a user.
pub const USERS: CollectionId = CollectionId(3);
/// The replicated settings, the cluster's id and its token key.
pub const SETTINGS: CollectionId = CollectionId(4);
/// One document a token.
pub const TOKENS: CollectionId = CollectionId(5);
/// Tokens in the order in which they are looked at for their end.
pub const TOKEN_ORDER: CollectionId = CollectionId(6);
/// The outcome of each request with a key.
pub const REQUESTS: CollectionId = CollectionId(7);
/// Those requests, oldest first.
pub const REQUEST_ORDER: CollectionId = CollectionId(8);
/// One document a client session.
pub const SESSIONS: CollectionId = CollectionId(9);
/// Sessions in the order in which they are looked at for their end.
pub const SESSION_ORDER: CollectionId = CollectionId(10);
/// The journal of the cluster, oldest first.
pub const EVENTS: CollectionId = CollectionId(11);
/// The audit log, oldest first.
pub const AUDIT: CollectionId = CollectionId(12);

/// The SCRAM verifier of each user who has one.
pub const VERIFIERS: CollectionId = CollectionId(13);
/// The records of dropped collections, oldest first.
pub const DROPS: CollectionId = CollectionId(14);
/// The retention policies, and the dropped collections that are retained.
pub const RETENTION: CollectionId = CollectionId(15);

/// Every collection of the system.
pub const ALL: [CollectionId; 15] = [
    CLUSTERNODES,
    CATALOG,
    USERS,
    SETTINGS,
    TOKENS,
    TOKEN_ORDER,
    REQUESTS,
    REQUEST_ORDER,
    SESSIONS,
    SESSION_ORDER,
    EVENTS,
    AUDIT,
    VERIFIERS,
    DROPS,
    RETENTION,
];

/// The name of the one that holds the members.
pub const CLUSTERNODES_NAME: &str = "_clusternodes";

/// The name of the audit log.
pub const AUDIT_NAME: &str = "_audit";

/// Those that administrators can read, by name.
pub const VISIBLE: [(&str, CollectionId); 2] = [(CLUSTERNODES_NAME, CLUSTERNODES), (AUDIT_NAME, AUDIT)];

/// Whether it is one of the system's.
pub fn is_system(collection: CollectionId) -> bool {
    collection.0 < 1 << 16
}

/// Whether the recovery window covers a collection. It covers the catalog, so that past names and indexes are known.
pub fn is_versioned(collection: CollectionId) -> bool {
    !is_system(collection) || collection == CATALOG
}

/// The name of one of the system's collections, for people.
pub fn name_of(collection: CollectionId) -> &'static str {
    match collection {
        CLUSTERNODES => CLUSTERNODES_NAME,
        CATALOG => "_catalog",
        USERS => "_users",
        SETTINGS => "_settings",
        TOKENS => "_tokens",
        TOKEN_ORDER => "_tokenorder",
        REQUESTS => "_requests",
        REQUEST_ORDER => "_requestorder",
        SESSIONS => "_sessions",
        SESSION_ORDER => "_sessionorder",
        EVENTS => "_events",
        AUDIT => AUDIT_NAME,
        VERIFIERS => "_verifiers",
        DROPS => "_drops",
        RETENTION => "_retention",
        _ => "_unknown",
    }
}

/// Reads one of the system's own documents.
pub fn parse<T: serde::de::DeserializeOwned>(body: &[u8], what: &str) -> Result<T, Halt> {
    serde_json::from_slice(body).map_err(|error| Halt::damage(format!("{what} cannot be read: {error}")))
}
