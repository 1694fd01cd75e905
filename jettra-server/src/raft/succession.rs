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
use std::time::{Duration, Instant};

use openraft::raft::TransferLeaderRequest;
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;

use super::consensus::Consensus;
use crate::feature;
use crate::peers::Peers;

/// The delay between the campaigns of successive voters, which avoids split votes.
const CAMPAIGN_STAGGER: Duration = Duration::from_millis(30);

/// How long a connection attempt may take to be refused. It covers a name lookup and a long round trip.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

impl Consensus {
    /// Handles a closed connection from `leader`. If its port refuses too, ends the promise once the lease has expired, and
    /// campaigns.
    pub(super) async fn has_hung_up(&self, leader: u64) {
        let picture = self.picture();
        let url = picture.member(leader).map(|member| member.url.clone());
        let voters = picture.voters();
        // A leader of an earlier release relies on a full election timeout.
        let is_agreed = self.state().feature_level() >= feature::SUCCESSION;
        let is_free = picture.leader == Some(leader) && voters.contains(&self.id()) && !self.is_quiet();
        let Some(url) = url.filter(|_| is_agreed && is_free) else { return };
        if !has_exited(&self.peers, &url).await {
            return;
        }
        let promised = self.promised();
        let Some(silence) = self.contact().silence_of(leader) else { return };
        tokio::time::sleep(promised.saturating_sub(silence)).await;
        let Some(given_up) = self.contact().give_up(leader, promised) else {
            return; // it was heard meanwhile, over another connection
        };
        let freed = self.end_promise(leader).await;
        drop(given_up);
        if !freed || self.is_paused() {
            return;
        }
        tracing::info!(
            leader,
            "the leader's process has exited: its connections closed and its port refuses connections"
        );
        let turns = voters.iter().filter(|voter| **voter != leader).count();
        let own = voters.iter().filter(|voter| **voter < self.id() && **voter != leader).count();
        tokio::time::sleep(after(own)).await;
        // After one election timeout, openraft's own timer takes over.
        let (vote, until) = (self.log().vote(), Instant::now() + self.election_min());
        // The log shows a new vote at once; Raft's metrics show it only after the fsync.
        while Instant::now() < until && self.log().vote() == vote && self.picture().leader == Some(leader) {
            // A heartbeat acknowledged between this check and the campaign would give the leader a lease. One that is
            // acknowledged later cancels the campaign.
            let Some(given_up) = self.contact().give_up(leader, promised) else { return };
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

    /// Runs `vote`, or returns `None` if the last leader may still hold a lease and is not transferring leadership.
    /// openraft's own check is not enough: it stays off for the rest of a term after [`Self::end_promise`].
    pub(super) async fn unless_promised<T>(&self, is_handed_over: bool, vote: impl Future<Output = T>) -> Option<T> {
        let leader = self.contact().last().filter(|_| !is_handed_over);
        let given_up = leader.map(|leader| self.contact().give_up(leader, self.promised()));
        if matches!(given_up, Some(None)) {
            return None;
        }
        Some(vote.await)
    }

    /// Lifts openraft's refusal to vote, if this node still follows `leader`.
    async fn end_promise(&self, leader: u64) -> bool {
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
pub async fn refuses(url: &str) -> bool {
    let connected = tokio::time::timeout(PROBE_TIMEOUT, connect(url)).await;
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

async fn connect(url: &str) -> io::Result<TcpStream> {
    let url = url::Url::parse(url).map_err(io::Error::other)?;
    let (host, port) = url.host_str().zip(url.port_or_known_default()).ok_or(ErrorKind::InvalidInput)?;
    TcpStream::connect((host.trim_start_matches('[').trim_end_matches(']'), port)).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_port_refuses_when_nobody_listens() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        assert!(!refuses(&url).await);
        drop(listener);
        assert!(refuses(&url).await);
        assert!(!refuses("no url").await);
    }
}
