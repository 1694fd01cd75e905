//! The window of started writes, which follows the latency of their commands.

use std::time::Duration;

use tokio::time::Instant;

/// A large write proceeds in steps, so a still larger one occupies the cluster no more at any moment.
pub(super) const MAX_WEIGHT: usize = 1_000;
/// The window shrinks no further while its clients are patient. It holds 200 single writes, so that the leader's admission
/// can let a cheap one pass expensive ones of the same size.
const PATIENT_LIMIT: usize = 1_000;
const MIN_LIMIT: usize = 128;
/// The weight beyond the limit for flows that have little started work, so that none waits for the long writes of others.
const SPARE_WEIGHT: usize = 8 * MAX_WEIGHT;
/// A write that was given up shows for this long that clients are impatient.
pub(super) const IMPATIENT_FOR: Duration = Duration::from_secs(2);

/// A command of a started write that has just ended.
#[derive(Clone, Copy)]
pub(super) struct Step {
    pub write_started: Instant,
    pub started: Instant,
    /// Whether the client has left, or the command has come near its deadline.
    pub is_given_up: bool,
}

pub(super) struct Window {
    limit: usize,
    max_limit: usize,
    /// So many writes always fit, which keeps parsing, replication and `apply` busy together.
    min_writes: usize,
    /// The number and the weight of the started writes.
    writes: usize,
    weight: usize,
    /// When a started write was last found to be given up.
    wasted_at: Option<Instant>,
}

impl Window {
    pub fn new(max_limit: usize, min_writes: usize) -> Self {
        let max_limit = max_limit.max(PATIENT_LIMIT);
        Window { limit: PATIENT_LIMIT, max_limit, min_writes, writes: 0, weight: 0, wasted_at: None }
    }

    pub fn load(&self) -> usize {
        self.writes + self.weight
    }

    /// Whether a write of any flow may start.
    pub fn has_room(&self) -> bool {
        self.weight < self.limit || self.writes < self.min_writes
    }

    /// Whether a write of `weight` may start in a flow whose started writes weigh `flow_weight`.
    pub fn admits(&self, weight: usize, flow_weight: usize) -> bool {
        if self.has_room() {
            return true;
        }
        // A write leaves as much of the spare weight as it takes, so large ones never exclude small ones.
        if flow_weight == 0 {
            return self.weight + 2 * weight <= self.limit + SPARE_WEIGHT;
        }
        flow_weight < self.limit.min(PATIENT_LIMIT) && self.weight + weight <= self.limit + SPARE_WEIGHT / 2
    }

    pub fn add(&mut self, weight: usize) {
        self.writes += 1;
        self.weight += weight;
    }

    pub fn remove(&mut self, weight: usize) {
        self.writes -= 1;
        self.weight -= weight;
        debug_assert_eq!(self.weight == 0, self.writes == 0);
    }

    /// Adapts the limit to the latency of a step. By Little's law, the limit that meets `target` is in proportion to their
    /// ratio. Each step corrects its write's part, and at most doubles it.
    pub fn adapt(&mut self, weight: usize, step: Step, target: Duration, may_grow: bool, now: Instant) {
        if step.is_given_up {
            self.wasted_at = Some(now);
        }
        let is_wasteful = self.wasted_at.is_some_and(|wasted_at| now - wasted_at < IMPATIENT_FOR);

        // A patient client does not mind how many steps its write takes.
        let latency = now - if is_wasteful { step.write_started } else { step.started };
        let change = weight as f64 * (target.div_duration_f64(latency).min(2.0) - 1.0);
        // A window that is not used says nothing about a larger one.
        if change > 0.0 && (!may_grow || 2 * self.weight < self.limit) {
            return;
        }

        let floor = if is_wasteful { MIN_LIMIT } else { self.limit.min(PATIENT_LIMIT) };
        self.limit = self.limit.saturating_add_signed(change.round() as isize).clamp(floor, self.max_limit);
    }

    /// Widens the window so that `weight` fits beside the started writes.
    pub fn make_room(&mut self, weight: usize) {
        self.limit = self.limit.max(self.weight + weight).min(self.max_limit);
    }

    /// Call this when no write waits or runs.
    pub fn end_overload(&mut self) {
        self.limit = self.limit.max(PATIENT_LIMIT);
    }
}
