//! The event log, the doctor and the status while nodes fail.

use serde_json::{Value, json};

use super::harness::{Cluster, LIMIT, Node, SECOND, eventually, simulate};

/// Returns the cluster event log as one node reports it, oldest first.
async fn journal(node: &Node) -> Vec<Value> {
    node.get("/api/cluster/events?limit=0").await.ok().as_array().unwrap().clone()
}

/// Returns the kinds of a member's events other than elections, oldest first.
fn life(journal: &[Value], id: &str) -> Vec<String> {
    let about = journal.iter().filter(|event| event["node"] == id && event["kind"] != "elected");
    about.map(|event| event["kind"].as_str().unwrap().to_owned()).collect()
}

/// Waits until a node's event log has an event of `kind` about member `id` after revision `after`.
async fn told(node: &Node, kind: &str, id: &str, after: u64) -> Value {
    eventually(LIMIT, &format!("{} has {kind} of {id} in its journal", node.id), async || {
        let events = node.try_get(&format!("/api/cluster/events?limit=0&after={after}")).await?.success()?;
        let found = events.as_array().unwrap().iter().find(|event| event["kind"] == kind && event["node"] == id);
        found.cloned().ok_or_else(|| events.to_string())
    })
    .await
}

/// Waits until a node's event log has an election after revision `after` that replaced `former` for `reason`.
async fn elected(node: &Node, reason: &str, former: &str, after: u64) -> Value {
    eventually(LIMIT, &format!("{} knows of {reason} after {former}", node.id), async || {
        let events = node.try_get(&format!("/api/cluster/events?limit=0&after={after}")).await?.success()?;
        let is_it =
            |event: &&Value| event["kind"] == "elected" && event["reason"] == reason && event["former"] == former;
        events.as_array().unwrap().iter().find(is_it).cloned().ok_or_else(|| events.to_string())
    })
    .await
}

/// Runs the doctor on a node and returns its findings.
async fn findings(node: &Node) -> Result<Vec<Value>, String> {
    let told = node.try_get("/api/cluster/doctor").await?.success()?;
    let findings = told["findings"].as_array().unwrap().clone();
    assert_eq!(told["healthy"], findings.is_empty());
    Ok(findings)
}

async fn healthy(node: &Node) {
    eventually(LIMIT, &format!("the doctor at {} finds nothing", node.id), async || {
        let findings = findings(node).await?;
        if findings.is_empty() { Ok(()) } else { Err(json!(findings).to_string()) }
    })
    .await;
}

#[test]
fn the_journal_tells_what_happened_and_why_the_same_on_every_node() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 3).await;
        let events = journal(&cluster.nodes[0]).await;
        let first = events.iter().find(|event| event["kind"] == "elected").unwrap();
        assert_eq!((&first["node"], &first["reason"]), (&json!("node1"), &json!("first_start")));
        assert!(events.iter().any(|event| event["kind"] == "created"));
        for id in ["node2", "node3"] {
            assert_eq!(life(&events, id), ["registered", "joined", "promoted"], "{events:?}");
        }

        // Kill the leader. Its successor records the reason for the election.
        let before = events.last().unwrap()["rev"].as_u64().unwrap();
        let old = cluster.leader().await;
        let died = cluster.nodes[old].id.clone();
        cluster.nodes[old].kill().await;
        let new = cluster.leader_other_than(old).await;
        let elected = elected(&cluster.nodes[new], "leader_silent", &died, before).await;
        assert!(elected["silentMs"].as_u64().is_some_and(|ms| (100..20_000).contains(&ms)), "{elected}");
        assert!(elected["term"].as_u64() > first["term"].as_u64());
        told(&cluster.nodes[new], "silent", &died, before).await;
        cluster.nodes[old].start().await;
        told(&cluster.nodes[new], "returned", &died, before).await;

        // Leadership is handed over.
        let before = journal(&cluster.nodes[new]).await.last().unwrap()["rev"].as_u64().unwrap();
        let leader = cluster.leader().await;
        cluster.settled().await;
        let heir = cluster.followers().await[0];
        let from = cluster.nodes[leader].id.clone();
        let to = cluster.nodes[heir].id.clone();
        cluster.nodes[leader].post("/api/cluster/transfer", json!({ "node": to })).await.ok();
        self::elected(&cluster.nodes[heir], "handed_over", &from, before).await;

        // All nodes have the same events in the same order, without duplicates.
        cluster.settled().await;
        let last = eventually(LIMIT, "the journal has come to rest", async || {
            let leader = cluster.leader().await;
            let a = journal(&cluster.nodes[leader]).await;
            let b = journal(&cluster.nodes[(leader + 1) % 3]).await;
            if a == b { Ok(a) } else { Err(format!("{} and {} events", a.len(), b.len())) }
        })
        .await;
        for node in &cluster.nodes {
            let rev = last.last().unwrap()["rev"].as_u64().unwrap();
            node.get(&format!("/api/cluster/events?consistency=local&min_index={rev}")).await.ok();
            assert_eq!(journal(node).await, last, "{}", node.id);
        }
        assert!(last.windows(2).all(|pair| pair[0]["rev"].as_u64() <= pair[1]["rev"].as_u64()));
        assert!(last.windows(2).all(|pair| pair[0]["time"].as_u64() <= pair[1]["time"].as_u64()));
        let mut terms: Vec<u64> = last
            .iter()
            .filter(|event| event["kind"] == "elected")
            .map(|event| event["term"].as_u64().unwrap())
            .collect();
        let told_terms = terms.len();
        terms.dedup();
        assert_eq!(terms.len(), told_terms, "an election was journalled twice");

        // Paging and order.
        let newest = cluster.nodes[0].get("/api/cluster/events?order=desc&limit=2").await.ok();
        assert_eq!(newest.as_array().unwrap()[..], [last[last.len() - 1].clone(), last[last.len() - 2].clone()]);
        let second = cluster.nodes[0].get("/api/cluster/events?offset=1&limit=1").await.ok();
        assert_eq!(second, json!([last[1]]));
        cluster.nodes[0].get("/api/cluster/events?order=up").await.error("bad_request");
    });
}

#[test]
fn the_doctor_names_the_silent_voter_and_then_the_lost_majority() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 3).await;
        for node in &cluster.nodes {
            healthy(node).await;
        }
        let leader = cluster.leader().await;
        let victim = cluster.followers().await[0];
        let other = 3 - leader - victim;
        let name = cluster.nodes[victim].id.clone();

        cluster.nodes[victim].kill().await;
        for place in [leader, other] {
            let found = eventually(LIMIT, "the doctor names the silent voter", async || {
                let found = findings(&cluster.nodes[place]).await?;
                if found.len() == 2 { Ok(found) } else { Err(json!(found).to_string()) }
            })
            .await;
            let what = |n: usize| found[n]["what"].as_str().unwrap();
            assert!(what(0).starts_with(&format!("{name}, a voter")) && what(0).contains("unreachable"), "{found:?}");
            assert!(what(1).starts_with("no failure tolerance left: 2 of 3 voters"), "{found:?}");
            let next = found[0]["next"].as_str().unwrap();
            assert!(next.contains(&format!("cluster deregister {name}")), "{next}");
        }

        // After a second failure there is no majority, and the remaining node reports that.
        cluster.nodes[leader].kill().await;
        let found = eventually(LIMIT, "the doctor sees that there is no majority", async || {
            let found = findings(&cluster.nodes[other]).await?;
            let first = found.first().and_then(|first| first["what"].as_str()).unwrap_or_default();
            if first.starts_with("there has been no majority") {
                Ok(found.clone())
            } else {
                Err(json!(found).to_string())
            }
        })
        .await;
        let what = found[0]["what"].as_str().unwrap();
        assert!(what.contains("can reach 1 of 3 voters and needs 2") && what.contains(&name), "{what}");
        assert!(found[0]["since"].as_u64().is_some_and(|since| since > 1_600_000_000_000));

        for place in [victim, leader] {
            cluster.nodes[place].start().await;
        }
        for node in &cluster.nodes {
            healthy(node).await;
        }
    });
}

#[test]
fn a_node_alone_and_one_that_waits_say_so() {
    simulate(async |world| {
        let alone = Node::new(&world, "alone", &json!({ "distributed": false }));
        alone.start().await;
        healthy(&alone).await;
        let events = eventually(LIMIT, "its start is in the journal", async || {
            let events = alone.try_get("/api/cluster/events").await?.success()?;
            if events.to_string().contains("first_start") { Ok(events) } else { Err(events.to_string()) }
        })
        .await;
        assert!(events.as_array().unwrap().iter().all(|event| event["time"].as_u64() > Some(0)), "{events}");

        let waiting = Node::new(&world, "late", &json!({}));
        waiting.start().await;
        let found = findings(&waiting).await.unwrap();
        assert!(found[0]["what"].as_str().unwrap().starts_with("late at http"), "{found:?}");
        assert!(found[0]["next"].as_str().unwrap().contains(&waiting.url()), "{found:?}");
    });
}

#[test]
fn a_follower_shows_when_a_dead_one_was_heard_last() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 3).await;
        let victim = cluster.followers().await[0];
        let id = cluster.nodes[victim].id.clone();
        let before = world.time().unix_ms();
        cluster.nodes[victim].kill().await;
        let killed = world.time().unix_ms();
        for place in [cluster.followers().await[0], cluster.leader().await] {
            let node = &cluster.nodes[place];
            let entry = async || {
                let told = node.try_get("/api/federated").await?.success()?;
                let entry = told["nodes"].as_array().unwrap().iter().find(|entry| entry["id"] == id.as_str()).cloned();
                Ok::<_, String>(entry.unwrap())
            };
            let first = eventually(5 * SECOND, "the dead one is INACTIVE", async || {
                let entry = entry().await?;
                if entry["status"] == "INACTIVE" { Ok(entry) } else { Err(entry.to_string()) }
            })
            .await;
            let seen = first["lastSeen"].as_u64().unwrap();
            // A message sent just before the kill may count as a contact up to a second later.
            assert!(seen >= before - 2_000 && seen <= killed + 1_000, "{first}, killed at {killed}");
            let told = node.get("/api/cluster").await.ok();
            let member = told["nodes"].as_array().unwrap().iter().find(|member| member["id"] == id.as_str()).unwrap();
            assert!(member["lastContactMs"].as_u64() >= Some(2_000), "{told}");
            assert_eq!((node.get("/readyz").await.status, &told["failureTolerance"]), (200, &json!(0)));
            // The running nodes have a recent last contact.
            let told = node.get("/api/federated").await.ok();
            for living in told["nodes"].as_array().unwrap().iter().filter(|entry| entry["id"] != id.as_str()) {
                assert!(living["lastSeen"].as_u64().unwrap() + 5_000 > world.time().unix_ms(), "{living}");
            }
        }
    });
}
