//! The size, retention and erasure of history.

use jettra_client::wire::{HistoryReport, Purged, Retention};
use serde_json::json;

use crate::http::openapi::generate::operation::{Operation, operation};
use crate::http::openapi::generate::parameters::{flag, name};

pub fn operations() -> Vec<Operation> {
    let retention = json!({"maxVersions": 200, "maxAgeMs": 86_400_000});
    vec![
        operation("GET /api/history", "getHistory", "Get the recovery window and the sizes of collections")
            .parameter(name("db", "shop", "The database. The default is all that the user may read."))
            .returns::<HistoryReport>(json!({
                "window": {
                    "oldestRestorableTime": 1_767_225_600_000_u64, "oldestRestorableRev": 812, "lengthMs": 3_600_000,
                    "bytes": 52_000, "maxBytes": 4_294_967_296_u64,
                },
                "collections": [{
                    "db": "shop", "col": "users", "documents": 20, "documentBytes": 4_100, "indexBytes": 620,
                    "historyBytes": 9_300, "retention": {},
                }],
                "purging": false,
            })),
        operation("PUT /api/history/retention", "setRetention", "Replace the retention of a collection")
            .describe(
                "An empty object restores the cluster's settings. Versions beyond a lower limit are gone for good.",
            )
            .body::<Retention>(retention.clone())
            .returns::<Retention>(retention)
            .statuses(&[404, 409]),
        operation("POST /api/history/purge", "purgeHistory", "Erase previous versions and deleted data")
            .describe("After 5 s, a change stream that has not read the purged changes ends with `compacted`.")
            .parameter(name("db", "shop", "The database, which may have been dropped."))
            .parameter(name("col", "users", "The collection, which may have been dropped. The default is all."))
            .parameter(flag("all", false, "Purge all databases, instead of `db`."))
            .returns::<Purged>(json!({
                "rev": 907,
                "copies": [{
                    "kind": "backup", "node": "node1", "location": "all_20260101000000.zip",
                    "removal": "delete it if it includes the purged data",
                }],
            }))
            .statuses(&[404, 409]),
    ]
}
