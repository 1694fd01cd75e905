//! The notations that MongoDB's tools and GUIs write in place of Extended JSON version 2.

use std::borrow::Cow;

use crate::document::ValueModel;
use crate::document::json::{compact_plain, skip_string};
use crate::document::value::compose::{ArrayWriter, ObjectWriter};
use crate::document::value::{Kind, Value};

/// The offsets of the bytes outside strings in double quotes.
fn unquoted(text: &[u8]) -> impl Iterator<Item = usize> {
    let mut next = 0;
    std::iter::from_fn(move || {
        while *text.get(next)? == b'"' {
            next = skip_string(text, next)?;
        }
        next += 1;
        Some(next - 1)
    })
}

/// The text, if it is an object or array with a call such as `ObjectId("…")`. JSON never has one.
pub(super) fn as_shell_text(text: &[u8]) -> Option<&str> {
    let is_call = |at: usize| text[at] == b'(' && text[..at].last().is_some_and(u8::is_ascii_alphanumeric);
    let is_container = matches!(text.trim_ascii_start().first(), Some(b'{' | b'['));
    (is_container && text.contains(&b'(') && unquoted(text).any(is_call)).then(|| std::str::from_utf8(text).ok())?
}

/// The Extended JSON of a double that JSON cannot express, as JavaScript and Go print it.
pub(super) fn non_finite(word: &[u8]) -> Option<&'static [u8]> {
    Some(match word {
        b"NaN" => br#"{"$numberDouble":"NaN"}"#,
        b"Infinity" | b"+Infinity" | b"+Inf" => br#"{"$numberDouble":"Infinity"}"#,
        b"-Infinity" | b"-Inf" => br#"{"$numberDouble":"-Infinity"}"#,
        _ => return None,
    })
}

/// The letters and signs at the start of `text`.
pub(super) fn word(text: &[u8]) -> &[u8] {
    &text[..text.iter().take_while(|byte| byte.is_ascii_alphabetic() || matches!(byte, b'+' | b'-')).count()]
}

/// Replaces each bare `NaN` and `Infinity` by its Extended JSON.
pub(super) fn wrap_non_finite(text: &[u8]) -> Vec<u8> {
    let (mut out, mut copied) = (Vec::with_capacity(text.len()), 0);
    for at in unquoted(text).filter(|at| matches!(text[..*at].last(), Some(b':' | b',' | b'[' | b' '))) {
        let word = word(&text[at..]);
        if let Some(wrapped) = non_finite(word) {
            out.extend_from_slice(&text[copied..at]);
            out.extend_from_slice(wrapped);
            copied = at + word.len();
        }
    }
    out.extend_from_slice(&text[copied..]);
    out
}

/// Converts the binary data and regular expressions of Extended JSON version 1 to version 2.
#[derive(Default)]
pub(super) struct Upgrade {
    /// `{"$regex":…,"$options":…}` is a regular expression in version 1, and an ordinary object in version 2.
    pub converts_regexes: bool,
    /// Whether such an object was left as it is.
    pub has_kept_regex: bool,
}

impl Upgrade {
    /// Invalid JSON is returned unchanged.
    pub fn apply<'j>(&mut self, json: &'j [u8]) -> Cow<'j, [u8]> {
        let is_old_key = |rest: &[u8]| rest.starts_with(b"type\"") || rest.starts_with(b"options\"");
        if json.contains(&b'$')
            && json.split(|byte| *byte == b'$').any(is_old_key)
            && let Ok(checked) = compact_plain(json)
        {
            let mut out = Vec::with_capacity(checked.len());
            self.write(ValueModel::Json.value(&checked), &mut out);
            return Cow::Owned(out);
        }
        Cow::Borrowed(json)
    }

    fn write(&mut self, json: Value<'_>, out: &mut Vec<u8>) {
        match json.kind() {
            Kind::Object => {
                let regex = rewrap(json, "$regularExpression", [("$regex", "pattern"), ("$options", "options")]);
                self.has_kept_regex |= regex.is_some() && !self.converts_regexes;
                let binary = rewrap(json, "$binary", [("$binary", "base64"), ("$type", "subType")]);
                if let Some(wrapped) = binary.or(regex.filter(|_| self.converts_regexes)) {
                    return out.extend(wrapped);
                }
                let mut object = ObjectWriter::new(out);
                for (key, value) in json.members() {
                    self.write(value, object.key(&key));
                }
                object.end();
            }
            Kind::Array => {
                let mut array = ArrayWriter::new(out);
                for element in json.elements() {
                    self.write(element, array.element());
                }
                array.end();
            }
            _ => out.extend_from_slice(&json),
        }
    }
}

/// If the object consists of two strings with the old names, returns them with their new names inside `wrapper`.
fn rewrap(object: Value<'_>, wrapper: &str, names: [(&str, &str); 2]) -> Option<Vec<u8>> {
    let [first, second] = names.map(|(old, new)| {
        let value = object.member(old).filter(|value| value.kind() == Kind::String)?;
        Some(format!("\"{new}\":{}", String::from_utf8_lossy(&value)))
    });
    let wrapped = format!("{{\"{wrapper}\":{{{},{}}}}}", first?, second?);
    (object.members().count() == 2).then(|| wrapped.into_bytes())
}
