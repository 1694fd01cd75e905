//! The options that several backup commands share.

use std::io::{self, BufReader, Read as _};

use jettra_client::Identities;

use crate::commands::files::{expand_home, file_error};
use crate::failure::Failure;
use crate::text::encoding::decode_all;

const MAX_KEY_FILE_BYTES: u64 = 1 << 20;

/// Joins the words of a time with spaces, as in `at=2026-12-17 21:44:00`, and removes quotes around it.
pub fn join_time(arguments: &[&str]) -> Vec<String> {
    let mut words: Vec<String> = Vec::new();
    for argument in arguments {
        match words.last_mut() {
            Some(time) if time.starts_with("at=") && !argument.contains('=') => *time += &format!(" {argument}"),
            _ => words.push((*argument).to_owned()),
        }
    }

    for time in words.iter_mut().filter(|word| word.starts_with("at=")) {
        time.retain(|c| c != '"' && c != '\'');
    }
    words
}

/// Reads the key files that the `identity=` options name.
pub fn identities(options: &[(&str, &str)]) -> Result<Option<Identities>, Failure> {
    let mut all = String::new();
    for (_, path) in options.iter().filter(|(name, _)| *name == "identity") {
        if Identities::parse(path).is_some() {
            return Err(file_error("identity", &io::Error::other("expected the path of a key file, not the key")));
        }

        let path = &*expand_home(path);
        let text = std::fs::File::open(path).and_then(|file| decode_all(BufReader::new(file.take(MAX_KEY_FILE_BYTES))));
        let text = text.map_err(|error| file_error(path, &error))?;
        if Identities::parse(&text).is_none() {
            return Err(file_error(path, &io::Error::other("the file contains no private key (AGE-SECRET-KEY-…)")));
        }
        all.extend([text.as_str(), "\n"]);
    }
    Ok(Identities::parse(&all))
}
