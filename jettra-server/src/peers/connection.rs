//! Opens one HTTP/1.1 connection to a peer.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use hyper::client::conn::http1::{self, SendRequest};
use hyper::http::request::Builder;
use hyper_util::rt::TokioIo;
use jettra_client::tls_failure::{self, Caller};
use reqwest::{Body, Response};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use serde::de::IgnoredAny;
use tokio::time::{Instant, sleep, timeout};
use tokio_rustls::TlsConnector;
use tokio_util::either::Either;
use url::{Position, Url};

use super::IdentityRequest;
use super::body::{MAX_UNAUTHENTICATED_BYTES, read_bounded};
use super::proof::Nonce;
use super::resolver::Resolver;
use crate::sys::environment::{BoxSocket, Environment, SocketOptions};
use crate::sys::task;

/// The head start of each address of a host over the next one (RFC 8305).
const ADDRESS_DELAY: Duration = Duration::from_millis(250);
/// The interval of further TCP handshakes beside an unanswered one. After a partition, they are faster than the
/// kernel's backoff.
const RETRY: Duration = Duration::from_secs(1);
/// A peer whose machine has failed sends no reset, so its connections must break by themselves. After its reboot, only
/// a keepalive probe draws the reset that ends a completely sent call. `user_timeout` alone limits the silence.
const SOCKET_OPTIONS: SocketOptions = SocketOptions {
    keepalive_idle: Duration::from_secs(2),
    keepalive_interval: Some(Duration::from_secs(1)),
    user_timeout: Duration::from_secs(30),
    max_unsent_bytes: None,
};

/// The scheme, host and port of a peer.
pub(super) struct Endpoint {
    pub resolver: Resolver,
    pub environment: Environment,
    /// `None` if the URL is invalid.
    url: Option<Url>,
}

/// An open connection.
pub(super) struct Connection {
    pub sender: SendRequest<Body>,
    pub near: SocketAddr,
    pub far: SocketAddr,
    /// The TLS configuration at the time of its opening.
    pub tls: Arc<ClientConfig>,
    /// Whether the peer has responded on it. Until then, a proxy may still be connecting.
    pub has_responded: bool,
    pub opened: Instant,
    pub idle_since: Instant,
    /// The number of times that its pool had discarded its connections when this one was opened.
    pub generation: u64,
}

impl Endpoint {
    pub fn new(url: &str, environment: &Environment) -> Endpoint {
        let url = Url::parse(url).ok();
        let host = url.as_ref().and_then(Url::host_str).unwrap_or_default();
        let resolver = Resolver::new(host, environment.network.clone());
        Endpoint { resolver, environment: environment.clone(), url }
    }

    /// The first message of a handshake, with a fresh nonce.
    pub fn identity_request(&self) -> IdentityRequest {
        IdentityRequest { nonce: Nonce::random_in(&self.environment.random).as_str().to_owned() }
    }

    pub fn post(&self, path: &str, content_type: &'static str) -> Builder {
        let host = self.url.as_ref().map_or("", |url| &url[Position::BeforeHost..Position::AfterPort]);
        hyper::Request::post(path).header("host", host).header("content-type", content_type)
    }

    /// Opens a TCP connection. The caller sets the timeout.
    pub async fn connect(&self) -> io::Result<BoxSocket> {
        let retries = async {
            sleep(RETRY).await;
            loop {
                if let Ok(result) = timeout(RETRY, self.connect_to_any()).await {
                    return result;
                }
            }
        };
        tokio::select! {
            biased;
            result = self.connect_to_any() => result,
            result = retries => result,
        }
    }

    async fn connect_to_any(&self) -> io::Result<BoxSocket> {
        let port = self.url.as_ref().and_then(Url::port_or_known_default);
        let port = port.ok_or_else(|| io::Error::other("the URL has no host or port"))?;
        let mut addresses = self.resolver.addresses().await.map_err(io::Error::other)?.into_iter();

        let mut attempts = FuturesUnordered::new();
        let mut error = io::Error::other("the host has no address");
        loop {
            // Earlier attempts continue, so an address that drops packets delays the next one only briefly.
            if let Some(address) = addresses.next() {
                attempts.push(self.environment.network.connect(SocketAddr::new(address, port)));
            }

            match timeout(ADDRESS_DELAY, attempts.next()).await {
                Ok(Some(Ok(stream))) => return Ok(stream),
                Ok(Some(Err(failed))) => error = failed,
                Ok(None) => return Err(error),
                Err(_) => {}
            }
        }
    }

    /// Starts TLS, if the URL requires it, and HTTP.
    pub async fn establish(&self, stream: BoxSocket, tls: Arc<ClientConfig>) -> io::Result<Connection> {
        let near = stream.local_addr()?;
        let far = stream.peer_addr()?;
        stream.configure(SOCKET_OPTIONS)?;

        let stream = if self.url.as_ref().is_some_and(|url| url.scheme() == "https") {
            let name = ServerName::try_from(self.resolver.host().to_owned()).map_err(io::Error::other)?;
            Either::Right(TlsConnector::from(tls.clone()).connect(name, stream).await?)
        } else {
            Either::Left(stream)
        };

        let (sender, driver) = http1::handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
        // The task ends when either side closes. The next request reports any error.
        task::spawn(driver.with_upgrades());
        let opened = Instant::now();
        Ok(Connection { sender, near, far, tls, has_responded: false, opened, idle_since: opened, generation: 0 })
    }

    /// Waits for the response to a request without effect, which shows that the connection has passed all proxies.
    /// Returns whether the connection can be reused. A server that is not a node may close it without notice.
    pub async fn probe(&self, connection: &mut Connection) -> io::Result<bool> {
        let body = serde_json::to_vec(&self.identity_request())?;
        let request = self.post("/raft/rpc/identity", "application/json").body(body.into());
        let response = connection.send(request.map_err(io::Error::other)?).await.map_err(io::Error::other)?;

        let body = read_bounded(response, MAX_UNAUTHENTICATED_BYTES).await;
        let is_json = body.is_ok_and(|body| serde_json::from_slice::<IgnoredAny>(&body).is_ok());
        Ok(is_json && connection.sender.ready().await.is_ok())
    }
}

impl Connection {
    /// Sends a request and waits for the head of its response. Canceling it closes the connection.
    pub async fn send(&mut self, request: hyper::Request<Body>) -> hyper::Result<Response> {
        if self.has_responded {
            self.sender.ready().await?;
        }
        let response = self.sender.send_request(request).await?;
        self.has_responded = true;
        Ok(response.map(Body::wrap).into())
    }
}

/// The root cause of a network error, with advice if it concerns TLS.
pub(super) fn explain(mut error: &dyn std::error::Error) -> String {
    while let Some(cause) = error.source() {
        error = cause;
    }
    let why = error.to_string();
    tls_failure::explain(&why, Caller::Node).unwrap_or(why)
}
