//! Accumulators: the values that a group computes from its documents. `fold` runs them.

mod fold;

use std::collections::{BTreeMap, HashSet};

use super::arguments::constant;
use super::distribution::Distribution;
use super::ranking::{Keep, Rank, Ranking};
use crate::document::expression::Expression;
use crate::document::model::caused_by;
use crate::document::number::percentile::{self, Fractions, Percentile, Sample};
use crate::document::number::statistics::{Deviation, Sum};
use crate::document::parsing::context::{ParseContext, quoted, unknown};
use crate::document::parsing::table::{self, Entry, entry};
use crate::document::path::field_set::FieldSet;
use crate::document::projection::reshape::placed;
use crate::document::sort::Sort;
use crate::document::value::Value;
use crate::document::value::compose::MergedObject;
use crate::document::{Collate, Collation, ValueModel};
use crate::error::{Error, Result, ValueFault};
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
    /// Whether duplicates are ignored, as with SQL's `DISTINCT`.
    pub is_distinct: bool,
    counts_truth: bool,
    /// The error for text that spells a number. Without one, it is skipped like any other text.
    text_error: Option<Error>,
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
    fn parse(json: Value<'_>, at: &ParseContext) -> Result<Count> {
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
            Summary::Sum => "SUM",
            Summary::Average => "AVG",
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
    /// The collected values as comma-separated JSON.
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
    pub fn parse(json: Value<'_>, at: &ParseContext) -> Result<Accumulator> {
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
            text_error: None,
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
            text_error: None,
            is_empty_sum_null: true,
            column: "a column".into(),
        }
    }

    /// Names the column of a [`Summary::Single`].
    #[must_use]
    pub fn named(self, column: impl AsRef<str>) -> Accumulator {
        Accumulator { column: column.as_ref().into(), ..self }
    }

    /// Makes it fail for text that spells a number.
    #[must_use]
    pub fn rejecting_numeric_text(self, text_error: Option<Error>) -> Accumulator {
        Accumulator { text_error, ..self }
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
}

fn positive(count: &Expression, document: &[u8]) -> Result<usize> {
    let value = count.evaluate(document)?;
    let json = count.model().value(value.as_deref().unwrap_or(b"null"));

    let count = json.integer().and_then(|count| usize::try_from(count).ok()).filter(|count| *count > 0);
    count.ok_or_else(|| {
        Error::bad_request(format!("n must be a positive integer, constant for each group, not {}", quoted(json)))
    })
}

fn parse_fractions(json: Value<'_>, at: &ParseContext) -> Result<Fractions> {
    match Fractions::parse(at.model.value(&constant(json, at)?)) {
        Err(_) if at.has_placeholders => Ok(Fractions::Median),
        parsed => parsed.map_err(|error| at.error(error.message())),
    }
}
