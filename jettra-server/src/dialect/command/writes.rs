//! The statements of `update` and `delete`, and `findAndModify`.

use super::arguments::{Argument, Arguments, Usage, missing, unsupported};
use super::parser::{Parser, collation};
use crate::dialect::change::Change;
use crate::dialect::operation::{Condition, Modification, Statement};
use crate::document::{CollectionName, ValueModel};
use crate::error::{Error, Result, ValueFault};
use crate::state::Image;

/// Whether the first failed statement ends the command.
pub fn is_ordered(command: &dyn Arguments) -> Result<bool> {
    Ok(command.flag("ordered")? != Some(false))
}

/// The argument `bypassDocumentValidation` of a write to a database of this model.
pub fn bypasses_validation(command: &dyn Arguments, model: ValueModel) -> Result<bool> {
    const NAME: &str = "bypassDocumentValidation";
    if model.is_json() && command.is_set(NAME)? {
        return Err(command.locate(NAME, unsupported(format_args!("{NAME} in a json database"))));
    }
    Ok(command.is_set(NAME) == Ok(true))
}

pub fn parse_update(parser: &Parser, statement: &dyn Arguments) -> Result<Modification> {
    let change = change(parser, statement, "u")?.ok_or_else(|| missing("u"))?;
    let is_many = statement.is_set("multi")?;
    if is_many && (matches!(change, Change::Replacement(_)) || statement.has("sort")) {
        return Err(ValueFault::FailedToParse.error("multi cannot be combined with a replacement or a sort"));
    }

    let condition = required_condition(parser, statement)?;
    let sort = parser.sort(statement)?;
    Ok(Modification { condition, change: Some(change), is_many, is_upsert: statement.is_set("upsert")?, sort })
}

pub fn parse_delete(parser: &Parser, statement: &dyn Arguments) -> Result<Modification> {
    let Some(limit @ (0 | 1)) = statement.count("limit")? else {
        return Err(ValueFault::FailedToParse.error("limit must be 0 or 1"));
    };

    let condition = required_condition(parser, statement)?;
    let sort = parser.sort(statement)?;
    Ok(Modification { condition, change: None, is_many: limit == 0, is_upsert: false, sort })
}

pub fn parse_find_and_modify(parser: &Parser, fields: &dyn Arguments) -> Result<Modification> {
    let is_upsert = fields.is_set("upsert")?;
    let is_remove = fields.is_set("remove")?;
    let change = change(parser, fields, "update")?;
    if change.is_some() == is_remove || (is_remove && (is_upsert || fields.is_set("new")?)) {
        let message = "findAndModify takes either update, or remove without upsert and new";
        return Err(ValueFault::FailedToParse.error(message));
    }

    let condition = condition(parser, fields, "query")?;
    Ok(Modification { condition, change, is_many: false, is_upsert, sort: parser.sort(fields)? })
}

/// Completes a `findAndModify` with the version and the fields of the document that it returns.
pub fn returning_document(
    parser: &Parser,
    collection: &CollectionName,
    fields: &dyn Arguments,
    modification: Modification,
) -> Result<Statement> {
    Ok(Statement::FindAndModify {
        collection: collection.clone(),
        modification: Box::new(modification),
        image: if fields.is_set("new")? { Image::After } else { Image::Before },
        fields: parser.projection(fields, "fields")?,
    })
}

fn required_condition(parser: &Parser, statement: &dyn Arguments) -> Result<Condition> {
    if statement.has("q") { condition(parser, statement, "q") } else { Err(missing("q")) }
}

/// The filter in the field `name`, with the collation of its statement.
fn condition(parser: &Parser, fields: &dyn Arguments, name: &str) -> Result<Condition> {
    let mut condition = Condition::from(parser.filter(fields, name)?);
    condition.collation = collation(fields)?;
    Ok(condition)
}

/// The operators, the pipeline or the replacement in the field `name`.
fn change(parser: &Parser, fields: &dyn Arguments, name: &str) -> Result<Option<Change>> {
    let array_filters = fields.to_json("arrayFilters", Usage::Query(parser.model))?.filter(|filters| filters != b"[]");
    let Some(argument) = fields.argument(name) else { return Ok(None) };
    if argument == Argument::Array && array_filters.is_none() {
        let stages = fields.to_json(name, Usage::Query(parser.model))?.unwrap_or_default();
        return Ok(Some(Change::Pipeline(parser.variables.bind_pipeline(stages)?)));
    }

    let json = fields.to_object(name, Usage::Data(parser.model))?;
    let first_operator = parser.model.value(&json).members().position(|(name, _)| name.starts_with('$'));
    let change = match (first_operator, array_filters) {
        (Some(0), Some(array_filters)) => Ok(Change::Filtered { operators: json, array_filters }),
        (Some(0), None) => Ok(Change::Operators(json)),
        (Some(_), _) => Err(ValueFault::DollarField.error("a field of a replacement document cannot begin with $")),
        (None, None) => Ok(Change::Replacement(json)),
        (None, Some(_)) => Err(Error::bad_request("arrayFilters requires update operators")),
    };
    change.map(Some).map_err(|error| fields.locate(name, error))
}
