//! Running operations, slow queries and index usage.

use jettra_client::wire::{ContentionList, IndexUsageList, JobList, OperationList, SlowQueryList, StatusAnswer};
use serde_json::json;

use crate::http::openapi::generate::operation::{Operation, operation};
use crate::http::openapi::generate::parameters::{flag, name, text};

pub fn operations() -> Vec<Operation> {
    let db = || name("db", "shop", "The database. The default is all that the user may read.");
    let query = json!({"database": "shop", "collection": "users", "kind": "find", "shape": "{city: ?} limit ?"});
    vec![
        operation("GET /api/operations", "listOperations", "List the running queries, updates and deletes")
            .parameter(db())
            .returns::<OperationList>(json!({
                "operations": [{
                    "id": "node2:4711", "node": "node2", "query": query, "state": "running", "elapsedMs": 840,
                    "keysExamined": 0, "documentsExamined": 910_000, "inTransaction": false, "mayKill": true, "user": "ada", "client": "192.0.2.7",
                }],
                "missingNodes": [],
            })),
        operation("DELETE /api/operations", "killOperation", "Kill an operation if it is running")
            .describe(
                "The status is `killing` or `not_running`. The operation fails with `bad_request` and the detail `killed`, \
                 but a write that is being committed completes. Only administrators may kill other users' operations.",
            )
            .parameter(text("id", "node2:4711", "The id from the list of operations.").pattern("^.+:[0-9]+$"))
            .returns::<StatusAnswer>(json!({"status": "killing"}))
            .statuses(&[409]),
        operation("GET /api/slow-queries", "listSlowQueries", "List slow queries by shape, with suggested indexes")
            .parameter(db())
            .returns::<SlowQueryList>(json!({
                "queries": [{
                    "query": query, "count": 2, "killed": 0, "timedOut": 0, "failed": 0, "totalMs": 1900, "maxMs": 980,
                    "keysExamined": 0, "documentsExamined": 2_000_000, "returned": 14, "lastSeen": 1_767_225_600_000_u64,
                    "suggestedIndexes": [{"collection": "users", "keys": [["city", 1]]}],
                }],
                "thresholdMs": 100,
                "missingNodes": [],
            })),
        operation("GET /api/contention", "listContention", "List conflicts and waiting time by collection and shape")
            .parameter(db())
            .parameter(flag("writers", true, "Also list the recent writes and waits of each database and user."))
            .returns::<ContentionList>(json!({
                "queries": [{
                    "query": {"database": "shop", "collection": "stock", "kind": "transaction", "shape": "{sku: ?}"},
                    "conflicts": 12, "waits": 9, "waitedMs": 410, "maxWaitedMs": 95, "lastSeen": 1_767_225_600_000_u64,
                }],
                "missingNodes": [],
            })),
        operation("GET /api/index/usage", "listIndexUsage", "Count the uses of each secondary index")
            .parameter(db())
            .returns::<IndexUsageList>(json!({
                "indexes": [{
                    "database": "shop", "collection": "users", "name": "born", "uses": 0, "since": 1_767_225_600_000_u64,
                    "bytes": 31_000_000, "unique": false, "ttl": false,
                }],
                "missingNodes": [],
            })),
        operation("GET /api/jobs", "listJobs", "List the background jobs of all nodes")
            .returns::<JobList>(json!({
                "jobs": [{
                    "node": "node1", "kind": "scrub", "subject": "", "done": 420_000, "total": 9_000_000,
                    "unit": "keys", "elapsedMs": 2_016_000, "workedMs": 1_900,
                }],
                "missingNodes": [],
            })),
    ]
}
