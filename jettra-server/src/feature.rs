//! Feature levels, which keep nodes of different versions compatible during a rolling upgrade.
//!
//! The level is one replicated number. A command raises it once every member has reported that it supports the new level,
//! and nothing that needs that level is proposed before. A version refuses to open a data directory of a higher level, and a
//! cluster of a higher level does not admit it.
//!
//! During an upgrade, replicas of two versions must apply an entry to the same state. Everything that `apply` stores
//! therefore keeps its form within a level, including the text of stored errors and events, and the fields of the settings.
//!
//! Each constant below is the first level of one change. `docs/internals/feature-levels.md` is generated from their comments.

use std::sync::atomic::{AtomicU64, Ordering};

/// The highest level that this version supports.
pub const LEVEL: u64 = 14;
/// The lowest level at which a node serves clients: that of the last release.
pub const OLDEST_SERVED: u64 = 13;

// Level 2

/// From this level on, an entry names the permission that authorized it, and a token can be revoked before it expires.
pub const RIGHTS: u64 = 2;
/// From this level on, each login is stored, so that logins can be listed.
pub const LOGINS: u64 = 2;
/// From this level on, a member may be a read replica.
pub const REPLICAS: u64 = 2;
/// From this level on, the names of databases and collections may contain characters beyond ASCII.
pub const UNICODE_NAMES: u64 = 2;

// Level 3

/// From this level on, there are indexes, including TTL indexes.
pub const INDEXES: u64 = 3;

// Level 4

/// From this level on, a leader's lease lasts two heartbeats, which allows a fast failover.
pub const SUCCESSION: u64 = 4;
/// From this level on, the validation rules in `_rules` are enforced.
pub const RULES: u64 = 4;
/// From this level on, there are transactions, and checks in a batch.
pub const TRANSACTIONS: u64 = 4;
/// From this level on, there is the audit log.
pub const AUDIT: u64 = 4;
/// From this level on, there are scheduled backups.
pub const SCHEDULE: u64 = 4;
/// From this level on, a user can be deleted, and a user's permissions follow the databases for which they were granted.
pub const USERS: u64 = 4;

// Level 5

/// From this level on, rules also apply to a collection that is recreated or renamed, and their work for one command is
/// limited.
pub const RULES_HOLD: u64 = 5;
/// From this level on, a transaction conflicts if a name that it read has passed to another collection.
pub const RENAMES: u64 = 5;
/// From this level on, the results stored for retries belong to a user instead of a user name. They are limited in bytes,
/// and evicted in steps.
pub const REQUESTS: u64 = 5;
/// From this level on, the drop of an index states whether it selects the index by name or by paths.
pub const INDEX_NAMES: u64 = 5;
/// From this level on, an update of many documents is applied if its search would still find the same documents.
pub const SEARCHES: u64 = 5;
/// From this level on, the bytes that one command deletes are limited, and collections take turns in expiry.
pub const DELETES: u64 = 5;

// Level 6

/// From this level on, the key that signs tokens can be replaced.
pub const TOKEN_KEY: u64 = 6;

// Level 7

/// From this level on, there is the command `load`, and consecutive saves share one change record.
pub const BULK: u64 = 7;
/// From this level on, the memory of the index entries, references and schema errors of one command is limited.
pub const FAN_OUT: u64 = 7;

// Level 8

/// From this level on, `apply` finds and changes a single document itself.
pub const MODIFY: u64 = 8;
/// From this level on, every member accepts the `forward-batch` call.
pub const FORWARD_BATCHES: u64 = 8;
/// From this level on, a database may have the `bson` value model.
pub const BSON: u64 = 8;
/// From this level on, the cluster can store a SCRAM verifier for each user.
pub const SCRAM: u64 = 8;
/// From this level on, a commit conflicts if an index that it read has become multikey.
pub const MULTIKEY_CONFLICTS: u64 = 8;
/// From this level on, a TTL index ignores numbers that are not plausible as milliseconds, and the filters that `apply`
/// evaluates may contain date literals.
pub const DATES: u64 = 8;
/// From this level on, the last command of a restore verifies the staging database.
pub const VERIFIED_RESTORES: u64 = 8;
/// From this level on, rules, indexes and read validation are charged against the step budget of a command.
pub const APPLY_BUDGET: u64 = 8;
/// Raising a cluster to this level creates the indexes that its stored rules lack.
pub const RULE_INDEXES: u64 = 8;
/// From this level on, sessions in use are evicted after idle ones even while cluster time stands still.
pub const SESSION_EVICTION: u64 = 8;
/// From this level on, the result of `load` counts the documents that it replaced.
pub const LOAD_COUNTS: u64 = 8;
/// From this level on, every member accepts the `transaction` call, which relays an operation to a transaction's owner.
pub const TRANSACTION_RELAY: u64 = 8;

// Level 9

/// From this level on, the `modify` commands of a bulk write share log entries.
pub const SEQUENCES: u64 = 9;
/// From this level on, `$currentDate` gives each updated document its own BSON timestamp.
pub const DISTINCT_TIMESTAMPS: u64 = 9;
/// From this level on, every member accepts the `claimed` call.
pub const CLAIM_RELAY: u64 = 9;
/// From this level on, every member accepts the `activity` call.
pub const ACTIVITY: u64 = 9;
/// From this level on, indexes and collections may have a collation, and a relayed query may name one.
pub const COLLATIONS: u64 = 9;
/// From this level on, a document of a `bson` database may meet its size limit as BSON instead of as text, and `modify` may
/// carry a BSON limit.
pub const BSON_SIZES: u64 = 9;
/// From this level on, SQL's `UPDATE` and `DELETE` by id are a `modify`, which may carry computed assignments and
/// alternative ids.
pub const SQL_MODIFY: u64 = 9;
/// From this level on, a new index records the classes of values that its keys do not tell apart.
pub const INDEX_CONTENTS: u64 = 9;
/// From this level on, an index build estimates the cost of small documents instead of measuring it.
pub const ESTIMATED_BUILDS: u64 = 9;
/// From this level on, the index builds of a collection share one pass over its documents.
pub const SHARED_BUILDS: u64 = 9;
/// From this level on, an index may be hashed, wildcard, text, geospatial or hidden.
pub const INDEX_TYPES: u64 = 9;
/// From this level on, a `bson` database records each write of a transaction, with the versions that the same command
/// supersedes, and records the end of its collections before its own.
pub const BSON_EVENTS: u64 = 9;
/// From this level on, the updates that `apply` evaluates treat the fields of a DBRef and other nested `$` names as data,
/// and may have `$elemMatch` in `$all`.
pub const DBREF_UPDATES: u64 = 9;
/// From this level on, a `bson` database accepts every collection name that MongoDB accepts.
pub const BSON_NAMES: u64 = 9;
/// From this level on, the key of an `_id` in a `bson` database may exceed 512 bytes.
pub const LONG_IDS: u64 = 9;
/// From this level on, every member understands the cluster times of drivers that contain the wall clock.
pub const WALL_CLOCK_TIMES: u64 = 9;
/// From this level on, the settings for continuous backup and for the removal of uploaded backups exist.
pub const CONTINUOUS_BACKUP: u64 = 9;
/// From this level on, dropping a collection leaves a record for point-in-time restores.
pub const DROP_RECORDS: u64 = 9;
/// From this level on, a collection may have options, an index can be altered, and a rename can replace its target.
pub const COLLECTION_OPTIONS: u64 = 9;
/// From this level on, there is a recovery window, previous versions are deltas, and tombstones move to the history.
pub const HISTORY: u64 = 9;
/// From this level on, `apply` limits the size of update descriptions, rules, index definitions, index build steps and
/// errors.
pub const SIZE_LIMITS: u64 = 9;
/// From this level on, `apply` checks the session's number at every step of a request.
pub const SESSION_STEPS: u64 = 9;
/// From this level on, a command carries the value models for which it was prepared.
pub const CARRIED_MODELS: u64 = 9;
/// From this level on, the `transaction` call can explain a count or a pipeline.
pub const EXPLAIN_RELAY: u64 = 9;
/// From this level on, a failed index names a document that it cannot hold by the id that clients use.
pub const FAILED_INDEX_IDS: u64 = 9;
/// From this level on, the stored errors of transaction conflicts have their current wording.
pub const CONFLICT_MESSAGES: u64 = 9;

// Level 10

/// From this level on, commands may carry pipelines, SQL conditions, `$expr` and collations, and `modify` may merge index
/// ranges or scan a small collection.
pub const EXTENDED_MODIFY: u64 = 10;
/// From this level on, there is the command `unordered_batch`.
pub const UNORDERED_BATCHES: u64 = 10;
/// From this level on, the leader grants leases, and members exchange conflicts and report contention.
pub const LEASES: u64 = 10;
/// From this level on, the SQL assignments of a `modify` may use exact decimal arithmetic in a `bson` database.
pub const EXACT_SQL_MODIFY: u64 = 10;
/// From this level on, there is the setting `scrubIntervalMs`.
pub const SCRUB_INTERVAL: u64 = 10;
/// From this level on, there are vector indexes, and a command can replace their fields.
pub const VECTOR_INDEXES: u64 = 10;
/// From this level on, a `2dsphere` index accepts lines, polygons and the other GeoJSON geometries.
pub const STORED_SHAPES: u64 = 10;
/// From this level on, validators and the filters of partial indexes can use `$geoWithin` and `$geoIntersects`.
pub const STORED_REGIONS: u64 = 10;
/// From this level on, a validator can use `$$NOW`, which is the time of the write.
pub const VALIDATOR_TIME: u64 = 10;
/// From this level on, a replicated update keeps the sign and the signaling bit of a decimal NaN.
pub const SIGNED_NAN: u64 = 10;
/// From this level on, a `bson` database may itself have the names that MongoDB accepts.
pub const BSON_DATABASE_NAMES: u64 = 10;
/// From this level on, each redo record contains the hash of its predecessor, and an event can start a new timeline.
pub const ARCHIVE_CHAIN: u64 = 10;
/// From this level on, there is the setting `backupRecipients`. An older member would upload unencrypted files.
pub const ENCRYPTED_BACKUPS: u64 = 10;
/// From this level on, a validator is stored with the level at which it was set, and keeps the semantics of that level.
pub const VALIDATOR_LEVELS: u64 = 10;
/// From this level on, a collection may keep insertion order, and a database and the cluster have a default for that.
pub const INSERTION_ORDER: u64 = 10;
/// From this level on, a copy of a collection can take a new name, and its unchanged source can be dropped.
pub const COLLECTION_COPIES: u64 = 10;
/// From this level on, an index can reject new duplicates, and be replaced with a unique one.
pub const UNIQUE_CONVERSION: u64 = 10;
/// From this level on, replicated expressions convert the common notations of dates and numbers in strings.
pub const TEXT_CONVERSIONS: u64 = 10;
/// From this level on, a number in the path of a replicated expression in a `bson` database is a field name.
pub const NUMERIC_FIELD_NAMES: u64 = 10;
/// From this level on, replicated operators follow MongoDB for unusual operands, such as distant dates and offsets.
pub const UNUSUAL_OPERANDS: u64 = 10;
/// From this level on, the positional `$` of a replicated update may refer to an `$or` or to a parallel array.
pub const INDIRECT_POSITIONS: u64 = 10;
/// From this level on, a loop in a replicated expression evaluates its invariants once, and is charged accordingly.
pub const LOOP_INVARIANTS: u64 = 10;
/// From this level on, a replicated update in a `bson` database appends fields with numeric names in numeric order.
pub const NUMERIC_FIELD_ORDER: u64 = 10;
/// From this level on, replicated patterns in a `bson` database may use the syntax of `json` that is invalid in PCRE.
pub const PATTERN_EXTENSIONS: u64 = 10;
/// From this level on, the patterns of a validator may repeat large classes, as `\p{L}{1,100}` does.
pub const LARGE_PATTERNS: u64 = 10;
/// From this level on, the history of the catalog outlasts the recovery window, and the steps of a bulk write count as one
/// command in it.
pub const EXTENDED_WINDOW: u64 = 10;
/// Raising a cluster from below [`HISTORY`] directly to this level does not apply earlier changes of the retention.
pub const INHERITED_HISTORY: u64 = 10;
/// From this level on, a backup contains previous versions as deltas.
pub const BACKUP_DELTAS: u64 = 10;
/// From this level on, the leader may limit the documents in a step of an index build or of expiry.
pub const SIZED_STEPS: u64 = 10;
/// From this level on, members report their background jobs to each other.
pub const JOB_REPORTS: u64 = 10;
/// From this level on, a node asks the other members to kill sessions.
pub const SESSION_KILLS: u64 = 10;
/// From this level on, a restore may exceed the limits on documents, databases and collections.
pub const RESTORE_LIMITS: u64 = 10;
/// From this level on, the errors for too many databases, collections or indexes have a fault id and name their setting.
pub const COUNT_LIMIT_ERRORS: u64 = 10;
/// From this level on, dropping a database records which users lose their access.
pub const REVOKED_ACCESS: u64 = 10;
/// From this level on, a user may have several roles, and a change of a user may keep their logins.
pub const DATABASE_ROLES: u64 = 10;
/// From this level on, there is the setting `recoveryWindowLocked`.
pub const WINDOW_LOCK: u64 = 10;
/// From this level on, an update is not charged for the keys of an index whose inputs it leaves unchanged.
pub const UNCHANGED_INDEXES: u64 = 10;
/// From this level on, a new compound index over fields of one array has a key for each element.
pub const ELEMENT_KEYS: u64 = 10;
/// From this level on, an index records the paths at which it has met arrays.
pub const MULTIKEY_PATHS: u64 = 10;
/// From this level on, a duplicate key error reports the duplicate element of an array.
pub const DUPLICATE_ELEMENTS: u64 = 10;
/// From this level on, a commit validates the values and queries that were observed, and carries update operators.
pub const OBSERVED_READS: u64 = 10;
/// From this level on, a view may use `$setWindowFields`, `$fill`, `$densify`, `$median` and `$percentile`. `apply`
/// evaluates the last two.
pub const WINDOWS: u64 = 10;
/// From this level on, a view may use the other stages and operands that release 0.3.0 rejects.
pub const VIEW_SYNTAX: u64 = 10;
/// From this level on, the change log of a `bson` database records new collections, options and indexes.
pub const SCHEMA_EVENTS: u64 = 10;
/// From this level on, a node asks the other members to list their sessions, or to reset the usage of an index.
pub const MORE_ACTIVITY: u64 = 10;
/// From this level on, snapshots are compressed, and the leader answers the `log-floor` call.
pub const CATCH_UP: u64 = 10;
/// From this level on, the change records of a driver's transaction identify its session.
pub const TRANSACTION_TAGS: u64 = 10;
/// From this level on, a command carries its audit entry, and there is the command `audit_events`.
pub const ATOMIC_AUDIT: u64 = 10;

// Level 11

/// From this level on, members have a placement, and there are the autopilot's settings and its status call.
pub const AUTOPILOT: u64 = 11;
/// From this level on, `apply` ignores `normalization` when it compares a definition with an existing one. Below it, the
/// proposer sends the stored text of the collation.
pub const EQUAL_COLLATIONS: u64 = 11;
/// From this level on, replicated mathematical functions never replace a decimal128 operand with the nearest double.
pub const DECIMAL_OPERANDS: u64 = 11;
/// From this level on, a replicated `$add` or `$subtract` moves a BSON date exactly, or fails.
pub const EXACT_DATE_SUMS: u64 = 11;
/// From this level on, a replicated `$rename` that an array blocks fails with MongoDB's code.
pub const RENAME_ERRORS: u64 = 11;
/// From this level on, a field that an update pipeline computes as missing keeps its position for a later stage.
pub const MISSING_FIELD_POSITIONS: u64 = 11;
/// From this level on, the stored error for an `_id` that is not a string does not put that value in quotes.
pub const ID_TYPE_ERRORS: u64 = 11;
/// From this level on, expiry and the dates of updates follow the clock in their command while cluster time is ahead, and
/// such periods are recorded.
pub const CLOCK_ERRORS: u64 = 11;
/// From this level on, a drop records the roles that outlast it, and there is the setting `dropRevokesRoles`.
pub const ROLES_AFTER_DROPS: u64 = 11;
/// From this level on, the number of an HTTP session is rejected if another request has used it.
pub const SESSION_HASHES: u64 = 11;
/// From this level on, a bulk insert may take the command `insert_slice`, whose size depends on the load.
pub const INSERT_SLICES: u64 = 11;
/// From this level on, a commit validates the definitions of views, validators and indexes that decided its responses.
pub const DEFINITION_READS: u64 = 11;
/// From this level on, a `modify` can search an index that has further keys after those of its sort.
pub const INDEX_WALKS: u64 = 11;

// Level 12

/// From this level on, the first entry of a term has a random id, and the state records it.
pub const LEADERSHIP_IDS: u64 = 12;
/// From this level on, a member's document lists the collections in which it differs from the majority.
pub const QUARANTINE: u64 = 12;
/// From this level on, the stored settings may have `manualMoves`, which has no effect.
pub const MANUAL_MOVES: u64 = 12;
/// From this level on, there is the setting `autopilotRebalance`, and an active voter that loses its vote to a spare becomes
/// one.
pub const REBALANCING: u64 = 12;
/// From this level on, `apply` limits the memory of an entry, and members reserve more for a large one.
pub const ENTRY_MEMORY: u64 = 12;
/// From this level on, rewrites of large documents leave the recovery window before other history does.
pub const BUSY_DOCUMENTS: u64 = 12;
/// From this level on, the steps of a bulk insert do not depend on the timestamps that the server fills in.
pub const STABLE_STEPS: u64 = 12;
/// From this level on, the owner of a transaction heeds `strict`, `columns` and `format` of a forwarded statement.
pub const STATEMENT_OPTIONS: u64 = 12;
/// From this level on, a request with a cache buster has a second hash, which leaves it out.
pub const SECOND_HASHES: u64 = 12;

// Level 13

/// From this level on, a member's document has its capacity for a large entry, which counts while the member is down.
pub const MEMBER_CAPACITY: u64 = 13;
/// From this level on, a member's document keeps the alias under which it was registered.
pub const MEMBER_ALIASES: u64 = 13;
/// From this level on, there is the setting `changeStreamMs`.
pub const STREAM_RETENTION: u64 = 13;
/// From this level on, the head of an archive names the newest segments.
pub const RECENT_SEGMENTS: u64 = 13;
/// From this level on, a user can have a retained password, and a SCRAM verifier keeps its salt and its previous keys.
pub const RETAINED_PASSWORDS: u64 = 13;
/// From this level on, an erasure can request that every member cleans its files, and the members report that.
pub const FILE_CLEANUP: u64 = 13;
/// From this level on, single documents can be erased with their versions, changes and stored results.
pub const ERASURE: u64 = 13;
/// From this level on, an update is charged for the values that it reads, and may take more steps on a large document.
pub const UPDATE_WORK: u64 = 13;
/// From this level on, there is the setting `describeAppends`.
pub const DESCRIBED_APPENDS: u64 = 13;

// Level 14

/// From this level on, a new JSON Schema has one dialect, and `apply` meters formats, compilation and runs of combining marks.
pub const SCHEMA_DIALECT: u64 = 14;
/// From this level on, an update cannot add one of serde_json's private keys, and a JSON Schema reads a stored one as data.
pub const PRIVATE_KEYS: u64 = 14;
/// From this level on, the limits on stored results drop large bodies first, and evict from the user who has the most.
pub const FAIR_EVICTION: u64 = 14;

static SUPPORTED: AtomicU64 = AtomicU64::new(LEVEL);

/// The highest level that this process supports.
pub fn supported() -> u64 {
    SUPPORTED.load(Ordering::Relaxed)
}

/// Makes this process act as a version whose highest level is `level`. Upgrade tests call it before they open anything.
pub fn support(level: u64) {
    SUPPORTED.store(level, Ordering::Relaxed);
}

/// Checks that this process supports `level`, the level of `whose`.
pub fn check(level: u64, whose: &str) -> Result<(), String> {
    check_against(level, whose, supported())
}

/// Checks that `level`, the level of `whose`, does not exceed the `supported` level of a node.
pub(crate) fn check_against(level: u64, whose: &str, supported: u64) -> Result<(), String> {
    if level <= supported {
        return Ok(());
    }
    Err(format!(
        "{whose} is at feature level {level}, but this version ({}) supports at most level {supported}: start a version \
         that supports it",
        env!("CARGO_PKG_VERSION")
    ))
}
