//! Whether the cluster would keep its majority without any one zone.

use std::collections::BTreeMap;

use jettra_client::wire::ZoneStatus;

use super::view::MembershipView;
use crate::state::MemberDoc;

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
