//! Lists the properties that a command has changed, without secrets and within a size limit.

use std::collections::BTreeSet;

use super::properties::{PASSWORD, Properties};
use crate::state::model::FieldChange;

/// A longer value is reduced to an excerpt.
const MAX_VALUE_CHARS: usize = 1_000;
/// An excerpt starts this far before the first difference.
const CONTEXT_CHARS: usize = 100;
/// Once the values of an entry have this size, further properties are only named.
const MAX_TOTAL_BYTES: usize = 4 << 10;

pub(super) fn between(before: &Properties, after: &Properties) -> Vec<FieldChange> {
    let mut changes = Vec::new();
    let mut bytes = 0;
    for field in before.keys().chain(after.keys()).collect::<BTreeSet<_>>() {
        let from = before.get(field);
        let to = after.get(field);
        if from == to {
            continue;
        }

        let common = from.zip(to).map_or(0, |(from, to)| common_prefix(from, to));
        let show = |value: &String| match field.as_str() {
            PASSWORD => "(hidden)".to_owned(),
            _ if bytes >= MAX_TOTAL_BYTES => "…".to_owned(),
            _ => excerpt(value, common.saturating_sub(CONTEXT_CHARS)),
        };
        let change = FieldChange { field: field.clone(), from: from.map(show), to: to.map(show) };

        bytes += change.from.iter().chain(&change.to).map(String::len).sum::<usize>();
        changes.push(change);
    }
    changes
}

/// The number of leading characters that are equal.
fn common_prefix(a: &str, b: &str) -> usize {
    a.chars().zip(b.chars()).take_while(|(a, b)| a == b).count()
}

fn excerpt(value: &str, start: usize) -> String {
    if value.chars().nth(MAX_VALUE_CHARS).is_none() {
        return value.to_owned();
    }

    let mut rest = value.chars().skip(start);
    let mut shown = String::from(if start > 0 { "…" } else { "" });
    shown.extend(rest.by_ref().take(MAX_VALUE_CHARS));
    shown.extend(rest.next().map(|_| '…'));
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_values_show_their_difference_and_the_entry_stays_small() {
        let padding = "ü".repeat(5_000);
        let with =
            |word: &str| (0..20).map(|n| (n.to_string(), format!("{padding}{word}{padding}"))).collect::<Properties>();
        let changes = between(&with("old"), &with("new"));

        assert_eq!(changes.len(), 20);
        assert!(changes[0].from.as_ref().unwrap().contains("old"));
        assert!(changes[0].to.as_ref().unwrap().contains("new"));
        assert!(serde_json::to_vec(&changes).unwrap().len() < 3 * MAX_TOTAL_BYTES);
    }
}
