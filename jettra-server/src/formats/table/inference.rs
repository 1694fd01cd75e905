//! Chooses one type and one number notation per column from a sample of rows.

use super::cell::{Decimal, Shape, is_integer_list, is_json_number};
use super::columns::{Column, Notation, Type, is_in_range};
use super::header::Names;
use super::records::Record;
use crate::document::ValueModel;
use crate::document::date::Moment;
use crate::document::names::quote_truncated;
use crate::error::{Error, Result};
use crate::formats::options::ImportOptions;

use Shape::{
    AmbiguousComma, AmbiguousPoint, Amount, Boolean, Code, CommaFraction, CommaGroups, Date, Integer, PointFraction,
    PointGroups, Text,
};

/// Shapes that are numbers, rather than addresses or telephone numbers, even if nothing else in the column is a number.
const PLAIN_NUMBERS: &[Shape] = &[Integer, PointFraction, CommaFraction, AmbiguousPoint, AmbiguousComma];
const GROUPED: &[Shape] = &[PointGroups, CommaGroups];
const NEEDS_POINT: &[Shape] = &[PointFraction, PointGroups];
const NEEDS_COMMA: &[Shape] = &[CommaFraction, CommaGroups];
/// Shapes that can also be a list of integers.
const LISTS: &[Shape] = &[CommaFraction, AmbiguousComma, PointGroups];
const NOT_VALUES: &[Shape] = &[Text, Date, Amount];

/// The shapes that occur in one column of the sample.
#[derive(Default)]
struct Evidence<'s> {
    /// The line and text of the first cell of each shape.
    examples: [Option<(u64, &'s str)>; Shape::COUNT],
    /// Whether a number or boolean has no spaces around it.
    has_bare_value: bool,
    /// Whether a number has both separators, as `1,234.5` does.
    has_both_separators: bool,
    /// Whether a number has a comma but cannot be a list, as `12,000` and `0,05` cannot.
    excludes_lists: bool,
}

impl<'s> Evidence<'s> {
    fn add(&mut self, line: u64, cell: &'s str) {
        let shape = Shape::of(cell);
        self.examples[shape as usize].get_or_insert((line, cell));
        self.has_bare_value |= (shape.is_number() || shape == Boolean) && cell.trim_ascii().len() == cell.len();
        self.has_both_separators |= shape.is_number() && cell.contains(',') && cell.contains('.');
        self.excludes_lists |= LISTS.contains(&shape) && !is_integer_list(cell);
    }

    fn has(&self, shapes: &[Shape]) -> bool {
        shapes.iter().any(|shape| self.examples[*shape as usize].is_some())
    }

    /// Describes a cell of one of these shapes, for a message.
    fn example(&self, shapes: &[Shape]) -> String {
        let example = shapes.iter().find_map(|shape| self.examples[*shape as usize]);
        example.map(|(line, cell)| format!("{} in line {line}", quote_truncated(cell))).unwrap_or_default()
    }

    fn list_remark(&self) -> String {
        let option = match (self.has(NEEDS_COMMA), self.has(NEEDS_POINT)) {
            (true, _) => "decimal=comma",
            (_, true) => "decimal=point",
            _ => "decimal=point or decimal=comma",
        };
        format!("{} can be a list or a number, which needs {option}", self.example(LISTS))
    }

    /// The type that all cells share, and a remark if the column becomes text although it has other values.
    fn kind(&self) -> (Option<Type>, Option<String>) {
        let has_numbers = self.has(PLAIN_NUMBERS);
        let text = |remark: String| (Some(Type::String), Some(remark));
        if (has_numbers || self.has(&[Boolean])) && self.has_bare_value {
            let (kind, values, others): (Type, &[Shape], &[Shape]) = if has_numbers {
                (Type::Number, PLAIN_NUMBERS, &[Text, Date, Amount, Boolean])
            } else {
                (Type::Boolean, &[Boolean], &[Text, Date, Amount, Code, PointGroups, CommaGroups])
            };
            return if self.has(others) {
                text(format!("it has both {} and {}", self.example(values), self.example(others)))
            } else if self.has(&[Code]) {
                (Some(Type::String), None)
            } else if self.has(NEEDS_POINT) && self.has(NEEDS_COMMA) {
                text(format!("it has both {} and {}", self.example(NEEDS_POINT), self.example(NEEDS_COMMA)))
            } else {
                (Some(kind), None)
            };
        }
        if self.has(&[Text, Code, Date]) {
            (Some(Type::String), None)
        } else if self.has(&[Amount]) {
            text(format!("{} has a symbol or brackets, which a plain number format omits", self.example(&[Amount])))
        } else if self.has(GROUPED) {
            text(format!("{} may or may not be a number with thousands separators", self.example(GROUPED)))
        } else if has_numbers || self.has(&[Boolean]) {
            text("every value has spaces around it, which trim=true removes".to_owned())
        } else {
            (None, None)
        }
    }
}

/// The evidence of the whole file about its decimal separator.
struct Context {
    requested: Option<Decimal>,
    delimiter: u8,
    is_typed: bool,
    has_point: bool,
    has_comma: bool,
}

/// The outcome for a column whose cells all look like numbers.
enum Numbers {
    Read(Notation, Option<String>),
    /// The cells are text, for this reason.
    Text(Option<String>),
}

impl Context {
    /// The separator of the file, if it is requested or all evidence agrees.
    fn decimal(&self) -> Option<Decimal> {
        self.requested.or(match (self.has_point, self.has_comma) {
            (true, false) => Some(Decimal::Point),
            (false, true) => Some(Decimal::Comma),
            _ => None,
        })
    }

    fn notation(&self) -> Notation {
        let unknown = if self.delimiter == b';' { Notation::Unambiguous } else { Notation::Json };
        self.decimal().map_or(unknown, Notation::Known)
    }

    fn numbers(&self, name: &str, evidence: &Evidence<'_>) -> Result<Numbers> {
        if let Some(decimal) = self.requested {
            let conflicts = evidence.has(if decimal == Decimal::Point { NEEDS_COMMA } else { &[PointGroups] });
            return Ok(if conflicts { Numbers::Text(None) } else { Numbers::Read(Notation::Known(decimal), None) });
        }
        let is_comma_separated = self.delimiter == b',';
        // Between commas, a quoted cell such as "1,5" can also be a list.
        let read = |decimal: Decimal, meaning: &str| {
            let example = evidence.example(LISTS);
            let remark = format!("the comma of {example} was read as a {meaning}; decimal= or types= changes that");
            Numbers::Read(Notation::Known(decimal), (is_comma_separated && !example.is_empty()).then_some(remark))
        };
        let ambiguity = || {
            format!(
                "{} can have a decimal separator or a thousands separator: set decimal=point or decimal=comma",
                evidence.example(&[AmbiguousComma, AmbiguousPoint])
            )
        };
        let reject = || Err(Error::bad_request(format!("column {}: {}", quote_truncated(name), ambiguity())));
        Ok(match self.decimal() {
            _ if evidence.has(NEEDS_POINT) => read(Decimal::Point, "thousands separator"),
            _ if evidence.has(NEEDS_COMMA) && is_comma_separated && self.has_point => Numbers::Text(Some(format!(
                "{} needs decimal=comma, but other columns have a decimal point",
                evidence.example(NEEDS_COMMA)
            ))),
            _ if evidence.has(NEEDS_COMMA) => read(Decimal::Comma, "decimal separator"),
            _ if !evidence.has(&[AmbiguousPoint, AmbiguousComma]) => Numbers::Read(self.notation(), None),
            Some(Decimal::Point) => read(Decimal::Point, "thousands separator"),
            Some(Decimal::Comma) if is_comma_separated && evidence.has(&[AmbiguousPoint]) => return reject(),
            Some(Decimal::Comma) => read(Decimal::Comma, "decimal separator"),
            None if self.delimiter == b';' => return reject(),
            None if evidence.has(&[AmbiguousComma]) => Numbers::Text(Some(ambiguity())),
            None => {
                let example = evidence.example(&[AmbiguousPoint]);
                let remark =
                    format!("the point of {example} was read as a decimal separator; decimal=comma changes that");
                Numbers::Read(Notation::Json, (!self.is_typed).then_some(remark))
            }
        })
    }
}

fn is_date_or_missing(cell: &str) -> bool {
    Moment::parse_stored(cell.trim_ascii()).is_some() || Shape::of(cell) == Shape::Placeholder
}

/// The result of [`infer`].
pub(super) struct Inferred {
    pub columns: Vec<Column>,
    pub decimal: Decimal,
}

/// Chooses the type of every column that has no declared type. `cell` returns a cell of a row.
///
/// # Errors
/// `bad_request` if the numbers of a column can be read in two ways and neither is the conventional one.
pub(super) fn infer<'s>(
    header: &Names,
    sample: &[&'s Record],
    cell: impl Fn(&'s Record, usize) -> &'s str,
    (options, delimiter): (&ImportOptions, u8),
    warnings: &mut Vec<String>,
    model: ValueModel,
) -> Result<Inferred> {
    let examine = |index: usize| {
        let mut evidence = Evidence::default();
        if header.types[index].is_none_or(Type::is_number) {
            sample.iter().for_each(|row| evidence.add(row.line, cell(row, index)));
        }
        let (kind, remark) = match header.types[index] {
            Some(declared) => (Some(declared), None),
            None if model.is_bson()
                && evidence.has(&[Text])
                && sample.iter().all(|row| is_date_or_missing(cell(row, index))) =>
            {
                (Some(Type::Date), None)
            }
            None => {
                let is_too_large = |cell: &&str| is_json_number(cell) && !is_in_range(cell.as_bytes(), model);
                match (evidence.kind(), sample.iter().map(|row| cell(row, index).trim_ascii()).find(is_too_large)) {
                    ((Some(Type::Number), _), Some(large)) => (
                        Some(Type::String),
                        Some(format!("{} is too large for any number type but decimal", quote_truncated(large))),
                    ),
                    (detected, _) => detected,
                }
            }
        };
        (evidence, kind, remark)
    };
    let mut examined: Vec<_> = (0..header.names.len()).map(examine).collect();
    let is_comma_unexplained = delimiter == b','
        && options.decimal.is_none()
        && !examined
            .iter()
            .any(|(evidence, kind, _)| kind.is_some_and(Type::is_number) && evidence.has_both_separators);
    let allows_lists = |evidence: &Evidence<'_>, declared: &Option<Type>| {
        is_comma_unexplained && declared.is_none() && !evidence.has(&[PointFraction]) && !evidence.excludes_lists
    };
    // Such columns are set aside first, because they are no evidence of the file's decimal separator.
    for ((evidence, kind, remark), declared) in examined.iter_mut().zip(&header.types) {
        if kind.is_some_and(Type::is_number) && evidence.has(LISTS) && allows_lists(evidence, declared) {
            (*kind, *remark) = (Some(Type::String), Some(evidence.list_remark()));
        }
    }
    let occurs = |shape: Shape| {
        examined.iter().any(|(evidence, kind, _)| kind.is_some_and(Type::is_number) && evidence.has(&[shape]))
    };
    // A quoted "0,05" decides its own column, but is too weak to put the 1.234 of another column in doubt.
    let is_comma_weak = is_comma_unexplained
        && occurs(AmbiguousPoint)
        && !examined
            .iter()
            .zip(&header.types)
            .any(|((evidence, ..), declared)| declared.is_some() && evidence.has(&[CommaFraction]));
    let context = Context {
        requested: options.decimal,
        delimiter,
        is_typed: header.is_typed,
        has_point: occurs(PointFraction),
        has_comma: occurs(CommaFraction) && !is_comma_weak,
    };
    let mut columns = Vec::with_capacity(examined.len());
    for ((evidence, mut kind, mut reason), (name, declared)) in
        examined.into_iter().zip(header.names.iter().zip(&header.types))
    {
        let (mut notation, is_declared) = (context.notation(), declared.is_some());
        let mut warn = |remark: String| warnings.push(format!("column {}: {remark}", quote_truncated(name)));
        if kind.is_some_and(Type::is_number) {
            match context.numbers(name, &evidence)? {
                Numbers::Read(chosen, remark) => {
                    notation = chosen;
                    remark.into_iter().for_each(&mut warn);
                }
                Numbers::Text(why) if !is_declared => (kind, reason) = (Some(Type::String), why),
                Numbers::Text(_) => {}
            }
        }
        if let Some(reason) = reason {
            warn(format!("imported as text because {reason}; types= sets another type, such as number or any"));
        } else if !is_declared && evidence.has(&[Date]) && !evidence.has(&[Text, Amount]) {
            warn(format!(
                "dates such as {} were kept as text, which does not sort by date; types= with dmy or mdy converts them",
                evidence.example(NOT_VALUES)
            ));
        }
        columns.push(Column {
            name: name.clone(),
            kind,
            is_declared,
            notation,
            may_have_lists: allows_lists(&evidence, declared),
            is_raw: options.raw,
            has_literals: false,
            has_lost_types: false,
            mismatches: None,
            model,
        });
    }
    Ok(Inferred { columns, decimal: context.decimal().unwrap_or(Decimal::Point) })
}
