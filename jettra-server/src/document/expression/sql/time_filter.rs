//! Filters by which an index finds the candidates of a chronological comparison. They may match more documents than the
//! comparison, but never fewer.
//!
//! The text of a time has many forms, but each begins with its local date, which is at most a day from its date in UTC.
//! A `bson` database may have both text and dates at one path.

use super::date_arithmetic::Time;
use crate::document::date::{DAY, Moment};
use crate::document::filter::{Comparison, Condition, Operand, Test, sorted};
use crate::document::path::Path;
use crate::document::{Value, ValueModel};

/// The test for the times within two inclusive limits. A limit that is not a time restricts nothing.
pub(crate) fn between(
    path: &Path,
    lower: Option<Value<'_>>,
    upper: Option<Value<'_>>,
    model: ValueModel,
) -> Option<Test> {
    let lower = lower.and_then(moment);
    let upper = upper.and_then(moment);
    let text = text_between(path, lower, upper, model)?;
    if model.is_json() {
        return Some(text);
    }

    let from = lower.map(|time| Condition::Compare(Comparison::GreaterOrEqual, date(time, model)));
    let until = upper.map(|time| Condition::Compare(Comparison::LessOrEqual, date(time, model)));
    Some(Test::Any(vec![text, range(path, from, until)?]))
}

/// The test for the times that equal one of `values`; `None` unless all of those are times.
pub(crate) fn among<'v>(path: &Path, values: impl IntoIterator<Item = Value<'v>>, model: ValueModel) -> Option<Test> {
    let times: Vec<Moment> = values.into_iter().map(moment).collect::<Option<_>>()?;
    let text = text_between(path, times.iter().min().copied(), times.iter().max().copied(), model)?;
    if model.is_json() {
        return Some(text);
    }

    let dates: Vec<Operand> = times.into_iter().map(|time| date(time, model)).collect();
    Some(Test::Any(vec![text, Test::At(path.clone(), Condition::In(sorted(dates).into()))]))
}

fn moment(value: Value<'_>) -> Option<Moment> {
    Time::of(value).map(|time| time.moment)
}

fn date(time: Moment, model: ValueModel) -> Operand {
    Operand::new(model.value(&time.to_json(model)))
}

fn text_between(path: &Path, lower: Option<Moment>, upper: Option<Moment>, model: ValueModel) -> Option<Test> {
    let limit = |comparison, time: Option<Moment>, days: i64| {
        let text = Time::day_of(time?.plus(days * DAY)?).to_json(ValueModel::Json);
        Some(Condition::Compare(comparison, Operand::new(model.value(&text))))
    };
    range(path, limit(Comparison::GreaterOrEqual, lower, -1), limit(Comparison::Less, upper, 2))
}

fn range(path: &Path, from: Option<Condition>, until: Option<Condition>) -> Option<Test> {
    let condition = match (from, until) {
        (Some(from), Some(until)) => Condition::All(vec![from, until]),
        (from, until) => from.or(until)?,
    };
    Some(Test::At(path.clone(), condition))
}
