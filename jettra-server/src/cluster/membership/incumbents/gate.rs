//! The decisions in a handshake, on the called and on the calling side.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::time::Instant;

use super::claims::Investigation;
use super::registry::{Incumbents, Verdict, registered_url};
use super::rules::{Objection, have_diverged, is_at, is_later_member, is_rolled_back_sole_voter};
use crate::error::{Error, Result};
use crate::peers::{Gatekeeper, Introduction, Lineage, ProveRequest, Rejection, ResponderHello, Wait};
use crate::raft::Consensus;

/// How long an objection counts unless it is repeated.
const OBJECTION_LIFETIME: Duration = Duration::from_secs(5);

const ROLLED_BACK: &str = "its data directory was rolled back to a time when it was the only voter";

/// How this node has come into contact with a peer.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Contact {
    /// The peer has responded at its registered URL.
    Incumbent,
    /// The peer has called this node as a member of its cluster.
    CalledAsMember,
    Other,
}

impl Incumbents {
    /// Decides whether a caller that has proved the secret gets a session. Older versions send no introduction.
    pub async fn check_caller(self: &Arc<Self>, request: &ProveRequest, caller: Option<&Introduction>) -> Verdict {
        let caller = caller.filter(|caller| self.is_same_cluster(caller));

        // A session without a Raft id cannot act as a member. Fenced nodes use one to make themselves known.
        if request.from == 0 {
            if let Some(copy) = caller.filter(|caller| caller.is_fenced && !self.is_fenced()) {
                self.local.copies.note(copy);
            }
            return Ok(());
        }
        if self.is_fenced() {
            return Err(Rejection::Fenced);
        }

        if let Some(caller) = caller {
            self.check(caller, if request.to == 0 { Contact::Other } else { Contact::CalledAsMember }).await?;
        }
        if caller.is_none_or(|caller| caller.lineage.is_none()) {
            self.holders.lock().note_unchecked(request.from, caller.map(|caller| caller.instance.as_str()));
        }
        Ok(())
    }

    /// Fences a rolled-back sole voter that had since rejoined under a new Raft id. The members call it by that id, so their
    /// handshakes end before [`Self::check_caller`].
    pub fn check_called_id(&self, request: &ProveRequest, caller: Option<&Introduction>) {
        let Some(caller) = caller.filter(|caller| self.is_same_cluster(caller) && !caller.is_fenced) else { return };
        let (Some(consensus), Some(lineage)) = (self.local.lifecycle.running(), &caller.lineage) else { return };
        if request.to <= consensus.id() || request.url != self.local.url() || self.is_fenced() {
            return;
        }

        let own = self.without_own_move(&consensus.lineage());
        if is_rolled_back_sole_voter(consensus.id(), &own, lineage) && is_later_member(caller.raft_id, lineage, &own) {
            self.fence(&consensus, ROLLED_BACK.to_owned());
        }
    }

    fn is_same_cluster(&self, peer: &Introduction) -> bool {
        self.local.identity.cluster_id().as_ref() == Some(&peer.cluster)
    }

    /// Decides whether `peer` speaks for its Raft id, and records it for the doctor if it does not.
    async fn check(self: &Arc<Self>, peer: &Introduction, contact: Contact) -> Verdict {
        let verdict = self.judge(peer, contact).await;
        if self.is_fenced() {
            return Err(Rejection::Fenced);
        }
        if verdict.as_ref().is_err_and(|rejection| !rejection.is_provisional()) {
            self.local.copies.note(peer);
            self.local.moves.forget(&peer.url);
        }
        verdict
    }

    async fn judge(self: &Arc<Self>, peer: &Introduction, contact: Contact) -> Verdict {
        if peer.is_fenced {
            return Err(Rejection::Fenced);
        }
        // A node ends all its sessions when its Raft starts, so the check is only postponed.
        let (Some(consensus), Some(lineage)) = (self.local.lifecycle.running(), &peer.lineage) else { return Ok(()) };

        let own = consensus.lineage();
        let unmoved = self.without_own_move(&own);
        if is_rolled_back_sole_voter(consensus.id(), &unmoved, lineage) {
            let is_called_by_member =
                contact == Contact::CalledAsMember && is_later_member(peer.raft_id, lineage, &unmoved);
            if contact == Contact::Incumbent || is_called_by_member {
                self.fence(&consensus, ROLLED_BACK.to_owned());
            }
            return Err(Rejection::Undecided);
        }
        if have_diverged(&consensus.committed_history(), &own, lineage) {
            tracing::debug!(node = peer.name, ?own, other = ?lineage, "the committed histories differ");
            return Err(Rejection::Diverged);
        }

        if contact == Contact::Incumbent {
            self.accept(peer.raft_id, &peer.instance, true);
        }
        let is_holder = self.holders.lock().instance(peer.raft_id) == Some(peer.instance.as_str());
        if !is_holder {
            let incumbents = self.clone();
            Investigation { incumbents, consensus, claimant: peer.clone(), lineage: lineage.clone() }.verdict().await?;
        }
        self.holders.lock().set_unconfirmed(peer.raft_id, Some(lineage.tip()));
        Ok(())
    }

    /// A rolled-back sole member commits its own new URL. That entry must not make its membership look newer than the cluster's.
    fn without_own_move(&self, own: &Lineage) -> Lineage {
        match *self.membership_before_move.lock() {
            Some(index) if own.membership == own.latest_membership => {
                Lineage { membership: index, latest_membership: index, ..own.clone() }
            }
            _ => own.clone(),
        }
    }

    /// Whether `peer`, which has responded at its registered `url`, really is there. If it advertises another URL, the
    /// registered one is either an alias, or a stale name that leads to a copy.
    pub(super) fn occupies(&self, peer: &Introduction, url: &str) -> bool {
        let own_record = peer.lineage.as_ref().and_then(|lineage| lineage.voters.get(&peer.raft_id));
        let has_moved = own_record.is_some_and(|registered| registered != url);

        let holders = self.holders.lock();
        let has_rival = holders.instance(peer.raft_id) != Some(peer.instance.as_str())
            && holders.overlaps(peer.raft_id, Duration::from_millis(peer.uptime_ms));
        is_at(&peer.url, url) || !(has_moved || has_rival)
    }

    async fn judge_responder(self: &Arc<Self>, url: &str, responder: &ResponderHello) -> Verdict {
        let own_verdict = responder.rejection.clone().map_or(Ok(()), Err);
        let peer = responder.introduction.as_ref().filter(|peer| self.is_same_cluster(peer));
        let (Some(consensus), Some(peer)) = (self.local.lifecycle.running(), peer) else { return own_verdict };

        let is_incumbent = registered_url(&consensus, peer.raft_id).as_deref() == Some(url) && self.occupies(peer, url);
        let verdict = self.check(peer, if is_incumbent { Contact::Incumbent } else { Contact::Other }).await;

        if is_incumbent {
            self.note_own_wait(&consensus, peer.raft_id, responder.rejection.as_ref());
        }

        // Only the side with the later term can see that the histories differ, and that may be this one.
        let divergence = (verdict == Err(Rejection::Diverged)).then_some(&Rejection::Diverged);
        if is_incumbent && let Some(rejection) = divergence.or(responder.rejection.as_ref()) {
            self.weigh_objection(&consensus, peer, rejection);
        }
        own_verdict.and(verdict)
    }

    /// Records whether the `rejection` by `member` makes this node wait at its URL. Such a member is not unreachable.
    fn note_own_wait(&self, consensus: &Consensus, member: u64, rejection: Option<&Rejection>) {
        let wait = match rejection {
            Some(Rejection::Waiting { wait }) => Some(*wait),
            // Versions before 0.7 give no reason.
            Some(Rejection::Undecided) if self.abandoned_url(consensus).is_some() => Some(Wait::Verdict),
            _ => None,
        };
        if wait.is_some() {
            self.local.peers.hearing.note(member);
        }
        self.local.moves.note_own_wait(member, wait);
    }

    /// Fences this node if its rejection by the incumbent `peer` is conclusive.
    fn weigh_objection(&self, consensus: &Consensus, peer: &Introduction, rejection: &Rejection) {
        let Some(objector) = &peer.lineage else { return };
        let (reason, member_url) = match rejection {
            Rejection::Duplicate { url, .. } => (copy_of(url), Some(url)),
            Rejection::Diverged => (diverged_from(&peer.name), objector.voters.get(&consensus.id())),
            Rejection::Fenced | Rejection::Waiting { .. } | Rejection::Undecided => return,
        };
        let knows_former_url =
            member_url.is_some_and(|url| url != self.local.url() && self.former_url().as_ref() == Some(url));

        let own = consensus.lineage();
        let objecting_voters = {
            let mut objections = self.objections.lock();
            objections.insert(peer.raft_id, Instant::now());
            objections.retain(|id, at| own.voters.contains_key(id) && at.elapsed() < OBJECTION_LIFETIME);
            objections.len()
        };

        // One objector can prove this, so it must not have been reached through a stale name.
        let is_replaced = objector.voters.get(&consensus.id()).is_some_and(|url| url != self.local.url())
            && registered_url(consensus, peer.raft_id).is_some_and(|url| is_at(&peer.url, &url));
        let objection = Objection { rejection, own: &own, objector, knows_former_url, is_replaced, objecting_voters };
        if objection.is_conclusive() {
            self.fence(consensus, reason);
        }
    }
}

impl Gatekeeper for Incumbents {
    fn introduction(&self) -> Option<Introduction> {
        let info = self.local.info();
        let consensus = self.local.lifecycle.running();
        Some(Introduction {
            cluster: info.cluster_id?,
            raft_id: info.raft_id?,
            name: info.name,
            instance: info.instance,
            url: info.url,
            uptime_ms: u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX),
            is_fenced: self.is_fenced(),
            lineage: consensus.as_ref().map(|consensus| consensus.lineage()),
            known_urls: consensus.and_then(|consensus| self.known_urls(&consensus)),
        })
    }

    fn wait_for_self_check(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.may_call.subscribe().wait_for(|may_call| *may_call).await.ok();
        })
    }

    fn check_responder<'a>(self: Arc<Self>, url: &'a str, responder: &'a ResponderHello) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let verdict = self.judge_responder(url, responder).await;
            verdict.map_err(|rejection| Error::unavailable(rejection.to_string()))
        })
    }

    fn trusts_removal(&self, from: u64, index: u64, lineage: Option<&Lineage>) -> bool {
        // The next handshake repeats the report.
        let Some(consensus) = self.local.lifecycle.running() else { return false };
        let own = consensus.lineage();

        // The indexes below have an order only within one history.
        if lineage.is_some_and(|lineage| have_diverged(&consensus.committed_history(), &own, lineage)) {
            return false;
        }
        if consensus.applied_index() >= index && consensus.state().has_member(consensus.id()) {
            return false;
        }

        match lineage {
            Some(lineage) => lineage.latest_membership >= own.membership,
            // Without the sender's history, a leader that still replicates to this node is the better witness.
            None => consensus.raft_status().live_leader.is_none_or(|leader| leader == from),
        }
    }

    fn note_diverged_leader(&self, leader: u64) {
        let Some(consensus) = self.local.lifecycle.running() else { return };
        let is_incumbent = self.holders.lock().is_incumbent(leader);
        if is_incumbent {
            self.fence(&consensus, diverged_from("the leader"));
        }
    }

    fn tenure(&self, raft_id: u64) -> u64 {
        self.holders.lock().tenure(raft_id)
    }
}

/// The reason for the fence of a node whose original responds at `url`.
pub fn copy_of(url: &str) -> String {
    format!("it runs on a copy of the data directory of the member at {url}")
}

fn diverged_from(other: &str) -> String {
    format!("its committed history has diverged from that of {other}, after a data directory was copied or rolled back")
}
