//! Faults that watch a node and kill it during a snapshot transfer or a log purge.

use std::ffi::OsString;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use super::volume::{drop_collection, write_document};
use super::{Aim, Fault, FaultTask, Which, millis, seconds, start};
use crate::machines::Machine;
use crate::world::World;

/// How long to wait for the targeted operation to start.
const START_TIMEOUT: Duration = seconds(15);

pub fn all() -> Vec<Box<dyn Fault>> {
    vec![
        Box::new(Snapshot { name: "killed receiving", step: Step::Receiving, later: millis(600) }),
        Box::new(Snapshot { name: "killed installing", step: Step::Installing, later: millis(40) }),
        Box::new(Snapshot { name: "killed sending", step: Step::Sending, later: millis(600) }),
        Box::new(Purging),
    ]
}

/// Keeps a follower down until it needs a snapshot, then kills the follower or the leader during the transfer.
struct Snapshot {
    name: &'static str,
    step: Step,
    /// The maximum delay between the start of the step and the kill.
    later: Duration,
}

/// A phase of a snapshot transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// The leader sends.
    Sending,
    /// The follower receives.
    Receiving,
    /// The follower replaces its state with the snapshot.
    Installing,
}

impl Fault for Snapshot {
    fn name(&self) -> &'static str {
        self.name
    }

    fn weight(&self) -> usize {
        4
    }

    fn aim(&self, aim: &mut Aim) -> Option<FaultTask> {
        let leader = aim.machine(Which::Leader)?;
        let follower = aim.machine(Which::Follower)?;
        let (world, entry, mut seed) = (aim.world.clone(), aim.entry.clone(), aim.seed.clone());
        let victim = if self.step == Step::Sending { leader.clone() } else { follower.clone() };
        let (step, later) = (self.step, seed.between(Duration::ZERO, self.later));
        Some(Box::pin(async move {
            let last = metric(&leader, "jettra_raft_last_index").await.unwrap_or(0.0);
            follower.node.lock().await.kill();
            entry.note(format!("{} is away until {} has purged behind it", follower.name, leader.name));
            let purged = write_until_purged(&world, &leader, last).await;
            let from = victim.log_length();
            if purged {
                follower.node.lock().await.launch();
            } else {
                entry.note("nothing was purged in time");
            }
            if purged && begins(&victim, from, step).await {
                tokio::time::sleep(later).await;
                victim.node.lock().await.kill();
                entry.note(format!("{} is killed, {} ms after {step:?} has begun", victim.name, later.as_millis()));
                world.rest(seed.between(Duration::ZERO, seconds(1))).await;
            }
            for machine in [&follower, &leader] {
                if !machine.node.lock().await.is_running() {
                    start(machine, &entry).await;
                }
            }
            answers(&follower, &world).await
        }))
    }
}

/// Waits until a launched node responds. Fails if the node exits or takes too long.
pub async fn answers(machine: &Machine, world: &World) -> Result<(), String> {
    let end = Instant::now() + seconds(30).mul_f64(world.starvation.factor());
    while machine.get("/livez", seconds(1)).await.is_err() {
        if machine.node.lock().await.has_ended() {
            return Err(format!("{} has ended by itself\n{}", machine.name, machine.node.lock().await.log_tail(20)));
        }
        if Instant::now() > end {
            return Err(format!("{} does not answer\n{}", machine.name, machine.node.lock().await.log_tail(20)));
        }
        tokio::time::sleep(millis(20)).await;
    }
    Ok(())
}

/// Reads a Prometheus metric from a node.
pub async fn metric(machine: &Machine, name: &str) -> Option<f64> {
    let text = machine.get("/metrics", seconds(1)).await.ok()?.body;
    text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.trim().parse().ok())
}

/// Adds a large entry to the log and leaves nothing in the state.
async fn grow_log(machine: &Machine) {
    write_document(machine, "purged", 0).await.ok();
    drop_collection(machine, "purged").await.ok();
    tokio::time::sleep(millis(150)).await;
}

/// Writes to the leader until it has purged log entry `last`. Returns false after a timeout or when healing starts.
pub async fn write_until_purged(world: &World, leader: &Machine, last: f64) -> bool {
    let end = Instant::now() + START_TIMEOUT;
    while Instant::now() < end && !world.is_healing() {
        grow_log(leader).await;
        if metric(leader, "jettra_log_first_index").await.is_some_and(|first| first > last) {
            return true;
        }
    }
    false
}

/// Waits until a node reaches `step`, searching its log file from byte `from`. Returns false after a timeout.
pub async fn begins(machine: &Machine, from: u64, step: Step) -> bool {
    let (end, line) = (Instant::now() + START_TIMEOUT, if step == Step::Sending { "sending" } else { "receiving" });
    while !machine.log_since(from).contains(&format!("{line} a snapshot")) {
        if Instant::now() > end {
            return false;
        }
        tokio::time::sleep(millis(3)).await;
    }
    let before = pointers(machine);
    while step == Step::Installing && pointers(machine) == before {
        if Instant::now() > end {
            return false;
        }
        tokio::time::sleep(millis(1)).await;
    }
    true
}

/// Lists the pointer files that select a node's current state directory, with their modification times.
fn pointers(machine: &Machine) -> Vec<(OsString, Option<SystemTime>)> {
    let entries = std::fs::read_dir(machine.dir().join("data/state")).into_iter().flatten().flatten();
    let mut files: Vec<_> = entries
        .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_file()))
        .map(|entry| (entry.file_name(), entry.metadata().and_then(|found| found.modified()).ok()))
        .collect();
    files.sort();
    files
}

/// Kills a node just after it has purged the start of its Raft log.
struct Purging;

impl Fault for Purging {
    fn name(&self) -> &'static str {
        "killed purging"
    }

    fn weight(&self) -> usize {
        3
    }

    fn aim(&self, aim: &mut Aim) -> Option<FaultTask> {
        let machine: Arc<Machine> = aim.machine_by_chance()?;
        let (world, entry, mut seed) = (aim.world.clone(), aim.entry.clone(), aim.seed.clone());
        let later = seed.between(Duration::ZERO, millis(20));
        Some(Box::pin(async move {
            let first = async || metric(&machine, "jettra_log_first_index").await;
            let (before, end) = (first().await, Instant::now() + START_TIMEOUT);
            let writes = async {
                while Instant::now() < end && !world.is_healing() {
                    grow_log(&machine).await;
                }
            };
            let purges = async {
                while first().await == before {
                    tokio::time::sleep(millis(if world.environment.is_paced() { 100 } else { 10 })).await;
                }
            };
            tokio::select! {
                () = writes => {}
                () = purges => {}
            }
            tokio::time::sleep(later).await;
            machine.node.lock().await.kill();
            entry.note(format!("{} is killed while it purges", machine.name));
            world.rest(seed.between(Duration::ZERO, seconds(2))).await;
            start(&machine, &entry).await;
            Ok(())
        }))
    }
}
