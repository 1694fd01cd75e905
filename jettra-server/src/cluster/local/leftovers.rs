//! The copies of data that repairs and recoveries leave in the data directory.

use std::io;
use std::path::Path;

use super::retired;
use crate::state::Remnant;
use crate::sys::environment::Disk;

const KIND: &str = "files";
const LOCATION_PREFIX: &str = "DataDir/";

/// The directories that a working member has replaced with sound data, and the work of interrupted offline commands.
const OBSOLETE: [&str; 4] = [retired::PREFIX, "state.damaged-", "recovering", ".restoring"];
/// The directories that may be the only record of writes that a recovery or a salvage has lost.
const IRREPLACEABLE: [&str; 3] = ["before-recovery-", "salvage", "skipped"];
/// Bounds the size of a member's report.
const MAX_NAMED: usize = 32;

/// Whether `name` is one of `patterns`. A pattern that ends with a hyphen is followed by a number.
fn is_among(name: &str, patterns: &[&str]) -> bool {
    patterns.iter().any(|pattern| match name.strip_prefix(pattern) {
        Some(number) if pattern.ends_with('-') => number.parse::<u64>().is_ok(),
        Some(rest) => rest.is_empty(),
        None => false,
    })
}

/// Durably removes the obsolete directories, and returns those that remain. Blocks.
///
/// A node reads none of them, and the offline commands cannot run while it holds the lock. A crash leaves a part of a
/// directory under the same name, which the next attempt removes.
pub fn remove(data_dir: &Path, disk: &dyn Disk) -> io::Result<Vec<Remnant>> {
    let mut remains = Vec::new();
    for name in disk.list(data_dir)? {
        let removal = if is_among(&name, &IRREPLACEABLE) {
            "it may be the only record of lost writes: delete it once it is no longer needed".to_owned()
        } else if is_among(&name, &OBSOLETE) {
            let Err(error) = disk.remove_dir_all(&data_dir.join(&name)) else { continue };
            format!("the node could not delete it ({error}): delete it by hand")
        } else {
            continue;
        };
        remains.push(Remnant { kind: KIND.to_owned(), location: format!("{LOCATION_PREFIX}{name}"), removal });
    }

    // This also covers the directories that were removed before a restart.
    disk.sync_parent(&data_dir.join("state"))?;
    remains.truncate(MAX_NAMED);
    Ok(remains)
}

/// Whether `remnant` is a directory that [`remove`] has named, and that has been deleted since. Blocks.
pub fn is_gone(remnant: &Remnant, data_dir: &Path, disk: &dyn Disk) -> bool {
    let name = remnant.location.strip_prefix(LOCATION_PREFIX).filter(|_| remnant.kind == KIND);
    name.is_some_and(|name| disk.list(data_dir).is_ok_and(|names| names.iter().all(|other| other != name)))
}
