//! Folds the rows of a group into the state of an accumulator, and writes its result.

use bytes::Bytes;

use super::{Accumulator, Choice, State};
use crate::document::Collation;
use crate::document::expression::Evaluated;
use crate::document::number::numeric::Numeric;
use crate::document::number::percentile::{Fractions, Percentile};
use crate::document::parsing::context::quoted;
use crate::document::projection::reshape::placed;
use crate::document::value::compose::ArrayWriter;
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};
use crate::query::logical::distribution::Distribution;

/// The memory of the first and of each further value of a `DISTINCT` aggregate, beyond its bytes.
const DISTINCT_SET_BYTES: usize = 512;
const DISTINCT_VALUE_BYTES: usize = 80;

fn spells_number(text: &[u8]) -> bool {
    // This excludes `inf` and `NaN`, which stand for a missing number.
    text.iter().any(u8::is_ascii_digit) && str::from_utf8(text).is_ok_and(|text| text.trim().parse::<f64>().is_ok())
}

impl Accumulator {
    /// The sort key and the value that a row contributes.
    pub fn input<'a>(&'a self, row: &'a [Bytes]) -> Result<(Vec<u8>, Evaluated<'a>)> {
        let (mut value, mut key) =
            (self.expression.evaluate_row(row).map_err(|error| placed(error, &self.at))?, Vec::new());
        match value.as_deref() {
            Some(b"true") if self.counts_truth => value = Some(b"1".into()),
            Some(b"false") if self.counts_truth => value = Some(b"0".into()),
            Some([b'"', text @ .., b'"']) if self.text_error.is_some() && spells_number(text) => {
                self.text_error.clone().map_or(Ok(()), Err)?;
            }
            // PostgreSQL ranks values of any type here, so skipping one would give a plausible but wrong result.
            Some(json)
                if matches!(self.fractions, Fractions::Sql(Percentile { is_continuous: false, .. }))
                    && self.expression.model().value(json).kind() != Kind::Number =>
            {
                return Err(Error::bad_request(format!("PERCENTILE_DISC takes numbers, not {}", quoted(json))));
            }
            _ => {}
        }
        match &value {
            Some(value) if self.is_distinct => {
                key = self.expression.collation().key(self.expression.model().value(value))
            }
            _ => self.sort.push_values(&mut key, row.first().map_or(&[], |document| document)),
        }
        Ok((key, value))
    }

    /// Empties a state that retains values, and passes on the inputs that restore it. Other states stay as they are.
    pub fn drain(&self, state: &mut State, input: &mut impl FnMut(&[u8], &[u8]) -> Result<()>) -> Result<()> {
        match &mut *state {
            State::Sum(_) | State::Average(_) | State::Count(_) | State::Deviation(..) => return Ok(()),
            State::One(_, value) | State::Single(value) => value.iter().try_for_each(|value| input(&[], value))?,
            State::All(values) | State::Set(values, _) => {
                values.insert(0, b'[');
                values.push(b']');
                self.expression.model().value(values).elements().try_for_each(|value| input(&[], &value))?;
            }
            State::Merged(object, _) => input(&[], &object.to_json())?,
            State::Ranked(ranking) => {
                ranking.entries().try_for_each(|(key, value)| input(key, value))?;
                ranking.clear();
                return Ok(());
            }
            State::Percentiles(Distribution::External { .. }) => return Ok(()),
            State::Percentiles(Distribution::Resident(sample)) => {
                sample.values().try_for_each(|value| input(&[], value))?
            }
            State::Distinct(values, _) => values.iter().try_for_each(|(key, value)| input(key, value))?,
        }
        *state = self.start();
        Ok(())
    }

    /// Adds an input to a group, and returns the additional bytes of memory that the state uses.
    pub fn add(&self, state: &mut State, key: &[u8], value: Option<&[u8]>) -> Result<usize> {
        self.added(state, key, value).map_err(|error| placed(error, &self.at))
    }

    /// Like [`Self::add`], for a caller that has sorted and deduplicated the inputs of a `DISTINCT` aggregate.
    pub fn add_unique(&self, state: &mut State, key: &[u8], value: Option<&[u8]>) -> Result<usize> {
        self.add(if let State::Distinct(_, inner) = state { inner } else { state }, key, value)
    }

    fn added(&self, state: &mut State, key: &[u8], value: Option<&[u8]>) -> Result<usize> {
        let value = value.map(|value| self.expression.model().value(value));
        let number = value.filter(|value| value.kind() == Kind::Number);
        match state {
            State::Count(count) => *count += u64::from(value.is_some()),
            State::Distinct(values, _) => {
                if let Some(value) = value.filter(|_| !values.contains_key(key)) {
                    values.insert(key.into(), value.into());
                    return Ok(key.len()
                        + value.len()
                        + if values.len() == 1 { DISTINCT_SET_BYTES } else { DISTINCT_VALUE_BYTES });
                }
            }
            State::Sum(sum) | State::Average(sum) => number.map_or(Ok(()), |number| sum.add(&number))?,
            State::Deviation(deviation, _) => number.into_iter().for_each(|number| deviation.add(&number)),
            State::Percentiles(numbers) => return number.map_or(Ok(0), |number| numbers.add(number)),
            State::One(choice, kept) => return Ok(choice.choose(kept, value, self.expression.collation())),
            State::Single(kept) => return self.add_single(kept, value),
            State::All(values) => return Ok(value.map_or(0, |value| append(values, &value))),
            State::Set(values, known) => {
                let Some(value) = value else { return Ok(0) };
                let key = self.expression.collation().key(value);
                let bytes = key.len() + size_of::<Vec<u8>>();
                return Ok(if known.insert(key) { bytes + append(values, &value) } else { 0 });
            }
            State::Merged(object, charged) => {
                let part = value.unwrap_or(self.expression.model().value(b"null"));
                if !matches!(part.kind(), Kind::Object | Kind::Null) {
                    return Err(Error::bad_request(format!("expected an object, found {}", quoted(part))));
                }
                part.members().try_for_each(|(name, value)| object.set(&name, value))?;
                let growth = object.memory().saturating_sub(*charged);
                *charged += growth;
                return Ok(growth);
            }
            State::Ranked(ranking) => {
                return Ok(ranking.add(
                    value.unwrap_or(self.expression.model().value(b"null")),
                    key,
                    self.expression.collation(),
                ));
            }
        }
        Ok(0)
    }

    fn add_single(&self, kept: &mut Option<Vec<u8>>, value: Option<Value<'_>>) -> Result<usize> {
        let model = self.expression.model();
        let value = value.unwrap_or(model.value(b"null"));
        let Some(first) = kept.as_deref() else { return Ok(kept.insert(value.to_vec()).len()) };

        if first == value.bytes() || self.collation().compare(model.value(first), value).is_eq() {
            return Ok(0);
        }
        let column = &self.column;
        Err(Error::bad_request(format!(
            "{column} has many values in a group: put it into GROUP BY, or into an aggregate such as MAX({column})"
        )))
    }

    /// Writes the result for a group.
    pub fn write(&self, state: State, out: &mut Vec<u8>) -> Result<()> {
        self.written(state, out).map_err(|error| placed(error, &self.at))
    }

    fn written(&self, state: State, out: &mut Vec<u8>) -> Result<()> {
        let or_null = |number: Option<Numeric>| number.map_or_else(|| b"null".to_vec(), Numeric::to_json);
        match state {
            State::Distinct(values, mut inner) => {
                values.iter().try_for_each(|(key, value)| self.added(&mut inner, key, Some(value)).map(drop))?;
                self.written(*inner, out)?;
            }
            State::Sum(sum) if self.is_empty_sum_null && sum.is_empty() => out.extend(or_null(None)),
            State::Sum(sum) => out.extend(sum.result_json(sum.total()?)),
            State::Average(sum) => {
                out.extend(sum.average()?.map_or_else(|| or_null(None), |mean| sum.result_json(mean)))
            }
            State::Deviation(deviation, is_sample) => {
                out.extend(or_null(deviation.result(is_sample, self.expression.model())?))
            }
            State::Percentiles(numbers) => numbers.write(&self.fractions, self.expression.model(), out)?,
            State::Count(count) => out.extend_from_slice(count.to_string().as_bytes()),
            State::One(_, value) | State::Single(value) => out.extend_from_slice(value.as_deref().unwrap_or(b"null")),
            State::Merged(object, _) => out.extend(object.to_json()),
            State::All(values) | State::Set(values, _) => {
                let mut array = ArrayWriter::new(out);
                array.push(&values);
                array.end();
            }
            State::Ranked(ranking) if self.count.is_none() => {
                out.extend_from_slice(ranking.values().next().unwrap_or(b"null"));
            }
            State::Ranked(ranking) => {
                let mut array = ArrayWriter::new(out);
                ranking.values().for_each(|value| array.push(value));
                array.end();
            }
        }
        Ok(())
    }
}

impl Choice {
    /// Replaces the retained value if the new one is preferred, and returns the additional bytes of memory.
    fn choose(self, kept: &mut Option<Vec<u8>>, value: Option<Value<'_>>, collation: &Collation) -> usize {
        // As in MongoDB, `$min` and `$max` ignore null.
        let given = value.filter(|value| *value != b"null");
        let is_wanted = match (self, &*kept, given) {
            (Choice::First, kept, _) => kept.is_none(),
            (Choice::Last, ..) => true,
            (_, _, None) => false,
            (_, None, _) => true,
            (Choice::Least, Some(kept), Some(value)) => collation.compare(value, value.model().value(kept)).is_lt(),
            (Choice::Greatest, Some(kept), Some(value)) => collation.compare(value, value.model().value(kept)).is_gt(),
        };
        if !is_wanted {
            return 0;
        }
        let kept = kept.get_or_insert_default();
        let before = kept.capacity();
        kept.clear();
        kept.extend_from_slice(value.as_deref().unwrap_or(b"null"));
        kept.capacity() - before
    }
}

fn append(values: &mut Vec<u8>, value: &[u8]) -> usize {
    if !values.is_empty() {
        values.push(b',');
    }
    values.extend_from_slice(value);
    value.len() + 1
}
