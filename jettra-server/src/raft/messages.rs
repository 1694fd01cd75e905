//! Raft's JSON messages, and their conversion from and to openraft's types.
//!
//! Every release sends and accepts these forms. `released_forms` tests them.

use openraft::raft::{self, AppendError, AppendResult, TransferLeaderError};
use serde::{Deserialize, Serialize};

use super::log::{LogId, Vote, json};
use super::types::TypeConfig;

/// A candidate's request for a vote or a pre-vote.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoteRequest {
    #[serde(with = "json")]
    pub vote: Vote,
    #[serde(default, with = "json")]
    pub last_log_id: Option<LogId>,
    /// Whether the leader of the preceding term asked the candidate to take over.
    #[serde(default)]
    pub leadership_transfer: bool,
}

impl From<raft::VoteRequest<TypeConfig>> for VoteRequest {
    fn from(request: raft::VoteRequest<TypeConfig>) -> Self {
        let from = request.leadership_transfer_from;
        debug_assert!(from.is_none_or(|from| leads_preceding_term(from, request.vote)));
        VoteRequest { vote: request.vote, last_log_id: request.last_log_id, leadership_transfer: from.is_some() }
    }
}

impl VoteRequest {
    /// Converts the request for a voter whose vote is `own`.
    ///
    /// A transfer overrides only the lease of the leader that started it. The message need not name that leader: the target
    /// campaigns in the next term, and a term has at most one leader.
    pub fn for_voter(self, own: Option<Vote>) -> raft::VoteRequest<TypeConfig> {
        let from = own.filter(|own| self.leadership_transfer && leads_preceding_term(*own, self.vote));
        raft::VoteRequest { vote: self.vote, last_log_id: self.last_log_id, leadership_transfer_from: from }
    }
}

fn leads_preceding_term(leader: Vote, candidate: Vote) -> bool {
    leader.is_committed() && leader.leader_id().term.checked_add(1) == Some(candidate.leader_id().term)
}

/// A voter's decision, with its own vote and the end of its log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoteResponse {
    #[serde(with = "json")]
    pub vote: Vote,
    pub vote_granted: bool,
    #[serde(default, with = "json")]
    pub last_log_id: Option<LogId>,
}

impl From<raft::VoteResponse<TypeConfig>> for VoteResponse {
    fn from(response: raft::VoteResponse<TypeConfig>) -> Self {
        VoteResponse { vote: response.vote, vote_granted: response.vote_granted, last_log_id: response.last_log_id }
    }
}

impl From<VoteResponse> for raft::VoteResponse<TypeConfig> {
    fn from(response: VoteResponse) -> Self {
        Self { vote: response.vote, vote_granted: response.vote_granted, last_log_id: response.last_log_id }
    }
}

/// A follower's response to entries or to a heartbeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum AppendResponse {
    /// The follower has the leader's log on disk up to the end of the request.
    Success,
    /// The follower lacks the entry that precedes the request.
    Conflict,
    /// The follower has voted in a later election.
    HigherVote(#[serde(with = "json")] Vote),
}

impl From<AppendResult<TypeConfig>> for AppendResponse {
    fn from(result: AppendResult<TypeConfig>) -> Self {
        match result {
            Ok(_) => AppendResponse::Success,
            Err(AppendError::Conflict { .. }) => AppendResponse::Conflict,
            Err(AppendError::HigherVote(vote)) => AppendResponse::HigherVote(vote),
        }
    }
}

impl AppendResponse {
    /// Converts the response to a request for the entries after `prev` up to `last`.
    ///
    /// # Errors
    /// A request that starts at the beginning of the log cannot conflict.
    pub fn into_result(self, prev: Option<LogId>, last: Option<LogId>) -> std::io::Result<AppendResult<TypeConfig>> {
        match (self, prev) {
            (AppendResponse::Success, _) => Ok(Ok(last)),
            (AppendResponse::HigherVote(vote), _) => Ok(Err(AppendError::HigherVote(vote))),
            (AppendResponse::Conflict, Some(log_id)) => Ok(Err(AppendError::Conflict { log_id, hint: None })),
            (AppendResponse::Conflict, None) => {
                Err(std::io::Error::other("the follower reported a conflict before the first entry"))
            }
        }
    }
}

/// A leader's announcement to all voters that one of them is to take over.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransferRequest {
    #[serde(with = "json")]
    pub from_leader: Vote,
    pub to_node_id: u64,
    /// The entry that the target must have on disk before it campaigns.
    #[serde(default, with = "json")]
    pub last_log_id: Option<LogId>,
}

impl From<raft::TransferLeaderRequest<TypeConfig>> for TransferRequest {
    fn from(request: raft::TransferLeaderRequest<TypeConfig>) -> Self {
        TransferRequest {
            from_leader: *request.from_leader(),
            to_node_id: *request.to_node_id(),
            last_log_id: request.last_log_id().copied(),
        }
    }
}

impl From<TransferRequest> for raft::TransferLeaderRequest<TypeConfig> {
    fn from(request: TransferRequest) -> Self {
        Self::new(request.from_leader, request.to_node_id, request.last_log_id)
    }
}

/// A voter's response to a [`TransferRequest`].
pub type TransferResponse = Result<(), TransferRejection>;

/// Why the target of a transfer does not campaign.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum TransferRejection {
    VoteChanged {
        #[serde(with = "json")]
        expected: Vote,
        #[serde(with = "json")]
        actual: Vote,
    },
    LogNotFlushed {
        #[serde(default, with = "json")]
        expected: Option<LogId>,
        #[serde(default, with = "json")]
        actual: Option<LogId>,
    },
}

impl From<TransferLeaderError<TypeConfig>> for TransferRejection {
    fn from(error: TransferLeaderError<TypeConfig>) -> Self {
        match error {
            TransferLeaderError::VoteChanged { expected, actual } => Self::VoteChanged { expected, actual },
            TransferLeaderError::LogNotFlushed { expected, actual } => Self::LogNotFlushed { expected, actual },
        }
    }
}

impl From<TransferRejection> for TransferLeaderError<TypeConfig> {
    fn from(rejection: TransferRejection) -> Self {
        match rejection {
            TransferRejection::VoteChanged { expected, actual } => Self::VoteChanged { expected, actual },
            TransferRejection::LogNotFlushed { expected, actual } => Self::LogNotFlushed { expected, actual },
        }
    }
}

/// The receiver's vote after a snapshot. It equals the sender's if the snapshot was accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotResponse {
    #[serde(with = "json")]
    pub vote: Vote,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transfer_overrides_only_the_leader_of_the_preceding_term() {
        let transfer = VoteRequest { vote: Vote::new(5, 2), last_log_id: None, leadership_transfer: true };
        let leader = Some(Vote::new_committed(4, 1));
        assert_eq!(transfer.for_voter(leader).leadership_transfer_from, leader);
        assert_eq!(VoteRequest::from(transfer.for_voter(leader)), transfer);

        for own in [Vote::new_committed(3, 1), Vote::new(4, 1), Vote::new_committed(5, 3), Vote::new_committed(6, 1)] {
            assert_eq!(transfer.for_voter(Some(own)).leadership_transfer_from, None, "{own}");
        }

        let campaign = VoteRequest { leadership_transfer: false, ..transfer };
        assert_eq!(campaign.for_voter(leader).leadership_transfer_from, None);
    }

    #[test]
    fn a_conflict_before_the_first_entry_is_an_error() {
        assert!(AppendResponse::Conflict.into_result(None, None).is_err());
    }
}
