//! The BSON types by name and number, as `$type` and `$convert` use them.

use super::Typed;
use crate::document::value::{Kind, Value};

/// A BSON type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct BsonType {
    pub name: &'static str,
    pub number: i64,
    /// The class of values that it is compared with.
    pub kind: Kind,
}

const TYPES: [(&str, i64, Kind); 21] = [
    ("double", 1, Kind::Number),
    ("string", 2, Kind::String),
    ("object", 3, Kind::Object),
    ("array", 4, Kind::Array),
    ("binData", 5, Kind::Binary),
    ("undefined", 6, Kind::Undefined),
    ("objectId", 7, Kind::ObjectId),
    ("bool", 8, Kind::False),
    ("date", 9, Kind::Date),
    ("null", 10, Kind::Null),
    ("regex", 11, Kind::Regex),
    ("dbPointer", 12, Kind::DbPointer),
    ("javascript", 13, Kind::Code),
    ("symbol", 14, Kind::String),
    ("javascriptWithScope", 15, Kind::Code),
    ("int", 16, Kind::Number),
    ("timestamp", 17, Kind::Timestamp),
    ("long", 18, Kind::Number),
    ("decimal", 19, Kind::Number),
    ("minKey", -1, Kind::MinKey),
    ("maxKey", 127, Kind::MaxKey),
];

impl BsonType {
    /// The type that a JSON string or number names.
    pub fn named(json: Value<'_>) -> Option<BsonType> {
        let (text, integer) = (json.text(), json.integer());
        let found = TYPES.iter().find(|(name, number, _)| *name == text || integer == Some(*number));
        found.map(|&(name, number, kind)| BsonType { name, number, kind })
    }

    /// The name of a value's type.
    pub fn name_of(json: Value<'_>) -> &'static str {
        match (json.kind(), Typed::parse(json.bytes())) {
            (_, Some(Typed::Int(_))) => "int",
            (_, Some(Typed::Long(_))) => "long",
            (_, Some(Typed::Decimal(_))) => "decimal",
            (_, Some(Typed::Symbol(_))) => "symbol",
            (_, Some(Typed::Code { scope: Some(_), .. })) => "javascriptWithScope",
            (Kind::True, _) => "bool",
            (kind, _) => TYPES.iter().find(|(.., known)| *known == kind).map_or("null", |(name, ..)| name),
        }
    }
}
