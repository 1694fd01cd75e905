//! The types of the state machine and their stored encodings.
//!
//! Nothing here accesses the store or executes a command.
//!
//! - `entry`, `outcome`, `halt`: a log entry, its result, and fatal errors
//! - `meta`: the applied position; `point`: an earlier revision or time
//! - `envelope`, `change`, `garbage`: a stored document, a change record and a garbage note
//! - `version`, `delta`: a previous version; `window`, `policy`, `retention`: which ones exist; `ledger`: their size
//! - `bulk_writes`: the log entries that count as one command in the window
//! - `index`: indexes and their entries; `insertion`: the position of a document in insertion order
//! - [`options`]: the options of a collection, and the order of a capped one
//! - `redo`: the effects of a revision, for the continuous backup; `staging`: the target of a restore
//! - `chain`: the identity of a history, for the detection of forks
//! - `rules`: the compiled validation rules
//! - `stats`, `digest`: the count, size and digest of each collection
//! - [`system`]: the system collections. Their documents are in `catalog`, `member`, `user`, `event`, `audit`,
//!   `drops`, `cluster` and `settings`; `placement`: a member's zone, priority and marks
//! - `permission`, `role`, `grants`: permissions, the roles that combine them, and the roles of a user
//! - `authorization`: the permissions on which a running request relies
//! - `progress`: the in-memory progress of maintenance
//! - `shared_map`: the copy-on-write map of the catalog and the statistics

pub mod audit;
mod authorization;
mod bulk_writes;
mod catalog;
mod chain;
mod change;
mod clock_errors;
mod cluster;
mod delta;
mod digest;
mod drops;
mod entry;
mod envelope;
mod event;
mod garbage;
mod grants;
mod halt;
mod index;
mod insertion;
mod leadership;
mod ledger;
mod member;
mod meta;
pub mod options;
mod outcome;
mod permission;
mod placement;
mod point;
mod policy;
mod progress;
mod redo;
mod retention;
mod rewrites;
mod role;
mod rules;
mod settings;
mod shared_map;
mod staging;
mod stats;
pub mod system;
mod user;
mod version;
mod window;

pub use audit::{Audit, AuditDoc, AuditEvent, AuditKind, FieldChange};
pub use authorization::Authorization;
pub use bulk_writes::ReplacedVersion;
pub use catalog::{
    Catalog, CatalogDoc, CatalogVersion, DEFAULT_ENGINE, Database, ExpiryIndex, id_text, made_at, named_at,
    options_of_doc, parse_id,
};
pub use chain::{Chain, Fingerprint, NEW_TIMELINE, short_hash};
pub use change::{Change, ChangeRecord, Changed, Saves, position_of};
pub use clock_errors::{CLOCK_DOC, ClockDoc, ClockErrors, ClockReading, Neighbours};
pub use cluster::{CLUSTER_DOC, ClusterDoc, ClusterIdentity, FEATURE_DOC, FeatureDoc, SETTINGS_DOC, SettingsDoc};
pub use digest::{CheckedCollection, DigestCheck};
pub use drops::{DropDoc, MAX_DROPS};
pub use entry::{Applied, LogEntry, MemberInfo, Payload};
pub use envelope::{Content, Envelope, Kept};
pub use event::{NewEvent, event_id};
pub use garbage::Note;
pub use grants::{ALL_DATABASES, RoleGrant, Roles};
pub use halt::{AnswerOrHalt, Halt};
pub use index::{Index, IndexState, Lives};
pub use insertion::{InsertPosition, stored_key};
pub use leadership::{Leadership, LeadershipDoc, MAX_LEADERSHIPS};
pub use ledger::{Account, Census, Ledger};
pub use member::MemberDoc;
pub use meta::{META_APPLIED, META_FORMAT, Meta, STATE_FORMAT};
pub use options::StoredOptions;
pub use outcome::{Answer, Outcome, WriteResult};
pub use permission::Permission;
pub use placement::{Placement, PlacementUpdate};
pub use point::{RestorePoint, When};
pub use policy::{DEFAULT_POLICY, Dropped, InheritedLimits, Policies, Policy};
pub use progress::{ReclaimCursors, ScrubTracker, ScrubTrackers};
pub use redo::{Effect, EffectKind, Redo, RedoWriter, checksum};
pub use retention::{RetentionRule, Verdict, VersionWalk};
pub use role::{BuiltInRole, UserRole};
pub use rules::{AllRules, RULES};
pub use settings::{
    BACKUP_CONTINUOUS, BACKUP_EVERY, BACKUP_KEEP, BACKUP_REMOVE_UPLOADED, BACKUP_TO, SCRAM_VERIFIERS, Settings,
};
pub use shared_map::SharedMap;
pub use staging::{RESTORING, Staging, StagingContents, staging_name};
pub use stats::{Stats, StatsMap};
pub use user::{BackupUser, Issued, ScramVerifier, TokenDoc, User, UserDoc};
pub use version::StoredVersion;
pub use window::Window;
