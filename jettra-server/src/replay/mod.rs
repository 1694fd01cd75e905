//! The gates that make `apply` repeat what an old release did with its log entries.
//!
//! The log holds commands without their outcomes. A replay must therefore accept, reject and store exactly as the release
//! that logged an entry did, or it could lose an acknowledged write. The length of an error counts too, because a `sequence`
//! ends after a number of bytes of errors. So does a stored result, because the digests cover it, and a node may go back.
//!
//! A node serves clients only from [`crate::feature::OLDEST_SERVED`] on, where every gate here is on. Only `state` and
//! `document` may use this module. `docs/internals/feature-levels.md` is generated from the comments of the gates.

#[cfg(test)]
mod tests;

/// A change of `apply` that entries below a feature level must not get.
#[derive(Debug, Clone, Copy)]
pub struct Gate {
    /// The first level with the change. To decide whether the change applies, use [`Gate::is_on`].
    pub level: u64,
    #[cfg(test)]
    name: &'static str,
}

impl Gate {
    /// Whether the change applies at a feature level.
    pub fn is_on(self, level: u64) -> bool {
        #[cfg(test)]
        if tests::is_removed(self) {
            return true;
        }
        level >= self.level
    }

    /// The last level without the change.
    pub const fn before(self) -> u64 {
        self.level - 1
    }
}

/// A constant of [`crate::feature`] is checked like a gate.
impl From<u64> for Gate {
    fn from(level: u64) -> Gate {
        Gate {
            level,
            #[cfg(test)]
            name: "",
        }
    }
}

/// The first level at which `apply` evaluates expressions. A validator that is stored without a level has its semantics.
pub const FIRST_EXPRESSIONS: u64 = 9;

macro_rules! gates {
    ($($(#[$doc:meta])* $name:ident = $level:literal;)*) => {
        $($(#[$doc])*
        pub const $name: Gate = Gate {
            level: $level,
            #[cfg(test)]
            name: stringify!($name),
        };)*

        #[cfg(test)]
        const ALL: &[Gate] = &[$($name),*];
    };
}

gates! {
    // Level 4

    /// From this level on, the validation rules in `_rules` are enforced.
    RULES = 4;
    /// From this level on, the bytes of the documents that one command patches or checks are limited.
    TRANSACTIONS = 4;
    /// From this level on, only permitted users create databases, and permissions follow their databases.
    USERS = 4;

    // Level 5

    /// From this level on, rules also apply to a collection that is recreated or renamed, and their work for one
    /// command is limited.
    RULES_HOLD = 5;
    /// From this level on, a transaction conflicts if a name that it read has passed to another collection.
    RENAMES = 5;
    /// From this level on, the results stored for retries belong to a user instead of a user name. They are limited in
    /// bytes, and evicted in steps.
    REQUESTS = 5;
    /// From this level on, the bytes that one command deletes are limited, and collections take turns in expiry.
    DELETES = 5;

    // Level 7

    /// From this level on, consecutive saves share one change record.
    BULK = 7;
    /// From this level on, the memory of the index entries, references and schema errors of one command is limited.
    FAN_OUT = 7;

    // Level 8

    /// From this level on, a `json` database rejects a document that was prepared for a `bson` one.
    BSON = 8;
    /// From this level on, a commit conflicts if an index that it read has become multikey.
    MULTIKEY_CONFLICTS = 8;
    /// From this level on, a TTL index ignores numbers that are not plausible as milliseconds, and the filters that
    /// `apply` evaluates may contain date literals.
    DATES = 8;
    /// From this level on, documents do not expire while their restore is in progress.
    VERIFIED_RESTORES = 8;
    /// From this level on, rules, indexes and read validation are charged against the step budget of a command.
    APPLY_BUDGET = 8;
    /// Raising a cluster to this level creates the indexes that its stored rules lack.
    RULE_INDEXES = 8;
    /// From this level on, sessions in use are evicted after idle ones even while cluster time stands still.
    SESSION_EVICTION = 8;
    /// From this level on, the stored result of `load` counts the documents that it replaced.
    LOAD_COUNTS = 8;

    // Level 9

    /// From this level on, `$currentDate` gives each updated document its own BSON timestamp.
    DISTINCT_TIMESTAMPS = 9;
    /// From this level on, a document of a `bson` database may meet its size limit as BSON instead of as text.
    BSON_SIZES = 9;
    /// From this level on, a new index records the classes of values that its keys do not tell apart.
    INDEX_CONTENTS = 9;
    /// From this level on, an index build estimates the cost of small documents instead of measuring it.
    ESTIMATED_BUILDS = 9;
    /// From this level on, the index builds of a collection share one pass over its documents.
    SHARED_BUILDS = 9;
    /// From this level on, a document of a `bson` database may have more than 10,000 keys in an index.
    INDEX_TYPES = 9;
    /// From this level on, a `bson` database records each write of a transaction, with the versions that the same
    /// command supersedes, and records the end of its collections before its own.
    BSON_EVENTS = 9;
    /// From this level on, updates treat the fields of a DBRef and other nested `$` names as data.
    DBREF_UPDATES = 9;
    /// From this level on, a `bson` database accepts every collection name that MongoDB accepts.
    BSON_NAMES = 9;
    /// From this level on, the key of an `_id` in a `bson` database may exceed 512 bytes.
    LONG_IDS = 9;
    /// From this level on, dropping a collection leaves a record for point-in-time restores.
    DROP_RECORDS = 9;
    /// From this level on, there is a recovery window, previous versions are deltas, and tombstones move to the
    /// history.
    HISTORY = 9;
    /// From this level on, `apply` limits the size of update descriptions, rules, index definitions, index build steps
    /// and errors.
    SIZE_LIMITS = 9;
    /// From this level on, a failed index names a document that it cannot hold by the id that clients use.
    FAILED_INDEX_IDS = 9;
    /// From this level on, the stored errors of transaction conflicts have their current wording.
    CONFLICT_MESSAGES = 9;

    // Level 10

    /// From this level on, `$mod` is charged for the distance between the exponents of decimals.
    EXTENDED_MODIFY = 10;
    /// From this level on, a `2dsphere` index accepts lines, polygons and the other GeoJSON geometries.
    STORED_SHAPES = 10;
    /// From this level on, validators and the filters of partial indexes can use `$geoWithin` and `$geoIntersects`.
    STORED_REGIONS = 10;
    /// From this level on, a validator can use `$$NOW`, which is the time of the write.
    VALIDATOR_TIME = 10;
    /// From this level on, a replicated update keeps the sign and the signaling bit of a decimal NaN.
    SIGNED_NAN = 10;
    /// From this level on, a `bson` database may itself have the names that MongoDB accepts.
    BSON_DATABASE_NAMES = 10;
    /// From this level on, each redo record contains the hash of its predecessor, and an event can start a new
    /// timeline.
    ARCHIVE_CHAIN = 10;
    /// From this level on, a validator is stored with the level at which it was set, and keeps the semantics of that
    /// level.
    VALIDATOR_LEVELS = 10;
    /// From this level on, replicated expressions convert the common notations of dates and numbers in strings.
    TEXT_CONVERSIONS = 10;
    /// From this level on, a number in the path of a replicated expression in a `bson` database is a field name.
    NUMERIC_FIELD_NAMES = 10;
    /// From this level on, replicated operators follow MongoDB for unusual operands, such as distant dates and offsets.
    UNUSUAL_OPERANDS = 10;
    /// From this level on, the positional `$` of a replicated update may refer to an `$or` or to a parallel array.
    INDIRECT_POSITIONS = 10;
    /// From this level on, a loop in a replicated expression evaluates its invariants once, and is charged accordingly.
    LOOP_INVARIANTS = 10;
    /// From this level on, a replicated update in a `bson` database appends fields with numeric names in numeric order.
    NUMERIC_FIELD_ORDER = 10;
    /// From this level on, replicated patterns in a `bson` database may use the syntax of `json` that is invalid in
    /// PCRE.
    PATTERN_EXTENSIONS = 10;
    /// From this level on, the patterns of a validator may repeat large classes, as `\p{L}{1,100}` does.
    LARGE_PATTERNS = 10;
    /// From this level on, the history of the catalog outlasts the recovery window, and the steps of a bulk write count
    /// as one command in it.
    EXTENDED_WINDOW = 10;
    /// Raising a cluster from below [`HISTORY`] directly to this level does not apply earlier changes of the retention.
    INHERITED_HISTORY = 10;
    /// From this level on, a restore may exceed the limits on documents, databases and collections.
    RESTORE_LIMITS = 10;
    /// From this level on, the errors for too many databases, collections or indexes have a fault id and name their
    /// setting.
    COUNT_LIMIT_ERRORS = 10;
    /// From this level on, dropping a database records which users lose their access.
    REVOKED_ACCESS = 10;
    /// From this level on, a conflict between changes of a user is not stored, so a retry can succeed.
    DATABASE_ROLES = 10;
    /// From this level on, an update is not charged for the keys of an index whose inputs it leaves unchanged.
    UNCHANGED_INDEXES = 10;
    /// From this level on, an index that cannot hold several fields of one array advises a rebuild in its error.
    ELEMENT_KEYS = 10;
    /// From this level on, an index records the paths at which it has met arrays.
    MULTIKEY_PATHS = 10;
    /// From this level on, a duplicate key error reports the duplicate element of an array.
    DUPLICATE_ELEMENTS = 10;
    /// From this level on, a commit skips the changes of other collections, and reports several conflicts.
    OBSERVED_READS = 10;
    /// From this level on, `apply` evaluates `$median` and `$percentile`.
    WINDOWS = 10;
    /// From this level on, the change log of a `bson` database records new collections, options and indexes.
    SCHEMA_EVENTS = 10;

    // Level 11

    /// From this level on, a member that was stopped is marked in its placement.
    AUTOPILOT = 11;
    /// From this level on, `apply` ignores `normalization` when it compares a definition with an existing one.
    EQUAL_COLLATIONS = 11;
    /// From this level on, replicated mathematical functions never replace a decimal128 operand with the nearest
    /// double.
    DECIMAL_OPERANDS = 11;
    /// From this level on, a replicated `$add` or `$subtract` moves a BSON date exactly, or fails.
    EXACT_DATE_SUMS = 11;
    /// From this level on, a replicated `$rename` that an array blocks fails with MongoDB's code.
    RENAME_ERRORS = 11;
    /// From this level on, a field that an update pipeline computes as missing keeps its position for a later stage.
    MISSING_FIELD_POSITIONS = 11;
    /// From this level on, the stored error for an `_id` that is not a string does not put that value in quotes.
    ID_TYPE_ERRORS = 11;
    /// From this level on, expiry and the dates of updates follow the clock in their command while cluster time is
    /// ahead, and such periods are recorded.
    CLOCK_ERRORS = 11;
    /// From this level on, a drop records the roles that outlast it.
    ROLES_AFTER_DROPS = 11;
    /// From this level on, the number of an HTTP session is rejected if another request has used it.
    SESSION_HASHES = 11;

    // Level 12

    /// From this level on, an active voter that loses its vote to a spare becomes one.
    REBALANCING = 12;
    /// From this level on, `apply` limits the memory of an entry.
    ENTRY_MEMORY = 12;
    /// From this level on, rewrites of large documents leave the recovery window before other history does.
    BUSY_DOCUMENTS = 12;

    // Level 13

    /// From this level on, a SCRAM verifier keeps its salt and its previous keys when the password changes.
    RETAINED_PASSWORDS = 13;
    /// From this level on, an update is charged for the values that it reads, and may take more steps on a large
    /// document.
    UPDATE_WORK = 13;
}
