//! Accumulators: the values that a group computes from its documents.

use std::collections::{BTreeMap, HashSet};

use bytes::Bytes;

use super::arguments::constant;
use super::distribution::Distribution;
use super::ranking::{Keep, Rank, Ranking};
use crate::document::compose::{ArrayWriter, MergedObject};
use crate::document::expression::{Evaluated, Expression};
use crate::document::field_set::FieldSet;
use crate::document::model::caused_by;
use crate::document::numeric::Numeric;
use crate::document::percentile::{self, Fractions, Percentile, Sample};
use crate::document::place::{Place, quoted, unknown};
use crate::document::reshape::placed;
use crate::document::sort::Sort;
use crate::document::statistics::{Deviation, Sum};
use crate::document::table::{self, Entry, entry};
use crate::document::value::{Kind, Value};
use crate::document::{Collate, Collation, ValueModel};
use crate::error::{Error, Result, ValueFault};
use crate::feature;
use crate::query::memory::Reservation;

/// The form of an accumulator's operand, and the state of a new group.
type Definition = (Operand, fn(ValueModel) -> State);

#[derive(Debug, Clone, Copy)]
enum Operand {
    Expression,
    Empty,
    /// An object with exactly these members. The first is the expression.
    Members(&'static [&'static str]),
}

/// The memory of the first and of each further value of a `DISTINCT` aggregate, beyond its bytes.
const DISTINCT_SET_BYTES: usize = 512;
const DISTINCT_VALUE_BYTES: usize = 80;

const INPUT_N: Operand = Operand::Members(&["input", "n"]);
const SORTED: Operand = Operand::Members(&["output", "sortBy"]);
const SORTED_N: Operand = Operand::Members(&["output", "sortBy", "n"]);

static ACCUMULATORS: &[Entry<Definition>] = &[
    entry("$sum", "The sum of the numbers", (Operand::Expression, |model| State::Sum(Sum::new(model)))),
    entry("$avg", "The mean of the numbers", (Operand::Expression, |model| State::Average(Sum::new(model)))),
    entry("$min", "The least value, ignoring nulls", (Operand::Expression, |_| State::One(Choice::Least, None))),
    entry("$max", "The greatest value, ignoring nulls", (Operand::Expression, |_| State::One(Choice::Greatest, None))),
    entry("$count", "`{}`: the number of documents", (Operand::Empty, |_| State::Count(0))),
    entry("$first", "The value for the first document", (Operand::Expression, |_| State::One(Choice::First, None))),
    entry("$last", "The value for the last document", (Operand::Expression, |_| State::One(Choice::Last, None))),
    entry("$push", "The array of all values", (Operand::Expression, |_| State::All(Vec::new()))),
    entry(
        "$addToSet",
        "The array of distinct values",
        (Operand::Expression, |_| State::Set(Vec::new(), HashSet::new())),
    ),
    entry(
        "$mergeObjects",
        "The objects merged; later fields win",
        (Operand::Expression, |_| State::Merged(Box::default(), 0)),
    ),
    entry(
        "$stdDevPop",
        "The population standard deviation",
        (Operand::Expression, |_| State::Deviation(Deviation::default(), false)),
    ),
    entry(
        "$stdDevSamp",
        "The sample standard deviation",
        (Operand::Expression, |_| State::Deviation(Deviation::default(), true)),
    ),
    entry(
        "$median",
        "`{input, method: \"approximate\"}`: the [percentile](#percentiles) 0.5 of the numbers",
        (Operand::Members(&["input", "method"]), percentiles),
    ),
    entry(
        "$percentile",
        "`{input, p, method: \"approximate\"}`: an array with the percentile for each fraction in `p`",
        (Operand::Members(&["input", "p", "method"]), percentiles),
    ),
    entry("$firstN", "`{input, n}`: the first `n` values", (INPUT_N, |_| ranked(Rank::Arrival, Keep::First))),
    entry("$lastN", "`{input, n}`: the last `n` values", (INPUT_N, |_| ranked(Rank::Arrival, Keep::Last))),
    entry(
        "$minN",
        "`{input, n}`: the `n` least values, without nulls",
        (INPUT_N, |_| ranked(Rank::Ascending, Keep::First)),
    ),
    entry(
        "$maxN",
        "`{input, n}`: the `n` greatest values, without nulls",
        (INPUT_N, |_| ranked(Rank::Descending, Keep::First)),
    ),
    entry(
        "$top",
        "`{output, sortBy}`: the value for the first document in that order",
        (SORTED, |_| ranked(Rank::Document, Keep::First)),
    ),
    entry(
        "$bottom",
        "`{output, sortBy}`: the value for the last document",
        (SORTED, |_| ranked(Rank::Document, Keep::Last)),
    ),
    entry(
        "$topN",
        "`{output, sortBy, n}`: the values for the first `n` documents",
        (SORTED_N, |_| ranked(Rank::Document, Keep::First)),
    ),
    entry(
        "$bottomN",
        "`{output, sortBy, n}`: the values for the last `n` documents",
        (SORTED_N, |_| ranked(Rank::Document, Keep::Last)),
    ),
];

/// The rows of the reference page.
#[cfg(test)]
pub(crate) fn reference() -> Vec<[String; 2]> {
    ACCUMULATORS.iter().map(Entry::row).collect()
}

fn percentiles(_: ValueModel) -> State {
    State::Percentiles(Distribution::Resident(Sample::default()))
}

fn ranked(rank: Rank, keep: Keep) -> State {
    State::Ranked(Ranking::new(rank, keep))
}

/// A field of a group, such as `{"$sum":"$amount"}`.
#[derive(Debug, Clone)]
pub struct Accumulator {
    /// The position in the pipeline.
    at: Box<str>,
    start: fn(ValueModel) -> State,
    expression: Expression,
    /// `n`, if the accumulator takes it.
    count: Option<Count>,
    /// `p`; the median if the accumulator does not take it.
    pub fractions: Fractions,
    /// `sortBy`; empty if the accumulator does not take it.
    sort: Sort,
    /// Whether equal values count once.
    pub is_distinct: bool,
    counts_truth: bool,
    pub is_empty_sum_null: bool,
    /// The column of a [`Summary::Single`], for its error.
    column: Box<str>,
}

/// The `n` of an accumulator.
#[derive(Debug, Clone)]
enum Count {
    Constant(usize),
    /// An expression that reads the `_id` of a group as its document.
    PerGroup(Box<Expression>),
}

impl Count {
    fn parse(json: Value<'_>, at: &Place) -> Result<Count> {
        if json.kind() != Kind::Number && !at.semantics.has(feature::VIEW_SYNTAX) {
            return Err(at.error(format!("n must be a number, not {}", quoted(json))));
        }

        let expression = Expression::parse(json, at)?;
        let mut fields = FieldSet::EMPTY;
        expression.add_inputs(&mut fields);
        if fields != FieldSet::EMPTY {
            return Ok(Count::PerGroup(Box::new(expression)));
        }

        match positive(&expression, b"{}") {
            Err(_) if at.has_placeholders => Ok(Count::Constant(1)),
            count => count.map(Count::Constant).map_err(|error| at.error(error.message())),
        }
    }
}

/// The aggregates of SQL.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Summary {
    Count,
    Sum,
    Average,
    /// The sum as an exact decimal, in either value model.
    ExactSum,
    /// The mean of such a sum.
    ExactAverage,
    Least,
    Greatest,
    /// The array of all values.
    Array,
    Deviation {
        is_sample: bool,
    },
    Variance {
        is_sample: bool,
    },
    Percentile(Percentile),
    /// The value of an ungrouped column, which must be the same for all rows.
    Single,
}

impl Summary {
    /// Its name in the shape of a query.
    pub fn name(self) -> &'static str {
        match self {
            Summary::Count => "COUNT",
            Summary::Sum | Summary::ExactSum => "SUM",
            Summary::Average | Summary::ExactAverage => "AVG",
            Summary::Least => "MIN",
            Summary::Greatest => "MAX",
            Summary::Array => "ARRAY_AGG",
            Summary::Deviation { .. } => "STDDEV",
            Summary::Variance { .. } => "VARIANCE",
            Summary::Percentile(_) => "PERCENTILE",
            Summary::Single => "",
        }
    }

    /// Whether the result is one of the inputs, of any type.
    pub fn selects_input(self) -> bool {
        matches!(self, Summary::Least | Summary::Greatest | Summary::Single)
    }
}

/// The running state of an accumulator for one group.
pub enum State {
    Sum(Sum),
    Average(Sum),
    Count(u64),
    One(Choice, Option<Vec<u8>>),
    /// The value that all rows have had.
    Single(Option<Vec<u8>>),
    /// Values with commas between them.
    All(Vec<u8>),
    /// Distinct values with commas between them, and their sort keys.
    Set(Vec<u8>, HashSet<Vec<u8>>),
    /// With the memory charged so far.
    Merged(Box<MergedObject>, usize),
    /// With whether the values are a sample.
    Deviation(Deviation, bool),
    Ranked(Ranking),
    Percentiles(Distribution),
    /// Distinct values by sort key, and the state that receives them at the end.
    Distinct(BTreeMap<Box<[u8]>, Box<[u8]>>, Box<State>),
}

impl State {
    /// Whether a single group may have more values than fit into memory.
    pub fn can_spill(&self) -> bool {
        matches!(self, State::Distinct(..) | State::Percentiles(_))
    }

    /// Lets an empty state use the disk, for an operator that computes one group at a time.
    pub fn allow_spilling(&mut self, memory: &Reservation) {
        if let State::Percentiles(Distribution::Resident(sample)) = self {
            debug_assert!(sample.values().next().is_none());
            *self = State::Percentiles(Distribution::external(memory.sibling()));
        }
    }
}

/// Which single value is retained.
#[derive(Clone, Copy)]
pub enum Choice {
    First,
    Last,
    Least,
    Greatest,
}

impl Collate for Accumulator {
    fn collate(&mut self, collation: &Collation) {
        self.expression.collate(collation);
        self.sort.collate(collation);
        if let Some(Count::PerGroup(count)) = &mut self.count {
            count.collate(collation);
        }
    }
}

impl Accumulator {
    pub fn parse(json: Value<'_>, at: &Place) -> Result<Accumulator> {
        let mut members = json.members();
        let (Some((name, operand)), None) = (members.next(), members.next()) else {
            return Err(at.error(format!(
                "a field of a group is an object such as {{\"$sum\":\"$amount\"}}, not {}",
                quoted(json)
            )));
        };
        let here = at.below(&name);
        let Some(&Entry { value: (form, start), .. }) = table::find(ACCUMULATORS, &name) else {
            let error = unknown(&name, at, &here, &table::names(ACCUMULATORS));
            return Err(caused_by(error, ValueFault::UnknownAccumulator, at.model));
        };
        let (mut count, mut sort) = (None, Sort::by_id(at.model));
        let mut fractions = Fractions::Median;
        let expression = match form {
            Operand::Empty if operand != b"{}" => {
                return Err(here.error(format!("{name} takes {{}}, not {}", quoted(operand))));
            }
            Operand::Expression | Operand::Empty => Expression::parse(operand, &here)?,
            Operand::Members(names) => {
                let member = |name: &str| operand.member(name);
                if operand.members().count() != names.len() || names.iter().any(|name| member(name).is_none()) {
                    return Err(here.error(format!("{name} takes an object with {}", names.join(", "))));
                }
                count = member("n").map(|n| Count::parse(n, &here.below("n"))).transpose()?;
                if let Some(order) = member("sortBy") {
                    sort = Sort::of_json(order).map_err(|error| here.below("sortBy").error(error.message()))?;
                }
                if let Some(method) = member("method") {
                    percentile::check_method(method).map_err(|error| here.below("method").error(error.message()))?;
                }
                if let Some(list) = member("p") {
                    fractions = parse_fractions(list, &here.below("p"))?;
                }
                Expression::parse(member(names[0]).unwrap_or(at.model.value(b"")), &here.below(names[0]))?
            }
        };
        Ok(Accumulator {
            at: here.text.into(),
            start,
            expression,
            count,
            fractions,
            sort,
            is_distinct: false,
            counts_truth: false,
            is_empty_sum_null: false,
            column: Box::default(),
        })
    }

    /// An aggregate of SQL. If `counts_truth`, true and false are summed as 1 and 0.
    pub fn sql(summary: Summary, expression: Expression, is_distinct: bool, counts_truth: bool) -> Accumulator {
        let start: fn(ValueModel) -> State = match summary {
            Summary::Count => |_| State::Count(0),
            Summary::Sum => |model| State::Sum(Sum::new(model)),
            Summary::Average => |model| State::Average(Sum::new(model)),
            Summary::ExactSum => |_| State::Sum(Sum::new(ValueModel::Json)),
            Summary::ExactAverage => |_| State::Average(Sum::new(ValueModel::Json)),
            Summary::Least => |_| State::One(Choice::Least, None),
            Summary::Greatest => |_| State::One(Choice::Greatest, None),
            Summary::Array => |_| State::All(Vec::new()),
            Summary::Deviation { is_sample: true } => |_| State::Deviation(Deviation::new(false), true),
            Summary::Deviation { is_sample: false } => |_| State::Deviation(Deviation::new(false), false),
            Summary::Variance { is_sample: true } => |_| State::Deviation(Deviation::new(true), true),
            Summary::Variance { is_sample: false } => |_| State::Deviation(Deviation::new(true), false),
            Summary::Percentile(_) => percentiles,
            Summary::Single => |_| State::Single(None),
        };
        let counts_truth = counts_truth && summary != Summary::Count && !summary.selects_input();
        let sort = Sort::by_id(expression.model());
        Accumulator {
            at: "".into(),
            start,
            expression,
            count: None,
            fractions: if let Summary::Percentile(one) = summary { Fractions::Sql(one) } else { Fractions::Median },
            sort,
            is_distinct,
            counts_truth,
            is_empty_sum_null: true,
            column: "a column".into(),
        }
    }

    /// Names the column of a [`Summary::Single`].
    #[must_use]
    pub fn named(self, column: impl AsRef<str>) -> Accumulator {
        Accumulator { column: column.as_ref().into(), ..self }
    }

    /// The names that [`Accumulator::parse`] accepts.
    pub(super) fn names() -> Vec<&'static str> {
        table::names(ACCUMULATORS)
    }

    pub fn collation(&self) -> &Collation {
        self.expression.collation()
    }

    /// `n`, if the accumulator takes it and it is a constant.
    pub fn count(&self) -> Option<usize> {
        if let Some(Count::Constant(count)) = self.count { Some(count) } else { None }
    }

    /// Whether `n` depends on the group.
    pub(super) fn has_variable_count(&self) -> bool {
        matches!(self.count, Some(Count::PerGroup(_)))
    }

    /// Whether only the first row of a group matters.
    pub(super) fn is_first(&self) -> bool {
        matches!(self.start(), State::One(Choice::First, _))
    }

    /// Whether it is `{"$sum":1}` or `{"$count":{}}`.
    pub fn is_counter(&self) -> bool {
        matches!((self.start(), self.expression.json()), (State::Sum(_), b"1") | (State::Count(_), b"{}"))
    }

    /// The state of a new group with this `_id`.
    pub fn start_group(&self, id: &[u8]) -> Result<State> {
        let mut state = self.start();
        if let (State::Ranked(ranking), Some(count)) = (&mut state, &self.count) {
            ranking.limit = match count {
                Count::Constant(count) => *count,
                Count::PerGroup(count) => {
                    let document = if count.model().value(id).is_object() { id } else { b"{}" };
                    positive(count, document).map_err(|error| placed(error, &self.at))?
                }
            };
        }
        Ok(state)
    }

    /// An empty state, to which `n` has not been applied.
    pub fn start(&self) -> State {
        let state = (self.start)(self.expression.model());
        if self.is_distinct { State::Distinct(BTreeMap::new(), Box::new(state)) } else { state }
    }

    /// Adds the top-level fields that it reads.
    pub(super) fn add_inputs(&self, fields: &mut FieldSet) {
        self.expression.add_inputs(fields);
        self.sort.parts.iter().for_each(|part| fields.add_path(&part.path));
    }

    /// The sort key and the value that a row contributes.
    pub fn input<'a>(&'a self, row: &'a [Bytes]) -> Result<(Vec<u8>, Evaluated<'a>)> {
        let (mut value, mut key) =
            (self.expression.evaluate_row(row).map_err(|error| placed(error, &self.at))?, Vec::new());
        match value.as_deref() {
            Some(b"true") if self.counts_truth => value = Some(b"1".into()),
            Some(b"false") if self.counts_truth => value = Some(b"0".into()),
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
        // As in MongoDB, the least and the greatest are never null.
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

fn positive(count: &Expression, document: &[u8]) -> Result<usize> {
    let value = count.evaluate(document)?;
    let json = count.model().value(value.as_deref().unwrap_or(b"null"));

    let count = json.integer().and_then(|count| usize::try_from(count).ok()).filter(|count| *count > 0);
    count.ok_or_else(|| {
        Error::bad_request(format!("n must be a positive integer, constant for each group, not {}", quoted(json)))
    })
}

fn parse_fractions(json: Value<'_>, at: &Place) -> Result<Fractions> {
    match Fractions::parse(at.model.value(&constant(json, at)?)) {
        Err(_) if at.has_placeholders => Ok(Fractions::Median),
        parsed => parsed.map_err(|error| at.error(error.message())),
    }
}

fn append(values: &mut Vec<u8>, value: &[u8]) -> usize {
    if !values.is_empty() {
        values.push(b',');
    }
    values.extend_from_slice(value);
    value.len() + 1
}
