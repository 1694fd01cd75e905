//! Inserts, updates and deletes.

use std::sync::Arc;

use bson::{RawBsonRef, RawDocument, Timestamp};

use super::arguments::{admit, parse_cost};
use super::hint::hinted_index;
use super::type_loss;
use crate::dialect::command::{
    Arguments, Hint, Parser, bypasses_validation, is_ordered, parse_delete, parse_find_and_modify, parse_update,
    returning_document,
};
use crate::dialect::{BulkOperation, BulkOperations, Change, Modification, Operation};
use crate::document::ValueModel;
use crate::document::extended::{Typed, id};
use crate::document::value::compose::ObjectWriter;
use crate::error::{Error, Result};
use crate::mongo::decode::{self, Target};
use crate::mongo::encode::Writer;
use crate::mongo::failure::{Cause, write_brief_error, write_error};
use crate::mongo::fields::Fields;
use crate::mongo::request::{Reply, Request};
use crate::service::budgets::parsing::{ParseCost, off_runtime};
use crate::service::bulk::bulk_write::{BulkResult, MAX_INLINE_BYTES};
use crate::service::catalog::indexes;
use crate::service::execute::Outcome;
use crate::service::{Namespace, access};

/// Later errors of one reply have only their code, so that the reply stays small.
const BRIEF_CODE: Option<fn(&Error) -> i32> = Some(|error| Cause::of(error).code());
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
    bypasses_validation(request.fields, model)?;
    Ok(((db, col), request.parser(model, request.fields).await?))
}

pub async fn insert(request: &Request<'_>) -> Result<Reply> {
    let documents = request.documents("documents")?;
    if let Some(rejection) = super::dumps::reject_users(request, &documents)? {
        return Ok(rejection);
    }

    let (namespace, parser) = target(request, true).await?;
    let parse = |n: usize| {
        let convert = || decode::to_json(RawBsonRef::Document(documents[n]), Target::data(parser.model));
        let mut json = if documents[n].as_bytes().len() > MAX_INLINE_BYTES { off_runtime(convert) } else { convert() }?;
        let sent_bytes = json.len();
        fill_timestamps(request, documents[n], &mut json)?;
        Ok(BulkOperation::Insert { generated_bytes: json.len() - sent_bytes, json: json.into() })
    };
    // Documents stay text, which needs no admission.
    let operations = BulkOperations {
        costs: vec![ParseCost::default(); documents.len()],
        brief_code: BRIEF_CODE,
        parse: Arc::new(parse),
    };
    let (result, mut reply) = run(request, &namespace, parser.model, operations).await?;
    if !result.summary.inserted.is_empty() {
        type_loss::record(request, &namespace, parser.model, documents.iter().copied().map(RawBsonRef::Document));
    }

    reply.body.count("n", result.summary.inserted.len() as u64);
    Ok(reply)
}

pub async fn update(request: &Request<'_>) -> Result<Reply> {
    let statements = Statements::check(request, "updates", UPDATE_FIELDS).await?;
    let (namespace, parser) = target(request, statements.has_upsert).await?;
    let (BulkResult { summary, .. }, mut reply) =
        modify(request, &namespace, &parser, &statements, parse_update).await?;
    if summary.modified > 0 || !summary.upserted.is_empty() {
        let decoded = statements.documents.iter().filter_map(|statement| Fields::of(statement).ok());
        let stored = decoded.flat_map(|statement| type_loss::stored_parts(&statement, "u", "q"));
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

pub async fn delete(request: &Request<'_>) -> Result<Reply> {
    let statements = Statements::check(request, "deletes", DELETE_FIELDS).await?;
    let (namespace, parser) = target(request, false).await?;
    let (result, mut reply) = modify(request, &namespace, &parser, &statements, parse_delete).await?;
    reply.body.count("n", result.summary.deleted);
    Ok(reply)
}

pub async fn find_and_modify(request: &Request<'_>) -> Result<Reply> {
    let fields = request.fields;
    let is_upsert = fields.is_set("upsert")?;
    let is_remove = fields.is_set("remove")?;
    let (namespace, parser) = target(request, is_upsert).await?;
    let hint = hinted_index(request, &namespace, fields).await?;
    let (cost, _permit) = admit(request).await?;
    let (mut modification, model) = (cost.run(|| parse_find_and_modify(&parser, fields))?, parser.model);
    hint.steer(&mut modification);
    fill_replacement_timestamps(request, fields.get("update"), &mut modification)?;
    let operation = cost.run(|| returning_document(&parser, &namespace.1, fields, modification))?;
    let outcome = request.execute(namespace.0.clone(), model, operation).await?;
    let effect = outcome.effect().unwrap_or_default();
    let Outcome::Modified(result) = outcome else {
        return Err(Outcome::unexpected());
    };
    if !is_remove && (result.matched > 0 || result.upserted.is_some()) {
        type_loss::record(request, &namespace, model, type_loss::stored_parts(fields, "update", "query"));
    }

    let mut reply =
        Reply { index: request.write_index(result.rev, result.index), ..Reply::empty() }.with_effect(request, &effect);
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

/// The statements of `update` or `delete`. A decoded one takes many times its size, so each is decoded again in its turn.
struct Statements<'a> {
    documents: Vec<&'a RawDocument>,
    has_upsert: bool,
    /// Whether a hint names a secondary index.
    needs_indexes: bool,
}

impl<'a> Statements<'a> {
    /// Rejects the whole command if a statement has an unknown field.
    async fn check(request: &Request<'a>, name: &str, options: &[&str]) -> Result<Self> {
        let mut statements =
            Statements { documents: request.documents(name)?, has_upsert: false, needs_indexes: false };
        for document in &statements.documents {
            let fields = Fields::of(document)?;
            fields.check_known(name, |field| options.contains(&field))?;
            statements.has_upsert |= fields.is_set("upsert") == Ok(true);
            statements.needs_indexes |= matches!(Hint::built_in(&fields), Ok(None));
            tokio::task::coop::consume_budget().await;
        }
        Ok(statements)
    }
}

/// Runs update or delete statements.
async fn modify(
    request: &Request<'_>,
    namespace: &Namespace,
    parser: &Parser,
    statements: &Statements<'_>,
    parse: fn(&Parser, &dyn Arguments) -> Result<Modification>,
) -> Result<(BulkResult, Reply)> {
    let mut indexes = None;
    if statements.needs_indexes {
        indexes = Some(indexes::for_hints(request.service, &request.context, namespace).await);
    }
    let mut costs = Vec::with_capacity(statements.documents.len());
    for document in &statements.documents {
        costs.push(parse_cost(document));
        tokio::task::coop::consume_budget().await;
    }

    let parse = |n: usize| {
        let statement = Fields::of(statements.documents[n])?;
        let hint = match (Hint::built_in(&statement)?, &indexes) {
            (None, Some(indexes)) => Hint::secondary(&statement, indexes.as_ref().map_err(Clone::clone)?)?,
            (hint, _) => hint.unwrap_or_default(),
        };

        let mut modification = parse(parser, &statement)?;
        hint.steer(&mut modification);
        fill_replacement_timestamps(request, statement.get("u"), &mut modification)?;
        Ok(BulkOperation::Modify(Box::new(modification)))
    };
    run(request, namespace, parser.model, BulkOperations { costs, brief_code: BRIEF_CODE, parse: Arc::new(parse) })
        .await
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
    let is_ordered = is_ordered(request.fields)? || is_transaction;
    let operation = Operation::Bulk { collection: namespace.1.clone(), operations, is_ordered, may_split: true };
    let outcome = request.execute(namespace.0.clone(), model, operation).await?;
    let effect = outcome.effect().unwrap_or_default();
    let Outcome::Bulk(result) = outcome else {
        return Err(Outcome::unexpected());
    };
    let index = request.write_index(result.summary.rev, result.summary.index);
    let mut reply =
        Reply { index, has_write_errors: !result.errors.is_empty(), ..Reply::empty() }.with_effect(request, &effect);
    if reply.has_write_errors {
        let (out, name) = (&mut reply.body, format!("{}.{}", namespace.0, namespace.1));
        out.array("writeErrors");
        for (n, (index, error)) in result.errors.iter().enumerate() {
            out.document(n);
            out.count("index", *index as u64);
            match n < BulkOperations::MAX_DESCRIBED_ERRORS && out.bytes() < request.server.max_message_bytes() / 8 {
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

/// Replaces the empty timestamps in `json`, which is the text of `document`.
/// As in MongoDB, a top-level `Timestamp(0, 0)` in an inserted or replacing document stands for the current time.
fn fill_timestamps(request: &Request<'_>, document: &RawDocument, json: &mut Vec<u8>) -> Result<()> {
    const EMPTY: RawBsonRef<'_> = RawBsonRef::Timestamp(Timestamp { time: 0, increment: 0 });
    let is_timestamp =
        |element: &bson::raw::RawElement<'_>| element.element_type() == bson::spec::ElementType::Timestamp;
    let mut timestamps = document.iter_elements().map_while(Result::ok).filter(is_timestamp);
    if !timestamps.any(|element| element.value().is_ok_and(|value| value == EMPTY))
        || request.fields.is_set("bypassEmptyTsReplacement")?
    {
        return Ok(());
    }
    let (empty, original) = (Typed::Timestamp { seconds: 0, increment: 0 }.to_json(), std::mem::take(json));
    let seconds = (request.service.cluster.time_ms() / 1000) as u32;
    let mut object = ObjectWriter::new(json);
    for (name, value) in ValueModel::Bson.value(&original).members() {
        if name != "_id" && value.bytes() == empty {
            let increment = request.server.counters.timestamps.add(1) as u32;
            Typed::Timestamp { seconds, increment }.write(object.key(&name));
        } else {
            object.key(&name).extend_from_slice(&value);
        }
    }
    object.end();
    Ok(())
}

/// Applies [`fill_timestamps`] to a replacement, which was parsed from `update`.
fn fill_replacement_timestamps(
    request: &Request<'_>,
    update: Option<RawBsonRef<'_>>,
    modification: &mut Modification,
) -> Result<()> {
    match (update, &mut modification.change) {
        (Some(RawBsonRef::Document(document)), Some(Change::Replacement(json))) => {
            fill_timestamps(request, document, json)
        }
        _ => Ok(()),
    }
}
