//! Reports the responses that clients recorded as [`Outcome::Wrong`]: torn reads of a group, which break the atomicity of
//! a bulk write, and all other invalid responses.

use super::Verdict;
use crate::workload::history::{Call, History, Outcome};

/// The prefix of the message with which a reader records a partly written group.
const TORN: &str = "torn: ";

pub fn groups(history: &History) -> Verdict {
    wrong(history, "a group that was not seen whole", |what| what.starts_with(TORN))
}

pub fn answers(history: &History) -> Verdict {
    wrong(history, "an answer that there must not be", |what| !what.starts_with(TORN))
}

fn wrong(history: &History, title: &str, is: impl Fn(&str) -> bool) -> Verdict {
    let found = history.calls.iter().find(|call| matches!(&call.outcome, Outcome::Wrong(what) if is(what)));
    let Some(found) = found else { return Verdict::True };
    // Include the concurrent writes in the report.
    let near = |call: &&Call| {
        call.key == found.key && call.op.is_write() && call.start <= found.end && call.end >= found.start
    };
    let calls: Vec<&Call> = history.calls.iter().filter(|call| std::ptr::eq(*call, found) || near(call)).collect();
    Verdict::False(format!("{title}:\n{}", history.table(calls)))
}
