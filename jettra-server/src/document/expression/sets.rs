//! Arrays as sets: duplicates and the order of elements are ignored.

use std::collections::BTreeMap;

use super::arguments::{Arguments, MANY, Operator, array, list, null, truth};
use super::{Evaluated, is_true};
use crate::document::value::compose;
use crate::error::Result;

pub(super) static OPERATORS: &[Operator] = &[
    list("$setUnion", 0, MANY, "The elements of any array, sorted", union),
    list("$setIntersection", 0, MANY, "The elements of every array, sorted", intersection),
    list("$setDifference", 2, 2, "The elements of the first array that the second lacks, in their order", difference),
    list("$setEquals", 2, MANY, "Whether the arrays have the same elements", equals),
    list("$setIsSubset", 2, 2, "Whether the second array has all elements of the first", is_subset),
    list("$allElementsTrue", 1, 1, "Whether no element is false, null or 0", |args| truth(!has(args, false)?)),
    list("$anyElementTrue", 1, 1, "Whether an element is true", |args| truth(has(args, true)?)),
];

/// Elements by their sort key, which is the same for equal values such as `1` and `1.0`.
#[derive(Default)]
struct Set {
    elements: BTreeMap<Vec<u8>, Box<[u8]>>,
    bytes: usize,
}

impl Set {
    /// Work to find an element, in bytes of the expression's budget.
    const LOOKUP_COST: usize = 32;

    fn of(args: Arguments<'_, '_>, array: &[u8]) -> Result<Set> {
        let mut set = Set::default();
        args.model().value(array).elements().try_for_each(|element| set.insert(args, &element).map(drop))?;
        Ok(set)
    }

    /// Adds an element, and returns whether it is new.
    fn insert(&mut self, args: Arguments<'_, '_>, element: &[u8]) -> Result<bool> {
        args.scope.note(Self::LOOKUP_COST)?;
        let before = self.elements.len();
        self.elements.entry(args.scope.collation.key(args.model().value(&args.comparable(element)))).or_insert_with(
            || {
                self.bytes += element.len();
                element.into()
            },
        );
        compose::check_count(self.elements.len())?;
        compose::check_length(self.bytes)?;
        Ok(self.elements.len() > before)
    }
}

fn union<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let mut all = Set::default();
    for n in 0..args.count() {
        let Some(input) = args.array(n)? else { return null() };
        args.model().value(&input).elements().try_for_each(|element| all.insert(args, &element).map(drop))?;
    }
    array(all.elements.into_values())
}

fn intersection<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let mut common: Option<Set> = None;
    for n in 0..args.count() {
        let Some(input) = args.array(n)? else { return null() };
        let set = Set::of(args, &input)?;
        match &mut common {
            Some(common) => common.elements.retain(|key, _| set.elements.contains_key(key)),
            None => common = Some(set),
        }
    }
    array(common.unwrap_or_default().elements.into_values())
}

fn difference<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let (input, excluded) = match args.array(0)? {
        None if args.follows_mongodb() => return args.value(1).and_then(|_| null()),
        input => (input, args.array(1)?),
    };
    let (Some(input), Some(excluded)) = (input, excluded) else { return null() };

    let (mut seen, mut kept) = (Set::of(args, &excluded)?, Vec::new());
    for element in args.model().value(&input).elements() {
        if seen.insert(args, &element)? {
            kept.push(element);
        }
    }
    array(kept)
}

fn equals<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let first = Set::of(args, &args.required_array(0)?)?;
    for n in 1..args.count() {
        if !Set::of(args, &args.required_array(n)?)?.elements.keys().eq(first.elements.keys()) {
            return truth(false);
        }
    }
    truth(true)
}

fn is_subset<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let (part, whole) = (Set::of(args, &args.required_array(0)?)?, Set::of(args, &args.required_array(1)?)?);
    truth(part.elements.keys().all(|key| whole.elements.contains_key(key)))
}

fn has(args: Arguments<'_, '_>, wanted: bool) -> Result<bool> {
    Ok(args.model().value(&args.required_array(0)?).elements().any(|element| is_true(element) == wanted))
}
