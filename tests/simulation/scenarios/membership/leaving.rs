//! Members are removed and stopped.

use serde_json::json;

use super::story::{Story, act, command_in, says_removed, waits};
use crate::scenarios::harness::{SECOND, eventually, simulate};

#[test]
fn members_are_removed() {
    simulate(async |world| {
        let mut story = Story::of(&world, 4).await;
        let all = ["node1 ACTIVE", "node2 ACTIVE", "node3 ACTIVE", "node4 ACTIVE"];
        let without = |gone: &str| -> Vec<&str> { all.into_iter().filter(|m| !m.starts_with(gone)).collect() };

        // Unknown names and URLs are rejected.
        for nobody in ["node9", "http://localhost:1", ""] {
            let answer = act(story.node("node2"), "deregister", json!({ "node": nobody })).await;
            let error = answer.error("not_found");
            assert!(error["message"].as_str().unwrap().contains("GET /api/cluster"), "{error}");
        }
        story.stands(&all).await;

        // Remove a follower by URL, with a request to that follower. It then reports its removal.
        let follower = story.follower().await.id.clone();
        let url = story.node(&follower).url();
        let answer = act(story.node(&follower), "deregister", json!({ "url": url })).await.ok();
        assert_eq!(answer, json!({ "status": "deregistered" }));
        story.stands(&without(&follower)).await;
        says_removed(story.node(&follower)).await;
        let again = act(story.leader().await, "deregister", json!({ "node": follower })).await;
        again.error("not_found");

        // After a restart the node remembers its removal, does not disturb the cluster, and cannot rejoin with its old data.
        story.node(&follower).restart().await;
        says_removed(story.node(&follower)).await;
        story.stands(&without(&follower)).await;
        let refused = act(story.leader().await, "register", json!({ "url": url })).await;
        let message = refused.error("conflict")["message"].as_str().unwrap().to_owned();
        assert!(message.contains("was removed") && message.contains("remove its data directory"), "{message}");
        story.stands(&without(&follower)).await;
        // Follow the advice in the message.
        let node = story.node(&follower);
        node.kill().await;
        node.wipe();
        node.configure("Bootstrap", false);
        node.start().await;
        let answer = act(story.leader().await, "register", json!({ "url": url })).await.ok();
        assert_eq!(answer["status"], "registered", "{answer}");
        story.stands(&all).await;

        // Remove the leader with a request to itself. It transfers leadership first.
        let leader = story.leader().await.id.clone();
        let answer = act(story.node(&leader), "deregister", json!({ "node": leader })).await.ok();
        assert_eq!(answer["status"], "deregistered");
        story.stands(&without(&leader)).await;
        says_removed(story.node(&leader)).await;
        story.forget(&leader).await;
        let three = without(&leader);

        // Remove a node that is down. It learns of its removal when it restarts.
        let away = story.follower().await.id.clone();
        story.node(&away).kill().await;
        let answer = act(story.leader().await, "deregister", json!({ "node": away })).await.ok();
        assert_eq!(answer["status"], "deregistered");
        let two: Vec<&str> = three.iter().copied().filter(|m| !m.starts_with(&away)).collect();
        story.stands(&two).await;
        story.node(&away).start().await;
        says_removed(story.node(&away)).await;
        story.stands(&two).await;
        story.forget(&away).await;

        // Shrink to one member, which cannot be removed even by force.
        let second = story.follower().await.id.clone();
        let answer = act(story.node(&second), "deregister", json!({ "node": second })).await.ok();
        assert_eq!(answer["status"], "deregistered");
        story.forget(&second).await;
        let last: Vec<&str> = two.iter().copied().filter(|m| !m.starts_with(&second)).collect();
        story.stands(&last).await;
        let name = story.leader().await.id.clone();
        for body in [json!({ "node": name }), json!({ "node": name, "force": true })] {
            let error = act(story.node(&name), "deregister", body).await.error("quorum_at_risk");
            assert!(error["message"].as_str().unwrap().contains("the last voter"), "{error}");
            assert_eq!((&error["before"]["voters"], &error["after"]["voters"]), (&json!(1), &json!(0)), "{error}");
        }
        story.stands(&last).await;
        story.ends().await;
    });
}

#[test]
fn two_of_two_the_leader_removes_itself() {
    simulate(async |world| {
        let mut story = Story::of(&world, 2).await;
        let leader = story.leader().await.id.clone();
        let other = story.follower().await.id.clone();
        let answer = act(story.node(&leader), "deregister", json!({ "node": leader })).await.ok();
        assert_eq!(answer["status"], "deregistered");
        story.stands(&[&format!("{other} ACTIVE")]).await;
        says_removed(story.node(&leader)).await;
        story.node(&leader).restart().await;
        says_removed(story.node(&leader)).await;
        story.forget(&leader).await;
        story.ends().await;
    });
}

#[test]
fn a_node_with_a_wiped_disk_is_refused_with_the_commands_that_mend_it() {
    simulate(async |world| {
        let story = Story::of(&world, 3).await;
        let wiped = story.follower().await.id.clone();
        let url = story.node(&wiped).url();
        let raft_id = super::story::document(story.leader().await, &wiped).await.unwrap()["raftId"].clone();
        let node = story.node(&wiped);
        node.kill().await;
        node.wipe();
        node.configure("Bootstrap", false);
        node.start().await;
        waits(story.node(&wiped)).await;

        let refused = act(story.leader().await, "register", json!({ "url": url })).await;
        let error = refused.error("conflict");
        assert_eq!(error["node"], json!(wiped), "{error}");
        let message = error["message"].as_str().unwrap();
        let member = |id: &str| if id == wiped { format!("{id} INACTIVE") } else { format!("{id} ACTIVE") };
        let members: Vec<String> = ["node1", "node2", "node3"].map(member).to_vec();
        story.stands_besides(&members, &[&wiped]).await;
        // Run the suggested command, then repeat the registration.
        assert_eq!(story.paste(command_in(message)).await["status"], "deregistered");
        let answer = act(story.leader().await, "register", json!({ "url": url })).await.ok();
        assert_eq!(answer["status"], "registered", "{answer}");
        story.stands(&["node1 ACTIVE", "node2 ACTIVE", "node3 ACTIVE"]).await;
        let now = super::story::document(story.leader().await, &wiped).await.unwrap()["raftId"].clone();
        assert_ne!(now, raft_id, "raft ids are never used again");
        story.ends().await;
    });
}

#[test]
fn members_are_stopped() {
    simulate(async |world| {
        let story = Story::of(&world, 3).await;
        let all = ["node1 ACTIVE", "node2 ACTIVE", "node3 ACTIVE"];
        let with_one_inactive =
            |stopped: &str| all.map(|m| m.replace(&format!("{stopped} ACTIVE"), &format!("{stopped} INACTIVE")));
        for nobody in ["node9", "http://localhost:1"] {
            act(story.node("node2"), "stop", json!({ "node": nobody })).await.error("not_found");
            story.node("node1").get(&format!("/api/cluster/safe-to-stop?node={nobody}")).await.error("not_found");
        }

        // Stop and restart a follower and then the leader, each with a request to itself.
        for leads in [false, true] {
            let id = if leads { story.leader().await.id.clone() } else { story.follower().await.id.clone() };
            let safe = story.node(&id).get(&format!("/api/cluster/safe-to-stop?node={id}")).await.ok();
            assert_eq!((&safe["safe"], &safe["after"]["active"]), (&json!(true), &json!(2)), "{safe}");
            let answer = act(story.node(&id), "stop", json!({ "node": id })).await.ok();
            assert_eq!(answer, json!({ "status": "stop_sent" }));
            story.node(&id).ends_well().await;
            story.stands(&with_one_inactive(&id).each_ref().map(String::as_str)).await;
            // Stopping a stopped node is harmless, and the response says that it was down.
            let again = act(story.leader().await, "stop", json!({ "node": id })).await.ok();
            assert_eq!(again, json!({ "status": "stopped_already" }));
            story.stands(&with_one_inactive(&id).each_ref().map(String::as_str)).await;
            story.node(&id).start().await;
            story.stands(&all).await;
        }

        // A frozen node may resume, so the cluster must not report it as stopped.
        let still = story.follower().await.id.clone();
        story.node(&still).pause();
        let answer = story.leader().await.post("/api/cluster/stop", json!({ "node": still })).await.error("conflict");
        assert!(answer["message"].as_str().unwrap().contains("may still be running"), "{answer}");
        story.node(&still).restart().await;
        story.stands(&all).await;

        // A killed node counts as already stopped.
        let dead = story.follower().await.id.clone();
        story.node(&dead).kill().await;
        let answer = act(story.leader().await, "stop", json!({ "node": dead })).await.ok();
        assert_eq!(answer, json!({ "status": "stopped_already" }));
        story.stands(&with_one_inactive(&dead).each_ref().map(String::as_str)).await;
        story.node(&dead).start().await;
        story.stands(&all).await;
        story.ends().await;
    });
}

#[test]
fn the_last_one_stops_only_by_force() {
    simulate(async |world| {
        let story = Story::of(&world, 1).await;
        let error = act(story.node("node1"), "stop", json!({ "node": "node1" })).await.error("quorum_at_risk");
        assert!(error["message"].as_str().unwrap().contains("\"force\":true"), "{error}");
        let unsafe_ = story.node("node1").get("/api/cluster/safe-to-stop?node=node1").await.error("quorum_at_risk");
        assert_eq!((&unsafe_["before"]["active"], &unsafe_["after"]["active"]), (&json!(1), &json!(0)), "{unsafe_}");
        story.stands(&["node1 ACTIVE"]).await;
        let forced =
            story.node("node1").post("/api/cluster/stop", json!({ "node": "node1", "force": true })).await.ok();
        assert_eq!(forced["status"], "stop_sent");
        story.node("node1").ends_well().await;
        story.node("node1").start().await;
        eventually(10 * SECOND, "it leads again", async || {
            story.node("node1").try_get("/api/query?db=_system&col=_clusternodes").await?.success()
        })
        .await;
        story.stands(&["node1 ACTIVE"]).await;
        story.ends().await;
    });
}
