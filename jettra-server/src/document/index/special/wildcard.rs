//! Wildcard indexes. A key is `partition | path | value`, for each scalar other than null.

use std::collections::BTreeSet;

use super::keys::{Keys, Partition};
use super::{invalid, option, parts};
use crate::document::index::key::KeyVersion;
use crate::document::index::pattern::KeyPattern;
use crate::document::number::Number;
use crate::document::path::{Path, place};
use crate::document::value::order_key;
use crate::document::value::{Kind, Value};
use crate::error::Result;

/// Longer paths have no entries.
const MAX_PATH_BYTES: usize = 256;

#[derive(Debug)]
pub struct WildcardIndex {
    pub partition: Partition,
    /// The subtrees that are indexed, or if `is_exclusion` those that are not.
    subtrees: BTreeSet<String>,
    is_exclusion: bool,
    /// `wildcardProjection` as it was given.
    projection: Option<Vec<u8>>,
}

impl WildcardIndex {
    pub(super) fn parse(pattern: &KeyPattern, options: Value<'_>) -> Result<WildcardIndex> {
        let root = pattern.0.iter().find_map(|key| key.path.strip_suffix(".$**"));
        let (projection, mut choices) = (option(options, "wildcardProjection"), Vec::new());
        match (root, projection) {
            (Some(_), Some(_)) => return Err(invalid("wildcardProjection applies only to the key $**")),
            (Some(root), None) => choices.push((root.to_owned(), true)),
            (None, Some(projection)) => collect_choices(projection, "", &mut choices)?,
            (None, None) if pattern.0.len() == 1 => {}
            (None, None) => return Err(invalid("a compound index with the key $** needs a wildcardProjection")),
        }
        if choices.iter().all(|(path, _)| path != "_id") {
            choices.push(("_id".to_owned(), false));
        }
        let mut others = choices.iter().filter(|(path, _)| path != "_id");
        let is_exclusion = others.next().or(choices.first()).is_some_and(|(_, is_included)| !is_included);
        if others.any(|(_, is_included)| *is_included == is_exclusion) {
            return Err(invalid("wildcardProjection cannot both include and exclude fields other than _id"));
        }
        choices.retain(|(_, is_included)| *is_included != is_exclusion);
        Ok(WildcardIndex {
            partition: Partition(parts(pattern.0.iter().take_while(|key| key.is_ordinary()), options)?),
            subtrees: choices.into_iter().map(|(path, _)| path).collect(),
            is_exclusion,
            projection: projection.map(|json| json.to_vec()),
        })
    }

    pub(super) fn options(&self) -> Vec<(&'static str, Vec<u8>)> {
        self.projection.iter().map(|json| ("wildcardProjection", json.clone())).collect()
    }

    /// The bytes between the partition and the value, if the index has the values at `path`. It has no array positions.
    pub fn path_key(&self, path: &Path) -> Option<Vec<u8>> {
        let text = path.text();
        let mut ancestors = text.match_indices('.').map(|(end, _)| &text[..end]).chain([text]);
        let is_indexed = ancestors.any(|path| self.subtrees.contains(path)) != self.is_exclusion
            && text.len() <= MAX_PATH_BYTES
            && path.names().skip(1).all(|name| place(name).is_none());
        is_indexed.then(|| encoded(text))
    }

    pub(super) fn keys_of(&self, document: Value<'_>, version: KeyVersion) -> Result<Vec<Vec<u8>>> {
        let partitions = self.partition.of_document(document, version)?;
        let mut keys = Keys::default();
        self.visit(document, "", false, &mut |path, value| {
            if value.kind() == Kind::Array {
                return Ok(());
            }
            let (path, value) = (encoded(path), value.order_key());
            partitions.iter().try_for_each(|partition| keys.add(&[partition, &path, &value]))
        })?;
        Ok(keys.sorted())
    }

    /// Visits the path of each array that can contain indexed values.
    pub(crate) fn visit_arrays(&self, document: Value<'_>, found: &mut dyn FnMut(&str)) {
        let visited = self.visit(document, "", false, &mut |path, value| {
            if value.kind() == Kind::Array {
                found(path);
            }
            Ok(())
        });
        debug_assert!(visited.is_ok());
    }

    fn has_subtree_in(&self, path: &str) -> bool {
        let below = format!("{path}.");
        self.subtrees.range::<String, _>(&below..).next().is_some_and(|subtree| subtree.starts_with(&below))
    }

    /// Whether two objects agree in all members that can have entries. `prefix` is their path with a final dot, or empty.
    pub fn has_same_subtrees(&self, old: Value<'_>, new: Value<'_>, prefix: &str) -> bool {
        let may_have_entries = |name: &str| {
            let path = format!("{prefix}{name}");
            if self.subtrees.contains(&path) {
                !self.is_exclusion
            } else {
                self.is_exclusion || self.has_subtree_in(&path)
            }
        };
        let differs_only_outside = |name: &str, old: Value<'_>, new: Value<'_>| {
            let path = format!("{prefix}{name}");
            let is_partly_indexed = !self.subtrees.contains(&path) && self.has_subtree_in(&path);
            is_partly_indexed && old.is_object() && new.is_object() && self.has_same_subtrees(old, new, &(path + "."))
        };

        let mut new_members = new.members().filter(|(name, _)| may_have_entries(name));
        for (name, old) in old.members().filter(|(name, _)| may_have_entries(name)) {
            let Some((new_name, new)) = new_members.next() else { return false };
            if name != new_name || (old.bytes() != new.bytes() && !differs_only_outside(&name, old, new)) {
                return false;
            }
        }
        new_members.next().is_none()
    }

    /// Visits the indexed values and the arrays on the way to them. `is_listed` is true inside one of the subtrees.
    fn visit(
        &self,
        value: Value<'_>,
        path: &str,
        is_listed: bool,
        found: &mut dyn FnMut(&str, Value<'_>) -> Result<()>,
    ) -> Result<()> {
        match value.kind() {
            _ if path.len() > MAX_PATH_BYTES => Ok(()),
            Kind::Object => {
                // No path can name the other members.
                let mut members = value.members().filter(|(name, _)| !name.is_empty() && !name.contains('.'));
                members.try_for_each(|(name, member)| {
                    let path = if path.is_empty() { name } else { format!("{path}.{name}").into() };
                    self.visit(member, &path, is_listed || self.subtrees.contains(&*path), found)
                })
            }
            Kind::Array => {
                if is_listed != self.is_exclusion || self.has_subtree_in(path) {
                    found(path, value)?;
                }
                let mut elements = value.elements().filter(|element| element.kind() != Kind::Array);
                elements.try_for_each(|element| self.visit(element, path, is_listed, found))
            }
            kind if kind > Kind::Null && is_listed != self.is_exclusion => found(path, value),
            _ => Ok(()),
        }
    }
}

fn encoded(path: &str) -> Vec<u8> {
    let mut key = Vec::with_capacity(path.len() + 1);
    order_key::push_text(&mut key, path);
    key
}

/// Collects the paths of a projection, each with whether it is included.
fn collect_choices(json: Value<'_>, above: &str, choices: &mut Vec<(String, bool)>) -> Result<()> {
    if json.members().next().is_none() {
        return Err(invalid("wildcardProjection takes an object of paths, each with 1 or 0"));
    }
    for (name, choice) in json.members() {
        let path = Path::parse(&format!("{above}{name}"), json.model())?.to_string();
        match choice.kind() {
            Kind::Number => choices.push((path, !Number::of(&choice).is_zero())),
            Kind::True | Kind::False => choices.push((path, choice == b"true")),
            _ => collect_choices(choice, &format!("{path}."), choices)?,
        }
    }
    Ok(())
}
