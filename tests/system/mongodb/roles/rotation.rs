//! Changes of a user that leave their connections and requests alone.

use bson::doc;
use serde_json::json;

use super::create_user;
use crate::mongodb::wire::{code, in_transaction, session_id};
use crate::mongodb::{PASSWORD, connect, connect_as, insert, node_with_password, watch};

#[tokio::test(flavor = "multi_thread")]
async fn a_rotation_or_a_grant_keeps_connections_tokens_transactions_and_streams() {
    let node = node_with_password().await;
    create_user(&node, "eva", "readWrite@shop").await;
    let mut admin = connect_as(&node, "admin").await;
    let mut eva = connect_as(&node, "eva").await;
    eva.run("shop", doc! { "create": "items" }).await.ok();

    let login = node.post("/api/login", json!({ "username": "eva", "password": PASSWORD })).await.ok();
    let with_token = || node.anonymous("GET", "/api/dbs").header("authorization", login["token"].as_str().unwrap());
    let next_events = watch(&mut eva, "items", doc! {}).await;
    let session = session_id();
    eva.run("shop", in_transaction(insert(doc! {}), &session, 1, true)).await.ok();

    admin.run("shop", doc! { "updateUser": "eva", "pwd": "second password", "keepConnections": true }).await.ok();
    admin.run("reports", doc! { "grantRolesToUser": "eva", "roles": ["read"] }).await.ok();
    let third = json!({ "username": "eva", "newPassword": "third password", "keepConnections": true });
    node.post("/api/change-password", third).await.ok();

    eva.run("admin", in_transaction(doc! { "commitTransaction": 1 }, &session, 1, false)).await.ok();
    assert_eq!(eva.run("shop", next_events).await.batch().1.len(), 1);
    node.send(with_token()).await.ok();
    connect(&node).await.login("eva", PASSWORD).await.unwrap().error(code::AUTHENTICATION_FAILED);
    connect(&node).await.login("eva", "third password").await.unwrap().ok();

    node.put("/api/users?id=eva", json!({ "roles": [], "keep_connections": true })).await.error("bad_request");
    node.put("/api/users?id=eva", json!({ "password": "third password" })).await.ok();
    eva.run("shop", doc! { "find": "items" }).await.error(code::UNAUTHORIZED);
    node.send(with_token()).await.error("unauthorized");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_kept_token_and_its_roles_outlast_a_restart() {
    let mut node = node_with_password().await;
    create_user(&node, "eva", "clusterMonitor").await;
    let login = node.post("/api/login", json!({ "username": "eva", "password": PASSWORD })).await.ok();
    node.put("/api/users?id=eva", json!({ "password": "second password", "keep_connections": true })).await.ok();

    node.stop_gracefully().await;
    node.start().await;
    node.catch_up().await;
    node.authorize(login["token"].as_str().unwrap());
    node.get("/api/jobs").await.ok();
}
