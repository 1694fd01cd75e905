//! `validate`, which scrubs one collection.

use serde_json::{Map, json};

use crate::error::Result;
use crate::mongo::failure::unsupported;
use crate::mongo::request::{Reply, Request};
use crate::service::admin::integrity;

pub async fn validate(request: &Request<'_>) -> Result<Reply> {
    if request.fields.is_set("repair")? {
        return Err(unsupported("validate with repair"));
    }

    let (db, col) = request.namespace()?;
    let name = format!("{db}.{col}");
    let uuid = super::collection_uuid::to_json(request, db.as_str(), col.as_str());
    // Every check is complete and lets writes continue, so the other options have no effect.
    let report = integrity::check(request.service, &request.context, (db, col)).await?;

    let indexes = std::iter::once(("_id_".to_owned(), report.documents)).chain(report.indexes);
    let keys: Map<_, _> = indexes.map(|(name, entries)| (name, json!(entries))).collect();
    let mut fields = json!({
        "ns": name,
        "uuid": uuid,
        "nrecords": report.documents,
        "nIndexes": keys.len(),
        "keysPerIndex": keys,
        "valid": report.corruption.is_none(),
        "repaired": false,
        "warnings": [],
        "errors": report.corruption.as_slice(),
    });

    // A scrub stops at the first corruption, so it then knows nothing about the rest.
    if report.corruption.is_none() {
        fields["nInvalidDocuments"] = 0.into();
        fields["indexDetails"] = keys.keys().map(|name| (name.clone(), json!({ "valid": true }))).collect();
        for name in ["extraIndexEntries", "missingIndexEntries", "corruptRecords"] {
            fields[name] = json!([]);
        }
    }
    Reply::of(&fields)
}
