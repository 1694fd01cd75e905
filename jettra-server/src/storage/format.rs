//! The format marker: a file that records the engine and the format version of a store.

use std::fmt;
use std::fs;
use std::io::Write as _;
use std::path::Path;
use std::str::FromStr;

use serde::Serialize;

use super::{Result, StorageError};
use crate::sys::fatal::Kind;

/// The text of each engine's format marker. A store with any other text is rejected without being modified.
const FORMATS: [(EngineKind, &str); 2] = [
    (EngineKind::Sled, "jettradb documents, format 2, sled 1.0.0-alpha.124, leaf fanout 256\n"),
    (EngineKind::Fjall, "jettradb documents, format 3, lsm-tree 3\n"),
];

/// An on-disk storage engine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum EngineKind {
    /// The LSM tree of fjall.
    Fjall,
    /// sled 1.0 alpha.
    Sled,
}

impl fmt::Display for EngineKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            EngineKind::Fjall => "fjall",
            EngineKind::Sled => "sled",
        })
    }
}

impl FromStr for EngineKind {
    type Err = ();

    fn from_str(name: &str) -> Result<Self, ()> {
        match name {
            "fjall" => Ok(EngineKind::Fjall),
            "sled" => Ok(EngineKind::Sled),
            _ => Err(()),
        }
    }
}

/// Returns the engine of the store at `path`. A new store first gets the format marker of the engine `wanted`.
pub(super) fn check(path: &Path, wanted: EngineKind) -> Result<EngineKind> {
    let mark = path.join("format");
    let failed = |error: std::io::Error| StorageError::io(&mark, &error);
    match fs::read_to_string(&mark) {
        Ok(found) => {
            if let Some((kind, _)) = FORMATS.iter().find(|(_, format)| *format == found) {
                return Ok(*kind);
            }
            let reads: Vec<&str> = FORMATS.iter().map(|(_, format)| format.trim_end()).collect();
            let what = format!("the store has format {:?}, but this version reads {reads:?}", found.trim_end());
            Err(if is_another_format(&found) {
                StorageError::of_kind(&mark, Kind::OtherVersion, format!("{what}: start the version that wrote it"))
            } else {
                StorageError::damage(&mark, what)
            })
        }
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            // The marker is on disk before the tree is created, so no crash leaves a tree without one.
            if path.join("tree").exists() {
                return Err(StorageError::damage(&mark, "the format marker is missing"));
            }
            fs::create_dir_all(path).map_err(failed)?;
            let fresh = path.join("format.new");
            let mut file = fs::File::create(&fresh).map_err(failed)?;
            let format = FORMATS.iter().find(|(kind, _)| *kind == wanted).map_or("", |(_, format)| format);
            file.write_all(format.as_bytes()).map_err(failed)?;
            file.sync_all().map_err(failed)?;
            fs::rename(&fresh, &mark).map_err(failed)?;
            fs::File::open(path).and_then(|directory| directory.sync_all()).map_err(failed)?;
            Ok(wanted)
        }
        Err(error) => Err(failed(error)),
    }
}

/// The engine of the store at `path`, if there is one. Falls back on the layout of its files if the format marker is corrupt.
pub fn detect_engine(path: &Path) -> Option<EngineKind> {
    let marker = fs::read_to_string(path.join("format")).unwrap_or_default();
    let by_marker = FORMATS.iter().find(|(_, format)| *format == marker).map(|(kind, _)| *kind);
    let layouts = [(EngineKind::Sled, "tree/metadata"), (EngineKind::Fjall, "tree/tables")];
    by_marker.or_else(|| layouts.into_iter().find(|(_, dir)| path.join(dir).is_dir()).map(|(kind, _)| kind))
}

/// Makes `engine` the engine of the store that will be created at `path`, whatever the configuration says then.
pub fn record_engine(path: &Path, engine: EngineKind) -> Result<()> {
    check(path, engine)?;
    crate::sys::files::sync_parent(path).map_err(|e| StorageError::io(path, &e))
}

/// Whether an unknown marker comes from another version rather than from corruption: it differs from a known marker
/// only in its digits, or it has an unknown format number.
fn is_another_format(found: &str) -> bool {
    let number = |mark: &str| -> Option<u64> {
        mark.strip_prefix("jettradb documents, format ")?.split_once(',')?.0.parse().ok()
    };
    let words = |mark: &str| mark.replace(|c: char| c.is_ascii_digit(), "");
    let is_known = |found: u64| FORMATS.iter().any(|(_, format)| number(format) == Some(found));
    FORMATS.iter().any(|(_, format)| words(found) == words(format))
        || number(found).is_some_and(|found| !is_known(found))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_format_is_told_from_damage() {
        let dir = tempfile::tempdir().unwrap();
        let mark = dir.path().join("format");
        for (_, format) in FORMATS {
            for (found, is_damage) in [
                ("jettradb documents, format 4, other", false),
                (&format.replace("12", "13").replace("tree 3", "tree 4")[..], false),
                (&format.replace("documents", "docuwents")[..], true),
                (&format[..20], true),
            ] {
                fs::write(&mark, found).unwrap();
                let refused = check(dir.path(), EngineKind::Fjall).unwrap_err();
                assert_eq!(refused.kind == Kind::Damage, is_damage, "{found}");
            }
        }
    }

    #[test]
    fn a_store_keeps_the_engine_that_it_was_made_with() {
        let dir = tempfile::tempdir().unwrap();
        for wanted in [EngineKind::Sled, EngineKind::Fjall] {
            assert_eq!(check(dir.path(), wanted).unwrap(), EngineKind::Sled);
        }
    }
}
