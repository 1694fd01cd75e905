//! Nodes, connections and commands that the tests of the MongoDB port share.

use bson::{Bson, Document, doc};
use serde_json::json;

use super::wire::Connection;
use crate::common::{LIMIT, Node, eventually};

pub const PASSWORD: &str = "correct horse battery";

pub async fn connect(node: &Node) -> Connection {
    Connection::open(&node.mongo_address().unwrap()).await.unwrap()
}

pub async fn connect_as(node: &Node, user: &str) -> Connection {
    let mut connection = connect(node).await;
    connection.login(user, PASSWORD).await.unwrap().ok();
    connection
}

/// A node whose administrator has a password and a SCRAM verifier. Its HTTP requests are the administrator's.
pub async fn node_with_password() -> Node {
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

/// A node of the last release at feature level 8, and an administrator's connection to it.
pub async fn old_node_with_driver(root: &std::path::Path) -> (Node, Connection) {
    let mut node = crate::compatibility::levels::old_node(root, 8).await;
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

pub async fn add_user(node: &Node, name: &str, role: &str, database: &str) {
    let user = json!({ "username": name, "password": PASSWORD, "role": role, "allowed_dbs": [database] });
    node.post("/api/users", user).await.ok();
}

/// All documents of a small collection, in the order of their ids.
pub async fn contents(connection: &mut Connection, db: &str, collection: &str) -> Vec<Document> {
    let (cursor, documents) = connection.run(db, doc! { "find": collection, "sort": { "_id": 1 } }).await.batch();
    assert_eq!(cursor, 0);
    documents
}

pub fn insert(document: Document) -> Document {
    doc! { "insert": "items", "documents": [document] }
}

pub fn update(id: impl Into<Bson>, change: impl Into<Bson>) -> Document {
    doc! { "update": "items", "updates": [{ "q": { "_id": id.into() }, "u": change.into() }] }
}

/// Opens a change stream on a collection of `shop`, or with 1 on all. Returns the command that reads its next events.
pub async fn watch(connection: &mut Connection, target: impl Into<Bson>, options: Document) -> Document {
    let open =
        doc! { "aggregate": target.into(), "pipeline": [{ "$changeStream": options }], "cursor": { "batchSize": 0 } };
    doc! { "getMore": connection.run("shop", open).await.batch().0, "collection": "items" }
}
