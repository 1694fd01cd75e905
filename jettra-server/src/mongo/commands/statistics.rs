//! The sizes of databases and collections.

use bytes::Bytes;
use serde_json::{Map, Value, json};

use super::diagnostics::host;
use super::report_rows::document;
use crate::error::Result;
use crate::mongo::counters::Latency;
use crate::mongo::failure::Cause;
use crate::mongo::fields::Fields;
use crate::mongo::request::{Reply, Request, long, qualified};
use crate::mongo::server::Server;
use crate::service::activity::reports;
use crate::service::catalog::{self, CollectionSize};
use crate::service::{Context, Namespace, Service};
use crate::sys::clock::now_ms;

fn scale(options: &Fields<'_>) -> Result<u64> {
    Ok(options.coerced_count("scale")?.unwrap_or(1).clamp(1, i32::MAX as usize) as u64)
}

fn index_bytes(collection: &CollectionSize) -> u64 {
    collection.indexes.iter().map(|(_, bytes)| bytes).sum()
}

pub async fn database(request: &Request<'_>) -> Result<Reply> {
    let (db, scale) = (request.database()?, scale(request.fields)?);
    let machine = request.service.cluster.status.machines.own().await;
    let (sizes, state) =
        (catalog::sizes(request.service, &request.context, &db).await?, request.service.cluster.state()?);
    let (collections, views): (Vec<_>, Vec<_>) =
        sizes.into_iter().partition(|one| state.check_stored(&db, &one.name).is_ok());
    let sum = |of: fn(&CollectionSize) -> u64| collections.iter().map(of).sum::<u64>();
    let (documents, bytes, index_bytes) = (sum(|one| one.documents), sum(|one| one.bytes), sum(index_bytes));
    let history_bytes = sum(|one| one.history_bytes);
    let mut stats = json!({
        "db": db.as_str(),
        "collections": collections.len(),
        "views": views.len(),
        "objects": documents,
        "avgObjSize": bytes / documents.max(1),
        "dataSize": bytes / scale,
        "storageSize": (bytes + history_bytes) / scale,
        "historySize": history_bytes / scale,
        "indexes": sum(|one| one.indexes.len() as u64 + 1),
        "indexSize": index_bytes / scale,
        "totalSize": (bytes + history_bytes + index_bytes) / scale,
        "scaleFactor": scale,
        "fsUsedSize": (machine.disk_used / scale) as f64,
        "fsTotalSize": (machine.disk_total / scale) as f64,
    });
    if let Some(is_on) = state.default_insertion_order(&db) {
        stats["insertionOrder"] = is_on.into();
    }
    Reply::of(&stats)
}

/// Documents are stored in the order of `_id`, so that index takes no space of its own.
async fn describe(service: &Service, context: &Context, namespace: &Namespace, options: &Fields<'_>) -> Result<Value> {
    let scale = scale(options)?;
    let collection = catalog::stored_size(service, context, namespace).await?;
    let indexes = collection.indexes.iter().map(|(name, bytes)| (name.clone(), json!(bytes / scale)));
    let options = service.cluster.state()?.collection_options(&namespace.0, namespace.1.as_str());
    let cap = options.and_then(|options| options.cap);
    let mut stats = json!({
        "ns": format!("{}.{}", namespace.0, namespace.1),
        "count": collection.documents,
        "size": collection.bytes / scale,
        "avgObjSize": collection.bytes / collection.documents.max(1),
        "storageSize": (collection.bytes + collection.history_bytes) / scale,
        "historySize": collection.history_bytes / scale,
        "capped": cap.is_some(),
        "nindexes": collection.indexes.len() + 1,
        "indexSizes": std::iter::once(("_id_".to_owned(), json!(0))).chain(indexes).collect::<Map<_, _>>(),
        "totalIndexSize": index_bytes(&collection) / scale,
        "totalSize": (collection.bytes + collection.history_bytes + index_bytes(&collection)) / scale,
        "scaleFactor": scale,
    });
    let indexes = service.cluster.state()?.indexes(&namespace.0, &namespace.1);
    let building = indexes.iter().filter(|(index, _)| index.is_maintained() && !index.is_ready());
    stats["indexBuilds"] = building.map(|(index, _)| index.definition.name.as_str()).collect();

    if let Some(cap) = cap {
        stats["max"] = cap.documents.unwrap_or(0).into();
        stats["maxSize"] = (cap.bytes / scale).into();
    }
    Ok(stats)
}

/// Unlike the stage, the commands describe a missing collection as empty.
async fn describe_or_empty(request: &Request<'_>, namespace: Namespace) -> Result<Value> {
    match describe(request.service, &request.context, &namespace, request.fields).await {
        Err(error) if Cause::of(&error) == Cause::NAMESPACE_NOT_FOUND => Ok(json!({
            "ns": format!("{}.{}", namespace.0, namespace.1), "count": 0, "size": 0, "storageSize": 0, "nindexes": 0,
            "indexSizes": {}, "totalIndexSize": 0, "totalSize": 0, "scaleFactor": scale(request.fields)?,
        })),
        described => described,
    }
}

pub async fn collection(request: &Request<'_>) -> Result<Reply> {
    let (db, col) = request.namespace()?;
    let mut stats = describe_or_empty(request, (db.clone(), col.clone())).await?;
    stats["retention"] = json!(request.service.cluster.state()?.collection_retention(&db, col.as_str()));
    Reply::of(&stats)
}

pub async fn data_size(request: &Request<'_>) -> Result<Reply> {
    let started = tokio::time::Instant::now();
    let name = request.fields.first().and_then(|(_, name)| name.as_str());
    let stats = describe_or_empty(request, qualified(name, "dataSize")?).await?;
    let millis = long(started.elapsed().as_millis() as u64);
    Reply::of(&json!({ "size": stats["size"], "numObjects": stats["count"], "estimate": false, "millis": millis }))
}

/// The row of `$collStats`.
pub async fn collection_row(
    server: &Server,
    context: &Context,
    namespace: &Namespace,
    options: &Fields<'_>,
) -> Result<Bytes> {
    let (db, col) = namespace;
    let service = &*server.service;
    let mut row =
        json!({ "ns": format!("{db}.{col}"), "host": host(&service.config), "localTime": { "$date": long(now_ms()) } });

    // The sizes are present without being requested. Only a view or a missing collection has none.
    let needs_sizes = options.get("storageStats").or(options.get("count")).is_some();
    let exists = catalog::size(service, context, db, col).await?.is_some();
    if needs_sizes || db.is_system() || (exists && service.cluster.state()?.check_stored(db, col).is_ok()) {
        let stats = describe(service, context, namespace, &options.nested("storageStats")?).await?;
        row["count"] = stats["count"].clone();
        row["storageStats"] = stats;
    }

    if options.get("queryExecStats").is_some() {
        let scans = long(reports::full_scans(service, context, db, col)?);
        row["queryExecStats"] = json!({ "collectionScans": { "total": scans, "nonTailable": scans } });
    }
    if options.get("latencyStats").is_some() {
        row["latencyStats"] = latencies(server, namespace, options.nested("latencyStats")?.is_set("histograms")?);
    }
    document(&row)
}

fn latencies(server: &Server, (db, col): &Namespace, has_histograms: bool) -> Value {
    let usage = server.counters.usage((db.as_str(), col.as_str())).unwrap_or_default();
    let [reads, writes, commands] = usage.latencies;

    // As in MongoDB, no collection is charged for a whole transaction.
    let [reads, writes, commands, transactions] = [reads, writes, commands, Latency::default()].map(|latency| {
        let mut fields = json!({ "latency": long(latency.micros), "ops": long(latency.total().count) });
        if has_histograms {
            let bucket = |(micros, count)| json!({ "micros": long(micros), "count": long(count) });
            fields["histogram"] = latency.histogram.into_iter().map(bucket).collect();
        }
        fields
    });
    json!({ "reads": reads, "writes": writes, "commands": commands, "transactions": transactions })
}
