//! Secrets in files, as Docker, Kubernetes and systemd provide them: `NAME_FILE` has the path of the value of `NAME`.
//!
//! `NAME` takes precedence, because an entry point script that reads the file itself leaves both variables set.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use super::text_file;

/// Turns the variable of a secret into the variable of its file.
pub const SUFFIX: &str = "_FILE";

const MAX_BYTES: u64 = 64 << 10;

/// The value of the environment variable `name`, or else the secret in the file that `<name>_FILE` names. Blocks.
pub fn variable(name: &str) -> Result<Option<String>, String> {
    let value = std::env::var(name).ok();
    match std::env::var_os(format!("{name}{SUFFIX}")) {
        Some(path) if !path.is_empty() && value.as_deref().is_none_or(str::is_empty) => {
            read(name, Path::new(&path)).map(Some)
        }
        _ => Ok(value),
    }
}

/// Reads the value of the variable `name` from `path`. Blocks.
///
/// # Errors
/// The file cannot be read or is not one line of text. The message never quotes its content.
pub fn read(name: &str, path: &Path) -> Result<String, String> {
    let mut bytes = Vec::new();
    if let Err(error) = File::open(path).and_then(|file| file.take(MAX_BYTES + 1).read_to_end(&mut bytes)) {
        // The path is omitted, because the variable may have been set to the secret by mistake.
        return Err(format!(
            "cannot read the file that {name}{SUFFIX} names: {error}: check the path and its permissions"
        ));
    }

    parse(bytes).map_err(|problem| format!("cannot use {} ({name}{SUFFIX}): {problem}", path.display()))
}

fn parse(bytes: Vec<u8>) -> Result<String, String> {
    if bytes.len() as u64 > MAX_BYTES {
        return Err(format!("it is larger than {MAX_BYTES} bytes; it must contain only the secret"));
    }

    // Editors add a byte order mark and line breaks. Spaces stay, because a password may begin or end with one.
    let text = text_file::decode(bytes)?;
    let mut lines = text.trim_start_matches('\u{feff}').split(['\r', '\n']).filter(|line| !line.trim().is_empty());
    let Some(secret) = lines.next() else {
        return Err("it is empty; write the secret into it, or unset the variable".to_owned());
    };
    if lines.next().is_some() {
        return Err("it has several lines; it must contain only the secret, on one line".to_owned());
    }
    if secret.contains(|c: char| c.is_control() && c != '\t') {
        return Err("it contains a control character; save the secret as UTF-8 text".to_owned());
    }
    Ok(secret.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_encoding_and_line_breaks_are_not_part_of_the_secret() {
        for text in [" sésame ", " sésame \n", "\u{feff} sésame \r\n", "\n sésame \n \n"] {
            let utf16 = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
            assert_eq!(parse(text.into()).as_deref(), Ok(" sésame "), "{text:?}");
            assert_eq!(parse(utf16).as_deref(), Ok(" sésame "), "{text:?}");
        }
    }

    #[test]
    fn an_unusable_file_is_rejected_without_quoting_it() {
        for (bytes, problem) in [
            (b" \n".to_vec(), "empty"),
            (b"# comment\nhush\n".to_vec(), "several lines"),
            (b"hush\x1a".to_vec(), "control character"),
            (b"hush\xe9".to_vec(), "not UTF-8"),
            (b"hush".repeat(20_000), "larger than"),
        ] {
            let error = parse(bytes).unwrap_err();
            assert!(error.contains(problem) && !error.contains("hush"), "{error}");
        }
    }
}
