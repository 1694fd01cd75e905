//! The nodes and the collection that the benchmark uses, and its generated documents.

use std::fmt::Write;
use std::sync::Arc;
use std::time::Duration;

use jettra_client::tls_failure::{self, Caller};
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderValue};
use reqwest::{Client, Method, Request, Url};

use tokio_rustls::rustls::ClientConfig;

use crate::failure::Failure;

/// The timeout of one request.
pub const TIMEOUT: Duration = Duration::from_secs(10);

/// The configuration that all clients share.
#[derive(Clone)]
pub struct Target {
    /// The nodes, as `http://host:port`.
    pub urls: Vec<Url>,
    pub database: String,
    pub collection: String,
    pub keys: u32,
    pub filling: Filling,
    pub authorization: Option<HeaderValue>,
    /// The TLS configuration for `https` URLs.
    pub tls: Arc<ClientConfig>,
}

/// The padding that brings documents to the requested size. It is pseudorandom and differs by id, because stores compress.
#[derive(Clone, Default)]
pub struct Filling {
    pool: Arc<str>,
    bytes: usize,
}

impl Filling {
    /// The size of the pool from which each padding is sliced. It is much larger than a compression block.
    const POOL: usize = 1 << 20;

    /// Creates a source of paddings that are `bytes` long.
    pub fn new(bytes: usize) -> Filling {
        const LETTERS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
        let letter = |n: u64| char::from(LETTERS[(scatter(n) % 64) as usize]);
        Filling { pool: (0..(Self::POOL + bytes) as u64).map(letter).collect::<String>().into(), bytes }
    }

    fn of(&self, id: &str) -> &str {
        let number = id.bytes().fold(0u64, |sum, byte| sum.wrapping_mul(131).wrapping_add(byte.into()));
        let from = scatter(number) as usize % Self::POOL;
        self.pool.get(from..from + self.bytes).unwrap_or_default()
    }
}

/// Maps each number to a distinct pseudorandom one, with the output function of SplitMix64.
pub fn scatter(n: u64) -> u64 {
    let n = n.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let n = (n ^ (n >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let n = (n ^ (n >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    n ^ (n >> 31)
}

impl Target {
    /// The URL of `path` on the node assigned to `client`, with the database and the collection as query parameters.
    pub fn url(&self, client: usize, path: &str) -> Url {
        let mut url = route_url(&self.urls[client % self.urls.len()], path);
        url.query_pairs_mut().append_pair("db", &self.database).append_pair("col", &self.collection);
        url
    }

    /// Generates the document with this id, of about the requested size.
    pub fn document(&self, id: &str) -> String {
        let mut document = String::new();
        self.write_document(id, &mut document);
        document
    }

    /// Appends the document with this id to `text`.
    pub fn write_document(&self, id: &str, text: &mut String) {
        // Writing to a string cannot fail.
        write!(text, "{{\"_id\":\"{id}\",\"filling\":\"{}\"}}", self.filling.of(id)).unwrap_or_default();
    }

    /// Creates a request with the content type and the credentials.
    pub fn request(&self, method: Method, url: Url) -> Request {
        let mut request = Request::new(method, url);
        let headers: &mut HeaderMap = request.headers_mut();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        if let Some(authorization) = &self.authorization {
            headers.insert(AUTHORIZATION, authorization.clone());
        }
        request
    }
}

/// The URL of a route on a node, which a proxy may serve below a path prefix.
pub fn route_url(node: &Url, path: &str) -> Url {
    let mut url = node.clone();
    url.set_path(&format!("{}{path}", node.path().trim_end_matches('/')));
    url
}

/// The id of the document with this number. Ids are zero-padded, so they have equal length and sort numerically.
pub fn key(id: u32) -> String {
    format!("k{id:07}")
}

/// The HTTP client for bulk writes and metrics. It reuses connections, and neither uses a proxy nor follows redirects.
pub fn http(tls: &ClientConfig) -> Result<Client, Failure> {
    let builder = Client::builder()
        .tls_backend_preconfigured(tls.clone())
        .no_proxy()
        .http1_only()
        .tcp_nodelay(true)
        .timeout(TIMEOUT);
    let built = builder.redirect(reqwest::redirect::Policy::none()).build();
    built.map_err(|error| Failure::Message(format!("cannot create the HTTP client: {error:?}")))
}

/// Sends a request and reads the entire response. The error has either the cause of the failure, or the status and the
/// start of the body.
pub async fn send(http: &Client, request: Request) -> Result<(), String> {
    let answer = http.execute(request).await.map_err(|error| innermost(&error))?;
    let status = answer.status();
    // Read the entire body, so that the connection can be reused.
    let body = answer.bytes().await.map_err(|error| innermost(&error))?;
    if status.is_success() {
        return Ok(());
    }
    let said: String = String::from_utf8_lossy(&body).chars().take(200).collect();
    Err(format!("status {}: {said}", status.as_u16()))
}

fn innermost(error: &reqwest::Error) -> String {
    let mut cause: &dyn std::error::Error = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    explained(cause.to_string())
}

/// An error text, with its cause and remedy if it is a TLS failure.
pub fn explained(error: String) -> String {
    tls_failure::explain(&error, Caller::Client).unwrap_or(error)
}
