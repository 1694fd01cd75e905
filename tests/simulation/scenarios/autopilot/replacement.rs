//! Spares take the place of dead voters.

use std::time::Duration;

use serde_json::json;
use tokio::time::sleep;

use super::steps::{AUTOPILOT, PLACEMENT, decisions, enable, marked, wait_for, with_spares};
use crate::network::LinkFault;
use crate::scenarios::harness::{SECOND, Writers, simulate};

#[test]
fn a_dead_voter_is_replaced_from_its_zone_and_later_removed() {
    simulate(async |world| {
        let cluster = with_spares(&world, 3, 2).await;
        let node = &cluster.nodes[1];
        for (member, zone) in cluster.nodes.iter().zip(["a", "b", "c", "b", "a"]) {
            node.post(PLACEMENT, json!({ "node": member.id, "zone": zone })).await.ok();
        }
        enable(node, 2, 4).await;
        let writers = Writers::start(&cluster);

        cluster.nodes[0].machine.power_off().await;
        let status = wait_for(node, "replaced", &[1]).await;
        let replaced_at = world.now();
        assert_eq!(marked(&status, "voter"), [2, 3, 5]);
        assert_eq!(marked(&status, "spare"), [4]);

        let status = wait_for(node, "replaced", &[]).await;
        assert!(world.now() - replaced_at > 3 * SECOND);
        assert_eq!(status["members"].as_array().unwrap().len(), 4);
        assert_eq!(decisions(node).await, ["replace node1", "remove node1"]);
        writers.verify(&cluster).await;
    });
}

#[test]
fn a_replaced_voter_that_returns_stays_as_a_spare() {
    simulate(async |world| {
        let cluster = with_spares(&world, 3, 1).await;
        let leader = &cluster.nodes[0];
        enable(leader, 1, 4).await;
        cluster.nodes[2].kill().await;
        wait_for(leader, "replaced", &[3]).await;

        cluster.nodes[2].start().await;
        sleep(6 * SECOND).await;
        let status = wait_for(leader, "spare", &[3]).await;
        assert_eq!(marked(&status, "voter"), [1, 2, 4]);

        cluster.nodes[3].kill().await;
        wait_for(leader, "voter", &[1, 2, 3]).await;
        assert_eq!(decisions(leader).await, ["replace node3", "keep node3", "replace node4"]);
    });
}

#[test]
fn a_replaced_voter_that_returns_emptied_keeps_its_placement() {
    simulate(async |world| {
        let cluster = with_spares(&world, 3, 1).await;
        let [leader, _, emptied, _] = &cluster.nodes[..] else { unreachable!() };
        leader.post(PLACEMENT, json!({ "node": "node3", "zone": "c" })).await.ok();
        enable(leader, 1, 60).await;
        emptied.kill().await;
        wait_for(leader, "replaced", &[3]).await;

        emptied.wipe();
        emptied.configure("Peers", cluster.urls());
        emptied.start().await;
        assert_eq!(wait_for(leader, "spare", &[3]).await["members"][2]["zone"], "c");
    });
}

#[test]
fn a_stopped_voter_is_left_alone_by_every_leader_until_it_has_run_again() {
    simulate(async |world| {
        let cluster = with_spares(&world, 3, 1).await;
        let node = &cluster.nodes[0];
        enable(node, 1, 60).await;
        node.change_membership("stop", &cluster.nodes[2]).await;
        node.change_membership("transfer", &cluster.nodes[1]).await;
        cluster.nodes[2].ends_well().await;

        sleep(7 * SECOND).await;
        let status = wait_for(node, "stopped", &[3]).await;
        assert_eq!(status["steps"][0]["reason"], "node3 is left alone, because an operator has stopped it");
        assert!(decisions(node).await.is_empty());

        cluster.nodes[2].start().await;
        wait_for(node, "stopped", &[]).await;
        cluster.nodes[2].kill().await;
        wait_for(node, "voter", &[1, 2, 4]).await;
    });
}

#[test]
fn a_swap_needs_a_policy_and_a_marked_spare_and_a_dry_run_shows_it() {
    simulate(async |world| {
        let cluster = with_spares(&world, 3, 1).await;
        let node = &cluster.nodes[1];
        node.post(AUTOPILOT, json!({ "replaceAfterMs": 1_000, "stableMs": 1_000 })).await.ok();
        cluster.nodes[2].kill().await;
        sleep(6 * SECOND).await;

        let preview = node.post(&format!("{AUTOPILOT}?dry_run=true"), json!({ "voters": 3 })).await.ok();
        assert_eq!(preview["steps"][0]["action"], "replace", "{preview}");
        assert_eq!(node.get(AUTOPILOT).await.ok()["policy"]["voters"], 0);

        node.post(PLACEMENT, json!({ "node": "node4", "spare": false })).await.ok();
        enable(node, 1, 60).await;
        let mark = json!({ "node": "node4", "spare": true });
        let preview = node.post(&format!("{PLACEMENT}?dry_run=true"), &mark).await.ok();
        assert_eq!(preview["steps"][0]["action"], "replace", "{preview}");
        sleep(3 * SECOND).await;
        assert!(decisions(node).await.is_empty());

        node.post(PLACEMENT, &mark).await.ok();
        wait_for(node, "voter", &[1, 2, 4]).await;
    });
}

#[test]
fn a_spare_whose_disk_hangs_gets_no_vote() {
    simulate(async |world| {
        let cluster = with_spares(&world, 3, 1).await;
        let leader = &cluster.nodes[0];
        enable(leader, 1, 60).await;
        cluster.nodes[3].machine.disk().set_hung(true);
        cluster.nodes[2].kill().await;
        sleep(10 * SECOND).await;
        assert_eq!(marked(&leader.get(AUTOPILOT).await.ok(), "voter"), [1, 2, 3]);

        cluster.nodes[3].machine.disk().set_hung(false);
        wait_for(leader, "voter", &[1, 2, 4]).await;
    });
}

#[test]
fn timers_restart_with_each_leader() {
    simulate(async |world| {
        let cluster = with_spares(&world, 3, 1).await;
        let node = &cluster.nodes[0];
        enable(node, 6, 60).await;
        cluster.nodes[2].kill().await;
        sleep(7 * SECOND).await;

        node.change_membership("transfer", &cluster.nodes[1]).await;
        let before_election = world.now();
        node.change_membership("transfer", node).await;
        wait_for(node, "replaced", &[3]).await;
        assert!(world.now() - before_election >= 6 * SECOND);
    });
}

/// The delays end the leader while the joint entry is in flight, after it has arrived, and after the final one has.
#[test]
fn a_swap_survives_the_loss_of_its_leader() {
    for delay_ms in [0, 150, 350] {
        simulate(async move |world| {
            let cluster = with_spares(&world, 5, 1).await;
            let leader = &cluster.nodes[0];
            leader.post(AUTOPILOT, json!({ "voters": 5, "replaceAfterMs": 1_000, "stableMs": 1_000 })).await.ok();
            cluster.impair(&[0], &[1, 2, 3, 5], LinkFault::Latency(Duration::from_millis(100)));
            cluster.nodes[4].kill().await;

            wait_for(leader, "voter", &[1, 2, 3, 4, 5, 6]).await;
            sleep(Duration::from_millis(delay_ms)).await;
            leader.restart().await;

            let node = &cluster.nodes[1];
            wait_for(node, "replaced", &[5]).await;
            sleep(3 * SECOND).await;
            assert_eq!(marked(&node.get(AUTOPILOT).await.ok(), "voter"), [1, 2, 3, 4, 6]);
            node.write("after").await;
        });
    }
}

#[test]
fn a_dead_surplus_voter_is_demoted_and_a_missing_one_is_added() {
    simulate(async |world| {
        let cluster = with_spares(&world, 4, 1).await;
        let leader = &cluster.nodes[0];
        enable(leader, 1, 60).await;
        cluster.nodes[3].kill().await;
        wait_for(leader, "voter", &[1, 2, 3]).await;

        leader.change_membership("demote", &cluster.nodes[2]).await;
        wait_for(leader, "voter", &[1, 2, 5]).await;
        assert_eq!(decisions(leader).await, ["demote node4", "promote node5"]);
    });
}
