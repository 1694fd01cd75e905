//! Replaces a member that has lost its log, and with it its votes.
//!
//! The node asks to join under its old name and URL, with a new incarnation. The leader first commits the removal of the old Raft
//! id, which needs a majority of the old voters without that node. An ordinary join then adds a learner with a new id.

use std::time::Duration;

use super::assess::assess;
use super::changes::{CHANGE_TIMEOUT, Changes, finish_joint_change};
use super::formation::survey::Survey;
use super::handshake::identify_replacement;
use super::plan::Action;
use crate::cluster::local::startup::other_members;
use crate::cluster::routing::call::NODE_PRINCIPAL;
use crate::cluster::status::view::MembershipView;
use crate::error::{Error, Result};
use crate::raft::Consensus;
use crate::state::MemberDoc;
use crate::sys::fatal::{FatalError, Kind};

/// A member that has responded this recently still runs, perhaps at an address that it has not announced yet.
const MIN_SILENCE: Duration = Duration::from_secs(1);

/// On the leader: removes the member at `url` if an empty node of the same name responds there, and returns its document. The
/// caller holds the queue of changes.
///
/// # Errors
/// The empty node could not join, or the removal is not safe now.
pub async fn remove_predecessor(changes: &Changes, consensus: &Consensus, url: &str) -> Result<Option<MemberDoc>> {
    let local = &changes.local;
    let Some(old) = local.find_member(url)?.filter(|old| old.raft_id != consensus.id()) else { return Ok(None) };
    if !identify_replacement(local, consensus, &old).await? {
        return Ok(None);
    }
    finish_joint_change(consensus, CHANGE_TIMEOUT).await?;
    let silence = MembershipView::gather(consensus, MIN_SILENCE).member(old.raft_id).and_then(|member| member.silence);
    if silence.is_some_and(|silence| silence < MIN_SILENCE) {
        return Err(Error::conflict(format!(
            "the member {:?} has responded a moment ago, so it is not replaced yet",
            old.id
        )));
    }
    assess(local, consensus, Action::Remove(old.raft_id)).await.require_current_majority().permit(false)?;
    changes.events.record_request(NODE_PRINCIPAL, "replace", &old.id).await;
    consensus.remove(old.raft_id, CHANGE_TIMEOUT).await?;
    changes.delete_member(&old.id, old.raft_id).await?;
    tracing::warn!(
        node = old.id,
        raft_id = old.raft_id,
        "removed a member that has lost its log; it rejoins with a new id"
    );
    Ok(Some(old))
}

/// On a node whose log failed to open with `fault`: gives up the membership if the others can replace it, and returns their URLs.
pub async fn begin_rejoin(survey: &Survey, fault: &FatalError) -> Option<Vec<String>> {
    let local = &survey.local;
    let others = other_members(local, &local.identity.get().membership?).await;
    // One of two members is not a majority.
    if fault.kind() != Kind::Damage
        || others.len() < 2
        || !local.options().distributed
        || local.check_not_fenced().is_err()
    {
        return None;
    }
    tracing::error!(cause = %fault, "this node's Raft log is corrupt; asking the other members to replace this one");
    survey.set_joining();
    local.identity.retire(fault.to_string());
    local.peers.set_caller(local.identity.secrets(), "", 0);
    let mut urls: Vec<String> =
        others.into_iter().map(|other| other.url).chain(local.options().peers.clone()).collect();
    urls.sort();
    urls.dedup();
    Some(urls)
}
