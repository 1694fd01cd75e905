//! Secrets from the environment. Each variable has a second form, ending in `_FILE`, that names a file.

use std::io::{self, BufRead, BufReader};
use std::path::Path;

use crate::failure::Failure;

/// Holds the user's password.
pub const PASSWORD_VARIABLE: &str = "JETTRA_PASSWORD";

const MAX_LINE_BYTES: usize = 64 << 10;

/// The value of `variable`, or else the secret in its file.
///
/// # Errors
/// If the file is needed and has no secret.
pub fn from_environment(variable: &str) -> Result<Option<String>, Failure> {
    or_from_file(std::env::var(variable).ok(), variable)
}

/// Returns `given` or, if that is missing or empty, the secret in the file of `variable`.
///
/// # Errors
/// If the file is needed and has no secret.
pub fn or_from_file(given: Option<String>, variable: &str) -> Result<Option<String>, Failure> {
    let variable = format!("{variable}_FILE");
    let path = std::env::var_os(&variable).unwrap_or_default();
    if path.is_empty() || given.as_ref().is_some_and(|secret| !secret.is_empty()) {
        return Ok(given);
    }

    // The message omits the path, because the variable may hold the secret itself by mistake.
    let secret = read(Path::new(&path));
    secret.map(Some).map_err(|error| Failure::Message(format!("cannot read the file that {variable} names: {error}")))
}

/// The first line of a file, or of standard input for `-`.
pub(super) fn read(path: &Path) -> io::Result<String> {
    if path.as_os_str() == "-" {
        return first_line(io::stdin().lock());
    }
    first_line(BufReader::new(std::fs::File::open(path)?))
}

fn first_line(input: impl BufRead) -> io::Result<String> {
    let mut line = String::new();
    if input.take(MAX_LINE_BYTES as u64 + 1).read_line(&mut line)? > MAX_LINE_BYTES {
        return Err(io::Error::other(format!("the first line is longer than {MAX_LINE_BYTES} bytes")));
    }

    let secret = line.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']);
    if secret.is_empty() {
        return Err(io::Error::other("the first line is empty"));
    }
    if secret.contains('\0') {
        return Err(io::Error::other("it contains a NUL character; save it as UTF-8"));
    }
    Ok(secret.to_owned())
}
