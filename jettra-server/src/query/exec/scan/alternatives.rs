//! Evaluates a large `$or` by looking up the branches whose equality a document can satisfy.

use std::collections::{BTreeMap, HashMap};

use crate::document::filter::{Condition, Operand, Test};
use crate::document::path::Path;
use crate::document::value::Kind;
use crate::document::{Collation, Filter, Value};
use crate::error::Result;

/// A smaller `$or` is evaluated branch by branch.
pub const MIN_BRANCHES: usize = 16;
/// These limit the memory of one branch: a longer `$in` or value is not looked up.
const MAX_VALUES: usize = 8;
const MAX_VALUE_BYTES: usize = 256;

/// For each conjunct of a filter, its table if it is a large `$or`.
pub struct Alternatives(Vec<Option<BranchTable>>);

/// The positions of the branches of one `$or`.
#[derive(Default)]
struct BranchTable {
    /// By a path and the order key of a value that they require there.
    keyed: BTreeMap<Path, HashMap<Vec<u8>, Vec<usize>>>,
    others: Vec<usize>,
    collation: Collation,
}

/// Whether one of the conjuncts of a test is a large `$or`.
pub fn has_many(test: &Test) -> bool {
    match test {
        Test::All(tests) => tests.iter().any(has_many),
        Test::Any(branches) => branches.len() >= MIN_BRANCHES,
        _ => false,
    }
}

impl Alternatives {
    /// `None` if the filter would gain nothing.
    pub fn of(filter: &Filter, collation: &Collation) -> Option<Alternatives> {
        if !has_many(&filter.test) || filter.has_search() {
            return None;
        }

        let table = |test: &Test| match test {
            // Skipping an expression could hide its error.
            Test::Any(branches) if has_many(test) && !test.has_expression() => {
                Some(BranchTable::of(branches, collation))
            }
            _ => None,
        };
        Some(Alternatives(filter.conjuncts().into_iter().map(table).collect()))
    }

    /// [`Filter::matches`] for the filter from which it was built.
    pub fn matches(&self, filter: &Filter, document: &[u8]) -> Result<bool> {
        let document = filter.model().value(document);
        for (test, table) in filter.conjuncts().into_iter().zip(&self.0) {
            let holds = match (test, table) {
                (Test::Any(branches), Some(table)) => table.holds(branches, document)?,
                _ => test.holds(document)?,
            };
            if !holds {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

impl BranchTable {
    fn of(branches: &[Test], collation: &Collation) -> BranchTable {
        let mut table = BranchTable { collation: collation.clone(), ..BranchTable::default() };
        for (n, branch) in branches.iter().enumerate() {
            let equalities = branch.conjuncts().into_iter().filter_map(|test| equality(test, collation));
            let rarest = equalities.min_by_key(|(path, keys)| {
                keys.iter().filter_map(|key| table.keyed.get(*path)?.get(key)).map(Vec::len).sum::<usize>()
            });

            if let Some((path, keys)) = rarest {
                let by_key = table.keyed.entry(path.clone()).or_default();
                keys.into_iter().for_each(|key| by_key.entry(key).or_default().push(n));
            } else {
                table.others.push(n);
            }
        }
        table
    }

    /// The keyed branches that a document may satisfy.
    fn candidates(&self, document: Value<'_>) -> Vec<usize> {
        let mut candidates = Vec::new();
        for (path, by_key) in &self.keyed {
            let mut found = BTreeMap::new();
            path.sort_values(document, &mut |value| found.extend(by_key.get_key_value(&self.collation.key(value))));
            candidates.extend(found.into_values().flatten());
        }
        candidates
    }

    fn holds(&self, branches: &[Test], document: Value<'_>) -> Result<bool> {
        for n in self.candidates(document).iter().chain(&self.others) {
            if branches[*n].holds(document)? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// The path and the order keys of which a match has one there.
fn equality<'t>(test: &'t Test, collation: &Collation) -> Option<(&'t Path, Vec<Vec<u8>>)> {
    let (path, operands) = match test {
        Test::At(path, Condition::Equal(operand)) => (path, std::slice::from_ref(operand)),
        Test::At(path, Condition::In(operands)) if operands.len() <= MAX_VALUES => (path, &operands[..]),
        _ => return None,
    };

    let has_key = |operand: &Operand| {
        !matches!(operand.kind(), Kind::Null | Kind::Undefined | Kind::Array)
            && operand.bytes().len() <= MAX_VALUE_BYTES
    };
    let keys = operands.iter().map(|operand| collation.key(operand.value()));
    (test.suits(collation) && operands.iter().all(has_key)).then(|| (path, keys.collect()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::ValueModel;

    #[test]
    fn a_document_is_tested_only_against_the_branches_with_its_values() {
        let model = ValueModel::Bson;
        let branch = |n| Filter::parse(format!(r#"{{"tenant":1,"n":{n}}}"#).as_bytes(), model).unwrap().test;
        let table = BranchTable::of(&Vec::from_iter((0..500).map(branch)), Collation::SIMPLE);

        assert!(table.others.is_empty());
        assert_eq!(table.candidates(model.value(br#"{"tenant":1,"n":[7.0,7,400,900]}"#)), [7, 400, 0]);
    }
}
