//! The operators on arrays: `$push`, `$addToSet`, `$pull`, `$pullAll` and `$pop`.

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};
use std::ops::Range;

use super::cost::{BYTE_STEPS, ELEMENT_STEPS, key_steps, section_steps};
use super::{MAX_OPERANDS, Outcome, buffer_for};
use crate::document::budget::steps::Shape;
use crate::document::date::literal;
use crate::document::extended::is_dbref_field;
use crate::document::filter::{ElementTest, Operand, ParseContext, quoted};
use crate::document::parsing::semantics::Semantics;
use crate::document::sort::ElementOrder;
use crate::document::value::compose::ArrayWriter;
use crate::document::value::{Kind, Value};
use crate::document::{Collate, Collation, ValueModel};
use crate::error::Result;
use crate::replay;

/// Steps to sort one element, in addition to those for its key. They also limit the memory of a sort.
const SORT_STEPS: u64 = 1_000;

/// The operand of `$push`: the values to add, and the modifiers.
#[derive(Debug, Clone)]
pub(super) struct Push {
    values: Vec<Box<[u8]>>,
    /// `$position`: the index at which to insert, counted from the end if it is negative. `None` appends.
    position: Option<i64>,
    order: Option<ElementOrder>,
    /// `$slice`: the number of elements to keep, counted from the end if it is negative.
    slice: Option<i64>,
}

impl Push {
    pub fn parse(json: Value<'_>, at: &ParseContext) -> Result<Push> {
        let Some(values) = each(json, at)? else {
            return Ok(Push { values: [json.into()].into(), position: None, order: None, slice: None });
        };
        let mut push = Push { values, position: None, order: None, slice: None };
        for (name, operand) in json.members() {
            let here = at.below(&name);
            let whole = || {
                operand
                    .integer()
                    .ok_or_else(|| here.error(format!("{name} takes a whole number, not {}", quoted(operand))))
            };
            match &*name {
                "$each" => {}
                "$position" => push.position = Some(whole()?),
                "$slice" => push.slice = Some(whole()?),
                "$sort" => {
                    push.order = Some(ElementOrder::of_json(operand).map_err(|error| here.error(error.message()))?)
                }
                _ => {
                    let message =
                        format!("$push does not support {name}; its modifiers are $each, $position, $slice and $sort");
                    return Err(here.error(message));
                }
            }
        }
        Ok(push)
    }

    pub fn sorts(&self) -> bool {
        self.order.is_some()
    }

    pub fn only_appends(&self) -> bool {
        self.position.is_none() && self.order.is_none() && self.slice.is_none()
    }

    /// Whether `old` is an array that [`Self::append`] turns into the result.
    pub fn extends(&self, old: &[u8]) -> bool {
        self.only_appends() && !self.values.is_empty() && old.starts_with(b"[")
    }

    pub fn append(&self, out: &mut Vec<u8>, old: &[u8]) {
        write_appended(out, old, self.values.iter().map(|value| &**value));
    }

    /// The steps to copy its values.
    pub fn operand_steps(&self) -> u64 {
        self.values.iter().map(|value| ELEMENT_STEPS + value.len() as u64).sum()
    }

    /// The steps of [`Self::outcome`].
    pub fn steps(&self, old: Value<'_>, collation: &Collation) -> u64 {
        let array_steps = match &self.order {
            None if self.only_appends() => BYTE_STEPS * old.len() as u64,
            None => section_steps(old),
            Some(order) => {
                let added: u64 = self.values.iter().map(|value| key_steps(value, false, collation)).sum();
                let keys = (key_steps(&old, false, collation) + added).saturating_mul(order.key_count() as u64);
                keys.saturating_add(SORT_STEPS * (old.elements().count() + self.values.len()) as u64)
            }
        };
        array_steps.saturating_add(self.operand_steps())
    }

    pub fn outcome<'a>(&'a self, old: Value<'a>, collation: &Collation, semantics: Semantics) -> Result<Outcome<'a>> {
        if self.only_appends() {
            return Ok(appended(&old, self.values.iter().map(|value| &**value)));
        }
        let mut out = buffer_for(&old);
        let mut array = ArrayWriter::new(&mut out);

        if let Some(order) = &self.order {
            let mut all: Vec<Value<'_>> = old.elements().collect();
            let position = self.index_in(all.len());
            all.splice(position..position, self.values.iter().map(|value| old.model().value(value)));
            if semantics.has(replay::UPDATE_WORK) {
                order.sort_by_keys(&mut all, collation);
            } else {
                order.sort(&mut all, collation);
            }
            all[self.kept(all.len())].iter().for_each(|element| array.push(element));
        } else {
            self.write_unsorted(&mut array, old);
        }
        array.end();
        Ok(Outcome::Set(Cow::Owned(out)))
    }

    /// Writes the elements before the position, the new ones and the remaining ones, as far as `$slice` keeps them.
    fn write_unsorted(&self, array: &mut ArrayWriter<'_>, old: Value<'_>) {
        let length = old.elements().count();
        let added = self.values.len();
        let position = self.index_in(length);
        let Range { start, end } = self.kept(length + added);

        let among_new = |index: usize| index.saturating_sub(position).min(added);
        let among_remaining = |index: usize| index.saturating_sub(added).max(position);
        copy_section(array, old, start.min(position)..end.min(position), length);
        self.values[among_new(start)..among_new(end)].iter().for_each(|value| array.push(value));
        copy_section(array, old, among_remaining(start)..among_remaining(end), length);
    }

    /// The index at which it inserts into an array of this length.
    fn index_in(&self, length: usize) -> usize {
        self.position.map_or(length, |position| place(position, length))
    }

    /// The indexes that `$slice` keeps of an array of this length.
    fn kept(&self, length: usize) -> Range<usize> {
        match self.slice {
            None => 0..length,
            Some(slice) if slice < 0 => place(slice, length)..length,
            Some(slice) => 0..place(slice, length),
        }
    }
}

/// Copies consecutive elements of `old`, which has `length` of them, in one piece.
fn copy_section(array: &mut ArrayWriter<'_>, old: Value<'_>, indexes: Range<usize>, length: usize) {
    debug_assert!(indexes.end <= length);
    if indexes.is_empty() {
        return;
    }

    // A comma or the closing bracket precedes each of these offsets.
    let offset = |index: usize| {
        let element = if index < length { old.elements().nth(index) } else { None };
        element.map_or(old.len(), |element| element.as_ptr().addr() - old.as_ptr().addr())
    };
    array.push(&old[offset(indexes.start)..offset(indexes.end) - 1]);
}

/// Resolves an index that counts from the end if it is negative, and clamps it to `0..=length`.
fn place(position: i64, length: usize) -> usize {
    let distance = usize::try_from(position.unsigned_abs()).unwrap_or(usize::MAX).min(length);
    if position < 0 { length - distance } else { distance }
}

/// The values of `$each`, or `None` if the operand is a single value.
fn each(json: Value<'_>, at: &ParseContext) -> Result<Option<Vec<Box<[u8]>>>> {
    match json.member("$each") {
        Some(values) if values.elements().nth(MAX_OPERANDS).is_some() => Err(at
            .below("$each")
            .error(format!("$each has more than {MAX_OPERANDS} values: add them in several updates"))),
        Some(values) if values.kind() == Kind::Array => Ok(Some(values.elements().map(Into::into).collect())),
        Some(other) => Err(at.below("$each").error(format!("$each takes a list of values, not {}", quoted(other)))),
        None if at.follows_mongodb() => Ok(None),
        None => match json.members().find(|(name, _)| name.starts_with('$') && !is_dbref_field(name)) {
            Some((name, _)) => Err(at.below(&name).error(format!("{name} requires $each: write {{\"$each\":[…]}}"))),
            None => Ok(None),
        },
    }
}

fn appended<'a>(old: &[u8], values: impl Iterator<Item = &'a [u8]>) -> Outcome<'a> {
    let mut values = values.peekable();
    if values.peek().is_none() && old != b"[]" {
        return Outcome::Kept;
    }
    let mut out = buffer_for(old);
    write_appended(&mut out, old, values);
    Outcome::Set(Cow::Owned(out))
}

fn write_appended<'a>(out: &mut Vec<u8>, old: &[u8], values: impl Iterator<Item = &'a [u8]>) {
    let mut array = ArrayWriter::new(out);
    if let Some(elements) =
        old.strip_prefix(b"[").and_then(|rest| rest.strip_suffix(b"]")).filter(|all| !all.is_empty())
    {
        array.push(elements);
    }
    values.for_each(|value| array.push(value));
    array.end();
}

/// The operand of `$addToSet`: the distinct values to add, and their positions by order key.
#[derive(Debug, Clone)]
pub(super) struct Addition {
    values: Vec<Box<[u8]>>,
    places: HashMap<Vec<u8>, usize>,
    /// Whether a value was written with a date literal, so that date strings compare as instants.
    has_date: bool,
}

/// Bytes that are equal for values that `$addToSet` treats as equal.
fn set_key(value: Value<'_>, has_date: bool, collation: &Collation) -> Vec<u8> {
    if has_date { collation.key(value.model().value(&literal::canonical(value))) } else { collation.key(value) }
}

impl Addition {
    pub fn parse(json: Value<'_>, at: &ParseContext) -> Result<Addition> {
        let has_date = literal::occurs_in(json);
        let stored = has_date.then(|| literal::stored(json)).transpose().map_err(|message| at.error(message))?;
        let json = stored.as_deref().map_or(json, |stored| at.model.value(stored));
        let values = each(json, at)?.map_or_else(|| vec![json.into()], Vec::from);
        if json.member("$each").is_some()
            && let Some((other, _)) = json.members().find(|(name, _)| name.starts_with('$') && name != "$each")
        {
            return Err(at.below(&other).error(format!("$addToSet supports only $each, not {other}")));
        }
        let mut addition = Addition { values, places: HashMap::new(), has_date };
        addition.index(at.model, Collation::SIMPLE);
        Ok(addition)
    }

    /// Computes the keys of the values, and keeps the first of equal ones.
    pub fn index(&mut self, model: ValueModel, collation: &Collation) {
        let Addition { values, places, has_date } = self;
        places.clear();
        values.retain(|value| {
            let place = places.len();
            let mut is_new = false;
            places.entry(set_key(model.value(value), *has_date, collation)).or_insert_with(|| {
                is_new = true;
                place
            });
            is_new
        });
    }

    /// The steps of [`Self::outcome`].
    pub fn steps(&self, old: Value<'_>, collation: &Collation) -> u64 {
        key_steps(&old, self.has_date, collation) + ELEMENT_STEPS * self.values.len() as u64
    }

    pub fn outcome<'a>(&'a self, old: Value<'a>, collation: &Collation) -> Outcome<'a> {
        let mut are_there = vec![false; self.values.len()];
        for element in old.elements() {
            let key = set_key(element, self.has_date, collation);
            if let Some(is_there) = self.places.get(&key).and_then(|place| are_there.get_mut(*place)) {
                *is_there = true;
            }
        }
        let new = self.values.iter().zip(are_there).filter(|(_, is_there)| !is_there);
        appended(&old, new.map(|(value, _)| &**value))
    }
}

/// What `$pull` takes away.
#[derive(Debug, Clone)]
pub(super) enum Removal {
    Equal(Box<[u8]>),
    Passing(Box<ElementTest>),
    /// The values of `$pullAll`, by [`set_key`].
    Among {
        list: Vec<u8>,
        keys: HashSet<Vec<u8>>,
        has_date: bool,
    },
}

impl Removal {
    pub fn parse(json: Value<'_>, at: &ParseContext) -> Result<Removal> {
        Ok(match json.kind() {
            Kind::Object | Kind::Regex => Removal::Passing(Box::new(ElementTest::parse(json, at)?)),
            _ if literal::occurs_in(json) => Removal::Passing(Box::new(ElementTest::parse(
                at.model.value(&[br#"{"$in":["#.as_slice(), &json, b"]}"].concat()),
                at,
            )?)),
            _ => Removal::Equal(json.into()),
        })
    }

    /// Parses the operand of `$pullAll`.
    pub fn of_list(json: Value<'_>, at: &ParseContext) -> Result<Removal> {
        if json.kind() != Kind::Array || json.elements().nth(MAX_OPERANDS).is_some() {
            return Err(
                at.error(format!("$pullAll takes a list of at most {MAX_OPERANDS} values, not {}", quoted(json)))
            );
        }
        let has_date = literal::occurs_in(json);
        let values = literal::stored(json).map_err(|message| at.error(message))?;
        let mut removal = Removal::Among { list: values, keys: HashSet::new(), has_date };
        removal.collate(at.model, Collation::SIMPLE);
        Ok(removal)
    }

    pub fn collate(&mut self, model: ValueModel, collation: &Collation) {
        match self {
            Removal::Equal(_) => {}
            Removal::Passing(test) => test.collate(collation),
            Removal::Among { list, keys, has_date } => {
                *keys = model.value(list).elements().map(|value| set_key(value, *has_date, collation)).collect();
            }
        }
    }

    /// The steps of [`Self::outcome`].
    pub fn steps(&self, old: Value<'_>, collation: &Collation) -> u64 {
        match self {
            Removal::Equal(value) => {
                let comparisons = Operand::new(old.model().value(value)).steps(Shape::of(&old));
                collation.scale(comparisons).saturating_add(key_steps(&old, false, collation))
            }
            Removal::Among { has_date, .. } => key_steps(&old, *has_date, collation),
            Removal::Passing(test) => test.steps(Shape::of(&old)),
        }
    }

    pub fn outcome<'a>(&self, old: Value<'_>, collation: &Collation) -> Result<Outcome<'a>> {
        let (mut out, mut is_changed) = (Vec::with_capacity(old.len()), false);
        let mut array = ArrayWriter::new(&mut out);
        for element in old.elements() {
            let is_removed = match self {
                Removal::Equal(value) => collation.equals(old.model().value(value), element),
                Removal::Among { keys, has_date, .. } => keys.contains(&set_key(element, *has_date, collation)),
                Removal::Passing(test) => test.holds(element, true)?,
            };
            is_changed |= is_removed;
            if !is_removed {
                array.push(&element);
            }
        }
        array.end();
        Ok(if is_changed { Outcome::Set(Cow::Owned(out)) } else { Outcome::Kept })
    }
}

/// What `$pop` leaves.
pub(super) fn popped<'a>(old: Value<'_>, first: bool) -> Outcome<'a> {
    let length = old.elements().count();
    if length == 0 {
        return Outcome::Kept;
    }
    let mut out = Vec::with_capacity(old.len());
    let mut array = ArrayWriter::new(&mut out);
    copy_section(&mut array, old, if first { 1..length } else { 0..length - 1 }, length);
    array.end();
    Outcome::Set(Cow::Owned(out))
}
