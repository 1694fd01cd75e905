//! The leases of a driver's transactions, which follow from its session and its first statement.

use bson::{Document, doc};
use futures_util::future::join_all;

use super::wire::{Connection, code, in_transaction, session_id};
use super::{connect, contents, insert, update};
use crate::common::contention::leases;
use crate::common::{Cluster, Node};

fn next_number() -> Document {
    doc! { "findAndModify": "items", "query": { "_id": 1 }, "update": { "$inc": { "n": 1 } } }
}

/// Whether the commit succeeded. Any failure must be a conflict.
async fn commit(connection: &mut Connection, session: &Document, number: i64) -> bool {
    let reply = connection.run("admin", in_transaction(doc! { "commitTransaction": 1 }, session, number, false)).await;
    assert!(reply.is_ok() || reply.code() == Some(code::WRITE_CONFLICT), "{reply}");
    reply.is_ok()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_transaction_of_a_session_gets_a_lease_after_a_conflict() {
    let node = Node::with_mongo_port().await;
    let connection = &mut connect(&node).await;
    let session = session_id();
    connection.run("shop", insert(doc! { "_id": 1, "n": 0 })).await.ok();

    for (number, has_conflict, granted) in [(1, true, 0), (2, false, 1), (3, false, 1)] {
        connection.run("shop", in_transaction(doc! { "find": "items" }, &session, number, true)).await.ok();
        connection.run("shop", in_transaction(next_number(), &session, number, false)).await.ok();
        if has_conflict {
            connection.run("shop", update(1, doc! { "$inc": { "n": 1 } })).await.ok();
        }

        assert_eq!(commit(connection, &session, number).await, !has_conflict);
        assert_eq!(leases([&node], "granted").await, granted);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn transactions_that_begin_with_a_contended_write_take_turns() {
    const CLIENTS: usize = 9;
    const ROUNDS: usize = 6;
    let cluster = Cluster::with_mongo_ports(3).await;
    let connection = &mut connect(&cluster.nodes[0]).await;
    connection.run("shop", insert(doc! { "_id": 1, "n": 0 })).await.ok();

    // Each transaction has its own session, so none is a retry.
    let clients = cluster.nodes.iter().cycle().take(CLIENTS).map(async |node| {
        let connection = &mut connect(node).await;
        let mut conflicts = 0;
        for _ in 0..ROUNDS {
            let session = session_id();
            connection.run("shop", in_transaction(next_number(), &session, 1, true)).await.ok();
            conflicts += usize::from(!commit(connection, &session, 1).await);
        }
        conflicts
    });
    let conflicts: usize = join_all(clients).await.into_iter().sum();

    // Only the transactions that began before the first conflict was known can cause others.
    let excused = leases(&cluster.nodes, "expired").await as usize;
    assert!(conflicts <= 2 * CLIENTS + excused, "{conflicts} conflicts");
    let commits = (CLIENTS * ROUNDS - conflicts) as i32;
    assert_eq!(contents(connection, "shop", "items").await, [doc! { "_id": 1, "n": commits }]);
}
