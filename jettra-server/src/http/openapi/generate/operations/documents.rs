//! Documents, queries and transactions.

use jettra_client::wire::{BatchWritten, BulkSaved, CountAnswer, Saved, StatusAnswer};
use serde_json::{Value, json};

use crate::http::openapi::generate::operation::{Content, Operation, operation};
use crate::http::openapi::generate::parameters::{POSITION, TRANSACTION, VERSION, choice, flag, name, text};
use crate::http::openapi::generate::responses::{CommandResponse, Explanation, Transaction};
use crate::http::openapi::generate::schemas::{Document, Either, JsonObject};
use crate::http::request_bodies::{BatchRequest, CommandRequest, ParseRequest, QueryRequest, RestoreVersionRequest};

fn ada() -> Value {
    json!({"_id": "ada", "name": "Ada", "city": "London"})
}

pub fn documents() -> Vec<Operation> {
    const WRITTEN: &[&str] = &["ETag", "X-Jettra-Indexes"];
    vec![
        operation("POST /api/doc", "saveDocument", "Save a document")
            .describe("Replaces the document with the same `_id`. A document without an `_id` gets a generated one.")
            .body::<Document>(ada())
            .returns::<Saved>(json!({"id": "ada", "rev": 812}))
            .headers(WRITTEN)
            .statuses(&[422]),
        operation("GET /api/doc", "getDocument", "Get a document").returns::<Document>(ada()).headers(&["ETag"]),
        operation("PUT /api/doc", "replaceDocument", "Replace or create a document")
            .describe("As in every save, a top-level update operator such as `$set` is rejected.")
            .body::<Document>(json!({"name": "Ada Lovelace", "city": "London"}))
            .returns::<StatusAnswer>(json!({"status": "ok", "rev": 813}))
            .headers(WRITTEN)
            .statuses(&[422]),
        operation("PATCH /api/doc", "patchDocument", "Change fields of a document")
            .describe(
                "The body is a JSON merge patch (RFC 7396): `null` removes a field. The document must exist. A patch \
                 cannot add an update operator, or a top-level name that contains a dot.",
            )
            .body::<Document>(json!({"born": 1815, "nickname": null}))
            .returns::<StatusAnswer>(json!({"status": "ok", "rev": 814}))
            .headers(WRITTEN)
            .statuses(&[422]),
        operation("DELETE /api/doc", "deleteDocument", "Delete a document")
            .describe("Succeeds even if the document does not exist. Its previous versions remain available.")
            .returns::<StatusAnswer>(json!({"status": "deleted"}))
            .statuses(&[422]),
        operation("POST /api/docs", "saveDocuments", "Save several documents atomically")
            .describe("Accepts up to 10,000 documents, as an array or as NDJSON. If an `_id` occurs twice, the later document is stored.")
            .body::<Vec<Document>>(json!([{"_id": "grace", "city": "New York"}, {"_id": "mary", "city": "London"}]))
            .returns::<BulkSaved>(json!({"count": 2, "ids": ["grace", "mary"]}))
            .headers(&["X-Jettra-Indexes"])
            .statuses(&[422]),
        operation("GET /api/versions", "listVersions", "List the previous versions of a document")
            .describe("Each version has the form `<milliseconds since 1970>_<revision>`. The newest is first.")
            .returns::<Vec<String>>(json!([VERSION])),
        operation("GET /api/version", "getVersion", "Get a previous version of a document")
            .parameter(text("version", VERSION, "A version from `GET /api/versions`.").pattern("^[0-9]+_[0-9]+$"))
            .returns::<Document>(ada())
            .headers(&["ETag"])
            .statuses(&[404]),
        operation("POST /api/restore-version", "restoreVersion", "Restore a previous version of a document")
            .describe("This also restores a deleted document. The replaced state becomes a version.")
            .body::<RestoreVersionRequest>(json!({"db": "shop", "col": "users", "id": "ada", "version": VERSION}))
            .returns::<StatusAnswer>(json!({"status": "restored", "rev": 816}))
            .statuses(&[404, 422]),
    ]
}

pub fn queries() -> Vec<Operation> {
    const PAGE: &[&str] = &["X-Jettra-Next", "X-Jettra-Rev", "X-Jettra-Cursor"];
    vec![
        operation("GET /api/query", "findDocuments", "Find documents")
            .describe("A collection that does not exist has no documents.")
            .returns::<Either<Vec<Document>, Explanation>>(json!([ada()]))
            .headers(PAGE),
        operation("POST /api/query", "queryDocuments", "Find documents with the query in the body")
            .describe("Use this form for filters that are too long for a URL.")
            .body::<QueryRequest>(json!({"db": "shop", "col": "users", "filter": {"city": "London"}, "sort": {"name": 1}}))
            .returns::<Either<Vec<Document>, Explanation>>(json!([ada()]))
            .headers(PAGE),
        operation("GET /api/explain", "explainQuery", "Run a query and return its plan and cost")
            .parameter(flag("explain", true, "Has no effect on this route."))
            .returns::<Explanation>(json!({
                "plan": {"stage": "fetch", "input": {"stage": "index", "index": "city"}}, "candidates": [],
                "keysExamined": 2, "documentsExamined": 2, "returned": 2, "sortInMemory": false, "ms": 0.2, "revision": 816,
            }))
            .headers(&["X-Jettra-Rev"]),
        operation("GET /api/count", "countDocuments", "Count documents").returns::<Either<CountAnswer, Explanation>>(json!({"count": 3})).headers(&["X-Jettra-Rev"]),
        operation("POST /api/aggregate", "aggregate", "Run an aggregation pipeline")
            .describe("The body is an array of the query language's stages. With `$out` or `$merge` it writes, and returns no rows.")
            .idempotency_key(true)
            .statuses(&[404, 409, 422, 507])
            .body::<Vec<JsonObject>>(json!([{"$group": {"_id": "$city", "users": {"$sum": 1}}}]))
            .returns::<Either<Vec<Document>, Explanation>>(json!([{"_id": "London", "users": 2}]))
            .headers(&["X-Jettra-Rev", "X-Jettra-Cursor"]),
        operation("POST /api/command", "runCommand", "Run a SQL, JQL or mongosh statement")
            .describe("Changing documents needs the role `writereader`; changing indexes or dropping a collection needs `owner`.")
            .parameter(
                choice(
                    "columns",
                    &["only", "true", "false"],
                    "With `true`, rows are returned as `{\"columns\": [{\"name\": …, \"type\": …}, …], \"rows\": […]}`. With \
                     `only`, the statement is not run, and the response has only `columns`. They are `null` if the \
                     statement does not determine them.",
                ),
            )
            .parameter(
                flag(
                    "strict",
                    true,
                    "Fail with `bad_request`, before anything is written, if the data contradicts an SQL statement. This is the \
                     default, and `all` means the same. The details `warnings` and `confirm` list the findings and the comments \
                     that accept them. `false` is for tools that cannot add a comment.",
                )
                .or_word("all"),
            )
            .parameter(choice("format", &["json", "csv"], "With `csv`, the rows of `SELECT` or `RETURNING` are a CSV file."))
            .parameter(flag("raw", false, "In CSV, do not escape text that a spreadsheet would run as a formula."))
            .parameter(text(
                "steps",
                "start",
                "Run an update or a delete of any size in steps, which is not atomic. `start` checks the statement and \
                 changes nothing. Send the same request with the `next` of each response, until one has none. A token can \
                 be sent again after any failure, and its step is applied once.",
            ))
            .body::<CommandRequest>(json!({"command": "SELECT name FROM users WHERE city = ?", "params": ["London"]}))
            .returns::<CommandResponse>(json!([{"name": "Ada"}]))
            .produces(Content::text("text/csv", "name\nAda\n"))
            .headers(&["X-Jettra-Rev", "X-Jettra-Cursor", "X-Jettra-Warning"]).idempotency_key(true)
            .statuses(&[422]),
        operation("POST /api/cursor", "readCursor", "Return the next batch of a query")
            .describe(
                "Continues a query that was started with `batch_rows`, on any node. A batch has about 1 MiB at most, \
                 and can be requested once. The cursor closes after its last batch, an error, or 10 idle minutes.",
            )
            .returns::<Vec<Value>>(json!([ada()]))
            .headers(&["X-Jettra-Cursor"])
            .statuses(&[404]),
        operation("DELETE /api/cursor", "closeCursor", "End a query before its last batch")
            .returns::<StatusAnswer>(json!({"status": "closed"})),
        operation("POST /api/parse", "parseValue", "Convert a value in mongosh text to JSON")
            .describe("The result is in the value model of the database. Nothing is stored.")
            .body::<ParseRequest>(json!({"text": "{at: ISODate('2024-05-01')}", "query": true}))
            .returns::<Value>(json!({"at": {"$date": "2024-05-01T00:00:00.000Z"}}))
            .headers(&["X-Jettra-Warning"]),
        operation("GET /api/watch", "watchChanges", "Stream committed changes")
            .describe(
                "Sends Server-Sent Events in log order; an event's `id` is its position. An unnamed event is a change \
                 (`ChangeData`). `progress` (`ProgressData`) is sent at the start and about every 5 s. `lagging` ends the \
                 stream of a slow client, which can reconnect at its position. `compacted` (`CompactedData`) ends a stream \
                 whose position is no longer retained. `undecided` replaces a save for which `filter` exceeds a work limit, \
                 and has `db`, `col`, `id`, `rev` and `message`. `erased` replaces a change of a document that was erased, \
                 and has `db`, `col` and `rev`. `timeout` applies only to the start of the stream.",
            )
            .parameter(name("db", "shop", "The database, or `*` for all that the user may read except `_system`."))
            .parameter(name("col", "users", "Watch only this collection."))
            .parameter(text("from", "812.0", "Start after this position, `<rev>` or `<rev>.<n>`. By default, start now.").pattern(POSITION))
            .parameter(text("filter", r#"{"city":"London"}"#, "Omit saves whose document does not match this filter."))
            .parameter(text("Last-Event-ID", "812.0", "The same as `from`, which it overrides.").pattern(POSITION).in_header())
            .produces(Content::text(
                "text/event-stream",
                "id: 815.0\ndata: {\"op\":\"delete\",\"db\":\"shop\",\"col\":\"users\",\"id\":\"ada\",\"rev\":815}\n\n",
            ))
            .statuses(&[410]),
    ]
}

pub fn transactions() -> Vec<Operation> {
    vec![
        operation("POST /api/batch", "writeBatch", "Apply a batch of writes atomically")
            .describe("If an operation fails, the error's detail `operation` is its position, counted from 0.")
            .body::<BatchRequest>(json!({"operations": [
                {"op": "save", "db": "shop", "col": "orders", "doc": {"_id": "4711", "user": "ada"}, "if_absent": true},
                {"op": "patch", "db": "shop", "col": "users", "id": "ada", "doc": {"lastOrder": "4711"}},
            ]}))
            .returns::<BatchWritten>(json!({"rev": 817, "results": [{"id": "4711", "rev": 817}, {"id": "ada", "rev": 817}]}))
            .headers(&["X-Jettra-Indexes"])
            .statuses(&[422]),
        operation("POST /api/tx/begin", "beginTransaction", "Begin a serializable transaction")
            .describe(
                "Pass the id as `tx` to reads and writes on any node. The transaction expires after 5 idle minutes. \
                 With `retry`, it waits for a lease on the documents of the failed attempt.",
            )
            .returns::<Transaction>(json!({"txID": TRANSACTION, "rev": 817, "expires": 1_767_226_500_000_u64}))
            .idempotency_key(false),
        operation("POST /api/tx/commit", "commitTransaction", "Commit a transaction")
            .describe(
                "Fails with `conflict` and the detail `lost_to` if another write changed something that the transaction \
                 read; retry in a new transaction. Repeating a commit is safe.",
            )
            .returns::<StatusAnswer>(json!({"status": "committed", "rev": 818}))
            .idempotency_key(false)
            .statuses(&[404, 409, 410, 422, 507]),
        operation("POST /api/tx/rollback", "rollBackTransaction", "Roll back a transaction")
            .describe("Fails with `conflict` and the detail `rev` if the transaction was committed.")
            .returns::<StatusAnswer>(json!({"status": "rolledback"}))
            .idempotency_key(false)
            .statuses(&[404, 409]),
    ]
}
