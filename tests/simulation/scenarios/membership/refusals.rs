//! A change that would cost the majority is rejected, with a command that makes it possible.

use serde_json::{Value, json};

use super::story::{Story, act, command_in};
use crate::scenarios::harness::simulate;
use crate::world::World;

/// Asserts that a rejection gives the expected quorum numbers, in both its details and its message. Each array holds the
/// voters, the active voters, the majority and the failure tolerance.
#[track_caller]
fn says(error: &Value, before: [u64; 4], after: [u64; 4]) {
    let quorum = |[voters, active, majority, tolerance]: [u64; 4]| json!({ "voters": voters, "active": active, "majority": majority, "failureTolerance": tolerance });
    let words = |[voters, active, majority, tolerance]: [u64; 4]| {
        format!("{voters} voters, {active} active, {majority} are a majority, {tolerance} can be lost")
    };
    assert_eq!((&error["before"], &error["after"]), (&quorum(before), &quorum(after)), "{error}");
    let message = error["message"].as_str().unwrap();
    assert!(message.contains(&format!("before: {}", words(before))), "{message}");
    assert!(message.contains(&format!("after: {}", words(after))), "{message}");
    assert!(message.contains(error["next"].as_str().unwrap()), "{message}");
}

#[test]
fn with_one_of_three_down_no_other_goes_until_the_next_command_is_done() {
    simulate(async |world| nobody_goes_until(world, "deregister").await);
}

#[test]
fn with_one_of_three_down_no_other_stops_until_the_next_command_is_done() {
    simulate(async |world| nobody_goes_until(world, "stop").await);
}

async fn nobody_goes_until(world: World, call: &str) {
    let mut story = Story::of(&world, 3).await;
    let dead = story.follower().await.id.clone();
    story.node(&dead).kill().await;
    let status = |id: &str| if id == dead { format!("{id} INACTIVE") } else { format!("{id} ACTIVE") };
    let members = ["node1", "node2", "node3"].map(status);
    story.stands(&members.each_ref().map(String::as_str)).await;
    let others: Vec<String> =
        ["node1", "node2", "node3"].into_iter().filter(|id| *id != dead).map(str::to_owned).collect();
    for target in &others {
        let error = act(story.node(&others[0]), call, json!({ "node": target })).await.error("quorum_at_risk");
        let after = if call == "stop" { [3, 1, 2, 0] } else { [2, 1, 2, 0] };
        says(&error, [3, 2, 2, 0], after);
    }
    let safe = format!("/api/cluster/safe-to-stop?node={}", others[0]);
    let risk = story.node(&others[0]).get(&safe).await.error("quorum_at_risk");
    assert_eq!((&risk["before"]["active"], &risk["after"]["active"]), (&json!(2), &json!(1)), "{risk}");
    story.stands(&members.each_ref().map(String::as_str)).await;

    // Follow the command in each rejection until the request succeeds: remove the dead node, then add new ones.
    let follower = story.follower().await.id.clone();
    let body = json!({ "node": follower });
    let error = act(story.node(&others[0]), call, body.clone()).await.error("quorum_at_risk");
    assert_eq!(story.paste(command_in(error["next"].as_str().unwrap())).await["status"], "deregistered");
    story.forget(&dead).await;
    let mut number = 4;
    let answer = loop {
        let answer = act(story.node(&others[0]), call, body.clone()).await;
        if answer.status == 200 {
            break answer.ok();
        }
        let next = answer.error("quorum_at_risk")["next"].as_str().unwrap().to_owned();
        assert!(next.contains("/api/cluster/register") && number < 6, "{next}");
        let id = format!("node{number}");
        let url = story.newcomer(&id).await.url();
        let joined = story.paste(&command_in(&next).replace("http://<host>:<port>", &url)).await;
        assert_eq!(joined["status"], "registered", "{joined}");
        number += 1;
    };
    assert!(answer["status"] == "stop_sent" || answer["status"] == "deregistered", "{answer}");
    story.writers.go_on(10).await;
    if call == "stop" {
        story.node(&follower).ends_well().await;
    }
    story.forget(&follower).await;
    story.ends().await;
}

#[test]
fn one_of_two_stops_once_a_third_has_joined() {
    simulate(async |world| {
        let mut story = Story::of(&world, 2).await;
        let follower = story.follower().await.id.clone();
        let error = act(story.node("node1"), "stop", json!({ "node": follower })).await.error("quorum_at_risk");
        says(&error, [2, 2, 2, 0], [2, 1, 2, 0]);
        let url = story.newcomer("node3").await.url();
        let next = command_in(error["next"].as_str().unwrap()).replace("http://<host>:<port>", &url);
        assert_eq!(story.paste(&next).await["status"], "registered");
        assert_eq!(act(story.node("node1"), "stop", json!({ "node": follower })).await.ok()["status"], "stop_sent");
        story.node(&follower).ends_well().await;
        story.writers.go_on(10).await;
        story.ends().await;
    });
}

#[test]
fn force_overrules_and_the_way_back_is_a_start() {
    simulate(async |world| {
        let story = Story::of(&world, 3).await;
        let dead = story.follower().await.id.clone();
        story.node(&dead).kill().await;
        let status = |id: &str| if id == dead { format!("{id} INACTIVE") } else { format!("{id} ACTIVE") };
        let members = ["node1", "node2", "node3"].map(status);
        story.stands(&members.each_ref().map(String::as_str)).await;
        let leader = story.leader().await.id.clone();
        let other = ["node1", "node2", "node3"].into_iter().find(|id| *id != leader && *id != dead).unwrap();
        let forced = story.node(&leader).post("/api/cluster/stop", json!({ "node": other, "force": true })).await.ok();
        assert_eq!(forced["status"], "stop_sent");
        story.node(other).ends_well().await;
        story.node(other).start().await;
        story.node(&dead).start().await;
        story.stands(&["node1 ACTIVE", "node2 ACTIVE", "node3 ACTIVE"]).await;
        story.ends().await;
    });
}
