//! Kills all nodes and restarts them on different ports.

use std::time::Duration;

use serde_json::json;

use super::kill::everyone;
use super::{Aim, Fault, FaultTask, millis, seconds, start};
use crate::world::Claim;

pub struct Moves;

impl Fault for Moves {
    fn name(&self) -> &'static str {
        "other ports"
    }

    fn weight(&self) -> usize {
        2
    }

    fn aim(&self, aim: &mut Aim) -> Option<FaultTask> {
        // Exclude membership changes, because a registration in progress would use an obsolete address.
        aim.take(Claim::Membership)?;
        let machines = everyone(aim)?;
        let (world, entry, mut seed) = (aim.world.clone(), aim.entry.clone(), aim.seed.clone());
        Some(Box::pin(async move {
            // A majority is not enough to change all URLs: the members wait until every voter runs and is reachable.
            let _moving = world.availability.suspend();
            for machine in &machines {
                let mut node = machine.node.lock().await;
                node.kill();
                node.move_port();
                world.network.connect(machine.place, &mut node);
                machine.has_moved(&node);
            }
            world.machines.tell();
            let peers: Vec<String> = machines.iter().map(|machine| machine.peer_url()).collect();
            entry.note(format!("all, now at {}", peers.join(" ")));
            let away: Vec<Duration> = machines.iter().map(|_| seed.between(millis(0), millis(800))).collect();
            let (entry, peers) = (&entry, &peers);
            let back = machines.iter().zip(away).map(|(machine, away)| async move {
                tokio::time::sleep(away).await;
                machine.node.lock().await.configure("Peers", json!(peers));
                start(machine, entry).await;
            });
            futures_util::future::join_all(back).await;

            for machine in &machines {
                let ready = machine.serves("/readyz", seconds(120)).await;
                ready.map_err(|error| format!("{} is not ready at its new URL: {error}", machine.name))?;
            }
            entry.note("all are ready");
            Ok(())
        }))
    }
}
