//! Reads the state, on any thread and concurrently with `apply`.
//!
//! A read of several records takes a [`Pin`](super::Pin) to see one revision. Nothing here writes to a store that is in
//! use.
//!
//! - `documents`: documents and their versions; `collection`: a collection with its indexes, for queries
//! - `near`: read-ahead for lookups; `positions`: documents by rank; `capped`: documents in insertion order
//! - `system`: catalog, members, users and settings; `logins`: tokens; `journal`: the cluster event log
//! - `changes`: the change log; `audit`: the audit log; `vectors`: the vector cache at a revision
//! - `seconds`: the cluster time of a revision; `library_changes`: what the last release evaluates differently
//! - `resume`: the oldest complete position of a change stream; `occupancy`: the use of the cluster-wide limits
//! - `as_of`: any moment in the recovery window; `history`: the extent of that window, and sizes
//! - `backup`: the records of a backup; `past`, `past_catalog`: a backup as of an earlier moment
//! - `snapshot`, `import`: export and import the whole state; `version_stream`: the deltas among their records

mod as_of;
mod audit;
mod backup;
mod capped;
mod changes;
mod clock;
mod collection;
mod documents;
mod erased_indexes;
mod erased_results;
mod erasure;
mod evictions;
mod expiry;
mod history;
mod import;
mod journal;
mod library_changes;
mod logins;
mod near;
mod occupancy;
mod past;
mod past_catalog;
mod positions;
mod resume;
mod seconds;
mod snapshot;
mod system;
mod vectors;
mod version_stream;

pub use as_of::AsOf;
pub use audit::AuditScan;
pub use backup::Saved;
pub use capped::CappedOrder;
pub use changes::{ChangeAccess, Changes, ChangesLimit};
pub use collection::CollectionView;
pub use documents::Doc;
pub use erased_results::PurgedResults;
pub use erasure::{ErasureAction, ErasurePlan};
pub use import::{Importer, Tally};
pub use occupancy::Fill;
pub use past::{Past, RestoreSelection};
pub use resume::ResumeSearch;
pub(super) use vectors::IndexedField;
pub use vectors::{CachedVectors, VectorReader};
pub use version_stream::Expander;
