//! Turns periodic samples into this node's vitals, and keeps those of the other members.
//!
//! The observer has its own clock, which advances only with punctual ticks. A process that was suspended or starved would
//! otherwise blame its disk and its links for the lost time.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::peer::{PeerRecord, PeerSample, PortState};
use super::stall::{MIN_MEMORY_MS, StallTimer};
use super::vitals::{Space, Vitals, Wait};

/// The interval between samples.
pub const TICK: Duration = Duration::from_millis(250);
/// A longer interval does not advance the clock.
const MAX_TICK: Duration = Duration::from_millis(750);
/// A follower that is behind reaches an expensive command long after the others.
const APPLY_MEMORY_MS: u64 = 120_000;
/// A process is idle if it uses less than one part in this many of a core.
const IDLE_DIVISOR: u32 = 20;

/// The state of this node at one tick.
#[derive(Default)]
pub struct Sample {
    /// The time since the previous sample.
    pub elapsed: Duration,
    /// The CPU time that the process has used since then.
    pub cpu_time: Duration,
    /// The number of completed syncs, if the log waits for the disk.
    pub sync_position: Option<u64>,
    /// The last executed entry, if `apply` is running.
    pub apply_position: Option<u64>,
    pub applied: u64,
    pub applying: u64,
    pub space: Space,
    pub leads_in: Option<u64>,
    /// All other members.
    pub peers: Vec<PeerSample>,
}

pub struct Observer {
    now_ms: u64,
    sync: StallTimer,
    apply: StallTimer,
    own: Vitals,
    /// By Raft id.
    peers: BTreeMap<u64, PeerRecord>,
}

impl Default for Observer {
    fn default() -> Self {
        Observer {
            now_ms: 0,
            sync: StallTimer::new(MIN_MEMORY_MS),
            apply: StallTimer::new(APPLY_MEMORY_MS),
            own: Vitals::default(),
            peers: BTreeMap::new(),
        }
    }
}

impl Observer {
    pub fn tick(&mut self, sample: &Sample) {
        let step_ms = if sample.elapsed <= MAX_TICK { sample.elapsed.as_millis() as u64 } else { 0 };
        self.now_ms += step_ms;
        self.observe_peers(&sample.peers);

        let now_ms = self.now_ms;
        let apply = self.apply.observe(now_ms, sample.apply_position);
        self.own = Vitals {
            uptime_ms: now_ms,
            sync: self.sync.observe(now_ms, sample.sync_position),
            apply,
            apply_idle_ms: self.apply_idle_ms(apply, sample, step_ms),
            applied: sample.applied,
            applying: sample.applying,
            space: sample.space,
            leads_in: sample.leads_in,
            reaches: self.peers.iter().filter(|(_, peer)| peer.is_reached(now_ms)).map(|(id, _)| *id).collect(),
            failing: self.peers.iter().filter_map(|(id, peer)| peer.failing_link(now_ms, *id)).collect(),
        };
    }

    fn apply_idle_ms(&self, apply: Wait, sample: &Sample, step_ms: u64) -> u64 {
        let is_idle = sample.cpu_time < sample.elapsed / IDLE_DIVISOR;
        let added_ms = if is_idle { step_ms } else { 0 };
        (self.own.apply_idle_ms + added_ms).min(apply.current_ms)
    }

    fn observe_peers(&mut self, samples: &[PeerSample]) {
        self.peers.retain(|id, _| samples.iter().any(|sample| sample.id == *id));

        let vitals = self.peers.values().filter_map(|peer| peer.vitals(self.now_ms));
        let reached: BTreeSet<u64> = vitals.flat_map(|vitals| &vitals.reaches).copied().collect();
        for sample in samples {
            self.peers.entry(sample.id).or_default().observe(self.now_ms, sample, reached.contains(&sample.id));
        }
    }

    /// This node's vitals at the last tick.
    pub fn own(&self) -> &Vitals {
        &self.own
    }

    /// The vitals of another member, unless they are outdated.
    pub fn vitals_of(&self, id: u64) -> Option<&Vitals> {
        self.peers.get(&id)?.vitals(self.now_ms)
    }

    /// Records a probe or a response from the member `id`. Other ids are ignored.
    pub fn receive(&mut self, id: u64, vitals: Option<Vitals>) {
        if let Some(peer) = self.peers.get_mut(&id) {
            peer.receive(self.now_ms, vitals);
        }
    }

    /// Whether calls to the member `id` fail for a reason that its port could reveal.
    pub fn needs_port_state(&self, id: u64) -> bool {
        self.own.failing.iter().any(|link| link.to == id && !link.is_blocked)
    }

    pub fn note_port(&mut self, id: u64, port: PortState) {
        if let Some(peer) = self.peers.get_mut(&id) {
            peer.note_port(port);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_a_suspension_nor_computation_counts_as_waiting() {
        let mut observer = Observer::default();
        let waiting = || Sample { elapsed: TICK, sync_position: Some(3), apply_position: Some(9), ..Sample::default() };
        observer.tick(&waiting());
        observer.tick(&waiting());
        observer.tick(&Sample { elapsed: Duration::from_secs(60), ..waiting() });
        observer.tick(&Sample { cpu_time: TICK / 2, ..waiting() });

        let vitals = observer.own();
        assert_eq!((vitals.sync.current_ms, vitals.apply.current_ms, vitals.apply_idle_ms), (500, 500, 250));
    }
}
