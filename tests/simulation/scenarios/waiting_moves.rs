//! What an operator sees and can do while a member is not at its registered URL.

use serde_json::json;
use tokio::time::sleep;

use super::copies::is_registered;
use super::harness::{Cluster, Node, SECOND, Writers, simulate};
use crate::network::LinkFault;

/// Checks each way in which `node` explains the wait of `mover`.
async fn explains_wait(node: &Node, mover: &Node) {
    let next = node.advice(&format!("{} has started at {}", mover.id, mover.url())).await;
    let register = format!("cluster register {}", mover.url());
    assert!(next.contains(&register), "{next}");

    let diagnosis = node.get("/api/cluster/doctor").await.body;
    let has_majority = node.get("/api/cluster").await.ok()["quorum"]["voters"] != 2;
    assert!(diagnosis.contains(if has_majority { "s more" } else { "waits for an operator" }), "{diagnosis}");
    for wrong in ["recover", "unreachable", "deregister", "systemctl", "unable to call"] {
        assert!(!diagnosis.contains(wrong), "{}: {diagnosis}", node.id);
    }

    let view = node.get("/api/cluster").await.ok();
    let faults = view["faults"].as_array().unwrap();
    assert!(faults.iter().any(|fault| fault["kind"] == "move" && fault["node"] == mover.id), "{view}");
    assert!(faults.iter().all(|fault| fault["kind"] != "move" || fault["forMs"].as_u64() > Some(0)), "{view}");

    if view["leaderId"].is_null() {
        let readiness = node.get("/readyz").await;
        assert!(readiness.status == 503 && readiness.body.contains(&register), "{}", readiness.body);
    }
}

#[test]
fn every_node_explains_a_waiting_move_and_a_registration_ends_it() {
    // With two voters, no node has a leader during the wait.
    for (size, has_clients) in [(3, false), (3, true), (2, false)] {
        simulate(async move |world| {
            let cluster = Cluster::start(&world, size).await;
            let _writers = has_clients.then(|| Writers::start(&cluster));
            sleep(2 * SECOND).await;

            let mover = &cluster.nodes[size - 1];
            let moved_at = world.now();
            mover.kill().await;
            mover.move_port();
            mover.start().await;
            sleep(5 * SECOND).await;
            for node in &cluster.nodes {
                explains_wait(node, mover).await;
            }

            cluster.nodes[0].change_membership("register", mover).await;
            mover.write("served").await;
            assert!(world.now() - moved_at < 10 * SECOND, "{:?}", world.now() - moved_at);
            cluster.settled().await;
            assert!(!mover.get("/api/cluster/doctor").await.body.contains("has started at"));
        });
    }
}

#[test]
fn the_wait_is_explained_although_the_old_machine_is_silent() {
    simulate(async |world| {
        let mut cluster = Cluster::start(&world, 3).await;
        sleep(2 * SECOND).await;
        cluster.nodes[2].kill().await;
        cluster.impair(&[0, 1], &[2], LinkFault::Partition);

        let mover = Node::new(&world, "node3", &json!({}));
        mover.machine.disk().restore(&cluster.nodes[2].machine.disk().image());
        cluster.nodes[2] = mover;
        cluster.nodes[2].start().await;
        sleep(6 * SECOND).await;

        for node in [&cluster.nodes[2], &cluster.nodes[0]] {
            explains_wait(node, &cluster.nodes[2]).await;
        }
        cluster.settled().await;
    });
}

#[test]
fn a_waiting_member_is_stopped_and_removed_by_its_new_url() {
    for by_name in [false, true] {
        simulate(async move |world| {
            let cluster = Cluster::start(&world, 3).await;
            let [leader, follower, mover] = &cluster.nodes[..] else { unreachable!() };
            sleep(2 * SECOND).await;
            let registered = mover.url();
            mover.kill().await;
            mover.move_port();

            mover.start().await;
            sleep(3 * SECOND).await;
            let target = if by_name { json!({ "node": mover.id }) } else { json!({ "url": mover.url() }) };
            assert_eq!(follower.post("/api/cluster/stop", &target).await.ok()["status"], "stop_sent");
            mover.ends_well().await;

            // Only a stop by name concerns the member, which the autopilot then does not replace. The node may be a copy,
            // so neither confirms its move.
            let member = leader.get("/api/doc?db=_system&col=_clusternodes&id=node3").await.ok();
            assert_eq!(member["placement"]["stopped"] == true, by_name, "{member}");
            assert_eq!(member["url"], registered);

            mover.start().await;
            sleep(2 * SECOND).await;
            follower.post("/api/cluster/deregister", json!({ "url": mover.url() })).await.ok();
            mover.advice("was removed").await;
        });
    }
}

#[test]
fn without_a_majority_only_a_registration_or_the_return_of_a_voter_ends_the_wait() {
    for returns in [false, true] {
        simulate(async move |world| {
            let cluster = Cluster::start(&world, 3).await;
            let [absent, survivor, mover] = &cluster.nodes[..] else { unreachable!() };
            sleep(5 * SECOND).await;
            cluster.kill_all().await;
            mover.move_port();
            survivor.start().await;
            mover.start().await;
            sleep(60 * SECOND).await;

            for node in [survivor, mover] {
                let next = node.advice("waits for an operator or for a majority").await;
                assert!(next.contains(&format!("cluster register {}", mover.url())), "{next}");
            }
            let rejected = mover.post("/api/doc?db=shop&col=orders&timeout=2", "{}").await;
            assert!(rejected.status == 503 && rejected.body.contains("waits to be accepted"), "{}", rejected.body);

            if returns {
                absent.start().await;
            } else {
                survivor.post("/api/cluster/register", json!({ "url": mover.url() })).await.ok();
            }
            mover.write("served").await;
        });
    }
}

#[test]
fn the_url_of_a_registration_identifies_the_member_until_it_moves() {
    for (leads, moves) in [(false, false), (true, false), (false, true)] {
        simulate(async move |world| {
            let mut cluster = Cluster::start(&world, 2).await;
            cluster.add("node3", json!({})).start().await;
            let [first, _, aliased] = &cluster.nodes[..] else { unreachable!() };
            let alias = json!({ "url": format!("http://{}:8080", world.network().address(aliased.machine.name())) });
            first.post("/api/cluster/register", &alias).await.ok();

            // A leader registers its own URL without a restart.
            if leads {
                first.post("/api/cluster/transfer", json!({ "node": "node3" })).await.ok();
            } else {
                aliased.restart().await;
            }
            is_registered(first, aliased).await;

            if moves {
                aliased.move_port();
                aliased.restart().await;
                is_registered(first, aliased).await;
            }
            cluster.settled().await;
            aliased.kill().await;
            first.write("kept").await;

            let response = first.post("/api/cluster/deregister", &alias).await;
            assert_eq!(response.status, if moves { 404 } else { 200 }, "{}", response.body);
        });
    }
}
