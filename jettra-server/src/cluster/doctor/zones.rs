//! The notice that the majority depends on one zone.

use jettra_client::wire::{EventKind, Finding};

use crate::cluster::local::node::LocalNode;
use crate::cluster::status::events::recent_events;
use crate::cluster::status::view::{MembershipView, observe};
use crate::cluster::status::zones::{Seat, better_spread, describe_risk, zones};
use crate::raft::Consensus;
use crate::state::MemberDoc;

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
        next: swap_advice(local, &view, &docs).unwrap_or_else(|| {
            format!(
                "start any inactive voters, and spread the voters evenly over at least three zones; to list the zones: \
             curl {}/api/cluster/autopilot",
                local.url()
            )
        }),
        collection: None,
    })
}

/// The command that gives a spare the vote of a more crowded zone, if all voters are active.
fn swap_advice(local: &LocalNode, view: &MembershipView, docs: &[MemberDoc]) -> Option<String> {
    let seat = |doc: &MemberDoc| {
        let member = view.member(doc.raft_id);
        Seat {
            raft_id: doc.raft_id,
            placement: doc.placement.clone(),
            is_leader: member.is_some_and(|member| member.leads),
            is_voter: member.is_some_and(|member| member.voter),
            is_available: member.is_some_and(|member| member.active() && !member.paused && !member.is_quarantined),
        }
    };
    let seats: Vec<Seat> = docs.iter().map(seat).collect();
    let (voter, spare) =
        better_spread(&seats).filter(|_| seats.iter().all(|seat| !seat.is_voter || seat.is_available))?;

    let voter = &docs[voter].id;
    let spare = &docs[spare].id;
    Some(format!(
        "give the vote of {voter} to the spare {spare}: jettra-shell {} -c 'cluster promote {spare}; cluster demote {voter}; \
         cluster placement {voter} spare=true'; with the setting autopilotRebalance=1, the autopilot does this itself",
        local.url()
    ))
}
