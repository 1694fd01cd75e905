//! Reads and writes the checksummed JSON files in the data directory.

use std::io;
use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::sys::checksummed;
use crate::sys::environment::Disk;

/// The value in the file at `path`; `None` if there is no such file. Blocks.
///
/// # Errors
/// I/O errors; a corrupt file.
pub fn read<T: DeserializeOwned>(path: &Path, disk: &dyn Disk) -> io::Result<Option<T>> {
    let Some(bytes) = disk.read(path)? else { return Ok(None) };
    checksummed::read_json(&bytes).map(Some).ok_or_else(|| checksummed::damaged(path))
}

/// Replaces the file at `path` atomically. Blocks until it is durable.
pub fn write<T: Serialize>(path: &Path, value: &T, disk: &dyn Disk) -> io::Result<()> {
    disk.write(path, &checksummed::json(value)?)
}
