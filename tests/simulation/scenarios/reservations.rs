//! Reservations of memory for large writes, with competing proposers and failing members.

use std::time::Duration;

use futures_util::future::{join, join_all};
use jettra_server::environment::SharedTunables;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::harness::{Answer, Cluster, Node, SECOND};
use crate::runner;
use crate::world::{Settings, World};

const DOCUMENTS: usize = 20;
/// The default of `InactiveAfterMs`.
const DETECTION: Duration = Duration::from_secs(3);
/// Less than any timeout of a call between members.
const NO_WAIT: Duration = Duration::from_millis(450);

/// Runs `script` in a world where [`large_write`] needs a reservation.
fn simulate(script: impl AsyncFnOnce(World) + Send + 'static) {
    let limits = SharedTunables { entry_memory: 8 << 10, ..SharedTunables::default() };
    runner::scenario(Settings { limits, ..Settings::new(0) }, script);
}

/// Its deadline, and so that of its reservation, is far beyond the detection of a failure.
async fn large_write(node: &Node) -> Result<Answer, String> {
    let documents = vec![json!({ "text": "t".repeat(1_000) }); DOCUMENTS];
    node.try_post("/api/docs?db=shop&col=articles&timeout=30s", Value::from(documents)).await
}

async fn time_of_large_write(node: &Node) -> Duration {
    let started = Instant::now();
    large_write(node).await.unwrap().ok();
    started.elapsed()
}

async fn assert_writes(node: &Node, writes: usize) {
    assert_eq!(node.get("/api/count?db=shop&col=articles").await.ok()["count"], writes * DOCUMENTS, "{}", node.id);
}

/// Kills `proposer` while it holds the other members, and still waits for the response of `slow`.
async fn kill_during_reservation(proposer: &Node, slow: &Node) {
    slow.pause();
    let kill = async {
        sleep(SECOND / 2).await;
        proposer.kill().await;
    };
    let (response, ()) = join(large_write(proposer), kill).await;
    assert!(response.is_err(), "the write does not ask every member");
    slow.resume();
}

#[test]
fn a_silent_member_counts_with_its_report_before_it_is_known_to_be_down() {
    simulate(async |world| {
        let cluster = Cluster::start_with(&world, 3, json!({ "InactiveAfterMs": 60_000 })).await;
        let [leader, follower, silent] = &cluster.nodes[..] else { unreachable!() };

        silent.pause();
        for node in [leader, follower] {
            let elapsed = time_of_large_write(node).await;
            assert!((SECOND..2 * SECOND).contains(&elapsed), "{elapsed:?} on {}", node.id);
        }

        // It now executes both requests for memory, and their releases.
        silent.resume();
        sleep(SECOND).await;
        let elapsed = time_of_large_write(leader).await;
        assert!(elapsed < NO_WAIT, "{elapsed:?}");
        assert_writes(silent, 3).await;
    });
}

#[test]
fn a_dead_proposer_delays_others_only_until_it_is_detected() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 3).await;
        let [leader, follower, proposer] = &cluster.nodes[..] else { unreachable!() };

        kill_during_reservation(proposer, follower).await;
        let elapsed = time_of_large_write(follower).await;
        assert!((SECOND..2 * DETECTION).contains(&elapsed), "{elapsed:?}");

        let elapsed = time_of_large_write(leader).await;
        assert!(elapsed < NO_WAIT, "{elapsed:?}");
        assert_writes(leader, 2).await;
    });
}

#[test]
fn a_proposer_that_restarts_before_it_is_detected_holds_nothing() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 3).await;
        let [leader, follower, proposer] = &cluster.nodes[..] else { unreachable!() };

        kill_during_reservation(proposer, follower).await;
        proposer.start().await;
        sleep(SECOND).await;
        for node in [leader, follower, proposer] {
            let elapsed = time_of_large_write(node).await;
            assert!(elapsed < NO_WAIT, "{elapsed:?} on {}", node.id);
        }
        assert_writes(proposer, 3).await;
    });
}

#[test]
fn competing_proposers_take_turns() {
    const CLIENTS_PER_NODE: usize = 4;

    simulate(async |world| {
        let cluster = Cluster::start(&world, 3).await;
        let compete = async |nodes: &[Node]| {
            let clients = nodes.iter().cycle().take(CLIENTS_PER_NODE * nodes.len());
            let slowest = join_all(clients.map(time_of_large_write)).await.into_iter().max().unwrap();

            // Proposers that waited for each other would do so for half of their deadline.
            assert!(slowest < DETECTION, "{slowest:?} with {} members", nodes.len());
        };
        compete(&cluster.nodes).await;

        // Proposers queue for this member first.
        cluster.nodes[0].pause();
        sleep(3 * DETECTION).await;
        compete(&cluster.nodes[1..]).await;
        assert_writes(&cluster.nodes[1], 5 * CLIENTS_PER_NODE).await;
    });
}
