//! Runs the doctor every few seconds, for the metrics and to date its findings.

use std::sync::Arc;
use std::time::Duration;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::raft::{Consensus, ServerState};

/// The interval between diagnoses. Running them unasked lets the doctor know when each problem began.
const INTERVAL: Duration = Duration::from_secs(5);

/// Runs the doctor on the leader, and on every node while there is no leader.
pub(super) struct HealthCheck;

impl PeriodicTask for HealthCheck {
    const NAME: &'static str = "the doctor";
    const RUNS_WHEN_FENCED: bool = true;

    fn due(&self) -> Due {
        Due::Every(INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let (state, leader) = consensus.standing();
        if state == ServerState::Leader || leader.is_none() {
            for finding in cx.doctor.examine().await.findings {
                tracing::debug!(what = finding.what, "doctor finding");
            }
        } else {
            // The leader reports the findings.
            metrics::gauge!("jettra_doctor_findings").set(0.0);
        }
    }
}
