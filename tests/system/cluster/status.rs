//! Every status endpoint reports the cluster accurately, on any node and however many members are down.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use crate::common::{Cluster, LIMIT, Node, SECOND, eventually};
use futures_util::StreamExt as _;
use serde_json::{Value, json};

/// The timeout for a dead member to appear as INACTIVE: `InactiveAfterMs` (3 s) and a margin for a busy machine.
const INACTIVE_TIMEOUT: Duration = Duration::from_secs(15);

fn now_ms() -> u64 {
    u64::try_from(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis()).unwrap()
}

/// Reads `_clusternodes` from the node's local state.
async fn documents(node: &Node) -> Result<Value, String> {
    node.try_get("/api/query?db=_system&col=_clusternodes&consistency=local").await?.success()
}

/// Returns the ids of the members whose field `key` equals `value`.
fn member_ids(members: &Value, key: &str, value: &str) -> Vec<String> {
    let members = members.as_array().unwrap().iter().filter(|member| member[key] == value);
    members.map(|member| member["_id"].as_str().or(member["id"].as_str()).unwrap().to_owned()).collect()
}

/// Returns the first `cluster` event of `/api/cluster/stream`.
async fn streamed(node: &Node) -> Result<Value, String> {
    let answer = node.request("GET", "/api/cluster/stream").send().await.map_err(|error| error.to_string())?;
    let mut pieces = answer.bytes_stream();
    let mut text = String::new();
    while let Some(piece) = pieces.next().await {
        text.push_str(std::str::from_utf8(&piece.map_err(|error| error.to_string())?).unwrap());
        let event = text.split("\n\n").find_map(|event| event.strip_prefix("event: cluster\ndata: "));
        if let Some(data) = event
            && let Ok(picture) = serde_json::from_str(data)
        {
            return Ok(picture);
        }
    }
    Err(text)
}

/// Asserts that every status endpoint of a node without a quorum reports no leader, and `dead` as INACTIVE.
/// `has_heard` says whether the node has had contact with those members since it started.
async fn shows_no_leader(node: &Node, dead: &[&Node], has_heard: bool) {
    let ids: Vec<String> = dead.iter().map(|node| node.id.clone()).collect();
    let voters = dead.len() + 1;
    eventually(INACTIVE_TIMEOUT, &format!("{} shows no leader, and {ids:?} silent", node.id), async || {
        let view = node.try_get("/api/cluster").await?.success()?;
        let silent = member_ids(&view["nodes"], "status", "INACTIVE");
        if silent == ids && view["leaderId"].is_null() { Ok(()) } else { Err(view.to_string()) }
    })
    .await;

    // Check the cluster view, both polled and streamed.
    let asked = node.get("/api/cluster").await;
    assert_eq!(asked.header("x-jettra-leader"), None);
    assert_ne!(asked.header("x-jettra-role").as_deref(), Some("LEADER"));
    let votes = json!({ "voters": voters, "active": 1, "majority": voters / 2 + 1, "failureTolerance": 0 });
    for view in [asked.ok(), streamed(node).await.unwrap()] {
        assert!(view["leaderId"].is_null() && view["leaderUrl"].is_null(), "{view}");
        assert_ne!(view["state"], "LEADER", "{view}");
        assert_eq!((&view["failureTolerance"], &view["quorum"]), (&json!(0), &votes), "{view}");
        assert_eq!(member_ids(&view["nodes"], "status", "INACTIVE"), ids, "{view}");
        assert_eq!(member_ids(&view["nodes"], "status", "ACTIVE"), [node.id.as_str()], "{view}");
        assert_eq!(member_ids(&view["nodes"], "role", "LEADER"), [""; 0], "{view}");
    }

    // Check the legacy endpoints. A script searches their responses for this exact text.
    for path in ["/api/federated", "/federated/status"] {
        let answer = node.get(path).await;
        for dead in dead {
            let text = format!(r#""url":"{}","status":"INACTIVE""#, dead.url());
            assert!(answer.body.contains(&text), "{}", answer.summary());
        }
        let told = answer.ok();
        assert!(told["leaderId"].is_null() && told["raftLeaderId"].is_null(), "{told}");
        assert!(told["raftLeaderUrl"].is_null() && told["isFederatedLeader"] == false, "{told}");
        assert_ne!(told["raftState"], "LEADER", "{told}");
        assert_eq!((&told["raftActivePeers"], &told["raftQuorum"]), (&json!(1), &json!(voters / 2 + 1)), "{told}");
        assert_eq!(member_ids(&told["nodes"], "role", "LEADER"), [""; 0], "{told}");
        for dead in dead {
            let entry = told["nodes"].as_array().unwrap().iter().find(|entry| entry["id"] == dead.id.as_str()).unwrap();
            let seen = entry["lastSeen"].as_u64().unwrap();
            let is_past = seen + 2_000 < now_ms() && seen > now_ms() - 120_000;
            assert!(if has_heard { is_past } else { seen == 0 }, "{entry}");
            assert_eq!(told["raftPeerStates"][dead.url()], "INACTIVE", "{told}");
            assert_eq!(told["raftPeerIds"][dead.url()], dead.id.as_str(), "{told}");
            assert_eq!(told["raftPeerLastSeen"][dead.url()], seen, "{told}");
        }
    }
    for path in ["/api/federated/node-leader", "/federated/node-leader"] {
        node.get(path).await.error("not_found");
    }

    // Check the member documents through each endpoint that returns them.
    let stored = documents(node).await.unwrap();
    for docs in [&stored, &node.get("/raft/rpc/status").await.ok()] {
        assert_eq!(member_ids(docs, "status", "INACTIVE"), ids, "{docs}");
        assert_eq!(member_ids(docs, "role", "LEADER"), [""; 0], "{docs}");
    }
    for dead in dead {
        let path = format!("/api/doc?db=_system&col=_clusternodes&consistency=local&id={}", dead.id);
        assert_eq!(node.get(&path).await.ok()["status"], "INACTIVE");
        let text = format!(r#""url":"{}","status":"INACTIVE""#, dead.url());
        assert!(node.get("/api/cluster").await.body.contains(&text));
    }

    // The node does not redirect clients to a dead leader.
    let refused = node.post("/api/doc?db=shop&col=users&forward=false&timeout=1", "{}").await;
    assert!(["no_leader", "timeout"].contains(&refused.error_code().as_str()), "{}", refused.summary());

    // Probe, doctor and metrics.
    let ready = node.get("/readyz").await;
    let error = ready.error("unavailable");
    let said = error["message"].as_str().unwrap();
    assert!(said.contains("[-] leader: none") && said.contains(&format!("1 of {voters} voters")), "{said}");
    let told = node.get("/api/cluster/doctor").await.ok();
    let first = told["findings"][0]["what"].as_str().unwrap_or_default();
    assert!(first.starts_with("there has been no majority"), "{told}");
    let metrics = node.get("/metrics").await.body;
    assert!(metrics.contains("jettra_raft_state{state=\"leader\"} 0\n"), "{metrics}");
}

/// Waits until every node reports one leader and all members as ACTIVE.
async fn shows_all_well(cluster: &Cluster) {
    cluster.settled().await;
    for node in &cluster.nodes {
        eventually(LIMIT, &format!("{} shows that all is well", node.id), async || {
            let (ready, told) = (node.try_get("/readyz").await?, node.try_get("/api/federated").await?.success()?);
            let docs = documents(node).await?;
            let leader = node.try_get("/federated/node-leader").await?.success()?;
            let all = cluster.nodes.len();
            let well = ready.status == 200
                && member_ids(&told["nodes"], "status", "ACTIVE").len() == all
                && member_ids(&docs, "status", "ACTIVE").len() == all
                && member_ids(&docs, "role", "LEADER") == [leader["id"].as_str().unwrap()]
                && told["isFederatedLeader"] == (told["raftSelfId"] == leader["id"])
                && told["raftActivePeers"] == all;
            if well { Ok(()) } else { Err(format!("{} {told} {docs}", ready.summary())) }
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn two_of_three_die_and_the_one_that_is_left_says_so() {
    let mut cluster = Cluster::start(3).await;
    // The survivor is first a follower, and then the leader, which no other node is left to depose.
    for leader_dies in [true, false] {
        let leader = cluster.leader().await;
        let survivor = if leader_dies { cluster.followers().await[0] } else { leader };
        let dead: Vec<usize> = (0..3).filter(|place| *place != survivor).collect();
        dead.iter().for_each(|place| cluster.nodes[*place].kill());
        let gone: Vec<&Node> = dead.iter().map(|place| &cluster.nodes[*place]).collect();
        shows_no_leader(&cluster.nodes[survivor], &gone, true).await;

        // Restarting one node restores the quorum. The third stays INACTIVE.
        cluster.nodes[dead[0]].start().await;
        let third = cluster.nodes[dead[1]].id.clone();
        for place in [survivor, dead[0]] {
            eventually(LIMIT, "there is a leader again, and one is silent", async || {
                let view = cluster.nodes[place].try_get("/api/cluster").await?.success()?;
                let silent = member_ids(&view["nodes"], "status", "INACTIVE");
                let well = silent == [third.as_str()] && view["leaderId"].is_string() && view["failureTolerance"] == 0;
                if well { Ok(()) } else { Err(view.to_string()) }
            })
            .await;
        }
        cluster.nodes[dead[1]].start().await;
        shows_all_well(&cluster).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn two_of_three_hang_and_answer_again() {
    let cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    for survivor in [leader, cluster.followers().await[0]] {
        let hang: Vec<&Node> = cluster
            .nodes
            .iter()
            .filter(|node| node.id != cluster.nodes[survivor].id)
            .inspect(|node| node.pause())
            .collect();
        shows_no_leader(&cluster.nodes[survivor], &hang, true).await;
        hang.iter().for_each(|node| node.resume());
        shows_all_well(&cluster).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_that_comes_back_alone_has_heard_nobody() {
    let mut cluster = Cluster::start(3).await;
    // Restart the former leader in the first round, and a former follower in the second.
    for led in [true, false] {
        let leader = cluster.leader().await;
        let back = if led { leader } else { cluster.followers().await[0] };
        cluster.nodes.iter_mut().for_each(Node::kill);
        cluster.nodes[back].start().await;
        let gone: Vec<&Node> = cluster.nodes.iter().filter(|node| !node.is_running()).collect();
        shows_no_leader(&cluster.nodes[back], &gone, false).await;
        for node in cluster.nodes.iter_mut().filter(|node| !node.is_running()) {
            node.launch();
        }
        shows_all_well(&cluster).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_of_two_is_killed_and_an_old_script_finds_it_inactive() {
    let mut cluster = Cluster::start(2).await;
    for kills_leader in [false, true] {
        let leader = cluster.leader().await;
        let victim = if kills_leader { leader } else { 1 - leader };
        let url = cluster.nodes[victim].url();
        cluster.nodes[victim].kill();
        // Poll for the exact text that the legacy script searches for.
        let expected = format!(r#""url":"{url}","status":"INACTIVE""#);
        eventually(INACTIVE_TIMEOUT, "the script finds the node INACTIVE", async || {
            let told = cluster.nodes[1 - victim].try_get("/api/federated").await?;
            if told.body.contains(&expected) { Ok(()) } else { Err(told.summary()) }
        })
        .await;
        shows_no_leader(&cluster.nodes[1 - victim], &[&cluster.nodes[victim]], true).await;
        cluster.nodes[victim].start().await;
        shows_all_well(&cluster).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paused_voter_counts_everywhere() {
    let cluster = Cluster::start(3).await;
    let paused = cluster.nodes[cluster.followers().await[0]].id.clone();
    cluster.nodes[0].post("/api/cluster/pause", json!({ "node": paused })).await.ok();
    for node in &cluster.nodes {
        eventually(LIMIT, "it is shown as paused", async || {
            let view = node.try_get("/api/cluster").await?.success()?;
            if member_ids(&view["nodes"], "status", "PAUSED") == [paused.as_str()] {
                Ok(())
            } else {
                Err(view.to_string())
            }
        })
        .await;
        let (view, told) = (node.get("/api/cluster").await.ok(), node.get("/api/federated").await.ok());
        assert_eq!((&view["quorum"]["active"], &view["failureTolerance"]), (&json!(3), &json!(1)), "{view}");
        assert_eq!(told["raftActivePeers"], 3, "{told}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_paths_and_figures_of_old_are_there() {
    let mut cluster = Cluster::start(2).await;
    let third = cluster.add("node3", crate::common::member_config("node3", false));
    third.start().await;
    let url = third.url();
    for node in &cluster.nodes[..2] {
        assert_eq!(node.get("/federated/status").await.ok()["raftQuorum"], 2);
        node.get("/federated/node-leader").await.ok();
        let machine = node.get("/api/metrics").await.ok();
        for key in ["ramTotal", "ramUsed", "ramFree", "diskTotal", "diskUsed", "diskFree"] {
            let text = machine[format!("{key}Str")].as_str().unwrap();
            let (number, unit) = text.split_once(' ').unwrap();
            assert!(number.parse::<f64>().is_ok() && ["B", "KB", "MB", "GB", "TB"].contains(&unit), "{text}");
        }
        for key in ["cpuUsage", "ramUsage", "diskUsage"] {
            let percent = machine[key].as_f64().unwrap();
            assert!((percent * 10.0 - (percent * 10.0).round()).abs() < 1e-6, "{key}: {percent}");
        }
    }
    // The legacy routes work on any node, and accept the bodies of register, deregister and stop.
    let answer = cluster.nodes[1].post("/federated/addPeer", json!({ "url": url })).await.ok();
    assert_eq!(answer["status"], "registered", "{answer}");
    let answer = cluster.nodes[1].post("/federated/removePeer", json!({ "url": url })).await.ok();
    assert_eq!(answer, json!({ "status": "deregistered" }));
    cluster.nodes.pop();
    let follower = cluster.followers().await[0];
    let port = format!("localhost:{}", cluster.nodes[follower].port);
    let at = &cluster.nodes[1 - follower];
    for call in ["pause", "resume"] {
        at.post(&format!("/api/cluster/{call}"), json!({ "node": port })).await.ok();
    }
    let answer = at.post("/federated/stop", json!({ "node": port, "force": true })).await.ok();
    assert_eq!(answer, json!({ "status": "stop_sent" }));
    assert_eq!(cluster.nodes[follower].wait_for_exit(10 * SECOND).await.code(), Some(0));

    // Once a password is set, the legacy routes require credentials.
    let mut alone = Node::standalone(json!({ "AdminPassword": "an-old-secret" })).await;
    let body = json!({ "username": "admin", "password": "an-old-secret" });
    let token = eventually(LIMIT, "the password is in force", async || {
        alone.try_post("/federated/login", &body).await?.success()
    })
    .await;
    alone.get("/federated/status").await.error("unauthorized");
    alone.post("/federated/stop", json!({ "node": "alone" })).await.error("unauthorized");
    // Cross-origin requests are rejected.
    let foreign = alone.request("POST", "/federated/login").header("Origin", "http://evil.example");
    alone.send(foreign.body(body.to_string())).await.error("forbidden");

    // A standalone node accepts `stop` only for its own id, URL or host:port.
    alone.authorize(token["token"].as_str().unwrap());
    alone.get("/federated/status").await.ok();
    let named = format!("localhost:{}", alone.port);
    alone.post("/api/cluster/stop", json!({ "node": "localhost:1" })).await.error("not_found");
    let plan = alone.post("/api/cluster/stop?dry_run=true", json!({ "node": named })).await.ok();
    assert_eq!(plan["allowed"], true, "{plan}");
    assert!(!alone.has_ended());
    assert_eq!(alone.post("/api/cluster/stop", json!({ "node": named })).await.ok()["status"], "stop_sent");
    assert_eq!(alone.wait_for_exit(10 * SECOND).await.code(), Some(0));
}
