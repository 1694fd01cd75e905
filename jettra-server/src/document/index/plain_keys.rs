//! The keys of ordinary documents in one pass and without allocations, for index builds.

use std::ops::Range;

use super::IndexDefinition;
use super::contents::Contents;
use super::key::{Missing, TRUNCATED_KEY_BYTES};
use super::multikey::Multikey;
use crate::document::sort::SortPart;
use crate::document::value::{Kind, Value};

/// This many keys that are not truncated are within the limits of every document.
const MAX_ELEMENTS: usize = 512;

/// The keys of one document, in order. The next document reuses the memory.
#[derive(Default)]
pub(crate) struct KeyList {
    bytes: Vec<u8>,
    spans: Vec<Range<usize>>,
}

/// The only array on the paths of an index.
struct ArrayPart<'a> {
    part: &'a SortPart,
    array: Value<'a>,
    /// The number of names that lead to the array.
    depth: usize,
    /// The length of the earlier parts of a key.
    offset: usize,
}

impl KeyList {
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &[u8]> {
        self.spans.iter().map(|span| &self.bytes[span.clone()])
    }

    pub fn set(&mut self, keys: &[Vec<u8>]) {
        self.bytes.clear();
        self.spans.clear();
        for key in keys {
            self.spans.push(self.bytes.len()..self.bytes.len() + key.len());
            self.bytes.extend_from_slice(key);
        }
    }

    /// Ends the key that begins at `start`, unless it would have to be truncated or is one too many.
    fn end_key(&mut self, start: usize) -> Option<()> {
        self.spans.push(start..self.bytes.len());
        (self.bytes.len() - start < TRUNCATED_KEY_BYTES && self.spans.len() <= MAX_ELEMENTS).then_some(())
    }
}

impl IndexDefinition {
    /// Computes the results of [`Self::keys_at`] and [`Contents::with`] together. `None` if the document needs those
    /// functions, or if it may widen `multikey`.
    pub(crate) fn plain_keys(&self, document: &[u8], multikey: &Multikey, keys: &mut KeyList) -> Option<Contents> {
        if self.filter.is_some() || self.special.is_some() || self.omits_nulls() {
            return None;
        }
        let mut contents = Contents::NONE;
        let mut array_part = None;
        keys.set(&[]);

        for part in &self.keys {
            let rest = part.path.enter(self.model.value(document));
            let value = if let Some(value) = rest.scalar() {
                contents = contents.and(Contents::of_value(value));
                Some(value.bytes())
            } else if rest.text().is_empty() && !self.sparse {
                (self.missing() == Missing::IsNull).then_some(&b"null"[..])
            } else {
                let (array, remaining) = rest.array().filter(|_| array_part.is_none())?;
                let depth = part.path.names().len() - remaining;
                array_part = Some(ArrayPart { part, array, depth, offset: keys.bytes.len() });
                continue;
            };
            self.collation().push_key(&mut keys.bytes, value, part.is_descending, self.model);
        }

        let Some(found) = array_part else { return keys.end_key(0).map(|()| contents) };
        contents = contents.and(self.push_elements(&found, keys)?);
        (keys.spans.len() == 1 || multikey.contains(found.part.path.prefix(found.depth))).then_some(contents)
    }

    /// Combines the other parts, which `keys` holds, with each element. Every element must have exactly one value.
    fn push_elements(&self, found: &ArrayPart<'_>, keys: &mut KeyList) -> Option<Contents> {
        let ArrayPart { part, array, depth, offset } = *found;
        if array == b"[]" || part.path.has_position() {
            return None;
        }
        let others_end = keys.bytes.len();
        let mut contents = Contents::ARRAYS;

        for element in array.elements() {
            let value = part.path.names().skip(depth).try_fold(element, |value, name| value.member(name));
            let value = value.filter(|value| value.kind() != Kind::Array)?;
            contents = contents.and(Contents::of_value(value));

            let start = keys.bytes.len();
            keys.bytes.extend_from_within(..offset);
            self.collation().push_key(&mut keys.bytes, Some(value.bytes()), part.is_descending, self.model);
            keys.bytes.extend_from_within(offset..others_end);
            keys.end_key(start)?;
        }

        let bytes = &keys.bytes;
        keys.spans.sort_unstable_by_key(|span| &bytes[span.clone()]);
        keys.spans.dedup_by_key(|span| &bytes[span.clone()]);
        Some(contents)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::feature::LEVEL;

    fn value() -> impl Strategy<Value = String> {
        r#"[12]|1\.0|null|"[xX]""#.prop_recursive(3, 12, 3, |inner| {
            let list = || prop::collection::vec(inner.clone(), 0..4);
            prop_oneof![
                list().prop_map(|values| format!("[{}]", values.join(","))),
                list().prop_map(|values| format!(
                    r#"[{{"b":{}}}]"#,
                    [&values[..], &["1".to_owned()]].concat().join(r#"},{"b":"#)
                )),
                ("[b0]", inner.clone()).prop_map(|(name, value)| format!(r#"{{"{name}":{value}}}"#)),
            ]
        })
    }

    proptest! {
        #[test]
        fn plain_keys_are_those_of_the_general_code(
            paths in r#"(\["c",1\],)?\["a(\.b|\.b\.b|\.0)?",-?1\](,\["(d|a\.c)",1\])?"#,
            options in r#"(,"unique":true)?(,"sparse":true)?(,"keyVersion":2)?(,"model":"bson")?"#,
            values in prop::collection::vec((value(), value()), 20),
        ) {
            let index = IndexDefinition::parse(format!(r#"{{"keys":[{paths}]{options}}}"#).as_bytes()).unwrap();
            let mut multikey = Multikey::No;
            let mut keys = KeyList::default();

            for (a, c) in values {
                let document = format!(r#"{{"a":{a},"c":{c},"d":7}}"#).into_bytes();
                let before = multikey.clone();
                let expected = index.keys_of(&document);
                multikey.record(&index, &document, expected.as_ref().map_or(0, Vec::len), LEVEL, 1);

                let Some(contents) = index.plain_keys(&document, &before, &mut keys) else { continue };
                prop_assert_eq!(Vec::from_iter(keys.iter().map(<[u8]>::to_vec)), expected.unwrap());
                prop_assert_eq!(contents, Contents::NONE.with(&index.keys, index.model.value(&document)));
                prop_assert_eq!(&multikey, &before);
            }
        }
    }
}
