//! The array element that a filter selects, for the positional operator `$` in updates and projections.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use super::{Condition, Filter, Test};
use crate::document::parsing::semantics::Semantics;
use crate::document::path::{Path, place};
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};
use crate::replay;

/// A condition that one element can satisfy, with the path to its operand inside the element.
type ElementCondition<'a> = (Option<Path>, &'a Condition);

/// Lists of conditions, of which an element must satisfy one completely.
type Choice<'a> = Vec<Vec<ElementCondition<'a>>>;

/// Each of them takes a pass over the filter. This is replicated logic.
const MAX_PARALLEL_ARRAYS: usize = 16;

/// Finds the position for each `$` of one update or projection in one document.
pub(crate) struct Positions<'a> {
    filter: &'a Filter,
    document: Value<'a>,
    semantics: Semantics,
    /// The position for all arrays that the filter does not test.
    parallel: OnceCell<Result<Option<usize>>>,
}

impl<'a> Positions<'a> {
    pub fn new(filter: &'a Filter, document: Value<'a>, semantics: Semantics) -> Self {
        Positions { filter, document, semantics, parallel: OnceCell::new() }
    }

    /// The index of the first element of `array`, the value at `path`, that satisfies every condition of the filter
    /// on that array. Negations select no element. If the filter tests only another array, the index is that of its
    /// element, and may lie beyond the end of `array`.
    ///
    /// # Errors
    /// `bad_request` if the filter selects no single element.
    pub fn find(&self, path: &str, array: Value<'_>) -> Result<usize> {
        let mut position = self.in_array(path, array)?;
        if position.is_none() && self.semantics.has(replay::INDIRECT_POSITIONS) {
            position = self.parallel.get_or_init(|| self.in_tested_arrays()).clone()?;
        }

        position.ok_or_else(|| {
            Error::bad_request(format!(
                "the positional operator $ requires a condition on the elements of {path} in the filter"
            ))
        })
    }

    /// The steps of [`Positions::find`]. Parallel arrays are searched only once, at no more than the filter's own cost.
    pub fn steps(&self, path: &str, array: Value<'_>) -> u64 {
        self.filter.position_steps(path, array)
    }

    /// `None` if the filter has no condition on the elements.
    fn in_array(&self, path: &str, array: Value<'_>) -> Result<Option<usize>> {
        let choices = self.choices(path)?;
        if choices.is_empty() {
            return Ok(None);
        }

        for (index, element) in array.elements().enumerate() {
            if choices.iter().try_fold(true, |all, choice| Ok::<_, Error>(all && satisfies_one(element, choice)?))? {
                return Ok(Some(index));
            }
        }
        Err(Error::bad_request(format!(
            "the positional operator $ found no single element of {path} that satisfies the filter: use $elemMatch"
        )))
    }

    /// The requirements for an element. An `$or` counts only in the absence of direct conditions, and if each of its
    /// branches tests nothing but the elements.
    fn choices(&self, path: &str) -> Result<Vec<Choice<'a>>> {
        let conjuncts = self.filter.conjuncts();
        let (direct, _) = self.conditions(&conjuncts, path)?;
        if !direct.is_empty() {
            return Ok(vec![vec![direct]]);
        }

        let mut choices = Vec::new();
        for test in conjuncts.into_iter().filter(|_| self.semantics.has(replay::INDIRECT_POSITIONS)) {
            let Test::Any(branches) = test else { continue };
            let branches = branches.iter().map(|branch| {
                let (conditions, is_complete) = self.conditions(&branch.conjuncts(), path)?;
                Ok(is_complete.then_some(conditions))
            });
            choices.extend(branches.collect::<Result<Option<Choice<'a>>>>()?);
        }
        Ok(choices)
    }

    /// The conditions on the elements at `path`, and whether each of the tests has one.
    fn conditions(&self, tests: &[&'a Test], path: &str) -> Result<(Vec<ElementCondition<'a>>, bool)> {
        let mut conditions = Vec::new();
        let mut contributors = 0;

        for test in tests {
            let Test::At(tested, condition) = *test else { continue };
            let Some(rest) = tested.text().strip_prefix(path) else { continue };
            let before = conditions.len();
            match rest.strip_prefix('.') {
                None if rest.is_empty() => collect(None, condition, &mut conditions),
                Some(inner) if inner.split('.').next().and_then(place).is_none() => {
                    collect(Some(&Path::parse(inner, self.filter.model)?), condition, &mut conditions);
                }
                _ => {}
            }
            contributors += usize::from(conditions.len() > before);
        }
        Ok((conditions, contributors > 0 && contributors == tests.len()))
    }

    /// The position on which the arrays that the filter tests agree.
    fn in_tested_arrays(&self) -> Result<Option<usize>> {
        let paths = self.filter.conjuncts().into_iter().filter_map(first_path);
        let arrays: BTreeMap<_, _> = paths.filter_map(|path| outermost_array(path, self.document)).collect();
        let ambiguous = || {
            Error::bad_request("the positional operator $ is ambiguous, because the filter tests several other arrays")
        };
        if arrays.len() > MAX_PARALLEL_ARRAYS {
            return Err(ambiguous());
        }

        let mut found = None;
        for (path, array) in arrays {
            if let Some(position) = self.in_array(path, array)?
                && *found.get_or_insert(position) != position
            {
                return Err(ambiguous());
            }
        }
        Ok(found)
    }
}

fn first_path(test: &Test) -> Option<&Path> {
    match test {
        Test::At(path, _) => Some(path),
        Test::All(tests) | Test::Any(tests) => first_path(tests.first()?),
        _ => None,
    }
}

/// The first array along a path, with its own path.
fn outermost_array<'p, 'v>(path: &'p Path, mut value: Value<'v>) -> Option<(&'p str, Value<'v>)> {
    for (depth, name) in (1..).zip(path.names()) {
        value = value.member(name)?;
        if value.kind() == Kind::Array {
            return Some((path.prefix(depth), value));
        }
    }
    None
}

fn satisfies_one(element: Value<'_>, choice: &Choice<'_>) -> Result<bool> {
    choice.iter().try_fold(false, |any, conditions| Ok(any || satisfies(element, conditions)?))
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
