//! The top-level fields of a request body. One that names a query parameter of the route acts as that parameter. Any
//! other must be a field of the handler's type.

use std::fmt;

use axum::http::Method;
use bytes::Bytes;
use jettra_client::json::JsonSlice;
use serde::de::{self, DeserializeOwned, Deserializer, IgnoredAny, MapAccess, Visitor};

use super::request::Query;
use super::route::Route;
use crate::document::json::push_string;
use crate::document::names::quote_truncated;
use crate::error::{Error, Result};

type Names = &'static [&'static str];

/// The body that a route takes.
#[derive(Clone, Copy)]
pub enum BodyKind {
    /// The handler reads no body.
    None,
    /// Documents, a pipeline or a file, which are never inspected.
    Data,
    /// An object whose handler rejects every field that it does not know.
    Strict(fn() -> Names),
    /// Like `Strict`, or no body. One that has only parameters counts as none.
    Optional(fn() -> Names),
}

impl BodyKind {
    pub const fn strict<T: DeserializeOwned>() -> Self {
        BodyKind::Strict(field_names::<T>)
    }

    pub const fn optional<T: DeserializeOwned>() -> Self {
        BodyKind::Optional(field_names::<T>)
    }
}

/// Moves the fields that name a parameter of the route from `body` to `query`, and returns whether `query` has changed.
///
/// # Errors
/// `bad_request` for a parameter with two values or with a value that is not a scalar, and for anything else in a body
/// that the handler does not read.
pub(super) fn move_parameters(route: &Route, body: &mut Bytes, query: &mut Query) -> Result<bool> {
    let reads_body = !matches!(route.body, BodyKind::None);
    let fields: Names = match route.body {
        BodyKind::Data => return Ok(false),
        BodyKind::None => &[],
        BodyKind::Strict(fields) | BodyKind::Optional(fields) => fields(),
    };
    match body.trim_ascii() {
        [b'{', ..] => {}
        // Some HTTP libraries send `null` in place of no body.
        b"" | b"null" => return Ok(false),
        _ if reads_body => return Ok(false),
        _ => return Err(unread_body(route, "it")),
    }

    // The parameters of a GET decide how it is authenticated, which precedes its body.
    let is_movable = |name: &&str| route.method != Method::GET && !fields.contains(name);
    let parameters: Vec<&str> = route.parameter_names().filter(is_movable).collect();
    let mut has_parameters = false;
    let mut has_moved = false;
    let mut other_field = None;
    let scanned = for_each_field(body, &|name| parameters.contains(&name), &mut |name, value| {
        if let Some(value) = value {
            has_parameters = true;
            has_moved |= set_parameter(query, name, value)?;
        } else {
            other_field.get_or_insert(name);
        }
        Ok(())
    });
    // Otherwise the handler reports a syntax error.
    if has_parameters || !reads_body {
        scanned?;
    }

    match (other_field, route.body) {
        (Some(name), BodyKind::None) => {
            return Err(unread_body(route, &format!("the field {}", quote_truncated(&name))));
        }
        _ if !has_parameters => {}
        (None, BodyKind::None | BodyKind::Optional(_)) => *body = Bytes::new(),
        _ => *body = without(body, &parameters)?.into(),
    }
    Ok(has_moved)
}

fn unread_body(route: &Route, part: &str) -> Error {
    let parameters: Vec<&str> = route.parameter_names().collect();
    Error::bad_request(format!(
        "{} {} reads no body: remove {part}; the URL takes {}",
        route.method,
        route.path,
        parameters.join(", ")
    ))
}

/// Returns whether the parameter is new. `null` stands for an absent one.
fn set_parameter(query: &mut Query, name: String, value: JsonSlice<'_>) -> Result<bool> {
    let invalid = || Error::bad_request(format!("{name} must be a string, a number or a boolean"));
    let text: String = match value.get().as_bytes() {
        b"null" => return Ok(false),
        [b'"', ..] => serde_json::from_str(value.get()).map_err(|_| invalid())?,
        [b'{' | b'[', ..] => return Err(invalid()),
        _ => value.get().to_owned(),
    };

    query.check_same(&name, &text)?;
    let is_new = query.get(&name).is_none();
    query.set(name, text);
    Ok(is_new)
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
