//! Fast failover. If a leader's process exits, its connections break and its port refuses new ones, so followers need not
//! wait for an election timeout.
//!
//! Lease reads are safe because a voter promises not to elect another node for some time after each append:
//!
//! - for an election timeout if the leader is merely unreachable, which is openraft's rule;
//! - for the [`lease`](super::lease::lease), plus an eighth for clock drift, if its connection has closed and its port
//!   refuses.
//!
//! A lease starts when the leader *sends* a request, which is before any voter receives it. It therefore expires before the
//! first promise does, even if the leader still runs behind a firewall that rejects connections. While a voter ends its
//! promise it rejects that leader's appends, so no acknowledgement can renew the lease between the check of the time and the
//! vote.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::time::Duration;

use openraft::raft::TransferLeaderRequest;
use tokio::io::AsyncReadExt as _;
use tokio::time::Instant;

use super::consensus::Consensus;
use crate::peers::Peers;
use crate::probes::probe;
use crate::sys::environment::Environment;

/// The delay between the campaigns of successive voters, which avoids split votes.
const CAMPAIGN_STAGGER: Duration = Duration::from_millis(30);

/// How long a connection attempt may take to be refused. It covers a name lookup and a long round trip.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

impl Consensus {
    /// Handles a closed connection from `leader`. If its port refuses too, ends the promise once the lease has expired, and
    /// campaigns.
    pub(super) async fn has_hung_up(&self, leader: u64) {
        // A promise from before a restart may rely on a full election timeout.
        if self.has_recently_restarted() {
            return;
        }

        let raft_status = self.raft_status();
        let voters = raft_status.voters();
        let Some(member) = raft_status.member(leader) else { return };
        if raft_status.leader != Some(leader)
            || !voters.contains(&self.id())
            || !has_exited(&self.peers, &member.url).await
        {
            return;
        }

        // The probe may be wrong, so safety rests only on waiting for the lease. An append on another connection renews it.
        let Some(silence) = self.contact().silence_of(leader) else { return };
        tokio::time::sleep(self.promised().saturating_sub(silence)).await;
        let Some(given_up) = self.contact().give_up(leader, self.promised()) else { return };
        let is_released = self.end_promise(leader).await;
        drop(given_up);

        if is_released && !self.is_paused() {
            probe!(FastFailover);
            tracing::info!(
                leader,
                "the leader's process has exited: its connections closed and its port refuses connections"
            );
            self.campaign_in_turn(leader, &voters).await;
        }
    }

    /// Campaigns to succeed `leader`, taking turns with the other `voters` in the order of their ids.
    async fn campaign_in_turn(&self, leader: u64, voters: &[u64]) {
        let turns = voters.iter().filter(|voter| **voter != leader).count();
        let own_turn = voters.iter().filter(|voter| **voter < self.id() && **voter != leader).count();
        tokio::time::sleep(after(own_turn)).await;

        // After one election timeout, openraft's own timer takes over.
        let until = Instant::now() + self.election_min();
        let vote = self.log().vote();

        // The log shows a new vote at once; Raft's metrics show it only after the fsync.
        while Instant::now() < until && self.log().vote() == vote && self.raft_status().leader == Some(leader) {
            // A heartbeat acknowledged between this check and the campaign would give the leader a lease. One that is
            // acknowledged later cancels the campaign.
            let Some(given_up) = self.contact().give_up(leader, self.promised()) else { return };

            // Starts with a pre-vote: other voters may still be bound, or have a longer log.
            if let Err(e) = self.raft().trigger().elect(true).await {
                tracing::debug!(error = %e, "failed to start an election");
                return;
            }
            drop(given_up);
            tokio::time::sleep(after(turns)).await;
        }
    }

    /// The minimum time between an append from a leader and a vote for another node.
    fn promised(&self) -> Duration {
        self.lease() + self.lease() / 8
    }

    /// Runs `vote`, or returns `None` if the last leader may still hold a lease.
    /// openraft's own check is not enough: it stays off for the rest of a term after [`Self::end_promise`].
    pub(super) async fn unless_promised<T>(&self, vote: impl Future<Output = T>) -> Option<T> {
        let _given_up = match self.contact().last() {
            Some(leader) => Some(self.contact().give_up(leader, self.promised())?),
            None => None,
        };
        Some(vote.await)
    }

    /// Lifts openraft's refusal to vote, if this node still follows `leader`.
    pub(super) async fn end_promise(&self, leader: u64) -> bool {
        let vote = {
            let metrics = self.raft().metrics();
            let metrics = openraft::async_runtime::WatchReceiver::borrow_watched(&metrics);
            if metrics.current_leader != Some(leader) {
                return false;
            }
            metrics.vote
        };
        // A transfer to another node makes openraft drop its lease without campaigning.
        matches!(self.raft().handle_transfer_leader(TransferLeaderRequest::new(vote, leader, None)).await, Ok(Ok(())))
    }
}

fn after(turns: usize) -> Duration {
    CAMPAIGN_STAGGER * u32::try_from(turns).unwrap_or(u32::MAX)
}

/// Whether connections to `url` are refused, which shows that the machine runs but the process does not.
pub async fn refuses(url: &str, environment: &Environment) -> bool {
    let connected = tokio::time::timeout(PROBE_TIMEOUT, connect(url, environment)).await;
    matches!(connected, Ok(Err(e)) if e.kind() == ErrorKind::ConnectionRefused)
}

/// Whether the process at `url` seems to have exited: its port refuses connections, or a proxy in front of it accepts
/// and then closes them. A running node waits for a request. A wrong result costs a pre-vote and is never unsafe.
async fn has_exited(peers: &Peers, url: &str) -> bool {
    let read = async { peers.connect_tcp(url).await?.read(&mut [0]).await };
    match tokio::time::timeout(PROBE_TIMEOUT, read).await {
        Ok(Ok(bytes)) => bytes == 0,
        Ok(Err(e)) => matches!(e.kind(), ErrorKind::ConnectionRefused | ErrorKind::ConnectionReset),
        Err(_) => false,
    }
}

/// Tries each address of `url`, and returns the last error if none accepts.
async fn connect(url: &str, environment: &Environment) -> io::Result<()> {
    let url = url::Url::parse(url).map_err(io::Error::other)?;
    let (host, port) = url.host_str().zip(url.port_or_known_default()).ok_or(ErrorKind::InvalidInput)?;

    let mut failure = io::Error::from(ErrorKind::NotFound);
    for address in environment.network.resolve(host.trim_matches(['[', ']'])).await? {
        match environment.network.connect(SocketAddr::new(address, port)).await {
            Ok(_) => return Ok(()),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_port_refuses_when_nobody_listens() {
        let environment = Environment::system();
        let listener = environment.network.listen(([127, 0, 0, 1], 0).into()).unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        assert!(!refuses(&url, &environment).await);
        drop(listener);
        assert!(refuses(&url, &environment).await);
        assert!(!refuses("no url", &environment).await);
    }
}
