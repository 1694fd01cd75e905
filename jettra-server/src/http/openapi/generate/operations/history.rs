//! The size, retention and erasure of history.

use jettra_client::wire::{CleanupStatus, Erased, HistoryReport, Purged, ResumePoint, Retention};
use serde_json::json;

use crate::http::openapi::generate::operation::{Operation, operation};
use crate::http::openapi::generate::parameters::{flag, integer, name};
use crate::http::request_bodies::EraseRequest;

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
        operation("GET /api/watch/oldest", "getResumePoint", "Get the oldest position from which a stream is complete")
            .describe(
                "A change stream that resumes at this position or a later one has every event with its document and \
                 pre-image. The position advances as history expires.",
            )
            .parameter(name("db", "shop", "The database, or `*` for all that the user may read except `_system`."))
            .parameter(name("col", "users", "The collection. The default is all."))
            .returns::<ResumePoint>(json!({"position": "812", "time": 1_767_225_601_000_u64, "exact": true})),
        operation("PUT /api/history/retention", "setRetention", "Replace the retention of a collection")
            .describe(
                "An empty object restores the cluster's settings. Versions beyond a lower limit are gone for good.",
            )
            .body::<Retention>(retention.clone())
            .returns::<Retention>(retention)
            .statuses(&[404, 409]),
        operation("POST /api/history/erase", "eraseDocuments", "Erase documents with their history")
            .describe(
                "Deletes the documents, and removes their versions, change records and stored results. It also covers \
                 dropped collections of that name. After an error, repeat the request.",
            )
            .parameter(name("db", "shop", "The database, which may have been dropped."))
            .parameter(name("col", "users", "The collection, which may have been dropped."))
            .body::<EraseRequest>(json!({"ids": ["grace"]}))
            .returns::<Erased>(json!({"rev": 907, "documents": 1, "changes": 12, "results": 2}))
            .statuses(&[404, 409]),
        operation("POST /api/history/purge", "purgeHistory", "Erase previous versions and deleted data")
            .describe("After 5 s, a change stream that has not read the purged changes ends with `compacted`.")
            .parameter(name("db", "shop", "The database, which may have been dropped."))
            .parameter(name("col", "users", "The collection, which may have been dropped. The default is all."))
            .parameter(flag("all", false, "Purge all databases, instead of `db`."))
            .parameter(flag("clean", false, "Also remove the bytes from the files of every member."))
            .returns::<Purged>(json!({
                "rev": 907,
                "copies": [{
                    "kind": "backup", "node": "node1", "location": "all_20260101000000.zip",
                    "removal": "delete it if it includes the purged data",
                }],
            }))
            .statuses(&[404, 409]),
        operation("GET /api/history/cleanup", "getCleanup", "Check whether erased data has left the members' files")
            .describe("A member that is down keeps the cleanup pending.")
            .parameter(integer("rev", 907, "The revision of the erasure or purge. The default is all so far."))
            .returns::<CleanupStatus>(json!({
                "rev": 907, "requestedTime": 1_767_225_600_000_u64, "complete": false,
                "members": [
                    {"node": "node1", "done": true, "doneTime": 1_767_225_609_000_u64},
                    {"node": "node2", "done": false, "waitingFor": "member"},
                ],
                "remaining": [{
                    "kind": "archive", "location": "s3://backups/shop", "untilTime": 1_767_830_409_000_u64,
                    "removal": "the schedule's retention deletes the data, if its backups succeed",
                }],
            }))
            .statuses(&[404]),
    ]
}
