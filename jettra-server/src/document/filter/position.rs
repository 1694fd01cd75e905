//! The array element that a filter selects, for the positional operator `$` in updates and projections.

use super::{Condition, Filter, Test};
use crate::document::path::{Path, place};
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};

/// A condition that one element can satisfy, with the path to its operand inside the element.
type ElementCondition<'a> = (Option<Path>, &'a Condition);

impl Filter {
    /// The index of the first element of `array`, the value at `path`, that satisfies every condition of the filter
    /// on that array. Negations and conditions inside `$or` select no element.
    ///
    /// # Errors
    /// `bad_request` if the filter has no such condition, or if no single element satisfies all of them.
    pub(crate) fn position(&self, path: &str, array: Value<'_>) -> Result<usize> {
        let mut conditions = Vec::new();
        for test in self.conjuncts() {
            let Test::At(tested, condition) = test else { continue };
            let Some(rest) = tested.text().strip_prefix(path) else { continue };
            match rest.strip_prefix('.') {
                None if rest.is_empty() => collect(None, condition, &mut conditions),
                Some(inner) if inner.split('.').next().and_then(place).is_none() => {
                    collect(Some(&Path::parse(inner, self.model)?), condition, &mut conditions);
                }
                _ => {}
            }
        }
        if conditions.is_empty() {
            return Err(Error::bad_request(format!(
                "the positional operator $ requires a condition on the elements of {path} in the filter"
            )));
        }
        for (index, element) in array.elements().enumerate() {
            if satisfies(element, &conditions)? {
                return Ok(index);
            }
        }
        Err(Error::bad_request(format!(
            "the positional operator $ found no single element of {path} that satisfies the filter: use $elemMatch"
        )))
    }
}

fn collect<'a>(inner: Option<&Path>, condition: &'a Condition, found: &mut Vec<ElementCondition<'a>>) {
    match condition {
        Condition::All(parts) => parts.iter().for_each(|part| collect(inner, part, found)),
        Condition::Not(_) | Condition::Exists(false) => {}
        Condition::Exists(true) | Condition::Size(_) if inner.is_none() => {}
        _ => found.push((inner.cloned(), condition)),
    }
}

fn satisfies(element: Value<'_>, conditions: &[ElementCondition<'_>]) -> Result<bool> {
    for condition in conditions {
        let holds = match condition {
            (Some(path), condition) => element.kind() == Kind::Object && condition.holds_at(path, element)?,
            (None, Condition::Element(test)) => test.matches(element)?,
            (None, condition) => condition.holds_for(element, false)?,
        };
        if !holds {
            return Ok(false);
        }
    }
    Ok(true)
}
