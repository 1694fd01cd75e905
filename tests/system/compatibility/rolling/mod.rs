//! Clusters that mix a release with this version. No timing is configured, so each runs with its own defaults.

mod consensus;
mod libraries;
mod load;
mod lower_level;
mod mongo;
mod network;

use std::path::PathBuf;

use futures_util::future::join_all;
use serde_json::{Value, json};

use self::load::Load;
use self::network::{Network, Partition};
use super::released::{Release, V0_7};
use crate::common::{Cluster, LIMIT, SECOND, eventually, free_ports, send, supported_level};
use crate::storage::archive_recovery::Site;
use crate::storage::continuous::{URL, archived};

/// Three nodes of a release that are not started yet.
async fn released_nodes(release: &'static Release) -> Cluster {
    let server = release.server().await;
    let mut cluster = Cluster::unregistered(|number| {
        (number <= 3).then(|| {
            json!({
                "Host": "127.0.0.1", "distributed": true, "NodeID": format!("node{number}"), "Bootstrap": number == 1,
                "ClusterSecret": "the secret of a cluster with two versions",
            })
        })
    })
    .await;
    for node in &mut cluster.nodes {
        node.run_program(Some(server.clone()));
        node.configure("MongoPort", free_ports(1));
    }
    cluster
}

async fn start(cluster: &mut Cluster) {
    for node in &mut cluster.nodes {
        node.start().await;
    }
    cluster.register(1).await;
    cluster.register(2).await;
    cluster.settled().await;
}

/// Restarts a node with another binary, as the upgrade guide describes. `None` is this version.
async fn replace(cluster: &mut Cluster, place: usize, program: Option<PathBuf>) {
    let node = &mut cluster.nodes[place];
    assert!(node.stop_gracefully().await.0.success());
    node.run_program(program);
    node.start().await;
    eventually(LIMIT, "the node is ready", async || match node.try_get("/readyz").await? {
        response if response.status == 200 => Ok(()),
        response => Err(response.summary()),
    })
    .await;
    cluster.settled().await;
}

async fn make_leader(cluster: &Cluster, place: usize) {
    let node = &cluster.nodes[place];
    eventually(LIMIT, "leadership is transferred", async || {
        if node.try_get("/api/cluster").await?.success()?["state"] == "LEADER" {
            return Ok(());
        }
        Err(node.try_post("/api/cluster/transfer", json!({ "node": node.id })).await?.summary())
    })
    .await;
    cluster.settled().await;
}

/// The value of `field` in each node's view of the cluster.
async fn views(cluster: &Cluster, field: &str) -> Vec<Value> {
    join_all(cluster.nodes.iter().map(async |node| node.get("/api/cluster").await.ok()[field].clone())).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_8e58ecf0_upgrade_under_load_with_a_rollback() {
    let level = supported_level();
    let mut cluster = released_nodes(&V0_7).await;
    let site = Site::new().await;
    cluster.nodes.iter_mut().for_each(|node| site.bucket.admit(node));
    start(&mut cluster).await;

    let schedule = json!({ "every": "1h", "to": URL, "continuous": true });
    cluster.nodes[0].put("/api/backup/schedule", schedule).await.ok();
    archived(&cluster.nodes[0], 1).await;

    let mut load = Load::start(&cluster).await;
    let mut verify_under = async |cluster: &Cluster, leader: usize| {
        make_leader(cluster, leader).await;
        load.progress().await;
        cluster.digests_agree().await;
    };

    // One new node, under an old leader and as the leader.
    replace(&mut cluster, 2, None).await;
    verify_under(&cluster, 0).await;
    verify_under(&cluster, 2).await;
    // One old node, which keeps the level from being raised.
    replace(&mut cluster, 1, None).await;
    verify_under(&cluster, 0).await;
    for node in &cluster.nodes {
        node.post("/api/cluster/upgrade", json!({ "featureLevel": level })).await.error("conflict");
    }
    replace(&mut cluster, 0, None).await;
    verify_under(&cluster, 1).await;

    // Until the level is raised, the old binary opens what the new one wrote.
    for place in 0..3 {
        replace(&mut cluster, place, Some(V0_7.server().await)).await;
    }
    verify_under(&cluster, 1).await;
    assert_eq!(views(&cluster, "featureLevel").await, [V0_7.level; 3]);

    for place in 0..3 {
        replace(&mut cluster, place, None).await;
    }
    assert_eq!(cluster.nodes[0].post("/api/cluster/upgrade", "").await.ok()["featureLevel"], level);
    verify_under(&cluster, 2).await;
    assert_eq!(views(&cluster, "featureLevel").await, [level; 3]);
    load.stop_and_verify(&cluster).await;

    let leader = &cluster.nodes[2];
    let last = leader.post("/api/doc?db=last&col=c", json!({})).await.ok();
    archived(leader, last["rev"].as_u64().unwrap()).await;
    site.run(&["backup", "verify", URL, "--replay"]).await.unwrap();

    // After the raise, the old binary refuses the directory.
    let node = &mut cluster.nodes[0];
    node.stop_gracefully().await;
    node.run_program(Some(V0_7.server().await));
    node.launch();
    assert_eq!(node.wait_for_exit(LIMIT).await.code(), Some(2));
    assert!(node.log_tail(3).contains(&format!("feature level {level}")), "{}", node.log_tail(3));
}

/// Writes increasing values through the two old nodes. After each acknowledgement, a lease read on any running node
/// must return that value or fail.
async fn assert_lease_reads_are_fresh(cluster: &Cluster, counter: &mut u64) {
    const DOCUMENT: &str = "/api/doc?db=lease&col=counter&id=c";
    let mut served = 0;
    for writer in [1, 2, 1, 2, 1, 2] {
        *counter += 1;
        let value = json!({ "_id": "c", "value": *counter });
        eventually(LIMIT, "a write is acknowledged", async || {
            let request = cluster.nodes[writer].request("PUT", &format!("{DOCUMENT}&timeout=2s"));
            send(request.header("Idempotency-Key", *counter).body(value.to_string())).await?.success()
        })
        .await;
        let running = || cluster.nodes.iter().filter(|node| node.is_running());
        let path = format!("{DOCUMENT}&consistency=lease&timeout=500ms");
        for (node, response) in running().zip(join_all(running().map(|node| node.get(&path))).await) {
            if response.status == 200 {
                assert_eq!(response.ok(), value, "{} served a stale lease read", node.id);
                served += 1;
            } else {
                // This limit is too short to show that the leader has failed, which only the old nodes claim.
                response.error(if response.status == 504 { "timeout" } else { "no_leader" });
            }
        }
    }
    assert!(served > 0, "no lease read was served");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_8e58ecf0_new_leader_with_two_old_followers() {
    let mut cluster = released_nodes(&V0_7).await;
    let network = Network::between(&mut cluster);
    start(&mut cluster).await;
    replace(&mut cluster, 0, None).await;
    make_leader(&cluster, 0).await;

    // The new leader's heartbeats must arrive within the old followers' election timeout.
    let terms = views(&cluster, "term").await;
    tokio::time::sleep(15 * SECOND).await;
    assert_eq!(views(&cluster, "term").await, terms, "an election took place in an idle cluster");

    // The new leader's lease must end before the old followers vote for another leader.
    let mut counter = 0;
    for _ in 0..3 {
        for partition in [Some(Partition::Drop), Some(Partition::Refuse), None] {
            make_leader(&cluster, 0).await;
            assert_lease_reads_are_fresh(&cluster, &mut counter).await;
            match partition {
                Some(partition) => network.isolate(0, partition),
                None => cluster.nodes[0].kill(),
            }
            assert_lease_reads_are_fresh(&cluster, &mut counter).await;
            assert_ne!(cluster.leader().await, 0);
            match partition {
                Some(_) => network.heal(),
                None => cluster.nodes[0].start().await,
            }
            assert_lease_reads_are_fresh(&cluster, &mut counter).await;
            cluster.settled().await;
        }
    }
    cluster.digests_agree().await;
}
