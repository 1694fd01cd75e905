//! Nested queries, date arithmetic and `INSERT … SELECT`, in both value models.

mod examples;
mod inserts;
mod nesting;
mod resources;
mod times;

use crate::common::Answer;

/// Asserts the code of an error and a part of its message.
#[track_caller]
fn assert_fails(response: &Answer, code: &str, phrase: &str) {
    assert!(response.error(code)["message"].as_str().unwrap().contains(phrase), "{}", response.summary());
}
