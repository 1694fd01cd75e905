//! A member that has changed its URL is found, whatever it and the others have missed.

use serde_json::json;
use tokio::time::sleep;

use super::harness::{Cluster, LIMIT, Node, SECOND, eventually, simulate};
use crate::network::LinkFault;

/// Waits until `observer` has the current URL of `node` in its member document.
async fn is_registered(observer: &Node, node: &Node) {
    let path = format!("/api/doc?db=_system&col=_clusternodes&id={}", node.id);
    eventually(LIMIT, "the URL is registered", async || {
        let member = observer.try_get(&path).await?.success()?;
        if member["url"] == node.url() { Ok(()) } else { Err(member.to_string()) }
    })
    .await;
}

#[test]
fn a_joiner_that_moves_before_it_has_any_data_is_found() {
    simulate(async |world| {
        let mut cluster = Cluster::start(&world, 1).await;
        let peers = cluster.urls();
        cluster.add("node2", json!({ "Peers": peers }));
        cluster.impair(&[0], &[1], LinkFault::Latency(SECOND / 20));

        let joiner = &cluster.nodes[1];
        joiner.start().await;
        eventually(LIMIT, "the joiner is a learner", async || {
            let member = cluster.nodes[0].try_get("/api/doc?db=_system&col=_clusternodes&id=node2").await?.success()?;
            if member["voter"] == false { Ok(()) } else { Err(member.to_string()) }
        })
        .await;

        joiner.move_port();
        joiner.restart().await;
        is_registered(&cluster.nodes[0], joiner).await;
        cluster.settled().await;
    });
}

#[test]
fn a_member_that_returns_to_its_former_url_during_a_partition_is_found() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 3).await;
        let mover = &cluster.nodes[2];
        let port = mover.machine.config().port;

        // The member never learns that its second URL was registered.
        mover.machine.stop().await;
        mover.move_port();
        mover.start().await;
        sleep(2 * SECOND).await;
        let before_the_registration = mover.machine.disk().image();

        // A directory that lacks an acknowledged entry would have to wait for an operator.
        mover.machine.disk().set_hung(true);
        is_registered(&cluster.nodes[0], mover).await;
        mover.kill().await;
        mover.machine.disk().set_hung(false);
        mover.machine.disk().restore(&before_the_registration);

        cluster.impair(&[2], &[0, 1], LinkFault::RejectOpened);
        mover.machine.set_port(port);
        mover.start().await;
        sleep(3 * SECOND).await;
        world.network().heal_all();

        is_registered(&cluster.nodes[0], mover).await;
        cluster.settled().await;
    });
}
