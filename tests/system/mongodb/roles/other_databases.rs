//! Requests that are running while their user gains and loses databases.

use std::cell::Cell;

use bson::doc;
use futures_util::future::join_all;
use serde_json::json;

use super::{as_eva, create_user};
use crate::common::{Cluster, LIMIT, Node, eventually};
use crate::mongodb::wire::{Connection, code};
use crate::mongodb::{connect_as, contents, insert, update};

const CLIENTS: usize = 32;

/// Three nodes with the user `eva`, who may write to `shop`.
async fn start() -> Cluster {
    let cluster = Cluster::with_mongo_ports(3).await;
    let node = &cluster.nodes[0];
    eventually(LIMIT, "verifiers are stored", async || {
        let settings = node.get("/api/cluster/settings").await.success()?;
        if settings["scramVerifiers"] == 1 { Ok(()) } else { Err(settings.to_string()) }
    })
    .await;

    node.post("/api/dbs", json!({ "name": "shop", "model": "bson" })).await.ok();
    create_user(node, "eva", "writereader@shop").await;
    for node in &cluster.nodes {
        node.catch_up().await;
    }
    cluster
}

async fn clients(cluster: &Cluster) -> Vec<(&Node, Connection)> {
    let mut clients = Vec::new();
    for node in cluster.nodes.iter().cycle().take(CLIENTS) {
        clients.push((node, connect_as(node, "eva").await));
    }
    clients
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_of_other_databases_fail_no_request() {
    let cluster = start().await;
    let admin = &cluster.nodes[0];
    let mut eva = connect_as(admin, "eva").await;
    eva.run("shop", insert(doc! { "_id": "a", "n": 0 })).await.ok();
    for node in &cluster.nodes {
        as_eva(node, "GET /api/dbs", "").await.ok();
    }

    let is_done = Cell::new(false);
    let increments = Cell::new(0);
    let work = async |(node, mut connection): (&Node, Connection)| {
        let statement = doc! { "q": { "_id": "a" }, "u": { "$inc": { "n": 1 } } };
        let sql = json!({ "command": "UPDATE items SET n = n + 1 WHERE _id = 'a'" });
        while !is_done.get() {
            connection.run("shop", update("a", doc! { "$inc": { "n": 1 } })).await.ok();
            connection.run("shop", doc! { "update": "items", "updates": vec![statement.clone(); 3] }).await.ok();
            connection.run("shop", doc! { "find": "items" }).await.ok();
            as_eva(node, "POST /api/command?db=shop", &sql).await.ok();
            increments.set(increments.get() + 5);
        }
    };
    let change = async {
        for n in 0..10 {
            let other = format!("other{n}");
            admin.post("/api/dbs", json!({ "name": other })).await.ok();
            admin.put("/api/users?id=eva", json!({ "allowed_dbs": ["shop", other] })).await.ok();
            admin.delete(&format!("/api/dbs?name={other}")).await.ok();
        }
        is_done.set(true);
    };
    let workers = join_all(clients(&cluster).await.into_iter().map(&work));
    tokio::join!(workers, change);

    let total = crate::mongodb::wire::integer(contents(&mut eva, "shop", "items").await[0].get("n").unwrap());
    assert_eq!(total, Some(increments.get()));
}

#[tokio::test(flavor = "multi_thread")]
async fn no_write_follows_the_loss_of_its_own_database() {
    let cluster = start().await;
    let admin = &cluster.nodes[0];
    let count = async || admin.get("/api/count?db=shop&col=items").await.ok()["count"].as_u64().unwrap();

    let workers = join_all(clients(&cluster).await.into_iter().map(|(_, mut connection)| async move {
        while connection.run("shop", insert(doc! {})).await.code() != Some(code::UNAUTHORIZED) {}
    }));
    let revoke = async {
        eventually(LIMIT, "the clients write", async || (count().await > 0).then_some(()).ok_or_else(String::new))
            .await;
        admin.put("/api/users?id=eva", json!({ "allowed_dbs": ["other"] })).await.ok();
        count().await
    };
    let (_, at_revocation) = tokio::join!(workers, revoke);
    assert_eq!(count().await, at_revocation);
}
