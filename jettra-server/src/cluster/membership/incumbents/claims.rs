//! Decides whether an unknown process is a member that has restarted or moved, or a copy.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::registry::{Incumbents, Verdict, registered_url};
use super::rules::authority;
use crate::peers::{Introduction, Lineage, Rejection, ResponderHello};
use crate::raft::Consensus;
use crate::sys::task;

/// How long a handshake waits for a verdict. The investigation continues, so a later handshake finds the claimant accepted.
const VERDICT_WAIT: Duration = Duration::from_secs(1);
/// A claimant that advertises the registered URL has almost always just restarted, so a slow link delays it only this long.
const RESTART_WAIT: Duration = Duration::from_millis(500);
const MAX_INVESTIGATIONS: usize = 64;

/// The examination of one claimant.
pub struct Investigation {
    pub incumbents: Arc<Incumbents>,
    pub consensus: Arc<Consensus>,
    pub claimant: Introduction,
    pub lineage: Lineage,
}

impl Investigation {
    /// Starts the investigation unless it is in progress, and waits briefly for its verdict.
    ///
    /// No probe is shared between claimants. One that began before a claimant started could find its predecessor, and so
    /// make a restart look like a copy.
    pub async fn verdict(self) -> Verdict {
        let mut pending = self.start().ok_or(Rejection::Undecided)?;
        match timeout(VERDICT_WAIT, pending.wait_for(Option::is_some)).await {
            Ok(Ok(verdict)) => (*verdict).clone().unwrap_or(Err(Rejection::Undecided)),
            _ => Err(Rejection::Undecided),
        }
    }

    fn start(self) -> Option<watch::Receiver<Option<Verdict>>> {
        let incumbents = self.incumbents.clone();
        let mut investigations = incumbents.investigations.lock();
        if let Some(pending) = investigations.get(&self.claimant.instance) {
            return Some(pending.clone());
        }
        if investigations.len() >= MAX_INVESTIGATIONS {
            return None;
        }

        let (result, pending) = watch::channel(None);
        investigations.insert(self.claimant.instance.clone(), pending.clone());
        task::spawn(async move {
            let verdict = self.run().await;
            tracing::debug!(node = self.claimant.name, url = self.claimant.url, ?verdict, "examined a new process");
            self.incumbents.investigations.lock().remove(&self.claimant.instance);
            result.send_replace(Some(verdict));
        });
        Some(pending)
    }

    async fn run(&self) -> Verdict {
        let Introduction { raft_id: id, instance, url, uptime_ms, .. } = &self.claimant;
        let started = Instant::now();
        let holder = || self.incumbents.holders.lock().instance(*id).map(str::to_owned);
        let holder_before = holder();

        let registered = registered_url(&self.consensus, *id);
        let (incumbent, follows_copy) = if registered.as_ref() == Some(url) {
            (timeout(RESTART_WAIT, self.find_incumbent(registered.clone())).await.ok().flatten(), false)
        } else {
            tokio::join!(self.find_incumbent(registered.clone()), self.follows_copy())
        };

        if let Some((url, incumbent)) = incumbent
            && incumbent.info.instance != *instance
        {
            // A stale name can lead to a copy. That must not fence a claimant that is configured with the URL.
            if url == self.claimant.url && incumbent.info.url != url {
                return Err(Rejection::Undecided);
            }
            let has_leader = incumbent.lineage().is_some_and(|lineage| lineage.has_leader);
            return Err(Rejection::Duplicate { url, has_leader });
        }

        let has_moved = registered.is_some_and(|registered| authority(&registered) != authority(url));
        let may_move = !has_moved || holder().as_ref() == Some(instance) || self.may_move().await;
        let holder_now = holder();
        if holder_now.as_ref() == Some(instance) {
            return Ok(());
        }

        // The remaining evidence is not proof, so it only delays the claimant.
        let uptime = Duration::from_millis(*uptime_ms) + started.elapsed();
        if follows_copy || holder_now != holder_before || self.should_wait_for_holder(uptime) {
            return Err(Rejection::Undecided);
        }
        if !may_move {
            self.incumbents.local.moves.note_waiting(&self.claimant.name, url);
            return Err(Rejection::Undecided);
        }
        self.incumbents.accept(*id, instance, false);
        Ok(())
    }

    /// Whether the claimant may take the member's place at its new URL. A copy of a stopped node looks the same, and its original
    /// may be about to start.
    async fn may_move(&self) -> bool {
        let Introduction { raft_id: id, url, .. } = &self.claimant;
        let local = &self.incumbents.local;
        let is_named_by_operator = local.moves.is_approved(url) || local.options().peers.contains(url);
        let was_accepted = local.peers.moved_to(*id).as_ref() == Some(url);

        let observed = self.incumbents.running_since.get().map_or(Duration::ZERO, Instant::elapsed);
        let is_automatic = self.consensus.state().settings().manual_moves == 0;
        let is_gone = is_automatic && self.incumbents.holders.lock().is_gone(*id, observed);

        is_named_by_operator || was_accepted || is_gone || self.is_vouched_for().await
    }

    /// Whether another member has accepted the move already. This node may have been down at that time.
    async fn is_vouched_for(&self) -> bool {
        let Introduction { raft_id: id, url, .. } = &self.claimant;
        let own_membership = self.consensus.lineage().membership;
        let mut members = self.consensus.state().members();
        members.retain(|member| member.raft_id != *id && member.raft_id != self.consensus.id());

        let mut probes: FuturesUnordered<_> =
            members.iter().map(|member| self.incumbents.find_incumbent(member.raft_id, &member.url)).collect();
        while let Some(found) = probes.next().await {
            let lineage = found.as_ref().and_then(ResponderHello::lineage);
            if lineage.is_some_and(|other| other.membership >= own_membership && other.voters.get(id) == Some(url)) {
                return true;
            }
        }
        false
    }

    /// Probes the registered URL, and accepts the process there even if the caller has stopped waiting.
    async fn find_incumbent(&self, registered: Option<String>) -> Option<(String, ResponderHello)> {
        let url = registered?;
        let incumbents = self.incumbents.clone();
        let id = self.claimant.raft_id;
        let probe = task::spawn(async move {
            let incumbent = incumbents.find_incumbent(id, &url).await?;
            if incumbent.introduction.as_ref().is_none_or(|peer| incumbents.occupies(peer, &url)) {
                incumbents.accept(id, &incumbent.info.instance, true);
            }
            Some((url, incumbent))
        });
        probe.await.ok().flatten()
    }

    /// Whether the claimant has its newer entries from a cluster in which a copy stands in for a running member.
    async fn follows_copy(&self) -> bool {
        if self.lineage.applied <= self.consensus.lineage().applied {
            return false;
        }

        let mut probes = Vec::new();
        for member in self.consensus.state().members() {
            let is_third = member.raft_id != self.claimant.raft_id && member.raft_id != self.consensus.id();
            let Some(claimed_url) = self.lineage.voters.get(&member.raft_id) else { continue };
            if is_third && *claimed_url != member.url {
                probes.push(async move {
                    let (incumbent, stand_in) = tokio::join!(
                        self.incumbents.find_incumbent(member.raft_id, &member.url),
                        self.incumbents.probe(claimed_url)
                    );
                    incumbent.zip(stand_in).is_some_and(|(one, other)| one.is_duplicate_of(&other))
                });
            }
        }
        join_all(probes).await.contains(&true)
    }

    /// Whether the claimant looks like a copy of a member that is only restarting.
    fn should_wait_for_holder(&self, uptime: Duration) -> bool {
        let id = self.claimant.raft_id;
        let voters = self.consensus.raft_status().voters();
        let holders = self.incumbents.holders.lock();

        // A member that was restored on another machine lacks entries too. It must not wait if the majority needs it.
        let is_available = |voter: u64| voter == self.consensus.id() || holders.has_called_recently(voter);
        let others = voters.iter().filter(|voter| **voter != id && is_available(**voter)).count();
        let is_dispensable = 2 * others > voters.len();

        holders.overlaps(id, uptime) || (is_dispensable && holders.has_longer_log(id, self.lineage.last_index))
    }
}
