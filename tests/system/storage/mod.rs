//! Corruption, disk space, restarts, backups and disaster recovery.

mod backup;
mod bad_blocks;
mod continuous;
mod corruption;
mod disaster_recovery;
mod disk_space;
mod history;
mod restart;
mod restore;
mod schedule;
mod unattended;
mod undo;
