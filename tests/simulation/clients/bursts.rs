//! Decides when the clients send requests.
//!
//! Requests cost most of a run's CPU time, and a race needs several of them at once. The clients of one workload
//! therefore start together, often with a fault, and are idle in between.

use std::time::Duration;

use tokio::sync::watch;

use crate::world::{Rng, World};

/// The instruction to each client of a workload.
#[derive(Clone, Copy, Default)]
pub struct Burst {
    pub steps: u64,
    /// The longest pause before a step.
    pub spread: Duration,
}

pub struct Bursts {
    world: World,
    rng: Rng,
    /// Each workload appears as often as its weight.
    workloads: Vec<(&'static str, watch::Sender<Burst>)>,
}

impl Bursts {
    pub fn new(world: &World, rng: Rng) -> Self {
        Bursts { world: world.clone(), rng, workloads: Vec::new() }
    }

    /// Adds a workload with one of these weights. The channel closes when the bursts end.
    pub fn add(&mut self, name: &'static str, weights: &[usize]) -> watch::Receiver<Burst> {
        let (sender, receiver) = watch::channel(Burst::default());
        self.workloads.extend(vec![(name, sender); *self.rng.pick(weights)]);
        receiver
    }

    /// Starts bursts until it is canceled.
    pub async fn run(self) {
        let Bursts { world, rng, workloads } = self;
        let trace = world.trace();
        let commit_ms = 2 * world.settings().latency.end() + world.settings().sync_latency.end();
        let max_pause_ms = *rng.pick(&[1_000, 2_000, 4_000]);

        loop {
            // A narrow burst races within one commit; a wide one spans an election.
            let spread = Duration::from_millis(*rng.pick(&[commit_ms / 2, commit_ms, 2 * commit_ms, 500]));
            let (name, clients) = rng.pick(&workloads);
            clients.send_replace(Burst { steps: rng.range(1..=4), spread });
            trace.record(None, "burst", name);

            tokio::time::timeout(rng.millis(100..=max_pause_ms), trace.next("fault")).await.ok();
        }
    }
}
