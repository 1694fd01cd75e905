//! Decides how long a job rests after a step. It reads no clock: measurements come in, and durations go out.
//!
//! All loads and shares are in cores, that is, in seconds of work per second.

use std::time::Duration;

/// The budget on a saturated node, so that every job finishes.
const MIN_CORES: f64 = 0.1;
/// The longest rest. A step may have been slow because the machine stalled, and a receiver aborts an idle stream.
const MAX_REST: Duration = Duration::from_millis(250);
/// Clients are left this multiple of their load, because requests arrive in bursts.
const HEADROOM: f64 = 1.5;
/// The least and the largest fraction of the time for which a job occupies the log while clients use it.
const MIN_LOG_SHARE: f64 = 0.25;
const MAX_LOG_SHARE: f64 = 0.5;

/// The cores that all jobs may use together, given the load of the whole process and the jobs' part of it.
pub fn spare_cores(cores: f64, process_load: f64, job_load: f64) -> f64 {
    let client_load = (process_load - job_load).max(0.0);
    (cores - HEADROOM * client_load).max(MIN_CORES)
}

/// One job's claim on the budget.
#[derive(Debug, Clone, Copy)]
pub struct Claim {
    pub budget: f64,
    /// The number of other jobs that have worked recently, and their total load.
    pub other_jobs: usize,
    pub other_load: f64,
    /// Whether the job's steps are commands in the log.
    pub is_replicated: bool,
    /// From 0 to 1, at which the job does not rest.
    pub urgency: f64,
}

impl Claim {
    /// The fraction of the time that the job may work: an equal part of the budget, or all that the others leave.
    fn share(self) -> f64 {
        let equal_part = self.budget / (self.other_jobs + 1) as f64;
        let share = equal_part.max(self.budget - self.other_load);
        if self.is_replicated { share.clamp(MIN_LOG_SHARE, MAX_LOG_SHARE) } else { share.min(1.0) }
    }

    /// The rest after a step that took `worked`.
    pub fn rest(self, worked: Duration) -> Duration {
        let share = self.share();
        debug_assert!(share > 0.0 && share <= 1.0 && (0.0..=1.0).contains(&self.urgency));
        worked.mul_f64(1.0 / share - 1.0).min(MAX_REST).mul_f64(1.0 - self.urgency)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STEP: Duration = Duration::from_millis(2);

    fn alone(budget: f64) -> Claim {
        Claim { budget, other_jobs: 0, other_load: 0.0, is_replicated: false, urgency: 0.0 }
    }

    #[test]
    fn light_traffic_hardly_slows_a_job() {
        assert_eq!(alone(spare_cores(2.0, 1.05, 1.0)).rest(STEP), Duration::ZERO);
        assert_eq!(alone(spare_cores(16.0, 9.0, 1.0)).rest(STEP), Duration::ZERO);
        assert!(alone(spare_cores(1.0, 1.0, 0.95)).rest(STEP) < STEP / 10);
    }

    #[test]
    fn a_saturated_node_leaves_jobs_the_minimum() {
        let claim = alone(spare_cores(2.0, 2.0, 0.1));
        assert_eq!(claim.rest(STEP), 9 * STEP);
        assert_eq!(claim.rest(Duration::from_secs(9)), MAX_REST);
        assert_eq!(Claim { urgency: 0.5, ..claim }.rest(STEP), 9 * STEP / 2);
        assert_eq!(Claim { urgency: 1.0, ..claim }.rest(STEP), Duration::ZERO);
    }

    #[test]
    fn jobs_divide_one_budget_and_use_what_the_others_leave() {
        assert_eq!(Claim { other_jobs: 3, other_load: 3.0, ..alone(1.0) }.share(), 0.25);
        assert_eq!(Claim { other_jobs: 3, other_load: 0.25, ..alone(1.0) }.share(), 0.75);
        assert_eq!(Claim { is_replicated: true, ..alone(8.0) }.rest(STEP), STEP);
    }
}
