//! Reports repaired corruption in the cluster event log, once the node has caught up.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::EventKind;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::cluster::local::incident::Incident;
use crate::cluster::local::retired::discard_states;
use crate::cluster::local::task_table::Task;
use crate::cluster::routing::call::Call;
use crate::cluster::status::alarms::CORRUPTION;
use crate::cluster::status::events::EVENT_TIMEOUT;
use crate::raft::Consensus;
use crate::state::NewEvent;

const RETRY: Duration = Duration::from_secs(1);
const IDLE: Duration = Duration::from_secs(24 * 60 * 60);

/// Repairs happen before Raft opens, so a process has at most one to report.
#[derive(Default)]
pub(super) struct RepairReport {
    is_done: bool,
}

impl PeriodicTask for RepairReport {
    const NAME: &'static str = "the report of repaired corruption";

    fn due(&self) -> Due {
        Due::Every(if self.is_done { IDLE } else { RETRY })
    }

    async fn run(&mut self, cx: &TaskContext, _: &Arc<Consensus>) {
        let reported = cx.local.failures.track(&Task::REPAIR_REPORT, report(cx).await);
        self.is_done =
            reported.inspect_err(|error| tracing::debug!(%error, "failed to report a repair; retrying")).is_ok();
    }
}

async fn report(cx: &TaskContext) -> io::Result<()> {
    let incident = cx.local.data_dir.read(|dir, environment| Ok(Incident::load(dir, &*environment.disk))).await?;
    let Some(incident) = incident else { return Ok(()) };
    metrics::gauge!("jettra_corruption_timestamp_seconds").set((incident.found_ms / 1000) as f64);

    // The keys make the events idempotent, so a crash before the incident is cleared reports nothing twice.
    cx.reads.catch_up_once(EVENT_TIMEOUT).await.map_err(io::Error::other)?;
    let name = cx.local.name();
    for (kind, message) in [
        (EventKind::Alarm, format!("{name} found corruption: {}", incident.cause)),
        (EventKind::AlarmOver, format!("{name} {}", incident.remedy.as_deref().unwrap_or("is intact again"))),
    ] {
        let event =
            NewEvent::new(kind, message).node(&name).with("alarm", CORRUPTION).with("foundAt", incident.found_ms);
        let key = format!("{}-{}", incident.id, kind.as_str());
        cx.events.write(&Call::internal(EVENT_TIMEOUT), key, &event).await.map_err(io::Error::other)?;
    }

    let cleared = cx.local.data_dir.write(|dir, environment| {
        discard_states(dir, &*environment.disk)?;
        Incident::clear(dir, &*environment.disk)
    });
    cleared.await
}
