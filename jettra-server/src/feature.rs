//! Feature levels, which keep nodes of different versions compatible during a rolling upgrade.
//!
//! The level is one replicated number. A command raises it once every member has reported that it supports the new level,
//! and nothing that needs that level is proposed before. A version refuses to open a data directory of a higher level, and a
//! cluster of a higher level does not admit it.
//!
//! During an upgrade, replicas of two versions must apply an entry to the same state. Everything that `apply` stores
//! therefore keeps its form within a level, including the text of stored errors and events, and the fields of the settings.
//!
//! Each constant after [`OLDEST_SERVED`] is the first level of one change of this release. `docs/internals/feature-levels.md`
//! is generated from their comments. The gates of lower levels, which only old log entries need, are in `replay`.

use std::sync::atomic::{AtomicU64, Ordering};

/// The highest level that this version supports.
pub const LEVEL: u64 = 14;
/// The lowest level at which a node serves clients: that of the last release.
pub const OLDEST_SERVED: u64 = 13;

// Level 14

/// From this level on, a new JSON Schema has one dialect, and `apply` meters formats, compilation and runs of combining marks.
pub const SCHEMA_DIALECT: u64 = 14;
/// From this level on, an update cannot add one of serde_json's private keys, and a JSON Schema reads a stored one as data.
pub const PRIVATE_KEYS: u64 = 14;
/// From this level on, the limits on stored results drop large bodies first, and evict from the user who has the most.
pub const FAIR_EVICTION: u64 = 14;
/// From this level on, a view from level 9 is stored with that level, and keeps its semantics.
pub const VIEW_LEVELS: u64 = 14;
/// From this level on, no member has the libraries of 0.7.0, so definitions may use the patterns and schemas whose results
/// have changed since. The error for `propertyNames: false` quotes the name.
pub const LIBRARY_UPDATES: u64 = 14;
/// From this level on, the error of a unique index reports the key in a `json` database too.
pub const DUPLICATE_KEYS: u64 = 14;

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
