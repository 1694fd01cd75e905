//! From JSON to a filter. Whatever is wrong is named with the place where it stands.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use jettra_client::nearest;
use regex::RegexBuilder;

use super::{
    Comparison, Condition, DateCondition, DateOperands, ElementTest, Filter, Operand, Pattern, Test, TypeName, sorted,
};
use crate::document::expression::Expression;
use crate::document::names::shown;
use crate::document::number::Number;
use crate::document::path::Path;
use crate::document::value::{self, Kind};
use crate::document::{date_literal, json, numeric_id};
use crate::error::{Error, Result};
use crate::feature;

/// Bytes in the longest filter.
const LONGEST: usize = 64 << 10;
/// Filters and conditions inside each other.
const DEEPEST: usize = 32;
/// Conditions of a filter, and values of a list.
const MOST: usize = 1_000;
/// Bytes in the longest regular expression.
const LONGEST_REGEX: usize = 4 << 10;
/// Bytes that a regular expression may take once it is compiled. How many it takes is only known by trying.
const REGEX_BYTES: [usize; 4] = [4 << 10, 32 << 10, 256 << 10, 1 << 20];
/// The same for all those that are parsed together.
const ALL_REGEXES: usize = 16 << 20;

/// Operators that stand in the place of a path.
const OF_FILTERS: [&str; 4] = ["$and", "$or", "$nor", "$expr"];
/// Operators that stand under a path.
const OF_VALUES: [&str; 17] = [
    "$eq",
    "$ne",
    "$gt",
    "$gte",
    "$lt",
    "$lte",
    "$in",
    "$nin",
    "$exists",
    "$type",
    "$regex",
    "$options",
    "$all",
    "$size",
    "$elemMatch",
    "$mod",
    "$not",
];

impl Filter {
    /// Parses the filter of a query over stored documents.
    ///
    /// # Errors
    /// `bad_request`, with the place as `at`.
    pub fn parse(text: &[u8]) -> Result<Filter> {
        Filter::parse_beside(text, &Place { has_text_ids: true, ..Place::default() })
    }

    /// Parses a filter that `apply` evaluates, with the syntax of feature level `level`. A number never equals an `_id`.
    ///
    /// # Errors
    /// As [`Filter::parse`].
    pub fn parse_replicated(text: &[u8], level: u64) -> Result<Filter> {
        Filter::parse_beside(text, &Place { rejects_dates: level < feature::DATES, ..Place::default() })
    }

    /// The same for one that stands beside others, such as a stage's; its own places begin anew.
    pub(crate) fn parse_beside(text: &[u8], others: &Place) -> Result<Filter> {
        if text.len() > LONGEST && !others.is_bound {
            return Err(Error::bad_request(format!("the filter has {} bytes and {LONGEST} are the most", text.len())));
        }
        let json =
            json::compact(text).map_err(|error| Error::bad_request(format!("the filter is not JSON: {error}")))?;
        let top = Place { text: String::new(), depth: 0, ..others.clone() };
        Parser { conditions: 0 }.filter(&json, &top).map(Filter)
    }
}

/// What is counted over all that is parsed together.
#[derive(Debug, Default)]
pub(crate) struct Together {
    /// Bytes of regular expressions.
    regexes: AtomicUsize,
    /// Expressions with loops: they share what may be gone through for a document.
    pub loops: AtomicUsize,
}

/// Where in a filter something stands: `$or.1.age`.
#[derive(Debug, Default, Clone)]
pub(crate) struct Place {
    pub text: String,
    pub depth: usize,
    /// What all have in common that is parsed together.
    pub together: Arc<Together>,
    /// Whether values were put in, which may be as long as they are.
    pub is_bound: bool,
    /// Whether `_id` is the id of a stored document, and therefore a string.
    pub has_text_ids: bool,
    /// Whether `$date` is an unknown operator, as it is for `apply` below [`feature::DATES`].
    pub rejects_dates: bool,
}

impl Place {
    pub fn of(text: &str) -> Place {
        Place { text: text.to_owned(), ..Place::default() }
    }

    pub fn below(&self, name: &str) -> Place {
        let dot = if self.text.is_empty() { "" } else { "." };
        let text = format!("{}{dot}{name}", self.text);
        Place { text, depth: self.depth + 1, together: Arc::clone(&self.together), ..*self }
    }

    /// The same place for what is parsed later, by itself, with values put in.
    pub fn anew(&self) -> Place {
        Place { text: self.text.clone(), together: Arc::default(), is_bound: true, ..*self }
    }

    pub fn error(&self, message: impl Into<String>) -> Error {
        Error::bad_request(message).with("at", self.text.clone())
    }

    /// ` at total`, or nothing at the top.
    pub fn said(&self) -> String {
        if self.text.is_empty() { String::new() } else { format!(" at {}", self.text) }
    }
}

struct Parser {
    conditions: usize,
}

impl Parser {
    fn count(&mut self, at: &Place) -> Result<()> {
        self.conditions += 1;
        if self.conditions > MOST {
            return Err(at.error(format!("the filter has more than {MOST} conditions")));
        }
        Self::check_depth(at)
    }

    fn check_depth(at: &Place) -> Result<()> {
        if at.depth > 2 * DEEPEST {
            return Err(at.error(format!("the filter nests deeper than {DEEPEST} levels")));
        }
        Ok(())
    }

    fn filter(&mut self, json: &[u8], at: &Place) -> Result<Test> {
        Self::check_depth(at)?;
        if value::kind(json) != Kind::Object {
            return Err(at.error(format!("a filter is a JSON object, not {}{}", quoted(json), at.said())));
        }
        let mut tests = Vec::new();
        for (name, operand) in value::members(json) {
            let here = at.below(&name);
            tests.push(match &*name {
                "$and" => Test::All(self.filters(operand, &here)?),
                "$or" => Test::Any(self.filters(operand, &here)?),
                "$nor" => Test::Not(Box::new(Test::Any(self.filters(operand, &here)?))),
                "$expr" => {
                    self.count(&here)?;
                    let expression = Expression::parse(operand, &here)?;
                    Test::Expression(Box::new(expression))
                }
                name if OF_VALUES.contains(&name) => {
                    return Err(here.error(format!("{name} stands below a path: {{\"path\":{{\"{name}\":…}}}}")));
                }
                name if name.starts_with('$') => return Err(unknown(name, at, &here, &OF_FILTERS)),
                name => {
                    let path = Path::parse(name).map_err(|error| here.error(error.message()))?;
                    let condition = self.condition(operand, &here)?;
                    let condition = if at.has_text_ids && path.is_id() { on_id(condition, &here)? } else { condition };
                    Test::At(path, condition)
                }
            });
        }
        Ok(if tests.len() == 1 { tests.remove(0) } else { Test::All(tests) })
    }

    fn filters(&mut self, json: &[u8], at: &Place) -> Result<Vec<Test>> {
        let filters = list(json, at, "filters")?;
        if filters.is_empty() {
            return Err(at.error(format!("{} has no filter in its list: give it one at least", at.text)));
        }
        filters.iter().enumerate().map(|(n, filter)| self.filter(filter, &at.below(&n.to_string()))).collect()
    }

    /// What stands under a path: a value, or operators.
    fn condition(&mut self, json: &[u8], at: &Place) -> Result<Condition> {
        if is_operators(json) && !is_date(json, at) {
            return self.operators(json, at);
        }
        self.count(at)?;
        equal(json, at)
    }

    fn operators(&mut self, json: &[u8], at: &Place) -> Result<Condition> {
        let mut conditions = Vec::new();
        for (name, operand) in value::members(json) {
            let here = at.below(&name);
            if !name.starts_with('$') {
                return Err(here.error(format!(
                    "{} stands beside operators{}: an object has either names or operators",
                    shown(&name),
                    at.said()
                )));
            }
            self.count(&here)?;
            match &*name {
                "$options" if value::member(json, "$regex").is_some() => continue,
                "$regex" => {
                    conditions.push(Condition::Regex(pattern(operand, value::member(json, "$options"), &here)?))
                }
                name => conditions.push(self.operator(name, operand, at, &here)?),
            }
        }
        Ok(if conditions.len() == 1 { conditions.remove(0) } else { Condition::All(conditions) })
    }

    fn operator(&mut self, name: &str, operand: &[u8], at: &Place, here: &Place) -> Result<Condition> {
        let compare = |comparison| compared(comparison, operand, here);
        let not = |condition| Condition::Not(Box::new(condition));
        match name {
            "$eq" => Ok(Condition::Equal(Operand(operand.into()))),
            "$ne" => equal(operand, here).map(not),
            "$gt" => compare(Comparison::Greater),
            "$gte" => compare(Comparison::GreaterOrEqual),
            "$lt" => compare(Comparison::Less),
            "$lte" => compare(Comparison::LessOrEqual),
            "$in" => among(&list(operand, here, "values")?, here),
            "$nin" => among(&list(operand, here, "values")?, here).map(not),
            "$exists" => match operand {
                b"true" => Ok(Condition::Exists(true)),
                b"false" => Ok(Condition::Exists(false)),
                _ => Err(here.error(format!("$exists{} takes true or false, not {}", at.said(), quoted(operand)))),
            },
            "$type" => type_names(operand, here).map(Condition::Type),
            "$options" => Err(here.error(format!("$options{} belongs to a $regex beside it", at.said()))),
            "$size" => {
                let size = (value::kind(operand) == Kind::Number).then(|| Number::of(operand).to_i64()).flatten();
                let size = size.and_then(|size| u64::try_from(size).ok());
                size.map(Condition::Size).ok_or_else(|| {
                    here.error(format!("$size{} takes a whole number from 0 on, not {}", at.said(), quoted(operand)))
                })
            }
            "$all" => {
                let values = list(operand, here, "values")?;
                if values.is_empty() {
                    // As in MongoDB: nothing has all of nothing.
                    return Ok(Condition::In(Vec::new()));
                }
                Ok(Condition::All(values.iter().map(|value| equal(value, here)).collect::<Result<_>>()?))
            }
            "$mod" => {
                let whole =
                    |value: &&[u8]| (value::kind(value) == Kind::Number).then(|| Number::of(value).to_i64()).flatten();
                let numbers: Vec<_> = value::elements(operand).collect::<Vec<_>>().iter().map(whole).collect();
                match numbers[..] {
                    [Some(divisor), Some(remainder)] if divisor != 0 => Ok(Condition::Remainder { divisor, remainder }),
                    _ => Err(here.error(format!(
                        "$mod{} takes [divisor, remainder], two whole numbers, the first not 0; not {}",
                        at.said(),
                        quoted(operand)
                    ))),
                }
            }
            "$not" if is_operators(operand) => Ok(not(self.operators(operand, here)?)),
            "$not" => {
                Err(here.error(format!("$not{} takes an object of operators, not {}", at.said(), quoted(operand))))
            }
            "$elemMatch" if value::kind(operand) != Kind::Object => {
                Err(here.error(format!("$elemMatch{} takes an object, not {}", at.said(), quoted(operand))))
            }
            "$elemMatch" => Ok(Condition::Element(Box::new(self.element(operand, here)?))),
            name if OF_FILTERS.contains(&name) => {
                Err(here.error(format!("{name} stands in the place of a path, not below {}", at.text)))
            }
            name => Err(unknown(name, at, here, &OF_VALUES)),
        }
    }
}

impl Parser {
    fn element(&mut self, json: &[u8], at: &Place) -> Result<ElementTest> {
        let of_filters = value::members(json).next().is_some_and(|(name, _)| OF_FILTERS.contains(&&*name));
        Ok(if is_operators(json) && !of_filters {
            ElementTest::Value(self.condition(json, at)?)
        } else {
            ElementTest::Object(self.filter(json, &Place { has_text_ids: false, ..at.clone() })?)
        })
    }
}

impl ElementTest {
    /// Parses what `$elemMatch` takes: a checked, compact object.
    pub fn parse(json: &[u8], at: &Place) -> Result<ElementTest> {
        Parser { conditions: 0 }.element(json, at)
    }
}

/// Whether an object's first member is an operator.
fn is_operators(json: &[u8]) -> bool {
    value::members(json).next().is_some_and(|(name, _)| name.starts_with('$'))
}

pub(crate) fn unknown(name: &str, at: &Place, here: &Place, known: &[&'static str]) -> Error {
    let near = nearest(name, known.iter().copied());
    let near =
        near.map_or_else(|| format!("; there are {}", known.join(" ")), |near| format!("; did you mean {near}?"));
    here.error(format!("unknown operator {}{}{near}", cut(name), at.said()))
}

/// A value that is to be compared with. Names that start with `$` are data below `$eq` only: elsewhere they are meant as
/// operators, and would be ignored.
fn literal(json: &[u8], at: &Place) -> Result<Operand> {
    if let Some(name) = dollar(json) {
        return Err(at.error(format!(
            "{} stands inside a value{}, where it would be data: name the whole path before it, or write {{\"$eq\":…}}",
            cut(&name),
            at.said()
        )));
    }
    Ok(Operand(json.into()))
}

/// A name in a value that starts with `$`.
fn dollar(json: &[u8]) -> Option<String> {
    match value::kind(json) {
        Kind::Object => value::members(json)
            .find_map(|(name, value)| if name.starts_with('$') { Some(name.into_owned()) } else { dollar(value) }),
        Kind::Array => value::elements(json).find_map(dollar),
        _ => None,
    }
}

fn is_date(json: &[u8], at: &Place) -> bool {
    !at.rejects_dates && date_literal::operand(json).is_some()
}

fn has_date(json: &[u8], at: &Place) -> bool {
    !at.rejects_dates && date_literal::occurs_in(json)
}

/// An operand with its date literals replaced by canonical strings.
fn dated_literal(json: &[u8], at: &Place) -> Result<Operand> {
    literal(&date_literal::stored(json).map_err(|message| at.error(message))?, at)
}

fn equal(json: &[u8], at: &Place) -> Result<Condition> {
    if has_date(json, at) { among(&[json], at) } else { literal(json, at).map(Condition::Equal) }
}

fn compared(comparison: Comparison, json: &[u8], at: &Place) -> Result<Condition> {
    if !has_date(json, at) {
        return Ok(Condition::Compare(comparison, literal(json, at)?));
    }
    let Some(operand) = date_literal::operand(json) else {
        return Ok(Condition::Compare(comparison, dated_literal(json, at)?));
    };
    let moment = date_literal::parse(operand).map_err(|message| at.error(message))?;
    Ok(Condition::Date(DateCondition::Compare(comparison, moment)))
}

fn among(values: &[&[u8]], at: &Place) -> Result<Condition> {
    let (mut plain, mut dated) = (Vec::new(), Vec::new());
    for value in values {
        if has_date(value, at) {
            dated.push(Operand(date_literal::canonical(&dated_literal(value, at)?.0).into()));
        } else {
            plain.push(literal(value, at)?);
        }
    }
    if dated.is_empty() {
        return Ok(Condition::In(sorted(plain)));
    }
    let written = values.iter().map(|value| Operand((*value).into())).collect();
    Ok(Condition::Date(DateCondition::In(DateOperands { written, plain: sorted(plain), dated: sorted(dated) })))
}

/// Adapts a condition on the `_id` of a stored document, which is a string: a number stands for its text.
fn on_id(condition: Condition, at: &Place) -> Result<Condition> {
    let id = |operand: &Operand| Operand(numeric_id::of(&operand.0).into());
    Ok(match condition {
        Condition::Equal(operand) => Condition::Equal(id(&operand)),
        Condition::In(operands) => Condition::In(sorted(operands.iter().map(id).collect())),
        Condition::Compare(_, operand) if operand.kind() == Kind::Number => {
            return Err(at.error(numeric_id::range_message(&operand.0)));
        }
        Condition::Remainder { .. } => {
            return Err(at.error("_id is a string, so $mod never matches it: convert it with $toInt in $expr"));
        }
        Condition::All(conditions) => {
            Condition::All(conditions.into_iter().map(|condition| on_id(condition, at)).collect::<Result<_>>()?)
        }
        Condition::Not(condition) => Condition::Not(Box::new(on_id(*condition, at)?)),
        other => other,
    })
}

fn list<'a>(json: &'a [u8], at: &Place, of: &str) -> Result<Vec<&'a [u8]>> {
    if value::kind(json) != Kind::Array {
        return Err(at.error(format!("{} takes a list of {of}, not {}", at.text, quoted(json))));
    }
    let values: Vec<&[u8]> = value::elements(json).collect();
    if values.len() > MOST {
        return Err(at.error(format!("{} has {} {of} and {MOST} are the most", at.text, values.len())));
    }
    Ok(values)
}

fn type_names(json: &[u8], at: &Place) -> Result<Vec<TypeName>> {
    let named = |json: &[u8]| {
        let name = value::text(json);
        let found = TypeName::ALL.iter().find(|(known, _)| value::kind(json) == Kind::String && *known == name);
        found.map(|(_, name)| *name).ok_or_else(|| {
            let all: Vec<&str> = TypeName::ALL.iter().map(|(name, _)| *name).collect();
            at.error(format!("{} takes one of {}, or a list of them, not {}", at.text, all.join(", "), quoted(json)))
        })
    };
    if value::kind(json) == Kind::Array {
        list(json, at, "types")?.into_iter().map(named).collect()
    } else {
        Ok(vec![named(json)?])
    }
}

fn pattern(json: &[u8], options: Option<&[u8]>, at: &Place) -> Result<Pattern> {
    if value::kind(json) != Kind::String || options.is_some_and(|options| value::kind(options) != Kind::String) {
        return Err(at.error(format!("{} takes a string, and $options beside it too", at.text)));
    }
    let options = options.map(value::text).unwrap_or_default();
    regex(&value::text(json), &options, at)
}

/// Compiles a regular expression within bounds.
pub(crate) fn regex(text: &str, options: &str, at: &Place) -> Result<Pattern> {
    if text.len() > LONGEST_REGEX {
        let message = format!("the regular expression has {} bytes and {LONGEST_REGEX} are the most", text.len());
        return Err(at.error(message));
    }
    if let Some(other) = options.chars().find(|option| !"imsx".contains(*option)) {
        return Err(at.error(format!("the option {other:?} is none of i, m, s, x")));
    }
    let has = |option| options.contains(option);
    let mut builder = RegexBuilder::new(text);
    builder.case_insensitive(has('i')).multi_line(has('m')).dot_matches_new_line(has('s')).ignore_whitespace(has('x'));
    builder.nest_limit(64);
    let mut failed = None;
    let built = REGEX_BYTES.into_iter().find_map(|bytes| {
        match builder.size_limit(bytes).dfa_size_limit((16 * bytes).min(1 << 20)).build() {
            Ok(regex) => Some((regex, bytes)),
            Err(error) => {
                failed = Some(error);
                None
            }
        }
    });
    let Some((regex, bytes)) = built else {
        let reason = failed.map(|error| error.to_string()).unwrap_or_default();
        let reason = reason.lines().last().unwrap_or_default().trim_start_matches("error: ").to_owned();
        return Err(at.error(format!("{} is no regular expression that is taken: {reason}", shown(text))));
    };
    if at.together.regexes.fetch_add(bytes, Ordering::Relaxed) + bytes > ALL_REGEXES {
        let message = format!("the regular expressions take more than {} MiB together", ALL_REGEXES >> 20);
        return Err(at.error(format!("{message}: use fewer, or simpler ones")));
    }
    Ok(Pattern { text: text.into(), options: options.into(), regex, bytes })
}

/// A value for a message.
pub(crate) fn quoted(json: &[u8]) -> String {
    cut(&String::from_utf8_lossy(json))
}

/// A text for a message, short enough.
fn cut(text: &str) -> String {
    const LONGEST: usize = 64;
    if text.chars().count() <= LONGEST {
        text.to_owned()
    } else {
        format!("{}…", text.chars().take(LONGEST).collect::<String>())
    }
}
