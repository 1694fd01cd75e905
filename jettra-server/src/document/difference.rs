//! The fields in which two versions of a document differ, as the `updateDescription` of a change stream.

use std::collections::BTreeMap;

use super::compose::{ArrayWriter, ObjectWriter};
use super::json::push_string;
use super::value::Value;

/// Limits how often a value is scanned, and how long paths get.
const MAX_DEPTH: usize = 8;
const MAX_PREFIX_BYTES: usize = 256;

/// `{"updatedFields":{…},"removedFields":[…],"truncatedArrays":[]}`. An array that changed is reported whole.
pub(crate) fn describe(old: Value<'_>, new: Value<'_>) -> Vec<u8> {
    let (mut updated, mut removed) = (Vec::new(), Vec::new());
    let (mut updated_writer, mut removed_writer) = (ObjectWriter::new(&mut updated), ArrayWriter::new(&mut removed));
    compare((old, new), ("", 0), &mut updated_writer, &mut removed_writer);
    updated_writer.end();
    removed_writer.end();
    [br#"{"updatedFields":"#.as_slice(), &updated, br#","removedFields":"#, &removed, br#","truncatedArrays":[]}"#]
        .concat()
}

fn compare(
    (old, new): (Value<'_>, Value<'_>),
    (prefix, depth): (&str, usize),
    updated: &mut ObjectWriter<'_>,
    removed: &mut ArrayWriter<'_>,
) {
    let mut before: BTreeMap<_, _> = old.members().collect();
    for (name, value) in new.members() {
        let path = || format!("{prefix}{name}");
        match before.remove(&name) {
            Some(old) if *old == *value => {}
            Some(old)
                if depth < MAX_DEPTH
                    && prefix.len() + name.len() < MAX_PREFIX_BYTES
                    && has_paths(old)
                    && has_paths(value) =>
            {
                compare((old, value), (&(path() + "."), depth + 1), updated, removed);
            }
            _ => updated.key(&path()).extend_from_slice(&value),
        }
    }
    before.keys().for_each(|name| push_string(removed.element(), &format!("{prefix}{name}")));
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
            String::from_utf8_lossy(&super::describe(
                ValueModel::Json.value(old.as_bytes()),
                ValueModel::Json.value(new.as_bytes())
            )),
            r#"{"updatedFields":{"b.c":3,"e":[1,2],"g":null},"removedFields":["b.d","f"],"truncatedArrays":[]}"#
        );
    }
}
