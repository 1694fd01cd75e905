//! Decides which members must not serve which collections, from the comparisons of `digests`.
//!
//! The decision is part of the member's document, so it outlasts restarts and leaders. A quarantined member keeps its vote:
//! its log is as good as any other.

use std::collections::{BTreeMap, BTreeSet};

use super::context::TaskContext;
use crate::cluster::health::Reason;
use crate::cluster::membership::leadership::hand_over;
use crate::document::NodeName;
use crate::raft::Consensus;
use crate::state::{CATALOG, CheckedCollection, MemberDoc, NodeChange};
use crate::storage::keys::CollectionId;

/// A member with more differences is quarantined as a whole.
const MAX_COLLECTIONS: usize = 256;

/// Collections and indexes, by the `NodeID` of a member.
type ByMember = BTreeMap<String, BTreeSet<CollectionId>>;

/// The differences of the previous comparison.
#[derive(Default)]
pub(super) struct Suspects(ByMember);

impl Suspects {
    /// Whether a second comparison is needed for a decision.
    pub fn are_pending(&self, members: &[MemberDoc]) -> bool {
        let is_decided = |doc: &MemberDoc, ids: &BTreeSet<CollectionId>| {
            ids.is_subset(&doc.quarantine) || doc.quarantine.contains(&CATALOG)
        };
        members.iter().any(|doc| self.0.get(&doc.id).is_some_and(|ids| !is_decided(doc, ids)))
    }

    /// Takes the digests of one comparison, and returns the changes of the `members` that follow.
    pub fn judge(&mut self, members: &[MemberDoc], replicas: &[(String, Vec<CheckedCollection>)]) -> Vec<NodeChange> {
        let digests: BTreeMap<&str, BTreeMap<CollectionId, &CheckedCollection>> = replicas
            .iter()
            .map(|(name, held)| (name.as_str(), held.iter().map(|one| (one.collection, one)).collect()))
            .collect();
        let mut ids: BTreeSet<CollectionId> = digests.values().flat_map(BTreeMap::keys).copied().collect();
        ids.extend(members.iter().flat_map(|doc| &doc.quarantine));

        // The digest that a majority of all voters has, which is `None` for an empty collection.
        let voters: Vec<&str> = members.iter().filter(|doc| doc.voter == Some(true)).map(|doc| &*doc.id).collect();
        let agreed = |id: CollectionId| {
            let votes: Vec<_> = voters.iter().filter_map(|name| Some(digests.get(name)?.get(&id).copied())).collect();
            votes.iter().copied().find(|one| 2 * votes.iter().filter(|other| *other == one).count() > voters.len())
        };
        let agreed: BTreeMap<_, _> = ids.into_iter().filter_map(|id| Some((id, agreed(id)?))).collect();

        let previous = std::mem::take(&mut self.0);
        let mut changes = Vec::new();
        for doc in members {
            let Some(own) = digests.get(doc.id.as_str()) else { continue };
            let differing = agreed.iter().filter(|(id, digest)| own.get(*id).copied() != **digest);
            let differing: BTreeSet<CollectionId> = differing.map(|(id, _)| *id).collect();

            // Without a majority for a collection, the earlier decision stands.
            let is_whole = doc.quarantine.contains(&CATALOG);
            let is_confirmed = |id: &&CollectionId| {
                is_whole || doc.quarantine.contains(*id) || previous.get(&doc.id).is_some_and(|ids| ids.contains(*id))
            };
            let undecided = doc.quarantine.iter().filter(|id| !agreed.contains_key(*id));
            let mut quarantine: BTreeSet<_> = differing.iter().filter(is_confirmed).chain(undecided).copied().collect();
            if quarantine.len() > MAX_COLLECTIONS {
                quarantine = BTreeSet::from([CATALOG]);
            }

            if quarantine != doc.quarantine
                && let Ok(name) = NodeName::parse(&doc.id)
            {
                changes.push(NodeChange { quarantine: Some(quarantine), ..NodeChange::of(name) });
            }
            self.0.insert(doc.id.clone(), differing);
        }
        changes
    }
}

/// Transfers leadership to a sound voter if this leader is quarantined. Without one, it keeps leading.
pub(super) async fn yield_leadership(cx: &TaskContext, consensus: &Consensus, members: &[MemberDoc]) {
    if members.iter().all(|doc| doc.raft_id != consensus.id() || doc.quarantine.is_empty()) {
        return;
    }

    // This node sends no snapshot, so a member that needs one never catches up.
    let matched = consensus.raft_status().matched;
    let (first_index, _) = consensus.log().bounds();
    let follows_log = |id: u64| matched.get(&id).copied().flatten().is_some_and(|index| index + 1 >= first_index);

    let verdicts = cx.local.health.verdicts();
    let sound = members.iter().filter(|doc| doc.quarantine.is_empty() && verdicts.may_lead(doc.raft_id));
    if let Some(successor) = sound.filter(|doc| follows_log(doc.raft_id)).max_by_key(|doc| doc.placement.priority) {
        hand_over(&cx.local, consensus, successor.raft_id, Reason::Quarantine).await;
    }
}

#[cfg(test)]
mod tests {
    use jettra_client::wire::{Role, Status};

    use super::*;
    use crate::state::Placement;

    const ORDERS: CollectionId = CollectionId(1 << 20);

    /// Members named by letters. Capital ones vote.
    fn members(names: &str) -> Vec<MemberDoc> {
        let member = |name: char| MemberDoc {
            id: name.to_string(),
            url: String::new(),
            role: Role::Follower,
            status: Status::Active,
            description: None,
            voter: Some(name.is_uppercase()),
            paused: false,
            replica: name.is_lowercase(),
            raft_id: name.into(),
            incarnation: String::new(),
            placement: Placement::default(),
            quarantine: BTreeSet::new(),
            entry_capacity: None,
            alias: None,
        };
        names.chars().map(member).collect()
    }

    /// Compares one digest per member, and returns the quarantined members. `-` marks a member that did not respond.
    fn compare(suspects: &mut Suspects, members: &mut [MemberDoc], digests: &str) -> String {
        let held =
            |digest: char| vec![CheckedCollection { collection: ORDERS, count: 1, bytes: 1, digest: digest.into() }];
        let responses = members.iter().zip(digests.chars()).filter(|(_, digest)| *digest != '-');
        let replicas: Vec<_> = responses.map(|(doc, digest)| (doc.id.clone(), held(digest))).collect();

        for change in suspects.judge(members, &replicas) {
            let doc = members.iter_mut().find(|doc| doc.id == change.id.as_str());
            doc.into_iter().zip(change.quarantine).for_each(|(doc, quarantine)| doc.quarantine = quarantine);
        }
        members.iter().filter(|doc| !doc.quarantine.is_empty()).map(|doc| doc.id.as_str()).collect()
    }

    #[test]
    fn a_quarantine_needs_two_differences_from_a_majority_of_the_voters() {
        for (names, rounds) in [
            ("ABC", &[("xxy", ""), ("xxy", "C"), ("xx-", "C"), ("x-y", "C"), ("xxx", "")][..]),
            ("ABC", &[("yxx", ""), ("xxx", ""), ("yxx", ""), ("yxx", "A")]),
            ("ABC", &[("xyz", ""), ("xyz", ""), ("x-y", ""), ("x-y", "")]),
            ("AB", &[("xy", ""), ("xy", "")]),
            ("ABCde", &[("xxyyy", ""), ("xxyyy", "Cde")]),
            ("ABCDE", &[("xxy--", ""), ("xxy--", "")]),
        ] {
            let mut members = members(names);
            let mut suspects = Suspects::default();
            for (digests, expected) in rounds {
                assert_eq!(compare(&mut suspects, &mut members, digests), *expected, "{names} at {digests}");
            }
        }
    }
}
