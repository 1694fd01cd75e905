//! All nodes die, and some return first with empty data directories and `BootstrapExpect`, while clients keep calling them.

use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::json;

use super::kill::everyone;
use super::membership::patience;
use super::{Aim, Fault, FaultTask, seconds, start};
use crate::machines::Machine;
use crate::world::{Claim, Need, World};

/// One node loses its data for good. In half of the cases a majority is empty, because further volumes are mounted late.
pub struct Emptied;

impl Fault for Emptied {
    fn name(&self) -> &'static str {
        "emptied directories"
    }

    fn weight(&self) -> usize {
        3
    }

    fn needs(&self) -> &'static [Need] {
        &[Need::Founders]
    }

    fn aim(&self, aim: &mut Aim) -> Option<FaultTask> {
        aim.take(Claim::Membership)?;
        let machines = everyone(aim)?;
        let (world, entry, mut seed) = (aim.world.clone(), aim.entry.clone(), aim.seed.clone());
        let count = if seed.chance(50) { 1 } else { machines.len() / 2 + 1 };
        Some(Box::pin(async move {
            // After an unfinished membership change, the others might have no majority without the lost node.
            if world.machines.are_whole(seconds(5)).await.is_err() {
                entry.note("skipped: not all members are active voters".to_owned());
                return Ok(());
            }
            let (empty, intact) = machines.split_at(count);
            let (lost, unmounted) = (&empty[0], &empty[1..]);
            world.doubt(lost);
            let absent: Vec<_> = unmounted.iter().map(|machine| world.availability.exclude(machine.place)).collect();
            for machine in &machines {
                machine.node.lock().await.kill();
            }
            lost.wipe();
            entry.note(format!("all; {} loses its data, and {count} in all start empty", lost.name));
            for machine in unmounted {
                machine.node.lock().await.configure("DataDir", json!(mount_point(machine.dir())));
            }
            for machine in empty {
                configure_founders(&world, machine, true).await;
                start(machine, &entry).await;
                // Other faults change `Peers`.
                configure_founders(&world, machine, false).await;
            }
            world.rest(seed.between(seconds(2), seconds(4))).await;
            for machine in intact {
                start(machine, &entry).await;
            }
            world.rest(seed.between(Duration::ZERO, seconds(3))).await;
            // An intact majority replaces the lost member.
            for machine in empty.iter().filter(|_| count > 1) {
                let view = machine.get("/api/cluster", seconds(30)).await?.success()?;
                if !view["clusterId"].is_null() {
                    return Err(format!("{} started empty and is in a cluster: {view}", machine.name));
                }
            }
            // All stop first: once a majority is back, it would replace any that is still empty.
            for machine in unmounted {
                machine.node.lock().await.kill();
            }
            for machine in unmounted {
                let mut node = machine.node.lock().await;
                node.configure("DataDir", "data");
                std::fs::remove_dir_all(mount_point(machine.dir())).unwrap();
                drop(node);
                start(machine, &entry).await;
            }
            drop(absent);
            world.machines.are_whole(patience(&world)).await
        }))
    }
}

/// The empty directory that a node finds while its volume is not mounted.
fn mount_point(dir: &Path) -> PathBuf {
    dir.join("unmounted")
}

async fn configure_founders(world: &World, machine: &Machine, is_on: bool) {
    let founders: Vec<String> = world.machines.all.iter().filter(|_| is_on).map(|machine| machine.peer_url()).collect();
    let mut node = machine.node.lock().await;
    node.configure("BootstrapExpect", founders.len());
    node.configure("Peers", founders);
}
