//! JSON merge patch (RFC 7396) on raw JSON. Untouched fields keep their order and their exact text.

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};

use bytes::Bytes;

use super::reject_operator;
use crate::document::DocumentId;
use crate::document::body::{CheckedObject, checked_object};
use crate::document::json::{Fields, JsonError, unquote};
use crate::document::model::ValueModel;
use crate::document::names::{quote_for_model, quote_truncated};
use crate::document::parsing::semantics::Semantics;
use crate::document::value::{Kind, Value, private_keys};
use crate::error::{Error, Result};

/// A merge patch that is known to be a valid JSON object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MergePatch(Bytes);

impl MergePatch {
    /// Validates a patch for the document `id`. Fails with `bad_request` if it is not a JSON object or changes `_id`.
    pub fn parse(body: &Bytes, id: &DocumentId, model: ValueModel) -> Result<MergePatch> {
        let CheckedObject { json: patch, has_private_key } =
            checked_object(body, "the patch", model, Semantics::Latest)?;
        if has_private_key {
            private_keys::check_patch(model.value(&patch))?;
        }

        let broken = |error: JsonError| Error::bad_request(format!("the patch is not JSON: {error}"));
        for field in Fields::of_object(&patch).map_err(broken)? {
            let field = field.map_err(broken)?;
            let is_same_id = || match model.is_bson() {
                true => is_kept(field.value, model) && crate::document::extended::id::key(field.value) == id.as_str(),
                false => unquote(field.value).as_deref() == Some(id.as_str()),
            };
            if field.key() == "_id" && !is_same_id() {
                return Err(Error::bad_request(format!(
                    "the patch changes the _id of {}; save the document under the other id instead",
                    quote_for_model(id.as_str(), model)
                )));
            }
        }
        if model.is_bson() {
            crate::document::value::zero_names::check_patch(model.value(&patch))?;
        }
        Ok(MergePatch(patch))
    }

    /// Rejects an update operator, also as in `{"n": {"$inc": 1}}`. One with the value null only removes a stored field.
    pub fn check_operators(&self) -> Result<()> {
        let mut objects = vec![ValueModel::Json.value(&self.0)];
        while let Some(object) = objects.pop() {
            for (name, value) in object.members().filter(|(_, value)| !value.is_null()) {
                reject_operator(&name, "the patch")?;
                if value.kind() == Kind::Object {
                    objects.push(value);
                }
            }
        }
        Ok(())
    }

    /// Whether the name of a top-level field has a dot.
    pub fn has_dotted_name(&self) -> bool {
        ValueModel::Json.value(&self.0).members().any(|(name, _)| name.contains('.'))
    }

    /// Rejects a top-level name with a dot that `target` lacks, because it is probably meant as a path. Removing such a
    /// name has no effect, and is a mistake only if `target` has the start of the path.
    pub fn check_dotted_names(&self, target: &[u8]) -> Result<()> {
        let stored: HashSet<Cow<'_, str>> = ValueModel::Json.value(target).members().map(|(name, _)| name).collect();
        for (name, value) in ValueModel::Json.value(&self.0).members() {
            let Some((first, _)) = name.split_once('.') else { continue };
            if !stored.contains(&*name) && (!value.is_null() || stored.contains(first)) {
                return Err(Error::bad_request(format!(
                    "a patch has no paths, and the document has no field named {}: nest the objects, as in \
                     {{\"a\":{{\"b\":1}}}}; to add a name with a dot, replace the document",
                    quote_truncated(&name)
                )));
            }
        }
        Ok(())
    }

    /// Wraps a patch that has already been validated.
    pub fn trusted(json: Bytes) -> MergePatch {
        MergePatch(json)
    }

    /// Its compact JSON.
    pub fn json(&self) -> &Bytes {
        &self.0
    }

    /// Applies the patch to `target`, which is a checked, compact object, and returns the result.
    pub fn merged_into(&self, target: Value<'_>) -> Result<Vec<u8>, JsonError> {
        let mut out = Vec::with_capacity(target.len() + self.0.len());
        merge(Some(&target), &self.0, &mut out, target.model())?;
        Ok(out)
    }
}

/// Whether a patch stores this value unchanged, which it does not if the value is null or has a field that is null.
fn is_kept(value: &[u8], model: ValueModel) -> bool {
    let mut merged = Vec::new();
    value != b"null" && merge(None, value, &mut merged, model).is_ok() && merged == value
}

/// The function `MergePatch` of RFC 7396, section 2. Validation limits the depth of the patch, and thus the recursion.
fn merge(target: Option<&[u8]>, patch: &[u8], out: &mut Vec<u8>, model: ValueModel) -> Result<(), JsonError> {
    if !model.value(patch).is_object() {
        out.extend_from_slice(patch);
        return Ok(());
    }
    let changes = Fields::of_object(patch)?.collect::<Result<Vec<_>, _>>()?;
    let by_key: HashMap<Cow<'_, str>, usize> = changes.iter().enumerate().map(|(n, field)| (field.key(), n)).collect();
    let mut used = vec![false; changes.len()];
    out.push(b'{');
    let empty = out.len();
    if let Some(target) = target.filter(|target| model.value(target).is_object()) {
        for field in Fields::of_object(target)? {
            let field = field?;
            match by_key.get(&field.key()) {
                None => {
                    push_key(out, empty, field.raw_key());
                    out.extend_from_slice(field.value);
                }
                Some(n) => {
                    used[*n] = true;
                    if changes[*n].value != b"null" {
                        push_key(out, empty, field.raw_key());
                        merge(Some(field.value), changes[*n].value, out, model)?;
                    }
                }
            }
        }
    }
    for (change, used) in changes.iter().zip(used) {
        if !used && change.value != b"null" {
            push_key(out, empty, change.raw_key());
            merge(None, change.value, out, model)?;
        }
    }
    out.push(b'}');
    Ok(())
}

fn push_key(out: &mut Vec<u8>, empty: usize, raw_key: &str) {
    if out.len() > empty {
        out.push(b',');
    }
    out.push(b'"');
    out.extend_from_slice(raw_key.as_bytes());
    out.extend_from_slice(b"\":");
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::{Map, Value};

    use super::*;

    fn merged(target: &str, patch: &str) -> String {
        let patch = MergePatch::trusted(Bytes::copy_from_slice(patch.as_bytes()));
        String::from_utf8(patch.merged_into(ValueModel::Json.value(target.as_bytes())).unwrap()).unwrap()
    }

    /// The examples from appendix A of RFC 7396 in which the patch is an object.
    #[test]
    fn the_cases_of_the_rfc() {
        for (target, patch, want) in [
            (r#"{"a":"b"}"#, r#"{"a":"c"}"#, r#"{"a":"c"}"#),
            (r#"{"a":"b"}"#, r#"{"b":"c"}"#, r#"{"a":"b","b":"c"}"#),
            (r#"{"a":"b"}"#, r#"{"a":null}"#, r#"{}"#),
            (r#"{"a":"b","b":"c"}"#, r#"{"a":null}"#, r#"{"b":"c"}"#),
            (r#"{"a":["b"]}"#, r#"{"a":"c"}"#, r#"{"a":"c"}"#),
            (r#"{"a":"c"}"#, r#"{"a":["b"]}"#, r#"{"a":["b"]}"#),
            (r#"{"a":{"b":"c"}}"#, r#"{"a":{"b":"d","c":null}}"#, r#"{"a":{"b":"d"}}"#),
            (r#"{"a":[{"b":"c"}]}"#, r#"{"a":[1]}"#, r#"{"a":[1]}"#),
            (r#"{"e":null}"#, r#"{"a":1}"#, r#"{"e":null,"a":1}"#),
            (r#"[1,2]"#, r#"{"a":"b","c":null}"#, r#"{"a":"b"}"#),
            (r#"{}"#, r#"{"a":{"bb":{"ccc":null}}}"#, r#"{"a":{"bb":{}}}"#),
        ] {
            assert_eq!(merged(target, patch), want, "{target} + {patch}");
        }
    }

    #[test]
    fn what_it_does_not_touch_stays_as_written() {
        let target = r#"{"_id":"x","\u0061":1.0e2,"b":{"y":1,"x":12345678901234567890}}"#;
        assert_eq!(
            merged(target, r#"{"b":{"x":null,"z":1.00},"a":{"n":null}}"#),
            r#"{"_id":"x","\u0061":{},"b":{"y":1,"z":1.00}}"#
        );
    }

    #[test]
    fn it_cannot_change_the_id() {
        let id = DocumentId::parse("x").unwrap();
        for (patch, fine) in
            [(r#"{"_id":"x"}"#, true), (r#"{"_id":"y"}"#, false), (r#"{"_id":null}"#, false), ("[]", false)]
        {
            assert_eq!(
                MergePatch::parse(&Bytes::from_static(patch.as_bytes()), &id, ValueModel::Json).is_ok(),
                fine,
                "{patch}"
            );
        }
    }

    /// A reference implementation: the pseudocode of the RFC, on `serde_json` trees.
    fn model(target: Option<Value>, patch: &Value) -> Value {
        let Value::Object(changes) = patch else { return patch.clone() };
        let mut fields = match target {
            Some(Value::Object(fields)) => fields,
            _ => Map::new(),
        };
        for (key, change) in changes {
            if change.is_null() {
                fields.remove(key);
            } else {
                let old = fields.get(key).cloned();
                fields.insert(key.clone(), model(old, change));
            }
        }
        Value::Object(fields)
    }

    fn object() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![Just(Value::Null), any::<u8>().prop_map(Into::into), Just(Value::from("s"))];
        let value = leaf.prop_recursive(4, 24, 4, |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..3).prop_map(Into::into),
                prop::collection::btree_map("[a-d]", inner, 0..4)
                    .prop_map(|map| Value::Object(map.into_iter().collect())),
            ]
        });
        prop::collection::btree_map("[a-d]", value, 0..4).prop_map(|map| Value::Object(map.into_iter().collect()))
    }

    proptest! {
        #[test]
        fn it_does_what_the_rfc_says(target in object(), patch in object()) {
            let out = merged(&target.to_string(), &patch.to_string());
            prop_assert_eq!(serde_json::from_str::<Value>(&out).unwrap(), model(Some(target), &patch));
        }
    }
}
