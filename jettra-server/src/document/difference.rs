//! The fields in which two versions of a document differ, as the `updateDescription` of a change stream.

use std::collections::BTreeMap;

use super::json::push_string;
use super::value::Value;

/// Limits how often a value is scanned, and how long paths get.
const MAX_DEPTH: usize = 8;
const MAX_PREFIX_BYTES: usize = 256;
/// The bytes by which a description may exceed both versions together, so that small documents keep their exact paths.
const SLACK_BYTES: usize = 4 << 10;
/// The text around the two lists.
const FRAME: [&[u8]; 3] = [br#"{"updatedFields":{"#, br#"},"removedFields":["#, br#"],"truncatedArrays":[]}"#];

/// The result of [`describe`].
pub(crate) struct Description {
    /// `{"updatedFields":{…},"removedFields":[…],"truncatedArrays":[]}`.
    pub json: Vec<u8>,
    /// The length of the description with nested paths, if that is larger than the documents.
    pub oversize: Option<u64>,
}

/// Describes an update. An array that changed is reported whole.
///
/// Each path repeats the names of its parents. If that makes the description larger than the documents and than `allowance`,
/// the top-level fields that changed are reported whole instead.
pub(crate) fn describe(old: Value<'_>, new: Value<'_>, allowance: u64) -> Description {
    let documents = (old.len() + new.len() + SLACK_BYTES) as u64;
    let mut lists = Lists::of((old, new), MAX_DEPTH, documents.max(allowance));
    let oversize = Some(lists.length).filter(|length| *length > documents);
    if lists.length > lists.limit {
        lists = Lists::of((old, new), 0, u64::MAX);
    }
    let [updated, removed] = lists.text.map(Option::unwrap_or_default);
    Description { json: [FRAME[0], &updated, FRAME[1], &removed, FRAME[2]].concat(), oversize }
}

/// The lists of a description. Beyond the limit, entries are only counted.
struct Lists {
    /// The updated and the removed fields; `None` before the first entry.
    text: [Option<Vec<u8>>; 2],
    length: u64,
    limit: u64,
}

impl Lists {
    fn of(versions: (Value<'_>, Value<'_>), depth: usize, limit: u64) -> Lists {
        let mut lists = Lists { text: [None, None], length: FRAME.iter().map(|text| text.len() as u64).sum(), limit };
        lists.compare(versions, "", depth);
        lists
    }

    /// Adds the differences of two objects, descending at most `depth` levels.
    fn compare(&mut self, (old, new): (Value<'_>, Value<'_>), prefix: &str, depth: usize) {
        let mut open_path = Vec::new();
        push_string(&mut open_path, prefix);
        open_path.pop();
        let mut before: BTreeMap<_, _> = old.members().collect();
        for (name, value) in new.members() {
            match before.remove(&name) {
                Some(old) if *old == *value => {}
                Some(old)
                    if depth > 0
                        && prefix.len() + name.len() < MAX_PREFIX_BYTES
                        && has_paths(old)
                        && has_paths(value) =>
                {
                    self.compare((old, value), &format!("{prefix}{name}."), depth - 1);
                }
                _ => self.add(&open_path, &name, Some(&value)),
            }
        }
        before.keys().for_each(|name| self.add(&open_path, name, None));
    }

    /// Adds an updated field, or a removed one if it has no value. `open_path` is its prefix as JSON, without the closing quote.
    fn add(&mut self, open_path: &[u8], name: &str, value: Option<&[u8]>) {
        let mut quoted = Vec::with_capacity(name.len() + 3);
        push_string(&mut quoted, name);
        quoted.extend(value.map(|_| b':'));
        let list = &mut self.text[usize::from(value.is_none())];
        let comma: &[u8] = if list.is_some() { b"," } else { b"" };
        let list = list.get_or_insert_default();
        for part in [comma, open_path, &quoted[1..], value.unwrap_or_default()] {
            self.length += part.len() as u64;
            if self.length <= self.limit {
                list.extend_from_slice(part);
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
    use crate::document::ValueModel;

    #[test]
    fn changed_and_removed_fields_are_named_by_their_paths() {
        let (old, new) = (r#"{"a":1,"b":{"c":1,"d":2},"e":[1],"f":0}"#, r#"{"a":1,"b":{"c":3},"e":[1,2],"g":null}"#);
        assert_eq!(
            String::from_utf8_lossy(
                &super::describe(ValueModel::Json.value(old.as_bytes()), ValueModel::Json.value(new.as_bytes()), 0)
                    .json
            ),
            r#"{"updatedFields":{"b.c":3,"e":[1,2],"g":null},"removedFields":["b.d","f"],"truncatedArrays":[]}"#
        );
    }
}
