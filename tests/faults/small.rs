//! Scenarios in which one of three nodes dies or appears to be dead.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use serde_json::json;

use crate::clients::{self, prepare_updates};
use crate::common::{Cluster, LIMIT, Node, SECOND, eventually, member_config};
use crate::digests;
use crate::network::Network;
use crate::transport::Connector;
use crate::workload::checks::check;
use crate::workload::clients::indexed;
use crate::workload::directory::{Directory, Target};
use crate::workload::ending::Final;
use crate::workload::history::History;
use crate::workload::seed::Seed;
use crate::workload::{Options, Running};

/// Builds the clients' directory of the cluster's nodes.
fn directory(cluster: &Cluster) -> Directory {
    let directory = Directory::new(Connector, None);
    let target = |node: &Node| Target { name: node.id.clone(), url: node.url(), mongo_address: node.mongo_address() };
    directory.set(cluster.nodes.iter().map(target).collect());
    directory
}

/// Waits until the clients have completed `more` further operations.
async fn go_on(running: &Running, more: u64) {
    let (before, begun) = (running.counts().operations, Instant::now());
    while running.counts().operations < before + more {
        assert!(begun.elapsed() < 60 * SECOND, "{:?}", running.counts());
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// Runs the workload while `faults` executes, and returns the history and the final state.
async fn run(cluster: &mut Cluster, seed: u64, faults: impl AsyncFnOnce(&mut Cluster, &Running)) -> (History, Final) {
    let directory = directory(cluster);
    indexed::make(&directory).await;
    prepare_updates(&directory).await;
    let running =
        Running::start(&directory, &Seed::new(seed), Options { updates: true, ..Options::default() }, clients::start);
    faults(cluster, &running).await;
    let history = running.stop().await;
    let mut end = Final::gather(&directory, &history).await;
    end.digests = digests::compare(&directory).await;
    (history, end)
}

#[tokio::test(flavor = "multi_thread")]
async fn what_clients_saw_while_a_leader_was_killed_holds() {
    let mut cluster = Cluster::with_mongo_ports(3).await;
    let (history, end) = run(&mut cluster, 1, async |cluster, running| {
        go_on(running, 1_000).await;
        let leader = cluster.leader().await;
        cluster.nodes[leader].kill();
        go_on(running, 500).await;
        cluster.nodes[leader].restart().await;
        cluster.settled().await;
        go_on(running, 500).await;
    })
    .await;
    let report = check(&history, &end);
    println!("{report}");
    assert!(report.holds() && report.idle_workloads().next().is_none(), "{report}");
}

/// Starts three nodes that reach each other through controllable proxies.
async fn behind_doors() -> (Network, Cluster) {
    let network = Network::of_streams(3, &Seed::new(1)).unwrap();
    let mut cluster = Cluster::unregistered(|n| (n <= 3).then(|| member_config(&format!("node{n}"), n == 1))).await;
    for (place, node) in cluster.nodes[..3].iter_mut().enumerate() {
        network.connect(place, node);
        // A node behind a proxy is not handed the secret when it joins, so configure it.
        node.configure("ClusterSecret", "a secret of all nodes");
        node.start().await;
    }
    for place in 1..3 {
        cluster.register(place).await;
    }
    cluster.settled().await;
    (network, cluster)
}

/// One voter wrongly considers the leader dead and fails to replace it. Once it is in contact with the leader again, it must
/// not vote for another node, because the leader's lease depends on it. A stall of the test machine can cause a legitimate
/// election, so one success in five attempts is enough.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_one_voter_took_for_dead_keeps_it() {
    let (network, cluster) = behind_doors().await;
    let mut lost = Vec::new();
    while lost.len() < 5 {
        match keeps_its_place(&network, &cluster).await {
            Ok(()) => return,
            Err(why) => lost.push(why),
        }
        cluster.settled().await;
    }
    panic!("it lost its place in each round: {lost:#?}");
}

/// Checks that the leader stays in office after one voter considered it dead, even when the other voter is then partitioned.
async fn keeps_its_place(network: &Network, cluster: &Cluster) -> Result<(), String> {
    let leader = cluster.leader().await;
    let [one, other] = [1, 2].map(|next| (leader + next) % 3);
    let view = async || {
        let view = cluster.nodes[leader].get("/api/cluster").await.ok();
        (view["leaderId"].clone(), view["term"].clone())
    };
    let before = view().await;
    let still_leads = async |why: String| {
        let now = view().await;
        if now == before { Ok(()) } else { Err(format!("{now:?} after {before:?}, though {why}")) }
    };
    let expelled = network.links().expel_from(leader, one);
    // Wait long enough for the voter to give up on the leader and request a vote from the other one.
    tokio::time::sleep(SECOND).await;
    drop(expelled);
    cluster.settled().await;
    still_leads("the other one heard it all the time".into()).await?;

    let _apart = network.links().cut(&[(leader, other), (other, leader)]);
    let begun = Instant::now();
    while begun.elapsed() < 3 * SECOND {
        cluster.nodes[leader].post("/api/doc?db=proof&col=lease", r#"{"_id":"x"}"#).await.success()?;
        still_leads(format!("it was heard by {}", cluster.nodes[one].id)).await?;
    }
    Ok(())
}

/// Followers elect a new leader as soon as the old one's connections break and its port refuses connections. By then, the
/// old leader must have stopped serving lease reads.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_only_looks_dead_answers_nothing_old_by_its_lease() {
    let (network, cluster) = behind_doors().await;
    let written = AtomicU64::new(0);
    let counter = "/api/doc?db=proof&col=lease&id=counter";
    for round in 0..3 {
        let leader = cluster.leader().await;
        let (old, other) = (&cluster.nodes[leader], &cluster.nodes[(leader + 1) % 3]);
        let write = async |next: u64| {
            let answer = other.try_post("/api/doc?db=proof&col=lease", json!({ "_id": "counter", "n": next })).await;
            let written_now = answer.and_then(|answer| answer.success()).is_ok();
            if written_now {
                written.store(next, Ordering::SeqCst);
            }
            written_now
        };
        let first = (round + 1) * 1_000_000;
        eventually(LIMIT, "a whole cluster takes a write", async || {
            write(first).await.then_some(()).ok_or("refused".into())
        })
        .await;

        let expelled = network.links().expel(leader);
        let since = Instant::now();
        let writes = async {
            let (mut next, mut led_on) = (first, None);
            while since.elapsed() < 2 * SECOND || (led_on.is_none() && since.elapsed() < LIMIT) {
                next += 1;
                if write(next).await {
                    led_on.get_or_insert(since.elapsed());
                }
            }
            (next, led_on)
        };
        let reads = async {
            let mut answered = 0;
            while since.elapsed() < 2 * SECOND {
                let before = written.load(Ordering::SeqCst);
                let answer = old.try_get(&format!("{counter}&consistency=lease")).await;
                if let Ok(document) = answer.and_then(|answer| answer.success()) {
                    let read = document["n"].as_u64().unwrap();
                    assert!(read >= before, "read {read} after {before} was written, {:?} later", since.elapsed());
                    answered += 1;
                }
            }
            answered
        };
        let ((last, led_on), answered) = tokio::join!(writes, reads);
        println!("writes went on after {led_on:?}, up to {last}; the old leader answered {answered} reads");
        assert!(led_on.is_some(), "the others went on");
        drop(expelled);
        cluster.settled().await;
    }
}
