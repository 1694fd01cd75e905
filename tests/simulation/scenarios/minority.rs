//! Requests that involve every member, while one of them is frozen.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::harness::{Cluster, Node, SECOND, simulate};

/// Less than any timeout of a call between members.
const NO_WAIT: Duration = Duration::from_millis(900);

/// Inserts documents whose index entries need a reservation of memory, and returns the time that this takes.
async fn large_write(node: &Node) -> Duration {
    let article = json!({ "tags": Vec::from_iter(0..100), "summary": "s".repeat(900) });
    let started = Instant::now();
    node.post("/api/docs?db=shop&col=articles", Value::from(vec![article; 750])).await.ok();
    started.elapsed()
}

#[test]
fn a_frozen_voter_delays_large_writes_only_until_it_is_detected() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 3).await;
        let [leader, frozen, follower] = &cluster.nodes[..] else { unreachable!() };
        let index = json!({ "command": "db.articles.createIndex({tags: 1, summary: 1})" });
        leader.post("/api/command?db=shop", index).await.ok();

        frozen.pause();
        assert!(large_write(leader).await > NO_WAIT, "the write does not ask every member");

        sleep(20 * SECOND).await;
        let elapsed = large_write(follower).await;
        assert!(elapsed < NO_WAIT, "{elapsed:?}");

        // The member now finds the first write's request for memory, which has long been abandoned.
        frozen.resume();
        cluster.settled().await;
        let elapsed = large_write(leader).await;
        assert!(elapsed < NO_WAIT, "{elapsed:?}");
    });
}

#[test]
fn no_request_waits_for_a_member_that_is_known_to_be_down() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 3).await;
        let [leader, follower, frozen] = &cluster.nodes[..] else { unreachable!() };
        leader.write("first").await;
        let transaction = frozen.post("/api/tx/begin", "").await.ok()["txID"].as_str().unwrap().to_owned();

        frozen.pause();
        sleep(5 * SECOND).await;
        for node in [leader, follower] {
            let started = Instant::now();
            assert!(node.get("/api/operations").await.ok().to_string().contains(&frozen.id));
            node.get(&format!("/api/doc?db=shop&col=orders&id=first&tx={transaction}")).await.error("unavailable");
            assert!(started.elapsed() < NO_WAIT, "{:?} on {}", started.elapsed(), node.id);
        }

        frozen.resume();
        sleep(SECOND).await;
        assert!(!follower.get("/api/operations").await.ok().to_string().contains("missingNodes\":[\""));
    });
}
