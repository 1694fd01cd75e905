//! Whether the cluster would keep its majority without any one zone.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use jettra_client::wire::ZoneStatus;

use super::view::MembershipView;
use crate::state::{MemberDoc, Placement};

/// The zones that `docs` name, sorted by name.
pub fn zones(view: &MembershipView, docs: &[MemberDoc]) -> Vec<ZoneStatus> {
    let mut zones: BTreeMap<&str, ZoneStatus> = BTreeMap::new();
    for doc in docs {
        let Some(name) = &doc.placement.zone else { continue };
        let zone = zones.entry(name).or_default();
        zone.name.clone_from(name);
        if let Some(voter) = view.member(doc.raft_id).filter(|member| member.voter) {
            zone.voters += 1;
            zone.active += u64::from(voter.active());
        }
    }

    let quorum = view.quorum();
    for zone in zones.values_mut() {
        zone.loss_ends_majority = zone.active > 0 && quorum.active < quorum.majority + zone.active;
    }
    zones.into_values().collect()
}

/// Names the zones on which the majority depends; `None` if there are none.
pub fn describe_risk(zones: &[ZoneStatus]) -> Option<String> {
    let critical = zones.iter().filter(|zone| zone.loss_ends_majority);
    let names: Vec<&str> = critical.map(|zone| zone.name.as_str()).collect();
    (!names.is_empty()).then(|| format!("the loss of zone {} would end the majority", names.join(" or ")))
}

/// A member, as far as the spread of the votes is concerned.
pub struct Seat {
    pub raft_id: u64,
    pub placement: Placement,
    pub is_leader: bool,
    pub is_voter: bool,
    /// Whether it could take a vote now.
    pub is_available: bool,
}

/// The positions of a voter and a spare whose swap spreads the votes more evenly, and makes no zone critical.
pub fn better_spread(seats: &[Seat]) -> Option<(usize, usize)> {
    let voters = || seats.iter().filter(|seat| seat.is_voter);
    let neighbours = |seat: &Seat| voters().filter(|voter| voter.placement.zone == seat.placement.zone).count();
    let zoned = || seats.iter().enumerate().filter(|(_, seat)| seat.placement.zone.is_some());

    let spares = zoned().filter(|(_, seat)| seat.placement.spare && !seat.is_voter && seat.is_available);
    let (spare, incoming) = spares.min_by_key(|(_, seat)| (neighbours(seat), Reverse(seat.placement.priority)))?;

    // Of two equally crowded zones, the one with the newest member usually holds the stand-in for the returned voter.
    let newest = |seat: &Seat| {
        voters().filter(|voter| voter.placement.zone == seat.placement.zone).map(|voter| voter.raft_id).max()
    };
    let followers = zoned().filter(|(_, seat)| seat.is_voter && !seat.is_leader);
    let (voter, outgoing) = followers
        .max_by_key(|(_, seat)| (neighbours(seat), newest(seat), Reverse(seat.placement.priority), seat.raft_id))?;

    let is_critical = |count: usize| 2 * count >= voters().count();
    let before = neighbours(incoming);
    let is_better = before + 1 < neighbours(outgoing) && (is_critical(before) || !is_critical(before + 1));
    is_better.then_some((voter, spare))
}
