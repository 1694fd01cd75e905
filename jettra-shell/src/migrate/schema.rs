//! Creates and changes the collections, views and indexes of the target.
//!
//! Until the cutover, only the source may decide to delete a document. TTL indexes are therefore created without
//! their expiry, and capped collections without their limits.

use mongodb::bson::{Bson, Document, doc};

use super::canonical;
use super::catalog::{self, Definition, index_name, without};
use super::document::{flag, is_same, number};
use super::error::{Result, code, ignoring};
use super::scope::Namespace;
use super::search_indexes::is_search_index;
use super::write::Target;

pub const MAX_CAPPED_BYTES: i64 = 1 << 50;
/// The wait for an index build. The build continues, and the request is repeated.
const BUILD_WAIT_MS: i32 = 300_000;
/// A change of any other option needs a new copy.
const ALTERABLE_OPTIONS: [&str; 6] =
    ["validator", "validationLevel", "validationAction", "changeStreamPreAndPostImages", "size", "max"];

/// Creates an empty collection in place of any existing one. Returns whether it keeps the insertion order, which
/// may also be the target's default.
pub async fn recreate(
    target: &Target<'_>,
    namespace: &Namespace,
    definition: &Definition,
    insertion_order: bool,
) -> Result<bool> {
    let mut command = doc! { "create": &namespace.name };
    command.extend(without(&definition.options, &["capped", "size", "max"]));
    if definition.is_capped() {
        command.extend(doc! { "capped": true, "size": MAX_CAPPED_BYTES });
    } else if insertion_order && !definition.is_view() {
        command.insert("insertionOrder", true);
    }

    drop_collection(target, namespace).await?;
    let created = ignoring(code::NAMESPACE_EXISTS, target.run(&namespace.db, command).await);
    created.map_err(|error| error.about(format!("cannot create {namespace}")).with_hint("see --exclude"))?;

    let options = catalog::options(target, namespace).await?.unwrap_or_default();
    Ok(definition.is_capped() || flag(&options, "insertionOrder"))
}

pub async fn drop_collection(target: &Target<'_>, namespace: &Namespace) -> Result<()> {
    ignoring(code::NAMESPACE_NOT_FOUND, target.run(&namespace.db, doc! { "drop": &namespace.name }).await).map(drop)
}

/// The members of a replica set may list the same options in different orders.
fn has_same_options(left: &Document, right: &Document, ignored: &[&str]) -> bool {
    let mut names = left.keys().chain(right.keys()).filter(|name| !ignored.contains(&name.as_str()));
    names.all(|name| is_same(left.get(name), right.get(name)))
}

pub fn is_unchanged(old: &Definition, new: &Definition) -> bool {
    has_same_options(&old.options, &new.options, &[])
        && old.indexes.len() == new.indexes.len()
        && old.indexes.iter().all(|index| new.indexes.iter().any(|other| has_same_options(index, other, &[])))
}

pub fn is_alterable(old: &Definition, new: &Definition) -> bool {
    has_same_options(&old.options, &new.options, &ALTERABLE_OPTIONS)
}

/// Applies changed options, and drops the indexes that were dropped or changed.
pub async fn alter(target: &Target<'_>, namespace: &Namespace, old: &Definition, new: &Definition) -> Result<()> {
    debug_assert!(is_alterable(old, new));
    let defaults = canonical::default_options();
    let changed = defaults.into_iter().filter(|(name, _)| !is_same(old.options.get(name), new.options.get(name)));
    let changes: Document =
        changed.map(|(name, default)| (name.clone(), new.options.get(name).cloned().unwrap_or(default))).collect();
    if !changes.is_empty() {
        modify(target, namespace, changes).await?;
    }

    for index in old.indexes.iter().filter(|index| !has_index(new, index)) {
        drop_index(target, namespace, index).await?;
    }
    Ok(())
}

/// The expiry does not count, because the target has none yet.
pub fn has_index(definition: &Definition, index: &Document) -> bool {
    definition.indexes.iter().any(|other| has_same_options(index, other, &["expireAfterSeconds"]))
}

pub async fn drop_index(target: &Target<'_>, namespace: &Namespace, index: &Document) -> Result<()> {
    let command = if is_search_index(index) {
        doc! { "dropSearchIndex": &namespace.name, "name": index_name(index) }
    } else {
        doc! { "dropIndexes": &namespace.name, "index": index_name(index) }
    };
    ignoring(code::INDEX_NOT_FOUND, target.run(&namespace.db, command).await).map(drop)
}

/// Builds the missing indexes.
pub async fn build_indexes(target: &Target<'_>, namespace: &Namespace, definition: &Definition) -> Result<()> {
    let (search, ordinary): (Vec<_>, Vec<_>) = definition.indexes.iter().cloned().partition(is_search_index);
    if !search.is_empty() {
        target.run(&namespace.db, doc! { "createSearchIndexes": &namespace.name, "indexes": search }).await?;
    }
    if ordinary.is_empty() {
        return Ok(());
    }

    let mut indexes: Vec<Document> = ordinary.iter().map(specification).collect();
    // The indexes before a unique one share a pass over the collection, and remain if that one fails.
    indexes.sort_by_key(|index| flag(index, "unique"));

    let command = doc! { "createIndexes": &namespace.name, "indexes": indexes, "maxTimeMS": BUILD_WAIT_MS };
    while ignoring(code::MAX_TIME_EXPIRED, target.run(&namespace.db, command.clone()).await)?.is_none() {}
    Ok(())
}

/// An index as `createIndexes` takes it, without its expiry.
pub fn specification(index: &Document) -> Document {
    let mut index = without(index, &["expireAfterSeconds"]);
    index.insert("key", canonical::keys(&index));

    // An index that is listed without a collation must not inherit that of its collection.
    if !index.contains_key("collation") {
        index.insert("collation", doc! { "locale": "simple" });
    }
    index
}

/// Lets the target expire and evict documents.
pub async fn enable_deletion(target: &Target<'_>, namespace: &Namespace, definition: &Definition) -> Result<()> {
    if definition.is_capped() {
        let limits = [("cappedSize", "size"), ("cappedMax", "max")]
            .map(|(change, option)| (change.to_owned(), number(&definition.options, option) as i64));
        let limits = limits.into_iter().filter(|(_, limit)| *limit > 0);
        return modify(target, namespace, limits.map(|(name, limit)| (name, Bson::Int64(limit))).collect()).await;
    }

    for index in definition.indexes.iter().filter(|index| index.contains_key("expireAfterSeconds")) {
        let change =
            doc! { "name": index_name(index), "expireAfterSeconds": number(index, "expireAfterSeconds") as i64 };
        modify(target, namespace, doc! { "index": change }).await?;
    }
    Ok(())
}

/// Reverts [`enable_deletion`]. An index cannot lose its expiry, so it is dropped and must be built again.
pub async fn disable_deletion(
    target: &Target<'_>,
    namespace: &Namespace,
    original: &Definition,
    copy: &Definition,
) -> Result<()> {
    if original.is_capped() && copy.is_capped() {
        return modify(target, namespace, doc! { "cappedSize": MAX_CAPPED_BYTES, "cappedMax": 0 }).await;
    }

    for index in copy.indexes.iter().filter(|index| index.contains_key("expireAfterSeconds")) {
        if original.index(index_name(index)).is_some() {
            drop_index(target, namespace, index).await?;
        }
    }
    Ok(())
}

async fn modify(target: &Target<'_>, namespace: &Namespace, changes: Document) -> Result<()> {
    let mut command = doc! { "collMod": &namespace.name };
    command.extend(changes);
    target
        .run(&namespace.db, command)
        .await
        .map(drop)
        .map_err(|error| error.about(format!("cannot change {namespace}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_index_is_built_with_plain_directions_and_without_expiry_or_an_inherited_collation() {
        let listed = doc! { "key": { "a": 2, "b": -0.5, "c": true, "d": "hashed" }, "expireAfterSeconds": 1 };
        let built = doc! { "key": { "a": 1, "b": -1, "c": 1, "d": "hashed" }, "collation": { "locale": "simple" } };

        assert_eq!(specification(&listed), built);
    }

    #[test]
    fn the_order_of_keys_matters_but_not_that_of_options() {
        let with = |index| Definition { options: doc! {}, indexes: vec![index] };
        let old = with(doc! { "name": "i", "key": { "a": 1, "b": 1 } });

        assert!(is_unchanged(&old, &with(doc! { "key": { "a": 1, "b": 1 }, "name": "i" })));
        assert!(!is_unchanged(&old, &with(doc! { "name": "i", "key": { "b": 1, "a": 1 } })));
    }
}
