//! Checks a request's permission against this node's state, which may have changed since authentication.

use std::time::Duration;

use crate::cluster::local::node::LocalNode;
use crate::error::{Error, Result};
use crate::raft::Consensus;
use crate::state::By;

/// How long a node that is asked by another one waits until it knows as much of the user as that one.
const KNOWS: Duration = Duration::from_secs(1);

/// Refuses somebody whose right has ended, as far as this node knows.
///
/// # Errors
/// `unauthorized` with the cause `UserChanged`.
pub fn check_permission(local: &LocalNode, by: Option<&By>) -> Result<()> {
    let Some(by) = by else { return Ok(()) };
    local.state()?.may_continue(by).map_err(|e| Error::internal(e.to_string()))?
}

/// The same for a right that another node has let in: it may know more than this one has applied, which must not be
/// taken for less.
///
/// # Errors
/// As [`check_permission`]; `unavailable` where this node does not catch up with the right in time: nothing was done.
pub async fn check_forwarded_permission(
    local: &LocalNode,
    consensus: &Consensus,
    by: Option<&By>,
    limit: Duration,
) -> Result<()> {
    let Some(by) = by else { return Ok(()) };
    let applied = consensus.state().applied();
    let base = applied.rev - applied.index.unwrap_or(applied.rev);
    if !consensus.wait_applied(by.rev.saturating_sub(base), limit.min(KNOWS)).await {
        return Err(Error::unavailable(
            "this node has not applied the latest change to the user yet: try again in a moment",
        ));
    }
    check_permission(local, Some(by))
}
