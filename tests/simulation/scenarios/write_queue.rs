//! Writes that wait on the node that receives them, while they exceed the cluster's capacity.

use std::time::Duration;

use futures_util::future::join_all;
use serde_json::json;
use tokio::time::sleep;

use super::harness::{Cluster, Node, SECOND, send, simulate};
use crate::world::{ADMIN_PASSWORD, World};

/// The time that a bulk save takes to apply.
const COST: Duration = Duration::from_millis(100);
const DOCUMENTS: usize = 40;
const PATIENT: Duration = Duration::from_secs(60);

async fn start(world: &World) -> Cluster {
    let cluster = Cluster::start(world, 3).await;
    let leader = &cluster.nodes[0];
    let login = leader.post("/api/login", json!({ "username": "admin", "password": ADMIN_PASSWORD })).await;
    world.set_token(login.ok()["token"].as_str().unwrap());
    cluster.nodes.iter().for_each(|node| node.machine.disk().set_slow_commands("expensive", COST));

    assert!(save(leader, "first", PATIENT).await);
    join_all(cluster.nodes.iter().map(Node::catch_up)).await;
    cluster
}

/// Returns false if the client gives up after `patience`. Any reply must report success.
async fn save_many(node: &Node, col: &str, count: usize, patience: Duration) -> bool {
    let mut documents = vec![json!({ "text": "x".repeat(50) }); count];
    documents[0]["expensive"] = true.into();
    let request = node.request("POST", &format!("/api/docs?db=shop&col={col}")).json(&json!(documents));
    send(request.timeout(patience)).await.map(|answer| answer.ok()).is_ok()
}

async fn save(node: &Node, col: &str, patience: Duration) -> bool {
    save_many(node, col, DOCUMENTS, patience).await
}

async fn stored_saves(node: &Node, col: &str) -> usize {
    let count = node.get(&format!("/api/count?db=shop&col={col}")).await.ok()["count"].as_u64().unwrap();
    assert_eq!(count as usize % DOCUMENTS, 0);
    count as usize / DOCUMENTS
}

#[test]
fn patient_clients_outwait_their_default_timeout_and_the_disconnects_of_others() {
    const CLIENTS: usize = 150;

    simulate(async |world| {
        let cluster = start(&world).await;
        for (node, col) in cluster.nodes.iter().zip(["at_leader", "at_follower"]) {
            let patient = join_all((0..CLIENTS).map(|_| save(node, col, PATIENT)));
            let impatient = async {
                for _ in 0..10 {
                    sleep(SECOND / 2).await;
                    save(node, "abandoned", SECOND / 20).await;
                }
            };
            assert_eq!(tokio::join!(patient, impatient).0, [true; CLIENTS]);
            assert_eq!(stored_saves(node, col).await, CLIENTS);
        }
    });
}

#[test]
fn abandoned_writes_of_any_size_are_dropped_unless_they_have_started() {
    const CLIENTS: usize = 300;

    simulate(async |world| {
        let cluster = start(&world).await;
        let follower = &cluster.nodes[1];
        for node in &cluster.nodes {
            node.machine.disk().set_slow_commands("expensive", COST / 5);
        }

        // The window has room for 200 single writes, or for 22 of the others. Some more start while the clients wait.
        for (documents, started) in [(1, 200), (DOCUMENTS, 22)] {
            let col = format!("abandoned_{documents}");
            join_all((0..CLIENTS).map(|_| save_many(follower, &col, documents, SECOND / 2))).await;

            sleep(CLIENTS as u32 * COST / 5).await;
            let count = follower.get(&format!("/api/count?db=shop&col={col}")).await.ok()["count"].as_u64().unwrap();
            assert_eq!(count as usize % documents, 0);
            assert!((started..started + 40).contains(&(count as usize / documents)), "{count} of {col}");
        }
    });
}

#[test]
fn a_burst_of_clients_that_time_out_and_retry_ends() {
    const BURST: Duration = Duration::from_secs(5);
    const RECOVERY: Duration = Duration::from_secs(10);

    simulate(async |world| {
        let cluster = start(&world).await;
        for node in &cluster.nodes[..2] {
            // Three times the capacity, and then half of it.
            let during = (0..150).map(|number| number * COST / 3);
            let after = (0..75).map(|number| BURST + 2 * number * COST);

            let requests = during.chain(after).map(async |start| {
                sleep(start).await;
                for _ in 0..3 {
                    if save(node, "items", 2 * SECOND).await {
                        return;
                    }
                    assert!(start < BURST + RECOVERY, "a request at {start:?} has timed out");
                }
            });
            join_all(requests).await;
        }
    });
}

#[test]
fn a_small_write_and_another_tenant_pass_waiting_bulk_saves() {
    simulate(async |world| {
        let cluster = start(&world).await;
        let leader = &cluster.nodes[0];
        let light = async {
            sleep(3 * SECOND).await;
            let bulk = json!(vec![json!({ "text": "x".repeat(100) }); DOCUMENTS]);
            for (path, body) in [("/api/doc?db=shop&col=items", json!({})), ("/api/docs?db=other&col=items", bulk)] {
                tokio::time::timeout(5 * COST, leader.post(path, body)).await.unwrap().ok();
            }
        };
        tokio::join!(join_all((0..80).map(|_| save(leader, "items", PATIENT))), light);
    });
}

/// A write that does not wait with the bulk saves of `shop`.
#[derive(Debug, Clone, Copy)]
enum Overtaker {
    Drop,
    Transaction,
    BatchOfTwoDatabases,
}

impl Overtaker {
    /// Returns the number of documents that it adds to the collection, or `None` if it removes all.
    /// `tx` is an open transaction, because beginning one would outlast a recent write's grace.
    async fn run(self, node: &Node, col: &str, tx: &str) -> Option<usize> {
        match self {
            Overtaker::Drop => {
                node.post("/api/command?db=shop", json!({ "command": format!("db.{col}.drop()") })).await.ok();
                return None;
            }
            Overtaker::Transaction => {
                node.post(&format!("/api/doc?db=shop&col={col}&tx={tx}"), json!({})).await.ok();
                node.post(&format!("/api/tx/commit?txID={tx}"), json!({})).await.ok();
            }
            Overtaker::BatchOfTwoDatabases => {
                let operations = ["other", "shop"].map(|db| json!({ "op": "save", "db": db, "col": col, "doc": {} }));
                node.post("/api/batch", json!({ "operations": operations })).await.ok();
            }
        }
        Some(1)
    }
}

#[test]
fn an_abandoned_write_never_follows_a_later_drop_or_transaction() {
    simulate(async |world| {
        let cluster = start(&world).await;
        let node = &cluster.nodes[1];
        for overtaker in [Overtaker::Drop, Overtaker::Transaction, Overtaker::BatchOfTwoDatabases] {
            for patience in [SECOND / 2, SECOND / 50] {
                let col = format!("{overtaker:?}_{}", patience.as_millis());
                node.post(&format!("/api/doc?db=shop&col={col}"), json!({})).await.ok();
                let tx = node.post("/api/tx/begin", json!({})).await.ok()["txID"].as_str().unwrap().to_owned();

                let later = async {
                    sleep(SECOND / 2).await;
                    assert!(!save(node, &col, patience).await);
                    sleep(SECOND / 50).await;
                    overtaker.run(node, &col, &tx).await
                };
                // They outlast the abandoned one's wait, so none of them passes it.
                let (_, added) = tokio::join!(join_all((0..60).map(|_| save(node, "items", PATIENT))), later);

                sleep(2 * SECOND).await;
                let count = node.get(&format!("/api/count?db=shop&col={col}")).await.ok()["count"].clone();
                assert_eq!(count, added.map_or(0, |added| 1 + added), "{col}");
            }
        }
    });
}

#[test]
fn waiting_bulk_saves_outlast_an_election_but_not_the_loss_of_the_majority() {
    simulate(async |world| {
        let cluster = start(&world).await;
        let node = &cluster.nodes[1];
        let documents = {
            let mut documents = vec![json!({ "text": "x".repeat(50) }); DOCUMENTS];
            documents[0]["expensive"] = true.into();
            json!(documents)
        };
        let save_with_key = async |key: usize| {
            let request =
                node.request("POST", "/api/docs?db=shop&col=items").header("Idempotency-Key", key.to_string());
            send(request.json(&documents).timeout(PATIENT)).await.unwrap()
        };
        let crash = async |index: usize, after: Duration| {
            sleep(after).await;
            cluster.nodes[index].kill().await;
        };

        // The election spans the end of their default timeout.
        let (answers, ()) = tokio::join!(join_all((0..150).map(save_with_key)), crash(0, 9 * SECOND));
        answers.into_iter().for_each(|answer| drop(answer.ok()));
        assert_eq!(stored_saves(node, "items").await, 150);

        let started = tokio::time::Instant::now();
        let (answers, ()) = tokio::join!(join_all((150..300).map(save_with_key)), crash(2, SECOND));
        assert!(answers.iter().filter(|answer| answer.status >= 503).count() > 100);
        assert!(started.elapsed() < 15 * SECOND, "{:?}", started.elapsed());
    });
}

#[test]
fn a_read_that_times_out_behind_a_write_reports_a_timeout() {
    simulate(async |world| {
        let cluster = start(&world).await;
        cluster.nodes.iter().for_each(|node| node.machine.disk().set_slow_commands("expensive", SECOND));
        let reads = cluster.nodes.iter().map(async |node| {
            sleep(SECOND / 2).await;
            node.get("/api/count?db=shop&col=items&timeout=100ms").await.error("timeout");
        });
        tokio::join!(save(&cluster.nodes[0], "items", PATIENT), join_all(reads));
    });
}
