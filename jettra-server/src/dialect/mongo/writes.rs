//! The mongosh methods that update documents: `updateOne`, `findOneAndUpdate`, `bulkWrite` and their kin.

use super::call::{Call, Options};
use crate::dialect::{BulkOperation, Change, Modification, Statement};
use crate::document::compose::ObjectWriter;
use crate::document::names::shown;
use crate::document::value::{Kind, Value};
use crate::document::{CollectionName, Sort};
use crate::error::Result;
use crate::query::logical::FindProjection;
use crate::state::Image;

/// The operations of `bulkWrite`, each with the names of its positional arguments. Other members are its options.
const BULK_OPERATIONS: [(&str, &[&str]); 6] = [
    ("insertOne", &["document"]),
    ("updateOne", &["filter", "update"]),
    ("updateMany", &["filter", "update"]),
    ("replaceOne", &["filter", "replacement"]),
    ("deleteOne", &["filter"]),
    ("deleteMany", &["filter"]),
];

/// Parses a filter, the change that the method's name calls for, and options, which may also be among `extra`.
fn modification(call: &mut Call, extra: &[&'static str]) -> Result<(Modification, Options)> {
    let extra = &[extra, &["collation"]].concat();
    let (mut condition, method) = (call.condition()?, call.method.clone());
    let (change, options) = match &*method {
        "deleteOne" | "deleteMany" | "findOneAndDelete" => (None, call.options(extra)?),
        _ => change(call, extra).map(|(change, options)| (Some(change), options))?,
    };
    let sort = call.model.value(&options.json).member("sort").map(Sort::of_json).transpose();
    let sort = sort.map_err(|error| options.place.named_in(error))?.unwrap_or_else(|| Sort::by_id(call.model));
    condition.collation = options.collation()?;
    let (is_many, is_upsert) = (method.ends_with("Many"), options.truth("upsert")?);
    Ok((Modification { condition, change, is_many, is_upsert, sort }, options))
}

fn change(call: &mut Call, extra: &[&'static str]) -> Result<(Change, Options)> {
    let is_replacement = matches!(&*call.method, "replaceOne" | "findOneAndReplace");
    let wanted = if is_replacement { "a document" } else { "operators such as {$set: {a: 1}}" };
    let kinds: &[Kind] = if is_replacement { &[Kind::Object] } else { &[Kind::Object, Kind::Array] };
    let (place, json) = call.value(kinds, wanted)?;
    let is_pipeline = call.model.value(&json).kind() == Kind::Array;
    let has_operators = call.model.value(&json).members().any(|(name, _)| name.starts_with('$'));
    let (updates, replaces) = match call.method.starts_with("find") {
        true => ("findOneAndUpdate", "findOneAndReplace"),
        false => ("updateOne and updateMany", "replaceOne"),
    };
    if is_replacement && has_operators {
        return Err(place.error(format!("{replaces} takes a whole document; operators are for {updates}")));
    }
    if !is_replacement && !has_operators && !is_pipeline {
        return Err(place.error(format!("{} takes {wanted}; for a whole document use {replaces}", call.method)));
    }
    let own: &[&'static str] = if has_operators { &["upsert", "arrayFilters"] } else { &["upsert"] };
    let options = call.options(&[own, extra].concat())?;
    let change = match call.model.value(&options.json).member("arrayFilters") {
        Some(filters) => Change::Filtered { operators: json, array_filters: filters.to_vec() },
        None if is_pipeline => Change::Pipeline(json),
        None if is_replacement => Change::Replacement(json),
        None => Change::Operators(json),
    };
    change.editor(call.model).map_err(|error| place.named_in(error))?;
    Ok((change, options))
}

pub(super) fn update(call: &mut Call, collection: CollectionName) -> Result<Statement> {
    Ok(Statement::Modify { collection, modification: Box::new(modification(call, &[])?.0) })
}

pub(super) fn find_and_modify(call: &mut Call, collection: CollectionName) -> Result<Statement> {
    let extra: &[_] = match &*call.method {
        "findOneAndDelete" => &["sort", "projection"],
        _ => &["sort", "projection", "returnDocument", "returnNewDocument"],
    };
    let (modification, options) = modification(call, extra)?;
    let image = options.read("returnDocument", "\"before\" or \"after\"", |json| match &*json.text() {
        "before" => Some(Image::Before),
        "after" => Some(Image::After),
        _ => None,
    })?;
    let image = image.unwrap_or(if options.truth("returnNewDocument")? { Image::After } else { Image::Before });
    let fields = options
        .read("projection", "an object", |json| (json.kind() == Kind::Object).then(|| FindProjection::of_json(json)))?;
    let fields = fields
        .transpose()
        .map_err(|error| options.place.named_in(error))?
        .unwrap_or_else(|| FindProjection::whole(call.model));
    Ok(Statement::FindAndModify { collection, modification: Box::new(modification), image, fields })
}

pub(super) fn bulk(call: &mut Call, collection: CollectionName) -> Result<Statement> {
    let (place, json) = call.value(&[Kind::Array], "a list of operations")?;
    let operation = |(n, json): (usize, Value<'_>)| {
        let mut members = json.members();
        let found = members.next().filter(|_| members.next().is_none()).and_then(|(name, arguments)| {
            BULK_OPERATIONS.iter().find(|(known, _)| *known == name).map(|operation| (operation, arguments))
        });
        let Some(((method, names), arguments)) = found else {
            let known = BULK_OPERATIONS.map(|(name, _)| name).join(", ");
            return Err(place.error(format!("operation {n} must be an object with exactly one of {known}")));
        };
        let positional = names.iter().map(|name| {
            let missing = || place.error(format!("operation {n}: {method} requires {}", shown(name)));
            arguments.member(name).map(|argument| argument.to_vec()).ok_or_else(missing)
        });
        let mut all = positional.collect::<Result<Vec<_>>>()?;
        all.push(without(arguments, names));
        bulk_operation(&mut Call::of(method, place, all, call.model)).map_err(|error| error.with_operation(n as u64))
    };
    let operations = call.model.value(&json).elements().enumerate().map(operation).collect::<Result<Vec<_>>>()?;
    if operations.is_empty() {
        return Err(place.error("bulkWrite takes a non-empty list of operations"));
    }
    let options = call.options(&["ordered"])?;
    let is_ordered = call.model.value(&options.json).member("ordered").is_none() || options.truth("ordered")?;
    Ok(Statement::Bulk { collection, operations: operations.into(), is_ordered, may_split: false })
}

fn bulk_operation(call: &mut Call) -> Result<BulkOperation> {
    if call.method != "insertOne" {
        return Ok(BulkOperation::Modify(Box::new(modification(call, &[])?.0)));
    }
    let (_, document) = call.value(&[Kind::Object], "a document")?;
    call.options(&[])?;
    Ok(BulkOperation::Insert(document.into()))
}

fn without(object: Value<'_>, names: &[&str]) -> Vec<u8> {
    let mut out = Vec::new();
    let mut writer = ObjectWriter::new(&mut out);
    for (name, value) in object.members().filter(|(name, _)| !names.contains(&&**name)) {
        writer.key(&name).extend_from_slice(&value);
    }
    writer.end();
    out
}
