//! Errors, notes and progress lines, which are printed on standard error.

use std::io::{self, IsTerminal, Write};
use std::time::Duration;

use jettra_client::Error;
use serde_json::{Map, json};

use super::format::Format;
use crate::failure::Failure;
use crate::text;

/// Tells what failed, on the standard error.
pub fn print_error(failure: &Failure, format: Format) {
    let (failure, place) = match failure {
        Failure::Located(failure, place) => (&**failure, format!("\n{place}")),
        failure => (failure, String::new()),
    };
    let text = match format {
        Format::Table | Format::Csv | Format::CsvRaw => format!("error: {}{place}", text::plain(&failure.to_string())),
        Format::Json | Format::Ndjson => {
            let (code, details) = match failure {
                Failure::Client(Error::Server { code, details, .. }) => (code.as_str(), details.clone()),
                Failure::Client(_) => ("client", Map::new()),
                Failure::NotFound(_) => ("not_found", Map::new()),
                _ => ("shell", Map::new()),
            };
            let mut error = json!({"code": code, "message": failure.to_string()});
            if let Some(error) = error.as_object_mut() {
                error.extend(details);
            }
            json!({ "error": error }).to_string()
        }
    };
    print_progress(&text);
}

/// Tells something beside the result, on the standard error.
pub fn note(said: &str) {
    writeln!(io::stderr(), "note: {}", text::plain(&text::without_credentials(said))).unwrap_or_default();
}

/// Tells what is wrong with something, and that itself on a line of its own.
pub fn note_with_excerpt(said: &str, what: &str) {
    print_progress(&format!("note: {said}{what}"));
}

/// Tells how long a command took, on the standard error.
pub fn print_timing(time: Duration) {
    print_progress(&format!("({:.1} ms)", time.as_secs_f64() * 1000.0));
}

/// Tells what is being done, on the standard error.
pub fn print_progress(said: &str) {
    let said = if io::stderr().is_terminal() { &text::plain_lines(said) } else { said };
    // There is nowhere to report that this failed.
    writeln!(io::stderr(), "{said}").unwrap_or_default();
}
