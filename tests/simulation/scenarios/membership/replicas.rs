//! Read replicas join and are promoted, and voters are demoted.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::task::spawn_local;

use super::story::{Story, act, command_in, document, documents, says_removed};
use crate::scenarios::harness::{Cluster, LIMIT, Node, eventually, send, simulate};

const FOUR: [&str; 4] = ["node1 ACTIVE", "node2 ACTIVE", "node3 ACTIVE", "node4 ACTIVE replica"];

/// Returns the member summaries `all`, with that of member `id` replaced by `stands`.
fn but<'a>(all: &[&'a str], id: &str, stands: &'a str) -> Vec<&'a str> {
    all.iter().map(|member| if member.starts_with(id) { stands } else { member }).collect()
}

/// Starts a new node and registers it as a read replica through `node1`.
async fn joins_as_replica(story: &mut Story, id: &str) {
    let url = story.newcomer(id).await.url();
    let body = json!({ "url": url, "voter": false });
    let at = story.node("node1");
    let plan = at.post("/api/cluster/register?dry_run=true", &body).await.ok();
    assert_eq!((&plan["allowed"], &plan["before"]), (&json!(true), &plan["after"]), "it counts for nothing: {plan}");
    let answer = act(at, "register", body).await.ok();
    assert_eq!(answer["status"], "registered", "{answer}");
    assert_eq!((&answer["node"]["role"], &answer["node"]["voter"]), (&json!("REPLICA"), &json!(false)), "{answer}");
}

/// Waits until a node reports these numbers of voters and active voters, and returns its cluster view.
async fn votes(node: &Node, voters: u64, active: u64) -> Value {
    eventually(LIMIT, &format!("{} counts {active} of {voters}", node.id), async || {
        let view = node.try_get("/api/cluster").await?.success()?;
        let quorum = &view["quorum"];
        if quorum["voters"] == voters && quorum["active"] == active { Ok(view) } else { Err(view.to_string()) }
    })
    .await
}

async fn finds(node: &Node, what: &str) {
    eventually(LIMIT, &format!("the doctor at {} says {what:?}", node.id), async || {
        let told = node.try_get("/api/cluster/doctor").await?.success()?.to_string();
        if told.contains(what) { Ok(()) } else { Err(told) }
    })
    .await;
}

#[test]
fn a_read_replica_has_all_data_and_is_in_no_quorum() {
    simulate(async |world| {
        let mut story = Story::of(&world, 3).await;
        joins_as_replica(&mut story, "node4").await;
        story.stands(&FOUR).await;
        let url = story.node("node4").url();

        // The replica forwards writes, and serves linearizable and local reads from its own state.
        let replica = story.node("node4");
        let saved = replica.post("/api/doc?db=shop&col=users", json!({ "_id": "ann" })).await;
        let rev = saved.ok()["rev"].as_u64().unwrap();
        for how in ["consistency=linearizable".to_owned(), format!("consistency=local&min_index={rev}")] {
            let read = replica.get(&format!("/api/doc?db=shop&col=users&id=ann&{how}")).await;
            assert_eq!(
                (read.ok()["_id"].as_str(), read.header("x-jettra-node").as_deref()),
                (Some("ann"), Some("node4"))
            );
        }
        let refused = replica.post("/api/doc?db=shop&col=users&forward=false", json!({ "_id": "bob" })).await;
        refused.error("not_leader");

        // Every node shows it as a replica, except in the legacy formats, which show a follower.
        for node in &story.cluster.nodes {
            let view = votes(node, 3, 3).await;
            assert_eq!(view["failureTolerance"], 1, "{view}");
            let shown = view["nodes"].as_array().unwrap().iter().find(|shown| shown["id"] == "node4").unwrap();
            assert_eq!((&shown["role"], &shown["voter"]), (&json!("REPLICA"), &json!(false)), "{view}");
            assert_eq!(document(node, "node4").await.unwrap()["role"], "FOLLOWER");
            let old = node.get("/api/federated").await.ok();
            let shown = old["nodes"].as_array().unwrap().iter().find(|shown| shown["id"] == "node4").unwrap();
            assert_eq!((&shown["role"], &shown["status"]), (&json!("FOLLOWER"), &json!("ACTIVE")), "{old}");
            assert_eq!((&old["raftQuorum"], &old["raftActivePeers"]), (&json!(2), &json!(3)), "{old}");
            assert_eq!(node.get("/readyz").await.status, 200);
        }
        // The doctor does not treat a replica as a problem.
        let told = story.node("node4").get("/api/cluster/doctor").await.ok().to_string();
        for wrong in ["has been joining", "no failure tolerance left", "unreachable", "behind"] {
            assert!(!told.contains(wrong), "{told}");
        }

        // Registering it again keeps its role. A request for another role is rejected with the command to use.
        let again = act(story.node("node2"), "register", json!({ "url": url })).await.ok();
        assert_eq!((&again["status"], &again["node"]["role"]), (&json!("registered"), &json!("REPLICA")), "{again}");
        for (at, voter, call) in [(&url, true, "promote"), (&story.node("node3").url(), false, "demote")] {
            let error =
                act(story.node("node1"), "register", json!({ "url": at, "voter": voter })).await.error("conflict");
            assert!(error["message"].as_str().unwrap().contains(&format!("/api/cluster/{call}")), "{error}");
        }
        // Leadership cannot be transferred to a replica.
        let error = act(story.leader().await, "transfer", json!({ "node": "node4" })).await.error("conflict");
        assert!(error["message"].as_str().unwrap().contains("does not vote"), "{error}");

        // Losing the replica does not reduce the failure tolerance, and it returns as a replica.
        story.node("node4").kill().await;
        story.stands(&but(&FOUR, "node4", "node4 INACTIVE replica")).await;
        let leader = story.leader().await;
        assert_eq!(votes(leader, 3, 3).await["failureTolerance"], 1);
        finds(leader, "node4, a read replica").await;
        let safe = leader.get("/api/cluster/safe-to-stop?node=node3").await.ok();
        assert_eq!(safe["safe"], true, "{safe}");
        story.node("node4").start().await;
        story.stands(&FOUR).await;

        // It can be paused, resumed and stopped without risk to the quorum.
        act(story.node("node4"), "pause", json!({ "node": "node4" })).await.ok();
        story.stands(&but(&FOUR, "node4", "node4 PAUSED replica")).await;
        act(story.node("node4"), "resume", json!({ "node": "node4" })).await.ok();
        let stopped = act(story.node("node4"), "stop", json!({ "node": "node4" })).await.ok();
        assert_eq!(stopped, json!({ "status": "stop_sent" }));
        story.node("node4").ends_well().await;
        story.node("node4").start().await;
        story.stands(&FOUR).await;

        // The cluster learns its new URL after it restarts on another port.
        story.node("node4").kill().await;
        story.node("node4").move_port();
        story.node("node4").start().await;
        let url = story.node("node4").url();
        eventually(LIMIT, "the replica is found where it is", async || {
            let doc = document(story.leader().await, "node4").await?;
            if doc["url"] == url.as_str() { Ok(()) } else { Err(doc.to_string()) }
        })
        .await;
        story.stands(&FOUR).await;

        // The replica does not make up for a failed voter.
        let dead = story.follower_but("node4").await;
        story.node(&dead).kill().await;
        let silent = format!("{dead} INACTIVE");
        story.stands(&but(&FOUR, &dead, &silent)).await;
        assert_eq!(votes(story.node("node4"), 3, 2).await["failureTolerance"], 0);
        let other = story.follower_but("node4").await;
        act(story.leader().await, "stop", json!({ "node": other })).await.error("quorum_at_risk");
        finds(story.node("node4"), "no failure tolerance left").await;
        story.node(&dead).start().await;
        story.stands(&FOUR).await;

        // A deregistered replica reports its removal.
        let answer = act(story.node("node4"), "deregister", json!({ "node": "node4" })).await.ok();
        assert_eq!(answer["status"], "deregistered");
        story.stands(&FOUR[..3]).await;
        says_removed(story.node("node4")).await;
        story.forget("node4").await;
        story.ends().await;
    });
}

#[test]
fn one_voter_and_two_replicas_have_one_vote() {
    simulate(async |world| {
        let mut story = Story::of(&world, 1).await;
        for id in ["node2", "node3"] {
            joins_as_replica(&mut story, id).await;
        }
        let all = ["node1 ACTIVE", "node2 ACTIVE replica", "node3 ACTIVE replica"];
        story.stands(&all).await;
        act(story.node("node2"), "demote", json!({ "node": "node1" })).await.error("quorum_at_risk");
        story.node("node3").post("/api/doc?db=shop&col=users", json!({ "_id": "ann" })).await.ok();
        story.node("node2").get("/api/doc?db=shop&col=users&id=ann").await.ok();
        story.node("node3").catch_up().await;
        story.node("node1").kill().await;
        // No replica becomes leader, but local reads still work.
        for id in ["node2", "node3"] {
            let node = story.node(id);
            eventually(LIMIT, "nobody leads", async || {
                let (view, ready) = (node.try_get("/api/cluster").await?.success()?, node.try_get("/readyz").await?);
                let shown = view["nodes"].to_string();
                let told = view["leaderId"].is_null() && shown.contains("INACTIVE") && !shown.contains("LEADER");
                if told && ready.status == 503 { Ok(()) } else { Err(format!("{view} {}", ready.summary())) }
            })
            .await;
            node.get("/api/doc?db=shop&col=users&id=ann&consistency=local").await.ok();
            node.get("/api/doc?db=shop&col=users&id=ann&timeout=1").await.error("no_leader");
        }
        story.node("node1").start().await;
        story.stands(&all).await;
        story.ends().await;
    });
}

#[test]
fn replicas_are_promoted_and_voters_demoted() {
    simulate(async |world| {
        let mut story = Story::of(&world, 3).await;
        joins_as_replica(&mut story, "node4").await;
        for call in ["promote", "demote"] {
            act(story.node("node2"), call, json!({ "node": "node9" })).await.error("not_found");
            story.node("node2").post(&format!("/api/cluster/{call}"), "{}").await.error("bad_request");
        }
        // An unreachable replica cannot be promoted, because it would count toward the quorum without voting.
        story.node("node4").kill().await;
        story.stands(&but(&FOUR, "node4", "node4 INACTIVE replica")).await;
        let error = act(story.node("node1"), "promote", json!({ "node": "node4" })).await.error("conflict");
        assert!(error["next"].as_str().unwrap().contains("start node4"), "{error}");
        story.node("node4").start().await;
        story.stands(&FOUR).await;

        // Promote it by URL, with a request to itself. The second request changes nothing.
        let url = story.node("node4").url();
        for _ in 0..2 {
            let answer = act(story.node("node4"), "promote", json!({ "node": url })).await.ok();
            assert_eq!(answer, json!({ "status": "promoted" }));
        }
        let all = ["node1 ACTIVE", "node2 ACTIVE", "node3 ACTIVE", "node4 ACTIVE"];
        story.stands(&all).await;
        votes(story.node("node2"), 4, 4).await;

        // Demote the leader. It transfers leadership first.
        let leader = story.leader().await.id.clone();
        for _ in 0..2 {
            let answer = act(story.node(&leader), "demote", json!({ "node": leader })).await.ok();
            assert_eq!(answer, json!({ "status": "demoted" }));
        }
        let replica = format!("{leader} ACTIVE replica");
        let three = but(&all, &leader, &replica);
        story.stands(&three).await;
        assert_ne!(story.leader().await.id, leader);
        votes(story.node(&leader), 3, 3).await;
        story.node(&leader).restart().await;
        story.stands(&three).await;

        // Keep demoting until the remaining voters would have no majority.
        let second = story.follower_but(&leader).await;
        act(story.node(&second), "demote", json!({ "node": second })).await.ok();
        let replica = format!("{second} ACTIVE replica");
        let two = but(&three, &second, &replica);
        story.stands(&two).await;
        let voter =
            two.iter().filter(|member| !member.contains("replica")).map(|member| member.split(' ').next().unwrap());
        let voters: Vec<&str> = voter.collect();
        let leads = story.leader().await.id.clone();
        let dead = voters.iter().find(|id| **id != leads).unwrap().to_string();
        story.node(&dead).pause();
        let body = json!({ "node": leads });
        eventually(LIMIT, "the silence is noticed", async || {
            let plan = story.node(&second).try_post("/api/cluster/demote?dry_run=true", &body).await?.success()?;
            if plan["allowed"] == false { Ok(()) } else { Err(plan.to_string()) }
        })
        .await;
        let error = act(story.node(&second), "demote", json!({ "node": leads })).await.error("quorum_at_risk");
        assert!(!error["message"].as_str().unwrap().contains("force"), "nobody could finish it: {error}");
        story.node(&dead).resume();
        story.stands(&two).await;
        act(story.node(&leads), "demote", json!({ "node": dead })).await.ok();
        let error = act(story.node(&leads), "demote", json!({ "node": leads })).await.error("quorum_at_risk");
        assert!(error["message"].as_str().unwrap().contains("the last voter"), "{error}");

        // The roles survive a restart of all nodes. A rejected transfer suggests the command that promotes its target.
        for node in &story.cluster.nodes {
            node.kill().await;
        }
        for node in &story.cluster.nodes {
            node.launch().await;
        }
        let shown: Vec<String> = all
            .map(|member| if member.starts_with(&leads) { member.to_owned() } else { format!("{member} replica") })
            .into();
        let shown: Vec<&str> = shown.iter().map(String::as_str).collect();
        story.stands(&shown).await;
        let refused = act(story.node(&leads), "transfer", json!({ "node": dead })).await.error("conflict");
        assert_eq!(story.paste(command_in(refused["next"].as_str().unwrap())).await["status"], "promoted");
        let back = format!("{dead} ACTIVE");
        story.stands(&but(&shown, &dead, &back)).await;
        act(story.node(&leads), "transfer", json!({ "node": dead })).await.ok();
        story.ends().await;
    });
}

#[test]
fn a_demotion_whose_leader_dies_ends_one_way_or_the_other() {
    simulate(async |world| {
        let story = Story::of(&world, 3).await;
        let mut demoted = 0;
        for round in 0..4 {
            let (leader, target) = (story.leader().await.id.clone(), story.follower().await.id.clone());
            let request = story.node(&leader).request("POST", "/api/cluster/demote");
            let asked = spawn_local(request.body(json!({ "node": target }).to_string()).send());
            // Kill the leader at varying delays after the request is recorded, to interrupt different steps of the demotion.
            let written = async { while document(story.node(&leader), &target).await.unwrap()["replica"] != true {} };
            tokio::time::timeout(LIMIT, written).await.expect("the demotion begins");
            tokio::time::sleep(Duration::from_millis(6 * round)).await;
            story.node(&leader).kill().await;
            asked.await.unwrap().ok();
            story.node(&leader).start().await;
            let replica = eventually(LIMIT, "the member is the one or the other, and a member", async || {
                // The linearizable read waits until the new leader has applied the entries that the old one committed.
                let leader = story.leader().await;
                leader.try_get("/api/dbs").await?.success()?;
                let doc = document(leader, &target).await?;
                let replica = doc["replica"] == true;
                if doc["voter"] == json!(!replica) { Ok(replica) } else { Err(doc.to_string()) }
            })
            .await;
            // The new leader completes the demotion if the request reached its log.
            println!("round {round}: {}", if replica { "demoted" } else { "not demoted" });
            demoted += u32::from(replica);
            if replica {
                act(story.leader().await, "promote", json!({ "node": target })).await.ok();
            }
            story.stands(&FOUR[..3]).await;
        }
        assert!(demoted > 0, "no demotion was begun");
        story.ends().await;
    });
}

#[test]
fn a_node_whose_configuration_says_so_joins_as_a_replica() {
    simulate(async |world| {
        let cluster = Cluster::unstarted(&world, 3, json!({}));
        cluster.nodes[0].configure("Bootstrap", true);
        cluster.nodes[0].start().await;
        let peers = json!([cluster.nodes[0].url()]);
        for place in [1, 2] {
            cluster.nodes[place].configure("Peers", peers.clone());
        }
        cluster.nodes[2].configure("Voter", false);
        cluster.nodes[1].start().await;
        cluster.nodes[2].start().await;
        let shown = async |role: &str| {
            eventually(LIMIT, &format!("node3 is {role}"), async || {
                let view = cluster.nodes[0].try_get("/api/cluster").await?.success()?;
                let nodes = view["nodes"].as_array().cloned().unwrap_or_default();
                let is = |id: &str, role: &str| nodes.iter().any(|node| node["id"] == id && node["role"] == role);
                if is("node2", "FOLLOWER") && is("node3", role) { Ok(view) } else { Err(view.to_string()) }
            })
            .await
        };
        assert_eq!(shown("REPLICA").await["quorum"]["voters"], 2);
        // A later promotion overrides the configuration, even after a restart.
        eventually(LIMIT, "it is heard, and promoted", async || {
            cluster.nodes[0].try_post("/api/cluster/promote", json!({ "node": "node3" })).await?.success()
        })
        .await;
        assert_eq!(shown("FOLLOWER").await["quorum"]["voters"], 3);
        cluster.nodes[2].restart().await;
        eventually(LIMIT, "it is back and votes", async || {
            let docs = documents(&cluster.nodes[2]).await?;
            let votes = docs.iter().filter(|doc| doc["voter"] == true && doc["status"] == "ACTIVE").count();
            if votes == 3 { Ok(()) } else { Err(format!("{docs:?}")) }
        })
        .await;
    });
}

#[test]
fn a_leader_that_was_away_does_not_take_the_cluster_for_what_it_was() {
    simulate(async |world| {
        let story = Story::of(&world, 3).await;
        let all = ["node1 ACTIVE", "node2 ACTIVE", "node3 ACTIVE"];
        for _ in 0..3 {
            let away = story.leader().await;
            let place = story.cluster.nodes.iter().position(|node| node.id == away.id).unwrap();
            let (who, body) = (away.id.clone(), json!({ "node": away.id }));
            away.pause();
            let next = &story.cluster.nodes[story.cluster.leader_other_than(place).await];
            assert_eq!(act(next, "demote", body.clone()).await.ok()["status"], "demoted");
            // In the old leader's stale view it is still a voter, so this request would seem to need no action.
            let waiting = spawn_local(send(away.request("POST", "/api/cluster/promote").json(&body)));
            tokio::time::sleep(Duration::from_millis(20)).await;
            away.resume();
            let answer = waiting.await.unwrap().unwrap();
            if answer.status != 200 {
                eventually(LIMIT, "it is promoted", async || {
                    next.try_post("/api/cluster/promote", &body).await?.success()
                })
                .await;
            }
            story.stands(&all).await;
            assert_eq!(votes(story.node(&who), 3, 3).await["failureTolerance"], 1, "{answer:?}");
        }
        story.ends().await;
    });
}
