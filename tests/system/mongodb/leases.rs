//! The leases of a driver's transactions, which follow from its session and its first statement.

use bson::{Document, doc};
use futures_util::future::join_all;

use super::wire::{Connection, code, in_transaction, session_id};
use super::{connect, contents, insert, update};
use crate::common::contention::leases;
use crate::common::{Cluster, LIMIT, Node, eventually};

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

/// A driver's session on the database `shop`.
struct Client {
    connection: Connection,
    session: Document,
    number: i64,
}

impl Client {
    async fn new(node: &Node) -> Client {
        Client { connection: connect(node).await, session: session_id(), number: 0 }
    }

    /// Begins the session's next transaction, which runs `read` and inserts an order.
    async fn begin(&mut self, read: Document) {
        self.number += 1;
        self.connection.run("shop", in_transaction(read, &self.session, self.number, true)).await.ok();
        self.connection.run("shop", in_transaction(order(0), &self.session, self.number, false)).await.ok();
    }

    async fn run_outside(&mut self, command: Document) {
        self.connection.run("shop", command).await.ok();
    }

    async fn commit(&mut self) -> bool {
        commit(&mut self.connection, &self.session, self.number).await
    }

    /// Runs a transaction that fails because it changes its item without the session.
    async fn conflict_with_itself(&mut self, id: i32) {
        self.begin(find_item(id)).await;
        self.run_outside(order(9)).await;
        self.run_outside(update(id, doc! { "$inc": { "n": 1 } })).await;
        assert!(!self.commit().await);
    }
}

fn order(user: i32) -> Document {
    doc! { "insert": "orders", "documents": [{ "_id": bson::oid::ObjectId::new(), "user": user }] }
}

fn find_item(id: i32) -> Document {
    doc! { "find": "items", "filter": { "_id": id } }
}

async fn create_shop(node: &Node) -> Client {
    let mut client = Client::new(node).await;
    for command in [insert(doc! { "_id": 1 }), insert(doc! { "_id": 2 }), order(0)] {
        client.run_outside(command).await;
    }
    client
}

/// The writes to `orders` outside transactions that have waited for a lease.
async fn delayed_orders(node: &Node) -> u64 {
    let report = node.get("/api/contention?db=shop").await.ok();
    let entries = report["queries"].as_array().unwrap().iter();
    let writes =
        entries.filter(|entry| entry["query"]["collection"] == "orders" && entry["query"]["kind"] != "transaction");
    writes.map(|entry| entry["waits"].as_u64().unwrap()).sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_that_writes_outside_its_session_stops_getting_leases_and_delays_no_insert() {
    let cluster = Cluster::with_mongo_ports(3).await;
    let node = &cluster.nodes[cluster.followers().await[0]];
    create_shop(node).await;

    // A slow attempt on a busy machine earns another lease.
    eventually(LIMIT, "eight attempts have taken two leases", async || {
        let before = leases(&cluster.nodes, "granted").await;
        let mut client = Client::new(node).await;
        for _ in 0..8 {
            client.conflict_with_itself(1).await;
        }

        let granted = leases(&cluster.nodes, "granted").await - before;
        if granted == 2 { Ok(()) } else { Err(format!("{granted} leases")) }
    })
    .await;
    assert_eq!(delayed_orders(node).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unrelated_transaction_of_the_same_session_inherits_no_lease() {
    let node = Node::with_mongo_port().await;
    let mut client = create_shop(&node).await;

    for (failures, unrelated) in [(1, doc! { "find": "other" }), (2, doc! { "find": "orders" }), (2, find_item(2))] {
        for _ in 0..failures {
            client.conflict_with_itself(1).await;
        }

        let before = leases([&node], "granted").await;
        client.begin(unrelated).await;
        assert!(client.commit().await);
        assert_eq!(leases([&node], "granted").await, before);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn retries_that_only_read_an_item_hold_their_leases_together() {
    let node = Node::with_mongo_port().await;
    create_shop(&node).await;

    // Exclusive leases could be granted only as their predecessors expire.
    eventually(LIMIT, "the retries have run without an expiry", async || {
        let expired = leases([&node], "expired").await;
        let granted = leases([&node], "granted").await;
        let mut clients = join_all((0..4).map(|_| Client::new(&node))).await;
        let mut commits = Vec::new();

        for outside in [update(1, doc! { "$inc": { "n": 1 } }), order(9)] {
            join_all(clients.iter_mut().map(|client| client.begin(find_item(1)))).await;
            clients[0].run_outside(outside).await;
            commits.push(join_all(clients.iter_mut().map(Client::commit)).await);
        }

        assert_eq!(commits, [[false; 4], [true; 4]]);
        let counts = (leases([&node], "granted").await - granted, leases([&node], "expired").await - expired);
        if counts == (4, 0) { Ok(()) } else { Err(format!("granted and expired: {counts:?}")) }
    })
    .await;
    assert_eq!(delayed_orders(&node).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lease_on_a_query_delays_only_the_inserts_that_match_it() {
    let node = Node::with_mongo_port().await;
    create_shop(&node).await;

    // A lease that expires before the inserts arrive shows nothing.
    eventually(LIMIT, "a matching insert has waited", async || {
        let mut client = Client::new(&node).await;
        for _ in 0..2 {
            client.begin(doc! { "find": "orders", "filter": { "user": 1 } }).await;
            client.run_outside(order(2)).await;
            assert_eq!(delayed_orders(&node).await, 0);

            client.run_outside(order(1)).await;
            assert!(!client.commit().await);
        }
        if delayed_orders(&node).await == 1 { Ok(()) } else { Err("no wait".into()) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_third_attempt_also_protects_a_collection_into_which_it_only_inserted() {
    let node = Node::with_mongo_port().await;
    create_shop(&node).await;

    eventually(LIMIT, "an insert has waited for a third attempt", async || {
        let mut client = Client::new(&node).await;
        client.conflict_with_itself(1).await;
        client.conflict_with_itself(2).await;
        assert_eq!(delayed_orders(&node).await, 0);

        client.begin(doc! { "find": "orders" }).await;
        client.run_outside(order(9)).await;
        if delayed_orders(&node).await == 1 { Ok(()) } else { Err("no wait".into()) }
    })
    .await;
}
