//! Lists the collections and views of a deployment, with their options, indexes and sizes.

use std::collections::BTreeMap;

use futures_util::{StreamExt, TryStreamExt, stream};
use mongodb::bson::{Document, doc};
use serde::{Deserialize, Serialize};

use super::document::{documents_in, flag, number};
use super::endpoint::Endpoint;
use super::error::{Error, Result, code, ignoring};
use super::scope::{Namespace, Scope};
use super::search_indexes;

/// Concurrent requests about different collections.
pub const CONCURRENCY: usize = 16;
/// Options that describe only MongoDB's storage, so they cannot change a result.
const STORAGE_OPTIONS: [&str; 7] =
    ["storageEngine", "indexOptionDefaults", "flags", "autoIndexId", "temp", "recordPreImages", "clusteredIndex"];
/// The same for indexes. Old drivers also stored their write concern in the definition.
const INDEX_STORAGE_OPTIONS: [&str; 10] = [
    "v",
    "ns",
    "dropDups",
    "storageEngine",
    "textIndexVersion",
    "2dsphereIndexVersion",
    "coarsestIndexedLevel",
    "finestIndexedLevel",
    "safe",
    "w",
];

pub type Catalog = BTreeMap<Namespace, Definition>;

/// A collection or a view.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Definition {
    pub options: Document,
    /// Without the index on `_id`, and with the [`search_indexes`].
    pub indexes: Vec<Document>,
}

impl Definition {
    pub fn is_view(&self) -> bool {
        self.options.contains_key("viewOn")
    }

    pub fn is_capped(&self) -> bool {
        flag(&self.options, "capped")
    }

    pub fn has_expiry(&self) -> bool {
        self.indexes.iter().any(|index| index.contains_key("expireAfterSeconds"))
    }

    pub fn index(&self, name: &str) -> Option<&Document> {
        self.indexes.iter().find(|index| index_name(index) == name)
    }

    pub fn unique_indexes(&self) -> impl Iterator<Item = &Document> {
        self.indexes.iter().filter(|index| flag(index, "unique"))
    }
}

pub fn index_name(index: &Document) -> &str {
    index.get_str("name").unwrap_or_default()
}

pub fn without(document: &Document, names: &[&str]) -> Document {
    document.clone().into_iter().filter(|(name, _)| !names.contains(&name.as_str())).collect()
}

pub async fn read(endpoint: &Endpoint<'_>, scope: &Scope) -> Result<Catalog> {
    let mut listed = Vec::new();
    for db in databases(endpoint).await?.into_iter().filter(|db| scope.has_database(db)) {
        for entry in endpoint.list(&db, doc! { "listCollections": 1 }).await? {
            let options = without(entry.get_document("options")?, &STORAGE_OPTIONS);
            listed.push((Namespace::new(&db, entry.get_str("name")?), Definition { options, indexes: Vec::new() }));
        }
    }
    listed.retain(|(namespace, _)| scope.has(namespace));

    let add_indexes = async |(namespace, mut definition): (Namespace, Definition)| {
        if !definition.is_view() {
            definition.indexes = indexes(endpoint, &namespace).await?;
            if !definition.options.contains_key("timeseries") {
                definition.indexes.extend(search_indexes::list(endpoint, &namespace).await?);
            }
            definition.indexes.retain(|index| scope.has_index(&namespace, index_name(index)));
        }
        Ok::<_, Error>((namespace, definition))
    };
    stream::iter(listed).map(add_indexes).buffer_unordered(CONCURRENCY).try_collect().await
}

/// All databases that the user can see.
pub async fn databases(endpoint: &Endpoint<'_>) -> Result<Vec<String>> {
    let reply = endpoint.run("admin", doc! { "listDatabases": 1, "nameOnly": true }).await?;
    let names = documents_in(&reply, "databases").filter_map(|db| db.get_str("name").ok());
    Ok(names.map(str::to_owned).collect())
}

async fn indexes(endpoint: &Endpoint<'_>, namespace: &Namespace) -> Result<Vec<Document>> {
    let listed = endpoint.list(&namespace.db, doc! { "listIndexes": &namespace.name }).await;
    let listed = ignoring(code::NAMESPACE_NOT_FOUND, listed)?.unwrap_or_default();
    let secondary = listed.iter().filter(|index| index_name(index) != "_id_" && !flag(index, "clustered"));
    Ok(secondary.map(|index| without(index, &INDEX_STORAGE_OPTIONS)).collect())
}

/// The options of a collection or a view, if it exists.
pub async fn options(endpoint: &Endpoint<'_>, namespace: &Namespace) -> Result<Option<Document>> {
    let command = doc! { "listCollections": 1, "filter": { "name": &namespace.name } };
    let entry = endpoint.list(&namespace.db, command).await?.pop();
    Ok(entry.map(|entry| entry.get_document("options").cloned().unwrap_or_default()))
}

/// An estimate.
#[derive(Clone, Copy, Default)]
pub struct Size {
    pub documents: u64,
    pub bytes: u64,
}

/// A view, or a collection that has just been dropped, has the size 0.
pub async fn size(endpoint: &Endpoint<'_>, namespace: &Namespace) -> Result<Size> {
    match endpoint.run(&namespace.db, doc! { "collStats": &namespace.name }).await {
        Ok(reply) => Ok(Size { documents: number(&reply, "count"), bytes: number(&reply, "size") }),
        Err(error) if error.is_transient() => Err(error),
        Err(_) => Ok(Size::default()),
    }
}

pub async fn total_size(endpoint: &Endpoint<'_>, namespaces: impl IntoIterator<Item = &Namespace>) -> Result<Size> {
    let mut sizes = stream::iter(namespaces).map(|namespace| size(endpoint, namespace)).buffer_unordered(CONCURRENCY);
    let mut total = Size::default();
    while let Some(size) = sizes.try_next().await? {
        total.documents += size.documents;
        total.bytes += size.bytes;
    }
    Ok(total)
}
