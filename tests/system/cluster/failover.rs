//! Acknowledged writes are applied exactly once, although nodes are killed, paused or stopped under load.
//!
//! Timings are printed, but checked only against generous limits, because the machine may be busy.

use std::time::{Duration, Instant};

use crate::common::{Acknowledged, Cluster, Node, SECOND, Writers, eventually};

/// The number of concurrent writers.
const CLIENTS: usize = 8;
/// The writes to wait for before and after a fault.
const WRITES: u64 = 80;

/// The limit for the median duration of many failovers. A few samples would measure the machine's load instead.
const MAX_MEDIAN_FAILOVER: Duration = Duration::from_secs(5);

/// Waits until `at_least` documents exist, so that the fault hits a cluster under load. Returns the count.
async fn under_load(node: &Node, at_least: u64) -> u64 {
    eventually(30 * SECOND, "the writers are at work", async || {
        let count = node.try_get("/api/count?db=proof&col=writes").await?.success()?["count"].as_u64().unwrap();
        if count >= at_least { Ok(count) } else { Err(format!("{count} documents")) }
    })
    .await
}

/// The longest gap between acknowledgements that starts at most 0.5 s after `fault`. The margin allows for responses
/// that were already in flight.
fn outage(all: &[Acknowledged], fault: Instant) -> Duration {
    let last_before = all.partition_point(|acknowledged| acknowledged.at < fault).saturating_sub(1);
    let gaps = all[last_before..].windows(2).take_while(|pair| pair[0].at < fault + SECOND / 2);
    gaps.map(|pair| pair[1].at - pair[0].at).max().expect("writing went on")
}

fn median(mut times: Vec<Duration>) -> Duration {
    times.sort();
    times[times.len() / 2]
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_writes_survive_a_kill_of_the_leader() {
    leader_killed(2).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "repeats the same fault"]
async fn soak_kill_9_of_the_leader_twenty_times() {
    assert!(leader_killed(20).await < MAX_MEDIAN_FAILOVER, "writing took too long to go on");
}

/// Returns the median outage.
async fn leader_killed(times: usize) -> Duration {
    let mut cluster = Cluster::start(3).await;
    let mut outages = Vec::new();
    let mut all = Vec::new();
    for round in 0..times {
        let writers = Writers::start(&cluster, CLIENTS, &format!("kill-{round}"));
        let leader = cluster.leader().await;
        let before = under_load(&cluster.nodes[leader], all.len() as u64 + WRITES).await;

        let fault = Instant::now();
        cluster.nodes[leader].kill();
        let new = cluster.leader_other_than(leader).await;
        under_load(&cluster.nodes[new], before + WRITES).await;

        cluster.nodes[leader].restart().await;
        eventually(30 * SECOND, "the old leader is back as a follower", async || {
            let view = cluster.nodes[leader].try_get("/api/cluster").await?.success()?;
            if view["state"] == "FOLLOWER" { Ok(()) } else { Err(view.to_string()) }
        })
        .await;
        let acknowledged = writers.stop().await;
        outages.push(outage(&acknowledged, fault));
        all.extend(acknowledged);
        cluster.settled().await;
    }
    println!("no acknowledgement for {outages:?}; median {:?}; {} writes", median(outages.clone()), all.len());
    Acknowledged::all_on_every_node(&all, &cluster).await;
    median(outages)
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_writes_survive_a_kill_of_all_nodes() {
    all_killed(1, "fjall").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn kill_9_of_all_nodes_that_store_with_sled() {
    all_killed(1, "sled").await;
}

/// `cargo test --release --test system -- --ignored --nocapture fifty_times`
#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes many minutes"]
async fn soak_kill_9_of_all_nodes_fifty_times() {
    all_killed(50, "fjall").await;
    all_killed(50, "sled").await;
}

async fn all_killed(times: usize, engine: &str) {
    let mut cluster = Cluster::start_with(3, serde_json::json!({ "StorageEngine": engine })).await;
    let mut all = Vec::new();
    for round in 0..times {
        let writers = Writers::start(&cluster, CLIENTS, &format!("all-{round}"));
        under_load(&cluster.nodes[round % 3], all.len() as u64 + WRITES).await;
        cluster.nodes.iter_mut().for_each(Node::kill);
        let acknowledged = writers.stop().await;

        // Launch all nodes without waiting, since none can serve before a majority is up.
        cluster.nodes.iter_mut().for_each(Node::launch);
        cluster.leader().await;
        cluster.settled().await;
        Acknowledged::all_on_every_node(&acknowledged, &cluster).await;
        all.extend(acknowledged);
    }
    Acknowledged::all_on_every_node(&all, &cluster).await;
    cluster.digests_agree().await;
    println!("{} writes acknowledged, none lost in {times} kills of all nodes, and all nodes hold the same", all.len());
}

#[tokio::test(flavor = "multi_thread")]
async fn sigterm_of_the_leader_hands_over() {
    let mut cluster = Cluster::start(3).await;
    let mut outages = Vec::new();
    let mut all = Vec::new();
    for round in 0..2 {
        let writers = Writers::start(&cluster, CLIENTS, &format!("term-{round}"));
        let leader = cluster.leader().await;
        let before = under_load(&cluster.nodes[leader], all.len() as u64 + WRITES).await;

        let fault = Instant::now();
        let (status, _) = cluster.nodes[leader].stop_gracefully().await;
        assert_eq!(status.code(), Some(0), "ended with {status}");
        let new = cluster.leader_other_than(leader).await;
        under_load(&cluster.nodes[new], before + WRITES).await;

        cluster.nodes[leader].restart().await;
        cluster.settled().await;
        let acknowledged = writers.stop().await;
        outages.push(outage(&acknowledged, fault));
        all.extend(acknowledged);
    }
    println!("no acknowledgement for {outages:?}; {} writes", all.len());
    Acknowledged::all_on_every_node(&all, &cluster).await;
    assert!(cluster.nodes.iter().any(|node| node.log().contains("transferring leadership")), "no leader handed over");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_signal_ends_a_node_at_once() {
    // After one signal, the node would drain for an hour.
    let mut cluster = Cluster::start_with(3, serde_json::json!({ "DrainMs": 3_600_000 })).await;
    // Without a majority the write cannot commit, so a graceful shutdown has to wait for it.
    let leader = cluster.leader().await;
    for place in cluster.followers().await {
        cluster.nodes[place].pause();
    }
    let node = &mut cluster.nodes[leader];
    let write = node.request("POST", "/api/doc?db=proof&col=writes").body("{}");
    let waiting = tokio::spawn(write.send());
    node.signal(nix::sys::signal::Signal::SIGTERM);
    node.signal(nix::sys::signal::Signal::SIGINT);
    let status = node.wait_for_exit(30 * SECOND).await;
    assert_eq!(status.code(), Some(130), "ended with {status}");
    waiting.abort();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_the_next_leader_discards_is_answered_in_plain_words() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let old = cluster.nodes.remove(leader);
    let metric = async |node: &Node, name: &str| {
        let text = node.try_get("/metrics").await?.body;
        let value = text.lines().find_map(|line| line.strip_prefix(name)?.trim().parse::<f64>().ok());
        value.ok_or_else(|| format!("no {name}: {text}"))
    };
    old.post("/api/doc?db=proof&col=writes", "{}").await.ok();
    // Kill the followers. If they were only paused, they would receive the entry when they resume.
    for node in &mut cluster.nodes {
        node.kill();
    }
    let before = metric(&old, "jettra_raft_last_index ").await.unwrap();
    let request = old.request("POST", "/api/doc?db=proof&col=writes&timeout=60s").body(r#"{"_id":"lost"}"#);
    let write = tokio::spawn(crate::common::send(request));
    eventually(10 * SECOND, "the write is in the log", async || {
        match metric(&old, "jettra_raft_last_index ").await? {
            last if last > before => Ok(()),
            last => Err(last.to_string()),
        }
    })
    .await;
    old.pause();
    for node in &mut cluster.nodes {
        node.start().await;
    }
    eventually(30 * SECOND, "the others go on", async || {
        cluster.nodes[0].try_post("/api/doc?db=proof&col=writes", r#"{"_id":"next"}"#).await?.success()
    })
    .await;
    old.resume();
    // `send` also checks that the message contains no `Debug` output.
    let answer = write.await.unwrap().unwrap();
    let message = answer.error("timeout")["message"].as_str().unwrap().to_owned();
    assert!(message.contains("another node was elected") && message.contains("may or may not"), "{message}");
}
