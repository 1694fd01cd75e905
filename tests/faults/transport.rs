//! Carries the requests of the shared workload over real sockets.

use std::io;
use std::time::Duration;

use bytes::Bytes;
pub use reqwest::RequestBuilder;
use tokio::net::TcpStream;

pub use crate::common::{Answer, Http as Pool};

/// The maximum bytes of padding in a document.
pub const MAX_PADDING: u64 = 24_000;

pub enum HttpError {
    /// There was no connection.
    NotSent(String),
    /// The request may have arrived.
    NoResponse(String),
}

/// Opens connections to nodes.
#[derive(Clone)]
pub struct Connector;

impl Connector {
    pub fn pool(&self, timeout: Duration) -> Pool {
        Pool::new(timeout)
    }

    /// Connects to `host:port`.
    pub async fn connect(&self, address: &str) -> io::Result<TcpStream> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }
}

/// A response whose body is read as it arrives.
pub struct HttpStream {
    pub status: u16,
    response: reqwest::Response,
}

impl HttpStream {
    pub async fn chunk(&mut self) -> Result<Option<Bytes>, HttpError> {
        Ok(self.response.chunk().await?)
    }
}

pub async fn stream(request: RequestBuilder) -> Result<HttpStream, HttpError> {
    let response = request.send().await?;
    Ok(HttpStream { status: response.status().as_u16(), response })
}

pub async fn send(request: RequestBuilder) -> Result<Answer, HttpError> {
    let HttpStream { status, response } = stream(request).await?;
    let headers = response.headers().clone();
    let body = String::from_utf8(response.bytes().await?.into()).expect("responses are UTF-8");
    Ok(Answer { status, headers, body })
}

impl From<reqwest::Error> for HttpError {
    fn from(error: reqwest::Error) -> Self {
        let cause = root_cause(&error);
        if error.is_connect() { HttpError::NotSent(cause) } else { HttpError::NoResponse(cause) }
    }
}

fn root_cause(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), root_cause)
}
