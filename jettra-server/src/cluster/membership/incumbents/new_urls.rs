//! Decides whether a claimant may speak for its member at another URL than the registered one.
//!
//! Silence at the registered URL proves nothing. The claimant may run on an earlier copy of the member's directory, and its vote
//! could then elect a leader that lacks an acknowledged write. It therefore gets a session in only four ways:
//!
//! - A majority without it has committed the new URL. That entry follows every write that the member has acknowledged, so those
//!   writes no longer depend on the member.
//! - An operator has registered the URL.
//! - An operator has replaced the URL in `Peers`, and every voter runs. Until there is a leader, only the voter with the best log
//!   has sessions with the moved ones, so no worse log can win the election.
//! - The member is the only voter.

use std::cmp::{Ordering, Reverse};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use tokio::time::Instant;

use super::claims::{Investigation, whole_seconds};
use super::rules::{compare_memberships, predates_move};
use crate::peers::{EntryId, Introduction, ResponderHello, Wait};

impl Investigation {
    /// Why the claimant may not take the place of its member at the `registered` URL yet. `is_at_alias` says that this URL leads
    /// to the claimant too.
    pub(super) async fn wait_for_move(&self, registered: &str, is_at_alias: bool) -> Option<Wait> {
        let Introduction { raft_id: id, url, uptime_ms, .. } = &self.claimant;
        let local = &self.incumbents.local;
        let is_outdated = !is_at_alias && self.is_outdated();

        // A confirmation from before an outdated directory was started concerned the move that first led to this URL.
        let uptime = Duration::from_millis(*uptime_ms);
        let is_approved = local.moves.approval_age(url).is_some_and(|age| !is_outdated || age < uptime);
        if is_approved || local.peers.moved_to(*id).as_ref() == Some(url) {
            return None;
        }

        let wait = if is_outdated { Wait::Outdated } else { self.wait_for_consent(registered).await? };
        if self.is_vouched_for().await { None } else { Some(wait) }
    }

    fn is_outdated(&self) -> bool {
        let members = self.consensus.state().members();
        let Some(member) = members.into_iter().find(|member| member.raft_id == self.claimant.raft_id) else {
            return false;
        };
        let registered: Vec<String> = std::iter::once(member.url).chain(member.alias).collect();
        predates_move(&self.claimant, &self.lineage, &registered, &self.consensus.lineage())
    }

    /// The wait of a claimant whose URL no operator has registered.
    async fn wait_for_consent(&self, registered: &str) -> Option<Wait> {
        let Introduction { raft_id: id, url, .. } = &self.claimant;
        let raft_status = self.consensus.raft_status();
        let voters = raft_status.voters();

        // Raft's record of a URL changes only after the move is committed, and this node may not have applied that yet.
        let is_logged =
            !raft_status.is_membership_applied() && raft_status.member(*id).is_some_and(|member| member.url == *url);
        // A joiner that replays the log from before its own registration knows outdated URLs, and has no vote to give.
        // Just after a start, Raft reports no membership whatever its log holds.
        let is_reported = !voters.is_empty() || self.consensus.lineage().last_entry == Some(EntryId::default());
        let is_joining = is_reported && raft_status.member(self.consensus.id()).is_none();
        let is_sole_voter = voters == [*id] && self.lineage.voters.keys().eq([id]);
        if is_logged || is_joining || is_sole_voter {
            return None;
        }

        if self.incumbents.holders.lock().log_index(*id) > self.lineage.last_index {
            return Some(Wait::Stale);
        }

        let peers = &self.incumbents.local.options().peers;
        let is_listed = peers.contains(url);
        let others = voters.iter().filter(|voter| *voter != id).count();
        let has_majority = 2 * others > voters.len() && raft_status.live_leader.is_some_and(|leader| leader != *id);
        if !has_majority {
            return if is_listed { self.wait_for_voters(registered, &voters).await } else { Some(Wait::Operator) };
        }

        // The delay is not needed for safety. It keeps a copy from displacing an original that is only restarting.
        let moved_to = |voter: &u64| self.incumbents.local.peers.moved_to(*voter);
        let is_taken_over = voters.iter().filter_map(moved_to).any(|other| other == registered);
        if is_listed && (is_taken_over || !peers.iter().any(|peer| peer == registered)) {
            return Some(Wait::Majority { seconds: 0 });
        }
        let observed = self.incumbents.running_since.get().map_or(Duration::ZERO, Instant::elapsed);
        let remaining = self.incumbents.holders.lock().time_until_gone(*id, observed);
        Some(Wait::Majority { seconds: whole_seconds(remaining) })
    }

    /// The wait of a claimant whose URL is in `Peers`, while there is no majority without it.
    async fn wait_for_voters(&self, registered: &str, voters: &[u64]) -> Option<Wait> {
        let Introduction { raft_id: id, url, .. } = &self.claimant;
        let local = &self.incumbents.local;
        let peers = &local.options().peers;

        let mut urls: BTreeSet<String> = peers.iter().cloned().collect();
        urls.extend(self.consensus.state().members().into_iter().map(|member| member.url));
        let found = join_all(urls.iter().map(|url| self.incumbents.probe(url))).await;
        let mut running: Vec<Introduction> = found.into_iter().filter_map(|found| found?.introduction).collect();
        running.retain(|node| !node.is_fenced && node.raft_id != self.consensus.id());

        // `Peers` also has the URLs of other members and of former machines, so it states a move only by omitting the old URL.
        let is_taken_over = running.iter().any(|node| node.url == registered && node.raft_id != *id);
        if peers.iter().any(|peer| peer == registered) && !is_taken_over {
            return Some(Wait::Operator);
        }

        // The others have elected a leader and committed the move already.
        if self.lineage.has_leader && self.lineage.voters.get(id) == Some(url) {
            return None;
        }

        let mut logs = BTreeMap::from([(self.consensus.id(), self.consensus.lineage().last_entry)]);
        for node in &running {
            if running.iter().any(|other| other.raft_id == node.raft_id && other.instance != node.instance) {
                return Some(Wait::Voters);
            }
            logs.insert(node.raft_id, node.lineage.as_ref().and_then(|lineage| lineage.last_entry));
        }

        // An absent voter may have the only copy of an acknowledged write.
        let ranks: Option<Vec<_>> = voters.iter().map(|voter| Some(((*logs.get(voter)?)?, Reverse(*voter)))).collect();
        match ranks.into_iter().flatten().max() {
            Some((_, Reverse(best))) if best == *id || best == self.consensus.id() => None,
            _ => Some(Wait::Voters),
        }
    }

    /// Whether a member that has a leader has accepted the move already. This node may have been down at that time.
    async fn is_vouched_for(&self) -> bool {
        let Introduction { raft_id: id, url, .. } = &self.claimant;
        let history = self.consensus.committed_history();
        let own = self.consensus.lineage();
        let mut members = self.consensus.state().members();
        members.retain(|member| member.raft_id != *id && member.raft_id != self.consensus.id());

        let mut probes: FuturesUnordered<_> =
            members.iter().map(|member| self.incumbents.find_incumbent(member.raft_id, &member.url)).collect();
        while let Some(found) = probes.next().await {
            let Some(other) = found.as_ref().and_then(ResponderHello::lineage) else { continue };
            let is_current = compare_memberships(&history, &own, other).is_some_and(Ordering::is_ge);
            if is_current && other.has_leader && other.voters.get(id) == Some(url) {
                return true;
            }
        }
        false
    }
}
