//! Fails if replicated logic escapes the golden files.

use std::path::Path;

use super::file::{self, Case};
use crate::document::parsing::semantics::Semantics;
use crate::document::validation::json_schema;
use crate::document::{expression, filter, update};
use crate::feature;

/// The cases of these kinds that use an operator.
fn uses<'a>(cases: &'a [Case], kinds: &[&str], operator: &str) -> Vec<&'a Case> {
    let name = format!("\"{}\"", operator.trim_matches('`'));
    cases.iter().filter(|case| kinds.contains(&&*case.kind) && case.source.contains(&name)).collect()
}

/// The case of an operator that `apply` does not run records its rejection.
#[test]
fn every_operator_has_a_golden_case() {
    let cases = file::read();
    let check = |kinds: &[&str], operator: &str| {
        assert!(!uses(&cases, kinds, operator).is_empty(), "add a case for {operator} to tests/golden/operators.txt");
    };

    expression::names(Semantics::Latest).for_each(|name| check(&["expression", "options"], name));
    expression::sql::replicated_names().for_each(|name| check(&["sql"], name));
    filter::reference().iter().for_each(|[name, _]| check(&["filter", "options"], name));
    update::reference().iter().for_each(|[name, _]| check(&["update"], name));
    json_schema::keywords().for_each(|name| check(&["options"], name));
}

#[test]
fn every_replicated_expression_operator_has_a_golden_result() {
    let cases = file::read();
    let has_result = |case: &&Case| case.records.iter().any(|record| record.outcome.contains(" steps: "));

    for name in expression::names(Semantics::Level(feature::LEVEL)).filter(|name| *name != "$rand") {
        assert!(uses(&cases, &["expression"], name).iter().any(has_result), "no golden case of {name} succeeds");
    }
}

/// The calls whose results depend on the Unicode version of the standard library.
const UNICODE_CALLS: &str = concat!(
    r"(\.|char::|str::)(to_(lower|upper)case|trim(_start|_end)?|split_whitespace|escape_debug",
    r"|is_(alphabetic|alphanumeric|numeric|lowercase|uppercase|whitespace|control))\(?\)",
    r"|jettra_client::nearest|:\?\}",
);

/// Tests, the replacement itself, and SQL functions that `apply` does not run.
const EXEMPT_PATHS: [&str; 10] = [
    "tests.rs",
    "golden",
    "unicode",
    "sql/cast.rs",
    "sql/dates.rs",
    "sql/interval.rs",
    "sql/library.rs",
    "sql/like.rs",
    "sql/strings.rs",
    "sql/templates.rs",
];
/// Messages that are never stored, and the formatting of a number.
const EXEMPT_LINES: [&str; 3] = ["Halt::", "debug_assert", "Typed::Double(value) => write!"];

fn find_calls(path: &Path, calls: &regex::Regex, found: &mut Vec<String>) {
    if EXEMPT_PATHS.iter().any(|exempt| path.ends_with(exempt)) {
        return;
    }
    if path.is_dir() {
        return path.read_dir().unwrap().for_each(|entry| find_calls(&entry.unwrap().path(), calls, found));
    }

    for line in std::fs::read_to_string(path).unwrap().lines().take_while(|line| !line.ends_with("mod tests {")) {
        if calls.is_match(line) && !EXEMPT_LINES.iter().any(|exempt| line.contains(exempt)) {
            found.push(format!("{}: {line}", path.display()));
        }
    }
}

#[test]
fn replicated_code_does_not_use_the_unicode_tables_of_the_compiler() {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let calls = regex::Regex::new(UNICODE_CALLS).unwrap();
    let mut found = Vec::new();

    for folder in ["document", "state/apply", "state/model", "state/stage"] {
        find_calls(&source.join(folder), &calls, &mut found);
    }
    assert!(found.is_empty(), "use document::unicode in:\n{}", found.join("\n"));
}
