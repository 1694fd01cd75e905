//! Backups: one file that holds databases as they were at one revision.
//!
//! It is a ZIP, so that old clients and people can look into it:
//!
//! - `backup.jettra`: the records of a snapshot, in chunks with a checksum each, packed with zstd
//! - `users.age`: the users, where that is asked for: see [`users`]
//! - `manifest.json`: what it is: cluster, revision, and of each collection its count, bytes and digest
//!
//! Its comment is a BLAKE3 hash of all that stands before: a byte that differs anywhere is found.
//!
//! ```text
//! chunk*  u32 length > 0 of the records, u32 CRC-32 of them, records
//! end     u32 0, u64 records in all
//! record  u32 length, u32 length, key, value; a large one spans chunks
//! ```
//!
//! - [`repository`], [`bucket`], [`names`]: where scheduled backups are stored, and under which names
//! - [`archive`], [`recovery`]: the changes between them, and the way from a backup to a later point
//! - [`timeline`], [`chain`]: keep the histories of a cluster and its copies apart
//! - [`outage`]: the retries of a restore
//! - [`space`], [`status`]: the disk reserve; the last observations of the repository
//! - [`file`]: writing and reading such a file; `output`: syncing it as it grows
//! - [`shelf`]: the backups that a node has, and the one that it is writing
//! - [`users`]: sealed for whoever holds a key

pub mod archive;
pub mod bucket;
pub mod chain;
pub mod file;
pub mod names;
pub mod outage;
mod output;
pub mod recovery;
pub mod repository;
pub mod retention;
pub mod shelf;
pub mod space;
pub mod status;
pub mod timeline;
pub mod users;
