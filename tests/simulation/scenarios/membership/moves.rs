//! Members restart at other URLs.

use serde_json::json;

use super::story::{Story, act, document};
use crate::scenarios::harness::{LIMIT, eventually, simulate};
use crate::world::World;

impl Story {
    /// Kills `node2` and `node3`, and moves the data and the name of each to the other's machine.
    async fn swap_machines(&mut self) {
        let [_, two, three] = &mut self.cluster.nodes[..] else { panic!("not three nodes") };
        tokio::join!(two.kill(), three.kill());
        let images = [two.machine.disk().image(), three.machine.disk().image()];

        std::mem::swap(&mut two.machine, &mut three.machine);
        for (node, image) in [two, three].into_iter().zip(&images) {
            node.machine.disk().restore(image);
            node.configure("NodeID", node.id.as_str());
        }
    }

    /// Waits until every member knows the current URL of every member.
    async fn all_are_found(&self) {
        eventually(LIMIT, "every member is registered where it is", async || {
            for node in &self.cluster.nodes {
                for other in &self.cluster.nodes {
                    let doc = document(node, &other.id).await?;
                    if doc["url"] != json!(other.url()) {
                        return Err(format!("{} has {doc}; it is at {}", node.id, other.url()));
                    }
                }
            }
            Ok(())
        })
        .await;
    }

    /// Transfers leadership to each member in turn, which shows that the others can reach it.
    async fn each_can_lead(&self) {
        for node in &self.cluster.nodes {
            let answer = act(self.leader().await, "transfer", json!({ "node": node.id })).await.ok();
            assert_eq!(answer["leaderId"], json!(node.id));
            let members: Vec<String> = self.cluster.nodes.iter().map(|node| format!("{} ACTIVE", node.id)).collect();
            self.stands(&members.iter().map(String::as_str).collect::<Vec<_>>()).await;
        }
    }
}

#[test]
fn a_member_that_comes_back_at_another_port_is_found_there() {
    simulate(async |world| {
        let story = Story::of(&world, 3).await;
        for leads in [false, true] {
            let id = if leads { story.leader().await.id.clone() } else { story.follower().await.id.clone() };
            let before = document(story.node("node1"), &id).await.unwrap();
            let node = story.node(&id);
            node.kill().await;
            node.move_port();
            node.start().await;
            story.writers.know(&story.cluster);
            story.all_are_found().await;
            story.stands(&["node1 ACTIVE", "node2 ACTIVE", "node3 ACTIVE"]).await;
            let after = document(story.node("node1"), &id).await.unwrap();
            assert_eq!((&after["raftId"], &after["incarnation"]), (&before["raftId"], &before["incarnation"]));
        }
        story.each_can_lead().await;
        story.ends().await;
    });
}

#[test]
fn a_member_that_has_just_moved_is_stopped_where_it_is() {
    simulate(async |world| {
        let story = Story::of(&world, 3).await;
        for _ in 0..3 {
            let id = story.follower().await.id.clone();
            let node = story.node(&id);
            node.kill().await;
            eventually(LIMIT, "it is missed", async || match document(story.leader().await, &id).await? {
                doc if doc["status"] == "INACTIVE" => Ok(()),
                doc => Err(doc.to_string()),
            })
            .await;
            let node = story.node(&id);
            node.move_port();
            node.launch().await;
            let leader = story.leader().await;
            eventually(LIMIT, "it is heard", async || match document(leader, &id).await? {
                doc if doc["status"] == "ACTIVE" => Ok(()),
                doc => Err(doc.to_string()),
            })
            .await;
            let stopped = leader.post("/api/cluster/stop", json!({ "node": id })).await.ok();
            assert_eq!(stopped["status"], "stop_sent");
            story.node(&id).ends_well().await;
            story.node(&id).start().await;
            story.writers.know(&story.cluster);
            story.stands(&["node1 ACTIVE", "node2 ACTIVE", "node3 ACTIVE"]).await;
        }
        story.ends().await;
    });
}

#[test]
fn of_two_either_may_move() {
    simulate(async |world| {
        let story = Story::of(&world, 2).await;
        for id in ["node2", "node1"] {
            // The remaining node has no majority, so it cannot commit the new URL alone.
            let node = story.node(id);
            node.kill().await;
            node.move_port();
            node.start().await;
            story.cluster.confirm_moves().await;
            story.writers.know(&story.cluster);
            story.all_are_found().await;
            story.stands(&["node1 ACTIVE", "node2 ACTIVE"]).await;
        }
        story.each_can_lead().await;
        story.ends().await;
    });
}

#[test]
fn both_of_two_move_at_once() {
    simulate(async |world| all_move(world, 2).await);
}

#[test]
fn all_of_three_move_at_once() {
    simulate(async |world| all_move(world, 3).await);
}

async fn all_move(world: World, size: usize) {
    let story = Story::of(&world, size).await;
    for node in &story.cluster.nodes {
        node.kill().await;
        node.move_port();
    }
    let peers: Vec<String> = story.cluster.nodes.iter().map(|node| node.url()).collect();
    for node in &story.cluster.nodes {
        node.configure("Peers", json!(peers));
        node.start().await;
    }
    story.writers.know(&story.cluster);
    story.all_are_found().await;
    let members: Vec<String> = (1..=size).map(|number| format!("node{number} ACTIVE")).collect();
    story.stands(&members.iter().map(String::as_str).collect::<Vec<_>>()).await;
    story.each_can_lead().await;
    story.ends().await;
}

#[test]
fn two_members_change_places() {
    simulate(async |world| {
        let mut story = Story::of(&world, 3).await;
        story.swap_machines().await;
        for id in ["node2", "node3"] {
            story.node(id).start().await;
        }
        story.cluster.confirm_moves().await;
        story.writers.know(&story.cluster);
        story.all_are_found().await;
        story.stands(&["node1 ACTIVE", "node2 ACTIVE", "node3 ACTIVE"]).await;
        story.each_can_lead().await;
        story.ends().await;
    });
}

#[test]
fn all_are_killed_and_started_again() {
    simulate(async |world| {
        let story = Story::of(&world, 3).await;
        for _ in 0..2 {
            for node in &story.cluster.nodes {
                node.kill().await;
            }
            for node in &story.cluster.nodes {
                node.start().await;
            }
            eventually(LIMIT, "there is a leader", async || {
                story.node("node1").try_get("/api/count?db=proof&col=writes").await?.success()
            })
            .await;
            story.stands(&["node1 ACTIVE", "node2 ACTIVE", "node3 ACTIVE"]).await;
        }
        story.ends().await;
    });
}

#[test]
fn two_moved_members_of_five_are_registered_by_the_other_three() {
    simulate(async |world| {
        let story = Story::of(&world, 5).await;
        for node in &story.cluster.nodes[3..] {
            node.kill().await;
            node.move_port();
            node.start().await;
        }
        story.writers.know(&story.cluster);
        story.all_are_found().await;
        story.ends().await;
    });
}
