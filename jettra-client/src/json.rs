//! Users' JSON, without the interpretation that serde_json gives to its private keys.
//!
//! serde_json passes raw text and long numbers through serde as objects with a reserved key, and cannot tell those from a
//! document with the same key. Its `Value` reads `{"$serde_json::private::RawValue":"true"}` as `true`, and its `RawValue`
//! rejects that text. Nodes reject the keys in new input, but releases up to 0.7.0 have stored them. So for any JSON that
//! may come from a database:
//!
//! | Instead of | Use |
//! |---|---|
//! | `Box<RawValue>`, `&RawValue` | [`JsonText`], [`JsonSlice`] |
//! | `serde_json::from_str::<Value>` | [`to_value`] |
//! | `serde_json::from_slice::<T>` | [`from_slice`] |

use std::borrow::Cow;
use std::fmt;
use std::marker::PhantomData;
use std::ops::Range;

use serde::de::{self, DeserializeOwned, MapAccess, Visitor};
use serde::ser::{self, SerializeStruct};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use serde_json::value::{RawValue, to_raw_value};

/// The key under which serde_json expects JSON text.
pub const RAW_VALUE_KEY: &str = "$serde_json::private::RawValue";
/// The key under which it expects a number, if any crate of the program enables `arbitrary_precision`.
pub const NUMBER_KEY: &str = "$serde_json::private::Number";

/// The same limit as serde_json's.
const MAX_DEPTH: usize = 128;

/// Whether an unescaped name is a private key.
#[inline]
pub fn is_private_key(name: &str) -> bool {
    name == RAW_VALUE_KEY || name == NUMBER_KEY
}

/// An occurrence of a private key in JSON text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PrivateKey {
    /// [`RAW_VALUE_KEY`] or [`NUMBER_KEY`].
    pub name: &'static str,
    /// Its bytes as written, including the quotes.
    pub span: Range<usize>,
}

/// The private keys in JSON text, at any depth and in any spelling. The text need not be valid.
pub fn private_keys(json: &[u8]) -> impl Iterator<Item = PrivateKey> {
    // Two vectorized searches rule out almost every text.
    let is_suspect =
        str::from_utf8(json).ok().is_none_or(|text| text.contains("::private::") || text.contains(r"\u00"));
    let mut at = if is_suspect { 0 } else { json.len() };

    std::iter::from_fn(move || {
        loop {
            let span = next_string(json, at)?;
            at = span.end;

            let is_candidate = span.len() > NUMBER_KEY.len() && matches!(json[span.start + 1], b'$' | b'\\');
            if is_candidate
                && json[at..].trim_ascii_start().starts_with(b":")
                && let Ok(key) = serde_json::from_slice::<String>(&json[span.clone()])
                && let Some(name) = [RAW_VALUE_KEY, NUMBER_KEY].into_iter().find(|name| *name == key)
            {
                return Some(PrivateKey { name, span });
            }
        }
    })
}

/// The first string from an offset that is outside any string, including its quotes.
fn next_string(json: &[u8], from: usize) -> Option<Range<usize>> {
    let start = from + json[from..].iter().position(|byte| *byte == b'"')?;
    let mut at = start + 1;
    loop {
        match json.get(at)? {
            b'"' => return Some(start..at + 1),
            b'\\' => at += 2,
            _ => at += 1,
        }
    }
}

/// Like `serde_json::from_slice`, but fails if `T` would receive a private key. `T` may skip an object that has one, or
/// keep it as text.
///
/// # Errors
/// For such a key, for invalid JSON, and if the JSON does not match `T`.
pub fn from_slice<T: DeserializeOwned>(json: &[u8]) -> serde_json::Result<T> {
    if let Some(first) = private_keys(json).next() {
        // serde_json rejects an unpaired surrogate if it decodes the string, but not if it skips it. A trial with one in
        // place of each key therefore succeeds only if `T` sees none of them.
        const SURROGATE: &[u8] = br"\ud800";
        let mut trial = json.to_vec();
        for PrivateKey { span, .. } in private_keys(json) {
            let name = &mut trial[span.start + 1..span.end - 1];
            name.fill(b'_');
            name[..SURROGATE.len()].copy_from_slice(SURROGATE);
        }

        if serde_json::from_slice::<T>(&trial).is_err() {
            return Err(de::Error::custom(first.unreadable()));
        }
    }
    serde_json::from_slice(json)
}

impl PrivateKey {
    /// The reason that a typed read fails.
    pub(crate) fn unreadable(&self) -> String {
        format!(
            "serde cannot read the reserved key \"{}\" as data; read a raw Document, or rename the field",
            self.name
        )
    }
}

/// Parses JSON into a tree in which private keys are ordinary keys.
///
/// # Errors
/// For invalid JSON, including too many levels of nesting.
pub fn to_value(json: &str) -> serde_json::Result<Value> {
    to_value_within(json, MAX_DEPTH)
}

fn to_value_within(json: &str, depth: usize) -> serde_json::Result<Value> {
    if private_keys(json.as_bytes()).next().is_none() {
        return serde_json::from_str(json);
    }
    let Some(depth) = depth.checked_sub(1) else { return Err(de::Error::custom("recursion limit exceeded")) };

    if json.trim_start().starts_with('[') {
        return elements(json)?.into_iter().map(|element| to_value_within(element, depth)).collect();
    }
    members(json)?.into_iter().map(|(name, value)| Ok((name.into_owned(), to_value_within(value, depth)?))).collect()
}

/// The elements of an array, as text.
///
/// # Errors
/// If `json` is not an array.
pub fn elements(json: &str) -> serde_json::Result<Vec<&str>> {
    let elements: Vec<JsonSlice<'_>> = serde_json::from_str(json)?;
    Ok(elements.into_iter().map(Verbatim::into_inner).collect())
}

/// The names of an object's members, and their values as text.
///
/// # Errors
/// If `json` is not an object.
pub fn members(json: &str) -> serde_json::Result<Vec<(Cow<'_, str>, &str)>> {
    /// Borrowed unless it has escapes.
    #[derive(Deserialize)]
    struct Name<'a>(#[serde(borrow)] Cow<'a, str>);

    struct Members;

    impl<'de> Visitor<'de> for Members {
        type Value = Vec<(Cow<'de, str>, &'de str)>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("an object")
        }

        fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
            let mut members = Vec::new();
            while let Some((Name(name), value)) = map.next_entry::<_, JsonSlice<'_>>()? {
                members.push((name, value.into_inner()));
            }
            Ok(members)
        }
    }

    let mut parser = serde_json::Deserializer::from_str(json);
    let members = parser.deserialize_map(Members)?;
    parser.end().map(|()| members)
}

/// Valid JSON as a `RawValue`, for public types that have one. Text that it cannot hold becomes a JSON string.
pub fn raw_or_quoted(json: &str) -> Box<RawValue> {
    serde_json::from_str(json).or_else(|_| to_raw_value(json)).unwrap_or_default()
}

/// [`raw_or_quoted`] for `deserialize_with`.
pub(crate) fn deserialize_raw<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Box<RawValue>, D::Error> {
    Ok(raw_or_quoted(JsonText::deserialize(deserializer)?.get()))
}

/// The text of one valid JSON value, which serde_json reads and writes unchanged. It uses the same protocol as `RawValue`,
/// but may contain private keys.
#[derive(Debug, Clone, Copy)]
pub struct Verbatim<S>(S);

/// Owned JSON text.
pub type JsonText = Verbatim<Box<str>>;
/// JSON text that is borrowed from the input.
pub type JsonSlice<'a> = Verbatim<&'a str>;

impl<S: AsRef<str>> Verbatim<S> {
    /// The text.
    pub fn get(&self) -> &str {
        self.0.as_ref()
    }

    /// The text, without a copy.
    pub fn into_inner(self) -> S {
        self.0
    }
}

impl JsonText {
    /// Serializes a value.
    ///
    /// # Errors
    /// As `serde_json::to_string`.
    pub fn of<T: Serialize + ?Sized>(value: &T) -> serde_json::Result<JsonText> {
        serde_json::to_string(value).map(|json| Verbatim(json.into()))
    }
}

impl Default for JsonText {
    fn default() -> JsonText {
        Verbatim("null".into())
    }
}

impl From<JsonSlice<'_>> for JsonText {
    fn from(json: JsonSlice<'_>) -> JsonText {
        Verbatim(json.0.into())
    }
}

impl<S: AsRef<str>> fmt::Display for Verbatim<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.get())
    }
}

impl<T: AsRef<str>> Serialize for Verbatim<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        // A serializer that returns something, as that of `json!` does, would parse the text to build it.
        let builds_value = size_of::<S::Ok>() > 0;
        if builds_value && private_keys(self.get().as_bytes()).next().is_some() {
            return to_value(self.get()).map_err(ser::Error::custom)?.serialize(serializer);
        }

        let mut raw = serializer.serialize_struct(RAW_VALUE_KEY, 1)?;
        raw.serialize_field(RAW_VALUE_KEY, self.get())?;
        raw.end()
    }
}

impl<'de, S: Deserialize<'de>> Deserialize<'de> for Verbatim<S> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Text<S>(PhantomData<S>);

        impl<'de, S: Deserialize<'de>> Visitor<'de> for Text<S> {
            type Value = Verbatim<S>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("JSON text from serde_json")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Verbatim<S>, A::Error> {
                // A map that knows its size is data, from a deserializer that does not follow the protocol.
                if map.size_hint().is_some() || map.next_key::<&str>()? != Some(RAW_VALUE_KEY) {
                    return Err(de::Error::invalid_type(de::Unexpected::Map, &self));
                }
                map.next_value().map(Verbatim)
            }
        }

        deserializer.deserialize_newtype_struct(RAW_VALUE_KEY, Text(PhantomData))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::json;

    use super::*;

    const ESCAPED: &str = r#"{"n":1.50,"a":[{"\u0024serde_json\u003a:private::RawValue" : "true"}]}"#;

    fn tree() -> Value {
        json!({"n": 1.5, "a": [{RAW_VALUE_KEY: "true"}]})
    }

    #[test]
    fn keys_are_found_in_any_spelling_but_not_in_strings() {
        let names = |json: &str| private_keys(json.as_bytes()).map(|key| key.name).collect::<Vec<_>>();
        assert_eq!(names(ESCAPED), [RAW_VALUE_KEY]);
        assert_eq!(names(&json!({"\\": 1, NUMBER_KEY: {RAW_VALUE_KEY: 1}}).to_string()), [NUMBER_KEY, RAW_VALUE_KEY]);

        let ordinary = json!({"a": RAW_VALUE_KEY, "b": ESCAPED, "$serde_json::private::Other": [NUMBER_KEY]});
        for json in [&ordinary.to_string(), r#"{"\u00e9":"\"#, r#"\u00""#, ""] {
            assert!(names(json).is_empty(), "{json}");
        }
    }

    #[test]
    fn text_is_read_and_written_unchanged() {
        let page = format!("[{ESCAPED},1]");
        let texts: Vec<JsonText> = from_slice(page.as_bytes()).unwrap();
        assert_eq!(serde_json::to_string(&texts).unwrap(), page);
        assert_eq!(json!(texts), json!([tree(), 1]));
        assert_eq!(serde_json::from_value::<JsonText>(tree()).unwrap().get(), tree().to_string());

        let map = serde_json::Map::from_iter([(RAW_VALUE_KEY.to_owned(), json!("not JSON"))]);
        assert!(!JsonText::deserialize(&map).is_ok_and(|json| json.get() == "not JSON"));
    }

    #[test]
    fn a_tree_has_the_keys_as_data_and_a_limited_depth() {
        assert_eq!(to_value(ESCAPED).unwrap(), tree());
        assert!(to_value(&format!("{}{ESCAPED}{}", "[".repeat(10_000), "]".repeat(10_000))).is_err());
    }

    #[test]
    fn a_type_may_skip_a_key_but_never_receives_one() {
        #[derive(Deserialize)]
        struct Known {
            n: f64,
        }
        #[derive(Debug, Deserialize)]
        struct Flattened {
            #[serde(rename = "n")]
            _n: f64,
            #[serde(flatten)]
            _rest: Value,
        }
        #[derive(Debug, Deserialize)]
        #[serde(untagged)]
        enum Lenient {
            Tree {
                #[serde(rename = "a")]
                _a: Value,
            },
            Anything {},
        }

        assert_eq!(from_slice::<Known>(ESCAPED.as_bytes()).unwrap().n, 1.5);

        let second = json!({"n": 1, RAW_VALUE_KEY: "true"}).to_string();
        for error in [
            from_slice::<Value>(ESCAPED.as_bytes()).unwrap_err(),
            from_slice::<BTreeMap<String, Value>>(ESCAPED.as_bytes()).unwrap_err(),
            from_slice::<Lenient>(ESCAPED.as_bytes()).unwrap_err(),
            from_slice::<Flattened>(second.as_bytes()).unwrap_err(),
        ] {
            assert!(error.to_string().contains(RAW_VALUE_KEY), "{error}");
        }
    }
}
