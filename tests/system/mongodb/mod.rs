//! MongoDB's wire protocol.
//!
//! - `framing`: valid and invalid messages
//! - `login`: SCRAM, throttling and password changes
//! - `user_changes`: running requests of a user who is changed or deleted
//! - `access`: each command without a login, with each role, and on another user's database
//! - `audit`: the audit log of both ports; `cluster_streams`: change streams over all databases
//! - `activity`: listing and killing operations; index usage; `kill_sessions`: `killSessions`
//! - `sessions`: retryable writes and transactions; `late_copies`: delayed writes and hanging nodes
//! - `update_many`: updates in several steps; `parsing`: requests that are expensive to parse
//! - `replica_set`: discovery and failover; `names`: collection names; `unique`: duplicate keys
//! - `dumps`: the commands and database names of a whole-server restore
//! - `users`: the user commands; `roles`: roles on both ports; `counters`, `monitoring`: statistics
//! - `validation`: the concurrent writes that a transaction tolerates
//! - `vector_filters`: the filter fields of a vector index
//! - `released_keys`: unique keys that a transaction holds only between its statements
//! - `leases`: transactions under contention; `job_claims`: queues whose index has keys after the sort
//! - `admission`: writes that wait on the leader
//! - `type_loss`: typed values in `json` databases
//! - `bulk_writes`: statements that share log entries; `single_updates`: contended updates of one document
//! - `large_jobs`: steps at limits, races and rejected documents
//! - `explain`: plans and hints; `long_ids`: long values of `_id`
//! - `cursors`: snapshots and ownership; `suspended`: their memory and their end
//! - `idle_streams`: the cost of waiting for changes; `limits`: time limits and quotas
//! - `sizes`: limits as BSON; `streams`: change events; `arguments`: options and DBRefs

#[path = "../../common/mongo/mod.rs"]
pub mod wire;

mod access;
mod activity;
mod admission;
mod arguments;
mod array_indexes;
mod audit;
mod background_jobs;
mod bulk_writes;
mod cluster_streams;
mod conversions;
mod counters;
mod cursors;
mod dumps;
mod explain;
mod framing;
mod idle_streams;
mod insertion_order;
mod job_claims;
mod kill_sessions;
mod large_jobs;
mod late_copies;
mod leases;
mod limits;
mod listings;
mod login;
mod long_ids;
mod migration_checks;
mod monitoring;
mod names;
mod operands;
mod oplog;
mod parsing;
mod released_keys;
mod replica_set;
mod roles;
mod sessions;
mod single_updates;
mod sizes;
mod skipping_reads;
mod slices;
mod stages;
mod streams;
mod suspended;
mod type_loss;
mod unique;
mod update_many;
mod user_changes;
mod users;
mod validation;
mod vector_cache;
mod vector_filters;
mod vector_search;
mod view_levels;

use bson::{Bson, Document, doc};
use serde_json::json;

use crate::common::{LIMIT, Node, eventually};
use wire::Connection;

const PASSWORD: &str = "correct horse battery";

async fn connect(node: &Node) -> Connection {
    Connection::open(&node.mongo_address().unwrap()).await.unwrap()
}

async fn connect_as(node: &Node, user: &str) -> Connection {
    let mut connection = connect(node).await;
    connection.login(user, PASSWORD).await.unwrap().ok();
    connection
}

/// A node whose administrator has a password and a SCRAM verifier. Its HTTP requests are the administrator's.
async fn node_with_password() -> Node {
    let mut node = Node::with_mongo_port().await;
    node.post("/api/change-password", json!({ "newPassword": PASSWORD })).await.ok();
    // The password may have been set before the cluster began to store verifiers. An HTTP login then adds one.
    let token = eventually(LIMIT, "the administrator can log in with SCRAM", async || {
        let login = node.post("/api/login", json!({ "username": "admin", "password": PASSWORD })).await.success()?;
        let reply = connect(&node).await.login("admin", PASSWORD).await.unwrap();
        if reply.is_ok() { Ok(login["token"].as_str().unwrap().to_owned()) } else { Err(reply.to_string()) }
    })
    .await;
    node.authorize(token);
    node
}

/// A node at the feature level of release 0.2.0, and an administrator's connection to it.
async fn node_at_level_8(root: &std::path::Path) -> (Node, Connection) {
    let mut node = crate::compatibility::levels::node_at_level(root, 8).await;
    node.configure("MongoPort", crate::common::free_ports(1));
    node.restart().await;
    node.catch_up().await;
    add_user(&node, "driver", "admin", "*").await;
    let connection = eventually(LIMIT, "the user can log in with SCRAM", async || {
        node.post("/api/login", json!({ "username": "driver", "password": PASSWORD })).await.success()?;
        let mut connection = connect(&node).await;
        let reply = connection.login("driver", PASSWORD).await.unwrap();
        if reply.is_ok() { Ok(connection) } else { Err(reply.to_string()) }
    })
    .await;
    (node, connection)
}

async fn add_user(node: &Node, name: &str, role: &str, database: &str) {
    let user = json!({ "username": name, "password": PASSWORD, "role": role, "allowed_dbs": [database] });
    node.post("/api/users", user).await.ok();
}

/// All documents of a small collection, in the order of their ids.
async fn contents(connection: &mut Connection, db: &str, collection: &str) -> Vec<Document> {
    let (cursor, documents) = connection.run(db, doc! { "find": collection, "sort": { "_id": 1 } }).await.batch();
    assert_eq!(cursor, 0);
    documents
}

fn insert(document: Document) -> Document {
    doc! { "insert": "items", "documents": [document] }
}

fn update(id: impl Into<Bson>, change: impl Into<Bson>) -> Document {
    doc! { "update": "items", "updates": [{ "q": { "_id": id.into() }, "u": change.into() }] }
}

/// Opens a change stream on a collection of `shop`, or with 1 on all. Returns the command that reads its next events.
async fn watch(connection: &mut Connection, target: impl Into<Bson>, options: Document) -> Document {
    let open =
        doc! { "aggregate": target.into(), "pipeline": [{ "$changeStream": options }], "cursor": { "batchSize": 0 } };
    doc! { "getMore": connection.run("shop", open).await.batch().0, "collection": "items" }
}
