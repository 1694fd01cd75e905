//! Fails if this release's feature level changes a successful result, and the changelog has no upgrade step for it.

use super::file::{self, Case};
use super::operands::Operands;
use super::run;
use crate::document::ValueModel;
use crate::feature;

const GUIDE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../CHANGELOG.md");

/// Describes each document on which the case succeeds below `level`, and has another result or fails at it.
fn changes(case: &Case, operands: &Operands, level: u64) -> Vec<String> {
    let model = operands.model;
    // The test of the records proves that a level without one changes nothing.
    if !case.records.iter().any(|record| record.model == model && record.level == level) {
        return Vec::new();
    }

    let documents = operands.documents(&case.document);
    let [before, after] = [level - 1, level].map(|level| run::outcomes(case, &documents, model, level));
    let mut changes = Vec::new();
    for ((document, old), new) in documents.iter().zip(&before).zip(&after) {
        if run::result(old).is_some() && run::result(old) != run::result(new) {
            changes.push(format!("  {} {}: {old} → {new}\n", model.as_str(), String::from_utf8_lossy(document)));
        }
    }
    changes
}

#[test]
fn every_changed_result_has_an_upgrade_step() {
    let guide = std::fs::read_to_string(GUIDE).unwrap();
    let operands = [ValueModel::Json, ValueModel::Bson].map(Operands::new);
    let cases = file::read();
    let mut problems = String::new();

    let section = guide.split("\n## ").nth(1).unwrap();
    for level in feature::OLDEST_SERVED + 1..=feature::LEVEL {
        for case in &cases {
            let changed: String = operands.iter().flat_map(|operands| changes(case, operands, level)).collect();
            let rows: Vec<_> = case.guide_rows.iter().filter(|row| row.level == level).collect();
            let name = format!("{} {} on {}", case.kind, case.source, case.document);

            if rows.is_empty() && !changed.is_empty() {
                problems += &format!("{name}\n  needs a line `guide {level} <start of its row>`:\n{changed}");
            }
            for row in rows {
                if changed.is_empty() {
                    problems += &format!("{name}\n  names a row, but level {level} changes no result\n");
                } else if section.matches(&format!("\n| {}", row.input)).count() != 1 {
                    problems += &format!("{name}\n  exactly one row for level {level} must start with {}\n", row.input);
                }
            }
        }
    }
    assert!(problems.is_empty(), "{problems}");
}
