//! Checks the security page's list of the places where a node writes.

use std::path::Path;

use super::search::{files_below, open_files};
use crate::common::{Node, read_file};

/// The files of the test harness in a node's directory. `log` receives its standard error.
const HARNESS_FILES: [&str; 2] = ["config.json", "log"];

/// The paths in the first column of the list, which the long steps cannot read. A `*` stands for any text.
const PLACES: [&str; 17] = [
    "DataDir/state/",
    "DataDir/log/",
    "DataDir/archive-restore/",
    "DataDir/state.damaged-*/",
    "DataDir/before-rejoin-*/",
    "DataDir/recovering/",
    "DataDir/.restoring/",
    "DataDir/before-recovery-*/",
    "DataDir/salvage/",
    "DataDir/skipped/",
    "DataDir/secret",
    "DataDir/*.json",
    "DataDir/*.new",
    "DataDir/log.acked",
    "DataDir/log.applying",
    "DataDir/lock",
    "BackupDir/",
];

#[test]
fn the_manual_names_every_place() {
    let page = read_file("docs/operate/security.md");
    let section = page.split("\n## ").find(|section| section.starts_with("Where a node writes")).unwrap();
    let cells = section.lines().filter_map(|line| line.strip_prefix("| ")?.split(" | ").next());
    let paths = cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).filter(|path| path.contains('/'));
    assert_eq!(paths.collect::<Vec<_>>(), PLACES);
}

fn is_covered(path: &str, listed: &str) -> bool {
    let Some((start, end)) = listed.split_once('*') else {
        return path == listed || (listed.ends_with('/') && path.starts_with(listed));
    };
    let Some(rest) = path.strip_prefix(start) else { return false };
    if end == "/" { rest.contains('/') } else { rest.ends_with(end) && !rest.contains('/') }
}

/// Asserts that the list has every file in the node's directory, and every file that its process has open.
pub fn assert_all_listed(node: &Node) {
    let listed = PLACES.map(|path| path.replace("DataDir", "data").replace("BackupDir", "data/backups"));
    let is_listed = |path: &str| listed.iter().any(|listed| is_covered(path, listed));
    assert!(is_listed("data/state/CURRENT") && !is_listed("data/unknown") && !is_listed("tmp/file"), "{listed:?}");

    let dir = node.dir().canonicalize().unwrap();
    let open = open_files(node).into_iter().map(|(_, path)| path);
    for path in files_below(&dir).into_iter().chain(open) {
        let relative = path.strip_prefix(&dir).unwrap_or(&path).to_str().unwrap();
        let is_spill_file = relative.ends_with(" (deleted)") && Path::new(relative).parent() == Some(Path::new("data"));
        assert!(
            is_listed(relative) || is_spill_file || HARNESS_FILES.contains(&relative),
            "add {relative} to PLACES and to docs/operate/security.md"
        );
    }
}
