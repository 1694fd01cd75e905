//! Writes that wait for admission on the leader, and the report of writers.

use std::cell::Cell;

use bson::doc;
use futures_util::future::join_all;
use serde_json::json;

use super::wire::Message;
use super::{PASSWORD, add_user, connect, connect_as, insert, node_with_password, update};
use crate::common::{LIMIT, Node, eventually};

#[tokio::test(flavor = "multi_thread")]
async fn unacknowledged_writes_wait_their_turn_after_their_connections_close() {
    const CLIENTS: u64 = 24;
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    connection.run("shop", insert(doc! { "_id": "large", "n": 0, "text": "x".repeat(2 << 20) })).await.ok();
    let mut increment = update("large", doc! { "$inc": { "n": 1 } });
    increment.insert("writeConcern", doc! { "w": 0 });

    let sent = Cell::new(0);
    let send_burst = async || {
        // The leader admits less at once while another tenant writes.
        node.post("/api/doc?db=other&col=items", "{}").await.ok();
        let mut clients = Vec::new();
        for mut client in join_all((0..CLIENTS).map(|_| connect(&node))).await {
            // Without a password, the node can identify only a client that is still connected.
            client.run("shop", doc! { "count": "items" }).await.ok();
            clients.push(client);
        }
        for mut client in clients {
            client.send(&Message::new("shop", increment.clone()).more_to_come()).await.unwrap();
        }
        sent.set(sent.get() + CLIENTS);
    };
    let are_applied = async || {
        let count = node.get("/api/query?db=shop&col=items&fields=n").await.ok()[0]["n"].take();
        if count == sent.get() { Ok(()) } else { Err(format!("{count} of {}", sent.get())) }
    };

    eventually(LIMIT, "a burst has waited for admission", async || {
        send_burst().await;
        eventually(LIMIT, "all writes are applied", &are_applied).await;
        node.metric::<u64>("jettra_admission_wait_seconds_count").await
    })
    .await;
    assert_eq!(node.metric::<u64>("jettra_admission_waiting").await, Ok(0));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_report_of_writers_hides_other_users_and_databases() {
    let mut node = node_with_password().await;
    add_user(&node, "ann", "writereader", "shop").await;
    for db in ["shop", "other"] {
        node.post(&format!("/api/doc?db={db}&col=items"), "{}").await.ok();
    }
    connect_as(&node, "ann").await.run("shop", insert(doc! {})).await.ok();

    let rows = async |node: &Node, filter: &str| {
        let report = node.get(&format!("/api/contention?writers=true{filter}")).await.ok();
        let writers = report["writers"].as_array().unwrap().iter();
        let mut rows: Vec<_> = writers.map(|row| json!([row["database"], row["user"]])).collect();
        rows.sort_by_key(ToString::to_string);
        json!(rows)
    };
    assert_eq!(rows(&node, "").await, json!([["other", "admin"], ["shop", "admin"], ["shop", "ann"]]));
    assert_eq!(rows(&node, "&db=other").await, json!([["other", "admin"]]));

    let login = node.post("/api/login", json!({ "username": "ann", "password": PASSWORD })).await.ok();
    node.authorize(login["token"].as_str().unwrap().to_owned());
    assert_eq!(rows(&node, "").await, json!([["shop", "ann"], ["shop", null]]));
}
