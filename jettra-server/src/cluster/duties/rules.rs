//! The alarm for rules that are stored but cannot be enforced, because the index that they need is missing or has failed.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::EventKind;

use super::{Cluster, Due, Duty};
use crate::cluster::journal::open_alarms;
use crate::raft::Consensus;
use crate::state::NewEvent;

/// The name of the alarm.
pub(in crate::cluster) const ALARM: &str = "rule_not_enforced";
const INTERVAL: Duration = Duration::from_secs(2);
/// The maximum number of collections with an open alarm.
const MAX_ALARMS: usize = 20;

/// Keeps one alarm open for each collection with an unenforced rule.
#[derive(Default)]
pub(super) struct UnenforcedRules {
    /// Whether the event log is known to have no open alarm.
    is_quiet: bool,
}

impl Duty for UnenforcedRules {
    const NAME: &'static str = "the check for unenforced rules";
    const ONLY_LEADER: bool = true;

    fn due(&self) -> Due {
        Due::Every(INTERVAL)
    }

    async fn look(&mut self, node: &Arc<Cluster>, consensus: &Arc<Consensus>) {
        let mut unenforced: BTreeMap<_, _> =
            consensus.state().unenforced_rules().into_iter().take(MAX_ALARMS).collect();
        if self.is_quiet && unenforced.is_empty() {
            return;
        }
        let open = open_alarms(&node.recent_events(consensus).await).into_keys();
        let open: Vec<String> = open.filter(|key| key.0 == ALARM).filter_map(|(_, _, collection)| collection).collect();
        self.is_quiet = open.is_empty() && unenforced.is_empty();
        let event = |kind, message: String, collection: String| {
            NewEvent::new(kind, message).with("alarm", ALARM).with("collection", collection)
        };
        for collection in open {
            if unenforced.remove(&collection).is_none() {
                let message = format!("the rules of {collection} have their indexes");
                node.note_event(event(EventKind::AlarmOver, message, collection)).await;
            }
        }
        for (collection, why) in unenforced {
            let message = format!("a rule of {collection} is not enforced: {why}");
            node.note_event(event(EventKind::Alarm, message, collection)).await;
        }
    }

    fn rest(&mut self) {
        self.is_quiet = false;
    }
}
