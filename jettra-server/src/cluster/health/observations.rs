//! The input of the evaluation: one node's knowledge of all members.

use std::time::Duration;

use super::vitals::Vitals;

/// Eight times the slowest supported fsync, and short enough for a failed handover and an election to end within 10 s.
const MIN_STALL_LIMIT: Duration = Duration::from_secs(4);

/// The time without progress that is a fault. An operator who expects long pauses has raised the election timeout.
pub fn stall_limit(election_max: Duration) -> Duration {
    MIN_STALL_LIMIT.max(election_max.saturating_mul(5) / 2)
}

#[derive(Debug, Clone, Default)]
pub struct Observations {
    /// The Raft id of the observing node.
    pub own_id: u64,
    pub term: u64,
    /// The leader, if it is in contact.
    pub leader: Option<u64>,
    /// Whether this node has led at any time during its current stall.
    pub has_led_while_stalled: bool,
    /// The target of this node's last handover, if that failed.
    pub failed_target: Option<u64>,
    /// See [`stall_limit`].
    pub limit_ms: u64,
    /// All members, including this node.
    pub members: Vec<Member>,
}

#[derive(Debug, Clone, Default)]
pub struct Member {
    pub id: u64,
    /// Its `NodeID`.
    pub name: String,
    pub is_voter: bool,
    /// Whether it is neither paused, inactive nor quarantined.
    pub is_electable: bool,
    /// On the leader, whether it could take over immediately.
    pub is_caught_up: bool,
    /// On the leader, the number of entries that it lacks.
    pub lag: u64,
    /// `None` if it is unreachable.
    pub vitals: Option<Vitals>,
}

impl Observations {
    pub(super) fn member(&self, id: u64) -> Option<&Member> {
        self.members.iter().find(|member| member.id == id)
    }

    pub(super) fn reachable(&self) -> impl Iterator<Item = (&Member, &Vitals)> {
        self.members.iter().filter_map(|member| Some((member, member.vitals.as_ref()?)))
    }

    /// Whether the reachable voters that pass `test` are a majority of all voters.
    pub(super) fn has_majority(&self, test: impl Fn(&Member, &Vitals) -> bool) -> bool {
        let voters = self.members.iter().filter(|member| member.is_voter).count();
        let passing = self.reachable().filter(|(member, vitals)| member.is_voter && test(member, vitals)).count();
        2 * passing > voters
    }

    /// Whether calls in one direction fail, even if not yet for long enough to be a fault.
    pub(super) fn is_failing(&self, from: u64, to: u64) -> bool {
        let vitals = self.member(from).and_then(|member| member.vitals.as_ref());
        vitals.is_some_and(|vitals| vitals.failing.iter().any(|link| link.to == to))
    }
}
