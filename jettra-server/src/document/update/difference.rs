//! The fields in which two versions of a document differ, as the `updateDescription` of a change stream.

use std::borrow::Cow;
use std::collections::BTreeMap;

use crate::document::json::push_string;
use crate::document::value::{Kind, Value};

/// Limits how often a value is scanned, and how long paths get.
const MAX_DEPTH: usize = 8;
const MAX_PREFIX_BYTES: usize = 256;
/// The bytes by which a description may exceed both versions together, so that small documents keep their exact paths.
const SLACK_BYTES: usize = 4 << 10;
/// The text around the two lists.
const FRAME: [&[u8]; 3] = [br#"{"updatedFields":{"#, br#"},"removedFields":["#, br#"],"truncatedArrays":[]}"#];

/// Room for the text after a value, so that a large one is not moved again.
const SPARE_BYTES: usize = 128;

/// How an array is reported that has only grown at its end. Any other changed array is reported whole.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Appends {
    Whole,
    ByPosition,
}

/// Appends `{"updatedFields":{…},"removedFields":[…],"truncatedArrays":[]}`.
///
/// Each path repeats the names of its parents. If that makes the description larger than the documents, its length is
/// returned. If it also exceeds `allowance`, the top-level fields that changed are reported whole instead.
pub(crate) fn describe(
    out: &mut Vec<u8>,
    old: Value<'_>,
    new: Value<'_>,
    appends: Appends,
    allowance: u64,
) -> Option<u64> {
    let start = out.len();
    let documents = (old.len() + new.len() + SLACK_BYTES) as u64;
    let limit = documents.max(allowance);

    let length = Lists::write(out, old, new, appends, MAX_DEPTH, limit);
    if length > limit {
        out.truncate(start);
        Lists::write(out, old, new, Appends::Whole, 0, u64::MAX);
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
    appends: Appends,
    length: u64,
    limit: u64,
}

impl Lists<'_> {
    /// Returns the length of the description. Its text is incomplete if that exceeds `limit`.
    fn write(out: &mut Vec<u8>, old: Value<'_>, new: Value<'_>, appends: Appends, depth: usize, limit: u64) -> u64 {
        out.extend_from_slice(FRAME[0]);
        let mut removed = Vec::new();
        let mut lists = Lists {
            text: [&mut *out, &mut removed],
            has_entries: [false; 2],
            quoted: Vec::with_capacity(32),
            appends,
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
                Some(before) if may_descend && self.appends == Appends::ByPosition && is_appended(before, value) => {
                    self.add_elements(&open_path, &name, before, value);
                }
                _ => self.add(&open_path, &name, Some(&value)),
            }
        }

        unmatched.extend(in_order);
        unmatched.keys().for_each(|name| self.add(&open_path, name, None));
    }

    /// Adds the elements by which the array `new` is longer than `old`.
    fn add_elements(&mut self, open_path: &[u8], name: &str, old: Value<'_>, new: Value<'_>) {
        debug_assert!(is_appended(old, new));
        let added = [b"[".as_slice(), &new[old.len()..]].concat();

        for (position, element) in (old.elements().count()..).zip(new.model().value(&added).elements()) {
            self.add(open_path, &format!("{name}.{position}"), Some(&element));
        }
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

/// Whether `old` is an array with elements, and `new` has further ones after them. Both are compact.
fn is_appended(old: Value<'_>, new: Value<'_>) -> bool {
    old.kind() == Kind::Array && new.get(old.len() - 1) == Some(&b',') && new.starts_with(&old[..old.len() - 1])
}

/// Whether a value is an object whose fields can be named by dotted paths.
fn has_paths(value: Value<'_>) -> bool {
    value.is_object() && value.members().all(|(name, _)| !name.is_empty() && !name.contains('.'))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::{Map, Value as Json, json};

    use super::Appends;
    use crate::document::ValueModel;

    fn describe(old: &str, new: &str) -> String {
        describe_with(old, new, Appends::Whole)
    }

    fn describe_with(old: &str, new: &str, appends: Appends) -> String {
        let mut out = Vec::new();
        let [old, new] = [old, new].map(|json| ValueModel::Bson.value(json.as_bytes()));
        super::describe(&mut out, old, new, appends, 0);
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

    #[test]
    fn only_the_growth_of_an_array_at_its_end_is_reported_by_position() {
        let many = vec![0; 2_000];
        for (old, new, expected) in [
            (json!([1, [2]]), json!([1, [2], {"b": [3]}, "4,"]), json!({"o.a.2": {"b": [3]}, "o.a.3": "4,"})),
            (json!([]), json!([1]), json!({"o.a": [1]})),
            (json!([1]), json!([12, 3]), json!({"o.a": [12, 3]})),
            (json!([[1]]), json!([[1, 2]]), json!({"o.a": [[1, 2]]})),
            (json!([1, 2]), json!([1]), json!({"o.a": [1]})),
            (json!("a"), json!("a,b"), json!({"o.a": "a,b"})),
            // The paths would be longer than both documents.
            (json!([0]), json!(many), json!({"o": {"a": many}})),
        ] {
            let [old, new] = [old, new].map(|value| json!({"o": {"a": value}}).to_string());
            let description: Json = describe_with(&old, &new, Appends::ByPosition).parse().unwrap();
            assert_eq!(description["updatedFields"], expected, "{old}");
        }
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
