//! A benchmark client with its own connection.
//!
//! The client may share a machine with the nodes, so it uses as little CPU as possible: it inserts the document into a
//! preformatted request and sends that in one write.

use std::fmt::Write;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_util::either::Either;

use super::closed_loop::Client;
use super::response::Response;
use super::target::{TIMEOUT, Target, key};

type Stream = Either<TcpStream, Box<TlsStream<TcpStream>>>;

/// A minimal HTTP/1.1 client for one node.
pub struct Connection {
    target: Target,
    /// The node's address, as `host:port`.
    node: String,
    /// `None` before the first request and after the connection has failed or closed.
    stream: Option<Stream>,
    /// The name to verify the node's certificate against, or `None` without TLS.
    name: Option<ServerName<'static>>,
    /// The text of a get request before and after the document id.
    get: (String, String),
    /// The header of a put request. It is constant because all documents have the same length.
    put: String,
    /// The buffer for the current request.
    request: String,
    response: Response,
}

impl Connection {
    /// Creates the client with the index `place`, which selects its node. It connects on its first request.
    pub fn new(target: &Target, place: usize, consistency: &str) -> Connection {
        let url = target.url(place, "/api/doc");
        let node = format!("{}:{}", url.host_str().unwrap_or_default(), url.port_or_known_default().unwrap_or(80));
        let doc = format!("{}?{}", url.path(), url.query().unwrap_or_default());
        let mut common = format!("host: {node}\r\n");
        if let Some(authorization) = target.authorization.as_ref().and_then(|value| value.to_str().ok()) {
            common += &format!("authorization: {authorization}\r\n");
        }
        let length = target.document(&key(0)).len();
        let content = format!("content-type: application/json\r\ncontent-length: {length}\r\n");
        Connection {
            target: target.clone(),
            name: (url.scheme() == "https")
                .then(|| url.host_str()?.trim_matches(['[', ']']).to_owned().try_into().ok())
                .flatten(),
            node,
            stream: None,
            get: (format!("GET {doc}&consistency={consistency}&id="), format!(" HTTP/1.1\r\n{common}\r\n")),
            put: format!("POST {doc} HTTP/1.1\r\n{common}{content}\r\n"),
            request: String::new(),
            response: Response::default(),
        }
    }

    async fn connect(&self) -> std::io::Result<Stream> {
        let stream = TcpStream::connect(&self.node).await?;
        stream.set_nodelay(true)?;
        let Some(name) = &self.name else { return Ok(Either::Left(stream)) };
        let encrypted = TlsConnector::from(self.target.tls.clone()).connect(name.clone(), stream).await?;
        Ok(Either::Right(Box::new(encrypted)))
    }

    /// Sends the request and reads the response. After an I/O error or a timeout, the next request reconnects.
    async fn exchange(&mut self) -> Result<(), String> {
        let exchange = async {
            let mut stream = match self.stream.take() {
                Some(stream) => stream,
                None => self.connect().await?,
            };
            stream.write_all(self.request.as_bytes()).await?;
            stream.flush().await?;
            self.response.clear();
            loop {
                let length = stream.read(self.response.room()).await?;
                if self.response.came(length).map_err(std::io::Error::other)? {
                    break;
                }
            }
            if self.response.keeps_connection() {
                self.stream = Some(stream);
            }
            Ok::<_, std::io::Error>(())
        };
        match timeout(TIMEOUT, exchange).await {
            Ok(Ok(())) => self.response.outcome(),
            Ok(Err(error)) => Err(super::target::explained(error.to_string())),
            Err(_) => Err(format!("no response within {} s", TIMEOUT.as_secs())),
        }
    }
}

impl Client for Connection {
    async fn put(&mut self, number: u32) -> Result<(), String> {
        self.request.clear();
        self.request.push_str(&self.put);
        self.target.write_document(&key(number), &mut self.request);
        self.exchange().await
    }

    async fn get(&mut self, number: u32) -> Result<(), String> {
        let (before, after) = &self.get;
        self.request.clear();
        // Writing to a string cannot fail.
        write!(self.request, "{before}{}{after}", key(number)).unwrap_or_default();
        self.exchange().await
    }
}
