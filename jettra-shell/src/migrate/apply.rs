//! Copies the current versions of changed documents.
//!
//! A version may be newer than its event, so its unique key may still belong to an outdated document in the target.
//! It is then deferred until the event of that document has been applied. A placeholder keeps its position and
//! releases its own old keys, which resolves an exchange of keys.

use std::collections::HashMap;

use futures_util::{StreamExt, TryStreamExt, stream};
use mongodb::bson::oid::ObjectId;
use mongodb::bson::{Bson, Document, RawDocumentBuf, doc};
use tokio::sync::Semaphore;

use super::catalog::{CONCURRENCY, Definition};
use super::changes::Operation;
use super::context::Context;
use super::document::Id;
use super::error::{Result, code};
use super::journal::Record;
use super::scan::lookup;
use super::scope::Namespace;
use super::write::{Write, rejection, upsert};

/// The changed documents of one collection.
#[derive(Default)]
pub struct ChangeSet {
    changes: HashMap<Id, Change>,
    events: usize,
}

struct Change {
    /// The number of the document's last insert, or else of its first event.
    rank: usize,
    is_inserted: bool,
}

impl ChangeSet {
    pub fn add(&mut self, id: Id, operation: Operation) {
        self.events += 1;
        let change = self.changes.entry(id).or_insert(Change { rank: self.events, is_inserted: false });
        if operation == Operation::Insert {
            *change = Change { rank: self.events, is_inserted: true };
        }
    }

    pub fn contains(&self, id: &Id) -> bool {
        self.changes.contains_key(id)
    }

    /// The distinct ids in the order in which they must be written.
    pub fn ids(&self) -> Vec<Id> {
        let mut changes: Vec<_> = self.changes.iter().collect();
        changes.sort_by_key(|(_, change)| change.rank);
        changes.into_iter().map(|(id, _)| id.clone()).collect()
    }
}

/// Returns the deferred documents. The collections are written concurrently, so that they share the target's commits.
pub async fn run(context: &Context<'_>, work: &[(&Record, &ChangeSet)]) -> Result<Vec<(Namespace, Id)>> {
    let readers = &Semaphore::new(1);
    let writes = stream::iter(work).map(|(record, set)| async move {
        match collection(context, record, set, readers).await {
            Err(error) if !error.is_rejection() => Err(error),
            result => Ok((&record.namespace, result)),
        }
    });

    // A rejection must not cancel the other requests, because they could still take effect after a retry.
    let results: Vec<_> = writes.buffer_unordered(CONCURRENCY).try_collect().await?;
    let mut deferred = Vec::new();
    for (namespace, ids) in results {
        deferred.extend(ids?.into_iter().map(|id| (namespace.clone(), id)));
    }
    Ok(deferred)
}

async fn collection(context: &Context<'_>, record: &Record, set: &ChangeSet, readers: &Semaphore) -> Result<Vec<Id>> {
    let ids = set.ids();
    let mut rest = &ids[..];
    let mut deferred = Vec::new();
    while !rest.is_empty() {
        // The size of a lookup is unknown beforehand, so only one at a time is not accounted for.
        let reading = readers.acquire().await;
        let versions = lookup(&context.source, &record.namespace, rest).await?;
        let bytes = versions.iter().flatten().map(|version| version.as_bytes().len()).sum();
        let _memory = context.target.admit(bytes).await;
        drop(reading);

        let chunk;
        (chunk, rest) = rest.split_at(versions.len());

        let mut deleted = Vec::new();
        let mut written = Vec::new();
        let mut statements = Vec::new();
        for (id, version) in chunk.iter().zip(versions) {
            // An insert moves a document to the end, even if the copy or an earlier attempt has already written it.
            if version.is_none() || (record.keeps_order && set.changes[id].is_inserted) {
                deleted.push(id);
            }
            if let Some(version) = version {
                written.push(id);
                statements.push(upsert(id, version));
            }
        }

        context.target.delete(&record.namespace, deleted).await?;
        deferred.extend(replace(context, record, &written, &statements).await?);
    }
    Ok(deferred)
}

async fn replace(
    context: &Context<'_>,
    record: &Record,
    ids: &[&Id],
    statements: &[RawDocumentBuf],
) -> Result<Vec<Id>> {
    let namespace = &record.namespace;
    let kind = if record.keeps_order { Write::OrderedUpdate } else { Write::Update };
    let mut deferred = Vec::new();
    let mut start = 0;
    while start < statements.len() {
        let rejected = context.target.write(namespace, kind, &statements[start..]).await?;
        let end = rejected.last().filter(|_| record.keeps_order).map_or(statements.len(), |(n, _)| start + n + 1);

        let mut placeholders = Vec::new();
        for (n, error) in rejected {
            let id = ids[start + n];
            if error.has_code(code::IMMUTABLE_FIELD) {
                // The target has an id that only compares as equal, such as "A" for "a" under a collation.
                context.target.delete(namespace, [id]).await?;
            } else if !error.has_code(code::DUPLICATE_KEY) {
                return Err(rejection(namespace, id, error));
            }
            placeholders.push(upsert(id, placeholder(&record.definition).try_into()?));
            deferred.push(id.clone());
        }

        // A geospatial index may reject a placeholder. The document is deferred in any case.
        context.target.write(namespace, Write::Update, &placeholders).await?;
        start = end;
    }
    Ok(deferred)
}

/// A document that has a new value at every unique path.
fn placeholder(definition: &Definition) -> Document {
    let mut document = Document::new();
    for keys in definition.unique_indexes().filter_map(|index| index.get_document("key").ok()) {
        keys.keys().for_each(|path| set_new_value(&mut document, path));
    }
    document.remove("_id");
    document
}

fn set_new_value(document: &mut Document, path: &str) {
    match path.split_once('.') {
        Some((name, rest)) => {
            let mut nested = document.get_document(name).cloned().unwrap_or_else(|_| doc! {});
            set_new_value(&mut nested, rest);
            document.insert(name, nested);
        }
        None => {
            document.entry(path.to_owned()).or_insert(Bson::ObjectId(ObjectId::new()));
        }
    }
}

#[cfg(test)]
mod tests {
    use mongodb::bson::rawdoc;

    use super::*;

    #[test]
    fn documents_are_written_once_in_the_order_of_their_last_inserts() {
        use Operation::{Delete, Insert, Update};
        let id = |n: i32| Id::of(&rawdoc! { "_id": n }).unwrap();
        let mut set = ChangeSet::default();
        for (n, operation) in [(1, Insert), (2, Insert), (3, Insert), (1, Delete), (1, Insert), (2, Update)] {
            set.add(id(n), operation);
        }

        assert_eq!(set.ids(), [2, 3, 1].map(id));
    }

    #[test]
    fn placeholders_differ_at_every_unique_path() {
        let indexes = ["a", "a.b", "a.c", "_id.x"].map(|path| doc! { "key": { path: 1 }, "unique": true });
        let definition = Definition { options: doc! {}, indexes: indexes.into() };
        let value = |name: &str| placeholder(&definition).get_document("a").unwrap().get_object_id(name).unwrap();

        assert_ne!(value("b"), value("b"));
        assert_ne!(value("c"), value("c"));
        assert!(!placeholder(&definition).contains_key("_id"));
    }
}
