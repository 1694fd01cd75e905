//! The parts of `migrate` that every build has. `tests/migrate/` tests the migration itself.

use crate::program::timed_shell;

fn error_of(arguments: &[&str], code: i32) -> String {
    let mut shell = timed_shell();
    let result = shell.args(arguments).assert().code(code);
    String::from_utf8_lossy(&result.get_output().stderr).into_owned()
}

#[cfg(not(feature = "migrate"))]
#[test]
fn a_build_without_the_feature_says_how_to_get_it() {
    assert!(error_of(&["migrate"], 1).contains("--features migrate"));
}

#[test]
fn a_misplaced_connection_string_is_quoted_without_its_password() {
    let error = error_of(&["migrate", "first", "mongodb://eva:secret@127.0.0.1"], 2);
    assert!(error.contains("127.0.0.1") && !error.contains("secret"), "{error}");
}
