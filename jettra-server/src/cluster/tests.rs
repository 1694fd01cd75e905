//! A node's own work.

use super::*;
use crate::cluster::local::identity::Membership;
use crate::raft::{Settings, SystemBackend};
use crate::sys::environment::Environment;

/// Creates a node that belongs to no cluster and has not opened its stores.
fn alone(dir: &std::path::Path) -> Arc<Cluster> {
    let raft = Settings {
        heartbeat: Duration::from_millis(50),
        election_min: Duration::from_millis(200),
        election_max: Duration::from_millis(400),
        retain_entries: 100,
        log_growth: Default::default(),
        in_flight_bytes: 1 << 20,
    };
    let options = Options {
        memory: crate::sys::memory::Memory::of(1 << 30).limits(),
        environment: Environment::system(),
        backend: Arc::new(SystemBackend),
        data_dir: dir.to_owned(),
        backup_dir: dir.join("backups"),
        url: "http://localhost:8080".to_owned(),
        port: 8080,
        zone: None,
        driver_port: None,
        driver_address: None,
        allowed_hosts: Vec::new(),
        distributed: true,
        drain: Duration::ZERO,
        holds_feature_level: false,
        bootstrap: false,
        bootstrap_expect: 0,
        inactive_after: Duration::from_secs(3),
        raft,
        storage: crate::storage::Options::default(),
        disk_reserve_bytes: 0,
        retain_bytes: 1 << 20,
        peers: Vec::new(),
    };
    let identity = Identity::load_or_create(dir, Some("node1"), &options.environment).unwrap();
    Cluster::new(options, identity, None, true, Tls::load(&Default::default()).unwrap()).unwrap()
}

#[tokio::test]
async fn work_that_dies_ends_the_node_with_its_name_and_work_that_is_done_does_not() {
    let dir = tempfile::tempdir().unwrap();
    let node = alone(dir.path());
    let mut stop = node.stopped();
    node.keep("the doctor", async {});
    node.keep("the sampler", async {
        tokio::task::yield_now().await;
        panic!("no figures")
    });
    let stopped = stop.wait_for(|stop| *stop != Stop::Running);
    let stopped = tokio::time::timeout(Duration::from_secs(20), stopped).await.unwrap().unwrap().clone();
    let Stop::Failed(why) = stopped else { panic!("{stopped:?}") };
    assert!(why.starts_with("the sampler panicked") && why.ends_with("no figures"), "{why}");
}

async fn start_raft(node: &Arc<Cluster>) -> Arc<Consensus> {
    let membership = Membership { cluster_id: "test".to_owned(), raft_id: 1 };
    node.local
        .identity
        .adopt(membership, crate::feature::supported(), Some(crate::peers::Secret::random()))
        .await
        .unwrap();
    node.open().await.unwrap()
}

/// Retry loops have no other pause, so they would spin.
#[tokio::test(flavor = "multi_thread")]
async fn a_wait_for_a_change_takes_its_time_after_raft_has_stopped() {
    const LIMIT: Duration = Duration::from_millis(50);
    let dir = tempfile::tempdir().unwrap();
    let node = alone(dir.path());
    let consensus = start_raft(&node).await;
    consensus.shutdown().await;

    // The last changes of the shutdown may still end a wait early.
    let started = tokio::time::Instant::now();
    for _ in 0..10 {
        consensus.changed(LIMIT).await;
    }
    assert!(started.elapsed() >= 5 * LIMIT, "{:?}", started.elapsed());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_panic_in_raft_stops_the_node() {
    let dir = tempfile::tempdir().unwrap();
    let node = alone(dir.path());
    let consensus = start_raft(&node).await;
    let mut stop = node.stopped();
    assert_eq!(*stop.borrow(), Stop::Running);

    consensus.raft().external_request(|_| panic!("a violated invariant")).await.unwrap();
    let stopped = stop.wait_for(|stop| *stop != Stop::Running);
    let stopped = tokio::time::timeout(Duration::from_secs(20), stopped).await.unwrap().unwrap().clone();
    assert!(matches!(&stopped, Stop::Failed(why) if why.contains("Raft has stopped")), "{stopped:?}");
}
