//! Connection pools, with an optional check of each new connection.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::future::BoxFuture;
use tower::{BoxError, Service};

use crate::error::{Error, Result};

/// Nodes close a connection after 30 s without a request. A request that meets that moment would fail.
const MAX_IDLE_TIME: Duration = Duration::from_secs(20);

/// Decides whether a new connection may be used. The error says why not.
pub(crate) type Check = Arc<dyn Fn() -> BoxFuture<'static, std::result::Result<(), String>> + Send + Sync>;

/// The settings that all pools of a client share.
pub(crate) struct Connector {
    #[cfg(feature = "__rustls")]
    pub(crate) tls: rustls::ClientConfig,
    pub(crate) timeout: Duration,
    pub(crate) max_idle_per_node: usize,
}

impl Connector {
    /// An empty pool.
    pub(crate) fn pool(&self) -> Result<reqwest::Client> {
        build(self.builder().connect_timeout(self.timeout))
    }

    /// An empty pool that runs `check` between opening a connection and sending on it. A failed check is a failure to
    /// connect, so that any request can go to another node.
    pub(crate) fn checked_pool(&self, check: Check) -> Result<reqwest::Client> {
        build(self.builder().connector_layer(CheckLayer { check, timeout: self.timeout }))
    }

    fn builder(&self) -> reqwest::ClientBuilder {
        let builder = reqwest::Client::builder();
        #[cfg(feature = "__rustls")]
        let builder = builder.tls_backend_preconfigured(self.tls.clone());

        builder
            .pool_idle_timeout(MAX_IDLE_TIME)
            .pool_max_idle_per_host(self.max_idle_per_node)
            .no_proxy()
            // Another crate may enable these features of reqwest, which would then decompress an export.
            .no_gzip()
            .no_zstd()
            .no_brotli()
            .no_deflate()
            // Another process may listen on the same port of ::1.
            .resolve("localhost", SocketAddr::from(([127, 0, 0, 1], 0)))
            .http1_only()
            .tcp_nodelay(true)
            .redirect(reqwest::redirect::Policy::none())
            .referer(false)
            .user_agent(concat!("jettra-client/", env!("CARGO_PKG_VERSION")))
    }
}

fn build(builder: reqwest::ClientBuilder) -> Result<reqwest::Client> {
    builder.build().map_err(|error| Error::invalid(format!("cannot create the HTTP client: {}", root_cause(&error))))
}

fn root_cause(error: &dyn std::error::Error) -> &dyn std::error::Error {
    error.source().map_or(error, root_cause)
}

#[derive(Clone)]
struct CheckLayer {
    check: Check,
    /// Limits only the opening of a connection. The check has its own limit.
    timeout: Duration,
}

impl<S> tower::Layer<S> for CheckLayer {
    type Service = CheckedConnector<S>;

    fn layer(&self, connector: S) -> CheckedConnector<S> {
        CheckedConnector { connector, layer: self.clone() }
    }
}

#[derive(Clone)]
struct CheckedConnector<S> {
    connector: S,
    layer: CheckLayer,
}

impl<S, Address> Service<Address> for CheckedConnector<S>
where
    S: Service<Address, Error = BoxError>,
    S::Future: Send + 'static,
    S::Response: Send + 'static,
{
    type Response = S::Response;
    type Error = BoxError;
    type Future = BoxFuture<'static, std::result::Result<S::Response, BoxError>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<std::result::Result<(), BoxError>> {
        self.connector.poll_ready(context)
    }

    fn call(&mut self, address: Address) -> Self::Future {
        let connecting = tokio::time::timeout(self.layer.timeout, self.connector.call(address));
        let check = self.layer.check.clone();
        Box::pin(async move {
            // The check comes second: a process that takes the address after it cannot inherit this connection.
            let connection = connecting.await.map_err(|_elapsed| io::Error::from(io::ErrorKind::TimedOut))??;
            check().await?;
            Ok(connection)
        })
    }
}
