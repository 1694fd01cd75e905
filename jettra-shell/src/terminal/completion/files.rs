//! The names of local files.

use crate::commands::expand_home;

/// The number of entries of a directory that a key press may read.
const MAX_ENTRIES: usize = 20_000;

/// The paths that start with `prefix`. A directory ends with a slash.
pub fn starting_with(prefix: &str) -> Vec<String> {
    let (directory, begun) = prefix.split_at(prefix.rfind('/').map_or(0, |slash| slash + 1));
    let Ok(entries) = std::fs::read_dir(&*expand_home(if directory.is_empty() { "." } else { directory })) else {
        return Vec::new();
    };

    let mut paths = Vec::new();
    for entry in entries.take(MAX_ENTRIES).flatten() {
        let Ok(name) = entry.file_name().into_string() else { continue };
        if name.starts_with(begun) && !(begun.is_empty() && name.starts_with('.')) {
            paths.push(format!("{directory}{name}{}", if entry.path().is_dir() { "/" } else { "" }));
        }
    }
    paths
}
