//! Decides which members must not serve which collections, from the comparisons of `digests`.
//!
//! The decision is part of the member's document, so it outlasts restarts and leaders. A quarantined member keeps its vote:
//! its log is as good as any other.
//!
//! A majority of the voters decides, if it includes a sound one. The upgrade of an old data directory is the exception: this
//! version may apply an old entry differently, so the member that has replayed the fewest is right, even alone.

use std::collections::{BTreeMap, BTreeSet};

use jettra_client::wire::Status;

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

/// One member's response in a comparison.
pub(super) struct Replica {
    pub name: String,
    pub digests: Vec<CheckedCollection>,
    /// The last entry that an earlier release has applied, if the member is upgrading.
    pub started_at: u64,
}

/// A member that has responded. A collection without a digest is empty.
struct Compared<'a> {
    doc: &'a MemberDoc,
    digests: BTreeMap<CollectionId, &'a CheckedCollection>,
    started_at: u64,
}

/// The right digest of each collection for which it is known.
type Verdict<'a> = BTreeMap<CollectionId, Option<&'a CheckedCollection>>;

/// The differences of the previous comparison.
#[derive(Default)]
pub(super) struct Suspects(ByMember);

impl Suspects {
    /// Whether another comparison is needed for a decision.
    pub fn are_pending(&self, members: &[MemberDoc]) -> bool {
        let is_decided = |doc: &MemberDoc, ids: &BTreeSet<CollectionId>| ids.iter().all(|id| is_quarantined(doc, *id));
        members.iter().any(|doc| {
            let awaits_verdict = doc.upgrading && doc.quarantine.is_empty() && doc.status != Status::Inactive;
            awaits_verdict || self.0.get(&doc.id).is_some_and(|ids| !is_decided(doc, ids))
        })
    }

    /// Takes the digests of one comparison, and returns the changes of the `members` that follow.
    pub fn judge(&mut self, members: &[MemberDoc], replicas: &[Replica]) -> Vec<NodeChange> {
        let compared = members.iter().filter_map(|doc| {
            let replica = replicas.iter().find(|replica| replica.name == doc.id)?;
            let digests = replica.digests.iter().map(|one| (one.collection, one)).collect();
            Some(Compared { doc, digests, started_at: replica.started_at })
        });
        let compared: Vec<Compared<'_>> = compared.collect();
        let mut ids: BTreeSet<CollectionId> = compared.iter().flat_map(|one| one.digests.keys()).copied().collect();
        ids.extend(members.iter().flat_map(|doc| &doc.quarantine));

        let of_majority: Verdict<'_> =
            ids.iter().filter_map(|id| Some((*id, agreed(members, &compared, *id)?))).collect();
        let of_reference: Option<Verdict<'_>> = reference(members, &compared)
            .map(|reference| ids.iter().map(|id| (*id, reference.digests.get(id).copied())).collect());

        let previous = std::mem::take(&mut self.0);
        let mut changes = Vec::new();
        for Compared { doc, digests, .. } in &compared {
            let verdict = of_reference.as_ref().filter(|_| doc.upgrading).unwrap_or(&of_majority);
            let differing = verdict.iter().filter(|(id, digest)| digests.get(*id).copied() != **digest);
            let differing: BTreeSet<CollectionId> = differing.map(|(id, _)| *id).collect();

            // An upgrading member serves nobody yet, so its difference needs no confirmation.
            let is_confirmed = |id: &&CollectionId| {
                doc.upgrading || is_quarantined(doc, **id) || previous.get(&doc.id).is_some_and(|ids| ids.contains(*id))
            };
            // Without a verdict on a collection, the earlier decision stands.
            let undecided = doc.quarantine.iter().filter(|id| !verdict.contains_key(*id));
            let mut quarantine: BTreeSet<_> = differing.iter().filter(is_confirmed).chain(undecided).copied().collect();
            if quarantine.len() > MAX_COLLECTIONS {
                quarantine = BTreeSet::from([CATALOG]);
            }

            let ends_upgrade = doc.upgrading && quarantine.is_empty() && verdict.len() == ids.len();
            if (ends_upgrade || quarantine != doc.quarantine)
                && let Ok(name) = NodeName::parse(&doc.id)
            {
                changes.push(NodeChange { quarantine: Some(quarantine), ends_upgrade, ..NodeChange::of(name) });
            }
            self.0.insert(doc.id.clone(), differing);
        }
        changes
    }
}

fn is_quarantined(doc: &MemberDoc, id: CollectionId) -> bool {
    doc.quarantine.contains(&id) || doc.quarantine.contains(&CATALOG)
}

fn is_majority(members: &[MemberDoc], voters: usize) -> bool {
    2 * voters > members.iter().filter(|doc| doc.voter == Some(true)).count()
}

/// The digest of the collection `id` that a majority of all voters has, unless only members that are known to be wrong have it.
fn agreed<'a>(
    members: &[MemberDoc],
    compared: &[Compared<'a>],
    id: CollectionId,
) -> Option<Option<&'a CheckedCollection>> {
    let digest = |one: &Compared<'a>| one.digests.get(&id).copied();
    let voters = compared.iter().filter(|one| one.doc.voter == Some(true));

    // A member that has not been compared since its upgrade cannot outvote one that has.
    let is_trusted = |doc: &MemberDoc| !doc.upgrading && !is_quarantined(doc, id);
    let has_trusted = members.iter().any(|doc| doc.voter.is_some() && is_trusted(doc));
    let mut candidates = compared.iter().filter(|one| is_trusted(one.doc) || !has_trusted).map(digest);
    candidates.find(|candidate| is_majority(members, voters.clone().filter(|one| digest(one) == *candidate).count()))
}

/// The member that upgrading members must equal, if one can be named.
fn reference<'a, 'b>(members: &[MemberDoc], compared: &'a [Compared<'b>]) -> Option<&'a Compared<'b>> {
    // Clients may have seen the data of a member whose upgrade is complete.
    if members.iter().any(|doc| doc.voter.is_some() && !doc.upgrading) {
        let mut serving = compared.iter().filter(|one| !one.doc.upgrading && one.doc.quarantine.is_empty());
        let first = serving.next()?;
        return serving.all(|other| other.digests == first.digests).then_some(first);
    }

    if !is_majority(members, compared.iter().filter(|one| one.doc.voter == Some(true)).count()) {
        return None;
    }

    // Of several that have replayed as little, the more common data wins.
    let has_sound = members.iter().any(|doc| doc.voter.is_some() && doc.quarantine.is_empty());
    let equals = |one: &Compared<'b>| compared.iter().filter(|other| other.digests == one.digests).count();
    let candidates = compared.iter().filter(|one| one.doc.quarantine.is_empty() || !has_sound);
    candidates.max_by_key(|one| (one.started_at, equals(one)))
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
pub(super) mod tests {
    use jettra_client::wire::Role;

    use super::*;
    use crate::state::Placement;

    pub const ORDERS: CollectionId = CollectionId(1 << 20);

    /// Members named by letters. Capital ones vote.
    pub fn members(names: &str) -> Vec<MemberDoc> {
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
            upgrading: false,
        };
        names.chars().map(member).collect()
    }

    /// Compares one digest per member, and returns the quarantined members. `-` marks a member that did not respond.
    /// Earlier letters have replayed less.
    fn compare(suspects: &mut Suspects, members: &mut [MemberDoc], digests: &str) -> String {
        let held =
            |digest: char| vec![CheckedCollection { collection: ORDERS, count: 1, bytes: 1, digest: digest.into() }];
        let responses = members.iter().zip(digests.chars()).filter(|(_, digest)| *digest != '-');
        let replicas: Vec<_> = responses
            .map(|(doc, digest)| Replica {
                name: doc.id.clone(),
                digests: held(digest),
                started_at: 1_000 - doc.raft_id,
            })
            .collect();

        for change in suspects.judge(members, &replicas) {
            let doc = members.iter_mut().find(|doc| doc.id == change.id.as_str()).unwrap();
            doc.quarantine = change.quarantine.unwrap();
            doc.upgrading &= !change.ends_upgrade;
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

    #[test]
    fn members_in_quarantine_do_not_outvote_a_sound_one() {
        let mut members = members("ABC");
        members[1..].iter_mut().for_each(|doc| doc.quarantine = [ORDERS].into());
        let mut suspects = Suspects::default();
        for (digests, expected) in [("xyy", "BC"), ("xyy", "BC"), ("xxy", "C")] {
            assert_eq!(compare(&mut suspects, &mut members, digests), expected, "{digests}");
        }
    }

    #[test]
    fn after_an_upgrade_the_sound_member_that_replayed_least_is_the_reference() {
        // The members in quarantine before; for each comparison, those in quarantine and those still upgrading after it.
        for (before, rounds) in [
            ("", &[("xxx", "", "")][..]),
            ("", &[("xyy", "BC", "BC"), ("xyy", "BC", "BC"), ("-yy", "BC", "BC"), ("x-x", "B", "B"), ("xxx", "", "")]),
            ("", &[("x--", "", "ABC"), ("-xy", "C", "AC"), ("yx-", "AC", "AC"), ("xxx", "", "")]),
            ("", &[("xx-", "", "C"), ("x-y", "C", "C")]),
            ("A", &[("xyy", "A", "A")]),
        ] {
            let mut members = members("ABC");
            for doc in &mut members {
                doc.upgrading = true;
                doc.quarantine.extend(before.contains(&doc.id).then_some(ORDERS));
            }

            let mut suspects = Suspects::default();
            for (digests, quarantined, upgrading) in rounds {
                assert_eq!(compare(&mut suspects, &mut members, digests), *quarantined, "{rounds:?} at {digests}");
                let rest: String = members.iter().filter(|doc| doc.upgrading).map(|doc| doc.id.as_str()).collect();
                assert_eq!(rest, *upgrading, "{rounds:?} at {digests}");
            }
        }
    }
}
