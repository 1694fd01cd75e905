//! Previous versions and changes, and the rule that decides which of them exist.
//!
//! - `version`, `delta`: a previous version; `change`: a change record; `drops`: a dropped collection
//! - `window`, `policy`, `retention`: the recovery window, the limits of each collection, and the rule that combines them
//! - `bulk_writes`, `rewrites`: the share of the window that bulk writes and large documents take
//! - `ledger`: the size of the history; `garbage`: notes for the reclaimer; `point`: an earlier revision or time
//! - `erasure`: the ids of documents that are being erased
//! - `cleanup`: the requests to remove erased data from the members' files

pub(super) mod bulk_writes;
pub(super) mod change;
pub(super) mod cleanup;
pub(super) mod delta;
pub(super) mod drops;
pub(super) mod erasure;
pub(super) mod garbage;
pub(super) mod ledger;
pub(super) mod point;
pub(super) mod policy;
pub(super) mod retention;
pub(super) mod rewrites;
pub(super) mod version;
pub(super) mod window;
