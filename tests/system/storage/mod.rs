//! Corruption, disk space, restarts, backups and disaster recovery.

mod all_corrupt;
pub mod archive_forks;
pub mod archive_recovery;
mod archive_restore;
mod backup;
mod bad_blocks;
mod bucket_faults;
pub mod continuous;
mod corruption;
mod disaster_recovery;
mod disk_space;
mod encryption;
mod garbage;
mod history;
mod past_definitions;
mod restart;
mod restore;
mod restored_keys;
mod retention;
mod schedule;
mod schedule_changes;
mod scrub;
mod slowed_writes;
mod unattended;
mod undo;
mod undo_obstacles;
mod users_key;
