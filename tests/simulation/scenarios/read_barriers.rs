//! Read barriers on long links: what they cost, and that a deposed leader confirms nothing.

use std::cell::Cell;
use std::time::Duration;

use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};

use super::harness::{Answer, Cluster, LIMIT, Node, SECOND, eventually, send, simulate};
use crate::network::{HttpRequest, LinkFault};
use crate::world::World;

const MILLISECOND: Duration = Duration::from_millis(1);
const ROUND_TRIP: Duration = Duration::from_millis(100);
/// The time after which all of a node's samples of a round trip are new.
const PROBING_TIME: Duration = Duration::from_secs(5);

/// Voters that are `round_trip` apart, of which the first leads. `shop/orders` has nine documents with `k: 1`.
async fn distant_cluster(world: &World, size: usize, round_trip: Duration, settings: Value) -> Cluster {
    let cluster = Cluster::start_with(world, size, settings).await;
    let leader = &cluster.nodes[0];
    let orders: Vec<Value> = (0..9).map(|n| json!({ "_id": format!("order{n}"), "k": 1, "n": 0 })).collect();
    leader.post("/api/docs?db=shop&col=orders", json!(orders)).await.ok();
    run(leader, "db.others.insertOne({_id: 'a'})").await;

    world.network().set_latency(MILLISECOND, MILLISECOND);
    for position in 1..size {
        let earlier: Vec<usize> = (0..position).collect();
        cluster.impair(&[position], &earlier, LinkFault::Latency((round_trip / 2).saturating_sub(MILLISECOND)));
    }
    sleep(PROBING_TIME).await;

    // The first read opens the streams of confirmations.
    leader.catch_up().await;
    sleep(3 * round_trip).await;
    assert_eq!(cluster.leader().await, 0);
    cluster
}

fn command(node: &Node, options: &str, text: &str) -> HttpRequest {
    node.request("POST", &format!("/api/command?db=shop{options}")).json(&json!({ "command": text }))
}

async fn run(node: &Node, text: &str) -> Value {
    send(command(node, "", text)).await.unwrap().ok()
}

/// Runs `work` while `count` clients of `node` read another collection without a pause.
async fn beside_readers(node: &Node, count: u32, work: impl Future<Output = ()>) {
    let read = async |number: u32| {
        sleep(7 * number * MILLISECOND).await;
        loop {
            node.get("/api/doc?db=shop&col=others&id=a").await.ok();
        }
    };
    tokio::select! {
        biased;
        () = work => {}
        _ = join_all((0..count).map(read)) => unreachable!("the readers never stop"),
    }
}

/// Asserts that `call` takes at most `limit` round trips, at several phases of the readers and the heartbeats.
async fn assert_cost(what: &str, limit: f64, call: impl AsyncFn(u32)) {
    let mut longest = Duration::ZERO;
    for number in 0..5 {
        sleep(23 * number * MILLISECOND).await;
        let started = Instant::now();
        call(number).await;
        longest = longest.max(started.elapsed());
    }

    let round_trips = longest.as_secs_f64() / ROUND_TRIP.as_secs_f64();
    println!("{what}: {round_trips:.2} round trips");
    assert!((1.0..=limit).contains(&round_trips), "{what} took {round_trips:.2} round trips");
}

async fn assert_main_costs(leader: &Node) {
    assert_cost("a find", 1.3, async |_| drop(run(leader, "db.orders.find({k: 1})").await)).await;
    assert_cost("updateMany", 1.3, async |_| {
        assert_eq!(run(leader, "db.orders.updateMany({k: 1}, {$inc: {n: 1}})").await["modified"], 9);
    })
    .await;
    assert_cost("a transaction", 2.4, async |_| {
        let begun = leader.post("/api/tx/begin", "").await.ok();
        let id = begun["txID"].as_str().unwrap();
        let update = command(leader, &format!("&tx={id}"), "db.orders.updateOne({_id: 'order0'}, {$inc: {n: 1}})");
        send(update).await.unwrap().ok();
        leader.post(&format!("/api/tx/commit?txID={id}"), "").await.ok();
    })
    .await;
}

#[test]
fn a_distant_leader_reads_and_updates_in_one_round_trip_beside_readers() {
    simulate(async |world| {
        let cluster = distant_cluster(&world, 3, ROUND_TRIP, json!({})).await;
        let leader = &cluster.nodes[0];

        let shapes = async {
            assert_main_costs(leader).await;
            for statement in [
                "db.orders.updateMany({k: 2}, {$inc: {n: 1}})",
                "db.orders.updateMany({k: 1}, {$set: {k: 1}})",
                "db.orders.updateOne({_id: {$regex: '3$'}}, {$inc: {n: 1}})",
                "db.orders.findOneAndUpdate({_id: {$regex: '^order'}}, {$inc: {n: 1}}, {sort: {n: 1}})",
                "db.orders.updateMany({k: 3}, {$inc: {n: 1}}, {upsert: true})",
                "UPDATE orders SET n = n + 1 WHERE k = 1",
            ] {
                assert_cost(statement, 1.3, async |_| drop(run(leader, statement).await)).await;
            }
            assert_cost("a retryable update without matches", 1.3, async |number| {
                let update = command(leader, "", "db.orders.updateMany({k: 2}, {$inc: {n: 1}})");
                send(update.header("idempotency-key", format!("key{number}"))).await.unwrap().ok();
            })
            .await;
            assert_cost("deleteMany", 1.3, async |number| {
                let deleted =
                    run(leader, &format!("db.orders.deleteMany({{_id: {{$lte: 'order{number}'}}, k: 1}})")).await;
                assert_eq!(deleted["count"], 1);
            })
            .await;
        };
        beside_readers(leader, 3, shapes).await;
    });
}

#[test]
fn many_readers_and_a_member_that_is_down_add_no_round_trip() {
    simulate(async |world| {
        let cluster = distant_cluster(&world, 3, ROUND_TRIP, json!({})).await;
        cluster.nodes[2].kill().await;
        beside_readers(&cluster.nodes[0], 30, assert_main_costs(&cluster.nodes[0])).await;
    });
}

#[test]
fn a_distant_follower_reads_in_two_round_trips_beside_readers() {
    simulate(async |world| {
        let cluster = distant_cluster(&world, 3, ROUND_TRIP, json!({})).await;
        let follower = &cluster.nodes[1];

        let reads = async {
            // Each call in flight needs a connection of its own.
            sleep(SECOND).await;
            join_all((0..10).map(async |number: u32| {
                sleep(30 * number * MILLISECOND).await;
                follower.catch_up().await;
            }))
            .await;
            assert_cost("a find", 2.4, async |_| drop(run(follower, "db.orders.find({k: 1})").await)).await;
        };
        beside_readers(follower, 5, reads).await;
    });
}

/// Sends `update` to a leader that has missed the insert of a document with `k: 2`, and reconnects that leader later.
async fn update_on_deposed_leader(world: &World, update: impl Fn(&Node) -> HttpRequest) -> Answer {
    let cluster = distant_cluster(world, 3, ROUND_TRIP, json!({})).await;
    let former = cluster.nodes[0].machine.name();
    let cut: Vec<_> = cluster.nodes[1..]
        .iter()
        .map(|node| world.network().inject(former, node.machine.name(), LinkFault::Partition))
        .collect();

    let successor = &cluster.nodes[cluster.leader_other_than(0).await];
    run(successor, "db.orders.insertOne({_id: 'late', k: 2, n: 0})").await;

    let heal = async {
        sleep(SECOND).await;
        cut.into_iter().for_each(|fault| world.network().heal(fault));
    };
    tokio::join!(send(update(&cluster.nodes[0])), heal).0.unwrap()
}

#[test]
fn a_deposed_leader_does_not_report_that_an_update_has_no_match() {
    simulate(async |world| {
        let update = |node: &Node| command(node, "", "db.orders.updateMany({k: 2}, {$inc: {n: 1}})");
        assert_eq!(update_on_deposed_leader(&world, update).await.ok()["modified"], 1);
    });
}

#[test]
fn a_deposed_leader_does_not_forward_the_result_of_its_stale_read() {
    simulate(async |world| {
        let update = |node: &Node| {
            command(node, "", "db.orders.updateMany({k: 2}, {$inc: {n: 1}})").header("idempotency-key", "the key")
        };
        assert_eq!(update_on_deposed_leader(&world, update).await.ok()["modified"], 1);
    });
}

#[test]
fn a_deposed_leader_does_not_report_the_error_of_a_stale_read() {
    simulate(async |world| {
        // The update fails for the old documents, but the new one comes first.
        let text = "db.orders.findOneAndUpdate({_id: {$regex: 'e'}}, [{$set: {n: {$divide: [1, {$subtract: ['$k', 1]}]}}}], {sort: {k: -1}})";
        assert_eq!(update_on_deposed_leader(&world, |node| command(node, "", text)).await.ok()["_id"], "late");
    });
}

#[test]
fn a_read_does_not_use_a_confirmation_that_was_sent_before_it_arrived() {
    simulate(async |world| {
        // The election must end before the first confirmation times out.
        let round_trip = 10 * MILLISECOND;
        let cluster = distant_cluster(&world, 3, round_trip, json!({ "HeartbeatMs": 50 })).await;
        let former = &cluster.nodes[0];
        let hold =
            |from: &Node, to: &Node| world.network().inject(from.machine.name(), to.machine.name(), LinkFault::Held);
        let responses = [1, 2].map(|position| hold(&cluster.nodes[position], former));

        let late_read = async {
            sleep(2 * round_trip).await;
            cluster.impair(&[0], &[1, 2], LinkFault::Held);
            let successor = timeout(LIMIT, world.trace().next("election")).await.unwrap().unwrap();
            cluster.nodes[successor].write("late").await;

            // The other follower has accepted the first confirmation, and sends nothing about the new term.
            let release = async {
                sleep(2 * round_trip).await;
                world.network().heal(responses[2 - successor]);
            };
            tokio::join!(former.get("/api/doc?db=shop&col=orders&id=late&timeout=1"), release).0
        };
        let (_, response) = tokio::join!(former.get("/api/dbs?timeout=1"), late_read);
        response.error("no_leader");
    });
}

#[test]
fn a_replica_and_a_minority_of_the_voters_confirm_no_read() {
    simulate(async |world| {
        let cluster = distant_cluster(&world, 5, ROUND_TRIP, json!({})).await;
        let leader = &cluster.nodes[0];
        leader.change_membership("demote", &cluster.nodes[4]).await;
        leader.catch_up().await;

        cluster.impair(&[0, 1, 4], &[2, 3], LinkFault::Partition);
        leader.get("/api/dbs?timeout=1").await.error("no_leader");
    });
}

#[test]
fn updates_apply_once_and_are_read_while_distant_leaders_hand_over() {
    simulate(async |world| {
        let cluster = distant_cluster(&world, 3, ROUND_TRIP, json!({})).await;
        let is_done = Cell::new(false);

        let transfers = async {
            for id in ["node2", "node1", "node3", "node1"] {
                sleep(SECOND + 37 * MILLISECOND).await;
                let transfer =
                    async || cluster.nodes[0].try_post("/api/cluster/transfer", json!({ "node": id })).await?.success();
                eventually(LIMIT, "leadership moves", transfer).await;
            }
            is_done.set(true);
        };
        let updates = async {
            let mut count = 0;
            while !is_done.get() {
                count += 1;
                let update = command(&cluster.nodes[0], "", "db.orders.updateMany({k: 1}, {$inc: {n: 1}})");
                let updated = send(update.header("idempotency-key", format!("key{count}"))).await.unwrap().ok();
                assert_eq!(updated["modified"], 9);

                let read = cluster.nodes[count % 3].get("/api/doc?db=shop&col=orders&id=order8").await.ok();
                assert_eq!(read["n"], count);
            }
        };
        tokio::join!(transfers, updates);
    });
}

#[cfg(feature = "planted-bugs")]
mod planted {
    use std::process::Command;

    use jettra_server::planted::Bug;

    fn passes(scenario: &str, bug: &str) -> bool {
        let mut run = Command::new(std::env::current_exe().unwrap());
        run.arg(scenario).env("JETTRA_PLANTED_BUG", bug).output().unwrap().status.success()
    }

    #[test]
    #[ignore = "starts a process for each bug"]
    fn soak_a_scenario_finds_each_bug_of_the_read_barrier() {
        for (bug, scenario) in [
            (Bug::UseAnEarlierConfirmation, "a_read_does_not_use_a_confirmation_that_was_sent_before_it_arrived"),
            (Bug::SkipBarrierWithoutMatch, "a_deposed_leader_does_not_report_that_an_update_has_no_match"),
            (Bug::ProposeInAnyTerm, "a_deposed_leader_does_not_forward_the_result_of_its_stale_read"),
        ] {
            assert!(passes(scenario, ""), "{scenario} also fails without a bug");
            assert!(!passes(scenario, bug.name()), "{scenario} passes with {}", bug.name());
        }
    }
}
