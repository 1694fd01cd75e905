//! The system collections. Their ids are fixed, and lower than any id derived from a revision.
//!
//! Requests can name only those in [`VISIBLE`].

use super::halt::Halt;
use crate::storage::keys::CollectionId;

/// The database `_system`.
pub const DATABASE: u64 = 0;
/// One document per cluster member.
pub const CLUSTERNODES: CollectionId = CollectionId(1);
/// One document per database, collection, index and set of options.
pub const CATALOG: CollectionId = CollectionId(2);
/// One document per user.
pub const USERS: CollectionId = CollectionId(3);
/// The replicated settings, the cluster's id and its token key.
pub const SETTINGS: CollectionId = CollectionId(4);
/// One document per token.
pub const TOKENS: CollectionId = CollectionId(5);
/// The eviction queue of tokens.
pub const TOKEN_ORDER: CollectionId = CollectionId(6);
/// The outcomes of idempotent requests, by request key.
pub const REQUESTS: CollectionId = CollectionId(7);
/// The eviction queue of requests, below [`crate::feature::FAIR_EVICTION`].
pub const REQUEST_ORDER: CollectionId = CollectionId(8);
/// One document per client session.
pub const SESSIONS: CollectionId = CollectionId(9);
/// The eviction queue of sessions, below [`crate::feature::FAIR_EVICTION`].
pub const SESSION_ORDER: CollectionId = CollectionId(10);
/// The cluster event log, oldest first.
pub const EVENTS: CollectionId = CollectionId(11);
/// The audit entries of changes, oldest first.
pub const AUDIT: CollectionId = CollectionId(12);

/// The SCRAM verifier of each user who has one.
pub const VERIFIERS: CollectionId = CollectionId(13);
/// The records of dropped collections, oldest first.
pub const DROPS: CollectionId = CollectionId(14);
/// The retention policies, and the dropped collections that are retained.
pub const RETENTION: CollectionId = CollectionId(15);

/// The audit entries of denied requests and failed logins, oldest first.
pub const AUDIT_DENIALS: CollectionId = CollectionId(16);
/// The audit entries of successful logins, oldest first.
pub const AUDIT_LOGINS: CollectionId = CollectionId(17);
/// The audit entries of exports and backups, oldest first.
pub const AUDIT_EXPORTS: CollectionId = CollectionId(18);
/// The audit entries that precede membership changes, oldest first. [`AUDIT`] has only final outcomes.
pub const AUDIT_INTENTS: CollectionId = CollectionId(19);
/// The recent leaderships, oldest first.
pub const LEADERSHIPS: CollectionId = CollectionId(20);
/// The requests to clean the members' files, and their progress.
pub const CLEANUPS: CollectionId = CollectionId(21);
/// The eviction queues of each user's requests and sessions.
pub const USER_QUEUES: CollectionId = CollectionId(22);
/// The entries of those queues.
pub const USER_QUEUE_ENTRIES: CollectionId = CollectionId(23);

/// All system collections.
pub const ALL: [CollectionId; 23] = [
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
    AUDIT_DENIALS,
    AUDIT_LOGINS,
    AUDIT_EXPORTS,
    AUDIT_INTENTS,
    LEADERSHIPS,
    CLEANUPS,
    USER_QUEUES,
    USER_QUEUE_ENTRIES,
];

/// The name of [`CLUSTERNODES`].
pub const CLUSTERNODES_NAME: &str = "_clusternodes";

pub const AUDIT_NAME: &str = "_audit";

/// The system collections that administrators can read.
pub const VISIBLE: [(&str, CollectionId); 2] = [(CLUSTERNODES_NAME, CLUSTERNODES), (AUDIT_NAME, AUDIT)];

pub fn is_system(collection: CollectionId) -> bool {
    collection.0 < 1 << 16
}

/// Whether the recovery window covers a collection. It covers the catalog, so that past names and indexes are known.
pub fn is_versioned(collection: CollectionId) -> bool {
    !is_system(collection) || collection == CATALOG
}

/// The name of a system collection in messages.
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
        AUDIT_DENIALS => "_auditdenials",
        AUDIT_LOGINS => "_auditlogins",
        AUDIT_EXPORTS => "_auditexports",
        AUDIT_INTENTS => "_auditintents",
        LEADERSHIPS => "_leaderships",
        CLEANUPS => "_cleanups",
        USER_QUEUES => "_userqueues",
        USER_QUEUE_ENTRIES => "_userqueueentries",
        _ => "_unknown",
    }
}

/// Parses a document of a system collection. An invalid one is corruption; `what` names it in the error.
pub fn parse<T: serde::de::DeserializeOwned>(body: &[u8], what: &str) -> Result<T, Halt> {
    serde_json::from_slice(body).map_err(|error| Halt::damage(format!("{what} cannot be read: {error}")))
}
