//! Calls without a session, and the checks on responses from nodes that have not authenticated.

use std::time::Duration;

use jettra_client::wire::ErrorBody;
use serde::de::DeserializeOwned;

use super::body::{MAX_UNAUTHENTICATED_BYTES, read_bounded};
use super::directory::Peer;
use super::proof::Nonce;
use super::{IdentityAnswer, PeerError, RPC_VERSION};
use crate::error::{Cause, Error, Refusal};

/// The timeout of a handshake.
pub(super) const HANDSHAKE: Duration = Duration::from_secs(2);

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
