//! A voter's side of elections and leadership transfers.
//!
//! openraft compares terms and logs. This module adds the promises of `succession`, the tie-breaking of `candidates` and the
//! comparison of `history`.

use super::consensus::Consensus;
use super::history::History;
use super::messages::{TransferRequest, TransferResponse, VoteRequest, VoteResponse};
use crate::error::{Error, Result};
use crate::probes::probe;

/// Decides whether this node would vote for a candidate. Changes neither its term nor its vote.
pub(super) async fn pre_vote(
    consensus: &Consensus,
    request: VoteRequest,
    history: Option<History>,
) -> Result<VoteResponse> {
    // A pre-vote is never part of a transfer.
    let request = request.for_voter(None);
    let Some(response) = consensus.unless_promised(consensus.raft().pre_vote(request.clone())).await else {
        return denial(consensus);
    };
    let mut response = VoteResponse::from(response.map_err(stopped)?);

    // If only candidates with older logs campaign, this node must take over even if it is paused.
    if !response.vote_granted && response.last_log_id > request.last_log_id {
        consensus.contact().refused_one_behind();
    }

    response.vote_granted &= !consensus.is_excluded_by(history.as_ref());

    // Supporting a second, worse candidate would split the vote.
    response.vote_granted &= !consensus.candidates().must_wait(&request, consensus.contact().silence());
    if response.vote_granted {
        consensus.candidates().note_pre_vote(&request);
    }
    Ok(response)
}

/// Grants or denies a vote. A granted vote is on disk when this returns.
pub(super) async fn vote(
    consensus: &Consensus,
    request: VoteRequest,
    history: Option<History>,
) -> Result<VoteResponse> {
    // A longer log proves nothing if it belongs to another history.
    if consensus.is_excluded_by(history.as_ref()) {
        return denial(consensus);
    }

    let leader = consensus.log().vote().filter(|vote| vote.is_committed());
    let request = request.for_voter(leader);

    // A leader that has started a transfer, or campaigns again, serves no more reads in its term. Only the current leader
    // can release this node in that way, so a delayed request from an earlier term does not.
    let candidate = request.vote.leader_id();
    let campaigns_again = leader.is_some_and(|leader| {
        leader.leader_id().voted_for == candidate.voted_for && leader.leader_id().term < candidate.term
    });
    let is_released = campaigns_again || request.leadership_transfer_from.is_some();

    let decision = consensus.raft().vote(request.clone());
    let response = if is_released { Some(decision.await) } else { consensus.unless_promised(decision).await };
    probe!(VoteDeniedByPromise if response.is_none());
    let Some(response) = response else { return denial(consensus) };
    let response = VoteResponse::from(response.map_err(stopped)?);

    if response.vote_granted {
        debug_assert_eq!(response.vote, request.vote);
        consensus.candidates().note_vote(&request);
    }
    Ok(response)
}

/// Drops the lease of a leader that transfers leadership, and campaigns if this node is the target. openraft ignores the
/// request unless this node still follows that leader in that term.
pub(super) async fn transfer(consensus: &Consensus, request: TransferRequest) -> Result<TransferResponse> {
    // The cause is recorded first, because the election may end before openraft responds.
    let is_current = consensus.log().vote() <= Some(request.from_leader);
    if is_current && request.to_node_id == consensus.id() {
        consensus.contact().handed_over(request.from_leader.leader_id().voted_for);
    }

    let response = consensus.raft().handle_transfer_leader(request.into()).await.map_err(stopped)?;
    Ok(response.map_err(Into::into))
}

/// Denies a vote without asking openraft. Unlike an error, this tells the candidate the term and the log's end.
fn denial(consensus: &Consensus) -> Result<VoteResponse> {
    let Some(vote) = consensus.log().vote() else {
        return Err(Error::unavailable("this node is in contact with a leader but has not stored its term yet"));
    };
    Ok(VoteResponse { vote, vote_granted: false, last_log_id: consensus.log().ends().1 })
}

pub(super) fn stopped(cause: impl std::fmt::Display) -> Error {
    Error::unavailable(format!("Raft has stopped on this node: {cause}"))
}
