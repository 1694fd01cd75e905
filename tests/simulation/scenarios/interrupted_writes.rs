//! Updates of several files, with a disk error and a power loss at each of their writes in turn.

use std::time::Duration;

use serde_json::json;

use super::harness::{Cluster, LIMIT, Node, SECOND, simulate};
use crate::world::{ADMIN_PASSWORD, World};

/// Starts `node`, whose disk fails after `writes` writes. The power is cut then, or once `path` can be read. Returns
/// whether the disk has failed.
async fn interrupt_start(world: &World, node: &Node, writes: u64, path: &str) -> bool {
    let disk = node.machine.disk();
    node.launch().await;
    disk.fail_after(writes);

    let is_over = async || {
        let response = node.request("GET", path).timeout(SECOND / 5).send().await;
        (disk.has_failed() || response.is_ok_and(|response| response.status == 200)).then_some(())
    };
    world.until("the disk fails or the node serves", LIMIT, is_over).await;

    node.machine.power_off().await;
    disk.has_failed()
}

#[test]
fn an_interrupted_first_start_is_completed_by_the_next() {
    // Each power loss keeps other directory entries.
    const ATTEMPTS_PER_WRITE: u64 = 12;

    simulate(async |world| {
        let node = Node::new(&world, "node1", &json!({ "distributed": false }));
        // Hashing a password would take most of the time, and the probe needs no valid token.
        node.machine.unset("AdminPassword");
        world.set_token("none");

        let mut attempts = 0;
        while interrupt_start(&world, &node, attempts / ATTEMPTS_PER_WRITE, "/readyz").await {
            assert!(!interrupt_start(&world, &node, u64::MAX, "/readyz").await);
            node.wipe();
            attempts += 1;
        }
        assert!(attempts / ATTEMPTS_PER_WRITE >= 20, "only {attempts} starts were interrupted");
    });
}

#[test]
fn an_interrupted_snapshot_installation_loses_nothing() {
    const DOCUMENTS: u64 = 8;

    simulate(async |world| {
        let cluster = Cluster::start_with(&world, 3, json!({ "LogRetainEntries": 2 })).await;
        let leader = &cluster.nodes[cluster.leader().await];
        let follower = &cluster.nodes[cluster.followers().await[0]];

        let login = leader.post("/api/login", json!({ "username": "admin", "password": ADMIN_PASSWORD })).await;
        world.set_token(login.ok()["token"].as_str().unwrap());

        let mut last_recovery = Duration::ZERO;
        for writes in 0.. {
            follower.kill().await;
            let installed = world.trace().total("snapshot-installed");
            let ids: Vec<String> = (0..DOCUMENTS).map(|number| format!("{writes}-{number}")).collect();
            for id in &ids {
                leader.write(id).await;
            }
            // The leader retains its log for a few seconds after a snapshot, or for as long as the transfer took.
            tokio::time::sleep(8 * SECOND + last_recovery).await;

            let began = world.now();
            let path = format!("/api/doc?db=shop&col=orders&id={}", ids[0]);
            let was_interrupted = interrupt_start(&world, follower, writes, &path).await;
            follower.start().await;
            for id in &ids {
                follower.read(id).await;
            }

            last_recovery = world.now() - began;
            assert!(world.trace().total("snapshot-installed") > installed, "no snapshot was needed");
            if !was_interrupted {
                assert!(writes >= 15, "only {writes} installations were interrupted");
                break;
            }
        }
    });
}
