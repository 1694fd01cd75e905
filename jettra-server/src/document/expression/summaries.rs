//! Sums, means, percentiles and extremes of several values, or of the elements of a single array.

use std::borrow::Cow;
use std::cmp::Ordering;

use super::Evaluated;
use super::arguments::{Arguments, MANY, Operator, Yields, list, named, null, number, owned};
use crate::document::number::percentile::{self, Fractions, Sample};
use crate::document::number::statistics::{Deviation, Sum};
use crate::document::value::compose;
use crate::document::value::{Kind, Value};
use crate::error::Result;

pub(super) static OPERATORS: &[Operator] = &[
    list("$sum", 0, MANY, "The sum of the numbers among the arguments, or in a single array", |args| {
        let sum = sum(args)?;
        if args.follows_mongodb() { owned(sum.result_json(sum.total()?)) } else { number(sum.widened_total()?) }
    }),
    list("$avg", 0, MANY, "The mean of the numbers", |args| {
        let sum = sum(args)?;
        let Some(mean) = sum.average()? else { return null() };
        if args.follows_mongodb() { owned(sum.result_json(mean)) } else { number(mean) }
    }),
    list("$min", 0, MANY, "The least value, ignoring nulls", |args| extreme(args, Ordering::Less))
        .yielding(Yields::Argument),
    list("$max", 0, MANY, "The greatest value, ignoring nulls", |args| extreme(args, Ordering::Greater))
        .yielding(Yields::Argument),
    list("$stdDevPop", 0, MANY, "The population standard deviation", |args| deviation(args, false)),
    list("$stdDevSamp", 0, MANY, "The sample standard deviation", |args| deviation(args, true)),
    named(
        "$median",
        &["input", "method"],
        2,
        "The [percentile](#percentiles) 0.5 of the numbers in an array",
        |args| percentiles(args, &Fractions::Median),
    ),
    named(
        "$percentile",
        &["input", "method", "p"],
        3,
        "An array with the percentile for each fraction in `p`",
        |args| {
            let list = args.required_array(2)?;
            percentiles(args, &Fractions::parse(args.model().value(&list))?)
        },
    ),
];

/// Visits each argument, or each element if the only argument is an array. Missing values are skipped.
pub(super) fn each(args: Arguments<'_, '_>, mut visit: impl FnMut(Value<'_>) -> Result<()>) -> Result<()> {
    for n in 0..args.count() {
        match args.value(n)? {
            Some(array) if args.count() == 1 && args.model().value(&array).kind() == Kind::Array => {
                args.model().value(&array).elements().try_for_each(&mut visit)?;
            }
            Some(value) => visit(args.model().value(&value))?,
            None => {}
        }
    }
    Ok(())
}

fn sum(args: Arguments<'_, '_>) -> Result<Sum> {
    let mut sum = Sum::new(args.model());
    each(args, |value| if value.kind() == Kind::Number { sum.add(&value) } else { Ok(()) })?;
    Ok(sum)
}

fn extreme<'a>(args: Arguments<'a, '_>, wanted: Ordering) -> Result<Evaluated<'a>> {
    // The value, and the form in which it is compared.
    let mut best: Option<(Vec<u8>, Vec<u8>)> = None;
    each(args, |value| {
        let comparable = args.comparable(&value);
        if value != b"null" && best.as_ref().is_none_or(|(_, best)| args.compare(&comparable, best) == wanted) {
            best = Some((value.to_vec(), comparable.into_owned()));
        }
        args.scope.note(best.as_ref().map_or(0, |(_, best)| best.len()))
    })?;
    best.map_or_else(null, |(value, _)| Ok(Some(Cow::Owned(value))))
}

fn percentiles<'a>(args: Arguments<'a, '_>, fractions: &Fractions) -> Result<Evaluated<'a>> {
    let model = args.model();
    percentile::check_method(model.value(args.value(1)?.as_deref().unwrap_or(b"null")))?;

    let input = args.value(0)?;
    let input = model.value(input.as_deref().unwrap_or(b"null"));
    let mut out = Vec::new();
    if input.kind() == Kind::Number {
        fractions.write(1, std::iter::repeat(input), &mut out)?;
        return owned(out);
    }

    // Ordering the numbers costs several passes.
    args.scope.note(4 * input.len())?;
    let mut sample = Sample::default();
    for (position, element) in input.elements().enumerate() {
        compose::check_count(position + 1)?;
        sample.add(element);
    }

    sample.write(fractions, model, &mut out)?;
    owned(out)
}

fn deviation<'a>(args: Arguments<'a, '_>, is_sample: bool) -> Result<Evaluated<'a>> {
    let mut deviation = Deviation::default();
    each(args, |value| {
        if value.kind() == Kind::Number {
            deviation.add(&value);
        }
        Ok(())
    })?;
    deviation.result(is_sample, args.model())?.map_or_else(null, number)
}
