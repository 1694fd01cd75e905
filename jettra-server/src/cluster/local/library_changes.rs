//! Keeps this node equal to members of the last release, whose libraries have other results for a few constructs.
//!
//! Until [`feature::LIBRARY_UPDATES`], the older members' results count, because those members cannot be changed:
//!
//! | Case | This node |
//! |---|---|
//! | A stored definition has such a construct | Does not start beside an older member |
//! | A client writes such a definition | Rejects it (`routing/library_changes.rs`) |
//! | An older leader has logged one, or a write that it judges | Halts before the entry, restarts, and fetches a state that includes it |
//!
//! So no read, stored result or later leadership of this node shows a result of its own libraries. It uses them only if a
//! majority runs this release and no older member responds, as after a full stop.
//!
//! Updates need nothing here. No release has logged one with a backtracking pattern: operators with patterns are local, and
//! such a matcher exceeds `ParseLimits::STATEMENT`.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use super::addresses::Address;
use super::avoided_entry;
use super::identity::Membership;
use super::lifecycle::Repair;
use super::node::LocalNode;
use super::repair::{SEARCH_TIME, blocking, fetch_state_within, sources};
use crate::feature;
use crate::peers::Target;
use crate::raft::{LogStore, StateStore};
use crate::state::State;
use crate::sys::fatal::{FatalError, Kind};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The definitions that one error names.
const MAX_NAMED: usize = 10;

/// The release of the other members, as far as they respond.
enum Others {
    /// This member runs an older release.
    Older(String),
    /// A majority of the voters runs this release, and no older member responds.
    Upgraded,
    Unknown,
}

/// Decides whether `apply` may evaluate the changed constructs. With an affected definition, waits for a majority.
///
/// # Errors
/// [`Kind::OtherVersion`] if there is such a definition and an older member; the node is stopped.
pub async fn check(
    local: &LocalNode,
    membership: &Membership,
    log: &LogStore,
    store: &StateStore,
    others: &[Address],
) -> Result<(), FatalError> {
    let state = store.state();
    // A node that is joining knows no members yet.
    let is_alone = others.is_empty() && !(log.is_pristine() && local.options().distributed);
    if is_alone || state.feature_level() >= feature::LIBRARY_UPDATES {
        return Ok(());
    }

    let searched = state.clone();
    let definitions =
        blocking(local, move |_| searched.library_dependent_definitions().map_err(|halt| halt.fault())).await?;
    if definitions.is_empty() {
        // If the entry is still pending, `fetch` has found that this node must apply it.
        if !avoided_entry::is_changed_entry_pending(local, store).await {
            state.halt_at_library_changes();
        }
        return Ok(());
    }

    let decision = async {
        let mut is_logged = false;
        loop {
            match survey(local, membership, &state, others).await {
                Others::Older(member) => return Err(refusal(&member, &definitions)),
                Others::Upgraded => return Ok(()),
                Others::Unknown if is_logged => {}
                Others::Unknown => {
                    is_logged = true;
                    tracing::warn!(
                        definition = definitions.first(),
                        "this release may judge documents differently than the previous one; waiting until a majority of \
                         the members runs it"
                    );
                }
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    let decision = local.lifecycle.unless_stopped(decision).await;
    decision.ok_or_else(|| FatalError::other("stopped while waiting for the other members"))?
}

/// Fetches a state that includes the entry at `index`. Returns false if this node must apply the entry itself.
///
/// # Errors
/// The node is stopped.
pub(super) async fn fetch(
    local: &LocalNode,
    membership: &Membership,
    store: &Arc<StateStore>,
    others: &[Address],
    index: u64,
) -> Result<bool, FatalError> {
    local.lifecycle.set_repairing(Repair::LibraryChange);
    loop {
        if fetch_state_within(local, membership, store, others, index, SEARCH_TIME).await?.is_some() {
            return Ok(true);
        }

        // An older member that responds, or a silent majority, will apply the entry with the older libraries.
        if matches!(survey(local, membership, &store.state(), others).await, Others::Upgraded) {
            tracing::warn!(
                index,
                "no member supplies a state with this entry; applying it with this release's libraries"
            );
            return Ok(false);
        }
        tracing::warn!(
            index,
            "waiting for a member that has applied this entry; if the cluster has no leader, start this release on all \
             members, or the previous release on this node"
        );
    }
}

async fn survey(local: &LocalNode, membership: &Membership, state: &State, others: &[Address]) -> Others {
    let ask = async |other: Address| {
        let info = local.peers.get(&Target { url: other.url, raft_id: other.raft_id }).who().await.ok()?;
        let is_member = info.cluster_id.as_ref() == Some(&membership.cluster_id) && info.raft_id == Some(other.raft_id);
        is_member.then_some((other.raft_id, info))
    };
    let responses = join_all(sources(local, membership, others).await.into_iter().map(ask)).await;
    let responses = Vec::from_iter(responses.into_iter().flatten());

    if let Some((_, older)) = responses.iter().find(|(_, info)| info.feature_level < feature::LIBRARY_UPDATES) {
        return Others::Older(format!("{} runs {}", older.name, older.version));
    }

    // The state may be older than the addresses, so a member that it lacks counts as a voter.
    let members = state.members();
    let is_voter = |id: &u64| !members.iter().any(|member| member.raft_id == *id && member.voter == Some(false));
    let voters = Vec::from_iter(others.iter().map(|other| other.raft_id).chain([membership.raft_id]).filter(is_voter));
    let is_upgraded = |id: u64| id == membership.raft_id || responses.iter().any(|(other, _)| *other == id);

    let upgraded = voters.iter().filter(|id| is_upgraded(**id)).count();
    if 2 * upgraded > voters.len() { Others::Upgraded } else { Others::Unknown }
}

fn refusal(member: &str, definitions: &[String]) -> FatalError {
    let mut named = definitions[..definitions.len().min(MAX_NAMED)].join("; ");
    if definitions.len() > MAX_NAMED {
        named += &format!("; and {} more", definitions.len() - MAX_NAMED);
    }

    let message = format!(
        "this node cannot start while {member}, because the two releases may judge documents differently: {named}. Either \
         stop all members and then start this release on each, or start the previous release on this node, change or \
         remove these definitions, and upgrade again"
    );
    FatalError::new(Kind::OtherVersion, message)
}
