//! An HTTP/1.1 client with keep-alive. It never repeats a request, so the caller's history is complete.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::{HOST, HeaderName};
use hyper::{HeaderMap, Request, Uri};
use hyper_util::rt::TokioIo;
use jettra_server::environment::Network;
use parking_lot::Mutex;
use serde_json::Value;
use tokio::time::{Instant, timeout_at};

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);

type Sender = SendRequest<Full<Bytes>>;

#[derive(Debug, Clone, thiserror::Error)]
pub enum HttpError {
    /// The request was certainly not executed.
    #[error("not sent: {0}")]
    NotSent(String),
    /// The request may have been executed, or may still be.
    #[error("no response: {0}")]
    NoResponse(String),
}

fn not_sent(error: impl ToString) -> HttpError {
    HttpError::NotSent(error.to_string())
}

fn no_response(error: impl ToString) -> HttpError {
    HttpError::NoResponse(error.to_string())
}

struct Pool {
    network: Arc<dyn Network>,
    /// By host and port. There are at most as many as there were concurrent requests.
    idle: Mutex<BTreeMap<String, Vec<Sender>>>,
}

impl Pool {
    async fn take(&self, authority: &str) -> Result<Sender, HttpError> {
        loop {
            let idle = self.idle.lock().get_mut(authority).and_then(Vec::pop);
            let Some(mut sender) = idle else { break };
            if sender.ready().await.is_ok() {
                return Ok(sender);
            }
        }

        let (host, port) = authority.split_once(':').expect("the URL has a port");
        let addresses = self.network.resolve(host).await.map_err(not_sent)?;
        let address = SocketAddr::new(addresses[0], port.parse().unwrap());
        let socket = self.network.connect(address).await.map_err(not_sent)?;

        let (sender, connection) = http1::handshake(TokioIo::new(socket)).await.map_err(not_sent)?;
        tokio::spawn(connection);
        Ok(sender)
    }
}

/// Clones share their connections.
#[derive(Clone)]
pub struct HttpClient {
    pool: Arc<Pool>,
    headers: HeaderMap,
}

impl HttpClient {
    pub fn new(network: Arc<dyn Network>) -> Self {
        HttpClient { pool: Arc::new(Pool { network, idle: Mutex::default() }), headers: HeaderMap::new() }
    }

    /// A clone that sends a header with each request.
    pub fn with_header(&self, name: &str, value: impl AsRef<str>) -> Self {
        let mut client = self.clone();
        client.headers.insert(name.parse::<HeaderName>().unwrap(), value.as_ref().parse().unwrap());
        client
    }

    pub fn request(&self, method: &str, url: impl AsRef<str>) -> HttpRequest {
        let url = url.as_ref();
        let uri: Uri = url.parse().unwrap_or_else(|error| panic!("{url}: {error}"));
        let authority = uri.authority().expect("the URL has a host").as_str().to_owned();

        let mut request = Request::new(Full::default());
        *request.method_mut() = method.parse().unwrap();
        *request.uri_mut() = uri.path_and_query().expect("the URL has a path").clone().into();
        *request.headers_mut() = self.headers.clone();
        request.headers_mut().insert(HOST, authority.parse().unwrap());
        HttpRequest { pool: self.pool.clone(), authority, request, timeout: DEFAULT_TIMEOUT }
    }
}

#[must_use]
pub struct HttpRequest {
    pool: Arc<Pool>,
    authority: String,
    request: Request<Full<Bytes>>,
    timeout: Duration,
}

impl HttpRequest {
    pub fn header(mut self, name: &str, value: impl AsRef<str>) -> Self {
        self.request.headers_mut().insert(name.parse::<HeaderName>().unwrap(), value.as_ref().parse().unwrap());
        self
    }

    pub fn body(mut self, body: impl Into<Bytes>) -> Self {
        *self.request.body_mut() = Full::new(body.into());
        self
    }

    pub fn json(self, body: &Value) -> Self {
        self.header("content-type", "application/json").body(body.to_string())
    }

    pub fn timeout(self, timeout: Duration) -> Self {
        HttpRequest { timeout, ..self }
    }

    /// Sends the request and reads the whole response within the timeout.
    pub async fn send(self) -> Result<HttpResponse, HttpError> {
        let deadline = Instant::now() + self.timeout;
        let pool = self.pool.clone();
        let authority = self.authority.clone();
        let HttpStream { status, headers, body, sender } = self.stream().await?;

        let body = timeout_at(deadline, body.collect()).await.map_err(no_response)?.map_err(no_response)?;
        pool.idle.lock().entry(authority).or_default().push(sender);
        Ok(HttpResponse { status, headers, body: body.to_bytes() })
    }

    /// Sends the request. The timeout ends with the head of the response.
    pub async fn stream(self) -> Result<HttpStream, HttpError> {
        let deadline = Instant::now() + self.timeout;
        let mut sender = timeout_at(deadline, self.pool.take(&self.authority)).await.map_err(not_sent)??;

        let sent = timeout_at(deadline, sender.send_request(self.request)).await;
        let response = sent.map_err(no_response).and_then(|response| response.map_err(no_response));
        if response.is_err() {
            // If the machine has lost power, each idle connection would fail another request after its restart.
            self.pool.idle.lock().remove(&self.authority);
        }

        let (head, body) = response?.into_parts();
        Ok(HttpStream { status: head.status.as_u16(), headers: head.headers, body, sender })
    }
}

#[derive(Debug, Clone)]
pub struct HttpResponse {
    pub status: u16,
    pub headers: HeaderMap,
    pub body: Bytes,
}

impl HttpResponse {
    /// `Null` if the body is not JSON.
    pub fn json(&self) -> Value {
        self.text().parse().unwrap_or_default()
    }

    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }
}

/// A response whose body is still arriving. Dropping it closes the connection.
#[derive(Debug)]
pub struct HttpStream {
    pub status: u16,
    pub headers: HeaderMap,
    body: Incoming,
    sender: Sender,
}

impl HttpStream {
    /// The next bytes, or `None` at the end of the body. Cancel-safe.
    pub async fn chunk(&mut self) -> Result<Option<Bytes>, HttpError> {
        let frame = self.body.frame().await.transpose().map_err(no_response)?;
        Ok(frame.and_then(|frame| frame.into_data().ok()))
    }
}
