//! Corruption, backups and disaster recovery.

mod backup;
mod corruption;
mod disaster_recovery;
mod restore;
mod schedule;
