//! Bulk writes of clients that disconnect before the reply.

use std::time::Instant;

use bson::{Document, doc};
use futures_util::future::join_all;
use serde_json::json;

use super::connect;
use super::wire::{Message, Reply, code};
use crate::common::{LIMIT, Node, eventually, free_ports};
use crate::overload::stalls::Disks;

const BATCH: usize = 200;
const CLIENTS: usize = 32;

fn insert(collection: &str) -> Document {
    let documents = vec![doc! { "text": "x".repeat(100) }; BATCH];
    doc! { "insert": collection, "documents": documents }
}

async fn count(node: &Node, collection: &str) -> usize {
    let reply = node.get(&format!("/api/count?db=shop&col={collection}")).await.ok();
    reply["count"].as_u64().unwrap() as usize
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backlog_of_abandoned_writes_is_kept_and_turns_waiting_clients_away() {
    let settings = json!({ "MongoPort": free_ports(1), "MaxBodyBytes": 1 << 20, "MaxInFlightBytes": 2 << 20 });
    let mut node = Node::standalone(settings).await;
    let disks = Disks::of(std::slice::from_mut(&mut node)).await;
    node.catch_up().await;
    for collection in ["abandoned", "awaited"] {
        connect(&node).await.run("shop", doc! { "create": collection }).await.ok();
    }

    let abandon = async |_| {
        // The node identifies a local client at its first command, which needs an open socket.
        let mut connection = connect(&node).await;
        connection.run("shop", doc! { "count": "other" }).await.ok();
        connection.send(&Message::new("shop", insert("abandoned"))).await.unwrap();
    };
    let wait = async |_| connect(&node).await.run("shop", insert("awaited")).await;

    let deadline = Instant::now() + LIMIT;
    let mut abandoned = 0;
    let mut replies = Vec::new();
    while replies.iter().all(Reply::is_ok) {
        assert!(Instant::now() < deadline, "no client was turned away");
        let round = async {
            join_all((0..CLIENTS).map(abandon)).await;
            join_all((0..CLIENTS).map(wait)).await
        };
        replies.extend(disks.stall_at_start_of(round).await);
        abandoned += CLIENTS;
    }

    let (accepted, rejected): (Vec<_>, Vec<_>) = replies.iter().partition(|reply| reply.is_ok());
    for reply in rejected {
        reply.error(code::TEMPORARILY_UNAVAILABLE);
    }
    eventually(LIMIT, "every abandoned write is applied", async || match count(&node, "abandoned").await {
        stored if stored == abandoned * BATCH => Ok(()),
        stored => Err(format!("{stored} of {} documents", abandoned * BATCH)),
    })
    .await;
    assert_eq!(count(&node, "awaited").await, accepted.len() * BATCH);

    assert!(join_all((0..CLIENTS).map(wait)).await.iter().all(Reply::is_ok));
}
