//! Calls without a session, and the checks on responses from nodes that have not authenticated.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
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
        let request = self.pool.endpoint.post(path, "application/json").body(body.into());
        read_unauthenticated(&self.target.url, self.pool.send(request), HANDSHAKE).await
    }

    pub(super) fn no_answer(&self, why: String) -> PeerError {
        PeerError::NoAnswer { url: self.target.url.clone(), why }
    }
}

/// Waits up to `limit` for an unauthenticated response from `url`, and parses it.
pub(super) async fn read_unauthenticated<T: DeserializeOwned>(
    url: &str,
    response: impl Future<Output = Result<reqwest::Response, PeerError>>,
    limit: Duration,
) -> Result<T, PeerError> {
    let no_answer = |why: String| PeerError::NoAnswer { url: url.to_owned(), why };
    let read = async {
        let response = response.await?;
        let status = response.status().as_u16();
        let body = read_bounded(response, MAX_UNAUTHENTICATED_BYTES).await.map_err(no_answer)?;
        parse_unauthenticated(url, status, &body)
    };
    tokio::time::timeout(limit, read).await.map_err(|_| no_answer(format!("timed out after {} s", limit.as_secs())))?
}

fn parse_unauthenticated<T: DeserializeOwned>(url: &str, status: u16, answer: &[u8]) -> Result<T, PeerError> {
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
