//! The replicated state machine: applies log entries to a multi-version document store, and reads it.
//!
//! The revision of an entry is its log index plus a fixed base. An entry's writes reach the store atomically:
//!
//! ```text
//!   entry 812 ──► stage ──► CURRENT  7,"ann"        the newest version, revision 812
//!                           HISTORY  7,"ann",!640   the previous version, usually as a delta
//!                           CHANGES  812,0          the record for change streams and conflict checks
//!                           STATS    7              the count, bytes and digest of collection 7
//! ```
//!
//! A reader with a [`Pin`] at revision 700 finds that the newest version is too new, and takes the latest previous one up
//! to 700. It does not block the writer. The catalog, members, users, settings and sessions are documents of `_system`,
//! so the same code versions, exports and digests them.
//!
//! # Invariants
//!
//! - `apply` is deterministic. It uses no clock, random number, network or hash order: times and ids are in the command.
//! - No outcome, digest or step count depends on local facts: the batching of entries, pins, caches or the progress of
//!   maintenance.
//! - A change to anything that `apply` decides or stores, including error texts, needs a new [`crate::feature`] level.
//! - An [`Error`](crate::error::Error) is the same on every replica and discards the command's writes. A failure that is
//!   local, such as corruption or an unknown command, must be a [`Halt`], which stops the state machine.
//! - The applied position is in the same batch as the writes, so after a crash the log replays from the last checkpoint.
//! - Nothing that a pin can see is deleted.
//! - Retention never readmits a version, because another replica may have deleted it. A delta depends only on newer
//!   versions, and versions expire oldest first.
//!
//! The design follows Schneider, *Implementing Fault-Tolerant Services Using the State Machine Approach* (1990). Commits
//! are validated as in Kung and Robinson, *On Optimistic Methods for Concurrency Control* (1981), and retries use the
//! client sessions of Ongaro, *Consensus: Bridging Theory and Practice* (2014).
//!
//! # Layout
//!
//! Bottom up, above [`document`](crate::document) and [`storage`](crate::storage):
//!
//! - `model`: the stored types and their encodings; `command`: the commands and their encoding
//! - `view`, `pins`: the in-memory state at one revision, and the revisions that readers hold
//! - `footprint`: whether an unapplied command can change the result of a read
//! - `versions`: finds the versions of a document and expands deltas
//! - `positions`, `timeline`: caches of the ranks of documents and the times of revisions
//! - `vectors`: the cache of quantized vectors
//! - `stage`: buffers the writes of consecutive entries; `apply`: executes commands on a stage
//! - `machine`: [`State`], the interface for the rest of the node; `prefetch`: warms the caches for `apply`
//! - `feed`: wakes the readers of the change log
//! - `read`: documents, changes, snapshots and backups
//! - `upkeep`: garbage collection and integrity checks
//! - `salvage`: builds a state from the readable records of corrupt ones

mod apply;
mod command;
mod feed;
mod footprint;
mod large_documents;
mod machine;
mod model;
mod pins;
mod positions;
mod prefetch;
mod read;
mod salvage;
mod stage;
#[cfg(test)]
mod tests;
mod timeline;
mod upkeep;
mod vectors;
mod versions;
mod view;

#[cfg(debug_assertions)]
pub use apply::set_apply_hook;
pub use apply::{MAX_TOUCHED_BYTES, UNMETERED_STEPS, is_operation_error, upsert_conflict};
pub use command::ErasureStep;
pub use command::{
    Access, Action, Allowance, AuthContext, CollectionAction, Command, Condition, Edit, Extension, HistoryOp, Image,
    IndexBy, IndexChange, Models, Modify, NewUser, NodeChange, Op, Range, ReadSet, Reads, RequestKey, Search, Version,
    Walk, Write, stamp,
};
pub use command::{DeferredUpdate, Definition, Head, ObservedQuery, ObservedValues, ScanPosition, StatementContext};
pub use feed::{Scope, Subscription, Unread};
pub use footprint::{Footprint, ReadFootprint};
pub use machine::State;
pub use model::system::{CATALOG, CLUSTERNODES_NAME as CLUSTERNODES};
pub use model::{ALL_DATABASES, Authorization, BuiltInRole, Permission, RoleGrant, Roles, check_source};
pub use model::{
    Audit, BACKUP_CONTINUOUS, BACKUP_EVERY, BACKUP_KEEP, BACKUP_REMOVE_UPLOADED, BACKUP_TO, Change, Changed,
    CheckedCollection, CommandResult, DigestCheck, Halt, Index, IndexState, LogEntry, MemberDoc, MemberInfo, NewEvent,
    Outcome, Payload, RESTORING, RULES, Redo, SCRAM_VERIFIERS, ScramVerifier, Settings, Staging, StagingContents,
    Stats, User, UserRole, When, WriteResult, created_revision, staging_name,
};
pub use model::{AuditEvent, AuditKind, CatalogVersion, Fingerprint, InsertPosition, NEW_TIMELINE};
pub use model::{CleanupProgress, CleanupStep, Cleanups, Remnant};
pub use model::{ClockErrors, ClockReading, Neighbours, RestorePoint};
pub use model::{ERASED_ID, result_erased};
pub use model::{Leadership, Placement, PlacementUpdate};
pub use model::{OldPassword, RetainedPassword, ScramKeys, ScramVerifiers};
pub use pins::Pin;
pub use prefetch::Prefetch;
pub use read::{
    AsOf, CappedOrder, Changes, ChangesLimit, CollectionView, Doc, Expander, Importer, Past, RestoreSelection, Saved,
    Tally,
};
pub use read::{
    AuditScan, CachedVectors, ChangeAccess, ErasureAction, ErasurePlan, Fill, PurgedResults, ResumeSearch, VectorReader,
};
pub use salvage::{Loss, SalvagedLog, members_in, salvage};
pub use upkeep::{
    Backlog, Difference, Erasure, HistorySweep, Quarantines, Replay, SCRUB_STEP, Scrub, Scrubbed, StoreCleanup,
    VectorWarmer, compare,
};
pub use vectors::{Candidate, Extent, FilterRanges, QuantizedQuery, RowSet, VectorTable};

pub use crate::storage::keys::CollectionId;
