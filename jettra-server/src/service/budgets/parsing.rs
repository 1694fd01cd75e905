//! Admission of requests that are expensive to parse.
//!
//! A parsed filter, pipeline or update takes many times the memory of its text, and compiling a pattern takes long. Such
//! a request reserves an estimate first, and does not hold up other tasks while it is parsed. Small requests skip both.

use std::time::Duration;

use crate::dialect::Change;
pub use crate::dialect::ParseCost;
use crate::error::Result;
use crate::limits::PARSED_BYTES_PER_BYTE;
use crate::service::Service;
pub use crate::sys::blocking::off_runtime;
use crate::sys::memory::{Charge, Class};

/// Requests up to this size need no permit unless they have a pattern.
const SMALL_REQUEST_BYTES: usize = 16 << 10;
/// The estimated memory of a compiled pattern.
const PATTERN_BYTES: usize = 128 << 10;

impl ParseCost {
    /// Whether the text after a `$` names an operator that compiles a pattern, or that can compute much from constants.
    pub fn is_slow_operator(name: &[u8]) -> bool {
        // `reg` stands for `$regex`, `$regexMatch`, `$regularExpression` and the like.
        ["reg", "range", "reduce", "replaceAll"].iter().any(|slow| name.starts_with(slow.as_bytes()))
    }

    /// The cost of operands in JSON.
    pub fn of_json<T: AsRef<[u8]>>(operands: impl IntoIterator<Item = T>) -> Self {
        let mut cost = ParseCost::default();
        for json in operands {
            cost.bytes += json.as_ref().len();
            let operators = json.as_ref().split(|byte| *byte == b'$').skip(1);
            cost.patterns += operators.filter(|rest| ParseCost::is_slow_operator(rest)).count();
        }
        cost
    }

    /// The cost of a text statement, which has further ways to write a pattern.
    pub(in crate::service) fn of_statement<'a>(text: &'a str, parameters: impl Iterator<Item = &'a str>) -> Self {
        let cost = ParseCost::of_json(parameters.chain([text]));
        let has_word = |word: &[u8]| text.as_bytes().windows(word.len()).any(|part| part.eq_ignore_ascii_case(word));
        let may_compile = cost.is_small() && (text.contains(['/', '~']) || has_word(b"regexp"));
        ParseCost { patterns: cost.patterns + usize::from(may_compile), ..cost }
    }

    pub(in crate::service) fn of_change(change: &Change) -> Self {
        match change {
            Change::Operators(json) | Change::Replacement(json) | Change::Pipeline(json) => ParseCost::of_json([json]),
            Change::Filtered { operators, array_filters } => ParseCost::of_json([operators, array_filters]),
            Change::Assignments(_) => ParseCost::default(),
        }
    }

    pub fn is_small(self) -> bool {
        self.bytes <= SMALL_REQUEST_BYTES && self.patterns == 0
    }

    /// Runs the parser of a request that has been admitted.
    pub fn run<T>(self, parse: impl FnOnce() -> T) -> T {
        if self.is_small() { parse() } else { off_runtime(parse) }
    }
}

impl Service {
    /// Reserves the memory of a parsed request. A request holds one such charge at a time.
    ///
    /// # Errors
    /// `busy` after `timeout`.
    pub async fn admit_parse(&self, cost: ParseCost, timeout: Duration) -> Result<Option<Charge>> {
        if cost.is_small() {
            return Ok(None);
        }
        let text = cost.bytes.saturating_mul(PARSED_BYTES_PER_BYTE);
        let bytes = text.saturating_add(cost.patterns.saturating_mul(PATTERN_BYTES));
        self.memory().acquire(Class::Parsed, bytes, timeout).await.map(Some)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_expensive_requests_need_admission() {
        let is_small = |json: &str| ParseCost::of_json([json]).is_small();
        assert!(is_small(r#"{"a":1}"#));
        assert!(!is_small(&"1".repeat(1 << 20)));
        assert!(!is_small(r#"{"a":{"$regex":"b"}}"#));
        assert!(!is_small(r#"{"$expr":{"$range":[0,1000000]}}"#));
    }
}
