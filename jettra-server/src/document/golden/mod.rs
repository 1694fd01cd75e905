//! Pins the results, errors and step counts of everything that `apply` evaluates, at each feature level.
//!
//! - `file`: the format of `tests/golden/operators.txt`; `operands`: the documents on which a case runs
//! - `run`: evaluates one case; `characters`: the cases for Unicode's tables; `coverage`: finds what has no case
//! - `guide`: finds the changed results that the changelog lacks

mod characters;
mod coverage;
mod file;
mod guide;
mod operands;
mod run;

use self::file::{Case, Record};
use self::operands::Operands;
use super::ValueModel;
use crate::feature;

/// The level of the first records, which version 0.3.0 wrote.
const FIRST_LEVEL: u64 = 9;
/// The level of the latest release. Records up to this level are never rewritten.
const RELEASED_LEVEL: u64 = 13;

/// The records of a case in one model: one for the first level, and one for each level that changes an outcome.
fn records(case: &Case, operands: &Operands) -> Vec<Record> {
    let documents = operands.documents(&case.document);
    let mut records: Vec<Record> = Vec::new();

    for level in FIRST_LEVEL..=feature::LEVEL {
        let outcomes = run::outcomes(case, &documents, operands.model, level);
        let digest = blake3::hash(outcomes.join("\n").as_bytes()).to_hex();
        let outcome = format!("{} {}", &digest[..12], outcomes[0]);

        if records.last().is_none_or(|previous| previous.outcome != outcome) {
            records.push(Record { model: operands.model, level, outcome });
        }
    }
    records
}

#[test]
fn replicated_operators_keep_their_results_errors_and_steps() {
    let may_write = std::env::var_os("JETTRA_WRITE_EXPECTED").is_some();
    let operands = [ValueModel::Json, ValueModel::Bson].map(Operands::new);
    let is_released = |record: &&Record| record.level <= RELEASED_LEVEL;
    let mut cases = file::read();
    let mut changes = String::new();

    for case in &mut cases {
        let found: Vec<Record> = operands.iter().flat_map(|operands| records(case, operands)).collect();
        let keeps_releases = case.records.iter().filter(is_released).eq(found.iter().filter(is_released));

        if may_write && (keeps_releases || case.records.is_empty()) {
            case.records = found;
        } else if case.records != found {
            changes += &format!("{case}is now\n{}\n", found.iter().map(Record::to_string).collect::<String>());
        }
    }

    assert!(
        changes.is_empty(),
        "{changes}Levels up to {RELEASED_LEVEL} must not change. Record a new case or a later level with \
         JETTRA_WRITE_EXPECTED=1."
    );
    if may_write {
        file::write(&cases);
    }
}
