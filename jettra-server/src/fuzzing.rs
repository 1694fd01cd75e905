//! Entry points for the targets in `fuzz/`: each passes arbitrary bytes to one parser.
//!
//! No input may cause a panic, a hang or a large allocation.

use std::collections::BTreeMap;
use std::io::Write as _;

use bytes::Bytes;

use crate::backup::file::Backup;
use crate::config::{Config, FileText, Flags};
use crate::dialect;
use crate::document::update::Update;
use crate::document::validation::rule::{RuleBudget, Rules};
use crate::document::{Document, Filter, Sort, ValueModel};
use crate::formats::Format;
use crate::formats::documents::documents;
use crate::peers::{Handshake, ProveRequest};
use crate::query::logical::{FindProjection, Pipeline};
use crate::raft::fuzzed;
use crate::state::Command;

/// The maximum size of a document, in bytes.
const MAX_DOCUMENT_BYTES: usize = 1 << 20;

/// A fuzz target, which parses its input as one format.
pub type Target = fn(&[u8]);

/// All fuzz targets, with their names.
pub const TARGETS: &[(&str, Target)] = &[
    ("document", document),
    ("filter", filter),
    ("update", update),
    ("pipeline", pipeline),
    ("rules", rules),
    ("text", text),
    ("log", log),
    ("append", append),
    ("snapshot", snapshot),
    ("import", import),
    ("handshake", handshake),
    ("backup", backup),
    ("config", config),
    ("mongo", crate::mongo::round_trip),
    ("scram", scram),
];

/// Splits the input into its first line and the JSON document after it. Returns `None` if the document is invalid.
fn split_line_and_document(input: &[u8]) -> Option<(&[u8], Bytes)> {
    let at = input.iter().position(|byte| *byte == b'\n')?;
    let document = Bytes::copy_from_slice(&input[at + 1..]);
    Document::parse(&document, MAX_DOCUMENT_BYTES, ValueModel::Json).ok()?;
    Some((&input[..at], document))
}

fn document(input: &[u8]) {
    Document::parse(&Bytes::copy_from_slice(input), MAX_DOCUMENT_BYTES, ValueModel::Json).ok();
}

fn filter(input: &[u8]) {
    let Some((first, document)) = split_line_and_document(input) else {
        return drop(Filter::parse(input, ValueModel::Json));
    };
    Filter::parse(first, ValueModel::Json).and_then(|filter| filter.matches(&document)).ok();
    if let Ok(text) = std::str::from_utf8(first) {
        Sort::parse(text, ValueModel::Json).ok();
        FindProjection::parse(Some(text), ValueModel::Json).ok();
    }
}

fn update(input: &[u8]) {
    if let Some((first, document)) = split_line_and_document(input)
        && let Ok(updated) = Update::parse(first, ValueModel::Json).and_then(|update| update.apply(&document, 0))
    {
        let updated = Bytes::from(updated);
        assert!(
            Document::parse(&updated, usize::MAX, ValueModel::Json).is_ok(),
            "an update makes documents of documents"
        );
    }
}

fn pipeline(input: &[u8]) {
    Pipeline::parse(input, ValueModel::Json).ok();
}

fn rules(input: &[u8]) {
    let Some((first, document)) = split_line_and_document(input) else { return };
    if let Ok(rules) = Rules::parse(first) {
        rules.all().for_each(|(_, rule)| drop(rule.check(&document, &mut RuleBudget::bounded())));
    }
}

fn text(input: &[u8]) {
    if let Ok(text) = std::str::from_utf8(input) {
        dialect::parse(text, &[], 0, ValueModel::Json).ok();
    }
}

fn log(input: &[u8]) {
    Command::decode(&Bytes::copy_from_slice(input)).ok();
    fuzzed::entry(input);
}

fn append(input: &[u8]) {
    fuzzed::append(Bytes::copy_from_slice(input));
}

fn snapshot(input: &[u8]) {
    fuzzed::snapshot(Bytes::copy_from_slice(input));
}

fn import(input: &[u8]) {
    let Some((kind, rest)) = input.split_first() else { return };
    let format = [Format::Json, Format::Lines, Format::Csv][usize::from(*kind % 3)];
    if let Ok(pieces) = documents(rest, format, "", MAX_DOCUMENT_BYTES) {
        pieces.take(10_000).for_each(drop);
    }
}

fn handshake(input: &[u8]) {
    if let Ok(request) = serde_json::from_slice::<ProveRequest>(input) {
        std::hint::black_box(Handshake::of(&request));
    }
}

fn backup(input: &[u8]) {
    let Ok(mut file) = tempfile::NamedTempFile::new() else { return };
    if file.write_all(input).is_ok()
        && let Ok(mut backup) = Backup::open(file.path())
    {
        backup.verify().ok();
    }
}

fn config(input: &[u8]) {
    if let Ok(text) = std::str::from_utf8(input) {
        let file = FileText { path: "config.json".into(), text: text.to_owned() };
        Config::resolve(Some(&file), &BTreeMap::new(), &Flags::default()).ok();
    }
}

/// The two messages of a client, on a line each. No proof satisfies a verifier without keys.
fn scram(input: &[u8]) {
    let mut lines = input.splitn(2, |byte| *byte == b'\n');
    if let Ok(first) = crate::auth::scram::ClientFirst::parse(lines.next().unwrap_or_default()) {
        let random = crate::sys::environment::Random::system();
        let challenge = first.challenge(&crate::auth::scram::without_keys(b"salt"), &random);
        assert!(challenge.verify(lines.next().unwrap_or_default(), &crate::auth::scram::decoy()).is_none());
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn every_target_takes_its_seeds() {
        for (name, target) in TARGETS {
            let seeds = Path::new(env!("CARGO_MANIFEST_DIR")).join("../fuzz/seeds").join(name);
            let seeds: Vec<_> = std::fs::read_dir(&seeds).unwrap().map(|seed| seed.unwrap().path()).collect();
            assert!(!seeds.is_empty(), "{name}");
            seeds.iter().for_each(|seed| target(&std::fs::read(seed).unwrap()));
        }
    }
}
