//! Exact percentiles, shared by expressions, accumulators and windows.

use std::cmp::Ordering;
use std::ops::Range;

use super::numeric::Numeric;
use crate::document::ValueModel;
use crate::document::extended::number_text;
use crate::document::number;
use crate::document::parsing::context::quoted;
use crate::document::value::compose::{self, ArrayWriter};
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};

/// Up to this many percentiles, selecting each is faster than sorting.
const MAX_SELECTIONS: usize = 4;

/// The percentiles to compute, each from 0 to 1.
#[derive(Debug, Clone)]
pub enum Fractions {
    /// The result is one number.
    Median,
    /// The result is an array.
    List(Box<[f64]>),
    Sql(Percentile),
}

/// `PERCENTILE_CONT` or `PERCENTILE_DISC`.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Percentile {
    pub fraction: f64,
    pub is_continuous: bool,
    pub is_descending: bool,
}

impl Percentile {
    /// The positions in ascending order between which the result lies.
    fn ranks(self, count: usize) -> [usize; 2] {
        let last = count.saturating_sub(1);
        let position = self.fraction * last as f64;
        let ranks = match self.is_continuous {
            true => [position.floor() as usize, position.ceil() as usize],
            false => [nearest_rank(self.fraction, count); 2],
        };
        ranks.map(|rank| if self.is_descending { last - rank } else { rank })
    }

    fn interpolate(self, count: usize, from: Value<'_>, to: Value<'_>) -> Result<Vec<u8>> {
        let model = from.model();
        let from = Numeric::of(from)?;
        let to = Numeric::of(to)?;

        // Twelve places remove the binary error of a fraction such as 0.9.
        let weight = ((self.fraction * (count - 1) as f64).fract() * 1e12).round() / 1e12;
        let exact = || from.add(to.subtract(from).ok()?.multiply(Numeric::of_f64(weight, model)?).ok()?).ok();
        let nearest = || Numeric::of_f64(from.to_f64() + (to.to_f64() - from.to_f64()) * weight, model);

        let result = exact().or_else(nearest).map(Numeric::to_json);
        result.ok_or_else(|| Error::bad_request("the percentile is out of the range of a 64-bit float"))
    }
}

fn nearest_rank(fraction: f64, count: usize) -> usize {
    ((fraction * count as f64).ceil() as usize).saturating_sub(1)
}

impl Fractions {
    /// Parses the value of the argument `p`.
    pub fn parse(list: Value<'_>) -> Result<Fractions> {
        let fractions = list.elements().map(|element| to_float(element).filter(|p| (0.0..=1.0).contains(p)));
        match fractions.collect::<Option<Box<[f64]>>>() {
            Some(fractions) if !fractions.is_empty() => Ok(Fractions::List(fractions)),
            _ => Err(Error::bad_request(format!("p must be an array of numbers from 0 to 1, not {}", quoted(list)))),
        }
    }

    /// The positions of the numbers that the result needs, from 0, among `count` sorted numbers.
    pub fn ranks(&self, count: usize) -> impl ExactSizeIterator<Item = usize> {
        let needed = match self {
            Fractions::List(fractions) => fractions.len(),
            Fractions::Sql(percentile) if percentile.is_continuous => 2,
            _ => 1,
        };
        (0..needed).map(move |n| match self {
            Fractions::Median => nearest_rank(0.5, count),
            Fractions::List(fractions) => nearest_rank(fractions[n], count),
            Fractions::Sql(percentile) => percentile.ranks(count)[n],
        })
    }

    /// Writes the result from the number at each rank, or nulls if `selected` is empty. In a pipeline, BSON numbers become
    /// doubles.
    pub fn write<'v>(
        &self,
        count: usize,
        selected: impl IntoIterator<Item = Value<'v>>,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        let mut selected = selected.into_iter();
        if let Fractions::Sql(percentile) = self {
            match (selected.next(), selected.next()) {
                (Some(from), Some(to)) if !from.equals(to) => out.extend(percentile.interpolate(count, from, to)?),
                (value, _) => out.extend_from_slice(value.as_deref().unwrap_or(b"null")),
            }
            return Ok(());
        }

        let mut write_next = |out: &mut Vec<u8>| match selected.next() {
            None => out.extend_from_slice(b"null"),
            Some(value) if value.model().is_json() => out.extend_from_slice(&value),
            Some(value) => out.extend(Numeric::Double(to_float(value).unwrap_or(f64::NAN)).to_json()),
        };

        let Fractions::List(fractions) = self else {
            write_next(out);
            return Ok(());
        };

        let start = out.len();
        let mut array = ArrayWriter::new(out);
        for _ in fractions {
            let out = array.element();
            write_next(out);
            compose::check_length(out.len() - start)?;
        }
        array.end();
        Ok(())
    }
}

/// MongoDB 7 requires this argument, and has one method. An exact result satisfies it.
pub fn check_method(method: Value<'_>) -> Result<()> {
    if method.text() == "approximate" {
        return Ok(());
    }
    Err(Error::bad_request(format!("method must be \"approximate\", not {}", quoted(method))))
}

/// The nearest float; `None` for the values that a percentile ignores, which are NaN and all other types.
pub fn to_float(value: Value<'_>) -> Option<f64> {
    if value.kind() != Kind::Number {
        return None;
    }

    let text = if value.starts_with(b"{") { number_text(value.bytes()) } else { value.bytes() };
    std::str::from_utf8(text).ok()?.parse().ok().filter(|float: &f64| !float.is_nan())
}

/// Numbers in memory, with all their digits.
#[derive(Default)]
pub struct Sample {
    text: Vec<u8>,
    numbers: Vec<Observation>,
}

struct Observation {
    /// Decides nearly all comparisons.
    float: f64,
    /// The position in [`Sample::text`], which the memory limits keep far below 4 GiB.
    span: Range<u32>,
}

impl Observation {
    fn json<'t>(&self, text: &'t [u8]) -> &'t [u8] {
        &text[self.span.start as usize..self.span.end as usize]
    }

    /// Equal numbers keep their order, so that the choice between `1` and `1.0` does not depend on the algorithm.
    fn compare(&self, other: &Observation, text: &[u8]) -> Ordering {
        if self.float != other.float {
            return self.float.total_cmp(&other.float);
        }

        let own = self.json(text);
        let others = other.json(text);
        let exact = if own == others { Ordering::Equal } else { number::compare(own, others) };
        exact.then(self.span.start.cmp(&other.span.start))
    }
}

impl Sample {
    /// Adds a value if it is a number, and returns the additional bytes of memory.
    pub fn add(&mut self, value: Value<'_>) -> usize {
        let Some(float) = to_float(value) else { return 0 };
        let before = self.memory();

        let start = self.text.len() as u32;
        self.text.extend_from_slice(&value);
        self.numbers.push(Observation { float, span: start..self.text.len() as u32 });
        self.memory() - before
    }

    fn memory(&self) -> usize {
        self.text.capacity() + self.numbers.capacity() * size_of::<Observation>()
    }

    /// The numbers, in the order in which they were added.
    pub fn values(&self) -> impl Iterator<Item = &[u8]> {
        self.numbers.iter().map(|number| number.json(&self.text))
    }

    /// Writes the percentiles.
    pub fn write(self, fractions: &Fractions, model: ValueModel, out: &mut Vec<u8>) -> Result<()> {
        let Sample { text, mut numbers } = self;
        if numbers.is_empty() {
            return fractions.write(0, [], out);
        }

        let compare = |a: &Observation, b: &Observation| a.compare(b, &text);
        let count = numbers.len();
        let ranks = fractions.ranks(count);
        let is_sorted = ranks.len() > MAX_SELECTIONS;
        if is_sorted {
            numbers.sort_unstable_by(compare);
        }

        let selected = ranks.map(|rank| {
            if !is_sorted {
                numbers.select_nth_unstable_by(rank, compare);
            }
            model.value(numbers[rank].json(&text))
        });
        fractions.write(count, selected, out)
    }
}
