//! The operand of `$densify`: a series of numbers or dates, whose elements are called *points*.
//!
//! A point is JSON. Dates are in their canonical form, so points compare as values in both models.

use super::arguments::{check_members, parse_unit};
use super::partition_fields;
use crate::document::ValueModel;
use crate::document::date::literal;
use crate::document::expression::{Expression, Unit};
use crate::document::number::Number;
use crate::document::number::numeric::Numeric;
use crate::document::parsing::context::{ParseContext, quoted};
use crate::document::path::Path;
use crate::document::projection::reshape::Shape;
use crate::document::sort::{Sort, SortPart};
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};

#[derive(Debug)]
pub struct Densify {
    pub field: Path,
    /// Yields an object with the fields of `partitionByFields`.
    pub partition: Expression,
    /// Adds a point to that object.
    pub into: Shape,
    /// The paths by which the input is sorted before `field`.
    pub outer_order: Vec<SortPart>,
    pub bounds: Bounds,
    step: Step,
    pub model: ValueModel,
}

#[derive(Debug)]
pub enum Bounds {
    /// From the least to the greatest point of the input.
    Full,
    /// From the least to the greatest point of each partition.
    Partition,
    /// `upper` is exclusive, unless it equals `lower`.
    Explicit { lower: Vec<u8>, upper: Vec<u8> },
}

#[derive(Debug, Clone, Copy)]
enum Step {
    Number(Numeric),
    Time(Unit, i64),
}

impl Densify {
    pub(super) fn parse(json: Value<'_>, at: &ParseContext) -> Result<Densify> {
        check_members(json, &["field", "partitionByFields", "range"], at)?;
        let (Some(field), Some(range)) = (json.member("field"), json.member("range")) else {
            return Err(at.error("$densify needs field and range"));
        };

        let field = partition_fields::parse_path(field, &at.below("field"))?;
        let paths = partition_fields::parse(json, at)?;
        if paths.iter().any(|path| partition_fields::contains(path, &field) || partition_fields::contains(&field, path))
        {
            return Err(at.error(format!("the field {field} overlaps partitionByFields")));
        }
        let partition = Expression::parse(at.model.value(&partition_fields::key_expression(&paths, at)?), at)?;

        let at = at.below("range");
        check_members(range, &["step", "unit", "bounds"], &at)?;
        let (Some(step), Some(bounds)) = (range.member("step"), range.member("bounds")) else {
            return Err(at.error("range needs step and bounds"));
        };
        let step = Step::parse(step, range.member("unit").filter(|unit| !unit.is_null()), &at)?;
        let bounds = Bounds::parse(bounds, step, &at.below("bounds"))?;

        let outer_order = match bounds {
            Bounds::Partition if paths.is_empty() => {
                return Err(at.error("the bounds \"partition\" need partitionByFields; without them, use \"full\""));
            }
            Bounds::Full => Vec::new(),
            _ => paths.into_iter().map(|path| SortPart { path, is_descending: false }).collect(),
        };
        let into = Shape::putting(field.clone(), at.model);
        Ok(Densify { field, partition, into, outer_order, bounds, step, model: at.model })
    }

    /// The `$sort` that must precede the stage.
    pub(super) fn sort(&self) -> Sort {
        let last = SortPart { path: self.field.clone(), is_descending: false };
        Sort::new(self.outer_order.iter().cloned().chain([last]).collect(), self.model)
    }

    /// Whether the points are date strings, which `$sort` would order by their spelling.
    pub fn has_text_dates(&self) -> bool {
        self.model.is_json() && matches!(self.step, Step::Time(..))
    }

    /// The point of a document; `None` if the field is missing, null or NaN, or lies inside an array.
    pub fn point(&self, document: &[u8]) -> Result<Option<Vec<u8>>> {
        let Some(value) = self.field.names().try_fold(self.model.value(document), Value::member) else {
            return Ok(None);
        };

        match value.kind() {
            Kind::Null | Kind::Undefined => Ok(None),
            Kind::Number if Number::of(&value).is_nan() => Ok(None),
            _ => self.step.point(value).map(Some).ok_or_else(|| {
                let expected = self.step.expected();
                Error::bad_request(format!("$densify takes {expected}, but {} is {}", self.field, quoted(value)))
            }),
        }
    }

    /// The point one step later; `None` beyond the range of dates.
    pub fn after(&self, point: &[u8]) -> Result<Option<Vec<u8>>> {
        let point = self.model.value(point);
        match self.step {
            Step::Number(step) => Ok(Some(Numeric::of(point)?.add(step)?.to_json())),
            Step::Time(unit, amount) => {
                let later = literal::instant(point).and_then(|start| unit.add(start, amount));
                Ok(later.map(|later| later.to_json(self.model)))
            }
        }
    }
}

impl Step {
    fn parse(step: Value<'_>, unit: Option<Value<'_>>, at: &ParseContext) -> Result<Step> {
        let here = at.below("step");
        let is_positive = |number: Number<'_>| !(number.is_nan() || number.is_zero() || number.is_negative());
        if step.kind() != Kind::Number || !is_positive(Number::of(&step)) {
            return Err(here.error(format!("step must be a positive number, not {}", quoted(step))));
        }

        match (unit, step.integer()) {
            (None, _) => Numeric::of(step).map(Step::Number).map_err(|error| here.error(error.message())),
            (Some(unit), Some(amount)) => Ok(Step::Time(parse_unit(unit, &at.below("unit"))?, amount)),
            (Some(_), None) => Err(here.error(format!("with a unit, step must be an integer, not {}", quoted(step)))),
        }
    }

    /// `None` if the value does not have the type of the series.
    fn point(self, value: Value<'_>) -> Option<Vec<u8>> {
        match self {
            Step::Number(_) => (value.kind() == Kind::Number && !Number::of(&value).is_nan()).then(|| value.to_vec()),
            Step::Time(..) => literal::instant(value).map(|moment| moment.to_json(value.model())),
        }
    }

    fn expected(self) -> &'static str {
        match self {
            Step::Number(_) => "numbers if range has no unit",
            Step::Time(..) => "dates in the years 0 to 9999 if range has a unit",
        }
    }
}

impl Bounds {
    fn parse(json: Value<'_>, step: Step, at: &ParseContext) -> Result<Bounds> {
        match &*json.text() {
            "full" => return Ok(Bounds::Full),
            "partition" => return Ok(Bounds::Partition),
            _ => {}
        }

        let stored = literal::stored(json).map_err(|message| at.error(message))?;
        let mut points = at.model.value(&stored).elements().map(|bound| step.point(bound));
        let (Some(Some(lower)), Some(Some(upper)), None) = (points.next(), points.next(), points.next()) else {
            let forms = "\"full\", \"partition\", or an array of two";
            return Err(at.error(format!("bounds takes {forms} {}, not {}", step.expected(), quoted(json))));
        };

        if at.model.value(&lower).compare(at.model.value(&upper)).is_gt() {
            return Err(at.error(format!("the lower bound exceeds the upper bound in {}", quoted(json))));
        }
        Ok(Bounds::Explicit { lower, upper })
    }
}
