//! The types of the state machine and their stored encodings.
//!
//! Nothing here accesses the store or executes a command.
//!
//! - `entry`, `outcome`, `halt`: a log entry, its result, and fatal errors
//! - `meta`: the applied position; `envelope`: a stored document; [`system`]: the system collections
//! - [`catalog`]: databases, collections and indexes
//! - `history`: previous versions, change records and their retention; `backup`: the records of backups and restores
//! - [`access`]: users, roles and the audit log; `cluster`: members, settings and events
//! - `digest`: the comparison of replicas; `progress`: the in-memory progress of maintenance

pub mod access;
mod backup;
pub mod catalog;
mod cluster;
mod digest;
mod entry;
mod envelope;
mod halt;
mod history;
mod meta;
mod outcome;
mod progress;
mod redacted_outcome;
pub mod system;
mod user_queue;

pub use access::audit::{Audit, AuditDoc, AuditEvent, AuditKind, FieldChange};
pub use access::authorization::Authorization;
pub use access::grants::{ALL_DATABASES, RoleGrant, Roles};
pub use access::passwords::{LoginGroup, OldPassword, RetainedPassword, ScramKeys, ScramVerifiers};
pub use access::permission::Permission;
pub use access::role::{BuiltInRole, UserRole};
pub use access::user::{BackupUser, Issued, ScramVerifier, TokenDoc, User, UserDoc, password_salt};
pub use backup::chain::{Chain, Fingerprint, NEW_TIMELINE, short_hash};
pub use backup::redo::{Effect, EffectKind, Redo, RedoWriter, checksum};
pub use backup::staging::{RESTORING, Staging, StagingContents, staging_name};
pub use catalog::index::{EntrySpans, Index, IndexState};
pub use catalog::insertion::{InsertPosition, stored_key};
pub use catalog::options::StoredOptions;
pub use catalog::rules::{AllRules, RULES};
pub use catalog::shared_map::SharedMap;
pub use catalog::stats::{Stats, StatsMap};
pub use catalog::{
    Catalog, CatalogDoc, CatalogVersion, DEFAULT_ENGINE, Database, ExpiryIndex, created_revision, id_text, named_at,
    options_of_doc, parse_id,
};
pub use cluster::clock_errors::{CLOCK_DOC, ClockDoc, ClockErrors, ClockReading, Neighbours};
pub use cluster::event::{NewEvent, event_id};
pub use cluster::leadership::{Leadership, LeadershipDoc};
pub use cluster::member::{MemberDoc, check_source};
pub use cluster::placement::{Placement, PlacementUpdate};
pub use cluster::settings::{
    BACKUP_CONTINUOUS, BACKUP_EVERY, BACKUP_KEEP, BACKUP_REMOVE_UPLOADED, BACKUP_TO, SCRAM_VERIFIERS, Settings,
};
pub use cluster::{CLUSTER_DOC, ClusterDoc, ClusterIdentity, FEATURE_DOC, FeatureDoc, SETTINGS_DOC, SettingsDoc};
pub use cluster::{VIEW_LEVEL_DOC, ViewLevelDoc};
pub use digest::{CheckedCollection, DigestCheck};
pub use entry::{Applied, LogEntry, MemberInfo, Payload};
pub use envelope::{Content, Envelope, HistorySummary};
pub use halt::{ApplyError, Halt};
pub use history::bulk_writes::ReplacedVersion;
pub use history::change::{Change, ChangeRecord, Changed, Saves, position_of};
pub use history::cleanup::{CLEANUPS_DOC, CleanupProgress, CleanupReport, CleanupStep, Cleanups, Remnant};
pub use history::drops::{DropDoc, MAX_DROPS};
pub use history::erasure::{ERASED_ID, ErasedIds, ErasureCounts};
pub use history::garbage::Note;
pub use history::ledger::{Account, Census, Ledger};
pub use history::point::{RestorePoint, When};
pub use history::policy::{DEFAULT_POLICY, Dropped, InheritedLimits, MAX_DROPPED_COLLECTIONS, Policies, Policy};
pub use history::retention::{RetentionRule, Verdict, VersionWalk};
pub use history::version::StoredVersion;
pub use history::window::Window;
pub use meta::{META_APPLIED, META_FORMAT, Meta, STATE_FORMAT};
pub use outcome::{CommandResult, Outcome, WriteResult};
pub use progress::{ReclaimCursors, ScrubTracker, ScrubTrackers};
pub use redacted_outcome::result_erased;
pub use user_queue::{QueueEntry, QueueKind, UserQueue};
