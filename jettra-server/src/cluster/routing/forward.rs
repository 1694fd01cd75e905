//! Runs leader-only work here or on the leader, one hop away, and retries while that is safe.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use jettra_client::wire::ErrorCode;

use super::call::Call;
use super::forward_batch::{ForwardBatcher, MAX_COMMAND_BYTES};
use super::messages::{Forward, Forwarded, Work};
use crate::cluster::local::node::LocalNode;
use crate::error::{Cause, Error, Result};
use crate::limits;
use crate::peers::PeerError;
use crate::probes::probe;
use crate::raft::{Consensus, Envelope, Member, NotLeader};
use crate::sys::log_limiter::LogLimiter;

/// The longest interval at which a waiting request checks that this node still leads.
const LEADER_CHECK: Duration = Duration::from_millis(250);

/// The result of one attempt at leader-only work: its output, or a redirection to the leader.
pub type Attempt<T> = Result<std::result::Result<T, NotLeader>>;

/// Where leader-only work was done.
pub enum Reached<T> {
    Here(T),
    There(Forwarded),
}

/// Whether forwarded work may share its call with other work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Transport {
    Alone,
    Batch,
}

/// Finds the leader and sends work to it.
pub struct Forwarder {
    local: Arc<LocalNode>,
    /// Limits the log lines about sessions that the leader rejects.
    distrust: LogLimiter,
    batcher: Arc<ForwardBatcher>,
}

impl Forwarder {
    pub fn new(local: &Arc<LocalNode>) -> Arc<Self> {
        Arc::new(Forwarder { local: local.clone(), distrust: LogLimiter::default(), batcher: Arc::default() })
    }

    /// Runs `here` on this node or, if it is not the leader, sends `work` to the leader. Retries until the call's deadline.
    /// An attempt with an unknown outcome is retried only if the work is `repeatable`.
    pub async fn at_leader<T, F, Fut>(
        &self,
        call: &Call,
        repeatable: bool,
        here: F,
        work: impl Fn() -> Result<Work> + Sync,
    ) -> Result<Reached<T>>
    where
        F: Fn(Arc<Consensus>, Duration) -> Fut,
        Fut: Future<Output = Attempt<T>>,
    {
        let consensus = self.local.consensus()?;
        let mut last: Option<String> = None;
        // Set once an attempt may have been executed. From then on, no error may claim that nothing happened.
        let mut doubt = false;
        loop {
            let left = call.left();
            if left.is_zero() {
                if last.is_none() && consensus.standing().1.is_some() {
                    let message = "the deadline passed before this request reached the leader: allow more time";
                    return Err(Error::timeout(message).because(Cause::NotStarted, true));
                }
                let why = last.unwrap_or_else(|| "no leader is known".to_owned());
                return Err(if doubt { Error::in_doubt(&why) } else { Error::no_leader_in_time(&why) });
            }

            // Otherwise a client would wait here until its timeout, although other nodes serve.
            let health = &self.local.health;
            if health.is_left_behind() {
                let why = self.describe_stall();
                return Err(if doubt {
                    Error::in_doubt(&why)
                } else {
                    Error::unavailable(format!("{why}: use another node"))
                });
            }
            let attempt = tokio::select! {
                biased;
                attempt = here(consensus.clone(), left) => attempt,
                () = health.wait_until_left_behind() => return Err(Error::in_doubt(&self.describe_stall())),
            };

            let not = match attempt {
                Ok(Ok(done)) => return Ok(Reached::Here(done)),
                Ok(Err(not)) => NotLeader { leader: consensus.sending_leader().or(not.leader) },
                Err(e) if repeatable && may_repeat(&e) => {
                    doubt |= e.code() == ErrorCode::Timeout;
                    last = Some(e.message().to_owned());
                    consensus.changed(Duration::from_millis(20)).await;
                    continue;
                }
                Err(e) if doubt && e.has_cause(Cause::NeedsRestart) => {
                    return Err(Error::in_doubt(e.message()).because(Cause::NeedsRestart, true));
                }
                Err(e) if doubt => return Err(Error::in_doubt(e.message())),
                Err(e) => return Err(e),
            };
            if !call.forward {
                // Raft remembers a leader after it has died, so the client is redirected only to one that is still
                // in contact.
                let nobody = || Error::no_leader("no leader is known to this node: try again, or use another node");
                return Err(if consensus.standing().1.is_some() { not_leader(&not) } else { nobody() });
            }
            match not.leader {
                Some((id, member)) if id != consensus.id() => {
                    probe!(ForwardRepeated if doubt);
                    let first = work()?;
                    let sent = async {
                        match self.send(&consensus, id, &member, call, first, Transport::Batch).await? {
                            // The leader did not propose a deferred command, so sending it again cannot apply it twice.
                            Forwarded::Deferred => {
                                probe!(CommandDeferred);
                                let again = work().map_err(PeerError::Refused)?;
                                self.send(&consensus, id, &member, call, again, Transport::Alone).await
                            }
                            done => Ok(done),
                        }
                    };
                    let sent = async {
                        tokio::select! {
                            done = sent => done,
                            // A stalled leader may never respond, so stop waiting once it has been replaced.
                            why = self.replaced(&consensus, id, &member, repeatable) => {
                                Err(PeerError::NoAnswer { url: member.url.clone(), why })
                            }
                        }
                    };
                    // Boxed, so that this large future does not enlarge the future of every write on the leader.
                    match sent.boxed().await {
                        Ok(done) => return Ok(Reached::There(done)),
                        Err(PeerError::Refused(e)) if !was_not_executed(&e) && (!repeatable || !may_repeat(&e)) => {
                            return Err(if doubt { Error::in_doubt(e.message()) } else { e });
                        }
                        // The leader may have executed the work, and a retry could execute it again.
                        Err(PeerError::NoAnswer { url, why }) if !repeatable => {
                            return Err(Error::in_doubt(&format!("no response from the leader at {url}: {why}")));
                        }
                        // A retry is safe: either the leader executed nothing, or the work is repeatable.
                        Err(e) => {
                            doubt |= match &e {
                                PeerError::NoAnswer { .. } => true,
                                PeerError::Refused(e) => e.code() == ErrorCode::Timeout,
                                _ => false,
                            };
                            if matches!(e, PeerError::NotLetIn(_) | PeerError::Unproved(_)) {
                                self.log_auth_failure(&member, &e);
                            }
                            last = Some(e.outside());
                        }
                    }
                }
                _ => last = Some("no leader is known".to_owned()),
            }
            consensus.changed(Duration::from_millis(20).min(call.left())).await;
        }
    }

    fn describe_stall(&self) -> String {
        let health = self.local.health.verdicts();
        health.own_stall().map_or_else(|| "this node was stalled".to_owned(), ToString::to_string)
    }

    /// Logs an authentication failure between this node and the leader, because the client's error omits the details.
    fn log_auth_failure(&self, member: &Member, e: &PeerError) {
        let (url, why) = (member.url.clone(), e.to_string());
        self.distrust.log(move |times| tracing::warn!(url, why, times, "the leader rejected a session with this node"));
    }

    async fn send(
        &self,
        consensus: &Consensus,
        id: u64,
        member: &Member,
        call: &Call,
        work: Work,
        transport: Transport,
    ) -> std::result::Result<Forwarded, PeerError> {
        let peer = self.local.peers.member(id, &member.url);
        let limit = call.left();
        let path = if matches!(work, Work::ReadIndex(_)) { "/raft/rpc/read-index" } else { "/raft/rpc/forward" };
        // The answer to `modify` may contain a whole document, which must not delay or crowd out the others.
        let is_small = matches!(&work, Work::Command(command) if command.0.len() <= MAX_COMMAND_BYTES && !command.may_return_document());
        let envelope = Envelope {
            cluster: consensus.cluster().to_owned(),
            from: consensus.id(),
            to: id,
            body: Forward {
                principal: call.principal.clone(),
                by: call.by.clone(),
                id: call.id.clone(),
                limit_ms: u64::try_from(limit.as_millis()).unwrap_or(u64::MAX),
                lease: call.lease,
                work,
            },
        };
        // The commit of a holder must keep its position in the leader's queue, which a deferred command loses.
        if is_small && transport == Transport::Batch && call.lease.is_none() {
            return self.batcher.send(peer, envelope, limit).await;
        }
        // A read index can be requested again safely, so a short timeout avoids waiting for a leader that has just failed.
        let limit = if path == "/raft/rpc/read-index" {
            limit.min(self.local.peers.round_trips.timeout(id, limits::LEADER_ROUND))
        } else {
            limit
        };
        peer.call_json(path, &envelope, limit).await
    }

    /// Completes when it is no longer worth waiting for the response of `leader`, because another node leads.
    async fn replaced(&self, consensus: &Consensus, id: u64, leader: &Member, repeatable: bool) -> String {
        let timings = &self.local.options().raft;
        let mut was_silent = false;
        loop {
            was_silent |= consensus.contact().silence_of(id).is_some_and(|silence| silence >= timings.election_min);
            if let Some((name, _)) = consensus.standing().1.filter(|(name, _)| *name != leader.name) {
                // A leader that handed over still reports the outcome, which a retry could not find out.
                if !repeatable && !was_silent {
                    tokio::time::sleep(2 * timings.election_max).await;
                }
                return format!("{name} is now the leader");
            }
            consensus.changed(timings.heartbeat).await;
        }
    }
}

/// Waits for `ready` for as long as this node leads. The caller must check again if it relies on the leadership.
pub async fn wait_as_leader<F: Future + Unpin>(consensus: &Consensus, mut ready: F) -> Result<F::Output, NotLeader> {
    loop {
        consensus.check_leading()?;
        tokio::select! {
            output = &mut ready => return Ok(output),
            () = consensus.changed(LEADER_CHECK) => {}
        }
    }
}

/// Whether a repeatable request is retried after this error.
fn may_repeat(e: &Error) -> bool {
    matches!(e.code(), ErrorCode::Timeout | ErrorCode::NoLeader | ErrorCode::NotLeader | ErrorCode::Unavailable)
        && !e.has_cause(Cause::TransferFailed)
        && !e.has_cause(Cause::NotStarted)
}

/// Whether this error guarantees that the work was not executed.
fn was_not_executed(e: &Error) -> bool {
    matches!(e.code(), ErrorCode::NotLeader | ErrorCode::Unavailable)
}

pub fn not_leader(not: &NotLeader) -> Error {
    let error = Error::new(ErrorCode::NotLeader, "this node is not the leader: send the request to the leader");
    match &not.leader {
        Some((_, member)) => error.with("leader", member.name.clone()).with("leaderUrl", member.url.clone()),
        None => error,
    }
}
