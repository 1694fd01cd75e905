//! Failover times and stability with the server's default timings, for a machine that does nothing else.
//!
//! Times are printed next to their targets and not asserted. `FAULTS_TRIALS` and `FAULTS_MINUTES` shorten a measurement.

use std::sync::Arc;
use std::time::{Duration, Instant};

use serde_json::json;
use tempfile::TempDir;
use tokio::task::JoinSet;

use crate::common::{Node, SECOND, SlowDisk, eventually};
use crate::environment::{Environment, separate};
use crate::machines::{Machine, Machines};
use crate::network::{Network, Pair};
use crate::workload::seed::Seed;
use crate::{apart, setting};

const VOTERS: usize = 3;
/// How long a trial waits for a write, or for the cluster to be complete again.
const GIVE_UP: Duration = Duration::from_secs(120);

/// A cluster with default settings and no load.
struct Lab {
    machines: Machines,
    network: Option<Network>,
    _dir: TempDir,
}

/// How the leader is lost.
#[derive(Clone, Copy)]
enum Loss {
    Crash,
    /// SIGSTOP: its kernel still acknowledges packets.
    Freeze,
    /// Nothing arrives from it or reaches it, as after a power failure.
    Cut,
}

impl Lab {
    async fn start(nodes: usize, network: Option<Network>, prepare: impl FnMut(usize, &mut Node)) -> Lab {
        let dir = tempfile::tempdir().unwrap();
        let machines = Machines::start(dir.path(), nodes, network.as_ref(), json!({}), prepare).await;
        Lab { machines, network, _dir: dir }
    }

    async fn in_namespaces(nodes: usize) -> Lab {
        Lab::start(nodes, Some(Network::of_packets(nodes, &Seed::new(1))), |_, _| {}).await
    }

    fn network(&self) -> &Network {
        self.network.as_ref().expect("a lab in namespaces")
    }

    /// Loses each node in turn as the leader, and prints how long writes were interrupted.
    async fn failovers(&self, what: &str, loss: Loss, target: Option<Duration>) {
        let mut times = Vec::new();
        for trial in 0..setting("FAULTS_TRIALS", 10) {
            let leader = &self.machines.all[trial % VOTERS];
            self.lead(leader).await;
            times.push(self.failover(leader, loss).await);
        }
        let trials = format!("{times:.3?}");
        times.sort();
        let median = (times[(times.len() - 1) / 2] + times[times.len() / 2]) / 2;
        let verdict = target.map_or_else(String::new, |target| {
            format!("; target {target:?} {}", if median <= target { "met" } else { "MISSED" })
        });
        println!("{what}: median {median:.3?}, maximum {:.3?}{verdict}\n  trials: {trials}", times[times.len() - 1]);
    }

    /// Makes `leader` the leader of a complete cluster that has been stable for a few election timeouts.
    async fn lead(&self, leader: &Machine) {
        let settling = 3 * self.machines.election_timeout();
        eventually(GIVE_UP, "the chosen node leads a stable cluster", async || {
            self.machines.are_whole(GIVE_UP).await?;
            leader.post("/api/cluster/transfer", json!({ "node": leader.name }), 30 * SECOND).await?;
            tokio::time::sleep(settling).await;
            for machine in &self.machines.all {
                machine.writes(10 * SECOND).await?;
            }
            let now = self.machines.leader().await;
            if now.as_ref().is_some_and(|now| now.place == leader.place) {
                Ok(())
            } else {
                Err(format!("{now:?} leads"))
            }
        })
        .await;
    }

    async fn failover(&self, leader: &Machine, loss: Loss) -> Duration {
        let others: Vec<Arc<Machine>> =
            self.machines.all.iter().filter(|other| other.place != leader.place).cloned().collect();
        let mut node = leader.node.lock().await;
        let lost = Instant::now();
        match loss {
            Loss::Crash => {
                node.kill();
                let took = first_write(&others, lost).await;
                node.start().await;
                took
            }
            Loss::Freeze => {
                node.pause();
                let took = first_write(&others, lost).await;
                node.resume();
                took
            }
            Loss::Cut => {
                let both_ways = |other: &Arc<Machine>| [(leader.place, other.place), (other.place, leader.place)];
                let pairs: Vec<Pair> = others.iter().flat_map(both_ways).collect();
                let _cut = self.network().links().cut(&pairs);
                first_write(&others, lost).await
            }
        }
    }
}

/// The time from `lost` until one of `machines` acknowledges a write. Each node gets one attempt at a time, because a
/// flood of them would delay the election, and another every 250 ms in case that one hangs on the lost leader.
async fn first_write(machines: &[Arc<Machine>], lost: Instant) -> Duration {
    let mut attempts = JoinSet::new();
    loop {
        assert!(lost.elapsed() < GIVE_UP, "no write within {GIVE_UP:?} of losing the leader");
        let next = Instant::now() + Duration::from_millis(250);
        for machine in machines {
            let machine = Arc::clone(machine);
            attempts.spawn(async move {
                while Instant::now() < next {
                    if machine.writes(10 * SECOND).await.is_ok() {
                        return Some(lost.elapsed());
                    }
                    tokio::time::sleep(Duration::from_millis(10)).await;
                }
                None
            });
        }
        while let Ok(Some(attempt)) = tokio::time::timeout_at(next.into(), attempts.join_next()).await {
            if let Some(took) = attempt.unwrap() {
                return took;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "a measurement"]
async fn manual_failover_on_loopback() {
    let lab = Lab::start(VOTERS, None, |_, _| {}).await;
    lab.failovers("loopback, leader killed", Loss::Crash, Some(Duration::from_millis(200))).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "a measurement"]
async fn manual_failover_with_slow_disks() {
    let prepare = |_, node: &mut Node| {
        SlowDisk::install(node);
    };
    let lab = Lab::start(VOTERS, None, prepare).await;
    for machine in &lab.machines.all {
        SlowDisk::in_dir(machine.dir()).set_delay_ms(500);
    }
    lab.failovers("500 ms fsync, leader killed", Loss::Crash, None).await;
}

#[test]
#[ignore = "a measurement; needs root and /dev/net/tun"]
fn manual_failover_in_regions() {
    apart::run("measurements::manual_failover_in_regions", async || {
        let lab = Lab::in_namespaces(VOTERS).await;
        let _regions = Environment::Regions.shape(lab.network().links(), VOTERS);
        lab.failovers("regions, leader killed", Loss::Crash, Some(Duration::from_millis(1_500))).await;
        lab.failovers("regions, leader frozen", Loss::Freeze, Some(5 * SECOND)).await;
        lab.failovers("regions, leader cut off", Loss::Cut, Some(5 * SECOND)).await;
    });
}

/// Three voters in regions and a read replica 150 ms from each, without writes.
#[test]
#[ignore = "a measurement; needs root and /dev/net/tun"]
fn manual_quiet_regions() {
    apart::run("measurements::manual_quiet_regions", async || {
        let lab = Lab::in_namespaces(VOTERS + 1).await;
        let (leader, replica) = (&lab.machines.all[1], &lab.machines.all[VOTERS]);
        let links = lab.network().links();
        let _regions = Environment::Regions.shape(links, VOTERS);
        let _far: Vec<_> = (0..VOTERS).map(|voter| separate(links, (voter, replica.place), 150)).collect();
        // A new leader has to open its connections over the long links, one of them of 150 ms to a voter.
        lab.lead(leader).await;
        leader.post("/api/cluster/demote", json!({ "node": replica.name }), 30 * SECOND).await.unwrap().ok();

        let first_term = leader.cluster().await.unwrap()["term"].as_u64().unwrap();
        let length = Duration::from_secs_f64(60.0 * setting("FAULTS_MINUTES", 10.0));
        let (began, mut samples, mut inactive, mut term) = (Instant::now(), 0, 0, first_term);
        while began.elapsed() < length {
            tokio::time::sleep(SECOND).await;
            let view = leader.get("/api/cluster", 10 * SECOND).await.unwrap().ok();
            let shown = view["nodes"].as_array().unwrap().iter().find(|node| node["id"] == replica.name).unwrap();
            let is_ready = replica.get("/readyz", 10 * SECOND).await.unwrap().status == 200;
            samples += 1;
            inactive += usize::from(shown["status"] != "ACTIVE" || !is_ready);
            term = view["term"].as_u64().unwrap();
        }
        let elections = term - first_term;
        println!("regions, {length:.0?} without writes: {elections} elections");
        println!("read replica at 150 ms: not ACTIVE or not ready in {inactive} of {samples} samples");
        assert_eq!((elections, inactive), (0, 0));
    });
}
