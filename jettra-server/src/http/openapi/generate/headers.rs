//! The request and response headers that several operations share.

use serde_json::{Map, Value, json};

use super::parameters::{Parameter, choice, text};

/// Accepted by every operation except the probes and the web UI.
pub fn general() -> [Parameter; 2] {
    let request_id =
        "An id for the log lines of this request on all nodes. An invalid id is replaced by a generated one.";
    [
        text("X-Request-Id", "checkout-4711", request_id).pattern("^[A-Za-z0-9_.:-]{1,64}$").in_header(),
        choice("X-Jettra-Forward", &["never"], "The same as `forward=false`.").in_header(),
    ]
}

/// The conditions of a write to one document.
pub fn conditions() -> [Parameter; 2] {
    [
        text("If-Match", "\"812\"", "Write only if the document has this `ETag`; otherwise fail with 409.")
            .pattern(r#"^(W/)?"?[0-9]+"?$"#)
            .in_header(),
        choice("If-None-Match", &["*"], "Write only if the document does not exist; otherwise fail with 409.")
            .in_header(),
    ]
}

/// The two ways to make the retry of a write safe.
pub fn idempotency() -> [Parameter; 2] {
    let key = "A unique key for this write. A retry with the same key returns the first result.";
    let session =
        "`<id>;<sequence>;<acknowledged-up-to>`: numbers the writes of a client, instead of `Idempotency-Key`.";
    [
        text("Idempotency-Key", "order-4711", key).max_length(128).in_header(),
        text("Jettra-Session", "worker-1;7;6", session).pattern("^[^;]{1,128};[0-9]+;[0-9]+$").in_header(),
    ]
}

/// The response headers that any operation may have.
pub const COMMON: [&str; 7] = [
    "X-Request-Id",
    "X-Jettra-Cluster",
    "X-Jettra-Node",
    "X-Jettra-Role",
    "X-Jettra-Leader",
    "X-Jettra-Index",
    "X-Jettra-Effect",
];

/// Name, type and description of each response header.
const RESPONSE: [(&str, &str, &str); 18] = [
    ("X-Request-Id", "string", "The id of the request in the logs."),
    ("X-Jettra-Cluster", "string", "The cluster's id. An unauthenticated client gets it if `Jettra-Cluster` names it."),
    ("X-Jettra-Feature-Level", "integer", "The cluster's feature level."),
    ("X-Jettra-Node", "string", "The `NodeID` of the node that responded."),
    ("X-Jettra-Role", "string", "That node's Raft role, such as `LEADER` or `FOLLOWER`."),
    ("X-Jettra-Leader", "string", "The leader's URL, such as `http://node1:8080`; absent if no leader is known."),
    ("X-Jettra-Index", "integer", "A log index that the response reflects. Use it as `min_index` or to start a watch."),
    (
        "X-Jettra-Effect",
        "string",
        "The effect of a write, as JSON: the counts `found` and `changed`, its `rev`, and a `note` if it had nothing to do.",
    ),
    ("ETag", "string", "The document's revision in quotes, such as `\"812\"`; for the web UI, a hash of the file."),
    ("X-Jettra-Rev", "integer", "The revision that the query read."),
    ("X-Jettra-Next", "string", "The value of `after` for the next page; absent on the last page."),
    ("X-Jettra-Cursor", "string", "The value of `cursor` for the next batch; absent on the last batch."),
    ("X-Jettra-Indexes", "string", "The indexes that were created for new rules, as `collection.field, …`."),
    (
        "X-Jettra-Warning",
        "string",
        "Typed values that become strings, or CSV columns that an import would not restore.",
    ),
    ("Content-Disposition", "string", "`attachment`, with a file name."),
    ("Content-Range", "string", "The returned byte range and the file size."),
    ("Retry-After", "integer", "The seconds to wait after `busy`, `no_leader` or `unavailable`."),
    ("WWW-Authenticate", "string", "`Basic realm=\"JettraDB\"`."),
];

/// The value of `components.headers`.
pub fn components() -> Map<String, Value> {
    let header = |(name, kind, text): (&str, &str, &str)| {
        (name.to_owned(), json!({"description": text, "schema": {"type": kind}}))
    };
    RESPONSE.into_iter().map(header).collect()
}

/// The `headers` of a response object.
pub fn references<'a>(names: impl IntoIterator<Item = &'a str>) -> Map<String, Value> {
    let reference = |name: &str| {
        assert!(RESPONSE.iter().any(|(known, ..)| *known == name), "the response header {name} has no description");
        (name.to_owned(), json!({"$ref": format!("#/components/headers/{name}")}))
    };
    names.into_iter().map(reference).collect()
}
