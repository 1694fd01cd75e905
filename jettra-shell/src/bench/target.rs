//! Where the load goes, and the documents that it writes and reads.

use std::fmt::Write;
use std::sync::Arc;
use std::time::Duration;

use jettra_client::tls_failure::{self, Caller};
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderValue};
use reqwest::{Client, Method, Request, Url};

use tokio_rustls::rustls::ClientConfig;

use crate::failure::Failure;

/// How long one request may take before it counts as an error.
pub const TIMEOUT: Duration = Duration::from_secs(10);

/// What all clients share.
#[derive(Clone)]
pub struct Target {
    /// The nodes, as `http://host:port`.
    pub urls: Vec<Url>,
    pub database: String,
    pub collection: String,
    pub keys: u32,
    pub filling: Filling,
    pub authorization: Option<HeaderValue>,
    /// What is believed by https.
    pub tls: Arc<ClientConfig>,
}

/// What fills documents up to their size: letters and digits in no order, for each id others, since stores
/// compress.
#[derive(Clone, Default)]
pub struct Filling {
    pool: Arc<str>,
    bytes: usize,
}

impl Filling {
    /// Bytes from which each filling is a piece: far more than are compressed together.
    const POOL: usize = 1 << 20;

    /// Fillings of this many bytes.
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

/// Another number for each number, in no order (the end of splitmix64).
pub fn scatter(n: u64) -> u64 {
    let n = n.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let n = (n ^ (n >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let n = (n ^ (n >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    n ^ (n >> 31)
}

impl Target {
    /// The URL of a call about the collection, on the node of this client.
    pub fn url(&self, client: usize, path: &str) -> Url {
        let mut url = route_url(&self.urls[client % self.urls.len()], path);
        url.query_pairs_mut().append_pair("db", &self.database).append_pair("col", &self.collection);
        url
    }

    /// A document of about the wanted size.
    pub fn document(&self, id: &str) -> String {
        let mut document = String::new();
        self.write_document(id, &mut document);
        document
    }

    /// The same, at the end of a text.
    pub fn write_document(&self, id: &str, text: &mut String) {
        // Writing to a string cannot fail.
        write!(text, "{{\"_id\":\"{id}\",\"filling\":\"{}\"}}", self.filling.of(id)).unwrap_or_default();
    }

    /// A request with what every request carries.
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

/// The id of document number `id`; they are equally long, and sort as their numbers.
pub fn key(id: u32) -> String {
    format!("k{id:07}")
}

/// A client for what is not measured request by request. It keeps its connections and takes no detours.
///
/// # Errors
/// If TLS cannot be set up on this machine.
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

/// Sends a request and waits for the whole answer, of which only the status matters.
///
/// # Errors
/// What went wrong, or the status and the beginning of the answer.
pub async fn send(http: &Client, request: Request) -> Result<(), String> {
    let answer = http.execute(request).await.map_err(|error| innermost(&error))?;
    let status = answer.status();
    // Read to the end, so that the connection can be used again.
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
