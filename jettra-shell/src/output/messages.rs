//! Errors, notes and progress lines, which are printed on standard error.

use std::io::{self, IsTerminal, Write};
use std::time::Duration;

use jettra_client::Error;
use serde_json::{Map, Value, json};

use super::format::Format;
use crate::failure::{Class, Failure, Location};
use crate::text;

/// Prints an error: as a JSON object in the JSON formats, and otherwise as text.
pub fn print_error(failure: &Failure, format: Format) {
    print_failure(failure, format, failure.class());
}

/// Like [`print_error`], if the caller knows the class better than the failure does.
pub fn print_failure(failure: &Failure, format: Format, class: Class) {
    if matches!(format, Format::Json | Format::Ndjson) {
        return print_progress(&json!({ "error": error_object(failure, class) }).to_string());
    }

    let mut lines = Vec::new();
    for layer in failure.layers() {
        match layer {
            Failure::Located(_, excerpt) => lines.push(excerpt.clone()),
            Failure::InScript(_, Location { file, line }) => {
                lines.push(format!("note: in {}, line {line}", text::plain(file)))
            }
            Failure::RolledBack(_) => {
                lines.push("note: the transaction was rolled back, so nothing was written".into())
            }
            Failure::Resumable { token, statement, .. } => lines.push(format!(
                "note: to do the rest without changing a document twice, run this with the same user, database and \
                 parameters:\nsteps --continue {token} {statement}"
            )),
            _ => {}
        }
    }
    lines.push(format!("error: {}", text::plain(&failure.to_string())));
    lines.reverse();
    print_progress(&lines.join("\n"));
}

fn error_object(failure: &Failure, class: Class) -> Map<String, Value> {
    let code = match (failure.cause(), class) {
        (_, Class::UnknownOutcome) => "outcome_unknown",
        (Failure::Client(Error::Server { code, .. }), _) => code.as_str(),
        (_, Class::Unreachable) => "unreachable",
        (_, Class::NotApplied) => "not_applied",
        (Failure::Client(_), _) => "client",
        (Failure::NotFound(_), _) => "not_found",
        _ => "shell",
    };

    let mut error = Map::new();
    error.insert("code".into(), code.into());
    error.insert("message".into(), failure.to_string().into());
    for layer in failure.layers() {
        match layer {
            Failure::Client(Error::Server { details, .. }) => error.extend(details.clone()),
            Failure::InScript(_, location) => drop(error.insert("script".into(), json!(location))),
            Failure::Resumable { token, .. } => drop(error.insert("continue".into(), json!(token))),
            Failure::Partial { count, .. } => drop(error.insert("count".into(), json!(count))),
            _ => {}
        }
    }
    error
}

/// Prints a note to standard error, with control characters escaped and URL credentials removed.
pub fn note(said: &str) {
    let said = &crate::remedies::for_shell(said);
    writeln!(io::stderr(), "note: {}", text::plain(&text::without_credentials(said))).unwrap_or_default();
}

/// Prints a note followed directly by an excerpt, which may contain line breaks.
pub fn note_with_excerpt(said: &str, what: &str) {
    print_progress(&format!("note: {said}{what}"));
}

/// Prints a command's elapsed time to standard error.
pub fn print_timing(time: Duration) {
    print_progress(&format!("({:.1} ms)", time.as_secs_f64() * 1000.0));
}

/// Prints a progress message to standard error. On a terminal, control characters are escaped.
pub fn print_progress(said: &str) {
    let said = if io::stderr().is_terminal() { &text::plain_lines(said) } else { said };
    // There is nowhere to report that this failed.
    writeln!(io::stderr(), "{said}").unwrap_or_default();
}
