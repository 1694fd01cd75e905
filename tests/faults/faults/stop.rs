//! Stops a node gracefully, as an operator would, and restarts it.

use nix::sys::signal::Signal;
use serde_json::json;

use super::{Aim, Fault, FaultTask, ended, millis, seconds, start};

/// Stops a node with SIGTERM if `by_signal` is set, and otherwise through the API.
pub struct Stop {
    pub by_signal: bool,
}

impl Fault for Stop {
    fn name(&self) -> &'static str {
        if self.by_signal { "sigterm" } else { "stop" }
    }

    fn weight(&self) -> usize {
        4
    }

    fn aim(&self, aim: &mut Aim) -> Option<FaultTask> {
        let machine = aim.machine_by_chance()?;
        let (world, entry, mut seed) = (aim.world.clone(), aim.entry.clone(), aim.seed.clone());
        let mut by_signal = self.by_signal;
        Some(Box::pin(async move {
            let stopping = world.availability.exclude(machine.place);
            if !by_signal {
                let asked_of = seed.pick(&world.machines.all);
                let answer = asked_of.post("/api/cluster/stop", json!({ "node": machine.name }), seconds(15)).await;
                // Fall back to a signal unless the response confirms that the stop was sent.
                by_signal = !answer.is_ok_and(|answer| answer.body.contains("stop_sent"));
            }
            let mut node = machine.node.lock().await;
            if by_signal && !node.has_ended() {
                node.signal(Signal::SIGTERM);
            }
            entry.note(format!("{} is stopped{}", machine.name, if by_signal { " by a signal" } else { "" }));
            drop(node);
            let took = ended(&machine, &world).await?;
            entry.note(format!("{} has ended, after {} ms", machine.name, took.as_millis()));
            drop(stopping);
            world.rest(seed.between(millis(0), seconds(3))).await;
            start(&machine, &entry).await;
            Ok(())
        }))
    }
}
