//! A node whose missing log entries were purged catches up from a snapshot, and then behaves like any other member.

mod catch_up;
mod under_load;

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use crate::common::{Cluster, Http, LIMIT, Node, SECOND, SlowDisk, eventually, incompressible_text, send};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use reqwest::Method;
use serde_json::{Value, json};

/// The number of log entries retained before a checkpoint.
const RETAINED: u64 = 50;
/// `write_documents` takes about five times `RETAINED` entries for these.
const DOCUMENTS: usize = 120;

/// Creates `size` nodes with a short log retention, and starts and registers all but the last.
async fn all_but_one_of(size: usize) -> Cluster {
    let mut cluster = Cluster::unregistered(|number| {
        let mut config = crate::common::member_config(&format!("node{number}"), number == 1);
        config["LogRetainEntries"] = RETAINED.into();
        config["LogRetainBytes"] = (1 << 20).into();
        (number <= size).then_some(config)
    })
    .await;
    for place in 0..size - 1 {
        cluster.nodes[place].start().await;
        if place > 0 {
            cluster.register(place).await;
        }
    }
    cluster.settled().await;
    cluster
}

/// Sets a password, and makes all later requests to the cluster use a token.
async fn log_in(cluster: &mut Cluster) -> Value {
    cluster.nodes[0].post("/api/change-password", r#"{"newPassword":"x y z and more"}"#).await.ok();
    let login = cluster.nodes[0].post("/api/login", r#"{"username":"admin","password":"x y z and more"}"#).await.ok();
    for node in &mut cluster.nodes {
        node.authorize(login["token"].as_str().unwrap());
    }
    login
}

fn text(kilobytes: usize) -> String {
    "0123456789abcdef".repeat(64 * kilobytes)
}

/// Writes `count` documents, one per log entry. Each is replaced once to give it a history, and every tenth is deleted.
async fn write_documents(node: &Node, run: &str, count: usize) {
    let next = AtomicUsize::new(0);
    let write = async || {
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            if number >= count {
                return;
            }
            let document = format!("/api/doc?db=shop&col=orders&id={run}-{number:05}");
            for state in 0..2 {
                node.put(&document, json!({ "n": number, "state": state, "text": text(1) })).await.ok();
            }
            if number % 10 == 9 {
                node.delete(&document).await.ok();
            }
        }
    };
    futures_util::future::join_all((0..24).map(|_| write())).await;
}

/// Writes `count` log entries of about 1 MiB of incompressible documents each.
async fn write_megabytes(node: &Node, run: &str, count: usize) {
    let texts: Vec<String> = (0..250).map(|n| incompressible_text(4 << 10, n)).collect();
    for number in 0..count {
        let documents: Vec<Value> =
            (0..250).map(|n| json!({ "_id": format!("{run}-{number:03}-{n:03}"), "text": texts[n] })).collect();
        node.post("/api/docs?db=shop&col=large", Value::from(documents)).await.ok();
    }
}

/// Waits until the node has purged the entry at `index` from its log.
async fn purged_beyond(node: &Node, index: u64) {
    eventually(180 * SECOND, "the log does not reach back any more", async || {
        let durable: u64 = node.metric("jettra_raft_durable_index").await?;
        // Purging lags behind the checkpoint: it runs in batches, and waits until replication has released the entries.
        let first: u64 = node.metric("jettra_log_first_index").await?;
        let gone = durable > index + RETAINED && first > index;
        if gone { Ok(()) } else { Err(format!("durable {durable}, first {first}, wanted {index}")) }
    })
    .await;
}

/// Counts the snapshots that the node has started to receive.
fn snapshots(node: &Node) -> usize {
    node.log().matches("receiving a snapshot").count()
}

/// Reads all client-visible state from the node's local replica, once it has applied the index `at_least`.
async fn everything(node: &Node, at_least: u64) -> Vec<(String, String)> {
    let local = format!("consistency=local&min_index={at_least}");
    let mut seen = Vec::new();
    let mut look = async |path: String| {
        let answer = eventually(LIMIT, "a node answers", async || {
            let answer = node.try_get(&path).await?;
            if matches!(answer.status, 503 | 504) { Err(answer.summary()) } else { Ok(answer) }
        })
        .await;
        let tag = answer.header("etag").unwrap_or_default();
        seen.push((path, format!("{} {tag} {}", answer.status, answer.body)));
        answer
    };
    look(format!("/api/dbs?{local}")).await.ok();
    look(format!("/api/dbs/shop/cols?{local}")).await.ok();
    for collection in ["orders", "large", "once", "empty", "nothing"] {
        look(format!("/api/count?db=shop&col={collection}&{local}")).await.ok();
        look(format!("/api/query?db=shop&col={collection}&limit=0&{local}")).await.ok();
    }
    let listed = look(format!("/api/query?db=shop&col=orders&limit=0&fields=n&{local}")).await.ok();
    let mut ids: Vec<String> =
        listed.as_array().unwrap().iter().map(|order| order["_id"].as_str().unwrap().to_owned()).collect();
    let deleted: Vec<String> = ids.iter().map(|id| format!("{}9", &id[..id.len() - 1])).collect();
    ids.extend(deleted);
    for id in ids.iter().step_by(ids.len().div_ceil(40).max(1)) {
        look(format!("/api/doc?db=shop&col=orders&id={id}&{local}")).await;
        let versions = look(format!("/api/versions?db=shop&col=orders&id={id}&{local}")).await.ok();
        for version in versions.as_array().unwrap() {
            let version = version.as_str().unwrap();
            let state = look(format!("/api/version?db=shop&col=orders&id={id}&version={version}&{local}")).await;
            assert_eq!(state.status, 200, "{id} {version} on {}: {}", node.id, state.summary());
        }
    }
    seen
}

/// Waits until all nodes have caught up, and asserts that their visible state is identical.
async fn all_alike(cluster: &Cluster) {
    cluster.settled().await;
    let leader = &cluster.nodes[cluster.leader().await];
    let marked = leader.put("/api/doc?db=shop&col=marks&id=now", "{}").await;
    let index = marked.number("x-jettra-index");
    let path = "/api/query?db=_system&col=_clusternodes";
    eventually(LIMIT, "all show the same members", async || {
        let expected = leader.try_get(path).await?.success()?;
        for node in cluster.nodes.iter().filter(|node| node.is_running()) {
            let found = node.try_get(path).await?.success()?;
            if found != expected {
                return Err(format!("{} shows {found} and not {expected}", node.id));
            }
        }
        Ok(())
    })
    .await;
    let expected = everything(leader, index).await;
    assert!(expected.len() > 50, "{}", expected.len());
    for node in cluster.nodes.iter().filter(|node| node.is_running() && node.id != leader.id) {
        let found = everything(node, index).await;
        assert_eq!(found.len(), expected.len(), "{} differs from {}", node.id, leader.id);
        for ((path, expected), (_, found)) in expected.iter().zip(&found) {
            let (shown, wanted) = (found.chars().take(300), expected.chars().take(300));
            let what =
                || format!("{path} on {}: {}\nnot {}", node.id, shown.collect::<String>(), wanted.collect::<String>());
            assert!(expected == found, "{}", what());
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_node_and_one_that_was_away_are_brought_up_by_snapshot() {
    let mut cluster = all_but_one_of(3).await;
    let leader = cluster.leader().await;
    assert_eq!(leader, 0);
    let login = log_in(&mut cluster).await;
    let once = async |node: &Node| {
        let request = node.request("POST", "/api/doc?db=shop&col=once").header("Idempotency-Key", "the only one");
        node.send(request.body(r#"{"said":"once"}"#)).await.ok()
    };
    let first_answer = once(&cluster.nodes[0]).await;
    cluster.nodes[0].post("/api/dbs", r#"{"name":"shop"}"#).await.ok();
    cluster.nodes[0].post("/api/cols", r#"{"database":"shop","collection":"empty"}"#).await.ok();
    write_documents(&cluster.nodes[0], "first", DOCUMENTS).await;
    write_megabytes(&cluster.nodes[0], "first", 4).await;
    purged_beyond(&cluster.nodes[0], 1).await;

    // A new node.
    cluster.nodes[2].start().await;
    let began = Instant::now();
    cluster.register(2).await;
    println!("registered after {:?}", began.elapsed());
    assert!(snapshots(&cluster.nodes[2]) >= 1, "it came another way: {}", cluster.nodes[2].log_tail(20));
    all_alike(&cluster).await;

    // A member misses more writes than the log retains.
    cluster.nodes[1].kill();
    let missed: u64 = cluster.nodes[0].metric("jettra_raft_last_index").await.unwrap();
    let before = snapshots(&cluster.nodes[1]);
    write_documents(&cluster.nodes[0], "second", DOCUMENTS).await;
    cluster.nodes[0].put("/api/doc?db=shop&col=orders&id=first-00000", r#"{"n":0,"state":"later"}"#).await.ok();
    purged_beyond(&cluster.nodes[0], missed + 1).await;
    // The leader must not start a snapshot for a node that is down, because that would pin the log.
    let sent = || cluster.nodes[0].log().matches("sending a snapshot").count();
    let sent_before = sent();
    write_documents(&cluster.nodes[0], "meanwhile", DOCUMENTS).await;
    assert_eq!(sent(), sent_before);
    cluster.nodes[1].start().await;
    all_alike(&cluster).await;
    crate::common::assert_private(&cluster.nodes[1].dir().join("data"));
    assert!(snapshots(&cluster.nodes[1]) > before, "it came another way: {}", cluster.nodes[1].log_tail(20));

    // The installed snapshots survive a simultaneous crash of all nodes.
    for node in &mut cluster.nodes {
        node.kill();
    }
    for node in &mut cluster.nodes {
        node.start().await;
    }
    all_alike(&cluster).await;

    // Each node that received a snapshot can become the leader.
    for place in [2, 1] {
        let body = json!({ "node": cluster.nodes[place].id });
        eventually(LIMIT, "it leads", async || {
            cluster.nodes[0].try_post("/api/cluster/transfer", &body).await?.success()
        })
        .await;
        write_documents(&cluster.nodes[place], &format!("led-by-{place}"), 20).await;
        // The snapshot included the idempotency keys and the credentials.
        assert_eq!(once(&cluster.nodes[place]).await, first_answer);
        let anonymous = cluster.nodes[place].anonymous("GET", "/api/dbs");
        cluster.nodes[place].send(anonymous).await.error("unauthorized");
        let token = cluster.nodes[place].anonymous("GET", "/api/dbs");
        let token = token.header("Authorization", login["token"].as_str().unwrap());
        cluster.nodes[place].send(token).await.ok();
    }
    all_alike(&cluster).await;
}

/// Returns as soon as the node is writing a snapshot into the next generation of its state directory.
async fn receiving(node: &Node) {
    let state = node.dir().join("data/state");
    let limit = Instant::now() + LIMIT;
    loop {
        let current = std::fs::read_to_string(state.join("CURRENT")).unwrap_or_default();
        let current: u64 = current.split(" ").next().unwrap_or_default().parse().unwrap_or(1);
        let next = state.join((current + 1).to_string());
        if next.exists() && node.log().matches("receiving a snapshot").count() > 0 {
            return;
        }
        assert!(Instant::now() < limit, "no snapshot comes: {}", node.log_tail(20));
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

/// The generation of the node's current state. It starts at 1 and increases when a snapshot is installed.
fn generation(node: &Node) -> u64 {
    let current = std::fs::read_to_string(node.dir().join("data/state/CURRENT")).unwrap();
    current.split(" ").next().unwrap_or_default().parse().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_that_breaks_off_is_begun_again() {
    let mut cluster = all_but_one_of(3).await;
    write_documents(&cluster.nodes[0], "first", DOCUMENTS).await;
    write_megabytes(&cluster.nodes[0], "first", 24).await;
    purged_beyond(&cluster.nodes[0], 1).await;

    cluster.nodes[2].start().await;
    let body = json!({ "url": cluster.nodes[2].url() }).to_string();
    let register = cluster.nodes[0].request("POST", "/api/cluster/register").body(body);
    let registering = tokio::spawn(register.send());
    // Kill the receiver during the transfer.
    for round in 0..2 {
        receiving(&cluster.nodes[2]).await;
        cluster.nodes[2].kill();
        assert_eq!(generation(&cluster.nodes[2]), 1, "round {round}: the snapshot was in before the kill");
        cluster.nodes[2].start().await;
    }
    // Kill the sender during the transfer, and restart it.
    receiving(&cluster.nodes[2]).await;
    cluster.nodes[0].kill();
    let whole = generation(&cluster.nodes[2]) > 1;
    println!("the sender died in the middle: {}", !whole);
    cluster.nodes[0].start().await;
    registering.await.unwrap().ok();
    all_alike(&cluster).await;

    let mut left: Vec<_> = std::fs::read_dir(cluster.nodes[2].dir().join("data/state"))
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    left.sort();
    println!("state directories: {left:?}");
    for node in &mut cluster.nodes {
        node.kill();
    }
    for node in &mut cluster.nodes {
        node.start().await;
    }
    all_alike(&cluster).await;
    let left = std::fs::read_dir(cluster.nodes[2].dir().join("data/state")).unwrap().count();
    assert_eq!(left, 2, "one state and its pointer");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_waits_for_its_snapshot_passes_writes_on_to_a_leader_that_is_new_or_has_moved() {
    let mut cluster = all_but_one_of(4).await;
    // In protected mode a node must catch up before it serves, because a password may have been set meanwhile.
    log_in(&mut cluster).await;
    cluster.nodes[2].catch_up().await;
    cluster.nodes[2].stop_gracefully().await;
    cluster.nodes[3].start().await;
    cluster.register(3).await;

    write_megabytes(&cluster.nodes[0], "first", 24).await;
    write_documents(&cluster.nodes[0], "first", DOCUMENTS).await;
    for place in [0, 1, 3] {
        purged_beyond(&cluster.nodes[place], 2 * RETAINED).await;
    }
    eventually(LIMIT, "one leads whom node3 has never heard of", async || {
        let asked = cluster.nodes[0].request("POST", "/api/cluster/transfer").body(r#"{"node":"node4"}"#);
        send(asked).await?.success()
    })
    .await;
    // A slow disk keeps the snapshot from being installed. Forwarding a write does not touch the disk.
    let disk = SlowDisk::install(&mut cluster.nodes[2]);
    let writes_meanwhile = async |node: &mut Node| {
        let before = snapshots(node);
        disk.set_delay_ms(200);
        node.launch();
        let comes = async || if snapshots(node) > before { Ok(()) } else { Err(node.log_tail(5)) };
        eventually(LIMIT, "a snapshot comes", comes).await;
        disk.set_delay_ms(60_000);
        let document = "/api/doc?db=shop&col=marks&id=meanwhile&timeout=20";
        node.put(document, "{}").await.ok();
        node.send(node.request("PATCH", document).body(r#"{"n":1}"#)).await.ok();
        node.delete(document).await.ok();

        node.kill();
        assert_eq!(generation(node), 1, "the write has waited for the snapshot");
    };
    writes_meanwhile(&mut cluster.nodes[2]).await;

    // The other nodes change their ports without this node learning of it.
    for place in [0, 1, 3] {
        cluster.nodes[place].kill();
        cluster.nodes[place].move_port();
    }
    let peers = [0, 1, 3].map(|place| cluster.nodes[place].url());
    for place in [0, 1, 3] {
        cluster.nodes[place].configure("Peers", json!(peers));
        cluster.nodes[place].start().await;
    }
    cluster.confirm_moves().await;
    cluster.nodes[2].configure("Peers", json!(peers));
    eventually(2 * LIMIT, "Raft has the leader where it is", async || {
        let asked = |node: &Node| {
            send(node.request("PUT", "/api/doc?db=shop&col=marks&id=x&forward=false&timeout=1").body("{}"))
        };
        let told = asked(&cluster.nodes[0]).await?.body + &asked(&cluster.nodes[1]).await?.body;
        if peers.iter().any(|url| told.contains(url)) { Ok(()) } else { Err(told) }
    })
    .await;
    writes_meanwhile(&mut cluster.nodes[2]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_node_says_that_its_data_have_not_come_yet() {
    let mut cluster = Cluster::unregistered(|number| {
        let mut config = crate::common::member_config(&format!("node{number}"), number == 1);
        config["LogRetainEntries"] = RETAINED.into();
        config["AdminPassword"] = "correct horse".into();
        config["ClusterSecret"] = "a secret of both of these nodes".into();
        (number <= 2).then_some(config)
    })
    .await;
    for node in &mut cluster.nodes {
        node.authorize(format!("Basic {}", BASE64.encode("admin:correct horse")));
        node.start().await;
    }
    let (old, new) = (&cluster.nodes[0], &cluster.nodes[1]);
    write_small(old, 250).await;
    write_megabytes(old, "first", 24).await;
    purged_beyond(old, 1).await;

    let register = old.request("POST", "/api/cluster/register").body(json!({ "url": new.url() }).to_string());
    let registering = tokio::spawn(register.send());
    receiving(new).await;
    old.pause();
    assert_eq!(generation(new), 1, "the snapshot was in before the sender hung");
    let refused = new.post("/api/doc?db=shop&col=marks", "{}").await;
    refused.error("unavailable");
    assert!(refused.body.contains("has not received the cluster's data yet"), "{}", refused.body);
    // It has nothing to answer a local read from.
    for bound in ["", "&max_lag=1000"] {
        let empty = new.get(&format!("/api/dbs?consistency=local{bound}")).await;
        empty.error("unavailable");
        assert!(empty.body.contains("has not received the cluster's data yet"), "{}", empty.body);
    }
    new.get("/api/dbs?consistency=local&min_index=1&timeout=0.2").await.error("timeout");

    old.resume();
    registering.await.unwrap().ok();
    eventually(LIMIT, "it takes writes", async || {
        send(new.request("POST", "/api/doc?db=shop&col=marks").body("{}")).await?.success()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sender_that_hangs_is_replaced_by_the_next_leader() {
    let mut cluster = all_but_one_of(4).await;
    write_documents(&cluster.nodes[0], "first", DOCUMENTS).await;
    write_megabytes(&cluster.nodes[0], "first", 24).await;
    for node in &cluster.nodes[..3] {
        purged_beyond(node, 1).await;
    }
    cluster.nodes[3].start().await;
    let body = json!({ "url": cluster.nodes[3].url() }).to_string();
    let register = cluster.nodes[0].request("POST", "/api/cluster/register").body(body);
    let registering = tokio::spawn(register.send());
    receiving(&cluster.nodes[3]).await;
    cluster.nodes[0].pause();
    assert_eq!(generation(&cluster.nodes[3]), 1, "the snapshot was in before the leader hung");

    // The next leader sends its own snapshot while the old leader's stream is still open.
    // Ask only the voters for the leader, because the new node does not know it yet.
    let new = eventually(LIMIT, "another leader is known", async || {
        let mut leaders = Vec::new();
        for node in &cluster.nodes[1..3] {
            leaders.push(node.try_get("/api/cluster").await?.success()?["leaderId"].clone());
        }
        let place = cluster.nodes[1..3].iter().position(|node| leaders.iter().all(|leader| *leader == node.id));
        place.map(|place| place + 1).ok_or_else(|| format!("{leaders:?}"))
    })
    .await;
    write_documents(&cluster.nodes[new], "second", 50).await;
    eventually(2 * LIMIT, "the new node votes", async || {
        let view = cluster.nodes[new].try_get("/api/cluster").await?.success()?;
        let nodes = view["nodes"].as_array().unwrap();
        let votes = nodes.iter().any(|node| node["id"] == "node4" && node["voter"] == true);
        if votes { Ok(()) } else { Err(view.to_string()) }
    })
    .await;
    println!("node4 was sent {} snapshots", snapshots(&cluster.nodes[3]));
    cluster.nodes[0].resume();
    registering.await.unwrap().ok();
    all_alike(&cluster).await;
    write_documents(&cluster.nodes[new], "third", 50).await;
    for node in &mut cluster.nodes {
        node.kill();
    }
    for node in &mut cluster.nodes {
        node.start().await;
    }
    all_alike(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_waits_for_the_receiver_of_a_snapshot() {
    let mut cluster = Cluster::unregistered(|number| {
        let mut config = crate::common::member_config(&format!("node{number}"), number == 1);
        config["LogRetainEntries"] = RETAINED.into();
        config["LogRetainBytes"] = (8 << 20).into();
        (number <= 2).then_some(config)
    })
    .await;
    cluster.nodes[0].start().await;
    write_small(&cluster.nodes[0], 400).await;
    write_megabytes(&cluster.nodes[0], "first", 24).await;
    purged_beyond(&cluster.nodes[0], 1).await;

    cluster.nodes[1].start().await;
    let body = json!({ "url": cluster.nodes[1].url() }).to_string();
    let register = cluster.nodes[0].request("POST", "/api/cluster/register").body(body);
    let registering = tokio::spawn(register.send());
    receiving(&cluster.nodes[1]).await;
    cluster.nodes[1].pause();
    assert_eq!(generation(&cluster.nodes[1]), 1, "the snapshot was in before the receiver hung");
    // While the receiver is paused, write many times the log retention. Two checkpoints give the purge a chance to run.
    let index: u64 = cluster.nodes[0].metric("jettra_raft_applied_index").await.unwrap();
    for (writes, durable) in [(400, index + 300), (200, index + 500)] {
        write_small(&cluster.nodes[0], writes).await;
        eventually(LIMIT, "a durable point is made", async || {
            let at: u64 = cluster.nodes[0].metric("jettra_raft_durable_index").await?;
            if at >= durable { Ok(()) } else { Err(format!("{at}, wanted {durable}")) }
        })
        .await;
    }
    cluster.nodes[1].resume();
    registering.await.unwrap().ok();
    all_alike(&cluster).await;
    // Transfers are not counted: the sender restarts one whose receiver hangs for 10 s, and the writes may take that long.
    assert_eq!(cluster.nodes[0].log().matches("the snapshot is installed").count(), 1, "one snapshot was enough");
}

/// Closed-loop writers: each sends its next write as soon as the previous one is acknowledged.
struct Load {
    stop: Arc<AtomicBool>,
    /// Each task returns the completion time and the latency of its writes.
    clients: Vec<tokio::task::JoinHandle<Vec<(Instant, Duration)>>>,
}

impl Load {
    fn start(node: &Node, clients: usize) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let clients = (0..clients).map(|client| {
            let (stop, http) = (stop.clone(), Http::new(LIMIT));
            let url = format!("{}/api/doc?db=shop&col=large", node.url());
            tokio::spawn(async move {
                let mut acknowledged = Vec::new();
                for number in 0.. {
                    let body = json!({ "_id": format!("{client}-{number}"), "text": &text(1)[..200] }).to_string();
                    let asked = Instant::now();
                    send(http.request(Method::POST, &url).body(body)).await.unwrap().ok();
                    acknowledged.push((Instant::now(), asked.elapsed()));
                    if stop.load(Ordering::Relaxed) {
                        break;
                    }
                }
                acknowledged
            })
        });
        Load { clients: clients.collect(), stop }
    }

    async fn stop(self) -> Vec<(Instant, Duration)> {
        self.stop.store(true, Ordering::Relaxed);
        let all = futures_util::future::join_all(self.clients).await;
        all.into_iter().flat_map(|client| client.unwrap()).collect()
    }
}

/// Writes `writes / 2` small documents twice each.
async fn write_small(node: &Node, writes: usize) {
    let next = AtomicUsize::new(0);
    let write = async || {
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            if number >= writes / 2 {
                return;
            }
            let document = format!("/api/doc?db=shop&col=orders&id={number:07}");
            for state in 0..2 {
                node.put(&document, json!({ "n": number, "state": state, "text": &text(1)[..200] })).await.ok();
            }
        }
    };
    futures_util::future::join_all((0..64).map(|_| write())).await;
}
