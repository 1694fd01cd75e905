//! Makes a member in quarantine fetch the state of a sound one.
//!
//! The member compares its digests with those of its source first. The fetched state still has the quarantine, which the
//! leader lifts only after its next comparison, and the member must not fetch again meanwhile.

use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::Status;
use tokio::time::Instant;

use super::context::TaskContext;
use super::digests::{self, DigestRequest};
use super::runner::{Due, PeriodicTask};
use crate::cluster::local::addresses::Address;
use crate::cluster::local::lifecycle::Repair;
use crate::cluster::local::refetch;
use crate::cluster::local::task_table::Task;
use crate::probes::probe;
use crate::raft::Consensus;
use crate::state::MemberDoc;

const INTERVAL: Duration = Duration::from_secs(1);
/// The pause after a comparison that has led to no fetch.
const RETRY: Duration = Duration::from_secs(5);
/// The time from a start that has fetched, or failed to, until the next fetch. Each one reads the source's whole state.
const FETCH_PAUSE: Duration = Duration::from_secs(5 * 60);

#[derive(Default)]
pub(super) struct Refetch {
    /// When the next attempt is due. `None` outside a quarantine.
    due: Option<Instant>,
}

impl PeriodicTask for Refetch {
    const NAME: &'static str = "the repair of a member in quarantine";
    const RUNS_DURING_UPGRADE: bool = true;

    fn due(&self) -> Due {
        Due::Every(INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let local = &cx.local;
        if local.upgrade.is_old() || consensus.state().quarantine_of(consensus.id()).is_none() {
            self.due = None;
            return local.failures.clear(&Task::REFETCH);
        }

        let due = *self.due.get_or_insert_with(|| Instant::now() + local.environment.tunables.quarantine_wait);
        let has_just_fetched = local.lifecycle.repair() == Some(Repair::Difference)
            && local.lifecycle.open_for().is_none_or(|time| time < FETCH_PAUSE);
        let members = consensus.state().members();
        if Instant::now() < due || has_just_fetched || !can_be_spared(&members, consensus.id()) {
            return;
        }

        if let Some((source, index)) = differing_source(cx, consensus, &members).await {
            probe!(QuarantinedMemberFetches);
            if let Err(error) = local.failures.track(&Task::REFETCH, refetch::request(local, source, index).await) {
                tracing::warn!(%error, "failed to request a fetch of the state; retrying");
            }
        }
        self.due = Some(Instant::now() + RETRY);
    }
}

/// Whether the other voters keep a majority while the member `raft_id` fetches. Of several in quarantine, the one with the
/// lowest id goes first. A member that is upgrading does not wait, because it may be the only one that the upgrade lacks.
fn can_be_spared(members: &[MemberDoc], raft_id: u64) -> bool {
    let voters = members.iter().filter(|doc| doc.voter == Some(true));
    if voters.clone().all(|doc| doc.raft_id != raft_id || doc.upgrading) {
        return true;
    }

    let stays =
        |doc: &&MemberDoc| doc.status != Status::Inactive && (doc.quarantine.is_empty() || doc.raft_id > raft_id);
    2 * voters.clone().filter(stays).count() > voters.count()
}

/// A sound member whose digests differ from this node's, and the index of that check.
async fn differing_source(cx: &TaskContext, consensus: &Consensus, members: &[MemberDoc]) -> Option<(Address, u64)> {
    // The others may have no record of an earlier check.
    let index = digests::propose(cx, true).await?;
    consensus.wait_applied(index, RETRY).await;
    let own = consensus.state().digest_checks().into_iter().find(|check| check.index == index)?.total();

    // A member that has not been compared since its upgrade may differ too.
    let mut sound: Vec<&MemberDoc> =
        members.iter().filter(|doc| doc.voter.is_some() && doc.quarantine.is_empty()).collect();
    sound.sort_by_key(|doc| (doc.upgrading, doc.status == Status::Inactive));
    for doc in sound {
        let response = digests::request(&cx.local, consensus, doc, DigestRequest { index, full: false }).await;
        if let Some(theirs) = response.and_then(|response| response.total) {
            let source = Address { raft_id: doc.raft_id, name: doc.id.clone(), url: doc.url.clone() };
            return (theirs != own).then_some((source, index));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::tasks::quarantine::tests::{ORDERS, members};

    #[test]
    fn a_fetch_leaves_a_majority_running() {
        let spared = |members: &[MemberDoc]| -> String {
            let quarantined = members.iter().filter(|doc| !doc.quarantine.is_empty());
            quarantined.filter(|doc| can_be_spared(members, doc.raft_id)).map(|doc| doc.id.as_str()).collect()
        };
        let mut members = members("ABCd");
        members[1..].iter_mut().for_each(|doc| doc.quarantine = [ORDERS].into());
        assert_eq!(spared(&members), "Bd");

        members[1].quarantine.clear();
        assert_eq!(spared(&members), "Cd");

        members[0].status = Status::Inactive;
        assert_eq!(spared(&members), "d");

        members[2].upgrading = true;
        assert_eq!(spared(&members), "Cd");
    }
}
