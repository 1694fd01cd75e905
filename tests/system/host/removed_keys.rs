//! Configuration keys that no longer exist.

use serde_json::json;

use crate::common::{process, program};

/// The key, its variable, its flag, and a word of the remedy.
const REMOVED: [(&str, &str, &str, &str); 4] = [
    ("StrictStringConversions", "JETTRA_STRICT_STRING_CONVERSIONS", "--strict-string-conversions", "format"),
    ("SqlExactArithmetic", "JETTRA_SQL_EXACT_ARITHMETIC", "--sql-exact-arithmetic", "Decimal128"),
    ("SqlCaseGuard", "JETTRA_SQL_CASE_GUARD", "--sql-case-guard", "comment"),
    ("MongoDeferUniqueChecks", "JETTRA_MONGO_DEFER_UNIQUE_CHECKS", "--mongo-defer-unique-checks", "unused key"),
];

/// The error of a server with this configuration. With `--print-config`, one that accepts it exits instead of serving.
fn refusal(file: &str, variables: &[(&str, &str)], flags: &[&str]) -> String {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("config.json"), file).unwrap();
    let mut command = process::command(program());
    command.arg("--print-config").args(flags).current_dir(&dir).envs(variables.iter().copied());

    let output = command.output().unwrap();
    let errors = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(2), "{errors}");
    errors
}

#[test]
fn a_removed_key_is_refused_from_every_source_with_its_remedy() {
    for (key, variable, flag, remedy) in REMOVED {
        for (origin, message) in [
            ("config.json", refusal(&json!({ key: true }).to_string(), &[], &[])),
            ("config.json", refusal(&json!({ key: false }).to_string(), &[], &[])),
            (variable, refusal("{}", &[(variable, "1")], &[])),
            (flag, refusal("{}", &[], &[flag])),
            (flag, refusal("{}", &[], &[&format!("{flag}=false")])),
        ] {
            for part in [key, origin, "no longer exists", remedy] {
                assert!(message.contains(part), "{part} is not in: {message}");
            }
        }
    }
}
