//! A node whose data differs from the majority's, although its log has the same ids.

use std::time::Duration;

use serde_json::json;
use tokio::time::sleep;

use super::harness::{Cluster, LIMIT, Node, SECOND, eventually, send, simulate};
use crate::world::{DATA_DIR, World};

const DAMAGED: &str = "/api/doc?db=shop&col=prices&id=1";

/// Three voters, of which the last has applied another value than the others, and does not repair itself in this run.
async fn with_damaged_voter(world: &World) -> Cluster {
    with_voter_that_fetches_after(world, 3_600 * SECOND).await
}

async fn with_voter_that_fetches_after(world: &World, wait: Duration) -> Cluster {
    let cluster = Cluster::start(world, 3).await;
    let [leader, _, damaged] = &cluster.nodes[..] else { unreachable!() };
    leader.write("sound").await;

    damaged.machine.disk().set_slow_commands("right", 60 * SECOND);
    send(leader.request("PUT", DAMAGED).json(&json!({ "value": "right" }))).await.unwrap().ok();
    sleep(SECOND / 2).await;
    damaged.kill().await;
    damaged.machine.disk().set_slow_commands("right", Duration::ZERO);
    damaged.machine.fetch_after(wait);
    damaged.machine.disk().alter_commands("right", "wrong");
    damaged.start().await;

    has_status(damaged, DAMAGED, 503).await;
    assert_eq!(damaged.get(&format!("{DAMAGED}&consistency=local")).await.ok()["value"], "wrong");
    cluster
}

async fn has_status(node: &Node, path: &str, status: u16) {
    eventually(LIMIT, &format!("{path} on {} returns {status}", node.id), async || {
        let response = node.try_get(path).await?;
        let is_expected = response.status == status && (status != 503 || response.body.contains("differs"));
        if is_expected { Ok(()) } else { Err(response.body) }
    })
    .await;
}

#[test]
fn only_the_differing_collection_is_rejected_until_it_agrees_again() {
    simulate(async |world| {
        let cluster = with_damaged_voter(&world).await;
        let [leader, _, damaged] = &cluster.nodes[..] else { unreachable!() };
        assert!(leader.advice("differs").await.contains("--refetch"));

        damaged.restart().await;
        for route in ["query", "count", "export"] {
            has_status(damaged, &format!("/api/{route}?db=shop&col=prices"), 503).await;
            has_status(damaged, &format!("/api/{route}?db=shop&col=orders"), 200).await;
        }
        assert_eq!(damaged.post("/api/backup", "").await.status, 503);

        send(leader.request("PUT", "/api/cluster/settings").json(&json!({ "digestCheckMs": 1_000 })))
            .await
            .unwrap()
            .ok();
        send(leader.request("DELETE", "/api/cols?database=shop&collection=prices")).await.unwrap().ok();
        has_status(damaged, DAMAGED, 404).await;
    });
}

#[test]
fn a_quarantined_node_votes_and_passes_leadership_on() {
    simulate(async |world| {
        let cluster = with_damaged_voter(&world).await;
        let [first, second, damaged] = &cluster.nodes[..] else { unreachable!() };
        let refusal = first.post("/api/cluster/transfer", json!({ "node": damaged.id })).await;
        assert!(refusal.status == 409 && refusal.body.contains("differs"), "{}", refusal.body);

        // Only the damaged node has the last write, so it must win the election.
        second.kill().await;
        first.write("last").await;
        first.kill().await;
        second.start().await;

        second.read("last").await;
        eventually(LIMIT, "the sound voter leads", async || match cluster.leader().await {
            1 => Ok(()),
            other => Err(format!("node{} leads", other + 1)),
        })
        .await;
        assert_eq!(second.get(DAMAGED).await.ok()["value"], "right");
        has_status(damaged, DAMAGED, 503).await;
    });
}

#[test]
fn a_quarantined_leader_passes_over_a_voter_that_needs_a_snapshot() {
    simulate(async |world| {
        let cluster = with_damaged_voter(&world).await;
        let [current, outdated, damaged] = &cluster.nodes[..] else { unreachable!() };
        damaged.configure("LogRetainEntries", 2);
        damaged.restart().await;
        current.post("/api/cluster/placement", json!({ "node": outdated.id, "priority": 2 })).await.ok();

        // The member returns before it counts as inactive.
        sleep(SECOND / 10).await;
        outdated.kill().await;
        for n in 0..20 {
            current.write(&n.to_string()).await;
        }
        sleep(2 * SECOND).await;

        // Only the damaged node can win this election.
        current.kill().await;
        outdated.launch().await;
        assert_eq!(world.trace().next("election").await, Some(damaged.machine.id()));
        sleep(2 * SECOND).await;
        current.start().await;

        has_status(outdated, DAMAGED, 200).await;
        assert_eq!(outdated.get(DAMAGED).await.ok()["value"], "right");
    });
}

#[test]
fn a_repair_waits_for_a_sound_member() {
    simulate(async |world| {
        let cluster = with_damaged_voter(&world).await;
        let [sound, repaired, damaged] = &cluster.nodes[..] else { unreachable!() };

        // A node with a complete log would rebuild its state from that.
        repaired.configure("LogRetainEntries", 2);
        repaired.restart().await;
        for n in 0..20 {
            sound.write(&n.to_string()).await;
            sleep(SECOND).await;
        }

        sound.kill().await;
        repaired.kill().await;
        repaired.machine.disk().remove(&format!("{DATA_DIR}/state"));
        repaired.start().await;
        sleep(20 * SECOND).await;
        let response = repaired.get(&format!("{DAMAGED}&consistency=local")).await;
        assert!(response.status == 503 && response.body.contains("replacing"), "{}", response.body);

        sound.start().await;
        has_status(repaired, DAMAGED, 200).await;
        assert_eq!(repaired.get(DAMAGED).await.ok()["value"], "right");
        has_status(damaged, DAMAGED, 503).await;
    });
}

#[test]
fn a_quarantined_leader_keeps_its_alarm_and_does_not_accuse_the_sound_member() {
    simulate(async |world| {
        let cluster = with_damaged_voter(&world).await;
        let [sound, second, damaged] = &cluster.nodes[..] else { unreachable!() };
        send(sound.request("PUT", "/api/cluster/settings").json(&json!({ "digestCheckMs": 1_000 })))
            .await
            .unwrap()
            .ok();
        sound.post("/api/cluster/transfer", json!({ "node": second.id })).await.ok();
        second.change_membership("pause", sound).await;
        sleep(SECOND).await;
        second.kill().await;

        sleep(30 * SECOND).await;
        assert_eq!(damaged.get("/api/cluster").await.ok()["leaderId"], damaged.id);
        for node in [sound, damaged] {
            let diagnosis = node.get("/api/cluster/doctor").await.body;
            assert!(diagnosis.contains("the data of node3"), "{diagnosis}");
            assert!(!diagnosis.contains("the data of node1") && !diagnosis.contains("evenly split"), "{diagnosis}");
        }
    });
}

#[test]
fn a_quarantined_member_fetches_the_state_once_the_others_are_a_majority() {
    simulate(async |world| {
        let cluster = with_voter_that_fetches_after(&world, 10 * SECOND).await;
        let [leader, second, damaged] = &cluster.nodes[..] else { unreachable!() };

        // A restart would now stop the cluster.
        second.kill().await;
        for n in 0..20 {
            leader.write(&n.to_string()).await;
            assert_eq!(damaged.get(&format!("{DAMAGED}&consistency=local")).await.ok()["value"], "wrong");
            sleep(SECOND).await;
        }

        second.start().await;
        has_status(damaged, DAMAGED, 200).await;
        assert_eq!(damaged.get(DAMAGED).await.ok()["value"], "right");
        damaged.read("19").await;
        eventually(LIMIT, "the cluster is healthy, and has recorded the repair", async || {
            let doctor = leader.try_get("/api/cluster/doctor").await?;
            let events = leader.try_get("/api/cluster/events").await?;
            let is_over = doctor.ok()["healthy"] == true && events.body.contains("fetched its state from");
            if is_over { Ok(()) } else { Err(doctor.body) }
        })
        .await;
    });
}

#[test]
fn a_member_keeps_its_own_state_if_its_fetch_fails() {
    simulate(async |world| {
        let cluster = with_voter_that_fetches_after(&world, 2 * SECOND).await;
        let [first, second, damaged] = &cluster.nodes[..] else { unreachable!() };
        damaged.machine.exited().await;
        first.kill().await;
        second.kill().await;

        let local = format!("{DAMAGED}&consistency=local");
        has_status(damaged, &local, 200).await;
        assert_eq!(damaged.get(&local).await.ok()["value"], "wrong");

        first.start().await;
        second.start().await;
        sleep(300 * SECOND).await;
        has_status(damaged, DAMAGED, 200).await;
        assert_eq!(damaged.get(DAMAGED).await.ok()["value"], "right");
    });
}
