//! Confirms the leader for reads on long links, with several requests in flight to each voter.
//!
//! openraft sends a heartbeat only after the response to the previous one, so a read would wait for up to two round trips.
//! A *confirmation* is an append request without entries, a position or a commit index, on a stream of its own. Every
//! release accepts it, and it changes nothing but the time of the follower's last contact.
//!
//! A read is attached only to a request that is written after the read has arrived. A voter that accepts such a request had
//! not voted in a later term by then. If a majority has accepted, no later leader existed when the read arrived.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use openraft::raft::AppendEntriesRequest;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::{Connection, Network};
use crate::peers::PeerError;
use crate::planted::inject;
use crate::raft::append_stream::HEARTBEAT_TIMEOUT;
use crate::raft::log::{Member, Vote};
use crate::raft::messages::AppendResponse;
use crate::raft::types::StoredMembership;
use crate::sys::task;

/// The requests that await the response of one voter. Further reads share the next request.
const MAX_IN_FLIGHT: usize = 64;
/// The reads that wait for a request to one voter. Further reads do without that voter.
const MAX_WAITING: usize = 256;
/// The pause after a failure. Reads rely on openraft's heartbeats meanwhile.
const RETRY_DELAY: Duration = Duration::from_millis(250);

/// Receives the Raft id of each voter that has confirmed the leader for one read.
type Read = mpsc::Sender<u64>;

/// The leader's streams of confirmations, which are opened on first use.
pub struct Confirmations {
    network: Network,
    streams: Mutex<BTreeMap<u64, Stream>>,
}

/// The task that sends the confirmations of one term to one voter.
struct Stream {
    vote: Vote,
    member: Member,
    reads: mpsc::Sender<Read>,
    task: JoinHandle<()>,
}

impl Drop for Stream {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Confirmations {
    pub(in crate::raft) fn new(network: Network) -> Self {
        Confirmations { network, streams: Mutex::default() }
    }

    /// Whether a majority of `membership` accepts `vote` in requests that are sent after this call. This node counts as
    /// one voter, so the caller must have read both values from Raft's state after its read arrived.
    pub async fn confirm(&self, vote: Vote, membership: &StoredMembership) -> bool {
        let mut responses = self.request(vote, membership);
        let mut confirmed = BTreeSet::from([self.network.id]);

        while !is_majority(membership.get_joint_config(), &confirmed) {
            let Some(voter) = responses.recv().await else { return false };
            confirmed.insert(voter);
        }
        true
    }

    /// Closes all streams.
    pub fn close(&self) {
        self.streams.lock().clear();
    }

    fn request(&self, vote: Vote, membership: &StoredMembership) -> mpsc::Receiver<u64> {
        let voters: BTreeSet<u64> = membership.voter_ids().filter(|id| *id != self.network.id).collect();
        let (read, responses) = mpsc::channel(voters.len().max(1));

        let mut streams = self.streams.lock();
        streams.retain(|id, stream| {
            stream.vote == vote && voters.contains(id) && membership.get_node(id) == Some(&stream.member)
        });
        for id in voters {
            let Some(member) = membership.get_node(&id) else { continue };
            let stream = streams.entry(id).or_insert_with(|| self.open(vote, id, member));
            stream.reads.try_send(read.clone()).ok();
        }
        responses
    }

    fn open(&self, vote: Vote, id: u64, member: &Member) -> Stream {
        let (reads, waiting) = mpsc::channel(MAX_WAITING);
        let sender = Sender {
            connection: self.network.connection(id, member, HEARTBEAT_TIMEOUT),
            vote,
            waiting,
            in_flight: VecDeque::new(),
        };
        Stream { vote, member: member.clone(), reads, task: task::spawn(sender.run()) }
    }
}

/// A joint configuration needs a majority of each of its parts.
fn is_majority(configurations: &[BTreeSet<u64>], confirmed: &BTreeSet<u64>) -> bool {
    debug_assert!(!configurations.is_empty(), "a leader has a membership");
    configurations.iter().all(|voters| 2 * voters.intersection(confirmed).count() > voters.len())
}

struct Sender {
    connection: Connection,
    vote: Vote,
    waiting: mpsc::Receiver<Read>,
    /// The time and the reads of each request that has no response yet, oldest first.
    in_flight: VecDeque<(Instant, Vec<Read>)>,
}

impl Sender {
    async fn run(mut self) {
        while let Err(error) = self.exchange().await {
            tracing::debug!(raft_id = self.connection.head.to, %error, "a voter did not confirm the leader");
            // The stream is closed, so no response will arrive for these requests.
            self.in_flight.clear();
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Sends requests and reports their responses, until the stream fails or no read can arrive any more.
    async fn exchange(&mut self) -> Result<(), PeerError> {
        loop {
            let peer = self.connection.peer();
            let oldest = self.in_flight.front().map(|(sent, _)| *sent);
            let stream = self.connection.stream.get_mut();
            let mut reads = Vec::new();

            tokio::select! {
                biased;
                response = stream.receive(&peer, oldest.unwrap_or_else(Instant::now), 0), if oldest.is_some() => {
                    self.report(&response?);
                }
                count = self.waiting.recv_many(&mut reads, MAX_WAITING), if self.in_flight.len() < MAX_IN_FLIGHT => {
                    if count == 0 {
                        return Ok(());
                    }
                    self.send(reads).await?;
                }
            }
        }
    }

    async fn send(&mut self, reads: Vec<Read>) -> Result<(), PeerError> {
        inject!(UseAnEarlierConfirmation => if let Some((_, earlier)) = self.in_flight.back_mut() {
            earlier.extend(reads);
            return Ok(());
        });

        // Like a heartbeat, a confirmation keeps a follower from voting for another node.
        let connection = &mut self.connection;
        if connection.network.quorum_loss.pauses_heartbeats(Duration::ZERO, &connection.network.peers) {
            return Ok(());
        }

        let peer = connection.peer();
        let stream = connection.stream.get_mut();
        if self.in_flight.is_empty() {
            stream.reset_if_stale(&peer);
        }
        let request =
            AppendEntriesRequest { vote: self.vote, prev_log_id: None, leader_commit: None, entries: Vec::new() };
        stream.submit(&peer, &connection.head, &request, 0).await?;

        self.in_flight.push_back((Instant::now(), reads));
        Ok(())
    }

    /// Reports the response to the oldest request. openraft learns of a later vote from its own heartbeats.
    fn report(&mut self, response: &AppendResponse) {
        let Some((_, reads)) = self.in_flight.pop_front() else { unreachable!("a response needs a request") };
        if matches!(response, AppendResponse::Success) {
            for read in reads {
                // The read may already have its majority.
                read.try_send(self.connection.head.to).ok();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn confirms(configurations: &[&[u64]], confirmed: &[u64]) -> bool {
        let set = |ids: &[u64]| ids.iter().copied().collect::<BTreeSet<u64>>();
        is_majority(&configurations.iter().copied().map(set).collect::<Vec<_>>(), &set(confirmed))
    }

    #[test]
    fn only_more_than_half_of_the_voters_confirm() {
        assert!(confirms(&[&[1, 2, 3]], &[1, 3]));
        assert!(!confirms(&[&[1, 2, 3, 4]], &[1, 3]));
        assert!(!confirms(&[&[2, 3, 4]], &[1, 3]), "a leader that is not a voter does not count");
    }

    #[test]
    fn a_joint_configuration_needs_both_majorities() {
        let swap: &[&[u64]] = &[&[1, 2, 3], &[1, 2, 4]];
        assert!(confirms(swap, &[1, 2]));
        assert!(confirms(swap, &[1, 3, 4]));
        assert!(!confirms(swap, &[1, 3]));
        assert!(!confirms(swap, &[1, 4]));
    }
}
