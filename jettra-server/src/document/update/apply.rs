//! From a document to the next one, member by member.

use std::borrow::Cow;
use std::cell::Cell;
use std::collections::BTreeMap;

use super::{Action, Change, Changes, arrays};
use crate::document::compose::{ArrayWriter, ObjectWriter};
use crate::document::date::Moment;
use crate::document::decimal::Decimal;
use crate::document::filter::quoted;
use crate::document::json::Fields;
use crate::document::path::place;
use crate::document::value::{self, Kind};
use crate::error::{Error, Result};

/// Elements that a change may add before its place in an array.
const MOST_PADDING: usize = 10_000;

/// What an update is applied to.
#[derive(Clone, Copy)]
pub(super) struct Context<'a> {
    pub document: &'a [u8],
    pub now_ms: u64,
    pub is_insert: bool,
    /// Elements that were put before new ones, in all arrays.
    pub padding: &'a Cell<usize>,
}

/// What becomes of a value.
pub(super) enum Outcome<'a> {
    Kept,
    Removed,
    Set(Cow<'a, [u8]>),
}

impl Changes {
    /// The object after the changes; `None` where it stays as it is.
    pub(super) fn of_object<'a>(&'a self, old: &'a [u8], context: Context<'a>) -> Result<Option<Vec<u8>>> {
        let mut out = Vec::with_capacity(old.len() + 64);
        let mut object = ObjectWriter::new(&mut out);
        let (mut is_changed, mut are_there) = (false, vec![false; self.list.len()]);
        for field in Fields::of_object(old).into_iter().flatten().map_while(Result::ok) {
            let place = self.places.get(&*field.key()).copied();
            let change = place.and_then(|place| Some((self.list.get(place)?, are_there.get_mut(place)?)));
            let outcome = match change {
                None => Outcome::Kept,
                Some(((_, change), is_there)) => {
                    *is_there = true;
                    change.outcome(Some(field.value), context)?
                }
            };
            is_changed |= !matches!(outcome, Outcome::Kept);
            match outcome {
                Outcome::Kept => object.raw_key(field.raw_key()).extend_from_slice(field.value),
                Outcome::Set(value) => object.raw_key(field.raw_key()).extend_from_slice(&value),
                Outcome::Removed => {}
            }
        }
        for ((name, change), _) in self.list.iter().zip(are_there).filter(|(_, is_there)| !is_there) {
            if let Outcome::Set(value) = change.outcome(None, context)? {
                object.key(name).extend_from_slice(&value);
                is_changed = true;
            }
        }
        object.end();
        Ok(is_changed.then_some(out))
    }

    /// The same for an array, whose elements are named by their places. Those removed become null, as do those that are
    /// missing before a new one.
    fn of_array<'a>(&'a self, old: &'a [u8], context: Context<'a>) -> Result<Option<Vec<u8>>> {
        let mut changes: BTreeMap<usize, &Change> = BTreeMap::new();
        for (name, change) in &self.list {
            match place(name) {
                Some(place) => drop(changes.insert(place, change)),
                None => {
                    change.refuse_new(context, || format!("{name} is no place in an array: name one, such as 0"))?
                }
            }
        }
        let mut out = Vec::with_capacity(old.len() + 64);
        let mut array = ArrayWriter::new(&mut out);
        let (mut is_changed, mut length) = (false, 0);
        for element in value::elements(old) {
            let outcome =
                changes.remove(&length).map_or(Ok(Outcome::Kept), |change| change.outcome(Some(element), context))?;
            is_changed |= !matches!(outcome, Outcome::Kept);
            match outcome {
                Outcome::Kept => array.push(element),
                Outcome::Set(value) => array.push(&value),
                Outcome::Removed => array.push(b"null"),
            }
            length += 1;
        }
        for (place, change) in changes {
            let Outcome::Set(value) = change.outcome(None, context)? else { continue };
            context.padding.set(context.padding.get().saturating_add(place - length));
            if context.padding.get() > MOST_PADDING {
                return Err(change.error(format!("{place} is too far behind the array's {length} elements")));
            }
            (length..place).for_each(|_| array.push(b"null"));
            array.push(&value);
            (is_changed, length) = (true, place + 1);
        }
        array.end();
        Ok(is_changed.then_some(out))
    }
}

impl Change {
    /// It recurses no deeper than paths have names.
    fn outcome<'a>(&'a self, old: Option<&'a [u8]>, context: Context<'a>) -> Result<Outcome<'a>> {
        let changes = match self {
            Change::Here { action, .. } => {
                return action.outcome(old, context).map_err(|error| self.error(error.message()));
            }
            Change::Inside(changes) => changes,
        };
        let after = match old.map(|old| (value::kind(old), old)) {
            None => changes.of_object(b"{}", context)?,
            Some((Kind::Object, old)) => changes.of_object(old, context)?,
            Some((Kind::Array, old)) => changes.of_array(old, context)?,
            Some((_, old)) => {
                for (name, change) in &changes.list {
                    change.refuse_new(context, || {
                        format!("{name} cannot be set inside {}, which is no object", quoted(old))
                    })?;
                }
                None
            }
        };
        Ok(after.map_or(Outcome::Kept, |after| Outcome::Set(Cow::Owned(after))))
    }

    /// An error where the change would make a value at a place that cannot have one.
    fn refuse_new(&self, context: Context<'_>, why: impl Fn() -> String) -> Result<()> {
        match self.outcome(None, context)? {
            Outcome::Set(_) => Err(self.error(why())),
            Outcome::Kept | Outcome::Removed => Ok(()),
        }
    }

    /// `bad_request` with the place of the operator, the first one inside where there are several.
    fn error(&self, message: impl Into<String>) -> Error {
        match self {
            Change::Here { at, .. } => {
                let place = at.split_once('.').map(|(operator, path)| format!("{operator} at {path}: "));
                Error::bad_request(place.unwrap_or_default() + &message.into()).with("at", &**at)
            }
            Change::Inside(changes) => match changes.list.first() {
                Some((_, change)) => change.error(message),
                None => Error::bad_request(message),
            },
        }
    }
}

impl Action {
    fn outcome<'a>(&'a self, old: Option<&'a [u8]>, context: Context<'a>) -> Result<Outcome<'a>> {
        let set = |value: &'a [u8]| Ok(Outcome::Set(Cow::Borrowed(value)));
        let set_if = |is_better: bool, value| if is_better { set(value) } else { Ok(Outcome::Kept) };
        match (self, old) {
            (Action::Set(value), _) => set(value),
            (Action::SetOnInsert(value), _) => set_if(context.is_insert, value),
            (Action::Unset | Action::MovedAway, Some(_)) => Ok(Outcome::Removed),
            (Action::Increase { by, .. }, Some(old)) => worked_out(old, |old| old.add(*by)),
            (Action::Increase { written, .. }, None) => set(written),
            (Action::Multiply { by }, Some(old)) => worked_out(old, |old| old.multiply(*by)),
            (Action::Multiply { .. }, None) => set(b"0"),
            (Action::Least(limit), old) => set_if(old.is_none_or(|old| limit.compare(old).is_lt()), &limit.value),
            (Action::Greatest(limit), old) => set_if(old.is_none_or(|old| limit.compare(old).is_gt()), &limit.value),
            (Action::MovedFrom(path), _) => path.value(context.document).map_or(Ok(Outcome::Kept), set),
            (Action::Now { in_ms }, _) => now(context.now_ms, *in_ms).map(Cow::Owned).map(Outcome::Set),
            (Action::Push(push), old) => push.outcome(array(old)?),
            (Action::AddToSet(addition), old) => Ok(addition.outcome(array(old)?)),
            (Action::Pull(removal), Some(old)) => removal.outcome(array(Some(old))?),
            (Action::Pop { first }, Some(old)) => Ok(arrays::popped(array(Some(old))?, *first)),
            (Action::Unset | Action::MovedAway | Action::Pull(_) | Action::Pop { .. }, None) => Ok(Outcome::Kept),
        }
    }
}

/// What is missing counts as an array without elements.
fn array(old: Option<&[u8]>) -> Result<&[u8]> {
    match old {
        Some(old) if value::kind(old) != Kind::Array => Err(Error::bad_request(format!("{} is no array", quoted(old)))),
        old => Ok(old.unwrap_or(b"[]")),
    }
}

/// A number that is the same afterwards stays as it was written.
fn worked_out<'a>(old: &[u8], work_out: impl Fn(Decimal) -> Result<Decimal>) -> Result<Outcome<'a>> {
    if value::kind(old) != Kind::Number {
        return Err(Error::bad_request(format!("{} is no number", quoted(old))));
    }
    let new = work_out(Decimal::of(old)?)?.to_json();
    Ok(if value::equal(old, &new) { Outcome::Kept } else { Outcome::Set(Cow::Owned(new)) })
}

fn now(ms: u64, in_ms: bool) -> Result<Vec<u8>> {
    if in_ms {
        return Ok(ms.to_string().into_bytes());
    }
    let moment = i64::try_from(ms).ok().and_then(Moment::of_ms);
    let moment = moment.ok_or_else(|| Error::bad_request("the clock is beyond the year 9999"))?;
    Ok(moment.to_json())
}
