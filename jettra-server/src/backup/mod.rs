//! Backups. A backup is one file that contains databases as of one revision.
//!
//! The file is a ZIP archive, so legacy clients and standard tools can open it. Its entries are:
//!
//! - `backup.jettra`: the records of a snapshot, in checksummed chunks, compressed with zstd
//! - `users.age`: the users, encrypted for the key in `backupUsers`, if that is set
//! - `manifest.json`: the cluster, the revision, and the count, size and digest of each collection
//!
//! An encrypted backup (format 2) has `backup.jettra.age` instead of the first, and moves the manifest's list of
//! collections to `collections.json.age`.
//!
//! The ZIP comment is a BLAKE3 hash of all preceding bytes, so corruption anywhere in the file is detected.
//! The records have this format:
//!
//! ```text
//! chunk*  u32 length (> 0), u32 CRC-32, that many bytes of records
//! end     u32 0, u64 total number of records
//! record  u32 length, u32 length, key, value; a large one spans chunks
//! ```
//!
//! - [`repository`], [`bucket`], [`names`]: where scheduled backups are stored, and under which names
//! - [`archive`], [`recovery`]: the changes between them, and the way from a backup to a later point
//! - [`timeline`], [`chain`]: keep the histories of a cluster and its copies apart
//! - [`outage`]: the retries of a restore or an upload
//! - [`space`], [`status`]: the disk reserve; the last observations of the repository
//! - [`file`], `write`: reading and writing such a file; `output`: syncing it as it grows
//! - [`shelf`]: a node's backup directory, and the backup in progress
//! - [`source`], [`clusters`], [`start`]: the folder, the timeline and the full backup that a restore reads
//! - [`keys`]: the public keys of a backup; [`newest_keys`]: those that a cluster has used last
//! - [`extract`]: rebuilds some collections from the archive

pub mod archive;
pub mod bucket;
pub mod chain;
pub mod clusters;
pub mod extract;
pub mod file;
pub mod keys;
pub mod names;
pub mod newest_keys;
pub mod outage;
mod output;
pub mod recovery;
pub mod repository;
pub mod retention;
pub mod shelf;
pub mod source;
pub mod space;
pub mod start;
pub mod status;
pub mod timeline;
mod write;
