//! Compares the histories of two nodes of one cluster.

use std::cmp::Ordering;

use crate::peers::{Introduction, Lineage, Rejection};
use crate::raft::History;

/// The host and port of `url`. A member that only turns TLS on or off still occupies its address.
pub fn authority(url: &str) -> &str {
    url.split_once("://").map_or(url, |(_, authority)| authority)
}

/// Whether a node that has responded at the URL `dialled` really is there. A stale DNS record can lead to any node, so a name
/// counts only if the node has `advertised` it.
pub fn is_at(advertised: &str, dialled: &str) -> bool {
    let needs_dns = |url: url::Url| url.domain().is_some_and(|name| name != "localhost");
    authority(advertised) == authority(dialled) || !url::Url::parse(dialled).is_ok_and(needs_dns)
}

/// Whether the committed history of `other` differs from this node's, which `history` and `own` describe. It is never true of
/// a node that is merely behind, however old either summary is.
pub fn have_diverged(history: &History, own: &Lineage, other: &Lineage) -> bool {
    let has_ids = own.leadership.is_some() && other.leadership.is_some();
    history.excludes(other.tip()) || (!has_ids && differ_without_ids(own, other))
}

/// Whether the committed membership of `other` is older or newer than this node's. Indexes of different histories have no order.
pub fn compare_memberships(history: &History, own: &Lineage, other: &Lineage) -> Option<Ordering> {
    (!have_diverged(history, own, other)).then(|| other.membership.cmp(&own.membership))
}

/// Whether `claimant`, which has `lineage`, runs on a directory from before a move of its member. `registered` has the member's
/// URL and its alias, if any. A member moves only to a URL at which its directory runs, so a current directory knows that URL.
pub fn predates_move(claimant: &Introduction, lineage: &Lineage, registered: &[String], own: &Lineage) -> bool {
    let is_registered = |url: &String| registered.iter().any(|other| authority(other) == authority(url));
    let has_missed_move = match &claimant.known_urls {
        Some(known) => !known.iter().any(is_registered),
        // An older version shows this only by believing that its own URL is the registered one.
        None => lineage.voters.get(&claimant.raft_id) == Some(&claimant.url),
    };

    // If this node is behind, it may be the one that has missed a move.
    has_missed_move && lineage.applied < own.applied
}

/// The weaker comparison for terms below feature level 12, whose numbers can coincide.
fn differ_without_ids(one: &Lineage, other: &Lineage) -> bool {
    let has_skipped =
        |node: &Lineage, membership: u64| node.latest_membership < membership && membership <= node.applied.index;
    one.applied.contradicts(other.applied) || has_skipped(one, other.membership) || has_skipped(other, one.membership)
}

/// Whether node `own_id` takes itself for the only voter, although it has since added others. Nothing commits without the
/// only voter, so it cannot be merely behind. `own` must be the more recent summary.
pub fn is_rolled_back_sole_voter(own_id: u64, own: &Lineage, peer: &Lineage) -> bool {
    let is_sole_voter = |node: &Lineage| node.voters.keys().eq([&own_id]);
    is_sole_voter(own)
        && own.membership == own.latest_membership
        && peer.membership > own.membership
        && !is_sole_voter(peer)
}

/// Whether the caller with `id` and `lineage` has joined after the membership of `own`.
pub fn is_later_member(id: u64, lineage: &Lineage, own: &Lineage) -> bool {
    // An id is the index of a registration, so a lower one may belong to a copy of a removed member. A node that has not
    // applied its membership may be calling an outdated URL.
    id > own.membership && lineage.applied.index >= lineage.membership
}

/// A rejection of this node by a member that it has called at the registered URL.
pub struct Objection<'a> {
    pub rejection: &'a Rejection,
    pub own: &'a Lineage,
    pub objector: &'a Lineage,
    /// Whether the objector has this node's id at the URL that this node has left.
    pub knows_former_url: bool,
    /// Whether the objector has this node's id at another URL than this node's.
    pub is_replaced: bool,
    /// The voters that have recently objected, including this objector.
    pub objecting_voters: usize,
}

impl Objection<'_> {
    /// Whether this node must fence itself. A single objector may be outdated, or may itself follow a copy.
    pub fn is_conclusive(&self) -> bool {
        let is_outvoted = 2 * self.objecting_voters > self.own.voters.len() || self.is_abandoned();
        match self.rejection {
            Rejection::Duplicate { has_leader, .. } => {
                let is_superseded = !self.own.has_leader && self.order().is_some_and(Ordering::is_ge);
                is_outvoted || is_superseded || (self.knows_former_url && *has_leader)
            }
            Rejection::Diverged => {
                // A rolled-back sole voter has a leader too: itself.
                let has_majority = self.objector.has_leader && self.objector.voters.len() > 1;
                is_outvoted || (self.knows_former_url && has_majority)
            }
            Rejection::Fenced | Rejection::Waiting { .. } | Rejection::Undecided => false,
        }
    }

    /// Whether the objector's membership is older or newer than this node's. Both sides have compared the histories, and either
    /// reports a difference before any other reason.
    fn order(&self) -> Option<Ordering> {
        (*self.rejection != Rejection::Diverged).then(|| self.objector.membership.cmp(&self.own.membership))
    }

    /// Whether a working cluster has committed the moves of a majority of this node's voters, including this node. Those
    /// machines can elect a leader and commit memberships of their own, and the rest are too few to outvote them.
    fn is_abandoned(&self) -> bool {
        let has_moved = |(id, url): &(&u64, &String)| self.objector.voters.get(id).is_some_and(|now| now != *url);
        self.is_replaced
            && self.objector.has_leader
            && self.order().is_none_or(Ordering::is_gt)
            && 2 * self.own.voters.iter().filter(has_moved).count() > self.own.voters.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peers::EntryId;

    fn lineage(term: u64, index: u64, membership: u64, voters: &[u64]) -> Lineage {
        Lineage {
            applied: EntryId { term, index },
            leadership: None,
            last_index: index,
            last_entry: None,
            membership,
            latest_membership: membership,
            voters: voters.iter().map(|id| (*id, String::new())).collect(),
            has_leader: true,
        }
    }

    #[test]
    fn a_prefix_of_a_history_has_not_diverged() {
        let own = lineage(3, 100, 20, &[]);
        for (term, index, membership, expected) in [
            (0, 0, 0, false),
            (1, 19, 5, false),
            (3, 100, 20, false),
            (4, 200, 150, false),
            (4, 100, 20, true),
            (4, 50, 20, true),
            (2, 200, 20, true),
            (3, 30, 5, true),
            (3, 200, 90, true),
        ] {
            let other = lineage(term, index, membership, &[]);
            assert_eq!(differ_without_ids(&own, &other), expected, "{other:?}");
            assert_eq!(differ_without_ids(&other, &own), expected, "{other:?}");
        }
    }

    #[test]
    fn a_directory_predates_a_move_unless_it_knows_the_registered_url() {
        let own = lineage(2, 50, 40, &[]);
        let behind = Lineage { voters: [(3, "a".to_owned())].into(), ..lineage(2, 30, 20, &[]) };
        let registered = ["https://b", "https://alias"].map(str::to_owned);
        for (url, known_urls, expected) in [
            ("a", Some(&["a"][..]), true),
            ("c", Some(&["a", "c"]), true),
            ("c", Some(&["https://b", "c"]), false),
            ("c", Some(&["http://b", "c"]), false),
            ("c", Some(&["https://alias", "c"]), false),
            ("a", Some(&["a", "https://b"]), false),
            ("a", None, true),
            ("c", None, false),
        ] {
            let claimant = Introduction {
                cluster: String::new(),
                raft_id: 3,
                name: String::new(),
                instance: String::new(),
                url: url.to_owned(),
                uptime_ms: 0,
                is_fenced: false,
                lineage: None,
                known_urls: known_urls.map(|urls| urls.iter().map(|url| (*url).to_owned()).collect()),
            };
            assert_eq!(predates_move(&claimant, &behind, &registered, &own), expected, "{claimant:?}");
            assert!(!predates_move(&claimant, &own, &registered, &behind), "{claimant:?}");
        }
    }

    #[test]
    fn a_sole_voter_is_rolled_back_only_if_it_has_missed_other_voters() {
        let alone = lineage(2, 8, 0, &[1]);
        let grown = lineage(1, 30, 20, &[1, 5, 9]);
        assert!(is_rolled_back_sole_voter(1, &alone, &grown));
        assert!(!is_rolled_back_sole_voter(5, &alone, &grown), "a joiner replays the log");
        assert!(!is_rolled_back_sole_voter(1, &lineage(1, 50, 40, &[1]), &grown), "the others were removed");
        assert!(!is_rolled_back_sole_voter(1, &alone, &lineage(1, 30, 20, &[1])), "the peer is a read replica");
    }

    #[test]
    fn membership_indexes_count_only_within_one_history() {
        let at = |urls: [&str; 3], membership: u64| Lineage {
            voters: (1..).zip(urls.map(str::to_owned)).collect(),
            ..lineage(2, 30, membership, &[])
        };
        let objector = at(["new1", "new2", "old3"], 18);
        let duplicate = Rejection::Duplicate { url: "new1".to_owned(), has_leader: true };
        for membership in [10, 18, 19] {
            let own = at(["old1", "old2", "old3"], membership);
            let objection = Objection {
                rejection: &Rejection::Diverged,
                own: &own,
                objector: &objector,
                knows_former_url: false,
                is_replaced: true,
                objecting_voters: 1,
            };
            assert!(objection.is_conclusive(), "{membership}");
            assert_eq!(Objection { rejection: &duplicate, ..objection }.is_conclusive(), membership < 18);
        }
    }

    #[test]
    fn one_objector_does_not_fence_a_working_member_that_has_not_moved() {
        let own = lineage(1, 30, 20, &[1, 5, 9]);
        let objector = lineage(9, 900, 800, &[1, 5, 9]);
        for rejection in [&Rejection::Diverged, &Rejection::Duplicate { url: String::new(), has_leader: true }] {
            let one = Objection {
                rejection,
                own: &own,
                objector: &objector,
                knows_former_url: false,
                is_replaced: false,
                objecting_voters: 1,
            };
            assert!(!one.is_conclusive());
            assert!(Objection { objecting_voters: 2, ..one }.is_conclusive());
            assert!(Objection { knows_former_url: true, ..one }.is_conclusive());
        }
    }
}
