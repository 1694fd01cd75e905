//! Checks a request's permission against this node's state, which may have changed since authentication.

use std::time::Duration;

use crate::cluster::local::node::LocalNode;
use crate::error::{Error, Result};
use crate::raft::Consensus;
use crate::state::AuthContext;

/// How long a node waits to apply the revision at which the forwarding node authorized a request.
const CATCH_UP_WAIT: Duration = Duration::from_secs(1);

/// Rejects a caller whose permission has been revoked, according to this node's state.
///
/// # Errors
/// `unauthorized` with the cause `UserChanged`.
pub fn check_permission(local: &LocalNode, by: Option<&AuthContext>) -> Result<()> {
    let Some(by) = by else { return Ok(()) };
    local.state()?.may_continue(by).map_err(|e| Error::internal(e.to_string()))?
}

/// Like [`check_permission`], for a caller that another node has authorized. That node may be ahead, so this one catches up
/// first. Otherwise a new permission would look like a revoked one.
///
/// # Errors
/// As [`check_permission`]; `unavailable` if this node does not catch up in time. The request was not executed.
pub async fn check_forwarded_permission(
    local: &LocalNode,
    consensus: &Consensus,
    by: Option<&AuthContext>,
    limit: Duration,
) -> Result<()> {
    let Some(by) = by else { return Ok(()) };
    let applied = consensus.state().applied();
    let base = applied.rev - applied.index.unwrap_or(applied.rev);
    if !consensus.wait_applied(by.rev.saturating_sub(base), limit.min(CATCH_UP_WAIT)).await {
        return Err(Error::unavailable(
            "this node has not applied the latest change to the user yet: try again in a moment",
        ));
    }
    check_permission(local, Some(by))
}
