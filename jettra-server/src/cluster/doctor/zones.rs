//! The notice that the majority depends on one zone.

use jettra_client::wire::{EventKind, Finding};

use crate::cluster::local::node::LocalNode;
use crate::cluster::status::events::recent_events;
use crate::cluster::status::view::observe;
use crate::cluster::status::zones::{describe_risk, zones};
use crate::raft::Consensus;

/// The events about a member that can change the active votes of a zone.
const CAUSES: [EventKind; 6] = [
    EventKind::Settings,
    EventKind::Promoted,
    EventKind::Demoted,
    EventKind::Removed,
    EventKind::Silent,
    EventKind::Stopped,
];

/// This is not a finding, because a cluster with one or two zones cannot avoid it.
pub(super) async fn notice(local: &LocalNode, consensus: &Consensus) -> Option<Finding> {
    let (_, docs, view) = observe(local, consensus);
    if !view.quorum().holds() {
        return None;
    }
    let what = describe_risk(&zones(&view, &docs))?;

    let events = recent_events(consensus).await;
    let causes = events.iter().filter(|event| event.node.is_some() && CAUSES.contains(&event.kind));
    Some(Finding {
        since: causes.map(|event| event.time).max().unwrap_or_else(|| local.environment.clock.now_ms()),
        what,
        works: "everything".to_owned(),
        at_risk: "writes and linearizable reads stop during an outage of such a zone".to_owned(),
        next: format!(
            "start any inactive voters, and spread the voters evenly over at least three zones; to list the zones: \
             curl {}/api/cluster/autopilot",
            local.url()
        ),
        collection: None,
    })
}
