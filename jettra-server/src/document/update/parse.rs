//! Parses updates into a tree of changes. Unknown operators and conflicting paths are errors.

use std::collections::BTreeSet;

use super::BitOperation;
use super::arrays::{Addition, Push, Removal};
use super::positional::ArrayFilters;
use super::{Action, Changes, Form, Limit, MAX_OPERANDS, Update, is_insert_only};
use crate::document::budget::steps::{Shape, StepBudget};
use crate::document::date::literal;
use crate::document::environment::charge_patterns;
use crate::document::model::caused_by;
use crate::document::names::quote_for_model;
use crate::document::number::numeric::Numeric;
use crate::document::parsing::context::{ParseContext, quoted, unknown};
use crate::document::parsing::semantics::Semantics;
use crate::document::parsing::table::{self, Entry, entry};
use crate::document::path::Path;
use crate::document::value::{Kind, Value, private_keys};
use crate::document::{ValueModel, json};
use crate::error::{Error, Result, ValueFault};
use crate::feature;

/// Parses the operand for one path.
type Parse = fn(Value<'_>, &ParseContext) -> Result<Action>;

static OPERATORS: &[Entry<Parse>] = &[
    entry("$set", "Sets the value", |json, _| Ok(Action::Set(json.into()))),
    entry("$setOnInsert", "Sets the value only if an upsert inserts the document", |json, _| {
        Ok(Action::SetOnInsert(json.into()))
    }),
    entry("$unset", "Removes the field. An array element becomes null", |_, _| Ok(Action::Unset)),
    entry("$inc", "Adds a number", |json, at| {
        Ok(Action::Increase { by: number("$inc", json, at)?, written: json.into() })
    }),
    entry("$mul", "Multiplies by a number", |json, at| Ok(Action::Multiply { by: number("$mul", json, at)? })),
    entry("$min", "Sets the value if it is less than the stored one", |json, at| limit(json, at).map(Action::Least)),
    entry("$max", "Sets the value if it is greater", |json, at| limit(json, at).map(Action::Greatest)),
    entry("$rename", "Moves the field to another path", |_, _| Ok(Action::MovedAway)),
    entry(
        "$currentDate",
        "`true` stores the time as a date; `{$type: \"timestamp\"}` as a [timestamp](#values-and-paths)",
        current_date,
    ),
    entry("$push", "Appends a value, or `{$each, $position?, $sort?, $slice?}`", |json, at| {
        Push::parse(json, at).map(Action::Push)
    }),
    entry("$addToSet", "Appends a value, or `{$each}`, unless it is present", |json, at| {
        Addition::parse(json, at).map(Action::AddToSet)
    }),
    entry("$pull", "Removes the elements that equal a value or match a condition", |json, at| {
        Removal::parse(json, at).map(Action::Pull)
    }),
    entry("$pullAll", "Removes the elements that equal a value of the list", |json, at| {
        Removal::of_list(json, at).map(Action::Pull)
    }),
    entry("$bit", "`{and, or, xor}`: bitwise operations on an integer", bits),
    entry("$pop", "Removes the last (`1`) or first (`-1`) element", pop),
];

/// The operators that `apply` evaluates from feature level 8 on. Their results and error messages are replicated logic:
/// adding one or changing what it does needs a new level.
const REPLICATED: [&str; 15] = [
    "$set",
    "$setOnInsert",
    "$unset",
    "$inc",
    "$mul",
    "$min",
    "$max",
    "$rename",
    "$currentDate",
    "$push",
    "$addToSet",
    "$pull",
    "$pullAll",
    "$bit",
    "$pop",
];

/// Rejects an update operator as the `name` of a top-level field of `what`, which would store it instead of applying it.
pub(in crate::document) fn reject_operator(name: &str, what: &str) -> Result<()> {
    if table::find(OPERATORS, name).is_none() {
        return Ok(());
    }
    Err(Error::bad_request(format!(
        "{what} has the update operator {name}, which would be stored as a field: send the fields themselves, or apply \
         it with updateOne, a statement of POST /api/command"
    )))
}

/// The rows of the reference page.
#[cfg(test)]
pub(crate) fn reference() -> Vec<[String; 2]> {
    OPERATORS.iter().map(Entry::row).collect()
}

impl Update {
    /// Parses an object of update operators, or a replacement document.
    ///
    /// # Errors
    /// `bad_request` with the position of the invalid part in the detail `at`.
    pub fn parse(text: &[u8], model: ValueModel) -> Result<Update> {
        Update::parse_filtered(text, b"[]", model)
    }

    /// Parses an update together with its `arrayFilters`, which are checked, compact JSON.
    pub fn parse_filtered(text: &[u8], array_filters: &[u8], model: ValueModel) -> Result<Update> {
        Update::parse_at(text, array_filters, ParseContext::root(model))
    }

    /// Like [`Update::parse_filtered`] inside `apply`, with the semantics of a feature level.
    pub fn parse_replicated(text: &[u8], array_filters: &[u8], level: u64, model: ValueModel) -> Result<Update> {
        Ok(Update::parse_at(text, array_filters, ParseContext::at_level(model, level))?.at_level(level))
    }

    /// Like [`Update::parse_replicated`], and charges for the patterns of `$pull` and of the array filters.
    pub fn parse_within(
        text: &[u8],
        array_filters: &[u8],
        level: u64,
        model: ValueModel,
        budget: &StepBudget,
    ) -> Result<Update> {
        if level < feature::SCHEMA_DIALECT {
            return Update::parse_replicated(text, array_filters, level, model);
        }
        let at = ParseContext::at_level(model, level);
        let parsed = Update::parse_at(text, array_filters, at.clone());
        Ok(charge_patterns(parsed, &at, budget)?.at_level(level))
    }

    fn parse_at(text: &[u8], array_filters: &[u8], top: ParseContext) -> Result<Update> {
        let model = top.model;
        let bytes = text.len() + array_filters.len();
        // A logged update may have private keys.
        let is_new = top.semantics == Semantics::Latest;
        if is_new {
            private_keys::check(array_filters)?;
        }

        let (array_filters, mut used) =
            (ArrayFilters::parse(model.value(array_filters), &top.below("arrayFilters"))?, BTreeSet::new());
        let scanned = json::scan_data(text, model, top.semantics)
            .map_err(|error| Error::bad_request(format!("the update is not JSON: {error}")))?;
        let json = model.value(&scanned.json);
        let check_keys =
            |value: &[u8]| if is_new && scanned.has_private_key { private_keys::check(value) } else { Ok(()) };
        if json.kind() != Kind::Object {
            return Err(Error::bad_request(format!("an update is a JSON object, not {}", quoted(json))));
        }
        if !json.members().any(|(name, _)| name.starts_with('$')) {
            check_keys(&json)?;
            return Ok(Update::replacement(json));
        }
        let (mut changes, mut has_replicated_operators) = (Changes::default(), true);
        let mut copied_bytes = 0;
        let mut moves_values = false;
        for (name, operand) in json.members() {
            let here = top.below(&name);
            if !name.starts_with('$') {
                let message = format!(
                    "{} cannot be combined with operators: write {{\"$set\":{{…}}}}, or a whole document without operators",
                    quote_for_model(&name, model)
                );
                return Err(caused_by(here.error(message), ValueFault::FailedToParse, model));
            }
            let Some(operator) = table::find(OPERATORS, &name) else {
                return Err(caused_by(
                    unknown(&name, &top, &here, &table::names(OPERATORS)),
                    ValueFault::FailedToParse,
                    model,
                ));
            };
            has_replicated_operators &= REPLICATED.contains(&operator.name);
            if operand.kind() != Kind::Object {
                return Err(
                    here.error(format!("{name} takes an object such as {{\"path\":…}}, not {}", quoted(operand)))
                );
            }
            if operand.members().nth(MAX_OPERANDS).is_some() {
                return Err(
                    here.error(format!("{name} has more than {MAX_OPERANDS} paths: replace the document instead"))
                );
            }
            for (path, operand) in operand.members() {
                let here = here.below(&path);
                let located = |error: Error| here.error(error.message());
                check_keys(&operand).map_err(located)?;

                // Only the proposer can remove or rename a private key, which `apply` does not accept in a path.
                let masked = if is_new { masked_path(operator.name, &path, operand).map_err(located)? } else { None };
                let checked_path = masked.as_deref().unwrap_or(&path);
                has_replicated_operators &= masked.is_none();

                array_filters.check_path(checked_path, &mut used, model).map_err(located)?;
                let action = (operator.value)(operand, &here)?;
                if let Action::Pull(Removal::Passing(test)) = &action {
                    has_replicated_operators &= test.is_replicable();
                }
                if matches!(&action, Action::Set(_)) || matches!(&action, Action::Push(push) if push.only_appends()) {
                    copied_bytes += operand.len();
                }
                if let Action::MovedAway = action {
                    moves_values = true;
                    let to = rename_target(checked_path, operand).map_err(located)?;
                    changes.insert(to.text(), &here.text, Action::MovedFrom(Path::unchecked(&path)), model)?;
                }
                changes.insert(&path, &here.text, action, model)?;
            }
        }
        has_replicated_operators &= !changes.list.iter().any(|(name, _)| is_insert_only(name));
        array_filters.check_used(&used, &top.below("arrayFilters"))?;
        let operand_depth = (!moves_values).then(|| Shape::of(&json).depth);
        Ok(Update {
            array_filters,
            bytes,
            copied_bytes,
            operand_depth,
            has_replicated_operators,
            ..Update::of(Form::Changes(changes), model)
        })
    }
}

/// Rejects an operator that would write a private key. If it removes one, returns a stand-in for validating its path.
fn masked_path(operator: &str, path: &str, operand: Value<'_>) -> Result<Option<String>> {
    match operator {
        "$unset" => {}
        "$rename" if operand.kind() == Kind::String => private_keys::check_path(&operand.text())?,
        _ => private_keys::check_path(path)?,
    }
    Ok(private_keys::masked_path(path))
}

/// Validates both paths of a `$rename`, and returns its target.
fn rename_target(path: &str, operand: Value<'_>) -> Result<Path> {
    if operand.kind() != Kind::String {
        return Err(Error::bad_request(format!("$rename takes a path as text, not {}", quoted(operand))));
    }
    let target = operand.text();
    if path.contains(".$") || target.contains(".$") {
        return Err(Error::bad_request("$rename does not support positional operators"));
    }
    Path::parse(path, operand.model())?;
    Path::parse(&target, operand.model())
}

fn limit(operand: Value<'_>, at: &ParseContext) -> Result<Limit> {
    if !literal::occurs_in(operand) {
        return Ok(Limit { value: operand.into(), has_date: false });
    }
    Ok(Limit { value: literal::stored(operand).map_err(|message| at.error(message))?.into(), has_date: true })
}

fn number(name: &str, operand: Value<'_>, at: &ParseContext) -> Result<Numeric> {
    if operand.kind() != Kind::Number {
        return Err(caused_by(
            at.error(format!("{name} takes a number, not {}", quoted(operand))),
            ValueFault::TypeMismatch,
            at.model,
        ));
    }
    Numeric::of(operand).map_err(|error| at.error(error.message()))
}

fn pop(operand: Value<'_>, at: &ParseContext) -> Result<Action> {
    match operand.integer() {
        Some(end @ (1 | -1)) => Ok(Action::Pop { first: end < 0 }),
        _ => Err(at.error(format!("$pop takes 1 (the last) or -1 (the first), not {}", quoted(operand)))),
    }
}

fn bits(operand: Value<'_>, at: &ParseContext) -> Result<Action> {
    let invalid = || at.error(format!("$bit takes {{\"and\"|\"or\"|\"xor\": integer}}, not {}", quoted(operand)));
    let operations = operand.members().map(|(name, mask)| {
        let operation: BitOperation = match &*name {
            "and" => |a, b| a & b,
            "or" => |a, b| a | b,
            "xor" => |a, b| a ^ b,
            _ => return None,
        };
        Some((operation, super::apply::bit_operand(mask)?))
    });
    operations.collect::<Option<Vec<_>>>().filter(|all| !all.is_empty()).map(Action::Bits).ok_or_else(invalid)
}

fn current_date(operand: Value<'_>, at: &ParseContext) -> Result<Action> {
    match operand.bytes() {
        b"true" | br#"{"$type":"date"}"# => Ok(Action::Now { in_ms: false }),
        b"false" if at.follows_mongodb() => Ok(Action::Now { in_ms: false }),
        br#"{"$type":"timestamp"}"# => Ok(Action::Now { in_ms: true }),
        _ => {
            let forms = "true (a date as text) or {\"$type\":\"timestamp\"} (milliseconds since 1970)";
            Err(at.error(format!("$currentDate takes {forms}, not {}", quoted(operand))))
        }
    }
}
