//! Carries the requests of the shared workload over the simulated network.

#[path = "../common/http.rs"]
#[allow(dead_code, reason = "only the response type is used")]
mod http;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use jettra_server::environment::{BoxSocket, Network};
use reqwest::Method;

pub use self::http::Answer;
use crate::network::{HttpClient, HttpStream};
pub use crate::network::{HttpError, HttpRequest as RequestBuilder};

/// The maximum bytes of padding in a document. A query result of several chunks would need a thread.
pub const MAX_PADDING: u64 = 200;

/// Opens connections to nodes.
#[derive(Clone)]
pub struct Connector {
    network: Arc<dyn Network>,
    client: HttpClient,
}

impl Connector {
    pub fn new(network: Arc<dyn Network>) -> Self {
        Connector { client: HttpClient::new(network.clone()), network }
    }

    pub fn pool(&self, timeout: Duration) -> Pool {
        Pool { client: self.client.clone(), timeout }
    }

    /// Connects to `host:port`.
    pub async fn connect(&self, address: &str) -> io::Result<BoxSocket> {
        let (host, port) = address.split_once(':').unwrap();
        let addresses = self.network.resolve(host).await?;
        self.network.connect(SocketAddr::new(addresses[0], port.parse().unwrap())).await
    }
}

/// The shared connections, with a timeout for each request.
pub struct Pool {
    client: HttpClient,
    timeout: Duration,
}

impl Pool {
    #[allow(clippy::needless_pass_by_value, reason = "both transports have this signature")]
    pub fn request(&self, method: Method, url: &str) -> RequestBuilder {
        self.client.request(method.as_str(), url).timeout(self.timeout)
    }
}

pub async fn stream(request: RequestBuilder) -> Result<HttpStream, HttpError> {
    request.stream().await
}

pub async fn send(request: RequestBuilder) -> Result<Answer, HttpError> {
    let response = request.send().await?;
    Ok(Answer { status: response.status, body: response.text(), headers: response.headers })
}
