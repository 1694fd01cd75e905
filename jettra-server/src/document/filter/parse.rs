//! Parses filters. Every error has the position of the offending part.

use std::sync::atomic::Ordering;

use super::bits::BitTest;
use super::evaluate::truncated;
use super::search::SearchForm;
use super::{Comparison, Condition, DateCondition, DateOperands, ElementTest, Filter, Operand, Test, TypeName, sorted};
use crate::document::date::literal;
use crate::document::expression::Expression;
use crate::document::extended::BsonType;
use crate::document::geo::near::Near;
use crate::document::geo::region::Region;
use crate::document::names::quote_for_model;
use crate::document::number::Number;
use crate::document::number::numeric::Numeric;
use crate::document::parsing::context::{ParseContext, cut, quoted, unknown};
use crate::document::parsing::limits::OPERATOR_PARTS;
use crate::document::parsing::numeric_id;
use crate::document::parsing::table::{self, Entry, entry};
use crate::document::path::Path;
use crate::document::pattern::{literal_parts, regex};
use crate::document::text::TextQuery;
use crate::document::validation::json_schema::JsonSchema;
use crate::document::value::private_keys;
use crate::document::value::{Kind, Value};
use crate::document::{ValueModel, json};
use crate::error::{Error, Result};
use crate::feature;

/// The maximum nesting depth of filters and conditions.
const MAX_DEPTH: usize = 32;
/// It is not in [`LOGICAL`], whose names appear in errors that `apply` stores.
const SCHEMA: &str = "$jsonSchema";

/// An operator that takes the place of a path.
type LogicalOperator = Entry<fn(&mut Parser, Value<'_>, &ParseContext) -> Result<Test>>;
/// An operator below a path.
type FieldOperator = Entry<fn(&mut Parser, Use<'_>) -> Result<Condition>>;

/// One use of a [`FieldOperator`].
#[derive(Clone, Copy)]
struct Use<'a> {
    operand: Value<'a>,
    /// The object that contains the operator.
    object: Value<'a>,
    /// The position of that object.
    at: &'a ParseContext,
    /// The position of the operator.
    here: &'a ParseContext,
}

static LOGICAL: &[LogicalOperator] = &[
    entry("$and", "`[filter, …]`: all of the filters match", |parser, json, at| {
        parser.filters(json, at).map(Test::All)
    }),
    entry("$or", "`[filter, …]`: at least one matches", |parser, json, at| parser.filters(json, at).map(Test::Any)),
    entry("$nor", "`[filter, …]`: none matches", |parser, json, at| {
        Ok(Test::Not(Box::new(Test::Any(parser.filters(json, at)?))))
    }),
    entry("$expr", "The [expression](#expressions) is true. Not allowed in a partial index", Parser::expression),
];

static FIELD: &[FieldOperator] = &[
    entry("$eq", "Equal to the value, which is data even if it contains `$` names", |_, op| {
        Ok(Condition::Equal(Operand::new(op.operand)))
    }),
    entry("$ne", "Not equal to the value", |_, op| equal(without_regex(op.operand, op.here)?, op.here).map(not)),
    entry("$gt", "Greater than the value, and of the same type", |_, op| compared(Comparison::Greater, op)),
    entry("$gte", "Greater or equal", |_, op| compared(Comparison::GreaterOrEqual, op)),
    entry("$lt", "Less", |_, op| compared(Comparison::Less, op)),
    entry("$lte", "Less or equal", |_, op| compared(Comparison::LessOrEqual, op)),
    entry("$in", "`[value or /regex/, …]`: matches one of them", |_, op| any_of(op)),
    entry("$nin", "`[value or /regex/, …]`: matches none of them", |_, op| any_of(op).map(not)),
    entry("$exists", "`true` or `1`: the field exists; `false` or `0`: it is missing", |_, op| exists(op)),
    entry(
        "$type",
        "`null`, `bool`, `number`, `int`, `string`, `object` or `array`, or a list of these. In a `bson` database, the names and numbers of BSON's types",
        |_, op| type_names(op.operand, op.here).map(Condition::Type),
    ),
    entry("$regex", "A string matches the pattern, given as a string or as `/regex/`", |_, op| {
        pattern(op.operand, op.object.member("$options"), op.here)
    }),
    entry("$options", "The flags of the adjacent `$regex`: `i`, `m`, `s`, `x`", |_, op| {
        Err(op.here.error(format!("$options{} requires a $regex in the same object", op.at.message_suffix())))
    }),
    entry(
        "$all",
        "`[value or /regex/, …]`: the array contains all of them. `[{$elemMatch}, …]`: it satisfies each",
        all_of,
    ),
    entry("$size", "The array has this many elements", |_, op| size(op)),
    entry("$elemMatch", "One element satisfies all of the conditions", |parser, op| match op.operand.kind() {
        Kind::Object => Ok(Condition::Element(Box::new(parser.element(op.operand, op.here)?))),
        _ => Err(op.invalid("$elemMatch", "an object")),
    }),
    entry("$mod", "`[divisor, remainder]`: a whole number has this remainder", |_, op| remainder(op)),
    entry(
        "$bitsAllSet",
        "A mask or `[position, …]`: an integer or binary data has all of these bits set",
        |_, op| bits("$bitsAllSet", op),
    ),
    entry("$bitsAnySet", "At least one of the bits is set", |_, op| bits("$bitsAnySet", op)),
    entry("$bitsAllClear", "All of the bits are clear", |_, op| bits("$bitsAllClear", op)),
    entry("$bitsAnyClear", "At least one of the bits is clear", |_, op| bits("$bitsAnyClear", op)),
    entry("$not", "The operators or the `/regex/` do not match", |parser, op| match is_operators(op.operand) {
        true => parser.operators(op.operand, op.here).map(not),
        false if op.operand.kind() == Kind::Regex => pattern(op.operand, None, op.here).map(not),
        false => Err(op.invalid("$not", "an object of operators")),
    }),
];

/// Operators that only queries have. `apply` stores errors that list the operators of the tables above.
static QUERY_LOGICAL: &[LogicalOperator] = &[
    entry(
        "$text",
        "`{$search, $language?, $caseSensitive?, $diacriticSensitive?}`: a [text search](../guide/search.md#text-search)",
        |parser, json, at| {
            parser.count(at)?;
            Ok(SearchForm::Text(TextQuery::parse(json).map_err(|error| error.with_location(&*at.text))?)
                .into_test("$text", json))
        },
    ),
    entry("$sampleRate", "Matches a document with this probability, from 0 to 1", sample_rate),
];

/// Validators and partial indexes also have these.
static REGIONS: &[FieldOperator] = &[
    entry("$geoWithin", "A point or shape lies in a [region](../guide/search.md#regions)", |_, op| {
        within("$geoWithin", op)
    }),
    entry("$within", "The same as `$geoWithin`", |_, op| within("$geoWithin", op)),
    entry("$geoIntersects", "`{$geometry}`: a point or shape intersects a GeoJSON geometry", |_, op| {
        within("$geoIntersects", op)
    }),
];

static QUERY_FIELD: &[FieldOperator] = &[
    entry("$near", "The [nearest points](../guide/search.md#nearest-points) first", |_, op| {
        Err(nested_search(op.here))
    }),
    entry("$nearSphere", "The same, always on the sphere", |_, op| Err(nested_search(op.here))),
];

fn query_operator<T>(operators: &'static [Entry<T>], name: &str, at: &ParseContext) -> Option<&'static Entry<T>> {
    table::find(operators, name).filter(|_| at.limits.has_searches)
}

fn field_operator(name: &str, at: &ParseContext) -> Option<&'static FieldOperator> {
    table::find(FIELD, name)
        .or_else(|| table::find(REGIONS, name).filter(|_| at.limits.has_searches || at.has_metered_regions))
        .or_else(|| query_operator(QUERY_FIELD, name, at))
}

fn within(operator: &'static str, op: Use<'_>) -> Result<Condition> {
    // A vertex counts as at most six values, however many digits it has.
    let separators = op.operand.iter().filter(|byte| **byte == b',').count();
    op.here.count_parts(op.operand.len().min(3 * separators))?;

    let parse = if op.at.has_metered_regions { Region::parse_metered } else { Region::parse };
    let region = parse(operator, op.operand).map_err(|error| op.here.error(error.message()))?;
    op.at.together.regions.fetch_add(region.memory(), Ordering::Relaxed);
    Ok(Condition::Within(region.into()))
}

fn sample_rate(parser: &mut Parser, json: Value<'_>, at: &ParseContext) -> Result<Test> {
    if json.kind() != Kind::Number || !(0.0..=1.0).contains(&Numeric::of(json)?.to_f64()) {
        return Err(at.error(format!("$sampleRate takes a number from 0 to 1, not {}", quoted(json))));
    }
    parser.expression(at.model.value(&[br#"{"$lt":[{"$rand":{}},"#, json.bytes(), b"]}"].concat()), at)
}

fn nested_search(at: &ParseContext) -> Error {
    at.error("$text and $near are not allowed in $not or $elemMatch")
}

/// The rows of the reference page.
#[cfg(test)]
pub(crate) fn reference() -> Vec<[String; 2]> {
    let schema = entry(SCHEMA, "The document satisfies a [schema](../guide/collections.md#schemas)", ()).row();
    FIELD
        .iter()
        .chain(REGIONS)
        .chain(QUERY_FIELD)
        .map(Entry::row)
        .chain(LOGICAL.iter().chain(QUERY_LOGICAL).map(Entry::row))
        .chain([schema])
        .collect()
}

impl Use<'_> {
    fn invalid(self, name: &str, wanted: &str) -> Error {
        self.here.error(format!("{name}{} takes {wanted}, not {}", self.at.message_suffix(), quoted(self.operand)))
    }
}

impl Filter {
    /// Parses the filter of a query over stored documents.
    ///
    /// # Errors
    /// `bad_request` with the position of the invalid part in the detail `at`.
    pub fn parse(text: &[u8], model: ValueModel) -> Result<Filter> {
        private_keys::check(text)?;
        Filter::parse_in_context(text, &ParseContext::query(model))
    }

    /// Parses a filter that `apply` evaluates, with the syntax of feature level `level`. A number never equals an `_id`.
    pub fn parse_replicated(text: &[u8], level: u64, model: ValueModel) -> Result<Filter> {
        Filter::parse_in_context(text, &ParseContext { is_replicated: true, ..ParseContext::at_level(model, level) })
    }

    /// Parses the filter of a partial index. The command that creates the index requires the level of its syntax.
    pub(crate) fn parse_partial(text: &[u8], model: ValueModel) -> Result<Filter> {
        let at = ParseContext {
            is_replicated: true,
            has_metered_regions: true,
            ..ParseContext::at_level(model, feature::LEVEL)
        };
        Filter::parse_in_context(text, &at)
    }

    /// Parses a filter that stands beside others, such as a stage's; its own places begin anew.
    pub(crate) fn parse_in_context(text: &[u8], others: &ParseContext) -> Result<Filter> {
        let longest = others.limits.filter_bytes;
        if text.len() > longest && !others.is_bound {
            return Err(Error::bad_request(format!("the filter has {} bytes; the limit is {longest}", text.len())));
        }
        let json = json::compact(text, others.model)
            .map_err(|error| Error::bad_request(format!("the filter is not JSON: {error}")))?;
        let top = ParseContext { text: String::new(), depth: 0, ..others.clone() };
        let test = Parser { conditions: 0 }.filter(others.model.value(&json), &top)?;
        test.check_search().map(|()| Filter::new(test, others.model))
    }
}

struct Parser {
    conditions: usize,
}

impl Parser {
    fn count(&mut self, at: &ParseContext) -> Result<()> {
        self.conditions += 1;
        at.count_parts(OPERATOR_PARTS)?;
        if self.conditions > at.limits.conditions {
            return Err(at.error(format!("the filter has more than {} conditions", at.limits.conditions)));
        }
        Self::check_depth(at)
    }

    fn check_depth(at: &ParseContext) -> Result<()> {
        if at.depth > 2 * MAX_DEPTH {
            return Err(at.error(format!("the filter nests deeper than {MAX_DEPTH} levels")));
        }
        Ok(())
    }

    fn filter(&mut self, json: Value<'_>, at: &ParseContext) -> Result<Test> {
        Self::check_depth(at)?;
        if json.kind() != Kind::Object {
            return Err(at.error(format!("a filter is a JSON object, not {}{}", quoted(json), at.message_suffix())));
        }
        let mut tests = Vec::new();
        for (name, operand) in json.members() {
            let here = at.below(&name);
            if name == "$comment" && !at.is_replicated {
                continue;
            }
            if name == SCHEMA && !at.is_replicated {
                self.count(&here)?;
                tests.push(Test::Schema(JsonSchema::parse(operand, &here)?.into()));
                continue;
            }
            if let Some(operator) = table::find(LOGICAL, &name).or_else(|| query_operator(QUERY_LOGICAL, &name, at)) {
                tests.push((operator.value)(self, operand, &here)?);
                continue;
            }
            tests.push(match &*name {
                name if table::find(FIELD, name).is_some() => {
                    return Err(here.error(format!("{name} must be below a path: {{\"path\":{{\"{name}\":…}}}}")));
                }
                name if name.starts_with('$') && !is_dbref_path(name, at) => {
                    return Err(unknown(name, at, &here, &table::names(LOGICAL)));
                }
                name => {
                    let path = Path::parse_with(name, at.model, !at.is_replicated)
                        .map_err(|error| here.error(error.message()))?;
                    if at.limits.has_searches
                        && let Some(near) = Near::parse(operand).map_err(|error| here.error(error.message()))?
                    {
                        self.count(&here)?;
                        tests.push(SearchForm::Near(near.at(path)).into_test(name, operand));
                        continue;
                    }
                    let condition = self.condition(operand, &here)?;
                    let condition = if at.has_text_ids && path.is_id() { on_id(condition, &here)? } else { condition };
                    Test::At(path, condition)
                }
            });
        }
        Ok(if tests.len() == 1 { tests.remove(0) } else { Test::All(tests) })
    }

    fn filters(&mut self, json: Value<'_>, at: &ParseContext) -> Result<Vec<Test>> {
        let filters = list(json, at, "filters")?;
        if filters.is_empty() {
            return Err(at.error(format!("{} requires at least one filter", at.text)));
        }
        filters.iter().enumerate().map(|(n, filter)| self.filter(*filter, &at.below(&n.to_string()))).collect()
    }

    /// Parses the condition on a path, which is a value or an object of operators.
    fn condition(&mut self, json: Value<'_>, at: &ParseContext) -> Result<Condition> {
        if is_operators(json) && !is_date(json, at) {
            return self.operators(json, at);
        }
        self.count(at)?;
        if json.kind() == Kind::Regex { pattern(json, None, at) } else { equal(json, at) }
    }

    fn operators(&mut self, json: Value<'_>, at: &ParseContext) -> Result<Condition> {
        let mut conditions = Vec::new();
        for (name, operand) in json.members() {
            let here = at.below(&name);
            if !name.starts_with('$') {
                return Err(here.error(format!(
                    "{} cannot be combined with operators{}: an object has either names or operators",
                    quote_for_model(&name, at.model),
                    at.message_suffix()
                )));
            }
            self.count(&here)?;
            if name == "$options" && json.member("$regex").is_some() {
                continue;
            }
            let Some(operator) = field_operator(&name, at) else {
                return Err(match table::find(LOGICAL, &name) {
                    Some(_) => here.error(format!("{name} takes the place of a path and cannot be below {}", at.text)),
                    None => unknown(&name, at, &here, &table::names(FIELD)),
                });
            };
            conditions.push((operator.value)(self, Use { operand, object: json, at, here: &here })?);
        }
        Ok(if conditions.len() == 1 { conditions.remove(0) } else { Condition::All(conditions) })
    }

    fn expression(&mut self, json: Value<'_>, at: &ParseContext) -> Result<Test> {
        if at.is_replicated {
            return Err(at.error("the filter of an index cannot contain $expr"));
        }
        self.count(at)?;
        Ok(Test::Expression(Expression::parse(json, at)?.into()))
    }

    fn element(&mut self, json: Value<'_>, at: &ParseContext) -> Result<ElementTest> {
        let of_filters = json.members().next().is_some_and(|(name, _)| {
            table::find(LOGICAL, &name).is_some() || is_dbref_path(&name, at) || (name == SCHEMA && !at.is_replicated)
        });
        Ok(if (is_operators(json) && !of_filters) || json.kind() == Kind::Regex {
            ElementTest::Value(self.condition(json, at)?)
        } else {
            let test = self.filter(json, &ParseContext { has_text_ids: false, ..at.clone() })?;
            if test.search().is_some() {
                return Err(nested_search(at));
            }
            ElementTest::Object(test)
        })
    }
}

impl ElementTest {
    /// Parses the operand of `$elemMatch`, which is a checked, compact object.
    pub fn parse(json: Value<'_>, at: &ParseContext) -> Result<ElementTest> {
        Parser { conditions: 0 }.element(json, at)
    }
}

/// Whether a name is a field of a DBRef. The grammar of replicated filters has no path that begins with one.
fn is_dbref_path(name: &str, at: &ParseContext) -> bool {
    crate::document::extended::is_dbref_field(name) && at.model.is_bson() && !at.is_replicated
}

/// Whether an object consists of operators, judging by its first member.
fn is_operators(json: Value<'_>) -> bool {
    json.members().next().is_some_and(|(name, _)| name.starts_with('$') && !(name == "$ref" && json.model().is_bson()))
}

/// Parses a literal operand. A name that starts with `$` is accepted as data only below `$eq`. Elsewhere the user probably
/// meant an operator, which would silently have no effect. A `bson` database rejects only a leading operator.
fn literal(json: Value<'_>, at: &ParseContext) -> Result<Operand> {
    if let Some(name) = dollar(json).filter(|_| at.model.is_json() || is_operators(json)) {
        return Err(at.error(format!(
            "{} is inside a value{}, where it would be data: use a dotted path before it, or write {{\"$eq\":…}}",
            cut(&name),
            at.message_suffix()
        )));
    }
    Ok(Operand::new(json))
}

/// The first field name that starts with `$`, at any depth.
fn dollar(json: Value<'_>) -> Option<String> {
    match json.kind() {
        Kind::Object => json
            .members()
            .find_map(|(name, value)| if name.starts_with('$') { Some(name.into_owned()) } else { dollar(value) }),
        Kind::Array => json.elements().find_map(dollar),
        _ => None,
    }
}

fn is_date(json: Value<'_>, at: &ParseContext) -> bool {
    !at.is_legacy() && literal::operand(json).is_some()
}

fn has_date(json: Value<'_>, at: &ParseContext) -> bool {
    !at.is_legacy() && literal::occurs_in(json)
}

/// An operand with its date literals replaced by canonical strings.
fn dated_literal(json: Value<'_>, at: &ParseContext) -> Result<Operand> {
    literal(at.model.value(&literal::stored(json).map_err(|message| at.error(message))?), at)
}

fn equal(json: Value<'_>, at: &ParseContext) -> Result<Condition> {
    if has_date(json, at) { among(&[json], at) } else { literal(json, at).map(Condition::Equal) }
}

fn without_regex<'a>(json: Value<'a>, at: &ParseContext) -> Result<Value<'a>> {
    if at.model.is_bson() && json.kind() == Kind::Regex {
        return Err(
            at.error(format!("a regular expression cannot be compared{}: use $regex or $not", at.message_suffix()))
        );
    }
    Ok(json)
}

fn compared(comparison: Comparison, Use { operand, here: at, .. }: Use<'_>) -> Result<Condition> {
    let json = without_regex(operand, at)?;
    if !has_date(json, at) {
        return Ok(Condition::Compare(comparison, literal(json, at)?));
    }
    let Some(operand) = literal::operand(json) else {
        return Ok(Condition::Compare(comparison, dated_literal(json, at)?));
    };
    let moment = literal::parse(operand).map_err(|message| at.error(message))?;
    Ok(Condition::Date(DateCondition::Compare(comparison, moment)))
}

fn among(values: &[Value<'_>], at: &ParseContext) -> Result<Condition> {
    let (mut plain, mut dated) = (Vec::new(), Vec::new());
    for value in values {
        if has_date(*value, at) {
            dated.push(Operand::new(at.model.value(&literal::canonical(dated_literal(*value, at)?.value()))));
        } else {
            plain.push(literal(*value, at)?);
        }
    }
    if dated.is_empty() {
        return Ok(Condition::In(sorted(plain).into()));
    }
    let written = values.iter().map(|value| Operand::new(*value)).collect();
    Ok(Condition::Date(DateCondition::In(DateOperands { written, plain: sorted(plain), dated: sorted(dated) })))
}

/// Adapts a condition on the `_id` of a stored document, which is a string: a number stands for its text.
fn on_id(condition: Condition, at: &ParseContext) -> Result<Condition> {
    let id = |operand: &Operand| Operand::new(at.model.value(&numeric_id::of(operand.value())));
    Ok(match condition {
        Condition::Equal(operand) => Condition::Equal(id(&operand)),
        Condition::In(operands) => Condition::In(sorted(operands.iter().map(id).collect()).into()),
        Condition::Compare(_, operand) if operand.kind() == Kind::Number => {
            return Err(at.error(numeric_id::range_message(operand.bytes())));
        }
        Condition::Remainder { .. } => {
            return Err(at.error("_id is a string, so $mod never matches it: convert it with $toInt in $expr"));
        }
        Condition::All(conditions) => {
            Condition::All(conditions.into_iter().map(|condition| on_id(condition, at)).collect::<Result<_>>()?)
        }
        Condition::Any(conditions) => {
            Condition::Any(conditions.into_iter().map(|condition| on_id(condition, at)).collect::<Result<_>>()?)
        }
        Condition::Not(condition) => Condition::Not(Box::new(on_id(*condition, at)?)),
        other => other,
    })
}

fn list<'a>(json: Value<'a>, at: &ParseContext, of: &str) -> Result<Vec<Value<'a>>> {
    if json.kind() != Kind::Array {
        return Err(at.error(format!("{} takes a list of {of}, not {}", at.text, quoted(json))));
    }
    let limit = at.limits.list_values;
    let values: Vec<Value<'_>> = json.elements().take(limit + 1).collect();
    if values.len() > limit {
        return Err(at.error(format!("{} has {} {of}; the limit is {limit}", at.text, json.elements().count())));
    }
    at.count_parts(values.len()).map(|()| values)
}

fn type_names(json: Value<'_>, at: &ParseContext) -> Result<Vec<TypeName>> {
    let named = |json: Value<'_>| {
        let name = json.text();
        if at.model.is_bson() && name != "number" {
            let unknown =
                || at.error(format!("{} takes the name or number of a BSON type, not {}", at.text, quoted(json)));
            return BsonType::named(json).map(TypeName::Bson).ok_or_else(unknown);
        }
        let found = TypeName::ALL.iter().find(|(known, _)| json.kind() == Kind::String && *known == name);
        found.map(|(_, name)| *name).ok_or_else(|| {
            let all: Vec<&str> = TypeName::ALL.iter().map(|(name, _)| *name).collect();
            at.error(format!("{} takes one of {}, or a list of them, not {}", at.text, all.join(", "), quoted(json)))
        })
    };
    if json.kind() == Kind::Array {
        list(json, at, "types")?.into_iter().map(named).collect()
    } else {
        Ok(vec![named(json)?])
    }
}

fn pattern(json: Value<'_>, options: Option<Value<'_>>, at: &ParseContext) -> Result<Condition> {
    let (json, options) = match literal_parts(json).filter(|_| !at.is_legacy()) {
        Some((_, Some(_))) if options.is_some() => {
            return Err(at.error("the regular expression has flags and $options: use only one of them"));
        }
        Some((text, flags)) => (text, flags.or(options)),
        None => (json, options),
    };
    if json.kind() != Kind::String || options.is_some_and(|options| options.kind() != Kind::String) {
        return Err(at.error(format!("{} takes a string, and so does $options", at.text)));
    }
    let options = options.map(Value::text).unwrap_or_default();
    regex(&json.text(), &options, at).map(Condition::Regex)
}

fn is_pattern(json: Value<'_>, at: &ParseContext) -> bool {
    !at.is_legacy() && literal_parts(json).is_some()
}

fn not(condition: Condition) -> Condition {
    Condition::Not(Box::new(condition))
}

fn any_of(Use { operand, here, .. }: Use<'_>) -> Result<Condition> {
    let (patterns, values): (Vec<_>, Vec<_>) =
        list(operand, here, "values")?.into_iter().partition(|value| is_pattern(*value, here));
    let values = among(&values, here);
    if patterns.is_empty() {
        return values;
    }
    let patterns = patterns.into_iter().map(|json| pattern(json, None, here));
    std::iter::once(values).chain(patterns).collect::<Result<_>>().map(Condition::Any)
}

fn all_of(parser: &mut Parser, Use { operand, here, .. }: Use<'_>) -> Result<Condition> {
    let values = list(operand, here, "values")?;
    if values.is_empty() {
        // As in MongoDB, an empty list matches nothing.
        return Ok(Condition::In([].into()));
    }
    let is_element_test = |json: &Value<'_>| json.members().map(|(name, _)| name).eq(["$elemMatch"]);
    if !here.is_replicated && values.iter().all(is_element_test) {
        return values.into_iter().map(|json| parser.operators(json, here)).collect::<Result<_>>().map(Condition::All);
    }
    let one = |json| if is_pattern(json, here) { pattern(json, None, here) } else { equal(json, here) };
    values.into_iter().map(one).collect::<Result<_>>().map(Condition::All)
}

fn exists(op: Use<'_>) -> Result<Condition> {
    match op.operand.kind() {
        kind @ (Kind::True | Kind::False) => Ok(Condition::Exists(kind == Kind::True)),
        Kind::Number if !op.at.is_legacy() => Ok(Condition::Exists(!Number::of(op.operand.bytes()).is_zero())),
        kind if op.at.follows_mongodb() => Ok(Condition::Exists(!matches!(kind, Kind::Null | Kind::Undefined))),
        _ => Err(op.invalid("$exists", "true or false")),
    }
}

fn bits(name: &'static str, op: Use<'_>) -> Result<Condition> {
    Ok(Condition::Bits(Box::new(BitTest::parse(name, op.operand, op.here)?)))
}

fn size(op: Use<'_>) -> Result<Condition> {
    let size = op.operand.integer().and_then(|size| u64::try_from(size).ok());
    size.map(Condition::Size).ok_or_else(|| op.invalid("$size", "a non-negative integer"))
}

fn remainder(op: Use<'_>) -> Result<Condition> {
    let integer = |value: Value<'_>| if op.at.model.is_bson() { truncated(value) } else { value.integer() };
    match op.operand.elements().map(integer).collect::<Vec<_>>()[..] {
        [Some(divisor), Some(remainder)] if divisor != 0 => Ok(Condition::Remainder { divisor, remainder }),
        _ => Err(op.invalid("$mod", "[divisor, remainder], two integers with a non-zero divisor")),
    }
}
