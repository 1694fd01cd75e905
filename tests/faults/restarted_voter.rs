//! A voter forgets the lease that it granted when it restarts, so it must not vote for one election timeout.
//!
//! Fault runs cannot check this: a lease lasts at most 100 ms, and a restart and an election take longer.

use std::time::{Duration, Instant};

use serde_json::json;

use crate::common::{Cluster, Node};

const ELECTION_MAX: Duration = Duration::from_secs(6);

/// Restarts a follower and kills the leader. Returns whether the follower helped to elect a new leader less than
/// [`ELECTION_MAX`] after its restart. A slow machine can hide an early vote, but cannot cause one.
pub async fn votes_early(prepare_follower: impl FnOnce(&mut Node)) -> bool {
    let settings = json!({ "ElectionMinMs": 1000, "ElectionMaxMs": ELECTION_MAX.as_millis() });
    let mut cluster = Cluster::start_with(3, settings).await;
    let (leader, follower) = (cluster.leader().await, cluster.followers().await[0]);
    cluster.nodes[follower].kill();
    prepare_follower(&mut cluster.nodes[follower]);

    let restarted = Instant::now();
    cluster.nodes[follower].start().await;
    cluster.settled().await;
    cluster.nodes[leader].kill();
    cluster.leader_other_than(leader).await;
    println!("a new leader was elected {:?} after the restart", restarted.elapsed());
    restarted.elapsed() < ELECTION_MAX
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restarted_voter_waits_one_election_timeout() {
    assert!(!votes_early(|_| {}).await);
}
