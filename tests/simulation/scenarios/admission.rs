//! The order in which the leader admits writes while expensive ones exceed its capacity.

use std::cell::Cell;
use std::time::Duration;

use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};

use super::harness::{Answer, Cluster, Node, SECOND, send, simulate};
use crate::world::{ADMIN_PASSWORD, World};

/// The time that [`HEAVY`] takes to apply.
const COST: Duration = Duration::from_millis(100);
const HEAVY: &str = "db.items.updateOne({_id: 'large'}, {$inc: {expensive: 1}})";
const LIGHT: &str = "db.items.updateOne({_id: 'small'}, {$inc: {n: 1}})";
/// The heavy writes of a burst.
const BURST: u32 = 40;

/// A cluster whose leader, the first node, has measured both statements in the databases `bulk` and `shop`.
async fn start(world: &World) -> Cluster {
    start_with(world, json!({})).await
}

async fn start_with(world: &World, settings: Value) -> Cluster {
    let cluster = Cluster::start_with(world, 3, settings).await;
    let leader = &cluster.nodes[0];
    let login = leader.post("/api/login", json!({ "username": "admin", "password": ADMIN_PASSWORD })).await;
    world.set_token(login.ok()["token"].as_str().unwrap());
    cluster.nodes.iter().for_each(|node| node.machine.disk().set_slow_commands("expensive", COST));

    for db in ["db=bulk", "db=shop"] {
        for statement in ["db.items.insertMany([{_id: 'large'}, {_id: 'small'}])", HEAVY, LIGHT] {
            run(leader, db, statement).await.ok();
        }
    }
    join_all(cluster.nodes.iter().map(Node::catch_up)).await;
    cluster
}

async fn run(node: &Node, parameters: &str, statement: &str) -> Answer {
    node.post(&format!("/api/command?{parameters}"), json!({ "command": statement })).await
}

/// The heavy writes to `bulk` that were applied after [`start`].
async fn applied(node: &Node) -> u32 {
    node.get("/api/doc?db=bulk&col=items&id=large").await.ok()["expensive"].as_u64().unwrap() as u32 - 1
}

async fn writers(node: &Node) -> Value {
    node.get("/api/contention?writers=true").await.ok()["writers"].take()
}

/// Runs `check` while a burst of heavy writes to `bulk` waits. All of them must succeed.
async fn during_burst(node: &Node, check: impl Future<Output = ()>) {
    let pending = Cell::new(BURST);
    let burst = join_all((0..BURST).map(async |_| {
        run(node, "db=bulk", HEAVY).await.ok();
        pending.set(pending.get() - 1);
    }));
    tokio::join!(burst, async {
        sleep(COST / 2).await;
        check.await;
        assert!(pending.get() > 0, "the burst has ended first");
    });
}

/// Checks that a request succeeds in the time of `commands` heavy ones.
async fn within(commands: u32, request: impl Future<Output = Answer>) -> Value {
    timeout(commands * COST, request).await.expect("the request waits for too many writes").ok()
}

#[test]
fn a_light_write_waits_for_one_heavy_write() {
    simulate(async |world| {
        let cluster = start(&world).await;
        for node in &cluster.nodes[..2] {
            during_burst(node, async {
                for db in ["db=shop", "db=bulk"].into_iter().cycle().take(24) {
                    within(2, run(node, db, LIGHT)).await;
                }
            })
            .await;
        }
        assert_eq!(applied(&cluster.nodes[0]).await, 2 * BURST);

        let report = writers(&cluster.nodes[2]).await;
        assert_eq!([&report[0]["database"], &report[0]["user"], &report[1]["database"]], ["bulk", "admin", "shop"]);
        assert_eq!([&report[0]["applyMs"], &report[1]["applyMs"]], [8_100, 100]);
        assert!(report[0]["maxWaitedMs"].as_u64().unwrap() > 3_000, "{report}");
    });
}

#[test]
fn a_write_that_waits_for_a_heavy_one_delays_no_read_of_its_document() {
    simulate(async |world| {
        let cluster = start(&world).await;
        let leader = &cluster.nodes[0];
        let writes = async {
            for _ in 0..10 {
                run(leader, "db=shop", LIGHT).await.ok();
            }
        };
        let reads = async {
            for _ in 0..80 {
                timeout(COST / 3, leader.get("/api/doc?db=shop&col=items&id=small")).await.unwrap().ok();
            }
        };
        during_burst(leader, async {
            tokio::join!(writes, reads);
        })
        .await;
    });
}

#[test]
fn heavy_tenants_take_turns_whatever_their_connections() {
    simulate(async |world| {
        let cluster = start(&world).await;
        let leader = &cluster.nodes[0];
        during_burst(leader, async {
            for _ in 0..8 {
                within(4, run(leader, "db=shop", HEAVY)).await;
            }
            assert!(applied(leader).await >= 8);
        })
        .await;
    });
}

#[test]
fn a_lone_heavy_client_gets_the_whole_capacity() {
    simulate(async |world| {
        let cluster = start(&world).await;
        run(&cluster.nodes[0], "db=bulk", HEAVY).await.ok();
        sleep(3 * SECOND).await;

        let started = Instant::now();
        during_burst(&cluster.nodes[0], async {}).await;
        assert!(started.elapsed() < (BURST + 1) * COST, "{:?}", started.elapsed());
    });
}

#[test]
fn a_write_that_is_not_admitted_by_its_deadline_is_never_applied() {
    simulate(async |world| {
        let cluster = start(&world).await;
        let leader = &cluster.nodes[0];
        during_burst(leader, async {
            for node in &cluster.nodes[..2] {
                timeout(SECOND + COST, run(node, "db=bulk&timeout=1", HEAVY)).await.unwrap().error("timeout");
            }
        })
        .await;

        sleep(SECOND).await;
        assert_eq!(applied(leader).await, BURST);
        assert_eq!(writers(leader).await[0]["timeouts"], 2);
    });
}

#[test]
fn a_started_write_runs_after_its_client_disconnects() {
    simulate(async |world| {
        let cluster = start(&world).await;
        during_burst(&cluster.nodes[0], async {
            for node in &cluster.nodes[..2] {
                let request = node.request("POST", "/api/command?db=bulk").json(&json!({ "command": HEAVY }));
                assert!(send(request.timeout(COST)).await.is_err());
            }
        })
        .await;

        sleep(SECOND).await;
        assert_eq!(applied(&cluster.nodes[0]).await, BURST + 2);
    });
}

#[test]
fn a_commit_runs_after_its_client_disconnects() {
    simulate(async |world| {
        let cluster = start(&world).await;
        let leader = &cluster.nodes[0];
        let tx = leader.post("/api/tx/begin", json!({})).await.ok()["txID"].as_str().unwrap().to_owned();
        let document = json!({ "_id": "a", "expensive": "x".repeat(200_000) });
        leader.post(&format!("/api/doc?db=bulk&col=committed&tx={tx}"), document).await.ok();

        during_burst(leader, async {
            let commit = leader.request("POST", &format!("/api/tx/commit?txID={tx}"));
            assert!(send(commit.timeout(COST / 4)).await.is_err());
        })
        .await;
        leader.get("/api/doc?db=bulk&col=committed&id=a").await.ok();
    });
}

#[test]
fn the_started_writes_of_clients_that_left_are_limited() {
    const SENT: u64 = 100;

    simulate(async |world| {
        let cluster = start_with(&world, json!({ "MaxBodyBytes": 1 << 20, "MaxInFlightBytes": 2 << 20 })).await;
        let leader = &cluster.nodes[0];
        let document = json!({ "expensive": "x".repeat(200_000) });
        let save = || leader.request("POST", "/api/doc?db=bulk&col=large").json(&document);
        send(save()).await.unwrap().ok();

        during_burst(leader, async {
            for _ in 0..SENT {
                assert!(send(save().timeout(COST / 4)).await.is_err());
            }
        })
        .await;

        sleep(SENT as u32 * COST).await;
        let stored = leader.get("/api/count?db=bulk&col=large").await.ok()["count"].as_u64().unwrap();
        assert!(stored < SENT / 2, "{stored} writes have run");
    });
}

#[test]
fn rollbacks_administration_and_health_checks_do_not_queue() {
    simulate(async |world| {
        let cluster = start(&world).await;
        let leader = &cluster.nodes[0];
        let begun = leader.post("/api/tx/begin", "").await.ok();
        let tx = begun["txID"].as_str().unwrap();
        run(leader, &format!("db=bulk&tx={tx}"), HEAVY).await.ok();

        during_burst(leader, async {
            within(4, leader.post(&format!("/api/tx/rollback?txID={tx}"), "")).await;
            within(4, run(leader, "db=bulk", "db.createCollection('other')")).await;
            assert_eq!(timeout(COST, leader.get("/readyz")).await.unwrap().status, 200);
            within(20, leader.post("/api/cluster/demote", json!({ "url": cluster.nodes[2].url() }))).await;
        })
        .await;
    });
}

#[test]
fn the_commit_of_a_lease_holder_does_not_queue() {
    const CONTENDED: &str = "db.items.findOneAndUpdate({_id: 'small'}, {$inc: {expensive: 1}})";

    simulate(async |world| {
        let cluster = start(&world).await;
        let leader = &cluster.nodes[0];
        let commit = async |tx: &str| leader.post(&format!("/api/tx/commit?txID={tx}"), "").await;
        let prepare = async |path: &str| {
            let tx = leader.post(path, "").await.ok()["txID"].as_str().unwrap().to_owned();
            run(leader, &format!("db=bulk&tx={tx}"), CONTENDED).await.ok();
            tx
        };
        commit(&prepare("/api/tx/begin").await).await.ok();

        let failed = prepare("/api/tx/begin").await;
        run(leader, "db=bulk", CONTENDED).await.ok();
        commit(&failed).await.error("conflict");

        let holder = prepare(&format!("/api/tx/begin?retry={failed}")).await;
        during_burst(leader, async { drop(within(5, commit(&holder)).await) }).await;
    });
}

#[test]
fn waiting_writes_move_to_the_next_leader() {
    simulate(async |world| {
        let cluster = start(&world).await;
        let former = &cluster.nodes[0];
        during_burst(former, async {
            former.post("/api/cluster/transfer", json!({ "node": "node2" })).await.ok();
        })
        .await;
        assert_eq!(cluster.leader().await, 1);
        assert_eq!(applied(former).await, BURST);
    });
}

#[test]
fn three_times_the_capacity_causes_no_collapse_and_no_election() {
    const CAPACITY: u32 = 100;

    simulate(async |world| {
        let cluster = start(&world).await;
        let leader = &cluster.nodes[0];
        let term = leader.get("/api/cluster").await.ok()["term"].as_u64().unwrap();

        let responses = join_all((0..3 * CAPACITY).map(async |number| {
            sleep(number * COST / 3).await;
            run(&cluster.nodes[number as usize % 3], "db=bulk&timeout=1", HEAVY).await
        }));
        let completed = responses.await.iter().filter(|response| response.status == 200).count() as u32;

        assert!(completed >= CAPACITY * 9 / 10, "{completed} writes have completed");
        assert_eq!(leader.get("/api/cluster").await.ok()["term"], term);
    });
}
