//! Inserts, updates and deletes.

use std::sync::Arc;

use bson::{RawBsonRef, RawDocument};

use super::arguments::{Parser, admit, collation, parse_cost};
use super::hint::hinted_index;
use super::{timestamps, type_loss};
use crate::dialect::{BulkOperation, BulkOperations, Change, Condition, Modification, Operation};
use crate::document::ValueModel;
use crate::document::extended::id;
use crate::error::{Error, Result};
use crate::mongo::decode::{self, Target};
use crate::mongo::encode::Writer;
use crate::mongo::failure::{Cause, fail, write_brief_error, write_error};
use crate::mongo::fields::{Fields, missing};
use crate::mongo::request::{Reply, Request};
use crate::query::logical::FindProjection;
use crate::service::bulk_write::BulkResult;
use crate::service::execute::Outcome;
use crate::service::parsing::ParseCost;
use crate::service::{Namespace, access};
use crate::state::Image;

/// Later errors of one reply have no message, so that the reply stays small.
const MAX_ERROR_MESSAGES: usize = 1_000;
/// The fields of a statement of `update`.
pub const UPDATE_FIELDS: &[&str] = &["q", "u", "upsert", "multi", "arrayFilters", "sort", "hint", "collation"];
/// The fields of a statement of `delete`.
pub const DELETE_FIELDS: &[&str] = &["q", "limit", "hint", "collation"];

/// Checks the user's rights, and returns the namespace with its value model. `may_insert` creates a missing database.
async fn target(request: &Request<'_>, may_insert: bool) -> Result<(Namespace, Parser)> {
    let (db, col) = request.namespace()?;
    // The service checks the further permission for updates and deletes.
    access::check_change(&request.context.principal, access::INSERT, &db, &col)?;
    let model = if may_insert { request.ensure_database(&db).await? } else { request.model(&db).await };
    if model.is_json() && request.fields.is_set("bypassDocumentValidation")? {
        return Err(crate::mongo::failure::unsupported("bypassDocumentValidation in a json database"));
    }
    Ok(((db, col), Parser::new(model, request.fields)?))
}

pub async fn insert(request: &Request<'_>) -> Result<Reply> {
    let documents = request.documents("documents")?;
    if let Some(rejection) = super::dumps::reject_users(request, &documents)? {
        return Ok(rejection);
    }

    let (namespace, parser) = target(request, true).await?;
    let parse = |n: usize| {
        let mut json = decode::to_json(RawBsonRef::Document(documents[n]), Target::data(parser.model))?;
        timestamps::fill(request, documents[n], &mut json)?;
        Ok(BulkOperation::Insert(json.into()))
    };
    // Documents stay text, which needs no admission.
    let operations = BulkOperations { costs: vec![ParseCost::default(); documents.len()], parse: Arc::new(parse) };
    let (result, mut reply) = run(request, &namespace, parser.model, operations).await?;
    if !result.summary.inserted.is_empty() {
        type_loss::record(request, &namespace, parser.model, documents.iter().copied().map(RawBsonRef::Document));
    }

    reply.body.count("n", result.summary.inserted.len() as u64);
    Ok(reply)
}

pub async fn update(request: &Request<'_>) -> Result<Reply> {
    let statements = statements(request, "updates", UPDATE_FIELDS)?;
    let (namespace, parser) =
        target(request, statements.iter().any(|(statement, _)| statement.is_set("upsert") == Ok(true))).await?;
    let (BulkResult { summary, .. }, mut reply) =
        modify(request, &namespace, &parser, &statements, parse_update).await?;
    if summary.modified > 0 || !summary.upserted.is_empty() {
        let stored = statements.iter().flat_map(|(statement, _)| type_loss::stored_parts(statement, "u", "q"));
        type_loss::record(request, &namespace, parser.model, stored);
    }

    let out = &mut reply.body;
    out.count("n", summary.matched + summary.upserted.len() as u64);
    out.count("nModified", summary.modified);
    if !summary.upserted.is_empty() {
        out.array("upserted");
        for (n, (index, id)) in summary.upserted.iter().enumerate() {
            out.document(n);
            out.count("index", *index as u64);
            write_id(out, "_id", id, parser.model)?;
            out.end();
        }
        out.end();
    }
    Ok(reply)
}

pub fn parse_update(parser: &Parser, statement: &Fields<'_>) -> Result<Modification> {
    let (change, is_many) = (change(parser, statement, "u")?.ok_or_else(|| missing("u"))?, statement.is_set("multi")?);
    if is_many && (matches!(change, Change::Replacement(_)) || statement.get("sort").is_some()) {
        return Err(fail(Cause::FAILED_TO_PARSE, "multi cannot be combined with a replacement or a sort"));
    }
    statement.document("q")?.ok_or_else(|| missing("q"))?;
    let (condition, sort) = (condition(parser, statement, "q")?, parser.sort(statement)?);
    Ok(Modification { condition, change: Some(change), is_many, is_upsert: statement.is_set("upsert")?, sort })
}

pub async fn delete(request: &Request<'_>) -> Result<Reply> {
    let statements = statements(request, "deletes", DELETE_FIELDS)?;
    let (namespace, parser) = target(request, false).await?;
    let (result, mut reply) = modify(request, &namespace, &parser, &statements, parse_delete).await?;
    reply.body.count("n", result.summary.deleted);
    Ok(reply)
}

pub fn parse_delete(parser: &Parser, statement: &Fields<'_>) -> Result<Modification> {
    let limit = statement
        .count("limit")?
        .filter(|limit| *limit <= 1)
        .ok_or_else(|| fail(Cause::FAILED_TO_PARSE, "limit must be 0 or 1"))?;
    statement.document("q")?.ok_or_else(|| missing("q"))?;
    let (condition, sort) = (condition(parser, statement, "q")?, parser.sort(statement)?);
    Ok(Modification { condition, change: None, is_many: limit == 0, is_upsert: false, sort })
}

pub async fn find_and_modify(request: &Request<'_>) -> Result<Reply> {
    let fields = request.fields;
    let (is_upsert, is_remove, is_new) = (fields.is_set("upsert")?, fields.is_set("remove")?, fields.is_set("new")?);
    let (namespace, parser) = target(request, is_upsert).await?;
    let hint = hinted_index(request, &namespace, fields).await?;
    let (cost, _permit) = admit(request).await?;
    let (mut modification, model) = (cost.run(|| parse_find_and_modify(&parser, fields))?, parser.model);
    hint.steer(&mut modification);
    timestamps::fill_replacement(request, fields.get("update"), &mut modification)?;
    let projection = parser.variables.bind_projection(fields.object("fields", Target::query(model))?)?;
    let operation = Operation::FindAndModify {
        collection: namespace.1.clone(),
        modification: Box::new(modification),
        image: if is_new { Image::After } else { Image::Before },
        fields: cost.run(|| FindProjection::of_json(model.value(&projection)))?,
    };
    let Outcome::Modified(result) = request.execute(namespace.0.clone(), model, operation).await? else {
        return Err(Outcome::unexpected());
    };
    if !is_remove && (result.matched > 0 || result.upserted.is_some()) {
        type_loss::record(request, &namespace, model, type_loss::stored_parts(fields, "update", "query"));
    }

    let mut reply = Reply { index: request.write_index(result.rev, result.index), ..Reply::empty() };
    let out = &mut reply.body;
    out.document("lastErrorObject");
    out.count("n", result.matched + u64::from(result.upserted.is_some()));
    if !is_remove {
        out.json("updatedExisting", (result.matched > 0).to_string().as_bytes(), model)?;
    }
    result.upserted.iter().try_for_each(|id| write_id(out, "upserted", id, model))?;
    out.end();
    out.json("value", result.document.as_deref().unwrap_or(b"null"), model)?;
    Ok(reply)
}

pub fn parse_find_and_modify(parser: &Parser, fields: &Fields<'_>) -> Result<Modification> {
    let (is_upsert, is_remove) = (fields.is_set("upsert")?, fields.is_set("remove")?);
    let change = change(parser, fields, "update")?;
    if change.is_some() == is_remove || (is_remove && (is_upsert || fields.is_set("new")?)) {
        return Err(fail(
            Cause::FAILED_TO_PARSE,
            "findAndModify takes either update, or remove without upsert and new",
        ));
    }
    let condition = condition(parser, fields, "query")?;
    Ok(Modification { condition, change, is_many: false, is_upsert, sort: parser.sort(fields)? })
}

/// The filter in the field `name`, with the collation of its statement.
fn condition(parser: &Parser, fields: &Fields<'_>, name: &str) -> Result<Condition> {
    let mut condition = Condition::from(parser.filter(fields, name)?);
    condition.collation = collation(fields)?;
    Ok(condition)
}

fn statements<'a>(request: &Request<'a>, name: &str, options: &[&str]) -> Result<Vec<(Fields<'a>, &'a RawDocument)>> {
    let parse = |statement: &'a RawDocument| {
        let fields = Fields::of(statement)?;
        fields.check_known(name, |field| options.contains(&field))?;
        Ok((fields, statement))
    };
    request.documents(name)?.into_iter().map(parse).collect()
}

/// Runs update or delete statements.
async fn modify(
    request: &Request<'_>,
    namespace: &Namespace,
    parser: &Parser,
    statements: &[(Fields<'_>, &RawDocument)],
    parse: fn(&Parser, &Fields<'_>) -> Result<Modification>,
) -> Result<(BulkResult, Reply)> {
    let (mut hints, mut costs) = (Vec::new(), Vec::new());
    for (statement, document) in statements {
        hints.push(hinted_index(request, namespace, statement).await);
        costs.push(parse_cost(document));
        tokio::task::coop::consume_budget().await;
    }
    let parse = |n: usize| {
        let (hint, mut modification) = (hints[n].clone()?, parse(parser, &statements[n].0)?);
        hint.steer(&mut modification);
        timestamps::fill_replacement(request, statements[n].0.get("u"), &mut modification)?;
        Ok(BulkOperation::Modify(Box::new(modification)))
    };
    run(request, namespace, parser.model, BulkOperations { costs, parse: Arc::new(parse) }).await
}

/// The operators, the pipeline or the replacement in the field `name`.
fn change(parser: &Parser, fields: &Fields<'_>, name: &str) -> Result<Option<Change>> {
    let array_filters = fields.json("arrayFilters", Target::query(parser.model))?.filter(|filters| filters != b"[]");
    let change = match (fields.get(name), array_filters) {
        (None, _) => return Ok(None),
        (Some(RawBsonRef::Array(_)), None) => Change::Pipeline(
            parser.variables.bind_pipeline(fields.json(name, Target::query(parser.model))?.unwrap_or_default())?,
        ),
        (_, array_filters) => {
            let json = fields.object(name, Target::data(parser.model))?;
            let (has_operators, dollar_field) = {
                let mut names = parser.model.value(&json).members().map(|(name, _)| name.starts_with('$'));
                (names.next() == Some(true), names.any(|is_dollar| is_dollar))
            };
            match (has_operators, array_filters) {
                (true, Some(array_filters)) => Change::Filtered { operators: json, array_filters },
                (true, None) => Change::Operators(json),
                (false, _) if dollar_field => {
                    return Err(fail(Cause::DOLLAR_FIELD, "a field of a replacement document cannot begin with $"));
                }
                (false, None) => Change::Replacement(json),
                (false, Some(_)) => return Err(Error::bad_request("arrayFilters requires update operators")),
            }
        }
    };
    Ok(Some(change))
}

/// Runs the statements of a command, and starts its reply with their errors.
async fn run(
    request: &Request<'_>,
    namespace: &Namespace,
    model: ValueModel,
    operations: BulkOperations<'_>,
) -> Result<(BulkResult, Reply)> {
    // The first error aborts a transaction.
    let is_transaction = request.context.transaction.is_some();
    let is_ordered = request.fields.flag("ordered")? != Some(false) || is_transaction;
    let operation = Operation::Bulk { collection: namespace.1.clone(), operations, is_ordered, may_split: true };
    let Outcome::Bulk(result) = request.execute(namespace.0.clone(), model, operation).await? else {
        return Err(Outcome::unexpected());
    };
    let index = request.write_index(result.summary.rev, result.summary.index);
    let mut reply = Reply { index, has_write_errors: !result.errors.is_empty(), ..Reply::empty() };
    if reply.has_write_errors {
        let (out, name) = (&mut reply.body, format!("{}.{}", namespace.0, namespace.1));
        out.array("writeErrors");
        for (n, (index, error)) in result.errors.iter().enumerate() {
            out.document(n);
            out.count("index", *index as u64);
            match n < MAX_ERROR_MESSAGES && out.bytes() < request.server.max_message_bytes() / 8 {
                true => write_error(out, error, &name),
                false => write_brief_error(out, error),
            }
            out.end();
        }
        out.end();
    }
    Ok((result, reply))
}

/// Writes the id of an upserted document.
fn write_id(out: &mut Writer, name: &str, text: &str, model: ValueModel) -> Result<()> {
    if model.is_json() {
        out.string(name, text);
        return Ok(());
    }
    out.json(name, &id::parse(text)?, model)
}
