//! Parses expressions into nodes. Every error has the position of the offending part.

use std::borrow::Cow;
use std::cell::Cell;
use std::sync::atomic::Ordering;

use super::arguments::{MANY, Operator, Scope, Takes, Yields};
use super::path::{FieldPath, Start};
use super::{Call, Coercion, Node, Prepared, dates, operators, patterns};
use crate::document::date::literal;
use crate::document::extended::Typed;
use crate::document::model::caused_by;
use crate::document::names::quote_for_model;
use crate::document::parsing::context::{ParseContext, quoted, unknown};
use crate::document::parsing::limits::OPERATOR_PARTS;
use crate::document::parsing::semantics::Semantics;
use crate::document::pattern::literal_parts;
use crate::document::projection::metadata::Meta;
use crate::document::sort::ElementOrder;
use crate::document::value::{Kind, Value};
use crate::document::{Collation, ValueModel};
use crate::error::{Error, Result, ValueFault};
use crate::replay;

/// Operators inside each other.
const MAX_DEPTH: usize = 32;

/// Variables that may be in scope inside a `$let`.
const MAX_VARIABLES: usize = 32;

const LITERAL: &str = "$literal";
/// The variable from which a path such as `"$a"` starts.
const CURRENT: &str = "CURRENT";

/// Parses an expression.
pub(super) fn node(json: Value<'_>, variables: &[&str], at: &ParseContext) -> Result<Node> {
    let limit = at.limits.expression_bytes;
    if json.len() > limit && !at.is_bound {
        return Err(at.error(format!("the expression has {} bytes; the limit is {limit}", json.len())));
    }
    let variables = variables.iter().map(|name| ((*name).to_owned(), *name == "NOW")).collect();
    Parser { nodes: 0, depth: at.depth, variables }.node(json, at)
}

struct Parser {
    nodes: usize,
    /// The depth of the expression's root within the request. The nesting limit counts from there.
    depth: usize,
    /// The variables in scope, the innermost last: each name, and whether its value is known to contain a date.
    variables: Vec<(String, bool)>,
}

impl Parser {
    fn node(&mut self, json: Value<'_>, at: &ParseContext) -> Result<Node> {
        self.nodes += 1;
        at.count_parts(if json.is_object() { OPERATOR_PARTS } else { 1 })?;
        if self.nodes > at.limits.expression_parts {
            return Err(at.error(format!("the expression has more than {} parts", at.limits.expression_parts)));
        }
        if at.depth - self.depth > 2 * MAX_DEPTH {
            return Err(at.error(format!("the expression nests deeper than {MAX_DEPTH} levels")));
        }
        match json.kind() {
            Kind::String => self.string(json, at),
            Kind::Array => {
                let nodes = self.nodes(json.elements(), at)?;
                let is_constant = nodes.iter().all(|node| matches!(node, Node::Literal(_)));
                constant(Node::Array(nodes.into()), is_constant, at.model)
            }
            Kind::Object if json.members().next().is_some_and(|(name, _)| name.starts_with('$')) => self.call(json, at),
            Kind::Object => {
                let members = json.members().map(|(name, value)| {
                    let here = at.below(&name);
                    if name.starts_with('$') || name.contains('.') {
                        let message = format!(
                            "{} is not a valid field name here: nest objects, or write {{\"$literal\":…}}",
                            quote_for_model(&name, at.model)
                        );
                        return Err(here.error(message));
                    }
                    Ok((name.into(), self.node(value, &here)?))
                });
                let members: Box<[(Box<str>, Node)]> = members.collect::<Result<_>>()?;
                let is_constant = members.iter().all(|(_, node)| matches!(node, Node::Literal(_)));
                constant(Node::Object(members, Box::default()), is_constant, at.model)
            }
            _ => Ok(Node::Literal(json.into())),
        }
    }

    fn nodes<'j>(&mut self, values: impl Iterator<Item = Value<'j>>, at: &ParseContext) -> Result<Vec<Node>> {
        values.enumerate().map(|(n, value)| self.node(value, &at.below(&n.to_string()))).collect()
    }

    /// Parses a string, which is a literal, a field path (`$a.b`) or a variable with an optional path (`$$v.a`).
    fn string(&mut self, json: Value<'_>, at: &ParseContext) -> Result<Node> {
        let text = json.text();
        let placed = |error: Error| at.error(error.message());
        let Some(path) = text.strip_prefix('$') else { return Ok(Node::Literal(json.into())) };
        let (name, path) = match path.strip_prefix('$') {
            Some(variable) => variable.split_once('.').map_or((variable, None), |(name, path)| (name, Some(path))),
            None => (CURRENT, Some(path)),
        };

        let mut is_date = false;
        let is_redaction = self.variables.first().is_some_and(|(outermost, _)| outermost == "ROOT");
        let start = match name {
            _ if let Some((start, has_date)) = self.variable(name) => {
                is_date = has_date;
                start
            }
            CURRENT | "ROOT" => Start::Document,
            "KEEP" | "PRUNE" | "DESCEND" if is_redaction && path.is_none() => {
                return Ok(Node::Literal(format!("\"{}\"", name.to_ascii_lowercase()).into_bytes().into()));
            }
            "REMOVE" if path.is_none() => return Ok(Node::Missing),
            "NOW" if path.is_none() => {
                let now_ms = at.together.now_ms.get_or_init(crate::sys::clock::now_ms);
                let now = literal::parse(at.model.value(now_ms.to_string().as_bytes()))
                    .map_err(|message| at.error(message))?;
                return Ok(Node::Date(now.to_json(at.model).into()));
            }
            "REMOVE" | "NOW" | "CLUSTER_TIME" if at.semantics.has(replay::UNUSUAL_OPERANDS) => {
                let Some(path) = path else { return Ok(cluster_time(at)) };
                // These values have no fields.
                FieldPath::parse(Start::Document, path, at.model, at.semantics).map_err(placed)?;
                return Ok(Node::Missing);
            }
            name => {
                let error = at.error(self.unknown_variable(name, at.model));
                return Err(caused_by(error, ValueFault::UnknownVariable, at.model));
            }
        };
        let path = path
            .map_or_else(|| Ok(FieldPath::whole(start)), |path| FieldPath::parse(start, path, at.model, at.semantics));
        let mut path = path.map_err(placed)?;
        path.is_date = is_date;
        Ok(Node::Path(path))
    }

    /// The innermost variable of this name, and whether it is known to contain a date.
    fn variable(&self, name: &str) -> Option<(Start, bool)> {
        let (later, (_, has_date)) = self.variables.iter().rev().enumerate().find(|(_, (known, _))| known == name)?;
        Some((Start::Variable(later), *has_date))
    }

    fn unknown_variable(&self, name: &str, model: ValueModel) -> String {
        let known: Vec<String> = self.variables.iter().map(|(name, _)| format!("$${name}")).collect();
        let known = ["$$ROOT", "$$CURRENT", "$$NOW", "$$REMOVE"].map(str::to_owned).into_iter().chain(known);
        format!(
            "unknown variable {}; the variables in scope are {}",
            quote_for_model(&format!("$${name}"), model),
            known.collect::<Vec<_>>().join(" ")
        )
    }

    fn call(&mut self, json: Value<'_>, at: &ParseContext) -> Result<Node> {
        let mut members = json.members();
        let Some((name, operand)) = members.next() else { return Ok(Node::Literal(json.into())) };
        let here = at.below(&name);
        if let Some((other, _)) = members.next() {
            return Err(here.error(format!(
                "{} cannot be combined with {}: an operator must be alone in its object",
                quote_for_model(&other, at.model),
                quote_for_model(&name, at.model)
            )));
        }
        if name == LITERAL || (name == "$const" && at.semantics.has(replay::UNUSUAL_OPERANDS)) {
            return Ok(Node::Literal(operand.into()));
        }
        if name == "$meta" && at.limits.has_searches {
            let meta = Meta::parse(operand).map_err(|error| here.error(error.message()))?;
            here.require(meta);
            return Ok(Node::Meta(meta));
        }
        if name == "$date" {
            let moment = literal::parse(operand).map_err(|message| here.error(message))?;
            return Ok(Node::Date(moment.to_json(at.model).into()));
        }
        let Some(operator) = operators::find(&name, at.semantics) else {
            let known: Vec<&str> = operators::names(at.semantics).chain([LITERAL]).collect();
            return Err(caused_by(unknown(&name, at, &here, &known), ValueFault::UnknownExpression, at.model));
        };
        if !operators::is_linear(operator.name) {
            at.together.has_slow_operator.store(true, Ordering::Relaxed);
        }
        let mut arguments = self.arguments(operator, operand, &here)?;
        if operator.name == "$getField"
            && let [field] | [field, None] = &mut *arguments
            && let Some((current, _)) = self.variable(CURRENT)
        {
            arguments = Box::new([field.take(), Some(Node::Path(FieldPath::whole(current)))]);
        }

        dates::note_zone_rules(operator, &arguments, at.model);
        let prepared = match operator.takes {
            Takes::Pattern => patterns::prepare(&arguments, &here)?,
            Takes::Order => Prepared::Order(order(operand, &here)?),
            _ if operator.name == "$rand" => Prepared::Random(at.together.clone()),
            _ => Prepared::None,
        };

        let coercion = coercion(operator, &arguments, at);
        Ok(Node::Call(Box::new(Call {
            operator,
            at: here.text.into(),
            arguments,
            prepared,
            coercion,
            semantics: at.semantics,
        })))
    }

    fn arguments(&mut self, operator: &Operator, operand: Value<'_>, at: &ParseContext) -> Result<Box<[Option<Node>]>> {
        let (is_list, is_object) = (operand.kind() == Kind::Array, operand.kind() == Kind::Object);
        let has_names = is_object && operand.members().next().is_none_or(|(name, _)| !name.starts_with('$'));
        match operator.takes {
            Takes::List(least, most) => self.list(operator, operand, is_list, (least, most), at),
            Takes::Both(names, needed) if !has_names => {
                self.list(operator, operand, is_list, (needed, names.len()), at)
            }
            Takes::Both(names, needed) | Takes::Members(names, needed) => {
                self.members(operator, operand, (names, needed), &[], at)
            }
            Takes::Loop(names, needed, variables) => {
                at.together.loops.fetch_add(1, Ordering::Relaxed);
                self.members(operator, operand, (names, needed), variables, at)
            }
            Takes::Branches => self.branches(operator, operand, at),
            Takes::Variables => self.bindings(operand, at),
            Takes::Pattern => self.members(operator, operand, (&["input", "regex", "options"], 2), &[], at),
            Takes::Order => self.members(operator, operand, (&["input", "sortBy"], 2), &[], at),
        }
    }

    fn list(
        &mut self,
        operator: &Operator,
        operand: Value<'_>,
        is_list: bool,
        (least, most): (usize, usize),
        at: &ParseContext,
    ) -> Result<Box<[Option<Node>]>> {
        let nodes = if is_list { self.nodes(operand.elements(), at)? } else { vec![self.node(operand, at)?] };
        if (least..=most).contains(&nodes.len()) {
            return Ok(nodes.into_iter().map(Some).collect());
        }
        let values = |count: usize| if count == 1 { "1 value".to_owned() } else { format!("{count} values") };
        let wanted = match most {
            MANY => format!("{} or more", values(least)),
            most if most == least => values(most),
            most => format!("{least} to {}", values(most)),
        };
        Err(at.error(format!("{} takes {wanted}, not {}", operator.name, nodes.len())))
    }

    /// Parses named arguments and returns them in the order of `names`. The first `needed` are required.
    fn members(
        &mut self,
        operator: &Operator,
        operand: Value<'_>,
        (names, needed): (&[&'static str], usize),
        variables: &[&str],
        at: &ParseContext,
    ) -> Result<Box<[Option<Node>]>> {
        if names.is_empty() {
            return match operand.bytes() {
                b"{}" | b"[]" => Ok(Box::default()),
                _ => Err(at.error(format!("{} takes no arguments, not {}", operator.name, quoted(operand)))),
            };
        }
        if operand.kind() != Kind::Object {
            return Err(at.error(format!(
                "{} takes an object with {}, not {}",
                operator.name,
                names.join(", "),
                quoted(operand)
            )));
        }
        let mut variables: Vec<String> = variables.iter().map(|name| (*name).to_owned()).collect();
        let mut renamed = operand.member("as");
        if let ([variable], Some(name)) = (&mut variables[..], renamed) {
            *variable = name.text().into_owned();
            if !can_bind(variable, at.semantics) {
                return Err(invalid_variable(&quoted(name), &at.below("as")));
            }
        } else {
            renamed = None;
        }
        let mut arguments: Box<[Option<Node>]> = names.iter().map(|_| None).collect();
        for (name, value) in operand.members() {
            let here = at.below(&name);
            let known = arguments.iter_mut().zip(names).find(|(_, known)| **known == name);
            let Some((argument, _)) = known else {
                if name == "as" && renamed.is_some() {
                    continue;
                }
                return Err(here.error(format!(
                    "{} has no argument {}; it takes {}",
                    operator.name,
                    quote_for_model(&name, at.model),
                    names.join(", ")
                )));
            };
            let before = self.variables.len();
            if matches!(&*name, "cond" | "in") {
                self.variables.extend(variables.iter().map(|name| (name.clone(), false)));
            }
            let is_constant = name == "sortBy" || (name == "regex" && literal_parts(value).is_some());
            let node = if is_constant { Ok(Node::Literal(value.into())) } else { self.node(value, &here) };
            self.variables.truncate(before);
            *argument = Some(node?);
        }
        match arguments.iter().zip(names).take(needed).find(|(argument, _)| argument.is_none()) {
            Some((_, missing)) => Err(at.error(format!("{} needs {missing}", operator.name))),
            None => Ok(arguments),
        }
    }

    /// The arguments of `$let`. The values do not see each other.
    fn bindings(&mut self, operand: Value<'_>, at: &ParseContext) -> Result<Box<[Option<Node>]>> {
        let variables = operand.member("vars").filter(|variables| variables.kind() == Kind::Object);
        let (Some(variables), Some(body), 2) = (variables, operand.member("in"), operand.members().count()) else {
            return Err(at.error("$let takes {\"vars\":{…},\"in\":…}"));
        };
        let (mut arguments, mut names) = (Vec::new(), Vec::new());
        for (name, value) in variables.members() {
            let here = at.below("vars").below(&name);
            if !can_bind(&name, at.semantics) {
                return Err(invalid_variable(&quote_for_model(&name, at.model), &here));
            }
            if self.variables.len() + names.len() >= MAX_VARIABLES {
                return Err(here.error(format!("more than {MAX_VARIABLES} variables are in scope")));
            }
            let node = self.node(value, &here)?;
            names.push((name.into_owned(), node.has_date()));
            arguments.push(Some(node));
        }
        let before = self.variables.len();
        self.variables.extend(names);
        let body = self.node(body, &at.below("in"));
        self.variables.truncate(before);
        arguments.push(Some(body?));
        Ok(arguments.into())
    }

    fn branches(&mut self, operator: &Operator, operand: Value<'_>, at: &ParseContext) -> Result<Box<[Option<Node>]>> {
        let example = "{\"branches\":[{\"case\":…,\"then\":…}],\"default\":…}";
        let wrong = |at: &ParseContext| at.error(format!("{} takes {example}", operator.name));
        let branches: Vec<Value<'_>> = operand.member("branches").into_iter().flat_map(Value::elements).collect();
        let others = operand.members().find(|(name, _)| !matches!(&**name, "branches" | "default"));
        if branches.is_empty() || others.is_some() {
            return Err(wrong(at));
        }
        let default = operand.member("default").map(|default| self.node(default, &at.below("default")));
        let mut arguments = vec![default.transpose()?];
        for (n, branch) in branches.into_iter().enumerate() {
            let here = at.below("branches").below(&n.to_string());
            let (Some(case), Some(then), 2) = (branch.member("case"), branch.member("then"), branch.members().count())
            else {
                return Err(wrong(&here));
            };
            arguments.push(Some(self.node(case, &here.below("case"))?));
            arguments.push(Some(self.node(then, &here.below("then"))?));
        }
        Ok(arguments.into())
    }
}

fn coercion(operator: &Operator, arguments: &[Option<Node>], at: &ParseContext) -> Coercion {
    let is_id = |node: &Node| matches!(node, Node::Path(path) if path.is_id());
    let may_be_date = |node: &Node| matches!(node, Node::Call(call) if call.operator.yields == Yields::NumberOrDate);
    if at.model.is_bson() {
        Coercion::None
    } else if arguments.iter().flatten().any(Node::has_date) {
        Coercion::Dates
    } else if at.has_text_ids && matches!(operator.name, "$eq" | "$ne" | "$in") && arguments.iter().flatten().any(is_id)
    {
        Coercion::Ids
    } else if arguments.iter().flatten().any(may_be_date) {
        Coercion::Dates
    } else {
        Coercion::None
    }
}

/// Replaces a constant node by its value, so that it is not evaluated for every document.
fn constant(node: Node, is_constant: bool, model: ValueModel) -> Result<Node> {
    if !is_constant {
        return Ok(node);
    }
    let value = node.evaluate(Scope::new(model.value(b"null"), Collation::SIMPLE, &Cell::new(0)))?.map(Cow::into_owned);
    Ok(value.map_or(Node::Missing, |value| Node::Literal(value.into())))
}

/// `$$CLUSTER_TIME` unless a driver's command has bound it: the start of the current second, in the form of a
/// timestamp of `$currentDate`.
fn cluster_time(at: &ParseContext) -> Node {
    let seconds = at.together.now_ms.get_or_init(crate::sys::clock::now_ms) / 1_000;
    let json = match at.model {
        ValueModel::Bson => Typed::Timestamp { seconds: seconds as u32, increment: 1 }.to_json(),
        ValueModel::Json => (seconds * 1_000).to_string().into_bytes(),
    };
    Node::Literal(json.into())
}

/// Whether a name is a lowercase letter followed by letters, digits and `_`. Beyond ASCII, any character counts as one.
pub(crate) fn is_variable(name: &str, semantics: Semantics) -> bool {
    let is_first = |c: char| c.is_ascii_lowercase() || (!c.is_ascii() && semantics.has(replay::UNUSUAL_OPERANDS));
    name.starts_with(is_first) && name.chars().all(|c| is_first(c) || c.is_ascii_alphanumeric() || c == '_')
}

/// Whether an operator may define a variable of this name.
fn can_bind(name: &str, semantics: Semantics) -> bool {
    is_variable(name, semantics) || (name == CURRENT && semantics.has(replay::UNUSUAL_OPERANDS))
}

fn invalid_variable(name: &str, at: &ParseContext) -> Error {
    at.error(format!("invalid variable name {name}: use a lowercase letter followed by letters, digits or _"))
}

fn order(operand: Value<'_>, at: &ParseContext) -> Result<ElementOrder> {
    let order = ElementOrder::of_json(operand.member("sortBy").unwrap_or(at.model.value(b"")));
    match order.map_err(|error| at.below("sortBy").error(error.message()))? {
        ElementOrder::By(sort) => Ok(ElementOrder::ByValues(sort)),
        order => Ok(order),
    }
}
