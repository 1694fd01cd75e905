//! A value with its type and its printable text.

use crate::output::fields;
use crate::text::{self, mongosh};

/// Deeper values are shown as compact JSON, which limits recursion and indentation.
const MAX_DEPTH: usize = 24;

/// A parsed value. Only the names of fields may contain control characters.
pub enum Value {
    Scalar {
        /// The type, as the `$type` filter names it.
        kind: &'static str,
        /// Text that reads back as the value.
        literal: String,
        /// Text for a column whose header names the type.
        bare: String,
    },
    Array(Vec<Value>),
    Object(Vec<(String, Value)>),
}

impl Value {
    /// Parses JSON, or Extended JSON if `is_typed`.
    pub fn parse(json: &str, is_typed: bool) -> Value {
        parse(json.trim(), is_typed, 0)
    }

    pub fn kind(&self) -> &'static str {
        match self {
            Value::Scalar { kind, .. } => kind,
            Value::Array(_) => "array",
            Value::Object(_) => "object",
        }
    }

    /// Whether the value is or contains a document with fields.
    pub fn is_nested(&self) -> bool {
        match self {
            Value::Scalar { .. } => false,
            Value::Array(elements) => elements.iter().any(Value::is_nested),
            Value::Object(members) => !members.is_empty(),
        }
    }
}

/// A string in double quotes, in which only quotes, backslashes and control characters are escaped.
pub fn quoted(string: &str) -> String {
    text::compact(&serde_json::Value::from(string).to_string())
}

fn parse(json: &str, is_typed: bool, depth: usize) -> Value {
    if is_typed && let Some((literal, _)) = mongosh::wrapper(json) {
        return constructed(literal);
    }
    if let Some(string) = fields::string(json) {
        let literal = quoted(&string);
        let is_ambiguous = matches!(&*string, "" | "null") || string.trim() != string;
        let bare = if is_ambiguous { literal.clone() } else { text::plain(&string) };
        return Value::Scalar { kind: "string", literal, bare };
    }

    let kind = match json.bytes().next() {
        Some(b'{') => "object",
        Some(b'[') => "array",
        Some(b'"') => "string",
        Some(b't' | b'f') => "bool",
        Some(b'n') => "null",
        _ if !is_typed => "number",
        _ if json.parse::<i32>().is_ok() => "int",
        _ if json.parse::<i64>().is_ok() => "long",
        _ => "double",
    };
    let child = |json: &str| parse(json, is_typed, depth + 1);
    if kind == "object"
        && depth < MAX_DEPTH
        && let Some(members) = fields::members(json)
    {
        return Value::Object(members.into_iter().map(|(name, json)| (name.into_owned(), child(json))).collect());
    }
    if kind == "array"
        && depth < MAX_DEPTH
        && let Ok(elements) = jettra_client::json::elements(json)
    {
        return Value::Array(elements.into_iter().map(child).collect());
    }

    let literal = text::compact(json);
    Value::Scalar { kind, bare: literal.clone(), literal }
}

/// The value of a constructor call such as `Long('5')`.
fn constructed(literal: String) -> Value {
    let (name, arguments) = literal.split_once('(').unwrap_or_default();
    let kind = match name {
        "ObjectId" => "objectId",
        "ISODate" => "date",
        "Int32" => "int",
        "Long" => "long",
        "Double" => "double",
        "Decimal128" => "decimal",
        "Timestamp" => "timestamp",
        "BSONRegExp" => "regex",
        "MinKey" => "minKey",
        "MaxKey" => "maxKey",
        _ => "binData",
    };

    let argument = arguments.strip_prefix('\'').and_then(|rest| rest.strip_suffix("')"));
    let bare = match (kind, argument) {
        ("regex" | "binData", _) | (_, None) => literal.clone(),
        ("date", Some(date)) => date.trim_end_matches('Z').trim_end_matches(".000").replace('T', " "),
        (_, Some(argument)) => argument.to_owned(),
    };
    Value::Scalar { kind, literal, bare }
}
