//! Follows several paths into one document with a single pass over its top-level members.

use smallvec::SmallVec;

use super::{Path, PathRest};
use crate::document::json::{Fields, RawField, is_same_key};
use crate::document::value::Value;

/// Later members are searched from the start of the document.
const MAX_MEMBERS: usize = 32;

/// A document with the members that searches have passed.
pub(crate) struct MemberCache<'a> {
    document: Value<'a>,
    passed: SmallVec<RawField<'a>, MAX_MEMBERS>,
    rest: Option<Fields<'a>>,
}

impl<'a> MemberCache<'a> {
    pub fn new(document: Value<'a>) -> Self {
        let rest = Fields::of_object(document.bytes()).ok().filter(|_| document.is_object());
        MemberCache { document, passed: SmallVec::new(), rest }
    }

    /// The result of [`Path::enter`].
    pub fn enter<'p>(&mut self, path: &'p Path) -> PathRest<'p, 'a> {
        // Members are compared as written, so a name with an escape needs the general search.
        if path.names().len() == 1
            && !path.text().as_bytes().contains(&b'\\')
            && let Some(value) = self.find(path.text().as_bytes())
        {
            return path.section(1..1, Some(self.document.model().value(value)));
        }
        path.enter(self.document)
    }

    fn find(&mut self, name: &[u8]) -> Option<&'a [u8]> {
        if let Some(&(_, value)) = self.passed.iter().find(|(key, _)| is_same_key(key, name)) {
            return Some(value);
        }

        while self.passed.len() < MAX_MEMBERS {
            let (key, value) = self.rest.as_mut()?.next_raw().ok()??;
            self.passed.push((key, value));
            if is_same_key(key, name) {
                return Some(value);
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::document::ValueModel;

    proptest! {
        #[test]
        fn paths_lead_to_the_same_values_as_without_the_cache(
            members in prop::collection::btree_map(r"[a-f\\]{1,2}", r#"[0-9]|\[1\]|\{"a":2\}"#, 0..40),
            paths in prop::collection::vec(r"[a-f\\]{1,2}(\.a)?", 1..20),
        ) {
            let members: Vec<_> = members.iter().map(|(name, value)| format!("{name:?}:{value}")).collect();
            let json = format!("{{{}}}", members.join(",")).replace('b', r"\u0062");
            let document = ValueModel::Bson.value(json.as_bytes());

            let mut cache = MemberCache::new(document);
            for path in paths {
                let path = Path::parse(&path, ValueModel::Bson).unwrap();
                let [cached, expected] = [cache.enter(&path), path.enter(document)]
                    .map(|found| (found.text(), found.scalar().is_some(), found.any(&mut |_| true)));
                prop_assert_eq!(cached, expected);
            }
        }
    }
}
