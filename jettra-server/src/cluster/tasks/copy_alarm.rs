//! Records in the event log when a node on a copied or rolled-back data directory appears, and when it is gone.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::cluster::status::alarms::{COPIED_NODE, open_alarms};
use crate::cluster::status::events::recent_events;
use crate::raft::Consensus;

const INTERVAL: Duration = Duration::from_secs(1);
/// A new leader ends no alarm for this long, because it may not have the members' reports yet.
const WARM_UP: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct CopyAlarm {
    leads_since: Option<Instant>,
    /// The nodes whose alarms were open at the last read of the event log; `None` if it must be read again.
    open: Option<BTreeSet<String>>,
}

impl PeriodicTask for CopyAlarm {
    const NAME: &'static str = "the report of copied nodes";
    const LEADER_ONLY: bool = true;

    fn due(&self) -> Due {
        Due::After(INTERVAL)
    }

    fn reset(&mut self) {
        *self = CopyAlarm::default();
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let is_warm = self.leads_since.get_or_insert_with(Instant::now).elapsed() >= WARM_UP;
        let mut copies = cx.reports.copies();
        copies.dedup_by(|one, other| one.name == other.name);
        let names: BTreeSet<String> = copies.iter().map(|copy| copy.name.clone()).collect();
        if self.open.as_ref() == Some(&names) {
            return;
        }

        let events = recent_events(consensus).await;
        let alarms = open_alarms(&events).into_keys().filter(|(alarm, ..)| alarm == COPIED_NODE);
        let open: BTreeSet<String> = alarms.filter_map(|(_, node, _)| node).collect();

        for copy in &copies {
            cx.events.raise_alarm(&events, COPIED_NODE, Some(&copy.name), &copy.to_string()).await;
        }
        if is_warm {
            for name in open.difference(&names) {
                let message = format!("the copy of {name} is no longer in contact with the cluster");
                cx.events.end_alarm(&events, COPIED_NODE, Some(name), &message).await;
            }
        }
        self.open = (open == names).then_some(open);
    }
}
