//! What follows when a leader's process has ended and its machine has not: its connections break at once and its port
//! refuses, so nobody has to wait for an election time-out to believe it.
//!
//! A voter that hears a leader elects nobody else for a while, and reads by lease rest on that. Two promises are kept apart:
//!
//! - to a leader that is merely silent: an election time-out, openraft's own rule;
//! - to one that has hung up and whose port refuses: [`lease`](super::lease::lease) since it was last heard, and an eighth for clocks that run
//!   at different rates.
//!
//! A leader serves reads by lease for [`lease`](super::lease::lease) since it *sent* what a majority has answered, which was before anybody
//! heard it. So they end before the first voter is free, also where the leader lives on behind something that has broken
//! its connections and refuses new ones. What it sends while a voter takes back its promise is not heard: nothing that the
//! leader could count on comes between the last look at the time and the end of the promise.

use std::io::{self, ErrorKind};
use std::time::{Duration, Instant};

use openraft::raft::TransferLeaderRequest;
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;

use super::consensus::Consensus;
use crate::feature;

/// Between those who may follow the leader, so that they do not ask for votes at the same moment.
const TURN: Duration = Duration::from_millis(30);

/// How long a connection attempt may take to be refused. It covers a name lookup and a long round trip.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

impl Consensus {
    /// `leader` has ended a connection to this node. Where its port refuses too, this node is free to vote as soon as the
    /// lease is over, and stands for election in its turn.
    pub(super) async fn has_hung_up(&self, leader: u64) {
        let picture = self.picture();
        let url = picture.member(leader).map(|member| member.url.clone());
        let voters = picture.voters();
        // A leader of an older version counts on an election time-out.
        let is_agreed = self.state().feature_level() >= feature::SUCCESSION;
        let is_free = picture.leader == Some(leader) && voters.contains(&self.id()) && !self.is_quiet();
        let Some(url) = url.filter(|_| is_agreed && is_free) else { return };
        if !has_exited(&url).await {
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
            // Only asks whether votes are to be had: others may not be free yet, or have a longer log.
            if let Err(e) = self.raft().trigger().elect(true).await {
                tracing::debug!(error = %e, "failed to start an election");
                return;
            }
            drop(given_up);
            tokio::time::sleep(after(turns)).await;
        }
    }

    /// For how long this node elects nobody after it has heard a leader.
    fn promised(&self) -> Duration {
        self.lease() + self.lease() / 8
    }

    /// Votes where that breaks no promise to the leader that was heard last. openraft sees to its own, but knows none any more
    /// for the rest of a term in which it was taken back, and the leader may live on. Nothing while a leader is heard; one that hands
    /// over has allowed it.
    pub(super) async fn unless_promised<T>(&self, is_handed_over: bool, vote: impl Future<Output = T>) -> Option<T> {
        let leader = self.contact().last().filter(|_| !is_handed_over);
        let given_up = leader.map(|leader| self.contact().give_up(leader, self.promised()));
        if matches!(given_up, Some(None)) {
            return None;
        }
        Some(vote.await)
    }

    /// Takes back what this node has promised `leader`, if it still follows it.
    async fn end_promise(&self, leader: u64) -> bool {
        let vote = {
            let metrics = self.raft().metrics();
            let metrics = openraft::async_runtime::WatchReceiver::borrow_watched(&metrics);
            if metrics.current_leader != Some(leader) {
                return false;
            }
            metrics.vote
        };
        // A hand-over to somebody else than this node: it only ends the promise.
        matches!(self.raft().handle_transfer_leader(TransferLeaderRequest::new(vote, leader, None)).await, Ok(Ok(())))
    }
}

/// So many turns.
fn after(turns: usize) -> Duration {
    TURN * u32::try_from(turns).unwrap_or(u32::MAX)
}

/// Whether nobody listens at `url`, and its machine says so: the process there has ended.
pub async fn refuses(url: &str) -> bool {
    let connected = tokio::time::timeout(PROBE_TIMEOUT, connect(url)).await;
    matches!(connected, Ok(Err(e)) if e.kind() == ErrorKind::ConnectionRefused)
}

/// Whether the process at `url` seems to have exited: its port refuses connections, or a proxy in front of it accepts
/// and then closes them. A running node waits for a request. A wrong result costs a pre-vote and is never unsafe.
async fn has_exited(url: &str) -> bool {
    let read = async { connect(url).await?.read(&mut [0]).await };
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
