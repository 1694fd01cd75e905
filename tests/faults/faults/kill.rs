//! Kills nodes with SIGKILL, which gives them no chance to clean up, and restarts them.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::{Aim, Fault, FaultTask, Which, millis, seconds, start};
use crate::machines::Machine;
use crate::timeline::Entry;
use crate::world::{Claim, World};

/// Kills one node.
pub struct One;

impl Fault for One {
    fn name(&self) -> &'static str {
        "kill one"
    }

    fn weight(&self) -> usize {
        12
    }

    fn aim(&self, aim: &mut Aim) -> Option<FaultTask> {
        let machine = aim.machine_by_chance()?;
        let (world, entry) = (aim.world.clone(), aim.entry.clone());
        let led = aim.leader.as_ref().is_some_and(|leader| leader.place == machine.place);
        // Sometimes stay down long enough for the others to purge entries that this node lacks.
        let away = if aim.seed.chance(70) { away(aim) } else { aim.seed.between(seconds(3), seconds(8)) };
        Some(Box::pin(async move {
            machine.node.lock().await.kill();
            let lost = Instant::now();
            entry.note(format!(
                "{}{} for {} ms",
                machine.name,
                if led { ", the leader," } else { "" },
                away.as_millis()
            ));
            if led && away > seconds(1) {
                tokio::join!(world.rest(away), world.failover(lost, &entry));
            } else {
                world.rest(away).await;
            }
            start(&machine, &entry).await;
            Ok(())
        }))
    }
}

/// Kills two nodes together, which is a majority in a cluster of three.
pub struct Two;

impl Fault for Two {
    fn name(&self) -> &'static str {
        "kill two"
    }

    fn weight(&self) -> usize {
        5
    }

    fn aim(&self, aim: &mut Aim) -> Option<FaultTask> {
        let machines = [aim.machine_by_chance()?, aim.machine(Which::Any)?];
        let (world, entry) = (aim.world.clone(), aim.entry.clone());
        let away = [away(aim), away(aim)];
        Some(Box::pin(async move {
            for machine in &machines {
                machine.node.lock().await.kill();
            }
            entry.note(format!("{} and {}", machines[0].name, machines[1].name));
            come_back(&machines, &away, &world, &entry).await;
            Ok(())
        }))
    }
}

/// Kills all nodes. This resembles a power failure, except that the page cache survives.
pub struct All;

impl Fault for All {
    fn name(&self) -> &'static str {
        "kill all"
    }

    fn weight(&self) -> usize {
        3
    }

    fn aim(&self, aim: &mut Aim) -> Option<FaultTask> {
        let machines = everyone(aim)?;
        let (world, entry) = (aim.world.clone(), aim.entry.clone());
        let gap = aim.seed.between(Duration::ZERO, millis(50));
        let away: Vec<Duration> = machines.iter().map(|_| away(aim)).collect();
        Some(Box::pin(async move {
            for machine in &machines {
                machine.node.lock().await.kill();
                tokio::time::sleep(gap).await;
            }
            entry.note(format!("all, {} ms apart", gap.as_millis()));
            come_back(&machines, &away, &world, &entry).await;
            Ok(())
        }))
    }
}

/// Claims all machines and returns them in random order, or returns `None` if another fault holds one.
pub fn everyone(aim: &mut Aim) -> Option<Vec<Arc<Machine>>> {
    let all: Vec<Claim> = (0..aim.world.size()).map(Claim::Machine).collect();
    if !all.iter().all(|claim| aim.world.is_free(*claim)) {
        return None;
    }
    all.iter().map(|_| aim.machine(Which::Any)).collect()
}

/// Restarts each machine after its own delay.
async fn come_back(machines: &[Arc<Machine>], away: &[Duration], world: &World, entry: &Entry) {
    let back = machines.iter().zip(away).map(|(machine, away)| async {
        world.rest(*away).await;
        start(machine, entry).await;
    });
    futures_util::future::join_all(back).await;
}

fn away(aim: &mut Aim) -> Duration {
    aim.seed.between(Duration::ZERO, millis(2_500))
}
