//! Three identical nodes with `BootstrapExpect` start in random order, some with emptied directories.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::{Duration, Instant, UNIX_EPOCH};

use serde_json::json;

use super::{DOCS, SECRET, assert_serves_no_data, cluster_id, doctor_reports, identical, read, write};
use crate::common::{Cluster, Node};

const STARTS_PER_CLUSTER: u64 = 4;

struct Random(DefaultHasher);

impl Random {
    fn below(&mut self, end: u64) -> u64 {
        end.hash(&mut self.0);
        self.0.finish() % end
    }

    fn order(&mut self) -> [usize; 3] {
        let mut order = [0, 1, 2];
        order.sort_by_cached_key(|_| self.below(u64::MAX));
        order
    }

    /// Either no pause, or one that may outlast the time for which a node listens before it creates a cluster.
    fn pause(&mut self) -> Duration {
        Duration::from_millis(self.below(2) * self.below(2_500))
    }
}

/// Founds a cluster, while one founder crashes at some step.
async fn found(cluster: &mut Cluster, random: &mut Random) {
    for place in random.order() {
        cluster.nodes[place].start().await;
        tokio::time::sleep(random.pause()).await;
    }
    tokio::time::sleep(random.pause()).await;
    cluster.nodes[random.order()[0]].restart().await;
}

/// Checks that no running node is in another cluster or denies that `document` exists.
async fn check(cluster: &Cluster, id: &str, document: &str) {
    let checks = cluster.nodes.iter().filter(|node| node.is_running()).map(async |node| {
        let path = format!("{DOCS}&id={document}&timeout=1");
        let (seen, response) = tokio::join!(cluster_id(node), node.get(&path));
        assert!(seen.as_ref().is_none_or(|seen| seen == id), "{} is in cluster {seen:?}, not {id}", node.id);
        assert!(matches!(response.status, 200 | 503 | 504), "{}: {}", node.id, response.summary());
    });
    futures_util::future::join_all(checks).await;
}

/// Founds a cluster and restarts it with none, one and two of its directories emptied.
async fn life_of_a_cluster(seed: u64) {
    println!("FORMATION_SEED={seed}");
    let mut random = Random(DefaultHasher::new());
    seed.hash(&mut random.0);
    let secret = (random.below(4) > 0).then_some(SECRET);
    let mut cluster = identical(3, json!({ "BootstrapExpect": 3, "ClusterSecret": secret })).await;
    found(&mut cluster, &mut random).await;
    write(&cluster.nodes[0], "first").await;
    let id = cluster_id(&cluster.nodes[0]).await.unwrap();
    for count in 0..3 {
        let document = format!("before-{count}");
        cluster.settled().await;
        write(&cluster.nodes[random.order()[0]], &document).await;
        cluster.nodes.iter_mut().for_each(Node::kill);
        let order = random.order();
        let emptied = &order[..count];
        emptied.iter().for_each(|place| cluster.nodes[*place].wipe());
        for place in random.order() {
            cluster.nodes[place].start().await;
            let end = Instant::now() + random.pause();
            // A check can take longer than the pause, while it waits for a leader.
            while tokio::time::timeout_at(end.into(), check(&cluster, &id, &document)).await.is_ok() {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
        // One emptied member is replaced, but two leave no majority that could remove them.
        for place in emptied.iter().filter(|_| count == 2) {
            doctor_reports(&cluster.nodes[*place], "counts it as the member").await;
            assert_serves_no_data(&cluster.nodes[*place]).await;
        }
        check(&cluster, &id, &document).await;
        if count < 2 {
            for node in &cluster.nodes {
                read(node, "first").await;
                read(node, &document).await;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn starts_with_emptied_directories_give_one_cluster_and_no_wrong_read() {
    life_of_a_cluster(1).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes about ten minutes"]
async fn soak_100_starts_give_one_cluster_and_no_wrong_read() {
    let fresh = UNIX_EPOCH.elapsed().unwrap().as_secs();
    let first = std::env::var("FORMATION_SEED").map_or(fresh, |seed| seed.parse().unwrap());
    for seed in first..first + 100 / STARTS_PER_CLUSTER {
        life_of_a_cluster(seed).await;
    }
}
