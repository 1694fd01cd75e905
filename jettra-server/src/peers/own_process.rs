//! A connection to a local node that has no secret yet and may be given one. The owner of this very connection is checked
//! immediately before each confidential message.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http1::SendRequest;
use hyper_util::rt::TokioIo;
use jettra_client::tls_failure::{self, Caller};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_util::either::Either;

use super::proof::Nonce;
use super::unauthenticated::{HANDSHAKE, checked_nonce, parse_unauthenticated};
use super::{IdentityAnswer, IdentityRequest, NodeInfo, PeerError, ProveAnswer, ProveRequest, far_end_is_ours};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
const MAX_RESPONSE_BYTES: usize = 4 << 10;

/// A connection to a process of this user that runs a node without a secret.
pub struct OwnProcess {
    url: String,
    host: String,
    near: SocketAddr,
    far: SocketAddr,
    sender: SendRequest<Full<Bytes>>,
}

impl OwnProcess {
    /// Connects to the node at `url`. Returns `None` if it has a secret.
    ///
    /// # Errors
    /// No node responds at a loopback address of `url`.
    pub async fn greet(url: &str, tls: Arc<ClientConfig>) -> Result<Option<Self>, PeerError> {
        let (process, identity) = Self::open(url, tls).await?;
        Ok((!identity.secret).then_some(process))
    }

    /// Connects to the node at `url`, whether or not it has a secret.
    pub(crate) async fn open(url: &str, tls: Arc<ClientConfig>) -> Result<(Self, IdentityAnswer), PeerError> {
        let unreachable = |why: String| PeerError::Unreachable { url: url.to_owned(), why };
        let parsed = url::Url::parse(url).map_err(|e| unreachable(e.to_string()))?;
        let stream = connect(&parsed).await?;
        let ends = stream.local_addr().and_then(|near| Ok((near, stream.peer_addr()?)));
        let (near, far) = ends.map_err(|e| unreachable(e.to_string()))?;
        let stream = if parsed.scheme() == "https" {
            let name = ServerName::try_from(parsed.host_str().unwrap_or_default().trim_matches(['[', ']']).to_owned());
            let name = name.map_err(|e| unreachable(e.to_string()))?;
            let greeted = tokio::time::timeout(HANDSHAKE, TlsConnector::from(tls).connect(name, stream)).await;
            let explained = |why: String| unreachable(tls_failure::explain(&why, Caller::Node).unwrap_or(why));
            Either::Right(greeted.map_err(|e| unreachable(e.to_string()))?.map_err(|e| explained(e.to_string()))?)
        } else {
            Either::Left(stream)
        };
        let (sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream))
            .await
            .map_err(|e| unreachable(e.to_string()))?;
        // The task ends when either side closes. The next call reports any error.
        tokio::spawn(connection);
        let host = parsed[url::Position::BeforeHost..url::Position::AfterPort].to_owned();
        let mut process = OwnProcess { url: url.to_owned(), host, near, far, sender };
        let asked = IdentityRequest { nonce: Nonce::random().as_str().to_owned() };
        // This call reveals nothing. Its response proves that the connection was accepted and so has an owner.
        let identity: IdentityAnswer = process.ask("/raft/rpc/identity", &asked, HANDSHAKE).await?;
        checked_nonce(url, &identity)?;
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
            url: self.url.clone(),
            proofs: Vec::new(),
        };
        let answer: ProveAnswer = self.tell("/raft/rpc/prove", &request, HANDSHAKE).await?;
        serde_json::from_str(answer.node.get())
            .map_err(|e| PeerError::Unproved(format!("{} sent invalid node information: {e}", self.url)))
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
        let (far, near) = (self.far, self.near);
        let is_ours = tokio::task::spawn_blocking(move || far_end_is_ours(far, near)).await.unwrap_or(false);
        if !is_ours {
            return Err(needs_secret(&self.url));
        }
        self.ask(path, body, limit).await
    }

    async fn ask<T: DeserializeOwned>(
        &mut self,
        path: &str,
        body: &impl Serialize,
        limit: Duration,
    ) -> Result<T, PeerError> {
        let no_answer = |why: String| PeerError::NoAnswer { url: self.url.clone(), why };
        let body = serde_json::to_vec(body).map_err(|e| no_answer(e.to_string()))?;
        let request = hyper::Request::post(path).header("host", &self.host).header("content-type", "application/json");
        let request = request.body(Full::from(body)).map_err(|e| no_answer(e.to_string()))?;
        let sender = &mut self.sender;
        let answered = async {
            let response = sender.send_request(request).await.map_err(|e| e.to_string())?;
            let status = response.status().as_u16();
            let whole =
                Limited::new(response.into_body(), MAX_RESPONSE_BYTES).collect().await.map_err(|e| e.to_string())?;
            Ok::<(u16, Bytes), String>((status, whole.to_bytes()))
        };
        let answered = tokio::time::timeout(limit, answered).await;
        let answered = answered.unwrap_or_else(|_| Err(format!("timed out after {} s", limit.as_secs())));
        let (status, answer) = answered.map_err(no_answer)?;
        parse_unauthenticated(&self.url, status, &answer)
    }
}

/// Connects to the first reachable loopback address of the URL's host. The owner of any other connection is unknown.
async fn connect(url: &url::Url) -> Result<TcpStream, PeerError> {
    let unreachable = |why: &str| PeerError::Unreachable { url: url.to_string(), why: why.to_owned() };
    let (Some(host), Some(port)) = (url.host_str(), url.port_or_known_default()) else {
        return Err(unreachable("the URL has no host or port"));
    };
    let host = host.trim_matches(['[', ']']);
    let addresses = tokio::time::timeout(CONNECT_TIMEOUT, tokio::net::lookup_host((host, port))).await;
    let addresses = addresses.map_err(|_| unreachable("the host name lookup timed out"))?;
    let addresses = addresses.map_err(|e| unreachable(&e.to_string()))?;
    let mut failed = needs_secret(url.as_str());
    for address in addresses.filter(|address| address.ip().to_canonical().is_loopback()) {
        match tokio::time::timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await {
            Ok(Ok(stream)) => return Ok(stream),
            Ok(Err(e)) => failed = unreachable(&e.to_string()),
            Err(_) => failed = unreachable("timed out after 1 s"),
        }
    }
    Err(failed)
}

fn needs_secret(url: &str) -> PeerError {
    PeerError::Unproved(format!(
        "{} has no cluster secret, and the secret is shared automatically only with the same program run by the \
         same user on the same machine: set the same ClusterSecret (config) or JETTRA_CLUSTER_SECRET on every node",
        url.trim_end_matches('/')
    ))
}
