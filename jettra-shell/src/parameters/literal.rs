//! Binds parameters in mongosh text and in JSON arguments, as JSON literals.
//!
//! A literal cannot break the syntax, but the query language gives `$` a meaning: a key with it is an operator, and in an
//! expression a string with it is a path. Such a value is used only at a position whose meaning is known.

use jettra_client::syntax::{Kind, Language};

use super::{Parameter, Parameters};
use crate::failure::Failure;
use crate::language::mongosh::{Nesting, Role, Scope};
use crate::language::{name_of, tokens};

/// A short statement must not grow beyond this by naming a long value often.
const MAX_BOUND_BYTES: usize = 64 << 20;
/// The keys of Extended JSON. `$regularExpression` is missing, because a filter runs it.
pub const TYPE_KEYS: [&str; 11] = [
    "$oid",
    "$date",
    "$uuid",
    "$binary",
    "$timestamp",
    "$numberInt",
    "$numberLong",
    "$numberDouble",
    "$numberDecimal",
    "$minKey",
    "$maxKey",
];
/// The arguments of stages and operators that name a field without a `$`.
const FIELD_KEYS: [&str; 7] =
    ["$unset", "$count", "$getField", "localField", "foreignField", "connectFromField", "connectToField"];
/// Those that do so only within one stage, operator or command.
const FIELD_ARGUMENTS: [(&str, &str); 10] = [
    ("$getField", "field"),
    ("$setField", "field"),
    ("$unsetField", "field"),
    ("$densify", "field"),
    ("$lookup", "as"),
    ("$graphLookup", "as"),
    ("$unwind", "includeArrayIndex"),
    ("$geoNear", "distanceField"),
    ("$merge", "on"),
    ("", "key"),
];

/// How a value is read at some position.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Position {
    /// As it is.
    Data,
    /// In a filter or an update, where keys can be operators.
    Operand,
    /// Keys can be operators, and strings can be paths.
    Expression,
    /// A string is the name of a field.
    FieldName,
    /// As a whole filter, update, stage or option, which a JSON parameter may provide.
    Structure,
    /// Anywhere else. A value that could be evaluated is rejected.
    Unknown,
}

impl Parameters {
    /// Replaces the parameters in `text`, which is a value with the role `root`, or a call.
    pub(super) fn bind_literals(&self, text: &str, root: Role) -> Result<String, Failure> {
        // A document may have megabytes.
        if !text.contains('$') {
            return Ok(text.to_owned());
        }

        let tokens = tokens(text, Language::JavaScript);
        let mut nesting = Nesting::new(root);
        let mut bound = String::with_capacity(text.len());
        let mut copied = 0;

        for (index, token) in tokens.iter().enumerate() {
            if let Some(parameter) = self.at(&tokens, index)? {
                bound += &text[copied..token.start];
                copied = token.end();

                // Two minus signs would start a comment.
                if bound.ends_with('-') {
                    bound.push(' ');
                }
                bound += &parameter.literal(position(&nesting))?;
                if bound.len() > MAX_BOUND_BYTES {
                    return Err(Failure::Message(format!(
                        "with its parameters, the statement exceeds {MAX_BOUND_BYTES} bytes"
                    )));
                }
            }
            nesting.take(token);
        }

        bound += &text[copied..];
        Ok(bound)
    }
}

impl Parameter {
    fn literal(&self, position: Position) -> Result<String, Failure> {
        let name = &self.name;
        let json = self.json.get();
        let is_path = self.text.as_ref().is_some_and(|text| text.starts_with('$'));

        match position {
            Position::FieldName if self.text.is_some() => Err(self.is_not_a_field()),
            Position::Structure | Position::Unknown if is_path => Err(Failure::Message(format!(
                "{name} begins with '$' and could be read as a field here; write the value in the statement"
            ))),
            Position::Structure | Position::Unknown if self.text.as_deref() == Some("*") => {
                Err(self.is_not_a_wildcard())
            }
            Position::Unknown if let Some(string) = dollar_strings(json, false).next() => {
                Err(Failure::Message(format!(
                    "{name} is a value, but {string:?} could be evaluated as an operator or a field here; write it in \
                     the statement, or use {{$literal: {name}}} in an expression"
                )))
            }
            Position::Operand if let Some(operator) = dollar_strings(json, true).next() => {
                Err(Failure::Message(format!(
                    "{name} is a value here, but {operator:?} would be an operator; write the operator in the statement"
                )))
            }
            Position::Expression if dollar_strings(json, false).next().is_some() => {
                Ok(format!(r#"{{"$literal":{json}}}"#))
            }
            _ => Ok(json.to_owned()),
        }
    }
}

/// The strings of a JSON text that begin with `$`, except for the keys of Extended JSON.
fn dollar_strings(json: &str, only_keys: bool) -> impl Iterator<Item = String> {
    let tokens = tokens(json, Language::JavaScript);
    (0..tokens.len()).filter_map(move |index| {
        let token = Some(&tokens[index]).filter(|token| token.kind == Kind::Quoted)?;
        let is_key = tokens.get(index + 1).is_some_and(|next| next.text == ":");

        // JSON may spell the `$` as an escape.
        let string = serde_json::from_str(token.text).unwrap_or_else(|_| name_of(token, Language::JavaScript));
        let counts = if is_key { !TYPE_KEYS.contains(&string.as_str()) } else { !only_keys };
        (counts && string.starts_with('$')).then_some(string)
    })
}

/// The position after the tokens that `nesting` has taken.
fn position(nesting: &Nesting<'_>) -> Position {
    let scopes = &nesting.scopes;
    if let Some(call) = scopes.last().filter(|scope| scope.bracket == "(")
        && let Some(position) = of_argument(call)
    {
        return position;
    }

    let objects: Vec<&Scope<'_>> = scopes.iter().filter(|scope| scope.bracket == "{").collect();
    if objects.last().is_some_and(|object| !object.is_at_value) {
        return Position::FieldName;
    }

    // The outermost object that decides wins, because the keys inside a value can be anything.
    for (depth, object) in objects.iter().enumerate() {
        let parent = depth.checked_sub(1).map_or("", |outer| objects[outer].name.as_str());
        let is_innermost = depth + 1 == objects.len();
        let has_expression = objects[depth..].iter().any(|inner| inner.name == "$expr");
        let in_filter = if has_expression { Position::Expression } else { Position::Operand };

        match (object.role, parent, object.name.as_str()) {
            (Role::Document, ..) | (_, "$bucket", "default" | "boundaries") => return Position::Data,
            (Role::Options, "" | "insertOne" | "replaceOne", "document" | "documents" | "replacement" | "pwd") => {
                return Position::Data;
            }
            (Role::Update, _, "$rename") => return Position::FieldName,
            (Role::Filter, _, "$and" | "$or" | "$nor" | "$expr") => {}
            (Role::Filter, ..) => return in_filter,
            (Role::Update, ..) | (_, _, "$elemMatch") => return Position::Operand,
            (_, "$geoNear", "query")
            | (_, "$vectorSearch", "filter")
            | (_, "$graphLookup", "restrictSearchWithMatch") => {
                return if is_innermost { Position::Structure } else { in_filter };
            }
            (_, _, "$literal") => return Position::Data,
            (Role::Options | Role::Expression, parent, key)
                if is_innermost && FIELD_ARGUMENTS.contains(&(parent, key)) =>
            {
                return Position::FieldName;
            }
            _ => {}
        }
    }

    let names_field =
        objects.last().is_some_and(|inner| inner.role != Role::Output && FIELD_KEYS.contains(&inner.name.as_str()));
    match nesting.value_role() {
        _ if names_field => Position::FieldName,
        Role::Document => Position::Data,
        Role::Expression | Role::Accumulator | Role::WindowFunction => Position::Expression,
        _ if is_structure(nesting, objects.last().copied()) => Position::Structure,
        _ => Position::Unknown,
    }
}

/// Whether the position is known to take a whole part of a statement. `object` is the innermost one.
fn is_structure(nesting: &Nesting<'_>, object: Option<&Scope<'_>>) -> bool {
    // Parentheses that are not those of a call hide the role of their content.
    let is_grouping = |scope: &Scope<'_>| scope.bracket == "(" && !scope.name.starts_with(char::is_alphabetic);
    if nesting.scopes.iter().any(is_grouping) {
        return false;
    }

    let Some(object) = object else { return true };
    object.role == Role::Stage
        || (object.role == Role::Options && object.name.starts_with('$'))
        || matches!(nesting.value_role(), Role::Filter | Role::Update | Role::Stage | Role::Paths)
}

/// The position of a whole argument of a call, if its role does not determine it.
fn of_argument(call: &Scope<'_>) -> Option<Position> {
    match (call.name.as_str(), call.position) {
        ("distinct" | "sort" | "projection" | "createIndex" | "ensureIndex", 0) | ("find" | "findOne", 1) => {
            Some(Position::FieldName)
        }
        ("changeUserPassword", 1) => Some(Position::Data),
        (constructor, _) if constructor.starts_with(char::is_uppercase) => Some(Position::Data),
        _ => None,
    }
}
