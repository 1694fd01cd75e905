//! The fields in which two versions of a document differ, as the `updateDescription` of a change stream.

use std::borrow::Cow;
use std::collections::BTreeMap;

use crate::document::json::push_string;
use crate::document::value::Value;

/// Limits how often a value is scanned, and how long paths get.
const MAX_DEPTH: usize = 8;
const MAX_PREFIX_BYTES: usize = 256;
/// The bytes by which a description may exceed both versions together, so that small documents keep their exact paths.
const SLACK_BYTES: usize = 4 << 10;
/// The text around the two lists.
const FRAME: [&[u8]; 3] = [br#"{"updatedFields":{"#, br#"},"removedFields":["#, br#"],"truncatedArrays":[]}"#];

/// Room for the text after a value, so that a large one is not moved again.
const SPARE_BYTES: usize = 128;

/// Appends `{"updatedFields":{…},"removedFields":[…],"truncatedArrays":[]}`. An array that changed is reported whole.
///
/// Each path repeats the names of its parents. If that makes the description larger than the documents, its length is
/// returned. If it also exceeds `allowance`, the top-level fields that changed are reported whole instead.
pub(crate) fn describe(out: &mut Vec<u8>, old: Value<'_>, new: Value<'_>, allowance: u64) -> Option<u64> {
    let start = out.len();
    let documents = (old.len() + new.len() + SLACK_BYTES) as u64;
    let limit = documents.max(allowance);

    let length = Lists::write(out, old, new, MAX_DEPTH, limit);
    if length > limit {
        out.truncate(start);
        Lists::write(out, old, new, 0, u64::MAX);
    }
    (length > documents).then_some(length)
}

/// The lists of a description. Beyond the limit, entries are only counted.
struct Lists<'a> {
    /// The updated and the removed fields.
    text: [&'a mut Vec<u8>; 2],
    has_entries: [bool; 2],
    /// A buffer for one name.
    quoted: Vec<u8>,
    length: u64,
    limit: u64,
}

impl Lists<'_> {
    /// Returns the length of the description. Its text is incomplete if that exceeds `limit`.
    fn write(out: &mut Vec<u8>, old: Value<'_>, new: Value<'_>, depth: usize, limit: u64) -> u64 {
        out.extend_from_slice(FRAME[0]);
        let mut removed = Vec::new();
        let mut lists = Lists {
            text: [&mut *out, &mut removed],
            has_entries: [false; 2],
            quoted: Vec::with_capacity(32),
            length: FRAME.iter().map(|text| text.len() as u64).sum(),
            limit,
        };
        lists.compare(old, new, "", depth);

        let length = lists.length;
        for part in [FRAME[1], &removed, FRAME[2]] {
            out.extend_from_slice(part);
        }
        length
    }

    /// Adds the differences of two objects, descending at most `depth` levels.
    fn compare(&mut self, old: Value<'_>, new: Value<'_>, prefix: &str, depth: usize) {
        let mut open_path = Vec::new();
        push_string(&mut open_path, prefix);
        open_path.pop();

        // The map stays empty while both versions have their members in the same order.
        let mut in_order = old.members().peekable();
        let mut unmatched: BTreeMap<Cow<'_, str>, Value<'_>> = BTreeMap::new();
        for (name, value) in new.members() {
            let before = match in_order.next_if(|(next, _)| *next == name) {
                Some((_, before)) => Some(before),
                None => {
                    unmatched.extend(&mut in_order);
                    unmatched.remove(&name)
                }
            };

            let may_descend = depth > 0 && prefix.len() + name.len() < MAX_PREFIX_BYTES;
            match before {
                Some(before) if *before == *value => {}
                Some(before) if may_descend && has_paths(before) && has_paths(value) => {
                    self.compare(before, value, &format!("{prefix}{name}."), depth - 1);
                }
                _ => self.add(&open_path, &name, Some(&value)),
            }
        }

        unmatched.extend(in_order);
        unmatched.keys().for_each(|name| self.add(&open_path, name, None));
    }

    /// Adds an updated field, or a removed one if it has no value. `open_path` is its prefix as JSON, without the closing quote.
    fn add(&mut self, open_path: &[u8], name: &str, value: Option<&[u8]>) {
        self.quoted.clear();
        push_string(&mut self.quoted, name);
        self.quoted.extend(value.map(|_| b':'));

        let list = usize::from(value.is_none());
        let comma: &[u8] = if self.has_entries[list] { b"," } else { b"" };
        self.has_entries[list] = true;
        for part in [comma, open_path, &self.quoted[1..], value.unwrap_or_default()] {
            self.length += part.len() as u64;
            if self.length <= self.limit {
                self.text[list].reserve(part.len() + SPARE_BYTES);
                self.text[list].extend_from_slice(part);
            }
        }
    }
}

/// Whether a value is an object whose fields can be named by dotted paths.
fn has_paths(value: Value<'_>) -> bool {
    value.is_object() && value.members().all(|(name, _)| !name.is_empty() && !name.contains('.'))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::{Map, Value as Json, json};

    use crate::document::ValueModel;

    fn describe(old: &str, new: &str) -> String {
        let mut out = Vec::new();
        super::describe(&mut out, ValueModel::Json.value(old.as_bytes()), ValueModel::Json.value(new.as_bytes()), 0);
        String::from_utf8_lossy(&out).into_owned()
    }

    fn object() -> impl Strategy<Value = Map<String, Json>> {
        prop::collection::vec(("[a-d]", (0..2).prop_map(Json::from)), 0..6).prop_map(Map::from_iter)
    }

    #[test]
    fn changed_and_removed_fields_are_named_by_their_paths() {
        let (old, new) = (r#"{"a":1,"b":{"c":1,"d":2},"e":[1],"f":0}"#, r#"{"a":1,"b":{"c":3},"e":[1,2],"g":null}"#);
        assert_eq!(
            describe(old, new),
            r#"{"updatedFields":{"b.c":3,"e":[1,2],"g":null},"removedFields":["b.d","f"],"truncatedArrays":[]}"#
        );
    }

    proptest! {
        #[test]
        fn members_are_matched_in_any_order(old in object(), new in object()) {
            let mut updated = new.clone();
            updated.retain(|name, value| old.get(name) != Some(&*value));
            let mut removed: Vec<_> = old.keys().filter(|name| !new.contains_key(*name)).collect();
            removed.sort();

            let expected = json!({ "updatedFields": updated, "removedFields": removed, "truncatedArrays": [] });
            prop_assert_eq!(describe(&json!(old).to_string(), &json!(new).to_string()), expected.to_string());
        }
    }
}
