//! Compares filters regardless of their spelling.
//!
//! JettraDB lists the filter of an index in a form of its own, such as `{a: 1}` for `{a: {$eq: 1}}`. Its `explain`
//! shows any filter in that form, so the rules need no copy here.

use mongodb::bson::oid::ObjectId;
use mongodb::bson::{Bson, Document, doc};

use super::canonical;
use super::document::is_same;
use super::endpoint::Endpoint;
use super::error::Result;

/// Each round removes a level of redundant `$and`, and a filter has at most this many levels.
const MAX_REWRITES: usize = 32;

pub async fn are_equivalent(
    target: &Endpoint<'_>,
    db: &str,
    left: &Document,
    right: &Document,
    collation: Option<&Bson>,
) -> Result<bool> {
    let mut left = rewritten(target, db, left.clone()).await?;
    let mut right = rewritten(target, db, right.clone()).await?;
    let Some(collation) = collation else { return Ok(is_same_filter(left, right)) };

    // An index also drops the values of `$in` that are equal under its collation, which `explain` does not show.
    let pairs = take_sets(&mut left).into_iter().zip(take_sets(&mut right));
    let tests: Vec<_> = pairs.map(|(a, b)| doc! { "$setEquals": [{ "$literal": a }, { "$literal": b }] }).collect();
    let pipeline = vec![doc! { "$documents": [{}] }, doc! { "$match": { "$expr": { "$and": tests } } }];
    let command = doc! { "aggregate": 1, "pipeline": pipeline, "collation": collation, "cursor": {} };
    Ok(is_same_filter(left, right) && !target.list(db, command).await?.is_empty())
}

async fn rewritten(target: &Endpoint<'_>, db: &str, mut filter: Document) -> Result<Document> {
    let missing = ObjectId::new().to_hex();
    for _ in 0..MAX_REWRITES {
        let command = doc! { "explain": { "find": &missing, "filter": &filter } };
        // The target cannot have a filter that it rejects.
        let Some(reply) = target.try_run(db, command).await? else { break };

        let next = reply.get_document("queryPlanner")?.get_document("parsedQuery")?;
        if is_same_filter(next.clone(), std::mem::replace(&mut filter, next.clone())) {
            break;
        }
    }
    Ok(canonical::sorted(filter))
}

fn is_same_filter(left: Document, right: Document) -> bool {
    let [left, right] = [left, right].map(|filter| canonical::with_plain_numbers(&filter.into()));
    is_same(Some(&left), Some(&right))
}

/// Empties the lists of `$in` wherever MongoDB allows one in a partial index, and returns them.
fn take_sets(filter: &mut Document) -> Vec<Vec<Bson>> {
    let mut sets = Vec::new();
    for (name, value) in filter.iter_mut() {
        match value {
            Bson::Array(filters) if name.starts_with('$') => {
                sets.extend(filters.iter_mut().filter_map(Bson::as_document_mut).flat_map(take_sets));
            }
            Bson::Document(operators) if !name.starts_with('$') => {
                sets.extend(operators.get_array_mut("$in").map(std::mem::take));
            }
            _ => {}
        }
    }
    sets
}
