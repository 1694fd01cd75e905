//! The methods that insert, update and delete documents.

use super::call::{BYPASS_VALIDATION, Call};
use super::options::{Located, Options};
use super::target::Target;
use crate::dialect::action::{Action, Settings};
use crate::dialect::command::{self, Argument, Arguments, Parser};
use crate::dialect::operation::{BulkOperation, Modification, Statement};
use crate::dialect::text::SourcePosition;
use crate::document::ValueModel;
use crate::document::names::quote_truncated;
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};
use crate::limits::BULK_DOCUMENTS;

/// The operations of `bulkWrite`, each with the names of its positional arguments. Other members are its options.
const BULK_OPERATIONS: [(&str, &[&str]); 6] = [
    ("insertOne", &["document"]),
    ("updateOne", &["filter", "update"]),
    ("updateMany", &["filter", "update"]),
    ("replaceOne", &["filter", "replacement"]),
    ("deleteOne", &["filter"]),
    ("deleteMany", &["filter"]),
];
/// The options of a whole command, which one operation of `bulkWrite` cannot have.
const COMMAND_OPTIONS: &[&str] = &["let", BYPASS_VALIDATION];

pub(super) fn insert(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    let collection = target.collection.clone();
    let documents = documents(call)?;
    if command::is_ordered(&call.options(&["ordered", BYPASS_VALIDATION])?)? {
        return Ok(Statement::Insert { collection, documents }.into());
    }

    if documents.len() > BULK_DOCUMENTS {
        return Err(Error::too_large(format!("{} takes at most {BULK_DOCUMENTS} documents", call.method)));
    }
    let inserts: Vec<_> =
        documents.into_iter().map(|json| BulkOperation::Insert { json: json.into(), generated_bytes: 0 }).collect();
    Ok(Statement::Bulk { collection, operations: inserts.into(), is_ordered: false, may_split: false }.into())
}

fn documents(call: &mut Call) -> Result<Vec<Vec<u8>>> {
    let (place, json) = match &*call.method {
        "insertOne" => call.value(&[Kind::Object], "a document"),
        "insertMany" => call.value(&[Kind::Array], "a list of documents"),
        _ => call.value(&[Kind::Object, Kind::Array], "a document, or a list of them"),
    }?;
    if call.model.value(&json).kind() == Kind::Object {
        return Ok(vec![json]);
    }

    // One more than the limit is enough for the caller to reject the list.
    let documents: Vec<_> = call.model.value(&json).elements().take(BULK_DOCUMENTS + 1).collect();
    if documents.is_empty() || documents.iter().any(|document| document.kind() != Kind::Object) {
        return Err(place.error(format!("{} takes a non-empty list of documents", call.method)));
    }
    Ok(documents.iter().map(|document| document.to_vec()).collect())
}

/// The updates, replacements and deletes that return a summary.
pub(super) fn modify(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    let statement = statement(call, COMMAND_OPTIONS)?;
    let parser = call.parser(&statement)?;
    let modification = Box::new(modification(&parser, statement, target)?);
    Ok(Statement::Modify { collection: target.collection.clone(), modification }.into())
}

/// The arguments as a statement of the `update` or `delete` command. `extra` names further options.
fn statement(call: &mut Call, extra: &[&str]) -> Result<Options> {
    let filter = call.object()?;
    let filter = filter.ok_or_else(|| call.place.error(format!("{} takes a filter; {{}} is for all", call.method)))?;
    let known = [extra, &["collation", "hint"]].concat();

    let mut statement = match &*call.method {
        "deleteOne" | "deleteMany" | "findOneAndDelete" | "remove" => delete_statement(call, &known),
        _ => update_statement(call, &known),
    }?;
    statement.set("q", filter);
    Ok(statement)
}

fn delete_statement(call: &mut Call, known: &[&str]) -> Result<Options> {
    let mut statement = if call.method == "remove" { remove_options(call, known) } else { call.options(known) }?;
    let is_one = call.method.contains("One") || statement.is_set("justOne")?;
    statement.set("limit", call.implied(u8::from(is_one)));
    Ok(statement)
}

/// The second argument of `remove` is `justOne` or an object with options. A third one has further options.
fn remove_options(call: &mut Call, known: &[&str]) -> Result<Options> {
    let mut options = Options::new(call.model);
    match call.take_if(&[Kind::True, Kind::False, Kind::Number]) {
        Some(just_one) => options.set("justOne", just_one),
        None => options = call.options(&[&["justOne"], known].concat())?,
    }
    call.chained = options;
    call.options(known)
}

fn update_statement(call: &mut Call, known: &[&str]) -> Result<Options> {
    let is_replacement = matches!(&*call.method, "replaceOne" | "findOneAndReplace");
    let is_many = call.method == "updateMany";
    let change = change(call, is_replacement)?;

    let mut own = vec!["upsert"];
    if !is_replacement && call.model.value(&change.1).kind() == Kind::Object {
        own.push("arrayFilters");
    }
    if !is_many {
        own.push("sort");
    }

    let mut statement = call.options(&[&own, known].concat())?;
    statement.set("u", change);
    statement.set("multi", call.implied(is_many));
    Ok(statement)
}

/// The next argument, which must be the kind of change that the name of the method promises.
fn change(call: &mut Call, is_replacement: bool) -> Result<Located> {
    let wanted = if is_replacement { "a document" } else { "operators such as {$set: {a: 1}}" };
    let (place, json) =
        call.value(if is_replacement { &[Kind::Object] } else { &[Kind::Object, Kind::Array] }, wanted)?;
    let is_pipeline = call.model.value(&json).kind() == Kind::Array;
    let has_operators = call.model.value(&json).members().any(|(name, _)| name.starts_with('$'));

    let method = &call.method;
    if is_replacement && has_operators {
        let other = if method.starts_with("find") { "findOneAndUpdate" } else { "updateOne and updateMany" };
        return Err(place.error(format!("{method} takes a whole document; operators are for {other}")));
    }
    if !is_replacement && !has_operators && !is_pipeline {
        let other = if method.starts_with("find") { "findOneAndReplace" } else { "replaceOne" };
        return Err(place.error(format!("{method} takes {wanted}; for a whole document use {other}")));
    }
    Ok((place, json))
}

fn modification(parser: &Parser, mut statement: Options, target: &mut Target<'_>) -> Result<Modification> {
    let parse = if statement.has("u") { command::parse_update } else { command::parse_delete };
    let mut modification = parse(parser, &statement)?;
    check_change(parser, &modification).map_err(|error| statement.locate("u", error))?;
    target.hint(&mut statement)?.steer(&mut modification);
    Ok(modification)
}

/// An invalid change fails the whole text, before anything is written.
fn check_change(parser: &Parser, modification: &Modification) -> Result<()> {
    modification.change.iter().try_for_each(|change| change.editor(parser.model).map(drop))
}

/// `findOneAndUpdate`, `findOneAndReplace` and `findOneAndDelete`.
pub(super) fn find_one_and_modify(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    let is_delete = call.method == "findOneAndDelete";
    let own: &[&str] = if is_delete { &["sort"] } else { &["returnDocument", "returnNewDocument"] };
    let mut fields = statement(call, &[own, &["projection"], COMMAND_OPTIONS].concat())?;

    let is_new = match fields.string("returnDocument")?.as_deref() {
        None => fields.is_set("returnNewDocument")?,
        Some("before") => false,
        Some("after") => true,
        Some(_) => return Err(fields.wrong_type("returnDocument", r#""before" or "after""#)),
    };
    if fields.argument("projection").is_some_and(|projection| projection != Argument::Document) {
        return Err(fields.wrong_type("projection", "a document"));
    }

    fields.set("new", call.implied(is_new));
    fields.set("remove", call.implied(is_delete));
    fields.rename("q", "query");
    fields.rename("u", "update");
    fields.rename("projection", "fields");
    modify_and_return(call, fields, target)
}

pub(super) fn find_and_modify(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    let own = ["query", "update", "remove", "new", "sort", "fields", "upsert", "arrayFilters", "collation", "hint"];
    let fields = call.options(&[&own, COMMAND_OPTIONS].concat())?;
    modify_and_return(call, fields, target)
}

fn modify_and_return(call: &Call, mut fields: Options, target: &mut Target<'_>) -> Result<Action> {
    let parser = Parser::new(call.model, &fields)?;
    let mut modification =
        command::parse_find_and_modify(&parser, &fields).map_err(|error| call.place.named_in(error))?;
    check_change(&parser, &modification).map_err(|error| fields.locate("update", error))?;
    target.hint(&mut fields)?.steer(&mut modification);

    command::returning_document(&parser, &target.collection, &fields, modification).map(Action::from)
}

pub(super) fn bulk(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    let (place, json) = call.value(&[Kind::Array], "a list of operations")?;
    let options = call.options(&[&["ordered"], COMMAND_OPTIONS].concat())?;
    let parser = Parser::new(call.model, &options)?;

    if call.model.value(&json).elements().nth(BULK_DOCUMENTS).is_some() {
        return Err(Error::too_large(format!("bulkWrite takes at most {BULK_DOCUMENTS} operations")));
    }

    let mut operations = Vec::new();
    for (n, operation) in call.model.value(&json).elements().enumerate() {
        let parsed = bulk_operation(&parser, bulk_call(n, place, operation, call.model)?, target);
        operations.push(parsed.map_err(|error| error.with_operation(n as u64))?);
    }
    if operations.is_empty() {
        return Err(place.error("bulkWrite takes a non-empty list of operations"));
    }

    let collection = target.collection.clone();
    let is_ordered = command::is_ordered(&options)?;
    Ok(Statement::Bulk { collection, operations: operations.into(), is_ordered, may_split: false }.into())
}

/// Operation `n` of `bulkWrite` as a call of the method with its name.
fn bulk_call(n: usize, place: SourcePosition, operation: Value<'_>, model: ValueModel) -> Result<Call> {
    let found = BULK_OPERATIONS.iter().find_map(|(method, names)| Some((method, names, operation.member(method)?)));
    let Some((method, names, members)) = found.filter(|_| operation.members().count() == 1) else {
        let known = BULK_OPERATIONS.map(|(name, _)| name).join(", ");
        return Err(place.error(format!("operation {n} must be an object with exactly one of {known}")));
    };

    let mut members = Options::of(&(place, members.to_vec()), operation.model());
    let mut arguments = Vec::new();
    for name in *names {
        let missing = || place.error(format!("operation {n}: {method} requires {}", quote_truncated(name)));
        arguments.push(members.remove(name).ok_or_else(missing)?);
    }
    arguments.push((place, members.to_document(None)));
    Ok(Call::of(method, place, arguments, model))
}

fn bulk_operation(parser: &Parser, mut call: Call, target: &mut Target<'_>) -> Result<BulkOperation> {
    let operation = if call.method == "insertOne" {
        let (_, document) = call.value(&[Kind::Object], "a document")?;
        call.options(&[])?;
        BulkOperation::Insert { json: document.into(), generated_bytes: 0 }
    } else {
        BulkOperation::Modify(Box::new(modification(parser, statement(&mut call, &[])?, target)?))
    };

    if call.settings != Settings::default() {
        return Err(call.place.error("maxTimeMS is an option of bulkWrite, not of one operation"));
    }
    Ok(operation)
}
