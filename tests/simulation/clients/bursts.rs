//! Decides when the clients send requests.
//!
//! Requests cost most of a run's CPU time, and a race needs several of them at once. The clients of one workload
//! therefore start together, often with a fault, and are idle in between.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::watch;

use crate::world::{MachineId, Rng, World};

/// The instruction to each client of a workload.
#[derive(Clone, Copy, Default)]
pub struct Burst {
    pub steps: u64,
    /// The longest pause before a step.
    pub spread: Duration,
    /// The node that most first attempts should go to.
    pub target: Option<MachineId>,
}

pub struct Bursts {
    world: World,
    rng: Rng,
    /// Each workload appears as often as its weight.
    workloads: Vec<(&'static str, watch::Sender<Burst>)>,
    /// The workloads that start at each event of a kind.
    cued: Vec<(&'static str, watch::Sender<Burst>)>,
    /// The workloads that take a step at an interval.
    steady: Vec<(Duration, watch::Sender<Burst>)>,
}

impl Bursts {
    pub fn new(world: &World, rng: Rng) -> Self {
        Bursts { world: world.clone(), rng, workloads: Vec::new(), cued: Vec::new(), steady: Vec::new() }
    }

    /// Adds a workload with one of these weights. The channel closes when the bursts end.
    pub fn add(&mut self, name: &'static str, weights: &[usize]) -> watch::Receiver<Burst> {
        let (sender, receiver) = watch::channel(Burst::default());
        self.workloads.extend(vec![(name, sender); *self.rng.pick(weights)]);
        receiver
    }

    /// Adds a workload that takes one step at each `event`, aimed at the event's machine.
    pub fn add_cued(&mut self, event: &'static str) -> watch::Receiver<Burst> {
        let (sender, receiver) = watch::channel(Burst::default());
        self.cued.push((event, sender));
        receiver
    }

    /// Adds a workload that needs no race with others. It takes a step at one of these intervals, in milliseconds.
    pub fn add_steady(&mut self, intervals: &[u64]) -> watch::Receiver<Burst> {
        let (sender, receiver) = watch::channel(Burst::default());
        self.steady.push((Duration::from_millis(*self.rng.pick(intervals)), sender));
        receiver
    }

    /// Starts bursts until it is canceled.
    pub async fn run(self) {
        let cued = self.cued.iter().map(|(event, clients)| self.follow(event, clients));
        let steady = self.steady.iter().map(async |(interval, clients)| {
            loop {
                clients.send_replace(Burst { steps: 1, spread: Duration::ZERO, target: None });
                tokio::time::sleep(*interval).await;
            }
        });
        tokio::join!(join_all(cued), join_all(steady), self.draw());
    }

    async fn follow(&self, event: &'static str, clients: &watch::Sender<Burst>) {
        let spread = Duration::from_millis(self.world.settings().commit_ms());
        loop {
            let target = self.world.trace().next(event).await;
            clients.send_replace(Burst { steps: 1, spread, target });
        }
    }

    async fn draw(&self) {
        let Bursts { world, rng, workloads, .. } = self;
        let trace = world.trace();
        let commit_ms = world.settings().commit_ms();
        let max_pause_ms = *rng.pick(&[1_000, 2_000, 4_000]);

        let mut target = None;
        loop {
            // A narrow burst races within one commit; a wide one spans an election.
            let wide_ms = if target.is_some() { 3 * commit_ms } else { 500 };
            let spread = Duration::from_millis(*rng.pick(&[commit_ms / 2, commit_ms, 2 * commit_ms, wide_ms]));
            let (name, clients) = rng.pick(workloads);
            clients.send_replace(Burst { steps: rng.range(1..=4), spread, target });
            trace.record(None, "burst", name);

            // The writes to a leader that is being cut off become the tail of its log.
            target = tokio::select! {
                biased;
                leader = trace.next("leader-cut") => leader,
                _ = tokio::time::timeout(rng.millis(100..=max_pause_ms), trace.next("fault")) => None,
            };
        }
    }
}
