//! The top-level fields of a request body: one that names a query parameter of the route acts as that parameter, and a
//! near miss of a parameter or a field is rejected unless its value is empty.

use std::collections::HashSet;
use std::fmt;

use bytes::Bytes;
use jettra_client::edit_distance;
use jettra_client::json::JsonSlice;
use serde::de::{self, DeserializeOwned, Deserializer, IgnoredAny, MapAccess, Visitor};

use super::request::Query;
use crate::document::json::push_string;
use crate::document::names::quote_truncated;
use crate::error::{Error, Result};

/// This many unknown fields of a body are compared with the known names.
const MAX_COMPARED: usize = 256;
/// A longer name is not a near miss of any known one.
const MAX_NAME_BYTES: usize = 32;
/// Other words for a known name, as [`folded`] writes them.
const SYNONYMS: [&[&str]; 3] = [
    &["tx", "txid", "txn", "txnid", "trx", "transaction", "transactionid"],
    &["db", "database"],
    &["params", "parameters"],
];
/// The names whose default is true, so that `false` is not an empty value.
const TRUE_BY_DEFAULT: [&str; 2] = ["forward", "voter"];
/// The parameters for which any empty value means none. For `col`, say, that would widen the scope of a request.
const MAY_BE_EMPTY: [&str; 6] = ["tx", "timeout", "consistency", "min_index", "max_lag", "forward"];

type Names = &'static [&'static str];

/// The body that a route takes.
#[derive(Clone, Copy)]
pub enum BodyKind {
    /// Documents, a pipeline or a file, which are never inspected.
    Data,
    /// An object with these fields. The handler ignores others.
    Lenient(fn() -> Names),
    /// An object whose handler rejects every field that it does not know.
    Strict(fn() -> Names),
}

impl BodyKind {
    /// The handler reads no body.
    pub const NONE: BodyKind = BodyKind::lenient::<()>();

    pub const fn lenient<T: DeserializeOwned>() -> Self {
        BodyKind::Lenient(field_names::<T>)
    }

    pub const fn strict<T: DeserializeOwned>() -> Self {
        BodyKind::Strict(field_names::<T>)
    }

    /// Moves the fields that name one of `parameters` from `body` to `query`, and returns whether `query` has changed.
    ///
    /// # Errors
    /// `bad_request` for a near miss, and for a parameter with two values or with a value that is not a scalar.
    pub fn move_parameters(
        self,
        parameters: impl Iterator<Item = &'static str>,
        body: &mut Bytes,
        query: &mut Query,
    ) -> Result<bool> {
        let (fields, is_strict) = match self {
            BodyKind::Data => return Ok(false),
            _ if !body.trim_ascii_start().starts_with(b"{") => return Ok(false),
            BodyKind::Lenient(fields) => (fields(), false),
            BodyKind::Strict(fields) => (fields(), true),
        };
        let parameters: Vec<&str> = parameters.filter(|name| !fields.contains(name)).collect();
        let is_parameter = |name: &str| parameters.contains(&name);
        let (mut absent, mut unknown) = (fields.to_vec(), Vec::new());
        let (mut has_parameters, mut has_moved) = (false, false);
        let scanned = for_each_field(body, &is_parameter, &mut |name, value| {
            if let Some(value) = value {
                has_parameters = true;
                has_moved |= set_parameter(query, name, value)?;
            } else if fields.contains(&name.as_str()) {
                absent.retain(|field| *field != name);
            } else if !is_strict && unknown.len() < MAX_COMPARED && name.len() <= MAX_NAME_BYTES {
                unknown.push(name);
            }
            Ok(())
        });
        // Otherwise a syntax error is left to the handler, which may not need a body.
        if has_parameters {
            scanned?;
        }
        absent.extend(parameters.iter().filter(|name| query.get(name).is_none()));
        check_spelling(body, &unknown, &absent)?;
        // A body that only repeats the URL keeps its bytes, and with them the fingerprint that earlier releases stored.
        if has_moved || (has_parameters && is_strict) {
            let rest = without(body, &parameters)?;
            *body = if rest == b"{}" && !is_strict { Bytes::new() } else { rest.into() };
        }
        Ok(has_moved)
    }
}

/// Returns whether the parameter is new. `null` stands for an absent one.
fn set_parameter(query: &mut Query, name: String, value: JsonSlice<'_>) -> Result<bool> {
    let invalid = || Error::bad_request(format!("{name} must be a string, a number or a boolean"));
    let text = match value.get().as_bytes() {
        b"null" => return Ok(false),
        _ if MAY_BE_EMPTY.contains(&name.as_str()) && is_empty(value, &name) => return Ok(false),
        [b'"', ..] => serde_json::from_str(value.get()).map_err(|_| invalid())?,
        [b'{' | b'[', ..] => return Err(invalid()),
        _ => value.get().to_owned(),
    };
    match query.get(&name) {
        Some(known) if known == text || text.is_empty() => Ok(false),
        None | Some("") => {
            query.set(name, text);
            Ok(true)
        }
        Some(known) => Err(Error::bad_request(format!(
            "{name} is both {} and {}: send it once, in the URL or in the body",
            quote_truncated(known),
            quote_truncated(&text)
        ))),
    }
}

/// Rejects an unknown field that was probably meant as one of the names that the request lacks.
fn check_spelling(body: &[u8], unknown: &[String], absent: &[&str]) -> Result<()> {
    let intended = |name: &str| {
        let given = folded(name);
        absent.iter().copied().find(|known| is_near_miss(&given, &folded(known)))
    };
    let mut misses: Vec<(&str, &str)> =
        unknown.iter().filter_map(|name| Some((name.as_str(), intended(name)?))).collect();
    if misses.is_empty() {
        return Ok(());
    }

    // Serialized request objects have empty optional fields. A value that cannot be read does not count as empty.
    let names: HashSet<&str> = misses.iter().map(|(name, _)| *name).collect();
    let mut excuse = |name: String, value: Option<JsonSlice<'_>>| {
        if let Some(value) = value
            && let Some(position) = misses.iter().position(|(given, _)| *given == name)
            && is_empty(value, misses[position].1)
        {
            misses.remove(position);
        }
        Ok(())
    };
    for_each_field(body, &|name| names.contains(name), &mut excuse).ok();

    let Some((name, known)) = misses.first() else { return Ok(()) };
    Err(Error::bad_request(format!("the body has the unknown field {}: did you mean {known}?", quote_truncated(name))))
}

/// Whether the value means the same as omitting the parameter or field `name`.
fn is_empty(value: JsonSlice<'_>, name: &str) -> bool {
    match value.get().as_bytes() {
        b"null" | b"\"\"" => true,
        b"false" => !TRUE_BY_DEFAULT.contains(&name),
        [b'[' | b'{', inside @ .., _] => inside.trim_ascii().is_empty(),
        _ => false,
    }
}

fn folded(name: &str) -> String {
    name.chars().filter(|c| c.is_alphanumeric()).map(|c| c.to_ascii_lowercase()).collect()
}

/// This is stricter than a suggestion in an error message: `note` is not `node`, and `source` is not `force`.
fn is_near_miss(given: &str, known: &str) -> bool {
    SYNONYMS.iter().any(|words| words.contains(&given) && words.contains(&known))
        || match edit_distance(given, known) {
            0 => true,
            // In a short name, only a swapped, doubled or missing letter.
            1 => known.len() >= 5 || (given.len() > 1 && given.chars().all(|c| known.contains(c))),
            2 => known.len() >= 10,
            _ => false,
        }
}

fn without(object: &[u8], names: &[&str]) -> Result<Vec<u8>> {
    let mut rest = vec![b'{'];
    for_each_field(object, &|name| !names.contains(&name), &mut |name, value| {
        if let Some(value) = value {
            if rest.len() > 1 {
                rest.push(b',');
            }
            push_string(&mut rest, &name);
            rest.push(b':');
            rest.extend_from_slice(value.get().as_bytes());
        }
        Ok(())
    })?;
    rest.push(b'}');
    Ok(rest)
}

type Visit<'a> = &'a mut dyn FnMut(String, Option<JsonSlice<'_>>) -> Result<()>;

/// Visits the fields of an object. Values that are not needed are skipped as a handler skips them, so this reads every body
/// that a handler accepts.
fn for_each_field<'a>(object: &[u8], needs_value: &'a dyn Fn(&str) -> bool, visit: Visit<'a>) -> Result<()> {
    struct Walk<'a>(&'a dyn Fn(&str) -> bool, Visit<'a>);

    impl<'de> Visitor<'de> for Walk<'_> {
        type Value = ();

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("an object")
        }

        fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<(), A::Error> {
            let Walk(needs_value, visit) = self;
            while let Some(name) = fields.next_key::<String>()? {
                let value = match needs_value(&name) {
                    true => Some(fields.next_value::<JsonSlice<'_>>()?),
                    false => fields.next_value::<IgnoredAny>().map(|_| None)?,
                };
                visit(name, value).map_err(|error| <A::Error as de::Error>::custom(error.message()))?;
            }
            Ok(())
        }
    }

    let mut parser = serde_json::Deserializer::from_slice(object);
    let walked = parser.deserialize_map(Walk(needs_value, visit)).and_then(|()| parser.end());
    walked.map_err(|error| Error::bad_request(format!("the body: {error}")))
}

/// The names and aliases of a struct's fields, which its derived `Deserialize` passes to the deserializer. Other types have
/// none.
fn field_names<T: DeserializeOwned>() -> Names {
    struct Probe<'a>(&'a mut Names);

    impl<'de> Deserializer<'de> for Probe<'_> {
        type Error = de::value::Error;

        fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Self::Error> {
            Err(de::Error::custom("there is no input"))
        }

        fn deserialize_struct<V: Visitor<'de>>(
            self,
            _: &'static str,
            fields: Names,
            visitor: V,
        ) -> Result<V::Value, Self::Error> {
            *self.0 = fields;
            self.deserialize_any(visitor)
        }

        serde::forward_to_deserialize_any! {
            bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit unit_struct
            newtype_struct seq tuple tuple_struct map enum identifier ignored_any
        }
    }

    let mut names: Names = &[];
    T::deserialize(Probe(&mut names)).ok();
    names
}
