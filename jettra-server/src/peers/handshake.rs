//! The caller's side of the handshake that opens a session.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use jettra_client::wire::ErrorCode;
use tokio::time::Instant;

use super::directory::{Caller, Peer};
use super::introduction::{CallerHello, ResponderHello};
use super::own_process::OwnProcess;
use super::pool::Wait;
use super::proof::{Handshake, same};
use super::slot::Session;
use super::unauthenticated::{HANDSHAKE, checked_nonce};
use super::{IdentityAnswer, NodeInfo, Other, PeerError, ProveAnswer, ProveRequest};
use crate::error::{Error, Refusal};
use crate::sys::task;

/// The pause before retrying a handshake that the peer has rate-limited.
const BUSY_RETRY: Duration = Duration::from_millis(50);

/// The result of a handshake in which both sides have proved the secret.
struct Authenticated {
    session: Session,
    responder: ResponderHello,
    /// The index by which the responder considers this node removed.
    removed: Option<u64>,
}

impl Peer {
    /// Returns the session, opening it if necessary. A separate task opens it, so that one call's timeout does not cancel a
    /// handshake that others wait for.
    pub(super) async fn session(&self) -> Result<Arc<Session>, PeerError> {
        self.check_not_cut_off()?;
        let opening = {
            let mut state = self.slot.state.lock();
            state.session.take_if(|session| session.epoch != self.peers.session_epoch());
            if let Some(session) = &state.session {
                return Ok(session.clone());
            }
            match &state.opening {
                Some(opening) => opening.clone(),
                None => {
                    let (node, url) = (self.clone(), self.target.url.clone());
                    let task = task::spawn(async move { node.open().await });
                    let slot = self.slot.clone();
                    let ended = move |e: tokio::task::JoinError| {
                        // The task has panicked before clearing this, which would block all later attempts.
                        slot.state.lock().opening = None;
                        PeerError::NoAnswer { url, why: e.to_string() }
                    };
                    let opening = async move { task.await.unwrap_or_else(|e| Err(ended(e))) }.boxed().shared();
                    state.opening = Some(opening.clone());
                    opening
                }
            }
        };
        opening.await
    }

    /// A handshake whose timeout starts when a connection is available.
    async fn timed_handshake(&self) -> Result<(Option<Arc<Session>>, NodeInfo), PeerError> {
        self.pool.give_back(self.pool.take(Wait::Call).await?);

        let outcome = tokio::time::timeout(HANDSHAKE, self.handshake()).await;
        outcome.unwrap_or_else(|_| Err(self.no_answer("timed out after 2 s".into())))
    }

    async fn open(&self) -> Result<Arc<Session>, PeerError> {
        let outcome = self.timed_handshake().await;
        let outcome = outcome.and_then(|(session, node)| self.check_version(&node).map(|()| (session, node)));
        self.note_other(&outcome);
        let mut state = self.slot.state.lock();
        state.opening = None;
        let (session, _) = outcome?;
        state.session = session.clone();
        session.ok_or_else(|| {
            PeerError::Unproved(format!("{} has no cluster secret: it is waiting to be registered", self.target.url))
        })
    }

    /// Records which kind of node responds at a member's URL, if it is not that member.
    fn note_other(&self, outcome: &Result<(Option<Arc<Session>>, NodeInfo), PeerError>) {
        let other = match outcome {
            Ok((None, _)) => Other::Empty,
            Err(e) if e.is_from_other_cluster() => Other::Foreign,
            Err(PeerError::NotLetIn(e)) => match e.refusal() {
                Some(Refusal::Waiting) => Other::Empty,
                Some(Refusal::OtherTarget) => Other::Else,
                Some(Refusal::OtherRpcVersion) => return self.peers.hearing.note_incompatible(self.target.raft_id),
                // The peer has turned TLS on, so it must be called by https.
                Some(Refusal::TlsRequired) => {
                    if let Some(host) = self.target.url.strip_prefix("http://") {
                        self.peers.note_moved(self.target.raft_id, &format!("https://{host}"));
                    }
                    return;
                }
                _ => return,
            },
            Err(PeerError::Unproved(_)) => Other::Foreign,
            _ => return,
        };
        self.peers.hearing.note_other(self.target.raft_id, other);
    }

    /// Returns a new session and the peer's identity. A local process of the same user that has no secret gives only its
    /// identity.
    pub(super) async fn handshake(&self) -> Result<(Option<Arc<Session>>, NodeInfo), PeerError> {
        let outcome = self.authenticate().await;

        // Retries would keep the connection open, however long ago the name was corrected.
        let is_wrong_party = match &outcome {
            Ok((session, _)) => session.is_none() && self.target.raft_id != 0,
            Err(error) => error.suggests_wrong_party(),
        };
        if is_wrong_party {
            self.pool.discard_connections();
        }

        // Without a Raft id, any node passes the handshake.
        if let Ok((_, info)) = &outcome {
            self.pool.set_doubtful(self.target.raft_id == 0 && info.url != self.target.url);
        }
        outcome
    }

    async fn authenticate(&self) -> Result<(Option<Arc<Session>>, NodeInfo), PeerError> {
        let gatekeeper = self.peers.gatekeeper();
        if let Some(gatekeeper) = &gatekeeper {
            gatekeeper.wait_for_self_check().await;
        }
        self.check_not_cut_off()?;

        let caller = self.peers.caller();
        let began = Instant::now();
        let (request, has_secret) = self.exchange_nonces(&caller).await?;
        let round_trip = began.elapsed();

        // A starting peer may acquire its secret between two calls. Its nonce stays valid then.
        if !has_secret
            && caller.secrets.is_some()
            && let (mut process, IdentityAnswer { secret: false, .. }) = OwnProcess::open(self).await?
        {
            return Ok((None, process.who(&caller.cluster, caller.raft_id, self.target.raft_id).await?));
        }

        let sent = Instant::now();
        let Authenticated { session, responder, removed } = self.exchange_proofs(&caller, request).await?;
        // The peer read its clock just before it responded.
        let clock_read = Instant::now() - round_trip.min(sent.elapsed()) / 2;

        if let Some(gatekeeper) = gatekeeper
            && let Err(rejection) = gatekeeper.check_responder(&self.target.url, &responder).await
        {
            // A copy may have taken the member's former address.
            if responder.info.url != self.target.url {
                self.pool.discard_connections();
            }
            return Err(PeerError::NotLetIn(rejection));
        }
        if let Some(index) = removed {
            self.peers.weigh_removal(responder.info.raft_id.unwrap_or(0), index, responder.lineage());
            return Err(PeerError::NotLetIn(Error::unavailable(format!(
                "this node was removed from the cluster at or before index {index}"
            ))));
        }

        self.peers.clocks.note(self.target.raft_id, responder.info.clock_ms, clock_read);
        Ok((Some(Arc::new(session)), responder.info))
    }

    /// Identifies the node at this URL, if it knows the secret. The probe claims no Raft id, so neither side checks the other,
    /// and a node with this node's own id responds too.
    pub(crate) async fn probe(&self) -> Option<ResponderHello> {
        debug_assert_eq!(self.target.raft_id, 0, "a probe expects no particular member");
        let caller = Caller { secrets: self.peers.caller().secrets, ..Caller::default() };
        let probe = async {
            let (request, has_secret) = self.exchange_nonces(&caller).await?;
            if !has_secret {
                return Err(PeerError::Unproved(format!("{} has no cluster secret", self.target.url)));
            }
            Ok(self.exchange_proofs(&caller, request).await?.responder)
        };

        let outcome = tokio::time::timeout(HANDSHAKE, probe).await.ok()?;
        if outcome.as_ref().map_or_else(PeerError::suggests_wrong_party, |found| found.info.url != self.target.url) {
            self.pool.discard_connections();
        }
        outcome.ok()
    }

    /// Opens a session with the process at this URL, although this node does not accept it as the member. No other call may
    /// use that session.
    pub(super) async fn session_with_claimant(&self) -> Result<Arc<Session>, PeerError> {
        let caller = self.peers.caller();
        let (request, _) = self.exchange_nonces(&caller).await?;
        let Authenticated { session, responder, .. } = self.exchange_proofs(&caller, request).await?;
        match responder.rejection {
            Some(rejection) => Err(PeerError::NotLetIn(Error::unavailable(rejection.to_string()))),
            None => Ok(Arc::new(session)),
        }
    }

    /// Returns the request for the second step, without proofs, and whether the peer has a secret. Each side contributes a
    /// nonce, so neither accepts a proof from an earlier handshake.
    async fn exchange_nonces(&self, caller: &Caller) -> Result<(ProveRequest, bool), PeerError> {
        let greeting = self.pool.endpoint.identity_request();
        let identity: IdentityAnswer = self.ask("/raft/rpc/identity", &greeting).await?;
        let request = ProveRequest {
            caller: greeting.nonce,
            called: checked_nonce(&self.target.url, &identity)?.as_str().to_owned(),
            cluster: caller.cluster.clone(),
            from: caller.raft_id,
            to: self.target.raft_id,
            url: self.target.url.clone(),
            proofs: Vec::new(),
        };
        Ok((request, identity.secret))
    }

    async fn exchange_proofs(&self, caller: &Caller, mut request: ProveRequest) -> Result<Authenticated, PeerError> {
        let Some(secrets) = &caller.secrets else {
            return Err(PeerError::Unproved("this node has no cluster secret yet".into()));
        };
        let epoch = self.peers.session_epoch();
        let introduction = self.peers.gatekeeper().and_then(|gatekeeper| gatekeeper.introduction());

        // The caller proves first, so strangers get no proof from which to guess the secret. During a rotation the peer
        // may know only one of the two secrets.
        request.proofs = secrets.iter().map(|secret| Handshake::of(&request).caller_proof(secret)).collect();
        let hello = CallerHello::new(request, secrets, introduction.as_ref());
        let answer = self.ask_to_prove(&hello).await?;

        let url = &self.target.url;
        let handshake = Handshake::of(&hello.request);
        let node = answer.node.get();
        let proves =
            |secret: &&super::Secret| same(&handshake.called_proof(secret, node, answer.removed), &answer.proof);
        let Some(secret) = secrets.iter().find(proves) else {
            return Err(PeerError::Unproved(format!(
                "{url} does not know this cluster's secret: give it the same ClusterSecret (config) or JETTRA_CLUSTER_SECRET"
            )));
        };

        let responder = serde_json::from_str(node)
            .map_err(|e| PeerError::Unproved(format!("{url} sent invalid node information: {e}")))?;
        let session = Session::new(hello.request.called.clone(), handshake.key(secret), epoch);
        Ok(Authenticated { session, responder, removed: answer.removed })
    }

    /// Retries while the peer rate-limits proofs. The caller sets the timeout.
    async fn ask_to_prove(&self, request: &CallerHello) -> Result<ProveAnswer, PeerError> {
        loop {
            match self.ask("/raft/rpc/prove", request).await {
                Err(PeerError::Refused(e)) if e.code() == ErrorCode::Busy => tokio::time::sleep(BUSY_RETRY).await,
                answered => return answered,
            }
        }
    }
}
