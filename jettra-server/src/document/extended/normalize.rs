//! Rewrites Extended JSON in its stored form, so that equal BSON values have equal text.

use std::borrow::Cow;

use super::binary::StoredBinary;
use super::common::Common;
use super::nan;
use super::typed::{Typed, dollar_key, kind_of_key};
use crate::document::ValueModel;
use crate::document::json::{JsonError, skip_string, skip_value, unquote};
use crate::document::parsing::context::quoted;
use crate::error::Error;

/// The stored form of checked, compact JSON. Unless `keeps_nans`, every decimal NaN becomes the plain one.
///
/// # Errors
/// A malformed wrapper, a reserved key outside a wrapper, or a number beyond the range of its type.
pub(crate) fn normalize(json: &[u8], keeps_nans: bool) -> Result<Cow<'_, [u8]>, JsonError> {
    let (mut out, mut copied, mut at, mut stored) = (Vec::new(), 0, 0, Vec::new());
    while let Some(byte) = json.get(at) {
        let rest = &json[at..];
        let is_typed = match byte {
            b'"' => {
                let end = skip_string(json, at).unwrap_or(json.len());
                if json.get(end) == Some(&b':') && matches!(json.get(at + 1), Some(b'$' | b'\\')) {
                    let key = unquote(&json[at..end]).unwrap_or_default();
                    check_name(&key, ValueModel::Bson).map_err(|error| JsonError::new(error.message(), at))?;
                }
                at = end;
                continue;
            }
            b'{' if let Some((_, length)) = Common::of_wrapper(rest) => {
                at += length;
                continue;
            }
            b'{' if let Some((_, length)) = StoredBinary::read(rest) => {
                at += length;
                continue;
            }
            b'{' => dollar_key(rest).and_then(kind_of_key).is_some(),
            byte => matches!(byte, b'-' | b'0'..=b'9'),
        };
        if !is_typed {
            at += 1;
            continue;
        }
        let value = &json[at..skip_value(json, at).unwrap_or(json.len())];
        if Common::of_number(value).is_none() && !(keeps_nans && nan::is_special(value)) {
            stored.clear();
            write_stored(value, at, keeps_nans, &mut stored)?;
            if stored != value {
                out.extend_from_slice(&json[copied..at]);
                out.extend_from_slice(&stored);
                copied = at + value.len();
            }
        }
        at += value.len();
    }
    if copied == 0 {
        return Ok(Cow::Borrowed(json));
    }
    out.extend_from_slice(&json[copied..]);
    Ok(Cow::Owned(out))
}

/// Recursion through the scope of code is limited by the depth of checked JSON.
fn write_stored(value: &[u8], at: usize, keeps_nans: bool, out: &mut Vec<u8>) -> Result<(), JsonError> {
    match Typed::parse(value) {
        Some(Typed::Code { code, scope: Some(scope) }) if dollar_key(&scope).and_then(kind_of_key).is_none() => {
            Typed::Code { code, scope: Some(normalize(&scope, keeps_nans)?) }.write(out);
        }
        Some(Typed::Code { scope: Some(_), .. }) | None => {
            let problem = match value[0] {
                b'{' => "is not valid Extended JSON",
                _ => "is out of range for an int64 or a double; use $numberDecimal",
            };
            return Err(JsonError::new(format!("{} {problem}", quoted(value)), at));
        }
        Some(typed) => typed.write(out),
    }
    Ok(())
}

/// Rejects a field name that would turn its object into a wrapped value in a `bson` database.
pub(crate) fn check_name(name: &str, model: ValueModel) -> crate::error::Result<()> {
    if name.starts_with('$') && model.is_bson() && kind_of_key(name.as_bytes()).is_some() {
        return Err(Error::bad_request(format!("the field name {name} is reserved for Extended JSON")));
    }
    Ok(())
}
