//! The operands of `$group`, `$bucket` and `GROUP BY`.

use bytes::Bytes;

use super::accumulator::Accumulator;
use super::demand::Demand;
use crate::document::date::literal;
use crate::document::expression::{Evaluated, Expression};
use crate::document::filter::{ParseContext, quoted};
use crate::document::names::quote_truncated;
use crate::document::path::Path;
use crate::document::path::field_set::FieldSet;
use crate::document::value::{Kind, Value};
use crate::document::{Collate, Collation, ValueModel};
use crate::error::{Error, Result};

type Fields = (Vec<Box<str>>, Vec<Accumulator>);

/// One row for all rows with equal keys.
#[derive(Debug, Clone)]
pub struct Group {
    /// Without keys there is exactly one group, even for an empty input.
    pub keys: Vec<Expression>,
    pub accumulators: Vec<Accumulator>,
    /// The field for each accumulator, in a document whose `_id` is the only key. Without names, a row has a column
    /// for each accumulator and then for each key.
    pub names: Option<Vec<Box<str>>>,
    buckets: Option<Buckets>,
}

#[derive(Debug, Clone)]
struct Buckets {
    /// The boundaries in ascending order. Each one except the last is the inclusive lower bound of a bucket.
    bounds: Box<[Box<[u8]>]>,
    /// The `_id` of the bucket for values outside the boundaries.
    default: Option<Box<[u8]>>,
    /// Whether the bounds are date literals, so that date strings compare as instants.
    has_dates: bool,
    /// The position of the stage, for errors.
    at: Box<str>,
}

impl Collate for Group {
    fn collate(&mut self, collation: &Collation) {
        self.keys.collate(collation);
        self.accumulators.collate(collation);
    }
}

impl Group {
    /// The grouping of `GROUP BY`.
    pub fn sql(keys: Vec<Expression>, accumulators: Vec<Accumulator>) -> Group {
        Group { keys, accumulators, names: None, buckets: None }
    }

    fn documents(key: Expression, buckets: Option<Buckets>, (names, accumulators): Fields) -> Group {
        Group { keys: vec![key], accumulators, names: Some(names), buckets }
    }

    /// That of `$group`.
    pub fn parse(json: Value<'_>, at: &ParseContext) -> Result<Group> {
        let Some(key) = json.member("_id") else {
            return Err(at.error("a group needs an _id: an expression, or null for one group of all"));
        };
        let key = Expression::parse(key, &at.below("_id"))?;
        Ok(Group::documents(key, None, fields(json, at)?))
    }

    /// The grouping of `$sortByCount`: one group with a `count` for each value of an expression.
    pub fn counted(json: Value<'_>, at: &ParseContext) -> Result<Group> {
        Ok(Group::documents(Expression::parse(json, at)?, None, fields(at.model.value(COUNT), at)?))
    }

    /// The grouping of `$bucket`.
    pub fn bucket(json: Value<'_>, at: &ParseContext) -> Result<Group> {
        if let Some((other, _)) =
            json.members().find(|(name, _)| !["groupBy", "boundaries", "default", "output"].contains(&&**name))
        {
            return Err(at.below(&other).error(format!(
                "$bucket has no argument {}; it takes groupBy, boundaries, default, output",
                quote_truncated(&other)
            )));
        }
        let key = json.member("groupBy").ok_or_else(|| at.error("$bucket needs groupBy"))?;
        let stored = |name: &str| {
            let stored = json.member(name).map(literal::stored);
            stored.transpose().map_err(|message| at.below(name).error(message))
        };
        let bounds: Box<[Box<[u8]>]> =
            at.model.value(&stored("boundaries")?.unwrap_or_default()).elements().map(Into::into).collect();
        let has_dates = json.member("boundaries").is_some_and(literal::occurs_in);
        let default: Option<Box<[u8]>> = stored("default")?.map(Into::into);
        let buckets = Buckets { bounds, default, has_dates, at: (&*at.text).into() };
        if has_dates || !json.member("boundaries").is_some_and(Value::has_string) {
            buckets.check(at.model, Collation::SIMPLE)?;
        }
        Ok(Group::documents(
            Expression::parse(key, &at.below("groupBy"))?,
            Some(buckets),
            fields(json.member("output").unwrap_or(at.model.value(COUNT)), &at.below("output"))?,
        ))
    }

    /// The key and the output of `$bucketAuto`.
    pub fn auto_buckets(json: Value<'_>, at: &ParseContext) -> Result<Group> {
        const NAMES: [&str; 4] = ["groupBy", "buckets", "output", "granularity"];

        if let Some((other, _)) = json.members().find(|(name, _)| !NAMES.contains(&&**name)) {
            let message =
                format!("$bucketAuto has no argument {}; it takes {}", quote_truncated(&other), NAMES.join(", "));
            return Err(at.below(&other).error(message));
        }
        let key = json.member("groupBy").filter(|key| key.is_object() || key.text().starts_with('$'));
        let key = key.ok_or_else(|| at.error("$bucketAuto needs groupBy, with an expression such as \"$price\""))?;
        let output = json.member("output").filter(|output| *output != b"{}").unwrap_or(at.model.value(COUNT));
        Ok(Group::documents(Expression::parse(key, &at.below("groupBy"))?, None, fields(output, &at.below("output"))?))
    }

    /// Checks the boundaries of `$bucket`. The order of strings is unknown until the plan has its collation.
    pub fn check(&self) -> Result<()> {
        self.buckets.iter().zip(&self.keys).try_for_each(|(buckets, key)| buckets.check(key.model(), key.collation()))
    }

    /// The top-level fields that it reads.
    pub fn inputs(&self) -> FieldSet {
        let mut fields = FieldSet::EMPTY;
        self.keys.iter().for_each(|key| key.add_inputs(&mut fields));
        self.accumulators.iter().for_each(|accumulator| accumulator.add_inputs(&mut fields));
        fields
    }

    /// The path whose value becomes `_id`.
    pub fn id_path(&self) -> Option<Path> {
        self.keys.first().filter(|_| self.names.is_some() && self.buckets.is_none())?.as_path()
    }

    /// What it needs of its input, if that is less than all documents.
    pub fn demand(&self) -> Option<Demand> {
        if self.inputs() == FieldSet::EMPTY {
            return Some(Demand::Count);
        }
        let paths = self.keys.iter().map(Expression::arranged_paths).collect::<Option<Vec<_>>>()?.concat();
        let (firsts, others): (Vec<_>, Vec<_>) =
            self.accumulators.iter().partition(|accumulator| accumulator.is_first());
        let mut inputs = FieldSet::EMPTY;
        others.iter().for_each(|accumulator| accumulator.add_inputs(&mut inputs));
        (inputs == FieldSet::EMPTY).then_some(Demand::Groups {
            paths,
            needs_first: !firsts.is_empty(),
            is_counted: !others.is_empty(),
        })
    }

    /// The value of one of the keys for a row.
    pub fn key_value<'a>(&'a self, key: &'a Expression, row: &'a [Bytes]) -> Result<Evaluated<'a>> {
        let value = key.evaluate_row(row)?;
        let Some(buckets) = &self.buckets else { return Ok(value) };
        let start = value.as_deref().and_then(|value| buckets.start(key.model().value(value), key.collation()));
        start.or(buckets.default.as_deref()).map(|id| Some(id.into())).ok_or_else(|| {
            let found = value.as_deref().map_or_else(|| "a missing value".to_owned(), quoted);
            Error::bad_request(format!("{found} is outside the boundaries: give $bucket a default"))
                .with_location(&*buckets.at)
        })
    }
}

impl Buckets {
    fn check(&self, model: ValueModel, collation: &Collation) -> Result<()> {
        let (at, bounds) = (ParseContext::of(&self.at, model), self.bounds.iter().map(|bound| model.value(bound)));
        if bounds.len() < 2
            || !bounds.is_sorted_by(|a, b| a.kind().is_comparable(b.kind()) && collation.compare(*a, *b).is_lt())
        {
            return Err(at
                .below("boundaries")
                .error("$bucket takes two boundaries or more, of one type, each greater than the one before"));
        }
        match self.default.as_deref().filter(|default| self.start(model.value(default), collation).is_some()) {
            Some(default) => {
                Err(at.below("default").error(format!("{} lies between the boundaries of $bucket", quoted(default))))
            }
            None => Ok(()),
        }
    }

    /// The lower bound of the bucket that contains `value`, or `None` if it is outside the boundaries.
    fn start(&self, value: Value<'_>, collation: &Collation) -> Option<&[u8]> {
        let canonical = self.has_dates.then(|| literal::canonical(value));
        let value = canonical.as_deref().map_or(value, |canonical| value.model().value(canonical));
        let place = self.bounds.partition_point(|bound| collation.compare(value.model().value(bound), value).is_le());
        let start = self.bounds.get(place.checked_sub(1)?)?;
        (place < self.bounds.len()).then_some(start)
    }
}

/// The output of `$sortByCount`, and the default output of a bucket.
const COUNT: &[u8] = br#"{"count":{"$sum":1}}"#;

fn fields(json: Value<'_>, at: &ParseContext) -> Result<Fields> {
    if json.kind() != Kind::Object {
        return Err(at.error(format!(
            "expected an object such as {{\"total\":{{\"$sum\":\"$amount\"}}}}, not {}",
            quoted(json)
        )));
    }
    let fields = json.members().filter(|(name, _)| name != "_id").map(|(name, accumulator)| {
        let here = at.below(&name);
        if name.contains('.') || name.starts_with('$') {
            return Err(here.error(format!(
                "{} is not a valid field of a group: its name cannot contain dots or start with $",
                quote_truncated(&name)
            )));
        }
        Ok((Box::<str>::from(name), Accumulator::parse(accumulator, &here)?))
    });
    fields.collect()
}
