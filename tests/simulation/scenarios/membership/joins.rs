//! Nodes join, are rejected, or crash at each step of a join.

use std::future::poll_fn;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::task::spawn_local;
use tokio::time::Instant;

use super::story::{Story, act, command_in, document, waits};
use crate::scenarios::harness::{LIMIT, Node, SECOND, eventually, simulate};
use crate::world::World;

#[test]
fn nodes_join_once_twice_and_two_at_a_time() {
    simulate(async |world| {
        let mut story = Story::of(&world, 1).await;
        story.newcomer("node2").await;
        waits(story.node("node2")).await;
        let url = story.node("node2").url();
        let answer =
            act(story.node("node1"), "register", json!({ "url": url, "description": "the second" })).await.ok();
        assert_eq!((&answer["status"], &answer["node"]["id"]), (&json!("registered"), &json!("node2")), "{answer}");
        assert_eq!((&answer["node"]["voter"], &answer["node"]["description"]), (&json!(true), &json!("the second")));
        story.stands(&["node1 ACTIVE", "node2 ACTIVE"]).await;
        let joined = document(story.node("node1"), "node2").await.unwrap();

        // Registering a member again changes nothing, even if it is the leader.
        for (at, id) in [("node1", "node2"), ("node2", "node1")] {
            let again = act(story.node(at), "register", json!({ "url": story.node(id).url() })).await.ok();
            assert_eq!((&again["status"], &again["node"]["id"]), (&json!("registered"), &json!(id)), "{again}");
        }
        story.stands(&["node1 ACTIVE", "node2 ACTIVE"]).await;
        assert_eq!(document(story.node("node1"), "node2").await.unwrap(), joined);

        // Register two nodes concurrently through different members, and one of them twice.
        story.newcomer("node3").await;
        story.newcomer("node4").await;
        let (three, four) = (story.node("node3").url(), story.node("node4").url());
        let (one, two) = (story.node("node1"), story.node("node2"));
        let (a, b, c) = tokio::join!(
            one.post("/api/cluster/register", json!({ "url": three })),
            two.post("/api/cluster/register", json!({ "url": four })),
            two.post("/api/cluster/register", json!({ "url": three })),
        );
        for (answer, id) in [(a, "node3"), (b, "node4"), (c, "node3")] {
            let answer = answer.ok();
            assert_eq!((&answer["status"], &answer["node"]["id"]), (&json!("registered"), &json!(id)), "{answer}");
        }
        story.stands(&["node1 ACTIVE", "node2 ACTIVE", "node3 ACTIVE", "node4 ACTIVE"]).await;

        // A node joins through its `Peers` despite `Bootstrap: true`, because the peer already belongs to a cluster.
        let peers = json!([story.node("node2").url()]);
        story.newcomer_with("node5", json!({ "Bootstrap": true, "Peers": peers })).await;
        story.stands(&["node1 ACTIVE", "node2 ACTIVE", "node3 ACTIVE", "node4 ACTIVE", "node5 ACTIVE"]).await;
        story.ends().await;
    });
}

/// Starts a web server that responds to every request with HTML, and returns its URL.
fn web_server(world: &World) -> &'static str {
    let listener = world.network().attach("web").listen(([0, 0, 0, 0], 80).into()).unwrap();
    spawn_local(async move {
        while let Ok((mut stream, _)) = poll_fn(|context| listener.poll_accept(context)).await {
            spawn_local(async move {
                let mut request = [0; 4096];
                while stream.read(&mut request).await.is_ok_and(|length| length > 0) {
                    let page = "HTTP/1.1 200 OK\r\ncontent-type: text/html\r\ncontent-length: 6\r\n\r\n<html>";
                    stream.write_all(page.as_bytes()).await.ok();
                }
            });
        }
    });
    "http://web:80"
}

#[test]
fn what_cannot_join_is_told_why_and_changes_nothing() {
    simulate(async |world| {
        let mut story = Story::of(&world, 2).await;
        let members = ["node1 ACTIVE", "node2 ACTIVE"];
        let at = |story: &Story| story.node("node2").url();
        let refused = async |story: &Story, url: &str, code: &str, said: &str| {
            for at in ["node1", "node2"] {
                let answer = act(story.node(at), "register", json!({ "url": url })).await;
                let error = answer.error(code);
                assert!(error["message"].as_str().unwrap().contains(said), "{said} is missing: {error}");
            }
        };

        refused(&story, "http://n1:1", "bad_request", "cannot reach").await;
        refused(&story, "ftp://localhost", "bad_request", "http://host:8081").await;
        refused(&story, web_server(&world), "forbidden", "is not a JettraDB node").await;
        let _silent = world.network().attach("mute").listen(([0, 0, 0, 0], 80).into()).unwrap();
        let mute = "http://mute:80";
        let error = act(story.node("node2"), "register", json!({ "url": mute })).await.error("bad_request");
        assert!(error["message"].as_str().unwrap().contains("does not respond as a JettraDB node"), "{error}");
        story.stands(&members).await;

        // A node rejects its own URL. Another member treats the same URL as a repeated registration.
        for id in ["node1", "node2"] {
            let own = json!({ "url": story.node(id).url() });
            let error = act(story.node(id), "register", own.clone()).await.error("conflict");
            assert!(error["message"].as_str().unwrap().contains("is this node itself"), "{error}");
            let other = if id == "node1" { "node2" } else { "node1" };
            let again = act(story.node(other), "register", own).await.ok();
            assert_eq!((&again["status"], &again["node"]["id"]), (&json!("registered"), &json!(id)), "{again}");
        }

        let alone = Node::new(&world, "alone", &json!({ "distributed": false }));
        alone.machine.unset("ClusterSecret");
        alone.start().await;
        alone.write("first").await;
        refused(&story, &alone.url(), "forbidden", "\"distributed\": true").await;

        // The new node has the name of a running member.
        story.cluster.add("other", json!({ "NodeID": "node2" })).start().await;
        let other = story.node("other").url();
        refused(&story, &other, "conflict", "give it a unique NodeID").await;
        story.stands(&members).await;
        let node = story.node("other");
        node.kill().await;
        node.configure("NodeID", "node3");
        node.start().await;
        let answer = act(story.node("node1"), "register", json!({ "url": other })).await.ok();
        assert_eq!((&answer["status"], &answer["node"]["id"]), (&json!("registered"), &json!("node3")), "{answer}");
        let gone = act(story.node("node1"), "deregister", json!({ "node": "node3" })).await.ok();
        assert_eq!(gone["status"], "deregistered");
        story.forget("other").await;

        // Two new nodes with the same name register concurrently, and exactly one joins.
        for id in ["left", "right"] {
            story.cluster.add(id, json!({ "NodeID": "twin" })).start().await;
        }
        let (left, right) = (story.node("left").url(), story.node("right").url());
        let (a, b) = tokio::join!(
            story.node("node1").post("/api/cluster/register", json!({ "url": left })),
            story.node("node2").post("/api/cluster/register", json!({ "url": right })),
        );
        let (joined, refused_one) = if a.status == 200 { (a, b) } else { (b, a) };
        assert_eq!(joined.ok()["status"], "registered");
        assert!(refused_one.error("conflict")["message"].as_str().unwrap().contains("give it a unique NodeID"));
        act(story.node("node1"), "deregister", json!({ "node": "twin" })).await.ok();
        story.forget("left").await;
        story.forget("right").await;
        story.stands(&members).await;

        // A different node is listening at the URL of a member that is down.
        story.newcomer_joins("node3").await;
        let node = story.node("node2");
        let data_dir = node.machine.config().data_dir;
        node.configure("NodeID", "node4");
        node.configure("DataDir", json!(data_dir.with_file_name("other")));
        node.restart().await;
        let answer = act(story.node("node1"), "register", json!({ "url": at(&story) })).await;
        let error = answer.error("conflict");
        assert!(error["message"].as_str().unwrap().contains("is the URL of the member \"node2\""), "{error}");
        node.configure("NodeID", "node2");
        node.configure("DataDir", json!(data_dir));
        node.restart().await;
        story.stands(&["node1 ACTIVE", "node2 ACTIVE", "node3 ACTIVE"]).await;
        story.ends().await;
    });
}

#[test]
fn a_node_of_another_cluster_is_refused_with_the_way_out() {
    simulate(async |world| {
        let mut story = Story::of(&world, 1).await;
        // The node has bootstrapped its own cluster, once with a different secret and once with the same.
        for (id, shares_secret) in [("node2", false), ("node3", true)] {
            let node = story.cluster.add(id, json!({ "Bootstrap": true }));
            if !shares_secret {
                node.configure("ClusterSecret", "the secret of another cluster");
            }
            node.start().await;
            node.write("first").await;
            let url = story.node(id).url();
            let answer = act(story.node("node1"), "register", json!({ "url": url })).await;
            let error = answer.error(if shares_secret { "conflict" } else { "forbidden" });
            let message = error["message"].as_str().unwrap();
            for said in ["cluster", "stop it", "remove its data directory", "\"Bootstrap\": false"] {
                assert!(message.contains(said), "{said} is missing: {message}");
            }
            let members: Vec<&str> =
                ["node1 ACTIVE", "node2 ACTIVE"].into_iter().take(if shares_secret { 2 } else { 1 }).collect();
            story.stands(&members).await;

            // Follow the advice in the message.
            let node = story.node(id);
            node.kill().await;
            node.wipe();
            node.configure("Bootstrap", false);
            node.configure("ClusterSecret", crate::world::CLUSTER_SECRET);
            node.start().await;
            let answer = act(story.node("node1"), "register", json!({ "url": url })).await.ok();
            assert_eq!(answer["status"], "registered", "{answer}");
        }
        story.stands(&["node1 ACTIVE", "node2 ACTIVE", "node3 ACTIVE"]).await;
        story.ends().await;
    });
}

/// The externally visible progress of a join.
#[derive(Debug, Clone, Copy)]
enum Step {
    /// This much time has passed since the request was sent.
    After(Duration),
    /// The registration is committed.
    Registered,
    /// The joining node has learned that it is registered.
    Told,
    /// The joining node is a Raft learner.
    Learner,
    /// The joining node is a voter.
    Voter,
}

impl Step {
    const ALL: [Step; 7] = [
        Step::After(Duration::ZERO),
        Step::After(Duration::from_millis(15)),
        Step::After(Duration::from_millis(40)),
        Step::Registered,
        Step::Told,
        Step::Learner,
        Step::Voter,
    ];

    /// Polls continuously until the join has reached or passed this step.
    async fn reached(self, story: &Story, watch: &str, joiner: &str) {
        if let Step::After(delay) = self {
            tokio::time::sleep(delay).await;
            return;
        }
        let end = Instant::now() + LIMIT;
        while Instant::now() < end {
            if matches!(self, Step::Told) {
                if !story.node(joiner).get("/readyz").await.body.contains("to be registered") {
                    return;
                }
                continue;
            }
            let voter = document(story.node(watch), joiner).await.map(|doc| doc["voter"].as_bool());
            match (self, voter) {
                (Step::Registered, Ok(_)) | (Step::Learner, Ok(Some(_))) | (Step::Voter, Ok(Some(true))) => return,
                _ => {}
            }
        }
        panic!("{self:?} was not reached");
    }
}

#[test]
fn a_joiner_that_dies_at_any_step_is_out_or_goes_on_when_it_is_back() {
    simulate(async |world| {
        let mut story = Story::of(&world, 3).await;
        for (number, step) in Step::ALL.into_iter().enumerate() {
            let joiner = format!("nodex{number}");
            story.newcomer(&joiner).await;
            let url = story.node(&joiner).url();
            let ask =
                story.node("node2").request("POST", "/api/cluster/register").body(json!({ "url": url }).to_string());
            let asked = spawn_local(ask.send());
            step.reached(&story, "node1", &joiner).await;
            story.node(&joiner).kill().await;
            let mut asked = spawn_local(async move {
                let answer = asked.await.unwrap().unwrap().text();
                serde_json::from_str::<Value>(&answer).unwrap()
            });
            let waited = Instant::now();
            while !asked.is_finished() && waited.elapsed() < LIMIT && !story.knows("node1", &joiner).await {
                tokio::time::sleep(SECOND / 20).await;
            }
            // If the join was far advanced, the response may not arrive until the node is back.
            let early = tokio::time::timeout(2 * SECOND, &mut asked).await;
            let early = early.map(Result::unwrap);
            println!("joiner killed at {step:?}: {early:?}");

            // The response must agree with the membership.
            let known = story.knows("node1", &joiner).await;
            if let Ok(Some(message)) = early.as_ref().map(|answer| answer["error"]["message"].as_str()) {
                assert!(!known, "it is a member, but: {message}");
                // The failed request changed nothing, so a new registration must succeed.
                story.node(&joiner).start().await;
                let again = act(story.node("node1"), "register", json!({ "url": url })).await.ok();
                assert_eq!(again["status"], "registered", "{again}");
                story.node(&joiner).kill().await;
            } else {
                assert!(known, "it is no member, but: {early:?}");
            }
            // After a restart, the join completes without another request.
            story.node(&joiner).start().await;
            let joined = format!("{joiner} ACTIVE");
            story.stands(&["node1 ACTIVE", "node2 ACTIVE", "node3 ACTIVE", &joined]).await;
            if early.is_err() {
                let answer = asked.await.unwrap();
                assert_eq!(answer["status"], "registered", "{answer}");
            }
            let gone = act(story.node("node1"), "deregister", json!({ "node": joiner })).await.ok();
            assert_eq!(gone["status"], "deregistered");
            story.forget(&joiner).await;
        }
        story.stands(&["node1 ACTIVE", "node2 ACTIVE", "node3 ACTIVE"]).await;
        story.ends().await;
    });
}

#[test]
fn a_joiner_that_never_comes_back_is_given_up_by_the_command_in_the_answer() {
    simulate(async |world| {
        let mut story = Story::of(&world, 3).await;
        let mut joiner = 4;
        // Repeat until a node dies after its registration but before its join completes.
        let answer = loop {
            let id = format!("node{joiner}");
            story.newcomer(&id).await;
            let ask = json!({ "url": story.node(&id).url() }).to_string();
            let ask = story.node("node2").request("POST", "/api/cluster/register").body(ask);
            let asked = spawn_local(ask.send());
            Step::Registered.reached(&story, "node1", &id).await;
            story.node(&id).kill().await;
            let answer: Value = serde_json::from_str(&asked.await.unwrap().unwrap().text()).unwrap();
            if answer["status"] == "joining" {
                break answer;
            }
            act(story.node("node1"), "deregister", json!({ "node": id })).await.ok();
            story.forget(&id).await;
            joiner += 1;
        };
        println!("{answer}");
        let id = answer["node"]["id"].as_str().unwrap().to_owned();
        // The dead node must not be shown as active.
        let docs = async || document(story.node("node1"), &id).await;
        eventually(LIMIT, "the dead joiner is INACTIVE", async || match docs().await? {
            doc if doc["status"] == "INACTIVE" => Ok(()),
            doc => Err(doc.to_string()),
        })
        .await;
        let next = answer["message"].as_str().map(|message| command_in(message).to_owned());
        if let Some(next) = next.filter(|next| next.contains("deregister")) {
            assert_eq!(story.paste(&next).await["status"], "deregistered");
        } else {
            act(story.node("node1"), "deregister", json!({ "node": id })).await.ok();
        }
        story.forget(&id).await;
        story.stands(&["node1 ACTIVE", "node2 ACTIVE", "node3 ACTIVE"]).await;
        story.ends().await;
    });
}

#[test]
fn a_join_survives_the_death_of_the_leader_at_any_step() {
    simulate(async |world| {
        let mut story = Story::of(&world, 3).await;
        for (number, step) in Step::ALL.into_iter().enumerate() {
            let joiner = format!("nodex{number}");
            story.newcomer(&joiner).await;
            let leader = story.leader().await.id.clone();
            let follower = ["node1", "node2", "node3"].into_iter().find(|id| **id != leader).unwrap();
            let url = story.node(&joiner).url();
            let ask =
                story.node(follower).request("POST", "/api/cluster/register").body(json!({ "url": url }).to_string());
            let asked = spawn_local(ask.send());
            step.reached(&story, &leader, &joiner).await;
            story.node(&leader).kill().await;
            let answer = asked.await.unwrap().unwrap().text();
            println!("leader {leader} killed at {step:?}: {answer}");
            let answer: Value = serde_json::from_str(&answer).unwrap();
            assert!(matches!(answer["status"].as_str(), Some("registered" | "joining")), "{answer}");
            story.node(&leader).start().await;
            let joined = format!("{joiner} ACTIVE");
            story.stands(&["node1 ACTIVE", "node2 ACTIVE", "node3 ACTIVE", &joined]).await;
            let gone = act(story.leader().await, "deregister", json!({ "node": joiner })).await.ok();
            assert_eq!(gone["status"], "deregistered");
            story.forget(&joiner).await;
        }
        story.stands(&["node1 ACTIVE", "node2 ACTIVE", "node3 ACTIVE"]).await;
        story.ends().await;
    });
}
