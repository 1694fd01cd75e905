//! Backups, their schedule, and restores.

pub mod alter_backup_schedule;
pub mod create_backup;
pub mod drop_backup;
pub mod fetch_backup;
mod options;
pub mod restore;
pub mod schedule_backups;
pub mod show_backup_schedule;
pub mod show_backups;
pub mod show_restores;
pub mod undo;
pub mod verify_backup;
