//! Recognizes a duplicate key that no catch-up resolves: the source distinguishes values that are equal in the target.

use mongodb::bson::{Document, doc};

use crate::migrate::context::Context;
use crate::migrate::error::Result;
use crate::migrate::journal::Record;

const MAX_HOLDERS: usize = 100;

/// Whether the documents with which a build has just failed have the same values in the source. `key` is the duplicate.
pub async fn is_in_source(context: &Context<'_>, record: &Record, key: &Document) -> Result<bool> {
    // The error has only the paths, which several indexes may share.
    let has_paths = |index: &&Document| index.get_document("key").is_ok_and(|own| own.keys().eq(key.keys()));
    let mut has_duplicate = false;
    for index in record.definition.unique_indexes().filter(has_paths) {
        match current_holders(context, record, index, key).await {
            Ok(Some(count)) => has_duplicate |= count > 1,
            Err(error) if !error.is_rejection() => return Err(error),
            // A query cannot express every key.
            Ok(None) | Err(_) => return Ok(false),
        }
    }
    Ok(has_duplicate)
}

/// Counts the target's documents that match `key`, unless one of them may be outdated.
async fn current_holders(
    context: &Context<'_>,
    record: &Record,
    index: &Document,
    key: &Document,
) -> Result<Option<usize>> {
    let namespace = &record.namespace;
    let partial = index.get_document("partialFilterExpression").cloned().unwrap_or_default();
    let collation = index.get_document("collation").cloned().unwrap_or_else(|_| doc! { "locale": "simple" });
    let mut values = Document::new();
    let mut projection = Document::new();
    for (path, value) in key {
        values.insert(path, doc! { "$eq": value });
        projection.insert(path.split('.').next().unwrap_or(path), 1);
    }
    let find = |filter: Document| {
        doc! {
            "find": &namespace.name,
            "filter": { "$and": [filter, &partial] },
            "projection": &projection,
            "collation": &collation,
            "limit": MAX_HOLDERS as i32,
        }
    };

    let copies = context.target.list(&namespace.db, find(values)).await?;
    if copies.len() == MAX_HOLDERS {
        return Ok(None);
    }

    // A query of MongoDB is not a snapshot, so a single one could see a key before and after its move.
    let ids: Vec<_> = copies.iter().filter_map(|copy| copy.get("_id").cloned()).collect();
    for _ in 0..2 {
        let originals = context.source.list(&namespace.db, find(doc! { "_id": { "$in": &ids } })).await?;
        if !copies.iter().all(|copy| originals.contains(copy)) {
            return Ok(None);
        }
    }
    Ok(Some(copies.len()))
}
