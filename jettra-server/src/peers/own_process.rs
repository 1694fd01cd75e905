//! A connection to a local node that has no secret yet and may be given one. The owner of this very connection is checked
//! immediately before each confidential message.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::RwLock;
use rustls::ClientConfig;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::connection::{Connection, explain};
use super::pool::{Pool, Wait};
use super::unauthenticated::{HANDSHAKE, checked_nonce, read_unauthenticated};
use super::{IdentityAnswer, NodeInfo, Peer, PeerError, ProveAnswer, ProveRequest, far_end_is_ours};
use crate::limits::PEER_FIRST_CONTACT;
use crate::sys::environment::Environment;

/// A connection to a local node of the same user, for calls that need no cluster secret.
pub struct OwnProcess {
    pool: Arc<Pool>,
    /// `None` during a call, and after one has failed.
    connection: Option<Connection>,
}

impl OwnProcess {
    /// Connects to the node at `url`. Returns `None` if it has a secret.
    ///
    /// # Errors
    /// No node responds at a loopback address of `url`.
    pub async fn greet(url: &str, tls: Arc<ClientConfig>) -> Result<Option<Self>, PeerError> {
        let pool = Pool::new(url, Arc::new(RwLock::new(tls)), &Environment::system());
        let (process, identity) = Self::from_pool(pool).await?;
        Ok((!identity.secret).then_some(process))
    }

    /// Connects to `peer`, whether or not it has a secret.
    pub(crate) async fn open(peer: &Peer) -> Result<(Self, IdentityAnswer), PeerError> {
        Self::from_pool(peer.pool.clone()).await
    }

    async fn from_pool(pool: Arc<Pool>) -> Result<(Self, IdentityAnswer), PeerError> {
        // The owner of a connection is known only on loopback.
        if let Ok(Ok(addresses)) = tokio::time::timeout(PEER_FIRST_CONTACT, pool.endpoint.resolver.addresses()).await
            && !addresses.iter().any(|address| address.to_canonical().is_loopback())
        {
            return Err(needs_secret(&pool.url));
        }

        let connection = Some(pool.take(Wait::FirstContact).await?);
        let mut process = OwnProcess { pool, connection };
        let asked = process.pool.endpoint.identity_request();
        // This call reveals nothing. Its response proves that the connection was accepted and so has an owner.
        let identity: IdentityAnswer = process.ask("/raft/rpc/identity", &asked, HANDSHAKE).await?;
        checked_nonce(&process.pool.url, &identity)?;
        Ok((process, identity))
    }

    /// Requests the node's identity.
    ///
    /// # Errors
    /// As [`OwnProcess::tell`].
    pub async fn who(&mut self, cluster: &str, from: u64, to: u64) -> Result<NodeInfo, PeerError> {
        let request = ProveRequest {
            caller: String::new(),
            called: String::new(),
            cluster: cluster.to_owned(),
            from,
            to,
            url: self.pool.url.clone(),
            proofs: Vec::new(),
        };
        let answer: ProveAnswer = self.tell("/raft/rpc/prove", &request, HANDSHAKE).await?;
        serde_json::from_str(answer.node.get())
            .map_err(|e| PeerError::Unproved(format!("{} sent invalid node information: {e}", self.pool.url)))
    }

    /// Sends a confidential request, after checking that a process of this user owns the other end.
    ///
    /// # Errors
    /// The check or the call fails.
    pub async fn tell<T: DeserializeOwned>(
        &mut self,
        path: &str,
        body: &impl Serialize,
        limit: Duration,
    ) -> Result<T, PeerError> {
        let &Connection { far, near, .. } = self.connection.as_ref().ok_or_else(|| self.closed())?;
        let blocking = &self.pool.endpoint.environment.blocking;
        let is_ours = blocking.spawn(move || far_end_is_ours(far, near)).await.unwrap_or(false);
        if !is_ours || !far.ip().to_canonical().is_loopback() {
            return Err(needs_secret(&self.pool.url));
        }
        self.ask(path, body, limit).await
    }

    async fn ask<T: DeserializeOwned>(
        &mut self,
        path: &str,
        body: &impl Serialize,
        limit: Duration,
    ) -> Result<T, PeerError> {
        let no_answer = |why: String| PeerError::NoAnswer { url: self.pool.url.clone(), why };
        let body = serde_json::to_vec(body).map_err(|e| no_answer(e.to_string()))?;
        let request = self.pool.endpoint.post(path, "application/json").body(body.into());
        let request = request.map_err(|e| no_answer(e.to_string()))?;

        let mut connection = self.connection.take().ok_or_else(|| self.closed())?;
        let response = async { connection.send(request).await.map_err(|e| no_answer(explain(&e))) };
        let result = read_unauthenticated(&self.pool.url, response, limit).await;
        if !matches!(result, Err(PeerError::NoAnswer { .. })) {
            self.connection = Some(connection);
        }
        result
    }

    fn closed(&self) -> PeerError {
        PeerError::Unreachable { url: self.pool.url.clone(), why: "the connection is closed".to_owned() }
    }
}

impl Drop for OwnProcess {
    fn drop(&mut self) {
        if let Some(connection) = self.connection.take().filter(|_| tokio::runtime::Handle::try_current().is_ok()) {
            self.pool.give_back(connection);
        }
    }
}

fn needs_secret(url: &str) -> PeerError {
    PeerError::Unproved(format!(
        "{} has no cluster secret, and the secret is shared automatically only with the same program run by the \
         same user on the same machine: set the same ClusterSecret (config) or JETTRA_CLUSTER_SECRET on every node",
        url.trim_end_matches('/')
    ))
}
