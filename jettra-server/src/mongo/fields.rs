//! The arguments of a command, or of one of its statements.

use bson::{RawBsonRef, RawDocument};

use super::decode::{self, Target};
use super::failure::{Cause, fail, unsupported};
pub use crate::dialect::command::missing;
use crate::dialect::command::{Argument, Arguments, Usage};
use crate::document::extended::Typed;
use crate::document::number::numeric::Numeric;
use crate::document::parsing::context::cut;
use crate::document::{ValueModel, json};
use crate::error::{Error, Result};

const MAX_FIELDS: usize = 64;
/// A driver adds about six fields to those of a command.
const USUAL_FIELDS: usize = 14;

/// The arguments that every command accepts. Every write is on a majority's disks, whatever its `writeConcern`.
pub const GENERIC: [&str; 16] = [
    "$db",
    "lsid",
    "txnNumber",
    "$clusterTime",
    "$readPreference",
    "autocommit",
    "startTransaction",
    "readConcern",
    "writeConcern",
    "maxTimeMS",
    "comment",
    "readOnce",
    "bypassEmptyTsReplacement",
    "apiVersion",
    "apiStrict",
    "apiDeprecationErrors",
];

/// The fields of a document, by name. A field that is null counts as absent.
pub struct Fields<'a>(Vec<(&'a str, RawBsonRef<'a>)>);

impl<'a> Fields<'a> {
    pub fn of(document: &'a RawDocument) -> Result<Fields<'a>> {
        let mut fields = Vec::with_capacity(USUAL_FIELDS);
        for field in document {
            let (name, value) = field.map_err(decode::invalid)?;
            if fields.len() == MAX_FIELDS || fields.iter().any(|(known, _)| *known == name.as_str()) {
                return Err(fail(
                    Cause::FAILED_TO_PARSE,
                    format!("the field {} is repeated, or there are too many fields", cut(name.as_str())),
                ));
            }
            fields.push((name.as_str(), value));
        }
        Ok(Fields(fields))
    }

    /// The first field, which names a command.
    pub fn first(&self) -> Option<(&'a str, RawBsonRef<'a>)> {
        self.0.first().copied()
    }

    pub fn without(&self, name: &str) -> Fields<'a> {
        Fields(self.0.iter().copied().filter(|(known, _)| *known != name).collect())
    }

    pub fn names(&self) -> impl Iterator<Item = &'a str> {
        self.0.iter().map(|(name, _)| *name)
    }

    /// Rejects every field that `is_known` does not accept, so that none is ignored.
    pub fn check_known(&self, owner: &str, is_known: impl Fn(&str) -> bool) -> Result<()> {
        let is_neutral = |name: &str, value: RawBsonRef<'_>| match value {
            RawBsonRef::Null => true,
            _ if name == "clusteredIndex" => self.flag(name) == Ok(Some(false)),
            RawBsonRef::Document(collation) if name == "collation" => {
                collation.is_empty() || collation.get_str("locale").is_ok_and(|locale| locale == "simple")
            }
            // They tune MongoDB's storage engines.
            RawBsonRef::Document(_) if matches!(name, "storageEngine" | "indexOptionDefaults") => true,
            RawBsonRef::Int32(_) | RawBsonRef::Double(_) if name == "flags" => owner == "create",
            RawBsonRef::Document(empty) if empty.is_empty() => matches!(name, "min" | "max" | "customData" | "filter"),
            RawBsonRef::Array(empty) if empty.is_empty() => name == "authenticationRestrictions",
            RawBsonRef::Boolean(false) => matches!(
                name,
                "showPrivileges"
                    | "showCredentials"
                    | "showAuthenticationRestrictions"
                    | "targetAllNodes"
                    | "prepareUnique"
                    | "stayTemp"
                    | "includeBuildUUIDs"
                    | "commitmentStatus"
                    | "lock"
                    | "temp"
                    | "recordPreImages"
                    | "snapshot"
                    | "rawData"
                    | "capped"
                    | "tailable"
                    | "awaitData"
                    | "returnKey"
                    | "showRecordId"
                    | "hidden"
                    | "showExpandedEvents"
                    | "explain"
            ),
            _ => false,
        };
        match self.0.iter().find(|(name, value)| !is_known(name) && !is_neutral(name, *value)) {
            Some((name, _)) => Err(unsupported(format_args!("the option {} of {owner}", cut(name)))),
            None => Ok(()),
        }
    }

    pub fn get(&self, name: &str) -> Option<RawBsonRef<'a>> {
        self.0
            .iter()
            .find(|(known, value)| *known == name && !matches!(value, RawBsonRef::Null))
            .map(|(_, value)| *value)
    }

    fn typed<T>(&self, name: &str, wanted: &str, read: impl FnOnce(RawBsonRef<'a>) -> Option<T>) -> Result<Option<T>> {
        self.get(name).map(|value| read(value).ok_or_else(|| self.wrong_type(name, wanted))).transpose()
    }

    pub fn text(&self, name: &str) -> Result<Option<&'a str>> {
        self.typed(name, "a string", RawBsonRef::as_str)
    }

    pub fn flag(&self, name: &str) -> Result<Option<bool>> {
        Arguments::flag(self, name)
    }

    pub fn is_set(&self, name: &str) -> Result<bool> {
        Arguments::is_set(self, name)
    }

    pub fn integer(&self, name: &str) -> Result<Option<i64>> {
        Arguments::integer(self, name)
    }

    /// A non-negative integer.
    pub fn count(&self, name: &str) -> Result<Option<usize>> {
        Arguments::count(self, name)
    }

    pub fn coerced_count(&self, name: &str) -> Result<Option<usize>> {
        Arguments::coerced_count(self, name)
    }

    pub fn document(&self, name: &str) -> Result<Option<&'a RawDocument>> {
        self.typed(name, "a document", RawBsonRef::as_document)
    }

    /// The fields of an embedded document; none if it is absent.
    pub fn nested(&self, name: &str) -> Result<Fields<'a>> {
        self.document(name)?.map_or(Ok(Fields(Vec::new())), Fields::of)
    }

    /// The elements of an array, at most `limit`.
    pub fn array(&self, name: &str, limit: usize) -> Result<Option<Vec<RawBsonRef<'a>>>> {
        let Some(array) = self.typed(name, "an array", RawBsonRef::as_array)? else { return Ok(None) };
        let elements = array.into_iter().take(limit + 1).collect::<Result<Vec<_>, _>>().map_err(decode::invalid)?;
        if elements.len() > limit {
            return Err(Error::too_large(format!("{name} has more than {limit} elements")));
        }
        Ok(Some(elements))
    }

    /// A field as checked JSON.
    pub fn json(&self, name: &str, target: Target) -> Result<Option<Vec<u8>>> {
        let Some(value) = self.get(name) else { return Ok(None) };
        let text = decode::to_json(value, target)?;
        json::compact_plain(&text).map_err(|error| Error::bad_request(format!("{name}: {}", error.what)))?;
        Ok(Some(text))
    }

    /// A document as checked JSON; an empty one if it is absent.
    pub fn object(&self, name: &str, target: Target) -> Result<Vec<u8>> {
        self.document(name)?;
        Ok(self.json(name, target)?.unwrap_or_else(|| b"{}".to_vec()))
    }
}

impl Arguments for Fields<'_> {
    fn argument(&self, name: &str) -> Option<Argument<'_>> {
        Some(match self.get(name)? {
            RawBsonRef::Boolean(flag) => Argument::Boolean(flag),
            RawBsonRef::String(text) => Argument::Text(text.into()),
            RawBsonRef::Document(_) => Argument::Document,
            RawBsonRef::Array(_) => Argument::Array,
            RawBsonRef::Double(number) if number.fract() != 0.0 => {
                Argument::Fraction(Numeric::Double(number).coerced())
            }
            RawBsonRef::Decimal128(number) => {
                Argument::of_number(ValueModel::Bson.value(&Typed::Decimal(number).to_json()))
            }
            value => integer(value).map_or(Argument::Other, Argument::Integer),
        })
    }

    fn to_json(&self, name: &str, usage: Usage) -> Result<Option<Vec<u8>>> {
        match usage {
            Usage::Data(model) => self.json(name, Target::data(model)),
            Usage::Query(model) => self.json(name, Target::query(model)),
            Usage::Option => self.json(name, Target::Bson),
        }
    }

    fn option_model(&self) -> ValueModel {
        ValueModel::Bson
    }
}

/// A number of any type that is an integer.
pub fn integer(value: RawBsonRef<'_>) -> Option<i64> {
    match value {
        RawBsonRef::Int32(value) => Some(value.into()),
        RawBsonRef::Int64(value) => Some(value),
        RawBsonRef::Double(value) if value.fract() == 0.0 => Some(value as i64),
        _ => None,
    }
}
