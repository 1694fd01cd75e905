//! Reduces a large document to the fields that a filter or an expression reads, from [`replay::UPDATE_WORK`] on.
//!
//! Their costs grow with the document, so each read of a counter would otherwise pay for an array beside it. The steps
//! therefore depend on the [`FieldSet`] of each operator, which makes those sets replicated logic.

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::steps::{MEMBER_STEPS, StepBudget};
use crate::document::json::Fields;
use crate::document::parsing::semantics::Semantics;
use crate::document::path::field_set::FieldSet;
use crate::error::Result;
use crate::replay;

/// A shorter document is read in less time than it takes to reduce it.
const MIN_BYTES: usize = 8 << 10;

/// A document on which computations that read only `inputs` have the same results as on `document`.
///
/// # Errors
/// `too_large` if the budget is exceeded.
pub(crate) fn narrowed<'a>(
    document: &'a [u8],
    inputs: impl FnOnce() -> Vec<FieldSet>,
    semantics: Semantics,
    budget: &StepBudget,
) -> Result<Cow<'a, [u8]>> {
    if document.len() < MIN_BYTES || !semantics.has(replay::UPDATE_WORK) {
        return Ok(Cow::Borrowed(document));
    }
    let inputs = inputs();
    let (Some(mut wanted), Ok(mut fields)) = (names(&inputs), Fields::of_object(document)) else {
        return Ok(Cow::Borrowed(document));
    };

    budget.charge(document.len() as u64)?;
    let mut found = Vec::with_capacity(wanted.len());
    let mut members = 0;
    while !wanted.is_empty() {
        let is_wanted = |name: &[u8]| {
            members += 1;
            wanted.remove(name)
        };
        let Some((start, value)) = fields.find_by(is_wanted) else { break };
        found.push(&document[start..value.end]);
    }
    budget.charge(MEMBER_STEPS * members)?;

    // A lookup passes the fields before its own, so the long ones come last.
    found.sort_by_key(|field| field.len());
    let mut out = Vec::with_capacity(2 + found.iter().map(|field| field.len() + 1).sum::<usize>());
    out.push(b'{');
    for field in found {
        if out.len() > 1 {
            out.push(b',');
        }
        out.extend_from_slice(field);
    }
    out.push(b'}');
    Ok(Cow::Owned(out))
}

/// The union of the sets; `None` if the whole document is needed.
fn names(inputs: &[FieldSet]) -> Option<BTreeSet<&[u8]>> {
    let mut names = BTreeSet::new();
    for set in inputs {
        names.extend(set.names()?.iter().map(|name| name.as_bytes()));
    }
    // As the first field, such a name could make the document look like a BSON value of another type.
    (!names.iter().any(|name| name.starts_with(b"$"))).then_some(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn narrow(document: &str, names: &[&str], level: u64) -> String {
        let mut set = FieldSet::EMPTY;
        names.iter().for_each(|name| set.add(name));
        let budget = StepBudget::at_level(level);
        let narrow = narrowed(document.as_bytes(), || vec![set], Semantics::Level(level), &budget).unwrap();
        String::from_utf8(narrow.into_owned()).unwrap()
    }

    #[test]
    fn only_the_inputs_remain_and_the_longest_is_last() {
        let long = "x".repeat(MIN_BYTES);
        let document = format!(r#"{{"s":"{long}","o":{{"n":0}},"\u006e":1,"$id":2}}"#);
        let level = replay::UPDATE_WORK.level;

        assert_eq!(narrow(&document, &[], level), "{}");
        assert_eq!(narrow(&document, &["n", "absent"], level), r#"{"\u006e":1}"#);
        assert_eq!(narrow(&document, &["s", "o"], level), format!(r#"{{"o":{{"n":0}},"s":"{long}"}}"#));
        assert_eq!(narrow(&document, &["$id"], level), document);
        assert_eq!(narrow(&document, &["n"], level - 1), document);
    }
}
