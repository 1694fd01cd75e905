//! The membership view: collected once, then evaluated without the network.
//!
//! Member documents record what the last leader wrote, so they go stale when there is no leader. The view combines them with this
//! node's own observations: replication progress on the leader, the leader's records on a follower, and direct probes when there
//! is no leader.

use std::collections::BTreeMap;
use std::time::Duration;

use jettra_client::wire::{Quorum, Role, Status};

use crate::cluster::local::node::LocalNode;
use crate::peers::ContactTracker;
use crate::raft::{Consensus, RaftStatus, ServerState};
use crate::state::MemberDoc;

/// Without a leader, an INACTIVE member counts as ACTIVE again only after contact within this time. The failure detector
/// probes more often than that.
const REACTIVATION_WINDOW: Duration = Duration::from_secs(1);

/// A member is behind if it lacks an entry that is older than this.
const MAX_DELAY: Duration = Duration::from_secs(2);

/// Why a reachable member cannot be relied on to acknowledge writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unready {
    /// It must receive earlier entries first.
    Behind,
    /// It is about to stop.
    Draining,
    /// It cannot sync or apply its log.
    Stalled,
    /// Its link with the leader fails in one direction.
    Disconnected,
}

impl Unready {
    /// The rest of a sentence about the member.
    pub fn describe(self) -> &'static str {
        match self {
            Unready::Behind => "is behind",
            Unready::Draining => "is shutting down",
            Unready::Stalled => "has a stalled disk or store",
            Unready::Disconnected => "has a broken link with the leader",
        }
    }
}

/// One node's view of the members at one moment, sorted by `NodeID`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MembershipView {
    /// The members.
    pub members: Vec<MemberState>,
    /// Whether the Raft membership is a joint configuration.
    pub is_joint: bool,
}

/// One member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberState {
    /// Its `NodeID`.
    pub id: String,
    /// Its Raft id.
    pub raft_id: u64,
    /// Its registered URL.
    pub url: String,
    /// Whether it votes.
    pub voter: bool,
    /// Whether it is designated as a read replica.
    pub replica: bool,
    /// Whether this node's Raft considers it the leader, even if contact has been lost.
    pub leads: bool,
    /// Its observed role. A leader that is out of contact does not count as the leader.
    pub role: Role,
    /// Its observed status.
    pub status: Status,
    /// Whether its member document has the status INACTIVE.
    pub gone: bool,
    /// Whether it is barred from leadership.
    pub paused: bool,
    /// Whether some of its data differs from that of a majority.
    pub is_quarantined: bool,
    /// The time since the last Raft contact with it, if known.
    pub silence: Option<Duration>,
    /// Its replication lag in log entries, if known.
    pub lag: Option<u64>,
    /// Known only on the leader.
    pub unready: Option<Unready>,
}

impl MemberState {
    /// Whether the member is reachable and was not asked to stop. A paused member still votes, so it counts as active.
    pub fn active(&self) -> bool {
        self.status != Status::Inactive
    }
}

/// This node's contact with the members outside Raft.
#[derive(Debug, Default)]
pub struct LastContact {
    /// The time since the last call or response from each member. Without any contact, the time since it became known.
    pub silence: BTreeMap<u64, Duration>,
}

impl LastContact {
    /// Reads the contact times of the members in `docs` from `hearing`.
    pub fn of(hearing: &ContactTracker, docs: &[MemberDoc]) -> Self {
        LastContact { silence: docs.iter().map(|doc| (doc.raft_id, hearing.silence_or_known(doc.raft_id))).collect() }
    }
}

impl MembershipView {
    /// The view on which a leader bases its decisions. A member is active only if it has responded to Raft within `limit`.
    pub fn gather(consensus: &Consensus, limit: Duration) -> Self {
        let raft_status = consensus.raft_status();
        // A leader that has no acknowledgement from a majority yet, or no longer has one, must still apply the
        // leader's rules.
        let leads = raft_status.state == ServerState::Leader;
        let raft_status = RaftStatus {
            live_leader: if leads { Some(raft_status.id) } else { raft_status.live_leader },
            ..raft_status
        };
        let mut view = Self::of(&raft_status, &consensus.state().members(), &LastContact::default(), limit);
        for member in &mut view.members {
            member.unready = is_behind(consensus, &raft_status, member.raft_id).then_some(Unready::Behind);
        }
        view
    }

    /// Combines Raft's status, the member documents and the contact times. A member without contact for `limit` is INACTIVE.
    pub fn of(raft_status: &RaftStatus, docs: &[MemberDoc], heard: &LastContact, limit: Duration) -> Self {
        let voters = raft_status.voters();
        let fact = |doc: &MemberDoc| {
            let silence = silence(raft_status, doc.raft_id);
            let known = silence.or_else(|| heard.silence.get(&doc.raft_id).copied());
            MemberState {
                id: doc.id.clone(),
                raft_id: doc.raft_id,
                url: doc.url.clone(),
                voter: voters.contains(&doc.raft_id),
                replica: doc.replica,
                leads: raft_status.leader == Some(doc.raft_id),
                role: role_of(raft_status, doc),
                status: status(raft_status, doc, known, limit),
                gone: doc.status == Status::Inactive,
                paused: doc.paused,
                is_quarantined: !doc.quarantine.is_empty(),
                silence,
                lag: lag(raft_status, doc.raft_id),
                unready: None,
            }
        };
        MembershipView { members: docs.iter().map(fact).collect(), is_joint: raft_status.is_joint() }
    }

    /// Looks up a member by Raft id.
    pub fn member(&self, raft_id: u64) -> Option<&MemberState> {
        self.members.iter().find(|m| m.raft_id == raft_id)
    }

    /// The members that vote.
    pub fn voters(&self) -> impl Iterator<Item = &MemberState> {
        self.members.iter().filter(|m| m.voter)
    }

    /// The counts of voters and of active voters.
    pub fn quorum(&self) -> Quorum {
        Quorum::new(self.voters().count() as u64, self.voters().filter(|m| m.active()).count() as u64)
    }

    /// The leader, if one is in contact.
    pub fn leader(&self) -> Option<&MemberState> {
        self.members.iter().find(|m| m.role == Role::Leader)
    }
}

/// Derives a member's status. The leader reports the stored status, or INACTIVE if it has lost contact. A follower trusts
/// the stored status, which the leader maintains. Without a leader, this node's own contact decides.
fn status(raft_status: &RaftStatus, doc: &MemberDoc, silence: Option<Duration>, limit: Duration) -> Status {
    let heard_within = |limit| silence.is_some_and(|silence| silence < limit);
    // A node that is registered but not yet in the Raft membership cannot have responded to Raft.
    let joins = doc.voter.is_none();
    match raft_status.live_leader {
        Some(leader) if leader == raft_status.id => {
            if heard_within(limit) || joins || doc.raft_id == raft_status.id {
                doc.status
            } else {
                Status::Inactive
            }
        }
        Some(_) => doc.status,
        None if doc.raft_id != raft_status.id && doc.status != Status::Inactive && !heard_within(limit) => {
            Status::Inactive
        }
        None if doc.status == Status::Inactive
            && doc.raft_id != raft_status.id
            && !heard_within(REACTIVATION_WINDOW.min(limit)) =>
        {
            Status::Inactive
        }
        None if doc.paused => Status::Paused,
        None => Status::Active,
    }
}

/// Derives a member's role from the live leader and the member's document.
fn role_of(raft_status: &RaftStatus, doc: &MemberDoc) -> Role {
    if raft_status.live_leader == Some(doc.raft_id) {
        Role::Leader
    } else if doc.voter == Some(false) && doc.replica {
        Role::Replica
    } else if doc.voter != Some(true) {
        Role::Learner
    } else if doc.raft_id == raft_status.id {
        role(raft_status.state, false)
    } else {
        Role::Follower
    }
}

/// Maps a Raft state to a role. `leads` is false if no majority follows this node, which then counts as a follower even if
/// Raft still calls it the leader.
pub fn role(state: ServerState, leads: bool) -> Role {
    match state {
        ServerState::Leader if leads => Role::Leader,
        ServerState::Candidate => Role::Candidate,
        ServerState::Follower | ServerState::Leader => Role::Follower,
        ServerState::Learner | ServerState::Shutdown => Role::Learner,
    }
}

/// The time since member `id` last responded to Raft. It is zero for this node. For other members it is known only on the
/// leader, after their first response.
fn silence(raft_status: &RaftStatus, id: u64) -> Option<Duration> {
    if id == raft_status.id {
        return Some(Duration::ZERO);
    }
    raft_status.silence.get(&id).copied().flatten()
}

/// The replication lag of member `id` in log entries. Only the leader knows that of other members.
pub fn lag(raft_status: &RaftStatus, id: u64) -> Option<u64> {
    if id == raft_status.id {
        return Some(0);
    }
    raft_status.matched.get(&id).copied().flatten().map(|matched| raft_status.last.saturating_sub(matched))
}

/// Whether the peer `id` is behind in time, however few entries it lacks.
pub fn is_behind(consensus: &Consensus, raft_status: &RaftStatus, id: u64) -> bool {
    consensus.replication(raft_status, id).delay > MAX_DELAY
}

/// Whether member `id` has responded to this leader within `limit`.
pub fn heard_within(raft_status: &RaftStatus, id: u64, limit: Duration) -> bool {
    silence(raft_status, id).is_some_and(|s| s < limit)
}

/// Builds this node's local view of the members, and returns it with its inputs. It calls no other node.
pub fn observe(local: &LocalNode, consensus: &Consensus) -> (RaftStatus, Vec<MemberDoc>, MembershipView) {
    let raft_status = consensus.raft_status();
    let docs = consensus.state().members();
    let view = MembershipView::of(
        &raft_status,
        &docs,
        &LastContact::of(&local.peers.hearing, &docs),
        local.options().inactive_after,
    );
    (raft_status, docs, view)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    const LIMIT: Duration = Duration::from_secs(3);

    fn raft_status(state: ServerState, leader: Option<u64>, live_leader: Option<u64>) -> RaftStatus {
        RaftStatus {
            id: 1,
            state,
            term: 4,
            leader,
            live_leader,
            quorum_silence: None,
            last: 9,
            committed: 9,
            applied: 9,
            snapshot: 0,
            membership: Arc::default(),
            matched: BTreeMap::new(),
            silence: BTreeMap::new(),
            halted: None,
        }
    }

    fn doc(raft_id: u64, status: Status) -> MemberDoc {
        MemberDoc {
            id: format!("node{raft_id}"),
            url: format!("http://localhost:808{raft_id}"),
            role: if raft_id == 1 { Role::Leader } else { Role::Follower },
            status,
            description: None,
            voter: Some(true),
            replica: false,
            paused: status == Status::Paused,
            raft_id,
            incarnation: "i".into(),
            placement: crate::state::Placement::default(),
            quarantine: std::collections::BTreeSet::new(),
            upgrading: false,
            entry_capacity: None,
            alias: None,
        }
    }

    /// The observed status of a member with the stored status `written` and a last contact `ago` milliseconds ago.
    fn shown(raft_status: &RaftStatus, raft_id: u64, written: Status, ago: u64) -> Status {
        let heard = LastContact { silence: BTreeMap::from([(raft_id, Duration::from_millis(ago))]) };
        MembershipView::of(raft_status, &[doc(raft_id, written)], &heard, LIMIT).members[0].status
    }

    #[test]
    fn who_is_heard_counts_where_nobody_leads() {
        use Status::{Active, Inactive, Paused};
        let alone = raft_status(ServerState::Follower, Some(2), None);
        for (written, ago, status) in [
            (Active, 100, Active),
            (Active, 2_900, Active),
            (Active, 3_000, Inactive),
            (Paused, 100, Paused),
            (Paused, 3_000, Inactive),
            (Inactive, 100, Active),
            (Inactive, 2_000, Inactive),
        ] {
            assert_eq!(shown(&alone, 2, written, ago), status, "{written}, heard {ago} ms ago");
        }
        assert_eq!(shown(&alone, 1, Inactive, 0), Active, "it runs itself");
    }

    #[test]
    fn a_leader_is_believed_and_goes_by_its_own_ears() {
        use Status::{Active, Inactive};
        let follows = raft_status(ServerState::Follower, Some(2), Some(2));
        assert_eq!(shown(&follows, 3, Active, 60_000), Active, "the leader hears it");
        assert_eq!(shown(&follows, 3, Inactive, 0), Inactive);
        let leads = raft_status(ServerState::Leader, Some(1), Some(1));
        assert_eq!(shown(&leads, 2, Active, 100), Active);
        assert_eq!(shown(&leads, 2, Active, 3_000), Inactive, "before it is written");
        assert_eq!(shown(&leads, 2, Inactive, 100), Inactive, "until it is written otherwise");
    }

    #[test]
    fn one_that_no_majority_follows_leads_nobody() {
        let docs = [doc(1, Status::Active), doc(2, Status::Active)];
        let roles = |raft_status: &RaftStatus| {
            let view = MembershipView::of(raft_status, &docs, &LastContact::default(), LIMIT);
            (view.leader().map(|leader| leader.raft_id), view.members[0].role)
        };
        assert_eq!(roles(&raft_status(ServerState::Leader, Some(1), Some(1))), (Some(1), Role::Leader));
        assert_eq!(roles(&raft_status(ServerState::Leader, Some(1), None)), (None, Role::Follower));
        assert_eq!(roles(&raft_status(ServerState::Candidate, None, None)), (None, Role::Candidate));
        assert_eq!(roles(&raft_status(ServerState::Follower, Some(2), None)), (None, Role::Follower));
    }
}
