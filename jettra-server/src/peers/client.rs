//! Authenticated calls to one other node.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use jettra_client::wire::{ErrorBody, ErrorCode};
use reqwest::Upgraded;
use serde::de::DeserializeOwned;
use tokio::io::{ReadHalf, WriteHalf};

use super::body::{MAX_UNAUTHENTICATED_BYTES, read_bounded};
use super::connection::explain;
use super::directory::Peer;
use super::slot::Session;
use super::unauthenticated::HANDSHAKE;
use super::{LINE, Line, NodeInfo, PEER_HEADER, PeerError, Receiver, SEALED, Sender, StreamKey};
use crate::error::{Cause, Error, Refusal};

/// The maximum size of a response from an authenticated node.
const MAX_RESPONSE_BYTES: usize = crate::limits::FORWARDED;

/// A message stream that this node has opened.
pub type OwnLine = Line<ReadHalf<Upgraded>, WriteHalf<Upgraded>>;

impl Peer {
    /// Calls `path` with a JSON body, and parses the JSON response.
    ///
    /// # Errors
    /// See [`PeerError`].
    pub async fn call_json<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl serde::Serialize,
        limit: Duration,
    ) -> Result<T, PeerError> {
        let again = tokio::time::timeout(limit, async {
            match self.call_once(path, body).await {
                // The peer has restarted and lost the session. It did not execute the call, so a retry is safe.
                Err(PeerError::NotLetIn(e)) if is_unknown_session(&e) => self.call_once(path, body).await,
                other => other,
            }
        });
        let answer = Box::pin(again).await.unwrap_or_else(|_| Err(self.silent(limit)));
        if let Err(PeerError::Unreachable { .. } | PeerError::NotLetIn(_) | PeerError::Unproved(_)) = &answer {
            // A member that is unreachable at its new URL may be back at its registered one.
            self.peers.forget_move(self.target.raft_id, &self.target.url);
        }
        serde_json::from_slice(&answer?).map_err(|e| self.no_answer(format!("invalid JSON in the response: {e}")))
    }

    /// Calls `path` on a process that claims to be the member, without accepting it. The response is discarded, because it
    /// may come from a copy.
    pub(crate) async fn call_claimant(
        &self,
        path: &str,
        body: &impl serde::Serialize,
        limit: Duration,
    ) -> Result<(), PeerError> {
        let call = async { self.call_in(self.session_with_claimant().await?, path, body).await.map(drop) };
        Box::pin(tokio::time::timeout(limit, call)).await.unwrap_or_else(|_| Err(self.silent(limit)))
    }

    async fn call_once(&self, path: &str, body: &impl serde::Serialize) -> Result<Bytes, PeerError> {
        self.call_in(self.session().await?, path, body).await
    }

    async fn call_in(
        &self,
        session: Arc<Session>,
        path: &str,
        body: &impl serde::Serialize,
    ) -> Result<Bytes, PeerError> {
        let sequence = session.next();
        let sealed = session.key.seal_json_call(path, sequence, body);
        let sealed = sealed.map_err(|e| PeerError::Refused(Error::internal(format!("cannot encode the call: {e}"))))?;
        self.send(&session, sequence, path, sealed.into()).await
    }

    /// Calls `path` with a streamed request. `body` builds it from the encrypted `head` and the key for the chunks that
    /// follow.
    ///
    /// # Errors
    /// See [`PeerError`].
    pub async fn stream(
        &self,
        path: &str,
        head: &[u8],
        body: impl FnOnce(Bytes, StreamKey) -> reqwest::Body,
    ) -> Result<Bytes, PeerError> {
        let session = self.session().await?;
        let sequence = session.next();
        let body = body(session.key.seal_call(path, sequence, head), session.key.stream(sequence));
        self.send(&session, sequence, path, body).await
    }

    /// Calls `path`, and returns the streamed response and the key of its chunks.
    ///
    /// # Errors
    /// See [`PeerError`].
    pub async fn receive(&self, path: &str, body: Bytes) -> Result<(reqwest::Response, StreamKey), PeerError> {
        let session = self.session().await?;
        let sequence = session.next();
        let sealed = session.key.seal_call(path, sequence, &body);
        let sent = tokio::time::timeout(HANDSHAKE, self.post(&session, sequence, path, sealed.into())).await;
        let response = sent.map_err(|_| self.no_answer("timed out after 2 s".into()))??;
        if response.status().as_u16() == 200 {
            return Ok((response, session.key.stream(sequence)));
        }
        // After any failure, the next attempt opens a new session.
        self.slot.forget(&session);
        let decoded = self.decode_response(&session, sequence, response, MAX_UNAUTHENTICATED_BYTES).await;
        Err(decoded.err().unwrap_or_else(|| self.no_answer("the response is not a stream".into())))
    }

    /// Opens a dedicated connection to `path`, for messages in both directions.
    ///
    /// # Errors
    /// See [`PeerError`].
    pub async fn connect(&self, path: &str, head: &impl serde::Serialize) -> Result<OwnLine, PeerError> {
        let head = serde_json::to_vec(head).map_err(|e| self.no_answer(e.to_string()))?;
        let opened = tokio::time::timeout(HANDSHAKE, async {
            match self.connect_once(path, &head).await {
                // The peer has restarted and lost the session.
                Err(PeerError::NotLetIn(e)) if is_unknown_session(&e) => self.connect_once(path, &head).await,
                other => other,
            }
        });
        opened.await.unwrap_or_else(|_| Err(self.no_answer("timed out after 2 s".into())))
    }

    async fn connect_once(&self, path: &str, head: &[u8]) -> Result<OwnLine, PeerError> {
        let session = self.session().await?;
        let sequence = session.next();
        let sealed = session.key.seal_call(path, sequence, head);
        let request = self.request(&session, sequence, path).header("connection", "upgrade").header("upgrade", LINE);
        let response = self.pool.send(request.body(sealed.into())).await?;
        if response.status().as_u16() != 101 {
            let decoded = self.decode_response(&session, sequence, response, MAX_UNAUTHENTICATED_BYTES).await;
            if let Err(PeerError::NotLetIn(e)) = &decoded
                && is_unknown_session(e)
            {
                self.slot.forget(&session);
            }
            return Err(decoded.err().unwrap_or_else(|| self.no_answer("the connection was not upgraded".into())));
        }
        let (read, write) = tokio::io::split(response.upgrade().await.map_err(|e| self.no_answer(explain(&e)))?);
        Ok(Line {
            sender: Sender::new(write, session.key.stream(sequence)),
            receiver: Receiver::new(read, session.key.answers(sequence), &[], MAX_UNAUTHENTICATED_BYTES),
        })
    }

    /// The error for a broken connection to this peer.
    pub fn broken(&self, e: &std::io::Error) -> PeerError {
        self.no_answer(e.to_string())
    }

    /// The error for a call that timed out after `limit`.
    pub fn silent(&self, limit: Duration) -> PeerError {
        self.no_answer(format!("timed out after {} ms", limit.as_millis()))
    }

    async fn send(
        &self,
        session: &Arc<Session>,
        sequence: u64,
        path: &str,
        body: reqwest::Body,
    ) -> Result<Bytes, PeerError> {
        let response = self.post(session, sequence, path, body).await?;
        let decoded = self.decode_response(session, sequence, response, MAX_RESPONSE_BYTES).await;
        if let Err(PeerError::NotLetIn(e)) = &decoded
            && is_unknown_session(e)
        {
            self.slot.forget(session);
        }
        decoded
    }

    async fn post(
        &self,
        session: &Session,
        sequence: u64,
        path: &str,
        body: reqwest::Body,
    ) -> Result<reqwest::Response, PeerError> {
        self.pool.send(self.request(session, sequence, path).body(body)).await
    }

    fn request(&self, session: &Session, sequence: u64, path: &str) -> hyper::http::request::Builder {
        let request = self.pool.endpoint.post(path, "application/octet-stream");
        request.header(PEER_HEADER, format!("{};{sequence}", session.name))
    }

    /// Decrypts a response. An unencrypted one is accepted only if it rejects the caller or is `busy`: both mean that nothing
    /// was executed.
    async fn decode_response(
        &self,
        session: &Session,
        sequence: u64,
        response: reqwest::Response,
        limit: usize,
    ) -> Result<Bytes, PeerError> {
        let status = response.status().as_u16();
        let is_sealed = response.headers().get(PEER_HEADER).is_some_and(|value| value == SEALED);
        let mut answer = read_bounded(response, limit).await.map_err(|e| self.no_answer(e))?;
        if is_sealed {
            let opened = session.key.open_answer(status, sequence, answer);
            answer = opened.ok_or_else(|| self.no_answer("the response failed authentication".to_owned()))?;
            self.peers.hearing.note(self.target.raft_id);
            self.peers.round_trips.note_response(self.target.raft_id);
        }
        if status == 200 {
            return if is_sealed {
                Ok(answer)
            } else {
                Err(self.wrong_party("the response is not encrypted".to_owned()))
            };
        }
        let Ok(body) = serde_json::from_slice::<ErrorBody>(&answer) else {
            return Err(self.wrong_party(format!("HTTP status {status}")));
        };
        let error = Error::from(body);
        let was_let_in = !error.has_cause(Cause::PeerRefused);
        if !is_sealed && was_let_in && error.code() != ErrorCode::Busy {
            return Err(self.wrong_party(format!("unauthenticated error: {error}")));
        }
        if is_sealed {
            self.note_removal(&error);
        }
        Err(if was_let_in { PeerError::Refused(error) } else { PeerError::NotLetIn(error) })
    }

    /// The error for a response that no member would send. Another server may have taken the peer's address.
    fn wrong_party(&self, why: String) -> PeerError {
        self.pool.discard_connections();
        self.no_answer(why)
    }

    /// Records the removal that `error` reports, if it concerns this node and not the peer.
    fn note_removal(&self, error: &Error) {
        if let Some((index, raft_id)) = error.removal()
            && raft_id == self.peers.caller().raft_id
        {
            self.peers.weigh_removal(self.target.raft_id, index, None);
        }
    }

    /// Performs a new handshake and returns the peer's identity. A peer without a secret must be a local process of the same
    /// user.
    ///
    /// # Errors
    /// See [`PeerError`].
    pub async fn who(&self) -> Result<NodeInfo, PeerError> {
        let fresh = tokio::time::timeout(HANDSHAKE, self.handshake()).await;
        let (session, node) = fresh.unwrap_or_else(|_| Err(self.no_answer("timed out after 2 s".into())))?;
        self.slot.set(session.filter(|_| self.check_version(&node).is_ok()));
        Ok(node)
    }

    /// Whether a session is open, which means that the peer has proved knowledge of the cluster secret.
    pub fn is_proved(&self) -> bool {
        self.slot.is_open()
    }
}

fn is_unknown_session(error: &Error) -> bool {
    error.refusal() == Some(Refusal::UnknownSession)
}
