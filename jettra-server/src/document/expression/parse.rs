//! From JSON to nodes. Whatever is wrong is named with the place where it stands.

use std::borrow::Cow;
use std::cell::Cell;
use std::sync::atomic::Ordering;

use super::arguments::{MANY, Operator, Scope, Takes};
use super::path::{FieldPath, Start};
use super::{Call, Coercion, Node, arithmetic, arrays, conditions, dates, strings, values};
use crate::document::date_literal;
use crate::document::filter::{Pattern, Place, quoted, regex, unknown};
use crate::document::names::shown;
use crate::document::value::{self, Kind};
use crate::error::{Error, Result};

/// Bytes in the longest expression.
const LONGEST: usize = 64 << 10;
/// Operators inside each other.
const DEEPEST: usize = 32;
/// Values and operators of an expression.
const MOST: usize = 1_000;

const LITERAL: &str = "$literal";

fn operators() -> impl Iterator<Item = &'static Operator> {
    let (arithmetic, conditions) = (arithmetic::OPERATORS.iter(), conditions::OPERATORS.iter());
    let (strings, arrays) = (strings::OPERATORS.iter(), arrays::OPERATORS.iter());
    arithmetic.chain(conditions).chain(strings).chain(arrays).chain(&values::OPERATORS).chain(&dates::OPERATORS)
}

/// Parses an expression.
pub(super) fn node(json: &[u8], at: &Place) -> Result<Node> {
    if json.len() > LONGEST && !at.is_bound {
        return Err(at.error(format!("the expression has {} bytes and {LONGEST} are the most", json.len())));
    }
    Parser { nodes: 0, depth: at.depth, variables: Vec::new() }.node(json, at)
}

struct Parser {
    nodes: usize,
    /// That of the expression itself.
    depth: usize,
    /// The names of the variables that are in sight, the latest last.
    variables: Vec<String>,
}

impl Parser {
    fn node(&mut self, json: &[u8], at: &Place) -> Result<Node> {
        self.nodes += 1;
        if self.nodes > MOST {
            return Err(at.error(format!("the expression has more than {MOST} parts")));
        }
        if at.depth - self.depth > 2 * DEEPEST {
            return Err(at.error(format!("the expression nests deeper than {DEEPEST} levels")));
        }
        match value::kind(json) {
            Kind::String => self.string(json, at),
            Kind::Array => {
                let nodes = self.nodes(value::elements(json), at)?;
                let is_constant = nodes.iter().all(|node| matches!(node, Node::Literal(_)));
                constant(Node::Array(nodes.into()), is_constant)
            }
            Kind::Object if value::members(json).next().is_some_and(|(name, _)| name.starts_with('$')) => {
                self.call(json, at)
            }
            Kind::Object => {
                let members = value::members(json).map(|(name, value)| {
                    let here = at.below(&name);
                    if name.starts_with('$') || name.contains('.') {
                        let message =
                            format!("{} can be no name here: nest objects, or write {{\"$literal\":…}}", shown(&name));
                        return Err(here.error(message));
                    }
                    Ok((name.into(), self.node(value, &here)?))
                });
                let members: Box<[(Box<str>, Node)]> = members.collect::<Result<_>>()?;
                let is_constant = members.iter().all(|(_, node)| matches!(node, Node::Literal(_)));
                constant(Node::Object(members), is_constant)
            }
            _ => Ok(Node::Literal(json.into())),
        }
    }

    fn nodes<'j>(&mut self, values: impl Iterator<Item = &'j [u8]>, at: &Place) -> Result<Vec<Node>> {
        values.enumerate().map(|(n, value)| self.node(value, &at.below(&n.to_string()))).collect()
    }

    /// Text, or a path from the document or from a variable.
    fn string(&mut self, json: &[u8], at: &Place) -> Result<Node> {
        let text = value::text(json);
        let placed = |error: Error| at.error(error.message());
        let Some(path) = text.strip_prefix('$') else { return Ok(Node::Literal(json.into())) };
        let Some(variable) = path.strip_prefix('$') else {
            return FieldPath::of_document(path).map(Node::Path).map_err(placed);
        };
        let (name, path) = variable.split_once('.').map_or((variable, None), |(name, path)| (name, Some(path)));
        let start = match name {
            "ROOT" | "CURRENT" => Start::Document,
            "REMOVE" if path.is_none() => return Ok(Node::Missing),
            name => match self.variables.iter().rev().position(|known| known == name) {
                Some(later) => Start::Variable(later),
                None => return Err(at.error(self.unknown_variable(name))),
            },
        };
        let path = path.map_or_else(|| Ok(FieldPath::whole(start)), |path| FieldPath::parse(start, path));
        path.map(Node::Path).map_err(placed)
    }

    fn unknown_variable(&self, name: &str) -> String {
        let known: Vec<String> = self.variables.iter().map(|name| format!("$${name}")).collect();
        let known = ["$$ROOT".to_owned(), "$$CURRENT".to_owned(), "$$REMOVE".to_owned()].into_iter().chain(known);
        format!(
            "there is no variable {} here; there are {}",
            shown(&format!("$${name}")),
            known.collect::<Vec<_>>().join(" ")
        )
    }

    fn call(&mut self, json: &[u8], at: &Place) -> Result<Node> {
        let mut members = value::members(json);
        let Some((name, operand)) = members.next() else { return Ok(Node::Literal(json.into())) };
        let here = at.below(&name);
        if let Some((other, _)) = members.next() {
            return Err(here.error(format!(
                "{} stands beside {}: an operator is alone in its object",
                shown(&other),
                shown(&name)
            )));
        }
        if name == LITERAL {
            return Ok(Node::Literal(operand.into()));
        }
        if name == "$date" {
            let moment = date_literal::parse(operand).map_err(|message| here.error(message))?;
            return Ok(Node::Date(moment.to_json().into()));
        }
        let Some(operator) = operators().find(|operator| operator.name == name) else {
            let known: Vec<&str> = operators().map(|operator| operator.name).chain([LITERAL]).collect();
            return Err(unknown(&name, at, &here, &known));
        };
        let arguments = self.arguments(operator, operand, &here)?;
        let pattern = if operator.name == "$regexMatch" { Some(pattern(&arguments, &here)?) } else { None };
        let coercion = coercion(operator, &arguments, at);
        Ok(Node::Call(Box::new(Call { operator, at: here.text.into(), arguments, pattern, coercion })))
    }

    fn arguments(&mut self, operator: &Operator, operand: &[u8], at: &Place) -> Result<Box<[Option<Node>]>> {
        let (is_list, is_object) = (value::kind(operand) == Kind::Array, value::kind(operand) == Kind::Object);
        let has_names = is_object && value::members(operand).next().is_none_or(|(name, _)| !name.starts_with('$'));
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
        }
    }

    fn list(
        &mut self,
        operator: &Operator,
        operand: &[u8],
        is_list: bool,
        (least, most): (usize, usize),
        at: &Place,
    ) -> Result<Box<[Option<Node>]>> {
        let nodes = if is_list { self.nodes(value::elements(operand), at)? } else { vec![self.node(operand, at)?] };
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

    /// Arguments that have names, in the order of `names`.
    fn members(
        &mut self,
        operator: &Operator,
        operand: &[u8],
        (names, needed): (&[&'static str], usize),
        variables: &[&str],
        at: &Place,
    ) -> Result<Box<[Option<Node>]>> {
        if value::kind(operand) != Kind::Object {
            return Err(at.error(format!(
                "{} takes an object with {}, not {}",
                operator.name,
                names.join(", "),
                quoted(operand)
            )));
        }
        let mut variables: Vec<String> = variables.iter().map(|name| (*name).to_owned()).collect();
        let mut renamed = value::member(operand, "as");
        if let ([variable], Some(name)) = (&mut variables[..], renamed) {
            *variable = value::text(name).into_owned();
            if !is_variable(variable) {
                let message = format!("{} is no name: a small letter, then letters and digits", quoted(name));
                return Err(at.below("as").error(message));
            }
        } else {
            renamed = None;
        }
        let mut arguments: Box<[Option<Node>]> = names.iter().map(|_| None).collect();
        for (name, value) in value::members(operand) {
            let here = at.below(&name);
            let known = arguments.iter_mut().zip(names).find(|(_, known)| **known == name);
            let Some((argument, _)) = known else {
                if name == "as" && renamed.is_some() {
                    continue;
                }
                return Err(here.error(format!(
                    "{} has no {}; it takes {}",
                    operator.name,
                    shown(&name),
                    names.join(", ")
                )));
            };
            let before = self.variables.len();
            if matches!(&*name, "cond" | "in") {
                self.variables.extend(variables.iter().cloned());
            }
            let node = self.node(value, &here);
            self.variables.truncate(before);
            *argument = Some(node?);
        }
        match arguments.iter().zip(names).take(needed).find(|(argument, _)| argument.is_none()) {
            Some((_, missing)) => Err(at.error(format!("{} needs {missing}", operator.name))),
            None => Ok(arguments),
        }
    }

    fn branches(&mut self, operator: &Operator, operand: &[u8], at: &Place) -> Result<Box<[Option<Node>]>> {
        let example = "{\"branches\":[{\"case\":…,\"then\":…}],\"default\":…}";
        let wrong = |at: &Place| at.error(format!("{} takes {example}", operator.name));
        let branches: Vec<&[u8]> = value::member(operand, "branches").into_iter().flat_map(value::elements).collect();
        let others = value::members(operand).find(|(name, _)| !matches!(&**name, "branches" | "default"));
        if branches.is_empty() || others.is_some() {
            return Err(wrong(at));
        }
        let default = value::member(operand, "default").map(|default| self.node(default, &at.below("default")));
        let mut arguments = vec![default.transpose()?];
        for (n, branch) in branches.into_iter().enumerate() {
            let here = at.below("branches").below(&n.to_string());
            let (Some(case), Some(then), 2) =
                (value::member(branch, "case"), value::member(branch, "then"), value::members(branch).count())
            else {
                return Err(wrong(&here));
            };
            arguments.push(Some(self.node(case, &here.below("case"))?));
            arguments.push(Some(self.node(then, &here.below("then"))?));
        }
        Ok(arguments.into())
    }
}

fn coercion(operator: &Operator, arguments: &[Option<Node>], at: &Place) -> Coercion {
    let is_id = |node: &Node| matches!(node, Node::Path(path) if path.is_id());
    if arguments.iter().flatten().any(Node::has_date) {
        Coercion::Dates
    } else if at.has_text_ids && matches!(operator.name, "$eq" | "$ne" | "$in") && arguments.iter().flatten().any(is_id)
    {
        Coercion::Ids
    } else {
        Coercion::None
    }
}

/// What is the same for every document is worked out at once.
fn constant(node: Node, is_constant: bool) -> Result<Node> {
    if !is_constant {
        return Ok(node);
    }
    let value = node.evaluate(Scope::new(b"null", &Cell::new(0)))?.map(Cow::into_owned);
    Ok(value.map_or(Node::Missing, |value| Node::Literal(value.into())))
}

/// Whether a variable can be called so: a small letter, then letters, digits and `_`.
pub(crate) fn is_variable(name: &str) -> bool {
    let is_part = |c: char| c.is_ascii_alphanumeric() || c == '_';
    name.starts_with(|c: char| c.is_ascii_lowercase()) && name.chars().all(is_part)
}

/// The regular expression is compiled once, so it cannot come from a document.
fn pattern(arguments: &[Option<Node>], at: &Place) -> Result<Pattern> {
    let text = |n: usize| match arguments.get(n) {
        Some(Some(Node::Literal(json))) if value::kind(json) == Kind::String => Some(value::text(json)),
        Some(None) => Some(Cow::Borrowed("")),
        _ => None,
    };
    let (Some(expression), Some(options)) = (text(1), text(2)) else {
        return Err(at.error("$regexMatch takes its regex and options as plain strings, the same for every document"));
    };
    regex(&expression, &options, at)
}
