//! Tie-breaking between candidates.
//!
//! Randomized timeouts prevent split votes only if their range is much larger than a round trip. On long links it is
//! not, and after a leader's crash all followers campaign at once. A node therefore denies its pre-vote to a candidate
//! while a better one is campaigning. Denying a pre-vote is always safe; it only delays that candidate.

use std::cmp::Reverse;
use std::time::Duration;

use openraft::raft::VoteRequest;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::log::LogId;
use super::types::TypeConfig;

/// The longer log ranks higher, then the lower Raft id.
type Rank = (Option<LogId>, Reverse<u64>);

fn rank(request: &VoteRequest<TypeConfig>) -> Rank {
    (request.last_log_id, Reverse(request.vote.leader_id().voted_for))
}

/// The campaigns that this node has recently started or supported.
pub(super) struct Candidates {
    election_min: Duration,
    /// The best candidate that this node gave a pre-vote to, which may be itself.
    best: Mutex<Option<(Rank, Instant)>>,
    /// The candidate that this node last voted for, and when the vote was on disk.
    voted: Mutex<Option<(u64, Instant)>>,
}

impl Candidates {
    pub(super) fn new(election_min: Duration) -> Self {
        Candidates { election_min, best: Mutex::default(), voted: Mutex::default() }
    }

    /// Records a pre-vote that this node requests or has granted.
    pub(super) fn note_pre_vote(&self, request: &VoteRequest<TypeConfig>) {
        if !self.is_outranked(request) {
            *self.best.lock() = Some((rank(request), Instant::now()));
        }
    }

    /// Records a vote that this node has granted.
    pub(super) fn note_vote(&self, request: &VoteRequest<TypeConfig>) {
        *self.voted.lock() = Some((request.vote.leader_id().voted_for, Instant::now()));
    }

    /// Whether to deny the pre-vote `request`. `silence` is the time since this node last heard a leader.
    pub(super) fn must_wait(&self, request: &VoteRequest<TypeConfig>, silence: Option<Duration>) -> bool {
        // The winner of a vote needs another fsync and new connections before its first heartbeat arrives.
        let awaits_winner = self.voted.lock().is_some_and(|(candidate, at)| {
            candidate != request.vote.leader_id().voted_for
                && at.elapsed() < self.election_min.min(silence.unwrap_or(Duration::MAX))
        });
        awaits_winner || self.is_outranked(request)
    }

    /// The window is a fraction of the time between two campaigns, so a candidate that cannot win does not block others.
    fn is_outranked(&self, request: &VoteRequest<TypeConfig>) -> bool {
        self.best.lock().is_some_and(|(best, at)| best > rank(request) && at.elapsed() < self.election_min / 3)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::log::Vote;

    fn request(node: u64, last: u64) -> VoteRequest<TypeConfig> {
        VoteRequest::new(Vote::new(2, node), Some(LogId::new_term_index(1, last)))
    }

    #[test]
    fn only_a_better_candidate_gets_a_second_pre_vote() {
        let candidates = Candidates::new(Duration::from_secs(3600));
        assert!(!candidates.must_wait(&request(5, 10), None));
        candidates.note_pre_vote(&request(5, 10));
        for (node, last, waits) in [(5, 10, false), (4, 10, false), (6, 11, false), (6, 10, true), (4, 9, true)] {
            assert_eq!(candidates.must_wait(&request(node, last), None), waits, "{node} at {last}");
        }
        let expired = Candidates::new(Duration::ZERO);
        expired.note_pre_vote(&request(5, 10));
        assert!(!expired.must_wait(&request(6, 10), None));
    }

    #[test]
    fn a_voter_waits_for_its_candidate_until_it_hears_a_leader() {
        let candidates = Candidates::new(Duration::from_secs(3600));
        candidates.note_vote(&request(5, 10));
        assert!(candidates.must_wait(&request(4, 10), None));
        assert!(!candidates.must_wait(&request(5, 10), None));
        assert!(!candidates.must_wait(&request(4, 10), Some(Duration::ZERO)));
    }
}
