//! Decides whether an unknown process is a member that has restarted or moved, or a copy.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::registry::{Incumbents, Verdict, registered_url};
use super::rules::authority;
use crate::peers::{Introduction, Lineage, Rejection, ResponderHello, Wait};
use crate::raft::{Consensus, incoming};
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
        // The probe of a silent machine takes longer than a handshake waits, so the previous verdict stands until it ends.
        let wait = self.incumbents.local.moves.renew(&self.claimant);
        let previous = wait.map_or(Rejection::Undecided, |wait| Rejection::Waiting { wait });

        let Some(mut pending) = self.start() else { return Err(previous) };
        match timeout(VERDICT_WAIT, pending.wait_for(Option::is_some)).await {
            Ok(Ok(verdict)) => (*verdict).clone().unwrap_or(Err(previous)),
            _ => Err(previous),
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

        let registered = self.registered_url();
        let (incumbent, follows_copy) = if registered.as_ref() == Some(url) {
            (timeout(RESTART_WAIT, self.find_incumbent(registered.clone())).await.ok().flatten(), false)
        } else {
            tokio::join!(self.find_incumbent(registered.clone()), self.follows_copy())
        };

        let is_at_alias = incumbent.as_ref().is_some_and(|(_, incumbent)| incumbent.info.instance == *instance);
        if let Some((url, incumbent)) = incumbent.filter(|_| !is_at_alias) {
            // A stale name can lead to a copy. That must not fence a claimant that is configured with the URL.
            if url == self.claimant.url && incumbent.info.url != url {
                return Err(Rejection::Undecided);
            }
            let has_leader = incumbent.lineage().is_some_and(|lineage| lineage.has_leader);
            return Err(Rejection::Duplicate { url, has_leader });
        }

        let left_url = registered.filter(|registered| authority(registered) != authority(url));
        let has_moved = left_url.is_some();
        let move_wait = match left_url {
            Some(left_url) if holder().as_ref() != Some(instance) => self.wait_for_move(&left_url, is_at_alias).await,
            _ => None,
        };
        let holder_now = holder();
        if holder_now.as_ref() == Some(instance) {
            return Ok(());
        }
        if holder_now != holder_before {
            return Err(Rejection::Undecided);
        }

        // The remaining evidence is not proof, so it only delays the claimant, and the majority's decision.
        let move_wait = move_wait.filter(|wait| !(follows_copy && matches!(wait, Wait::Majority { .. })));
        let uptime = Duration::from_millis(*uptime_ms) + started.elapsed();
        let waits = [move_wait, self.wait_for_holder(uptime), follows_copy.then_some(Wait::Verdict)];
        let wait = waits.into_iter().flatten().min();
        if has_moved {
            self.incumbents.local.moves.note_claimant(&self.claimant, wait, self.incumbents.local.url());
        }
        match wait {
            Some(wait) if has_moved => Err(Rejection::Waiting { wait }),
            Some(_) => Err(Rejection::Undecided),
            None => {
                self.incumbents.accept(*id, instance, false);
                Ok(())
            }
        }
    }

    /// The member's URL. This node may have missed the registration, and then the claimant's own record shows a move.
    fn registered_url(&self) -> Option<String> {
        let Introduction { raft_id: id, url, known_urls, .. } = &self.claimant;

        // A removed member learns of its removal at the end of the handshake, wherever it runs.
        if incoming::removed(&self.consensus, *id).is_some() {
            return None;
        }
        let own_record = known_urls.as_ref().and_then(|urls| urls.first()).filter(|registered| *registered != url);
        registered_url(&self.consensus, *id).or_else(|| own_record.cloned())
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

    /// The wait of a claimant that looks like a copy of a member that is only restarting.
    fn wait_for_holder(&self, uptime: Duration) -> Option<Wait> {
        let id = self.claimant.raft_id;
        let voters = self.consensus.raft_status().voters();
        let holders = self.incumbents.holders.lock();

        // A member that was restored on another machine lacks entries too. It must not wait if the majority needs it.
        let is_available = |voter: u64| voter == self.consensus.id() || holders.has_called_recently(voter);
        let others = voters.iter().filter(|voter| **voter != id && is_available(**voter)).count();
        let is_dispensable = 2 * others > voters.len();

        let lacks_entries = is_dispensable && holders.has_longer_log(id, self.lineage.last_index);
        let looks_like_copy = holders.overlaps(id, uptime) || lacks_entries;
        looks_like_copy.then(|| Wait::Original { seconds: whole_seconds(holders.time_to_return(id)) })
    }
}

pub(super) fn whole_seconds(duration: Duration) -> u64 {
    duration.as_secs() + u64::from(duration.subsec_nanos() > 0)
}
