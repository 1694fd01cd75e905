//! `dbHash`: the MD5 of each collection's BSON in the order of `_id`, and the MD5 of these in the order of the names.
//! A capped collection is read in insertion order.

use std::collections::{BTreeMap, BTreeSet};

use bson::rawdoc;
use md5::{Digest as _, Md5};
use serde_json::json;

use super::nested::{batch, run};
use crate::error::Result;
use crate::mongo::commands::collection_uuid;
use crate::mongo::decode::invalid;
use crate::mongo::failure::{Cause, fail};
use crate::mongo::frame::MAX_DOCUMENTS;
use crate::mongo::request::{Reply, Request};
use crate::service::access;
use crate::service::catalog::system_views;

pub async fn db_hash(request: &Request<'_>) -> Result<Reply> {
    let started = tokio::time::Instant::now();
    let db = request.database()?;
    access::check_read(&request.context.principal, &db)?;

    let named = request.fields.array("collections", MAX_DOCUMENTS)?.unwrap_or_default();
    let named: Option<BTreeSet<&str>> = named.into_iter().map(|name| name.as_str()).collect();
    let named = named.ok_or_else(|| fail(Cause::TYPE_MISMATCH, "collections must contain only strings"))?;
    let is_wanted = |name: &str| named.is_empty() || named.contains(name);

    let listing = run(request, db.as_str(), rawdoc! { "listCollections": 1 }).await?;
    let mut hashers = BTreeMap::<&str, Md5>::new();
    let mut capped = Vec::new();
    for collection in batch(&listing)?.1 {
        let name = collection.get_str("name").map_err(invalid)?;
        let options = collection.get_document("options").map_err(invalid)?;
        let name = if options.get_str("viewOn").is_ok() { system_views::NAME } else { name };

        if is_wanted(name) && !hashers.contains_key(name) {
            let is_capped = options.get_bool("capped").unwrap_or(false);
            hash_documents(request, db.as_str(), name, is_capped, hashers.entry(name).or_default()).await?;
            capped.extend(is_capped.then_some(name));
        }
    }

    let hashes: BTreeMap<&str, String> = hashers.into_iter().map(|(name, hasher)| (name, hex(hasher))).collect();
    let uuid = |name: &&str| Some(((*name).to_owned(), collection_uuid::to_json(request, db.as_str(), name)?));
    let uuids: BTreeMap<_, _> = hashes.keys().filter_map(uuid).collect();
    let total = hashes.values().fold(Md5::new(), |total, hash| total.chain_update(hash));
    Reply::of(&json!({
        "host": request.service.cluster.name(),
        "collections": hashes,
        "capped": capped,
        "uuids": uuids,
        "md5": hex(total),
        "timeMillis": started.elapsed().as_millis() as u64,
    }))
}

async fn hash_documents(
    request: &Request<'_>,
    db: &str,
    collection: &str,
    is_capped: bool,
    hasher: &mut Md5,
) -> Result<()> {
    let sort = if is_capped {
        rawdoc! { "$natural": 1 }
    } else {
        rawdoc! { "_id": 1 }
    };
    let mut command = rawdoc! { "find": collection, "sort": sort };
    loop {
        let reply = run(request, db, command).await?;
        let (cursor, documents) = batch(&reply)?;
        documents.iter().for_each(|document| hasher.update(document.as_bytes()));

        if cursor == 0 {
            return Ok(());
        }
        command = rawdoc! { "getMore": cursor, "collection": collection };
    }
}

fn hex(hasher: Md5) -> String {
    hex::encode(hasher.finalize())
}
