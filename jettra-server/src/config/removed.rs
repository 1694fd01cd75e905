//! Keys that no longer exist. Ignoring one would silently change the results of statements, so it stops the start.

use super::error::ConfigError;
use super::keys::{Key, Kind};
use super::source::Source;

/// The `help` of each key is its remedy.
pub(crate) const REMOVED_KEYS: &[&Key] = &[
    &Key {
        name: "StrictStringConversions",
        env: "JETTRA_STRICT_STRING_CONVERSIONS",
        flag: Some("strict-string-conversions"),
        kind: Kind::Switch,
        help: "to accept only one notation, give $dateFromString a format, or test the string with $regexMatch",
    },
    &Key {
        name: "SqlExactArithmetic",
        env: "JETTRA_SQL_EXACT_ARITHMETIC",
        flag: Some("sql-exact-arithmetic"),
        kind: Kind::Switch,
        help: "for exact results in a bson database, store Decimal128 values, or cast the operands to DECIMAL",
    },
    &Key {
        name: "SqlCaseGuard",
        env: "JETTRA_SQL_CASE_GUARD",
        flag: Some("sql-case-guard"),
        kind: Kind::Switch,
        help: "SQL is always checked; add the comment that an error shows to accept its finding",
    },
    &Key {
        name: "MongoDeferUniqueChecks",
        env: "JETTRA_MONGO_DEFER_UNIQUE_CHECKS",
        flag: Some("mongo-defer-unique-checks"),
        kind: Kind::Switch,
        help: "to swap unique keys, move one document to an unused key first, or use an HTTP transaction",
    },
];

/// The error for a removed key that `origin` sets to `value`.
pub(super) fn error(key: &Key, value: impl ToString, origin: Source) -> ConfigError {
    let expected = format!("deleted, because this key no longer exists: {}", key.help);
    ConfigError::Value { key: key.name, value: value.to_string(), origin, expected }
}
