//! Helpers for table-driven tests, in which each row is a request and its expected result.

// Each test binary uses only some of these helpers.
#![allow(dead_code)]

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use crate::common::Answer;

/// Parses rows of the form `input → expected`. The arrow may also start the following line.
pub fn table(text: &str) -> Vec<(&str, &str)> {
    let mut rows: Vec<(&str, &str)> = Vec::new();
    for line in text.lines().map(str::trim).filter(|line| !line.is_empty()) {
        match (line.strip_prefix('→'), rows.last_mut()) {
            (Some(wanted), Some(last)) => last.1 = wanted.trim(),
            _ => rows.push(line.split_once('→').map_or((line, ""), |(asked, wanted)| (asked.trim(), wanted.trim()))),
        }
    }
    rows
}

/// Appends query parameters to `path`, percent-encoding their values.
pub fn with(path: &str, parameters: &[(&str, &str)]) -> String {
    let mut path = path.to_owned();
    for (name, value) in parameters {
        path.push(if path.contains('?') { '&' } else { '?' });
        path.push_str(&format!("{name}={}", utf8_percent_encode(value, NON_ALPHANUMERIC)));
    }
    path
}

/// Returns the `_id`s of the documents in a response, in order and separated by spaces.
#[track_caller]
pub fn ids(answer: &Answer) -> String {
    let body = answer.ok();
    let documents = body.as_array().unwrap_or_else(|| panic!("no array: {}", answer.summary()));
    documents.iter().map(|document| document["_id"].as_str().expect("an _id")).collect::<Vec<_>>().join(" ")
}
