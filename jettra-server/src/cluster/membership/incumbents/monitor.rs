//! The background part: a node at a new URL looks for its original, and a fenced node makes itself known.

use std::collections::BTreeSet;
use std::mem::discriminant;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};

use super::gate::copy_of;
use super::registry::{Incumbents, registered_url};
use crate::cluster::local::copies::LastMove;
use crate::raft::{Consensus, incoming};

const INTERVAL: Duration = Duration::from_millis(500);
const ANNOUNCEMENT_INTERVAL: Duration = Duration::from_secs(2);

impl Incumbents {
    /// Delays this node's calls until [`Self::start`], so that Raft makes none in an unchecked session.
    pub fn hold_calls(&self) {
        self.may_call.send_replace(false);
        self.local.peers.expire_sessions();
    }

    /// Publishes Raft and starts the checks. Earlier sessions end, because this node had no history to compare then.
    pub fn start(self: &Arc<Self>, consensus: &Arc<Consensus>) {
        self.sessions.close_all();
        self.running_since.get_or_init(Instant::now);
        self.local.lifecycle.set_running(consensus);
        self.may_call.send_replace(self.abandoned_url(consensus).is_none());

        let incumbents = self.clone();
        let consensus = consensus.clone();
        self.local.supervise("the search for copies", async move {
            let work = async { tokio::join!(incumbents.watch_self(&consensus), incumbents.track_logs(&consensus)) };
            incumbents.local.lifecycle.unless_stopped(work).await;
        });
    }

    /// This node's registered URL, unless that leads to this process. Copies of a standalone node never call each other, so they
    /// may run.
    pub(super) fn abandoned_url(&self, consensus: &Consensus) -> Option<String> {
        let url = registered_url(consensus, consensus.id())?;
        let is_own = url == self.local.url() || self.alias.lock().as_ref() == Some(&url);
        (!is_own && self.local.options().distributed).then_some(url)
    }

    /// The registered URL that this node has last left.
    pub(super) fn former_url(&self) -> Option<String> {
        self.last_move.lock().as_ref().map(|last| last.former_url.clone())
    }

    /// See [`Introduction::known_urls`](crate::peers::Introduction::known_urls).
    pub(super) fn known_urls(&self, consensus: &Consensus) -> Option<Vec<String>> {
        let mut urls = vec![registered_url(consensus, consensus.id())?];
        urls.extend(self.last_move.lock().iter().flat_map(|last| last.urls.clone()));
        Some(urls)
    }

    async fn watch_self(&self, consensus: &Consensus) {
        match LastMove::load(&self.local.data_dir).await {
            Ok(stored) => *self.last_move.lock() = stored,
            Err(error) => tracing::warn!(%error, "cannot read this node's former URL"),
        }

        let mut logged_wait = None;
        while !self.is_fenced() {
            let waiting = self.local.own_waiting_move();
            let wait = waiting.as_ref().map(|waiting| discriminant(&waiting.wait));
            if let Some(waiting) = waiting.filter(|_| wait != logged_wait) {
                tracing::warn!(next = waiting.advice("<another member>"), "{waiting}");
            }
            logged_wait = wait;

            if let Some(url) = self.abandoned_url(consensus) {
                self.note_membership_before_move(consensus);
                match tokio::join!(self.find_incumbent(consensus.id(), &url), self.find_copied_peer(consensus)) {
                    (Some(found), _) if found.info.instance == self.local.info().instance => {
                        *self.alias.lock() = Some(url)
                    }
                    (Some(_), _) => self.fence(consensus, copy_of(&url)),
                    (None, Some(peer)) => {
                        let reason = format!("it has a new URL, and {peer} in its Peers is a copy of a running member");
                        self.fence(consensus, reason);
                    }
                    (None, None) => self.record_move(url, false).await,
                }
            } else if let Some(former_url) = self.former_url() {
                self.record_move(former_url, self.local.moves.is_registered()).await;
            }
            self.may_call.send_replace(true);
            sleep(INTERVAL).await;
        }

        self.may_call.send_replace(true);
        loop {
            self.announce_fence(consensus).await;
            sleep(ANNOUNCEMENT_INTERVAL).await;
        }
    }

    /// A URL in `Peers` that leads to a copy, while most voters respond at their registered URLs. This node then belongs to a
    /// copied cluster, although its own original is down.
    async fn find_copied_peer(&self, consensus: &Consensus) -> Option<String> {
        let mut members = consensus.state().members();
        let mut urls = self.local.options().peers.clone();
        urls.retain(|url| url != self.local.url() && members.iter().all(|member| member.url != *url));
        if urls.is_empty() {
            return None;
        }

        members.retain(|member| member.voter == Some(true));
        let originals = join_all(members.iter().map(|voter| self.find_incumbent(voter.raft_id, &voter.url)));
        let peers = join_all(urls.iter().map(|url| self.probe(url)));
        let (originals, peers) = tokio::join!(originals, peers);

        let originals: Vec<_> = originals.into_iter().flatten().collect();
        if 2 * originals.len() <= members.len() {
            return None;
        }
        let copy = peers.into_iter().flatten().find(|peer| originals.iter().any(|one| one.is_duplicate_of(peer)))?;

        // The probes may have found one member before and after its move. A second probe shows that both processes run.
        let voter = members.iter().find(|voter| Some(voter.raft_id) == copy.info.raft_id)?;
        let original = self.find_incumbent(voter.raft_id, &voter.url).await?;
        let is_unchanged = originals.iter().any(|one| one.info.instance == original.info.instance);
        is_unchanged.then_some(copy.info.url)
    }

    fn note_membership_before_move(&self, consensus: &Consensus) {
        let own = consensus.lineage();
        if own.voters.keys().eq([&consensus.id()]) && consensus.state().members().len() == 1 {
            self.membership_before_move.lock().get_or_insert(own.latest_membership);
        }
    }

    /// Stores that this node, which has left `former_url`, runs at its own URL. Only this node's monitor calls this.
    async fn record_move(&self, former_url: String, is_registered: bool) {
        let previous = self.last_move.lock().clone();
        let mut last_move = LastMove { former_url, urls: previous.iter().flat_map(|last| last.urls.clone()).collect() };
        last_move.note_url(self.local.url(), is_registered);

        *self.last_move.lock() = Some(last_move.clone());
        if previous.as_ref() == Some(&last_move) {
            return;
        }
        if let Err(error) = last_move.store(&self.local.data_dir).await {
            tracing::warn!(%error, "failed to store this node's former URL");
        }
    }

    /// Introduces this fenced node to the members, so that their doctor names it for as long as it runs.
    async fn announce_fence(&self, consensus: &Consensus) {
        let mut urls: BTreeSet<String> = consensus.state().members().into_iter().map(|member| member.url).collect();
        urls.extend(self.former_url());
        join_all(urls.iter().map(|url| self.probe(url))).await;
    }

    /// Records how far the members' logs reach. A member that moves takes its whole log along, and an earlier copy lacks the end.
    async fn track_logs(&self, consensus: &Consensus) {
        let mut applied_before = 0;
        while self.local.options().distributed {
            sleep(INTERVAL).await;
            let raft_status = consensus.raft_status();

            let mut holders = self.holders.lock();
            holders.retain(|id| incoming::removed(consensus, id).is_none());
            for (id, matched) in &raft_status.matched {
                if let Some(matched) = matched {
                    holders.note_log_index(*id, *matched);
                }
            }

            // The followers can commit an entry shortly before it is on the leader's own disk.
            if let Some(leader) = raft_status.live_leader {
                holders.note_log_index(leader, applied_before);
            }
            applied_before = raft_status.applied;
        }
    }
}
