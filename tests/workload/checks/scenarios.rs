//! Scenarios are judged by the clients that play them; this check collects their findings.

use super::Verdict;
use crate::workload::history::{History, ScenarioKind};

pub fn hold(history: &History, kind: ScenarioKind) -> Verdict {
    let of_kind = history.scenarios.iter().filter(|scenario| scenario.kind == kind);
    let violations: Vec<&String> = of_kind.filter_map(|scenario| scenario.violation.as_ref()).collect();
    match violations.first() {
        None => Verdict::True,
        Some(first) => Verdict::False(format!("{} violations, the first {first}", violations.len())),
    }
}
