//! Applies a parsed update to a document, member by member.

use std::borrow::Cow;
use std::cell::{Cell, OnceCell};
use std::collections::BTreeMap;

use super::BitOperation;
use super::changes::FEW_CHANGES;
use super::cost::{BYTE_STEPS, CHANGE_STEPS, ELEMENT_STEPS, MERGE_BYTE_STEPS, Meter, SELECTION_STEPS};
use super::{Action, Change, Changes, Outcome, Update, UpdateTime, arrays, buffer_for};
use crate::document::ValueModel;
use crate::document::budget::steps::{MEMBER_STEPS, Shape};
use crate::document::date::Moment;
use crate::document::filter::position::Positions;
use crate::document::filter::quoted;
use crate::document::json::Fields;
use crate::document::model::caused_by;
use crate::document::number::numeric::Numeric;
use crate::document::path::is_dollar_field;
use crate::document::path::place;
use crate::document::value::compose::{self, ArrayWriter, ObjectWriter};
use crate::document::value::{Kind, Value};
use crate::error::{Error, ImpliedCause, Result, ValueFault};
use crate::replay;

/// The maximum number of nulls with which an update may pad arrays to reach an index beyond their end.
const MAX_PADDING: usize = 10_000;
/// The limit of [`Context::charge`] for one document.
const MAX_WORK: usize = 256 << 20;

/// The state of applying one update to one document.
#[derive(Clone, Copy)]
pub(super) struct Context<'a> {
    pub update: &'a Update,
    pub document: Value<'a>,
    /// The values of the update's assignments.
    pub computed: &'a [Cow<'a, [u8]>],
    /// The elements that the filter selected.
    pub positions: &'a Positions<'a>,
    pub time: UpdateTime,
    pub is_insert: bool,
    /// Whether the path to the current value passes an array.
    pub is_in_array: bool,
    /// The nulls that were added as padding so far, in all arrays.
    pub padding: &'a Cell<usize>,
    /// The work done for `$[…]` so far.
    pub work: &'a Cell<usize>,
    /// The bytes that `$[…]` has added so far.
    pub growth: &'a Cell<usize>,
    pub meter: Meter<'a>,
}

impl Context<'_> {
    fn grow(self, bytes: usize) -> Result<()> {
        self.growth.set(self.growth.get() + bytes);
        compose::check_length(self.growth.get())
    }

    /// Charges for testing and changing one array element: its length, once for every 64 bytes of the update.
    /// From [`replay::UPDATE_WORK`] on, operands that are only copied do not count, because [`Self::grow`] limits them.
    fn charge(self, element: &[u8]) -> Result<()> {
        let update = self.update;
        let bytes = if update.semantics.has(replay::UPDATE_WORK) { update.evaluated_bytes() } else { update.bytes };
        self.work.set(self.work.get().saturating_add((element.len() + 16).saturating_mul(1 + bytes / 64)));
        if self.work.get() <= MAX_WORK {
            return Ok(());
        }
        Err(Error::too_large("the update exceeds the work limit for one document: use fewer paths or array filters"))
    }

    /// Charges for copying a container, and for visiting each of its changes once.
    fn charge_container(self, old: Value<'_>, changes: &Changes) -> Result<()> {
        self.meter.charge(|| BYTE_STEPS * old.len() as u64 + CHANGE_STEPS * changes.list.len() as u64)
    }
}

impl Changes {
    /// Applies the changes to an object. Returns `None` if it is unchanged.
    pub(super) fn of_object<'a>(&'a self, old: Value<'a>, context: Context<'a>) -> Result<Option<Vec<u8>>> {
        context.charge_container(old, self)?;
        let mut out = buffer_for(&old);
        let mut object = ObjectWriter::new(&mut out);
        let mut is_changed = false;
        let mut are_there = smallvec::SmallVec::<bool, FEW_CHANGES>::from_elem(false, self.list.len());
        for field in Fields::of_object(old.bytes()).into_iter().flatten().map_while(Result::ok) {
            context.meter.charge(|| MEMBER_STEPS)?;
            let place = self.position(&field.key());
            let change = place.and_then(|place| Some((self.list.get(place)?, are_there.get_mut(place)?)));
            let outcome = match change {
                None => Outcome::Kept,
                Some(((_, change), is_there)) => {
                    *is_there = true;
                    // An array that grows is often most of its document, so it is copied only once.
                    if let Change::Here { action: Action::Push(push), .. } = change
                        && push.extends(field.value)
                    {
                        context.meter.charge(|| push.operand_steps())?;
                        push.append(object.raw_key(field.raw_key()), field.value);
                        is_changed = true;
                        continue;
                    }
                    change.outcome(Some(context.update.model.value(field.value)), context)?
                }
            };
            is_changed |= !matches!(outcome, Outcome::Kept);
            match outcome {
                Outcome::Kept => object.raw_key(field.raw_key()).extend_from_slice(field.value),
                Outcome::Set(value) => object.raw_key(field.raw_key()).extend_from_slice(&value),
                Outcome::Removed => {}
            }
        }
        let mut absent: Vec<_> = self.list.iter().zip(are_there).filter(|(_, is_there)| !is_there).collect();
        if context.update.model.is_bson() {
            // MongoDB appends new fields in the order of their names.
            absent.sort_by_key(|((name, _), _)| name);
            if context.update.semantics.has(replay::NUMERIC_FIELD_ORDER) {
                // Adjacent numbers are in the order of their values.
                for run in absent.chunk_by_mut(|((a, _), _), ((b, _), _)| place(a).is_some() && place(b).is_some()) {
                    run.sort_by_key(|((name, _), _)| place(name));
                }
            }
        }
        for ((name, change), _) in absent {
            if let Outcome::Set(value) = change.outcome(None, context)? {
                object.key(name).extend_from_slice(&value);
                is_changed = true;
            }
        }
        object.end();
        Ok(is_changed.then_some(out))
    }

    /// Applies the changes to an array, where names are indexes. A removed element becomes null, and so does the gap before
    /// an element that is set beyond the end.
    fn of_array<'a>(&'a self, old: Value<'a>, context: Context<'a>) -> Result<Option<Vec<u8>>> {
        context.charge_container(old, self)?;
        if self.list.first().is_some_and(|(name, _)| name.starts_with("$[")) {
            return self.of_selected(old, context);
        }
        let mut changes: BTreeMap<usize, Cow<'_, Change>> = BTreeMap::new();
        for (name, change) in &self.list {
            let index = match &self.array {
                Some(path) if &**name == "$" => {
                    context.meter.charge(|| context.positions.steps(path, old))?;
                    Some(context.positions.find(path, old).map_err(|error| change.error(error.message()))?)
                }
                _ => place(name),
            };
            let Some(index) = index else {
                change.reject_creation(context, || format!("{name} is not an array index: use a number, $ or $[]"))?;
                continue;
            };
            let merged = change.merged_with(changes.remove(&index), context)?;
            changes.insert(index, merged);
        }
        let mut out = buffer_for(&old);
        let mut array = ArrayWriter::new(&mut out);
        let (mut is_changed, mut length) = (false, 0);
        for element in old.elements() {
            context.meter.charge(|| ELEMENT_STEPS)?;
            is_changed |= push_changed(&mut array, element, changes.remove(&length).as_deref(), context)?;
            length += 1;
        }
        for (place, change) in changes {
            let Outcome::Set(value) = change.outcome(None, context)? else { continue };
            context.padding.set(context.padding.get().saturating_add(place - length));
            if context.padding.get() > MAX_PADDING {
                return Err(change.error(format!("index {place} is too far beyond the array's {length} elements")));
            }
            (length..place).for_each(|_| array.push(b"null"));
            array.push(&value);
            (is_changed, length) = (true, place + 1);
        }
        array.end();
        Ok(is_changed.then_some(out))
    }

    /// The same for an array whose elements are selected by `$[…]`.
    fn of_selected(&self, old: Value<'_>, context: Context<'_>) -> Result<Option<Vec<u8>>> {
        let shape = OnceCell::new();
        for (name, _) in &self.list {
            context
                .meter
                .charge(|| context.update.array_filters.steps(name, || *shape.get_or_init(|| Shape::of(&old))))?;
        }
        let filters = self.list.iter().filter(|(name, _)| &**name != "$[]").count() as u64;

        let mut out = buffer_for(&old);
        let mut is_changed = false;
        let mut array = ArrayWriter::new(&mut out);
        for element in old.elements() {
            context.charge(&element)?;
            context.meter.charge(|| ELEMENT_STEPS + SELECTION_STEPS * filters)?;
            let mut selected = None;
            for (name, change) in &self.list {
                if context.update.array_filters.selects(name, &element)? {
                    selected = Some(change.merged_with(selected, context)?);
                }
            }
            let before = array.bytes();
            is_changed |= push_changed(&mut array, element, selected.as_deref(), context)?;
            // One operand may be copied into every element of several arrays.
            context.grow((array.bytes() - before).saturating_sub(element.len() + 1))?;
        }
        array.end();
        Ok(is_changed.then_some(out))
    }
}

/// Writes an element after its change, and returns whether it may differ. A removed element becomes null.
fn push_changed(
    array: &mut ArrayWriter<'_>,
    element: Value<'_>,
    change: Option<&Change>,
    context: Context<'_>,
) -> Result<bool> {
    let outcome = change.map_or(Ok(Outcome::Kept), |change| change.outcome(Some(element), context))?;
    match &outcome {
        Outcome::Kept => array.push(&element),
        Outcome::Set(value) => array.push(value),
        Outcome::Removed => array.push(b"null"),
    }
    Ok(!matches!(outcome, Outcome::Kept))
}

impl Change {
    /// This change together with an earlier one of the same array element.
    fn merged_with<'a>(&'a self, earlier: Option<Cow<'a, Change>>, context: Context<'_>) -> Result<Cow<'a, Change>> {
        let Some(mut merged) = earlier else { return Ok(Cow::Borrowed(self)) };
        let update = context.update;
        context.meter.charge(|| MERGE_BYTE_STEPS * update.evaluated_bytes() as u64 + update.copied_bytes as u64)?;
        if merged.to_mut().merge(self.clone()) {
            return Ok(merged);
        }
        Err(self.error(ImpliedCause::ELEMENT_CONFLICT).implying(ImpliedCause::ElementConflict))
    }

    /// Computes the effect on one value. The recursion is limited by the number of names in a path.
    fn outcome<'a>(&'a self, old: Option<Value<'a>>, context: Context<'a>) -> Result<Outcome<'a>> {
        let outcome = self.compute(old, context)?;
        // The container copies a new value.
        let copied = if let Outcome::Set(value) = &outcome { value.len() } else { 0 };
        context.meter.charge(|| CHANGE_STEPS + copied as u64)?;
        Ok(outcome)
    }

    fn compute<'a>(&'a self, old: Option<Value<'a>>, context: Context<'a>) -> Result<Outcome<'a>> {
        let changes = match self {
            Change::Here { action, .. } => {
                context.meter.charge(|| action.steps(old, context))?;
                return action.outcome(old, context).map_err(|error| match error.fault_id() {
                    Some(cause) => self.error(error.message()).with_fault_id(cause),
                    None => self.error(error.message()),
                });
            }
            Change::Inside(changes) => changes,
        };
        let allows_dbrefs = context.update.semantics.has(replay::DBREF_UPDATES);
        let is_positional = |name: &str| name.starts_with('$') && (!allows_dbrefs || !is_dollar_field(name));
        if let Some(path) = changes.array.as_ref().filter(|_| old.is_none_or(|old| old.kind() != Kind::Array))
            && changes.list.iter().any(|(name, _)| is_positional(name))
        {
            let found = old.map_or_else(|| "missing".to_owned(), quoted);
            return Err(self.error(format!("a positional operator requires an array, but {path} is {found}")));
        }
        let after = match old.map(|old| (old.kind(), old)) {
            None => changes.of_object(context.update.model.value(b"{}"), context)?,
            Some((Kind::Object, old)) => changes.of_object(old, context)?,
            Some((Kind::Array, old)) => changes.of_array(old, Context { is_in_array: true, ..context })?,
            Some((_, old)) => {
                for (name, change) in &changes.list {
                    change.reject_creation(context, || {
                        format!("{name} cannot be set inside {}, which is not an object", quoted(old))
                    })?;
                }
                None
            }
        };
        Ok(after.map_or(Outcome::Kept, |after| Outcome::Set(Cow::Owned(after))))
    }

    /// Fails if the change would create a value, for a position where none can exist.
    fn reject_creation(&self, context: Context<'_>, why: impl Fn() -> String) -> Result<()> {
        let has_rename_errors = context.is_in_array && context.update.semantics.has(replay::RENAME_ERRORS);

        match self.outcome(None, context)? {
            // MongoDB rejects an array in the target of `$rename` before it tries to create the path.
            Outcome::Set(_) if has_rename_errors && self.moves_value(context.document) => Err(self.error(why())),
            Outcome::Set(_) => Err(caused_by(self.error(why()), ValueFault::PathNotViable, context.update.model)),
            Outcome::Kept | Outcome::Removed => Ok(()),
        }
    }

    /// Whether `$rename` brings a value of the document to this path, or below it.
    fn moves_value(&self, document: Value<'_>) -> bool {
        match self {
            Change::Here { action: Action::MovedFrom(source), .. } => source.value(document).is_some(),
            Change::Here { .. } => false,
            Change::Inside(changes) => changes.list.iter().any(|(_, change)| change.moves_value(document)),
        }
    }

    /// A `bad_request` error at the operator's position. For nested changes, that is the position of the first one.
    fn error(&self, message: impl Into<String>) -> Error {
        match self {
            Change::Here { at, .. } => {
                let place = at.split_once('.').map(|(operator, path)| format!("{operator} at {path}: "));
                Error::bad_request(place.unwrap_or_default() + &message.into()).with_location(&**at)
            }
            Change::Inside(changes) => match changes.list.first() {
                Some((_, change)) => change.error(message),
                None => Error::bad_request(message),
            },
        }
    }
}

impl Action {
    fn outcome<'a>(&'a self, old: Option<Value<'a>>, context: Context<'a>) -> Result<Outcome<'a>> {
        let collation = &context.update.collation;
        let set = |value: &'a [u8]| Ok(Outcome::Set(Cow::Borrowed(value)));
        let set_if = |is_better: bool, value| if is_better { set(value) } else { Ok(Outcome::Kept) };
        match (self, old) {
            (Action::Set(value), _) => set(value),
            (Action::Computed(n), _) => context.computed.get(*n).map_or(Ok(Outcome::Kept), |value| set(value)),
            (Action::SetOnInsert(value), _) => set_if(context.is_insert, value),
            (Action::Unset | Action::MovedAway, Some(_)) => Ok(Outcome::Removed),
            (Action::Increase { by, .. }, Some(old)) => apply_arithmetic(old, *by, Numeric::add),
            (Action::Increase { written, .. }, None) => set(written),
            (Action::Multiply { by }, Some(old)) => apply_arithmetic(old, *by, Numeric::multiply),
            (Action::Multiply { by }, None) if context.update.model.is_bson() => {
                Ok(Outcome::Set(by.multiply(Numeric::of_i64(0, context.update.model))?.to_json().into()))
            }
            (Action::Multiply { .. }, None) => set(b"0"),
            (Action::Bits(operations), old) => with_bits(old.unwrap_or(context.update.model.value(b"0")), operations),
            (Action::Least(limit), old) => {
                set_if(old.is_none_or(|old| limit.compare(old, collation).is_lt()), &limit.value)
            }
            (Action::Greatest(limit), old) => {
                set_if(old.is_none_or(|old| limit.compare(old, collation).is_gt()), &limit.value)
            }
            (Action::MovedFrom(path), _) => {
                path.value(context.document).map(Value::bytes).map_or(Ok(Outcome::Kept), set)
            }
            (Action::Now { in_ms }, _) => {
                now(context.time, *in_ms, context.update.model).map(Cow::Owned).map(Outcome::Set)
            }
            (Action::Push(push), old) => {
                push.outcome(array(old, context.update.model)?, collation, context.update.semantics)
            }
            (Action::AddToSet(addition), old) => Ok(addition.outcome(array(old, context.update.model)?, collation)),
            (Action::Pull(removal), Some(old)) => removal.outcome(array(Some(old), context.update.model)?, collation),
            (Action::Pop { first }, Some(old)) => Ok(arrays::popped(
                array(Some(old), context.update.model)
                    .map_err(|error| caused_by(error, ValueFault::TypeMismatch, context.update.model))?,
                *first,
            )),
            (Action::Unset | Action::MovedAway | Action::Pull(_) | Action::Pop { .. }, None) => Ok(Outcome::Kept),
        }
    }
}

/// Requires an array. A missing field counts as an empty one.
fn array(old: Option<Value<'_>>, model: ValueModel) -> Result<Value<'_>> {
    match old {
        Some(old) if old.kind() != Kind::Array => Err(Error::bad_request(format!("{} is not an array", quoted(old)))),
        old => Ok(old.unwrap_or(model.value(b"[]"))),
    }
}

/// A number that has the same value and type afterwards stays as it was written.
fn apply_arithmetic<'a>(
    old: Value<'_>,
    by: Numeric,
    operation: fn(Numeric, Numeric) -> Result<Numeric>,
) -> Result<Outcome<'a>> {
    if old.kind() != Kind::Number {
        return Err(caused_by(
            Error::bad_request(format!("{} is not a number", quoted(old))),
            ValueFault::TypeMismatch,
            old.model(),
        ));
    }
    let before = Numeric::of(old)?;
    let after = operation(before, by)?;
    if before.is_integer_type() && by.is_integer_type() && !after.is_integer_type() {
        return Err(Error::bad_request(format!("the result for {} overflows an int64", quoted(old))));
    }
    let new = after.to_json();
    let is_same_type = std::mem::discriminant(&before) == std::mem::discriminant(&after);
    Ok(if is_same_type && old.equals(old.model().value(&new)) { Outcome::Kept } else { Outcome::Set(Cow::Owned(new)) })
}

/// An operand of `$bit`: an integer, which in a `bson` database must also have an integer type.
pub(super) fn bit_operand(json: Value<'_>) -> Option<Numeric> {
    json.integer()?;
    Numeric::of(json).ok().filter(|number| json.model().is_json() || number.is_integer_type())
}

fn with_bits<'a>(old: Value<'_>, operations: &[(BitOperation, Numeric)]) -> Result<Outcome<'a>> {
    let start = bit_operand(old).ok_or_else(|| Error::bad_request(format!("{} is not an integer", quoted(old))))?;
    let new = operations.iter().fold(start, |value, (operation, mask)| {
        let bits = operation(value.to_i64().unwrap_or(0), mask.to_i64().unwrap_or(0));
        if let (Numeric::Int(_), Numeric::Int(_)) = (value, mask) {
            Numeric::of_i64(bits, old.model())
        } else {
            Numeric::long(bits, old.model())
        }
    });
    Ok(Outcome::Set(Cow::Owned(new.to_json())))
}

fn now(time: UpdateTime, in_ms: bool, model: ValueModel) -> Result<Vec<u8>> {
    if in_ms && model.is_bson() {
        return Ok(time.timestamp().to_json());
    }
    if in_ms {
        return Ok(time.ms.to_string().into_bytes());
    }
    let moment = i64::try_from(time.ms).ok().and_then(Moment::of_ms);
    let moment = moment.ok_or_else(|| Error::bad_request("the clock is beyond the year 9999"))?;
    Ok(moment.to_json(model))
}
