//! Array operators, including the loops. For most of them, a null or missing array makes the result null.

use std::borrow::Cow;

use super::arguments::{Arguments, MANY, Operator, Takes, array, count, list, named, null, operator, position, truth};
use super::invariant::IndexedArray;
use super::{Evaluated, Prepared};
use crate::document::ValueModel;
use crate::document::sort::ElementOrder;
use crate::document::value::compose::{self, ArrayWriter};
use crate::document::value::{Kind, Value};
use crate::error::Result;

const FIRST_N: &[&str] = &["input", "n"];

pub(super) static OPERATORS: &[Operator] = &[
    list("$size", 1, 1, "The number of elements", |args| {
        count(args.model().value(&args.required_array(0)?).elements().count())
    }),
    list("$arrayElemAt", 2, 2, "`[array, index]`. A negative index counts from the end", element_at),
    list("$first", 1, 1, "The first element", |args| end(args, |array| array.elements().next())),
    list("$last", 1, 1, "The last element", |args| end(args, |array| array.elements().last())),
    named("$firstN", FIRST_N, 2, "The first `n` elements", first_n),
    named("$lastN", FIRST_N, 2, "The last `n` elements", last_n),
    named("$minN", FIRST_N, 2, "The `n` least elements, without nulls", |args| extremes(args, false)),
    named("$maxN", FIRST_N, 2, "The `n` greatest elements, without nulls", |args| extremes(args, true)),
    list("$in", 2, 2, "`[value, array]`: whether the array contains the value", contains),
    list("$indexOfArray", 2, 4, "`[array, value, start, end]`: the first occurrence, or -1", index_of),
    list("$slice", 2, 3, "`[array, n]` or `[array, start, n]`. Negative numbers count from the end", slice),
    list("$concatArrays", 0, MANY, "Joins arrays", joined),
    list("$reverseArray", 1, 1, "Reverses an array", reversed),
    operator("$sortArray", Takes::Order, "Sorts by `1`, `-1` or an object of paths", sorted),
    list("$range", 2, 3, "`[start, end, step]`: the integers up to but excluding `end`", range),
    named("$zip", &["inputs", "useLongestLength", "defaults"], 1, "Transposes arrays", zipped),
    operator(
        "$filter",
        Takes::Loop(&["input", "cond", "limit"], 2, &["this"]),
        "The elements for which `cond` is true",
        filtered,
    ),
    operator(
        "$map",
        Takes::Loop(&["input", "in"], 2, &["this"]),
        "The value of `in` for each element, `$$this`",
        mapped,
    ),
    operator(
        "$reduce",
        Takes::Loop(&["input", "initialValue", "in"], 3, &["value", "this"]),
        "Folds an array; `in` sees `$$value` and `$$this`",
        reduced,
    ),
];

/// The elements of an array, for operators that need all of them in memory.
fn collected(array: Value<'_>) -> Result<Vec<Value<'_>>> {
    compose::check_count(array.elements().count())?;
    Ok(array.elements().collect())
}

fn end<'a>(args: Arguments<'a, '_>, find: fn(Value<'_>) -> Option<Value<'_>>) -> Result<Evaluated<'a>> {
    args.array(0)?.map_or_else(null, |array| Ok(taken(array, find, args.model())))
}

fn input_and_n<'a>(args: Arguments<'a, '_>) -> Result<(Cow<'a, [u8]>, usize)> {
    match (args.required_array(0)?, args.index(1, 0)?) {
        (_, 0) => Err(args.error("takes a positive n")),
        both => Ok(both),
    }
}

fn first_n<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let (input, n) = input_and_n(args)?;
    array(args.model().value(&input).elements().take(n))
}

fn last_n<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let (input, n) = input_and_n(args)?;
    let input = args.model().value(&input);
    array(input.elements().skip(input.elements().count().saturating_sub(n)))
}

fn extremes<'a>(args: Arguments<'a, '_>, is_descending: bool) -> Result<Evaluated<'a>> {
    let (input, n) = input_and_n(args)?;
    let mut elements = collected(args.model().value(&input))?;
    elements.retain(|element| *element != b"null");
    ElementOrder::Whole { is_descending }.sort(&mut elements, args.scope.collation);
    array(elements.into_iter().take(n))
}

/// The index of the first element in `range` that equals `wanted`.
fn search(
    args: Arguments<'_, '_>,
    array: Value<'_>,
    wanted: Evaluated<'_>,
    range: std::ops::Range<usize>,
) -> Option<usize> {
    let wanted = args.comparable(wanted.as_deref()?);
    let mut elements = array.elements().enumerate().take(range.end).skip(range.start);
    elements.find(|(_, element)| args.compare(&args.comparable(element), &wanted).is_eq()).map(|(index, _)| index)
}

fn contains<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    if let Some(array) = args.often_searched(1) {
        return truth(array.position(args, args.value(0)?)?.is_some());
    }
    truth(search(args, args.model().value(&args.required_array(1)?), args.value(0)?, 0..usize::MAX).is_some())
}

fn index_of<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    if args.count() == 2
        && let Some(array) = args.often_searched(0)
    {
        return position(array.position(args, args.value(1)?)?);
    }
    let Some(input) = args.array(0)? else { return null() };
    position(search(args, args.model().value(&input), args.value(1)?, args.index(2, 0)?..args.index(3, usize::MAX)?))
}

fn reversed<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Some(input) = args.array(0)? else { return null() };
    array(collected(args.model().value(&input))?.into_iter().rev())
}

fn sorted<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let (Some(input), Prepared::Order(order)) = (args.array(0)?, &args.call.prepared) else { return null() };
    let mut elements = collected(args.model().value(&input))?;
    // Sorting reads each element about log n times.
    args.scope.note(input.len() * elements.len().max(1).ilog2() as usize / 4)?;
    order.sort(&mut elements, args.scope.collation);
    array(elements)
}

fn range<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let step = if args.is_written(2) { args.whole(2)? } else { Some(1) };
    let (Some(start), Some(end), Some(step @ (..=-1 | 1..))) = (args.whole(0)?, args.whole(1)?, step) else {
        return Err(args.error("takes integers, and a step other than 0"));
    };
    let numbers = std::iter::successors(Some(start), |number| number.checked_add(step));
    array(
        numbers
            .take_while(|number| if step > 0 { *number < end } else { *number > end })
            .map(|number| number.to_string()),
    )
}

fn zipped<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let (inputs, uses_longest, defaults) = (args.required_array(0)?, args.is_true(1)?, args.array(2)?);
    let inputs = collected(args.model().value(&inputs))?;
    let defaults =
        defaults.as_deref().map(|defaults| collected(args.model().value(defaults))).transpose()?.unwrap_or_default();
    if !defaults.is_empty() && (!uses_longest || defaults.len() != inputs.len()) {
        return Err(args.error("takes defaults only with useLongestLength, and one for each input"));
    }
    match inputs.iter().find(|input| input.kind() != Kind::Array) {
        Some(other) if *other == b"null" => return null(),
        Some(other) => return Err(args.wrong("arrays", Some(other))),
        None => {}
    }
    let lengths = inputs.iter().map(|input| input.elements().count());
    let length = if uses_longest { lengths.max() } else { lengths.min() };
    let mut columns: Vec<_> = inputs.iter().map(|input| input.elements()).collect();
    let mut out = Vec::new();
    let mut rows = ArrayWriter::new(&mut out);
    for _ in 0..length.unwrap_or(0) {
        let mut row = ArrayWriter::new(rows.element());
        for (n, column) in columns.iter_mut().enumerate() {
            row.push(column.next().or(defaults.get(n).copied()).map_or(b"null", Value::bytes));
        }
        row.end();
        compose::check_length(rows.bytes())?;
    }
    rows.end();
    Ok(Some(Cow::Owned(out)))
}

/// The element that `find` selects. It is borrowed if the array is borrowed, and copied otherwise.
fn taken<'a>(
    array: Cow<'a, [u8]>,
    find: impl for<'b> Fn(Value<'b>) -> Option<Value<'b>>,
    model: ValueModel,
) -> Evaluated<'a> {
    match array {
        Cow::Borrowed(array) => find(model.value(array)).map(Cow::from),
        Cow::Owned(array) => find(model.value(&array)).map(|element| Cow::Owned(element.to_vec())),
    }
}

/// Resolves an index that counts from the end if it is negative. Returns `None` if it is before the first element.
fn from_start(place: i64, count: impl FnOnce() -> usize) -> Option<usize> {
    if place >= 0 {
        return usize::try_from(place).ok();
    }
    count().checked_sub(usize::try_from(place.unsigned_abs()).ok()?)
}

fn element_at<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    if let Some(array) = args.indexed(0) {
        let Some(place) = args.whole(1)? else { return null() };
        return Ok(from_start(place, || array.count()).and_then(|index| array.get(index)).map(Cow::Borrowed));
    }
    let (Some(array), Some(place)) = (args.array(0)?, args.whole(1)?) else { return null() };
    Ok(taken(array, |array| array.elements().nth(from_start(place, || array.elements().count())?), args.model()))
}

/// `$slice`: `[array, n]` takes the first `n` elements, or the last if `n` is negative. `[array, start, n]` takes a range.
fn slice<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let indexed = args.indexed(0);
    let array = match &indexed {
        Some(indexed) => Some(Cow::Borrowed(indexed.json)),
        None => args.array(0)?,
    };
    let (Some(array), Some(first)) = (array, args.whole(1)?) else { return null() };
    let array = args.model().value(&array);
    let count = || indexed.as_ref().map_or_else(|| array.elements().count(), IndexedArray::count);

    let (start, length) = if args.is_written(2) {
        let Some(length) = args.whole(2)? else { return null() };
        if length < 1 {
            return Err(args.error("takes a positive count as its third value"));
        }
        (from_start(first, count).unwrap_or(0), usize::try_from(length).unwrap_or(usize::MAX))
    } else if first < 0 {
        (from_start(first, count).unwrap_or(0), usize::MAX)
    } else {
        (0, usize::try_from(first).unwrap_or(usize::MAX))
    };
    let mut out = Vec::new();
    let mut part = ArrayWriter::new(&mut out);
    match indexed {
        Some(array) => (start..array.count()).take(length).filter_map(|n| array.get(n)).for_each(|one| part.push(one)),
        None => array.elements().skip(start).take(length).for_each(|element| part.push(&element)),
    }
    part.end();
    Ok(Some(Cow::Owned(out)))
}

fn joined<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let mut out = Vec::new();
    let mut all = ArrayWriter::new(&mut out);
    for n in 0..args.count() {
        let Some(array) = args.array(n)? else { return null() };
        args.model().value(&array).elements().for_each(|element| all.push(&element));
        compose::check_length(all.bytes())?;
    }
    all.end();
    Ok(Some(Cow::Owned(out)))
}

fn filtered<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Some(array) = args.array(0)? else { return null() };
    let most = match args.whole(2)? {
        Some(limit) if limit < 1 => return Err(args.error("takes a positive limit")),
        limit => limit.map_or(usize::MAX, |limit| usize::try_from(limit).unwrap_or(usize::MAX)),
    };
    let (mut out, mut found) = (Vec::new(), 0);
    let mut part = ArrayWriter::new(&mut out);
    let slots = args.slots();
    for element in args.model().value(&array).elements() {
        if args.with_variable(&args.variable(Some(&element)).with_slots(&slots)).is_true(1)? {
            part.push(&element);
            found += 1;
            if found == most {
                break;
            }
        }
    }
    part.end();
    Ok(Some(Cow::Owned(out)))
}

fn mapped<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Some(array) = args.array(0)? else { return null() };
    let mut out = Vec::new();
    let mut results = ArrayWriter::new(&mut out);
    let slots = args.slots();
    for element in args.model().value(&array).elements() {
        let variable = args.variable(Some(&element)).with_slots(&slots);
        let out = results.element();
        out.extend_from_slice(args.with_variable(&variable).value(1)?.as_deref().unwrap_or(b"null"));
        compose::check_length(out.len())?;
    }
    results.end();
    Ok(Some(Cow::Owned(out)))
}

/// `$reduce`: the expression `in` gets the accumulated result as `$$value` and the element as `$$this`.
fn reduced<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Some(array) = args.array(0)? else { return null() };
    let mut result = args.value(1)?.map(Cow::into_owned);
    let slots = args.slots();
    for element in args.model().value(&array).elements() {
        let so_far = args.variable(result.as_deref()).with_slots(&slots);
        let inside = args.with_variable(&so_far);
        let next = inside.with_variable(&inside.variable(Some(&element))).value(2)?.map(Cow::into_owned);
        result = next;
    }
    Ok(result.map(Cow::Owned))
}
