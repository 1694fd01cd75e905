//! The rules that keep the recommended API easy to find, checked on the crate's sources.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use jettra_client::Position;

const SOURCES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src");

/// A public method or field.
struct Member {
    file: PathBuf,
    /// Its documentation and attributes.
    preamble: String,
    signature: String,
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    entries.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect()
}

fn is_wire(file: &Path) -> bool {
    file.starts_with(Path::new(SOURCES).join("wire")) || file.ends_with("import.rs")
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && c != '_')
}

/// The members outside the wire types and the fake node.
fn documented_members() -> Vec<Member> {
    let mut members = Vec::new();
    for file in files(Path::new(SOURCES)) {
        if is_wire(&file) || file.starts_with(Path::new(SOURCES).join("testing")) {
            continue;
        }

        let source = fs::read_to_string(&file).unwrap();
        for (start, _) in source.match_indices("\n    pub ") {
            let preamble = source[..start].rsplit("\n\n").next().unwrap().to_owned();
            let rest = &source[start + 1..];
            let first_line = rest.lines().next().unwrap();
            let signature = if first_line.contains(" fn ") { rest.split('{').next().unwrap() } else { first_line };
            members.push(Member { file: file.clone(), preamble, signature: signature.to_owned() });
        }
    }
    assert!(members.len() > 200, "the scan finds the members");
    members
}

#[test]
fn the_root_exports_every_type_of_a_documented_signature() {
    let mut wire_types = BTreeSet::new();
    for file in files(Path::new(SOURCES)).iter().filter(|file| is_wire(file)) {
        for line in fs::read_to_string(file).unwrap().lines() {
            let declared = line.strip_prefix("pub struct ").or_else(|| line.strip_prefix("pub enum "));
            wire_types.extend(declared.and_then(|rest| words(rest).next()).map(str::to_owned));
        }
    }

    let root = fs::read_to_string(Path::new(SOURCES).join("lib.rs")).unwrap();
    let exports = root.split("\npub use ").skip(1).map(|export| export.split(';').next().unwrap());
    let exported: BTreeSet<&str> = exports.flat_map(words).collect();

    for Member { signature, .. } in documented_members() {
        for name in words(&signature).filter(|word| wire_types.contains(*word)) {
            assert!(exported.contains(name), "lib.rs must export {name} for:\n{signature}");
        }
    }
}

#[test]
fn no_method_is_hidden_or_superseded_unless_it_mirrors_the_java_driver() {
    // Each of these can do something that the preferred method cannot.
    let exceptions = [" fn begin(", " fn describe_collection(", " fn transaction<"];

    for Member { file, preamble, signature } in documented_members() {
        assert!(!preamble.contains("#[doc(hidden)]"), "document or remove:\n{signature}");

        let is_exception = file.ends_with("java.rs") || exceptions.iter().any(|name| signature.contains(name));
        assert!(is_exception || !preamble.contains("Prefer "), "remove the superseded method:\n{signature}");
    }
}

#[test]
fn a_position_is_stored_as_its_text() {
    for text in ["812", "812.3"] {
        let position: Position = text.parse().unwrap();
        assert_eq!(serde_json::to_value(position).unwrap(), text);
        assert_eq!(serde_json::from_value::<Position>(text.into()).unwrap(), position);
    }
    assert!(serde_json::from_str::<Position>(r#""812.""#).is_err());
}
