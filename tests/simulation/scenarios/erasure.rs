//! The status of the cleanup after an erasure, when a snapshot brings the data back.

use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use super::harness::{Cluster, LIMIT, Node, SECOND, eventually, simulate};

async fn status(node: &Node) -> Value {
    node.get("/api/history/cleanup").await.ok()
}

/// Waits until exactly these members are done.
async fn wait_until_done(node: &Node, expected: [bool; 3]) -> Value {
    eventually(2 * LIMIT, &format!("the members are done: {expected:?}"), async || {
        let status = status(node).await;
        let done: Vec<_> = status["members"].as_array().unwrap().iter().map(|member| member["done"] == true).collect();
        if done == expected { Ok(status) } else { Err(status.to_string()) }
    })
    .await
}

#[test]
fn a_cleanup_stays_pending_if_a_member_that_was_done_crashes_with_an_unclean_snapshot() {
    simulate(async |world| {
        let cluster = Cluster::start_with(&world, 3, json!({ "LogRetainEntries": 2 })).await;
        assert_eq!(cluster.leader().await, 0);
        let [leader, receiver, _] = &cluster.nodes[..] else { panic!("three nodes") };

        // A transaction keeps the document in the leader's store.
        leader.write("ann").await;
        let transaction = leader.post("/api/tx/begin", "").await.ok()["txID"].as_str().unwrap().to_owned();
        leader.get(&format!("/api/doc?db=shop&col=orders&id=ann&tx={transaction}")).await.ok();
        leader.post("/api/history/erase?db=shop&col=orders", json!({ "ids": ["ann"] })).await.ok();
        let pending = wait_until_done(leader, [false, true, true]).await;
        assert_eq!(pending["members"][0]["waitingFor"], "readers");

        // The leader retains its log for a node that has responded in the last seconds.
        receiver.kill().await;
        sleep(6 * SECOND).await;
        for _ in 0..6 {
            leader.write("order").await;
        }
        sleep(3 * SECOND).await;
        receiver.launch().await;
        timeout(LIMIT, world.trace().next("snapshot-installed")).await.unwrap();
        receiver.kill().await;
        assert_eq!(status(leader).await["members"][1]["done"], true, "it has not withdrawn its report");

        leader.post(&format!("/api/tx/rollback?txID={transaction}"), "").await.ok();
        let pending = wait_until_done(leader, [true, false, true]).await;
        assert_eq!(pending["complete"], false);

        receiver.start().await;
        let complete = wait_until_done(leader, [true; 3]).await;
        assert_eq!(complete["complete"], true);
        assert!(complete["members"][1]["doneTime"].as_u64() > pending["members"][0]["doneTime"].as_u64());
    });
}
