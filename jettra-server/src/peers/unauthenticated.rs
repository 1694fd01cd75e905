//! Calls without a session, and the checks on responses from nodes that have not authenticated.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use jettra_client::tls_failure::{self, Caller};
use jettra_client::wire::ErrorBody;
use serde::de::DeserializeOwned;

use super::directory::Peer;
use super::proof::Nonce;
use super::{IdentityAnswer, PeerError, RPC_VERSION};
use crate::error::{Cause, Error, Refusal};

/// The timeout of a handshake.
pub(super) const HANDSHAKE: Duration = Duration::from_secs(2);
/// The maximum size of an unauthenticated response.
pub(super) const MAX_UNAUTHENTICATED_BYTES: usize = 4 << 10;

impl Peer {
    /// Calls `path` without a session. The response is not authenticated.
    ///
    /// # Errors
    /// See [`PeerError`].
    pub async fn ask<T: DeserializeOwned>(&self, path: &str, body: &impl serde::Serialize) -> Result<T, PeerError> {
        let body = serde_json::to_vec(body).map_err(|e| self.no_answer(e.to_string()))?;
        let request = self.peers.http().client.post(format!("{}{path}", self.target.url));
        let request = request.header("content-type", "application/json").timeout(HANDSHAKE).body(body);
        let response = request.send().await.map_err(|e| match e.is_timeout() && !e.is_connect() {
            true => self.no_answer(format!("timed out after {} s", HANDSHAKE.as_secs())),
            false => self.transport(&e),
        })?;
        let status = response.status().as_u16();
        let answer = read_bounded(response, MAX_UNAUTHENTICATED_BYTES).await.map_err(|e| self.no_answer(e))?;
        parse_unauthenticated(&self.target.url, status, &answer)
    }

    pub(super) fn transport(&self, e: &reqwest::Error) -> PeerError {
        let mut why = e.to_string();
        let mut source = std::error::Error::source(e);
        while let Some(cause) = source {
            why = cause.to_string();
            source = cause.source();
        }
        let why = tls_failure::explain(&why, Caller::Node).unwrap_or(why);
        let url = self.target.url.clone();
        if e.is_connect() { PeerError::Unreachable { url, why } } else { PeerError::NoAnswer { url, why } }
    }

    pub(super) fn no_answer(&self, why: String) -> PeerError {
        PeerError::NoAnswer { url: self.target.url.clone(), why }
    }
}

/// Parses an unauthenticated response from `url`.
pub(super) fn parse_unauthenticated<T: DeserializeOwned>(
    url: &str,
    status: u16,
    answer: &[u8],
) -> Result<T, PeerError> {
    if status != 200 {
        return Err(match serde_json::from_slice::<ErrorBody>(answer).map(Error::from) {
            Ok(error) if error.has_cause(Cause::PeerRefused) => PeerError::NotLetIn(error),
            Ok(error) => PeerError::Refused(error),
            Err(_) => PeerError::Unproved(format!("{url} is not a JettraDB node: HTTP status {status}")),
        });
    }
    serde_json::from_slice(answer).map_err(|_| PeerError::Unproved(format!("{url} is not a JettraDB node")))
}

pub(super) async fn read_bounded(mut response: reqwest::Response, limit: usize) -> Result<Bytes, String> {
    let mut whole = BytesMut::new();
    while let Some(chunk) = response.chunk().await.map_err(|e| e.to_string())? {
        if whole.len() + chunk.len() > limit {
            return Err(format!("the response exceeds {limit} bytes"));
        }
        if whole.is_empty() && response.content_length() == Some(chunk.len() as u64) {
            return Ok(chunk);
        }
        whole.extend_from_slice(&chunk);
    }
    Ok(whole.freeze())
}

/// Checks the peer's RPC version, and returns its nonce.
pub(super) fn checked_nonce(url: &str, identity: &IdentityAnswer) -> Result<Nonce, PeerError> {
    if identity.rpc_version != RPC_VERSION {
        let error = Error::conflict(format!(
            "{url} runs version {}, which uses a different RPC protocol: run the same version on both nodes",
            identity.version
        ));
        return Err(PeerError::NotLetIn(error.because(Cause::PeerRefused, Refusal::OtherRpcVersion.as_str())));
    }
    Nonce::parse(&identity.nonce).ok_or_else(|| PeerError::Unproved(format!("{url} is not a JettraDB node")))
}
