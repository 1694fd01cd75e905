//! Changes of passwords in a cluster that still has nodes of 0.6.0.

use bson::doc;
use serde_json::json;

use super::{make_leader, released_nodes, replace, start};
use crate::common::Node;
use crate::compatibility::released::V0_6;
use crate::mongodb::wire::Connection;
use crate::requests::{basic, until};

const PASSWORD: &str = "the first password";
const EVA: &str = "/api/users?id=eva";

async fn log_in(node: &Node, user: &str, password: &str) -> Connection {
    let mut connection = Connection::open(&node.mongo_address().unwrap()).await.unwrap();
    connection.login(user, password).await.unwrap().ok();
    connection
}

/// Requests every option that needs level 13. `code` is the error over HTTP.
async fn assert_options_are_rejected(node: &Node, code: &str) {
    let rejected = "a rejected password";
    for change in [
        json!({ "password": rejected, "retain_old_password": true }),
        json!({ "password": rejected, "retain_for_ms": 60_000 }),
        json!({ "discard_old_password": true }),
    ] {
        node.put(EVA, change).await.error(code);
    }
    let own = json!({ "oldPassword": PASSWORD, "newPassword": rejected });
    node.post("/api/change-password?retain_old_password=true", own).await.error(code);
    node.put("/api/cluster/settings", json!({ "changeStreamMs": 60_000 })).await.error(code);

    let update = doc! { "updateUser": "eva", "pwd": rejected, "retainOldPassword": true };
    let reply = log_in(node, "admin", PASSWORD).await.run("admin", update).await;
    assert!(!reply.is_ok(), "{}: {reply}", node.id);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_C5D2BBCE names its binary"]
async fn soak_released_c5d2bbce_rejects_retained_passwords_and_agrees_on_other_changes() {
    let mut cluster = released_nodes(&V0_6).await;
    start(&mut cluster).await;
    replace(&mut cluster, 2, None).await;

    let first = &cluster.nodes[0];
    until(first, "/api/cluster/settings", "verifiers are on", |settings| settings["scramVerifiers"] == 1).await;
    first.post("/api/change-password", json!({ "newPassword": PASSWORD })).await.ok();
    cluster.nodes.iter_mut().for_each(|node| node.authorize(basic("admin", PASSWORD)));
    cluster.nodes[0].post("/api/users", json!({ "username": "eva", "password": PASSWORD })).await.ok();

    for leader in [0, 2] {
        make_leader(&cluster, leader).await;
        for (place, code) in [(1, "bad_request"), (2, "conflict")] {
            let node = &cluster.nodes[place];
            for keeps_connections in [false, true] {
                let password = format!("password {leader} {place} {keeps_connections}");
                node.put(EVA, json!({ "password": password, "keep_connections": keeps_connections })).await.ok();
                assert_options_are_rejected(node, code).await;

                for node in &cluster.nodes {
                    log_in(node, "eva", &password).await;
                }
                cluster.digests_agree().await;
            }
            until(node, "/api/cluster/doctor", "the doctor has every report", |report| {
                !report["findings"].to_string().contains("unreachable")
            })
            .await;
        }
    }
}
