//! The SQL expressions that `apply` evaluates from feature level 9 on. Their form, results, error messages and costs are
//! replicated logic: changing one, or adding an operator, needs a new level.
//!
//! In the log, a node is `["value", json]`, `["field", path]` or `[operator, [parameter, …], operand, …]`. A constant is
//! a string of JSON text, so that its bytes are kept.
//!
//! Level 10 adds two nodes for exact arithmetic in a `bson` database: `["exact", node]` around arithmetic or a
//! negation, and `["digits", json]` for a number that is not in the model's normal form.

use serde_json::{Value as Json, json};

use super::{Arithmetic, Constants, Definition, FUNCTIONS, Parameter, Relation, Term, compare, logic, numbers};
use crate::document::ValueModel;
use crate::document::budget::steps::{Shape, StepBudget};
use crate::document::expression::arguments::Scope;
use crate::document::expression::{Evaluated, Expression, Node};
use crate::document::json::compact;
use crate::document::parsing::table;
use crate::document::path::Path;
use crate::error::Result;

/// The deepest nesting of operators.
const MAX_DEPTH: usize = 32;
/// Steps to parse, convert and print one number or date.
const OPERAND_STEPS: u64 = 2_000;
/// Steps for the remainder of two decimals whose exponents are as far apart as possible.
const REMAINDER_STEPS: u64 = 400_000;
/// Steps to scan a computed number or boolean.
const SHORT_SCAN: u64 = 64;

static OPERATORS: [&Definition; 15] = [
    &numbers::ARITHMETIC,
    &numbers::NEGATE,
    &compare::COMPARE,
    &compare::BETWEEN,
    &compare::IN,
    &compare::AS_ID,
    &logic::AND,
    &logic::OR,
    &logic::NOT,
    &logic::IS_NULL,
    &logic::IS_TRUE,
    &logic::IS_FALSE,
    &logic::IS_UNKNOWN,
    &logic::CASE,
    &logic::SWITCH,
];
const FUNCTION_NAMES: [&str; 4] = ["COALESCE", "IFNULL", "NULLIF", "CONCAT"];
const ARITHMETIC: [Arithmetic; 5] =
    [Arithmetic::Add, Arithmetic::Subtract, Arithmetic::Multiply, Arithmetic::Divide, Arithmetic::Remainder];
const RELATIONS: [(&str, Relation); 6] = [
    ("=", Relation::Equal),
    ("<>", Relation::NotEqual),
    ("<", Relation::Less),
    ("<=", Relation::LessOrEqual),
    (">", Relation::Greater),
    (">=", Relation::GreaterOrEqual),
];

impl Expression {
    /// Its form in the log; `None` if `apply` may not evaluate it.
    pub(crate) fn encode(&self) -> Option<Json> {
        encode(&self.node, MAX_DEPTH, self.model)
    }

    /// The inverse of [`Expression::encode`]; `None` for malformed input.
    pub(crate) fn decode(form: &Json, model: ValueModel) -> Option<Expression> {
        Some(decode(form, MAX_DEPTH, model)?.into_expression(model))
    }

    /// Evaluates a result of [`Expression::decode`] inside `apply`.
    pub(crate) fn evaluate_decoded<'a>(&'a self, document: &'a [u8], budget: &StepBudget) -> Result<Evaluated<'a>> {
        let steps = self.steps(Shape::of(document));
        budget.charge(if matches!(self.node, Node::Sql(_)) { self.collation.scale(steps) } else { steps })?;

        let work = self.initial_work();
        self.node.evaluate(Scope::new(self.model.value(document), &self.collation, &work).with_prices_of(budget))
    }

    /// An upper estimate of the steps to evaluate an encodable expression and to copy its result.
    pub(in crate::document) fn steps(&self, document: Shape) -> u64 {
        let cost = Cost::of(&self.node, document);
        cost.evaluation.saturating_add(cost.reading)
    }
}

#[cfg(test)]
pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    OPERATORS.iter().map(|definition| definition.operator.name).chain(FUNCTION_NAMES)
}

fn definition(name: &str) -> Option<&'static Definition> {
    if FUNCTION_NAMES.contains(&name) {
        return table::find(FUNCTIONS, name).map(|function| &function.value);
    }
    OPERATORS.iter().copied().find(|definition| definition.operator.name == name)
}

/// Whether the literal is a number that decoding as a `value` would change, such as `1.50` in a `bson` database.
fn needs_digits(json: &[u8], model: ValueModel) -> bool {
    matches!(json.first(), Some(b'-' | b'0'..=b'9')) && !compact(json, model).is_ok_and(|normal| *normal == *json)
}

fn encode(node: &Node, depth: usize, model: ValueModel) -> Option<Json> {
    let call = match node {
        Node::Missing => return Some(json!(["value", "null"])),
        Node::Literal(value) => {
            let name = if needs_digits(value, model) { "digits" } else { "value" };
            return std::str::from_utf8(value).ok().map(|value| json!([name, value]));
        }
        Node::Field(0, path) => return Some(json!(["field", path.text()])),
        Node::Sql(call) if depth > 0 => call,
        _ => return None,
    };
    let operands = call.arguments.iter().flatten().map(|operand| encode(operand, depth - 1, model));
    let form = |name: &str, parameters: Vec<&str>| -> Option<Json> {
        [Some(json!(name)), Some(json!(parameters))].into_iter().chain(operands).collect()
    };

    let parameters: Vec<&str> = match call.parameter() {
        Parameter::None | Parameter::Strict(_) => Vec::new(),
        Parameter::Arithmetic(operators) => operators.iter().map(|operator| operator.symbol()).collect(),
        Parameter::Relation(relation) => vec![RELATIONS.iter().find(|(_, known)| known == relation)?.0],
        Parameter::Constants(constants) => {
            if constants.values.iter().any(|value| needs_digits(value, model)) {
                return None;
            }
            let values = constants.values.iter().map(|value| std::str::from_utf8(value).ok());
            values.chain(constants.has_null.then_some(Some("null"))).collect::<Option<_>>()?
        }
        Parameter::Exact(exact) => {
            let symbols: Vec<&str> = exact.operators().iter().map(|operator| operator.symbol()).collect();
            let call = form(if symbols.is_empty() { "NEGATE" } else { "ARITHMETIC" }, symbols)?;
            return Some(json!(["exact", call]));
        }
        Parameter::Like(_) | Parameter::DateArithmetic(_) | Parameter::Listing(_) | Parameter::Cast { .. } => {
            return None;
        }
    };
    form(definition(call.operator.name)?.operator.name, parameters)
}

fn decode(form: &Json, depth: usize, model: ValueModel) -> Option<Term> {
    let is_exact = matches!(form.as_array()?.as_slice(), [name, _] if name == "exact");
    let form = if is_exact { &form[1] } else { form };

    let [name, second, operands @ ..] = form.as_array()?.as_slice() else { return None };
    let constant = |text: &Json| compact(text.as_str()?.as_bytes(), model).ok().map(Box::<[u8]>::from);
    let definition = match (name.as_str()?, operands) {
        (name, _) if is_exact && !matches!(name, "ARITHMETIC" | "NEGATE") => return None,
        ("digits", []) => return Some(Term::literal(Some(&numbers::json_number(second.as_str()?)?))),
        ("value", []) => return Some(Term::literal(Some(&constant(second)?))),
        ("field", []) => return Some(Term::field(0, Path::parse(second.as_str()?, model).ok()?)),
        (name, _) => definition(name).filter(|found| depth > 0 && found.arity().contains(&operands.len()))?,
    };
    let parameter = match (definition.operator.name, second.as_array()?.as_slice()) {
        ("ARITHMETIC", symbols) if symbols.len() + 1 == operands.len() => {
            let operator = |symbol: &Json| ARITHMETIC.into_iter().find(|known| symbol == known.symbol());
            Parameter::Arithmetic(symbols.iter().map(operator).collect::<Option<_>>()?)
        }
        ("COMPARE", [symbol]) => Parameter::Relation(RELATIONS.iter().find(|(known, _)| symbol == *known)?.1),
        ("IN", values) => {
            let values = values.iter().map(|text| constant(text).map(|value| (&*value != b"null").then_some(value)));
            Parameter::Constants(Constants::new(values.collect::<Option<_>>()?, model))
        }
        ("ARITHMETIC" | "COMPARE", _) | (_, [_, ..]) => return None,
        (_, []) => Parameter::None,
    };
    let operands = operands.iter().map(|operand| decode(operand, depth - 1, model)).collect::<Option<_>>()?;
    Some(if is_exact { Term::exact(parameter, operands) } else { Term::call(definition, parameter, operands) })
}

/// The steps of a node, without regard to short-circuiting.
#[derive(Default)]
struct Cost {
    evaluation: u64,
    /// Steps to compare or copy its result once.
    reading: u64,
}

impl Cost {
    fn of(node: &Node, document: Shape) -> Cost {
        let reading = |shape: Shape| 4 * shape.scan() * (1 + shape.depth);
        let call = match node {
            Node::Literal(value) => return Cost { evaluation: 0, reading: reading(Shape::of(value)) },
            Node::Field(_, path) => return Cost { evaluation: document.walk(path), reading: reading(document) },
            Node::Sql(call) => call,
            _ => return Cost::default(),
        };
        let operands: Vec<Cost> = call.arguments.iter().flatten().map(|node| Cost::of(node, document)).collect();
        let sum = |part: fn(&Cost) -> u64| operands.iter().map(part).fold(0, u64::saturating_add);
        let (count, all) = (operands.len() as u64, sum(|cost| cost.reading));
        // `IN` and `SWITCH` read one operand again for each of the others.
        let (passes, fixed) = match call.parameter() {
            Parameter::Arithmetic(operators) => (1, remainder_steps(operators)),
            // It converts its operands, and may compute in both models.
            Parameter::Exact(exact) => (3, 2 * (count * OPERAND_STEPS + remainder_steps(exact.operators()))),
            Parameter::Constants(Constants { values, .. }) => (
                count + u64::from(usize::BITS - values.len().leading_zeros()),
                values.iter().map(|value| reading(Shape::of(value))).sum(),
            ),
            _ if std::ptr::eq(call.operator, &logic::SWITCH.operator) => (count, 0),
            _ => (2, 0),
        };
        let own = all.saturating_mul(passes).saturating_add(fixed + count * OPERAND_STEPS);
        Cost { evaluation: sum(|cost| cost.evaluation).saturating_add(own), reading: all.saturating_add(SHORT_SCAN) }
    }
}

fn remainder_steps(operators: &[Arithmetic]) -> u64 {
    REMAINDER_STEPS * operators.iter().filter(|operator| **operator == Arithmetic::Remainder).count() as u64
}
