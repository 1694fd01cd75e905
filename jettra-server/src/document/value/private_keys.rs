//! The field names that serde_json reserves; see [`jettra_client::json`].
//!
//! Applications would misread them, so new input must not have them. Releases up to 0.7.0 have stored them, so a document
//! may keep its own, and neither `apply` nor a restore checks a document that it is given.

use std::collections::BTreeMap;

use jettra_client::json::{is_private_key, private_keys};

use crate::document::Value;
use crate::error::{Error, Result};

fn error(name: &str) -> Error {
    Error::bad_request(format!(
        "the reserved key \"{name}\" is not allowed, because serde_json reads its object as another value: give the \
         field another name"
    ))
}

/// Rejects JSON that has such a key. It need not be checked or compact.
pub(crate) fn check(json: &[u8]) -> Result<()> {
    private_keys(json).next().map_or(Ok(()), |key| Err(error(key.name)))
}

/// Rejects a document that has such a key more often than `old`.
pub(crate) fn check_added(new: &[u8], old: &[u8]) -> Result<()> {
    let mut added: BTreeMap<&str, i64> = BTreeMap::new();
    private_keys(new).for_each(|key| *added.entry(key.name).or_default() += 1);
    if !added.is_empty() {
        private_keys(old).for_each(|key| *added.entry(key.name).or_default() -= 1);
    }
    added.into_iter().find(|(_, count)| *count > 0).map_or(Ok(()), |(name, _)| Err(error(name)))
}

/// Rejects a merge patch that sets such a field. It may remove one. Recursion is limited by the depth of checked JSON.
pub(in crate::document) fn check_patch(patch: Value<'_>) -> Result<()> {
    patch.members().try_for_each(|(name, value)| match value.bytes() {
        b"null" => Ok(()),
        _ if is_private_key(&name) => Err(error(&name)),
        _ if value.is_object() => check_patch(value),
        _ => check(&value),
    })
}

/// Rejects a dotted path that names such a field.
pub(in crate::document) fn check_path(path: &str) -> Result<()> {
    path.split('.').find(|name| is_private_key(name)).map_or(Ok(()), |name| Err(error(name)))
}

/// The path with an ordinary name in place of each such field, so that the usual rules can check the rest of it. `None` if
/// it has none.
pub(in crate::document) fn masked_path(path: &str) -> Option<String> {
    if !path.split('.').any(is_private_key) {
        return None;
    }
    let names: Vec<&str> = path.split('.').map(|name| if is_private_key(name) { &name[1..] } else { name }).collect();
    Some(names.join("."))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use jettra_client::json::RAW_VALUE_KEY;

    use crate::document::update::Update;
    use crate::document::{Document, DocumentId, MergePatch, ValueModel};

    const MODELS: [ValueModel; 2] = [ValueModel::Json, ValueModel::Bson];

    /// `@` stands for the key.
    fn with_key(text: &str) -> Bytes {
        text.replace('@', RAW_VALUE_KEY).into()
    }

    #[test]
    fn a_document_may_keep_its_keys_but_not_gain_any() {
        let old = with_key(r#"{"a":{"@":"1"}}"#);
        for model in MODELS {
            let document = |text: &str| Document::parse_stored(&with_key(text), model).unwrap();
            document(r#"{"b":[{"n":1,"@":"2"}],"c":"@"}"#).check_private_keys(&old).unwrap();

            for new in [r#"{"a":{"@":"1"},"@":1}"#, r#"{"a":{"\u0024serde_json::private::Number":"1"}}"#] {
                assert!(document(new).check_private_keys(&old).unwrap_err().message().contains("reserved key"));
                Document::parse(&with_key(new), 1_000, model).unwrap_err();
            }
        }
    }

    #[test]
    fn a_patch_can_only_remove_a_key() {
        let id = DocumentId::parse("a").unwrap();
        for (patch, is_valid) in
            [(r#"{"a":{"@":null},"b":"@"}"#, true), (r#"{"a":{"@":{}}}"#, false), (r#"{"a":[{"@":null}]}"#, false)]
        {
            assert_eq!(MergePatch::parse(&with_key(patch), &id, ValueModel::Json).is_ok(), is_valid, "{patch}");
        }
    }

    #[test]
    fn operators_can_only_remove_or_rename_a_key() {
        let stored = with_key(r#"{"@":1,"a":{"@":2},"l":[{"@":3}]}"#);
        for model in MODELS {
            for (update, expected) in [
                (r#"{"$unset":{"@":1,"a.@":1,"l.$[].@":1}}"#, r#"{"a":{},"l":[{}]}"#),
                (r#"{"$rename":{"@":"b","a.@":"a.c"}}"#, r#"{"a":{"c":2},"l":[{"@":3}],"b":1}"#),
            ] {
                let update = Update::parse(&with_key(update), model).unwrap();
                assert!(!update.is_replicable());
                assert_eq!(update.apply(&stored, 0).unwrap(), with_key(expected));
            }

            for update in [
                r#"{"b":{"@":1}}"#,
                r#"{"$set":{"b":{"n":1,"@":1}}}"#,
                r#"{"$inc":{"b.@":1}}"#,
                r#"{"$setOnInsert":{"@":1}}"#,
                r#"{"$rename":{"a":"b.@"}}"#,
            ] {
                let error = Update::parse(&with_key(update), model).unwrap_err();
                assert!(error.message().contains("reserved key"), "{update}: {error}");
            }
        }
    }

    #[test]
    fn a_logged_update_is_not_checked() {
        let update = with_key(r#"{"$set":{"a":{"@":"1"}}}"#);
        for model in MODELS {
            let update = Update::parse_replicated(&update, b"[]", 13, model).unwrap();
            assert_eq!(update.apply(b"{}", 0).unwrap(), with_key(r#"{"a":{"@":"1"}}"#));
        }
    }
}
