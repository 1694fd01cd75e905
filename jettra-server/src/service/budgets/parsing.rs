//! Admission of requests that are expensive to parse.
//!
//! A parsed filter, pipeline or update takes many times the memory of its text, and compiling a pattern takes long. Such
//! a request reserves an estimate first, and does not hold up other tasks while it is parsed. Small requests skip both.

use std::time::Duration;

use futures_util::FutureExt as _;

use super::response_budget::{BudgetPermit, ResponseBudget};
use crate::dialect::Change;
pub use crate::dialect::ParseCost;
use crate::error::{Error, Result};
use crate::limits::PARSED_BYTES_PER_BYTE;
pub use crate::sys::blocking::off_runtime;

/// Requests up to this size need no permit unless they have a pattern.
const SMALL_REQUEST_BYTES: usize = 16 << 10;
/// The estimated memory of a compiled pattern.
const PATTERN_BYTES: usize = 128 << 10;

impl ParseCost {
    /// The cost of operands in JSON.
    pub fn of_json<T: AsRef<[u8]>>(operands: impl IntoIterator<Item = T>) -> Self {
        let mut cost = ParseCost::default();
        for json in operands {
            cost.bytes += json.as_ref().len();
            // `$regex`, `$regexMatch`, `$regularExpression` and the like.
            cost.patterns += json.as_ref().split(|byte| *byte == b'$').filter(|rest| rest.starts_with(b"reg")).count();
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

    pub(in crate::service) fn is_small(self) -> bool {
        self.bytes <= SMALL_REQUEST_BYTES && self.patterns == 0
    }

    /// Runs the parser of a request that has been admitted.
    pub fn run<T>(self, parse: impl FnOnce() -> T) -> T {
        if self.is_small() { parse() } else { off_runtime(parse) }
    }
}

/// The memory budget of parsed requests.
pub struct ParseBudget(ResponseBudget);

impl ParseBudget {
    pub(in crate::service) fn new(bytes: usize) -> Self {
        ParseBudget(ResponseBudget::new(bytes))
    }

    /// Reserves the memory of a parsed request, or all of the budget if that is less. A request holds one permit at a time.
    ///
    /// # Errors
    /// `busy` after `timeout`.
    pub async fn admit(&self, cost: ParseCost, timeout: Duration) -> Result<Option<BudgetPermit>> {
        if cost.is_small() {
            return Ok(None);
        }
        let bytes = cost
            .bytes
            .saturating_mul(PARSED_BYTES_PER_BYTE)
            .saturating_add(cost.patterns.saturating_mul(PATTERN_BYTES));
        let busy = |_| Error::busy("other large queries use the memory for parsed requests: try again in a moment");
        self.0.acquire(bytes, timeout).boxed().await.map(Some).map_err(busy)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_full_budget_delays_only_expensive_requests() {
        let budget = ParseBudget::new(1 << 20);
        let admit = |json: &str| budget.admit(ParseCost::of_json([json]), Duration::ZERO);
        let large = admit(&"1".repeat(1 << 20)).await.unwrap();
        assert!(admit(r#"{"a":1}"#).await.unwrap().is_none());
        assert!(admit(r#"{"a":{"$regex":"b"}}"#).await.is_err());
        drop(large);
        assert!(admit(r#"{"a":{"$regex":"b"}}"#).await.unwrap().is_some());
    }
}
