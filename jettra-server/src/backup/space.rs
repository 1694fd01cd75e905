//! Keeps backups out of the disk reserve.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use super::output::SyncingWriter;
use crate::sys::host_metrics::disk_space;

/// The bytes that a copy writes between two checks.
const STEP_BYTES: u64 = 1 << 20;

/// The free space of the backup directory.
pub struct Space {
    pub backup_dir: PathBuf,
    pub data_dir: PathBuf,
    /// The current reserve of the data directory's disk, in bytes.
    pub reserve: Box<dyn Fn() -> u64 + Send + Sync>,
}

impl Space {
    pub fn free(&self) -> u64 {
        disk_space(&self.backup_dir).filter(|(total, _)| *total > 0).map_or(u64::MAX, |(_, free)| free)
    }

    /// The bytes that must stay free. On the data disk that is more than the reserve, so that a backup never causes a
    /// write to be rejected.
    pub fn reserved(&self) -> u64 {
        let device = |dir: &Path| std::fs::metadata(dir).map(|dir| dir.dev()).ok();
        let reserve = if device(&self.backup_dir) == device(&self.data_dir) { (self.reserve)() } else { 0 };
        reserve.saturating_add(reserve / 2)
    }

    /// Checks that `bytes` more, and a write buffer, fit.
    ///
    /// # Errors
    /// [`io::ErrorKind::StorageFull`].
    pub fn check(&self, bytes: u64) -> io::Result<()> {
        let (free, reserved) = (self.free(), self.reserved());
        if free.saturating_sub(reserved) >= bytes.saturating_add(STEP_BYTES) {
            return Ok(());
        }
        let message = format!(
            "the backup does not fit: {free} bytes are free, and {reserved} are reserved for the data: delete backups, \
             keep fewer, copy them to a bucket, or move BackupDir to another disk"
        );
        Err(io::Error::new(io::ErrorKind::StorageFull, message))
    }

    /// Where a restore from an archive keeps decrypted documents. Unlike the backup directory, it is private.
    pub fn scratch_dir(&self) -> PathBuf {
        self.data_dir.join("archive-restore")
    }

    /// Whether `bytes` more fit into [`Self::scratch_dir`], with the margin of [`Self::reserved`].
    pub fn fits_scratch(&self, bytes: u64) -> bool {
        let reserve = (self.reserve)();
        let needed = reserve.saturating_add(reserve / 2).saturating_add(bytes);
        disk_space(&self.data_dir).is_none_or(|(total, free)| total == 0 || free >= needed)
    }

    /// Copies to a file in the backup directory for as long as there is space. Blocks.
    ///
    /// # Errors
    /// Those of [`Self::check`], and I/O errors.
    pub fn copy(&self, mut from: impl Read, to: &File) -> io::Result<()> {
        let mut to = SyncingWriter::new(to);
        loop {
            self.check(0)?;
            if io::copy(&mut from.by_ref().take(STEP_BYTES), &mut to)? < STEP_BYTES {
                return Ok(());
            }
        }
    }
}
