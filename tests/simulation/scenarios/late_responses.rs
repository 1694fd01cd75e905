//! A node that stops serving while the response to its forwarded write is on its way.

use std::time::Duration;

use serde_json::json;
use tokio::time::sleep;

use super::harness::{Cluster, LIMIT, simulate};
use crate::network::LinkFault;

/// Long enough for a commit.
const COMMIT_TIME: Duration = Duration::from_millis(100);

#[test]
fn a_stopping_node_does_not_reject_a_write_that_was_applied() {
    simulate(async |world| {
        let cluster = Cluster::start_with(&world, 3, json!({ "DrainMs": 0 })).await;
        let [leader, follower, _] = &cluster.nodes[..] else { unreachable!() };
        leader.write("first").await;

        let run = async |command: &str| {
            follower.start().await;
            cluster.settled().await;
            follower.write("second").await;
            follower.read("second").await;

            let held = world.network().inject(leader.machine.name(), follower.machine.name(), LinkFault::Held);
            let stop = async {
                sleep(COMMIT_TIME).await;
                follower.machine.stop().await;
            };
            let release = async {
                let has_stopped = async || {
                    let read = follower.try_get("/api/doc?db=shop&col=orders&id=second&consistency=local").await;
                    (!read.is_ok_and(|response| response.status == 200)).then_some(())
                };
                world.until("the follower stops serving", LIMIT, has_stopped).await;
                world.network().heal(held);
            };
            tokio::join!(follower.post("/api/command?db=shop", json!({ "command": command })), stop, release).0
        };

        let update = run("db.orders.findOneAndUpdate({_id: 'first'}, {$set: {paid: true}}, {returnDocument: 'after'})");
        assert_eq!(update.await.ok()["paid"], true);
        run("db.orders.renameCollection('former')").await.ok();
    });
}
