//! The alarm for rules that are stored but cannot be enforced, because the index that they need is missing or has failed.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::EventKind;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::cluster::status::alarms::{RULE_NOT_ENFORCED, open_alarms};
use crate::cluster::status::events::recent_events;
use crate::raft::Consensus;
use crate::state::NewEvent;

const INTERVAL: Duration = Duration::from_secs(2);
/// The maximum number of collections with an open alarm.
const MAX_ALARMS: usize = 20;

/// Keeps one alarm open for each collection with an unenforced rule.
#[derive(Default)]
pub(super) struct UnenforcedRules {
    /// Whether the event log is known to have no open alarm.
    is_quiet: bool,
}

impl PeriodicTask for UnenforcedRules {
    const NAME: &'static str = "the check for unenforced rules";
    const LEADER_ONLY: bool = true;

    fn due(&self) -> Due {
        Due::Every(INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let mut unenforced: BTreeMap<_, _> =
            consensus.state().unenforced_rules().into_iter().take(MAX_ALARMS).collect();
        if self.is_quiet && unenforced.is_empty() {
            return;
        }
        let open = open_alarms(&recent_events(consensus).await).into_keys();
        let open: Vec<String> =
            open.filter(|key| key.0 == RULE_NOT_ENFORCED).filter_map(|(_, _, collection)| collection).collect();
        self.is_quiet = open.is_empty() && unenforced.is_empty();
        let event = |kind, message: String, collection: String| {
            NewEvent::new(kind, message).with("alarm", RULE_NOT_ENFORCED).with("collection", collection)
        };
        for collection in open {
            if unenforced.remove(&collection).is_none() {
                let message = format!("the rules of {collection} have their indexes");
                cx.events.record(event(EventKind::AlarmOver, message, collection)).await;
            }
        }
        for (collection, why) in unenforced {
            let message = format!("a rule of {collection} is not enforced: {why}");
            cx.events.record(event(EventKind::Alarm, message, collection)).await;
        }
    }

    fn reset(&mut self) {
        self.is_quiet = false;
    }
}
