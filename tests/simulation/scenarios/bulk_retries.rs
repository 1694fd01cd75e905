//! A retried bulk write is applied once, however each attempt has sized its steps.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::harness::{Answer, Cluster, Node, SECOND, send, simulate};
use crate::network::LinkFault;
use crate::world::{ADMIN_PASSWORD, World};

/// The inserts take two steps, of which the first has this many documents.
const FULL_STEP: u64 = 104;
const DOCUMENTS: u64 = 180;
const PADDING_BYTES: usize = 20_000;
/// After this time without a small write, steps are not sliced.
const QUIET: Duration = Duration::from_secs(2);

/// A request. Its documents have no ids, so a repeated insert would succeed.
struct Bulk {
    collection: &'static str,
    header: (&'static str, &'static str),
    is_ordered: bool,
}

const KEYED: Bulk = Bulk { collection: "keyed", header: ("idempotency-key", "the key"), is_ordered: true };
const NUMBERED: Bulk = Bulk { collection: "numbered", header: ("jettra-session", "s;1;0"), is_ordered: false };

async fn statement(node: &Node, text: &str) -> Value {
    node.post("/api/command?db=shop", json!({ "command": text })).await.ok()
}

impl Bulk {
    /// Sends the operations with `value` as the parameter `$1`.
    async fn send(
        &self,
        node: &Node,
        operations: impl Iterator<Item = String>,
        value: Value,
    ) -> Result<Answer, String> {
        let operations = Vec::from_iter(operations).join(",");
        let text = format!("db.{}.bulkWrite([{operations}], {{ordered: {}}})", self.collection, self.is_ordered);
        let request = node.request("POST", "/api/command?db=shop").header(self.header.0, self.header.1);
        send(request.body(json!({ "command": text, "params": [value] }).to_string())).await
    }

    async fn insert(&self, node: &Node) -> Result<Answer, String> {
        let insert = |n| format!("{{insertOne: {{document: {{n: {n}, pad: $1}}}}}}");
        self.send(node, (0..DOCUMENTS).map(insert), "x".repeat(PADDING_BYTES).into()).await
    }

    async fn count(&self, node: &Node) -> u64 {
        node.get(&format!("/api/count?db=shop&col={}", self.collection)).await.ok()["count"].as_u64().unwrap()
    }

    /// Kills the node of an attempt during its first command. Returns the number of documents that it has inserted.
    async fn interrupt(&self, cluster: &Cluster) -> u64 {
        let [leader, coordinator, observer] = &cluster.nodes[..] else { panic!("three nodes") };
        leader.machine.disk().set_apply_delay(Some(500..=500));
        let (response, ()) = tokio::join!(self.insert(coordinator), async {
            while self.count(observer).await == 0 {
                sleep(Duration::from_millis(10)).await;
            }
            coordinator.kill().await;
        });
        assert!(response.is_err());

        leader.machine.disk().set_apply_delay(None);
        coordinator.start().await;
        cluster.settled().await;
        self.count(leader).await
    }

    /// Checks that each document is stored once, under the id in the response. Returns the number of commands.
    async fn check(&self, node: &Node, response: &Answer) -> usize {
        assert_eq!(self.count(node).await, DOCUMENTS);
        let ids = &response.ok()["result"]["insertedIds"];
        let expected = Value::from_iter((0..DOCUMENTS).map(|n| json!({ "_id": ids[n.to_string()], "n": n })));
        let query = format!("SELECT _id, n FROM {} ORDER BY n", self.collection);
        assert_eq!(statement(node, &query).await, expected);

        let mut revisions = BTreeSet::new();
        for id in ids.as_object().unwrap().values().step_by(5) {
            let path = format!("/api/doc?db=shop&col={}&id={}", self.collection, id.as_str().unwrap());
            revisions.insert(node.get(&path).await.header("etag").unwrap());
        }
        revisions.len()
    }
}

async fn start(world: &World) -> Cluster {
    let cluster = Cluster::start(world, 3).await;
    let login = cluster.nodes[0].post("/api/login", json!({ "username": "admin", "password": ADMIN_PASSWORD })).await;
    world.set_token(login.ok()["token"].as_str().unwrap());
    cluster
}

/// Makes every node slice its next steps.
async fn write_small(cluster: &Cluster) {
    cluster.nodes[0].write("small").await;
    join_all(cluster.nodes.iter().map(Node::catch_up)).await;
}

/// Makes every node take whole steps.
async fn become_quiet(cluster: &Cluster) {
    sleep(QUIET).await;
    cluster.nodes[0].post("/api/dbs", json!({ "name": "quiet" })).await.ok();
    join_all(cluster.nodes.iter().map(Node::catch_up)).await;
}

#[test]
fn an_interrupted_bulk_insert_is_completed_once_in_steps_of_another_size() {
    simulate(async |world| {
        let cluster = start(&world).await;
        let node = &cluster.nodes[2];

        assert_eq!(NUMBERED.interrupt(&cluster).await, FULL_STEP);
        write_small(&cluster).await;
        NUMBERED.check(node, &NUMBERED.insert(node).await.unwrap()).await;

        write_small(&cluster).await;
        assert!(KEYED.interrupt(&cluster).await < FULL_STEP);
        become_quiet(&cluster).await;
        assert!(KEYED.check(node, &KEYED.insert(node).await.unwrap()).await <= 3);
    });
}

#[test]
fn concurrent_attempts_of_a_bulk_insert_with_different_slices_insert_each_document_once() {
    simulate(async |world| {
        let cluster = start(&world).await;
        // The distant node takes larger slices, once it has measured its round trips.
        cluster.impair(&[2], &[0, 1], LinkFault::Latency(Duration::from_millis(3)));
        sleep(5 * SECOND).await;

        for (bulk, delays_ms) in [(KEYED, [0, 0, 0]), (NUMBERED, [25, 20, 0])] {
            write_small(&cluster).await;
            let attempts = cluster.nodes.iter().zip(delays_ms).map(async |(node, delay_ms)| {
                sleep(Duration::from_millis(delay_ms)).await;
                bulk.insert(node).await.unwrap()
            });
            for response in join_all(attempts).await {
                assert!(bulk.check(&cluster.nodes[0], &response).await > 2, "no step was sliced");
            }
        }
    });
}

#[test]
fn a_retry_of_a_sliced_insert_repeats_its_rejections_and_writes_nothing() {
    const DUPLICATE: u64 = 70;

    simulate(async |world| {
        let cluster = start(&world).await;
        let node = &cluster.nodes[1];
        for (bulk, inserted) in [(KEYED, DUPLICATE), (NUMBERED, DOCUMENTS - 1)] {
            let collection = bulk.collection;
            statement(node, &format!("db.{collection}.createIndex({{n: 1}}, {{unique: true}})")).await;
            statement(node, &format!("db.{collection}.insertOne({{n: {DUPLICATE}}})")).await;
            write_small(&cluster).await;
            let first = bulk.insert(node).await.unwrap().error("conflict");
            assert_eq!([&first["operation"], &first["result"]["insertedCount"]], [DUPLICATE, inserted]);

            statement(node, &format!("DELETE FROM {collection} WHERE TRUE")).await;
            become_quiet(&cluster).await;
            let retry = bulk.insert(&cluster.nodes[2]).await.unwrap().error("conflict");
            assert_eq!([&retry["errors"], &retry["result"]], [&first["errors"], &first["result"]]);
            assert_eq!(bulk.count(node).await, 0);
        }
    });
}

#[test]
fn bulk_updates_are_applied_once_whether_or_not_their_attempts_are_sliced() {
    const UPDATES: u64 = 700;

    simulate(async |world| {
        let cluster = start(&world).await;
        let update =
            |n| format!("{{updateOne: {{filter: {{_id: '{n}'}}, update: {{$inc: {{n: $1}}}}, upsert: true}}}}");
        let attempt = async |node: &Node| KEYED.send(node, (0..UPDATES).map(update), 1.into()).await.unwrap().ok();

        write_small(&cluster).await;
        let (first, concurrent) = tokio::join!(attempt(&cluster.nodes[0]), attempt(&cluster.nodes[1]));
        become_quiet(&cluster).await;
        let late = attempt(&cluster.nodes[2]).await;

        assert_eq!([&concurrent["result"], &late["result"]], [&first["result"]; 2]);
        assert_eq!(statement(&cluster.nodes[0], "SELECT SUM(n) AS n FROM keyed").await, json!([{ "n": UPDATES }]));
    });
}
