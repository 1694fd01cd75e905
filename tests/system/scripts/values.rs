//! Typed values: read from Extended JSON, and printed as mongosh text.

use bson::{Bson, DateTime};
use serde_json::Value;

/// The constructors that a script may call with a string, and their keys in Extended JSON.
pub const CONSTRUCTORS: [(&str, &str); 4] =
    [("NumberLong", "$numberLong"), ("NumberDecimal", "$numberDecimal"), ("ISODate", "$date"), ("ObjectId", "$oid")];

pub fn typed(value: &Value) -> Bson {
    match value {
        Value::Null => Bson::Null,
        Value::Bool(value) => Bson::Boolean(*value),
        Value::String(text) => Bson::String(text.clone()),
        Value::Number(number) => match number.as_i64() {
            Some(whole) => i32::try_from(whole).map_or(Bson::Int64(whole), Bson::Int32),
            None => Bson::Double(number.as_f64().unwrap()),
        },
        Value::Array(elements) => Bson::Array(elements.iter().map(typed).collect()),
        Value::Object(fields) => match fields.iter().next().map(|(name, value)| (name.as_str(), value.as_str())) {
            Some(("$numberLong", Some(text))) => Bson::Int64(text.parse().unwrap()),
            Some(("$numberDouble", Some(text))) => Bson::Double(text.parse().unwrap()),
            Some(("$numberDecimal", Some(text))) => Bson::Decimal128(text.parse().unwrap()),
            Some(("$oid", Some(text))) => Bson::ObjectId(text.parse().unwrap()),
            Some(("$date", Some(text))) => Bson::DateTime(DateTime::parse_rfc3339_str(text).unwrap()),
            Some(("$date", None)) => Bson::DateTime(DateTime::from_millis(typed(&value["$date"]).as_i64().unwrap())),
            _ => Bson::Document(fields.iter().map(|(name, value)| (name.clone(), typed(value))).collect()),
        },
    }
}

/// Two values have the same text only if their types and the order of their fields are the same.
pub fn show(value: &Bson) -> String {
    match value {
        Bson::Document(fields) => {
            let fields: Vec<_> = fields.iter().map(|(name, value)| format!("{name}: {}", show(value))).collect();
            format!("{{{}}}", fields.join(", "))
        }
        Bson::Array(elements) => format!("[{}]", elements.iter().map(show).collect::<Vec<_>>().join(", ")),
        Bson::String(text) => format!("{text:?}"),
        Bson::Double(number) => format!("{number:?}"),
        Bson::Int64(number) => format!("NumberLong(\"{number}\")"),
        Bson::Decimal128(number) => format!("NumberDecimal(\"{number}\")"),
        Bson::DateTime(date) => format!("ISODate(\"{}\")", date.try_to_rfc3339_string().unwrap()),
        other => other.to_string(),
    }
}

/// Removes the null members of a request, which stand for omitted options.
pub fn without_nulls(mut request: Value) -> Value {
    request.as_object_mut().unwrap().retain(|_, value| !value.is_null());
    request
}
