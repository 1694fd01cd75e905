//! A stop that waits for a majority must not end the majority that it gets.

use serde_json::json;
use tokio::time::sleep;

use crate::scenarios::harness::{Cluster, SECOND, simulate};

#[test]
fn the_stop_of_an_inactive_voter_is_rejected_if_its_return_restores_the_majority() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 2).await;
        let [leader, target] = &cluster.nodes[..] else { unreachable!() };
        target.kill().await;
        sleep(2 * SECOND).await;

        let restart = async {
            sleep(2 * SECOND).await;
            target.start().await;
        };
        let (response, ()) = tokio::join!(leader.post("/api/cluster/stop", json!({ "node": "node2" })), restart);
        let error = response.error("quorum_at_risk");
        assert!(error["message"].as_str().unwrap().contains("now depends on node2"), "{error}");

        sleep(4 * SECOND).await;
        assert!(target.is_running());
        cluster.settled().await;
        leader.write("after").await;
    });
}
