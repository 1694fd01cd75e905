//! The autopilot keeps the failures that the cluster tolerates.

use serde_json::json;
use tokio::time::sleep;

use super::steps::{AUTOPILOT, PLACEMENT, decisions, enable, marked, wait_for, with_spares};
use crate::network::LinkFault;
use crate::scenarios::harness::{LIMIT, SECOND, Writers, eventually, send, simulate};

#[test]
fn a_returned_zone_regains_its_vote_by_the_setting_or_by_the_doctors_commands() {
    for has_setting in [true, false] {
        simulate(async move |world| {
            let cluster = with_spares(&world, 3, 1).await;
            let node = &cluster.nodes[1];
            for (member, zone) in cluster.nodes.iter().zip(["a", "b", "c", "a"]) {
                node.post(PLACEMENT, json!({ "node": member.id, "zone": zone })).await.ok();
            }
            enable(node, 1, 600).await;
            let writers = Writers::start(&cluster);

            cluster.nodes[2].kill().await;
            wait_for(node, "voter", &[1, 2, 4]).await;
            cluster.nodes[2].start().await;
            wait_for(node, "spare", &[3]).await;
            sleep(5 * SECOND).await;
            let doctor = node.get("/api/cluster/doctor").await.body;
            let commands = "cluster promote node3; cluster demote node4; cluster placement node4 spare=true";
            assert!(doctor.contains(commands), "{doctor}");

            if has_setting {
                let setting = json!({ "autopilotRebalance": 1 });
                send(node.request("PUT", "/api/cluster/settings").json(&setting)).await.unwrap().ok();
            } else {
                node.change_membership("promote", &cluster.nodes[2]).await;
                node.change_membership("demote", &cluster.nodes[3]).await;
                node.post(PLACEMENT, json!({ "node": "node4", "spare": true })).await.ok();
            }
            wait_for(node, "voter", &[1, 2, 3]).await;
            sleep(5 * SECOND).await;
            assert!(marked(&node.get(AUTOPILOT).await.ok(), "spare").contains(&4));

            cluster.nodes[0].kill().await;
            cluster.nodes[3].kill().await;
            writers.go_on(5).await;
            writers.verify(&cluster).await;
        });
    }
}

#[test]
fn a_voter_that_only_the_leader_cannot_call_stays_and_gets_another_leader() {
    simulate(async |world| {
        let cluster = with_spares(&world, 3, 1).await;
        let node = &cluster.nodes[1];
        enable(node, 1, 1).await;

        cluster.impair(&[0], &[2], LinkFault::RejectOpened);
        assert_ne!(cluster.leader_other_than(0).await, 3);
        sleep(10 * SECOND).await;

        cluster.nodes[2].write("served").await;
        assert_eq!(marked(&node.get(AUTOPILOT).await.ok(), "voter"), [1, 2, 3]);
        assert!(decisions(node).await.iter().all(|decision| decision.starts_with("transfer")));
    });
}

#[test]
fn a_nearly_full_follower_does_not_block_a_replacement() {
    simulate(async |world| {
        let cluster = with_spares(&world, 3, 1).await;
        let leader = &cluster.nodes[0];
        enable(leader, 1, 60).await;
        cluster.nodes[1].machine.disk().set_free_bytes(Some(1 << 20));
        eventually(LIMIT, "the disk counts as full", async || {
            let readiness = cluster.nodes[1].try_get("/readyz").await?.body;
            if readiness.contains("[!] disk") { Ok(()) } else { Err(readiness) }
        })
        .await;

        cluster.nodes[2].kill().await;
        wait_for(leader, "voter", &[1, 2, 4]).await;
    });
}
