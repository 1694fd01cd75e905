//! Finds the ObjectIds and dates that a write to a `json` database stores as strings, and records them for the doctor.

use bson::RawBsonRef;

use crate::document::ValueModel;
use crate::document::json::MAX_DEPTH;
use crate::mongo::fields::Fields;
use crate::mongo::request::Request;
use crate::service::Namespace;

/// Inspects the documents, updates or stages that a command has written with, and its variables.
pub fn record<'a>(
    request: &Request<'_>,
    namespace: &Namespace,
    model: ValueModel,
    values: impl IntoIterator<Item = RawBsonRef<'a>>,
) {
    let is_typed = |value: RawBsonRef<'_>| has_typed_value(value, MAX_DEPTH);
    if model.is_json() && (values.into_iter().any(is_typed) || request.fields.get("let").is_some_and(is_typed)) {
        request.service.cluster.status.type_losses.record(&namespace.0, &namespace.1);
    }
}

/// The parts of an update statement that can be stored: the field `update`, and for an upsert the field `filter`.
pub fn stored_parts<'a>(
    statement: &Fields<'a>,
    update: &str,
    filter: &str,
) -> impl Iterator<Item = RawBsonRef<'a>> + use<'a> {
    let seed = statement.get(filter).filter(|_| statement.is_set("upsert") == Ok(true));
    statement.get(update).into_iter().chain(seed)
}

fn has_typed_value(value: RawBsonRef<'_>, depth: usize) -> bool {
    let Some(depth) = depth.checked_sub(1) else { return false };
    match value {
        RawBsonRef::ObjectId(_) | RawBsonRef::DateTime(_) | RawBsonRef::String("$$NOW") => true,
        RawBsonRef::Array(array) => array.into_iter().map_while(Result::ok).any(|value| has_typed_value(value, depth)),
        RawBsonRef::Document(document) => {
            document.iter().map_while(Result::ok).any(|(name, value)| match name.as_str() {
                "$currentDate" => true,
                "$match" | "$pull" | "$pullAll" => false,
                _ => has_typed_value(value, depth),
            })
        }
        _ => false,
    }
}
