//! The tasks that create, upload and check backups.
//!
//! - `backups`: creates scheduled backups; `copies`: uploads them; `missing_backups`: raises an alarm if one disappears
//! - `archiver`, `archive_audit`: the continuous backup and its gaps; `backup_health`: the ages of backups
//! - `transfer`: retries an upload; `idle`: slows the requests to the bucket while there are no writes
//! - `forks`: keeps the backups of a copied or rolled-back data directory apart
//! - `schedule`: the backup schedule and history, which these tasks share; `backup_view`: their confirmed state

mod archive_audit;
mod archiver;
mod backup_health;
mod backup_view;
mod backups;
mod copies;
mod forks;
mod idle;
pub mod missing_backups;
pub mod schedule;
mod transfer;

pub(super) use self::archiver::Archiver;
pub(super) use self::backup_health::BackupHealth;
pub(super) use self::backups::Backups;
pub(super) use self::copies::Copies;
pub(super) use self::forks::ForkMonitor;
