//! A handler's response, and errors as JSON.

use std::sync::Arc;

use axum::body::Body;
use axum::http::header::{CONTENT_TYPE, ETAG, IntoHeaderName, RETRY_AFTER};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use bytes::Bytes;
use futures_util::StreamExt as _;
use jettra_client::wire::{Effect, ErrorCode, StatusAnswer};
use serde::Serialize;
use smol_str::{ToSmolStr as _, format_smolstr};

use crate::error::{Cause, Error, Result};
use crate::http::conn::response_body;
use crate::http::header_names::INDEX;
use crate::net::connection::Connection;
use crate::service::Service;
use crate::service::budgets::permit::Permit;
use crate::service::catalog::Applied;
use crate::service::documents::Written;
use crate::service::query::QueryResult;
use crate::service::stream::{Chunk, ChunkStream, Output};
use crate::sys::environment::Random;

/// Proxies commonly limit all headers of a response to 4 KiB.
const MAX_WARNING_BYTES: usize = 2 << 10;
const WARNING_SEPARATOR: &str = " | ";

/// A response as the HTTP library takes it.
pub type HttpResponse = axum::http::Response<Body>;

/// The typical number of headers in a response, including those that the middleware and hyper add.
const USUAL_HEADERS: usize = 12;

/// The response of a handler. Its status is 200 unless the handler sets another.
pub struct Response {
    status: StatusCode,
    pub(super) content_type: &'static str,
    content: Content,
    /// The body's charge against the response memory budget, if the handler has already acquired it.
    permit: Option<Permit>,
    pub(super) etag: Option<u64>,
    /// The log index that the response reflects. The default is the node's applied index.
    pub(super) index: Option<u64>,
    pub(super) headers: Vec<(&'static str, String)>,
}

/// The body of a response.
enum Content {
    Whole(Bytes),
    /// A body that is produced while it is sent.
    Stream(Body),
}

impl Response {
    /// Serializes `value` as compact JSON.
    pub fn json(value: &impl Serialize) -> Result<Self> {
        let body =
            serde_json::to_vec(value).map_err(|e| Error::internal(format!("failed to serialize the response: {e}")))?;
        Ok(Self::raw("application/json", body.into()))
    }

    /// Wraps JSON that is already serialized.
    pub fn raw_json(body: Bytes) -> Self {
        Self::raw("application/json", body)
    }

    /// `{"status": status}`.
    pub fn status_only(status: &str) -> Result<Self> {
        Self::json(&StatusAnswer { status: status.to_owned(), rev: None })
    }

    /// `{"status": status, "rev": rev}`.
    pub fn status_with_rev(status: &str, rev: u64) -> Result<Self> {
        Self::json(&StatusAnswer { status: status.to_owned(), rev: Some(rev) })
    }

    /// The result of a query, with its position and cursor in headers. `render` makes the body.
    pub fn query<T>(result: QueryResult<T>, render: impl FnOnce(T) -> Result<Self>) -> Result<Self> {
        let mut response = render(result.value)?;
        if let Some(position) = result.position {
            response.index = Some(position.index);
            response.headers.extend(position.rev.map(|rev| ("x-jettra-rev", rev.to_string())));
        }
        response.headers.extend(result.next.map(|next| ("x-jettra-next", next)));
        Ok(response)
    }

    /// The result of a query whose output is JSON.
    pub fn query_output(result: QueryResult<Output>) -> Result<Self> {
        Self::query(result, |output| Ok(Self::output(output)))
    }

    /// Adds the header `X-Jettra-Effect`.
    #[must_use]
    pub fn effect(self, effect: &Effect) -> Self {
        self.header("x-jettra-effect", effect.to_header())
    }

    /// Adds the log index and the effect of a change of the catalog.
    #[must_use]
    pub fn applied(self, applied: &Applied) -> Self {
        self.index(applied.index).effect(&applied.effect)
    }

    /// Adds the log index and the effect of a write that has changed `changed` documents, and the indexes that were
    /// created for it.
    #[must_use]
    pub fn written(self, written: &Written, changed: usize) -> Self {
        let response = self.index(written.index).effect(&written.effect(changed));
        let created = &written.created_indexes;
        if created.is_empty() { response } else { response.header("x-jettra-indexes", created.join(", ")) }
    }

    /// Bytes of any type.
    pub fn raw(content_type: &'static str, body: Bytes) -> Self {
        let status = StatusCode::OK;
        let (content, headers) = (Content::Whole(body), Vec::new());
        Response { status, content_type, content, permit: None, etag: None, index: None, headers }
    }

    /// A 404 response as of the log index `index`. A client that watches from that index sees the item's creation.
    pub fn missing(why: Error, index: u64) -> Result<Self> {
        Ok(Self::json(&why.into_body())?.status(StatusCode::NOT_FOUND).index(index))
    }

    pub(super) fn is_success(&self) -> bool {
        self.status.is_success()
    }

    /// Returns the body, unless it is streamed.
    pub(super) fn whole(&self) -> Option<&Bytes> {
        if let Content::Whole(body) = &self.content { Some(body) } else { None }
    }

    /// JSON that is complete, or that is produced while it is sent.
    pub fn output(output: Output) -> Self {
        match output {
            Output::Complete(bytes) => Self::raw_json(bytes),
            Output::Stream(chunks) => {
                Response { content: Content::Stream(body(chunks)), ..Self::raw_json(Bytes::new()) }
            }
        }
    }

    /// Server-Sent Events.
    pub fn events(chunks: ChunkStream) -> Self {
        Response { content_type: "text/event-stream", ..Self::output(Output::Stream(chunks)) }
            .header("cache-control", "no-cache")
            // By default, nginx withholds events until they fill a buffer.
            .header("x-accel-buffering", "no")
    }

    /// Attaches the permit that already covers the body's memory.
    #[must_use]
    pub(super) fn permit(mut self, permit: Option<Permit>) -> Self {
        self.permit = permit;
        self
    }

    /// Sets `ETag: "<rev>"`.
    #[must_use]
    pub fn etag(mut self, rev: u64) -> Self {
        self.etag = Some(rev);
        self
    }

    /// Sets the log index that the response reflects.
    #[must_use]
    pub fn index(mut self, index: u64) -> Self {
        self.index = Some(index);
        self
    }

    /// Sets the status code.
    #[must_use]
    pub fn status(mut self, status: StatusCode) -> Self {
        self.status = status;
        self
    }

    /// Adds a header.
    #[must_use]
    pub fn header(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.headers.push((name, value.into()));
        self
    }

    /// Adds the header `X-Jettra-Warning` if there are warnings.
    #[must_use]
    pub fn warning<'a>(mut self, warnings: impl IntoIterator<Item = &'a str>) -> Self {
        self.headers.extend(warning_header(warnings.into_iter()).map(|text| ("x-jettra-warning", text)));
        self
    }

    /// The response on a connection, counted against `budget` if there is one. It reuses the memory of `spare_headers`.
    ///
    /// # Errors
    /// `bad_request` for a stream over HTTP/1.0.
    pub(super) fn into_response_on(
        mut self,
        by: &Arc<Connection>,
        service: Option<&Service>,
        spare_headers: HeaderMap,
    ) -> Result<HttpResponse> {
        let body = match std::mem::replace(&mut self.content, Content::Whole(Bytes::new())) {
            Content::Whole(bytes) => response_body::whole(bytes, self.permit.take(), service, by),
            // Without `Content-Length`, an HTTP/1.0 client would take a truncated body for a complete one.
            Content::Stream(_)
                if !by.detects_truncation() && !self.headers.iter().any(|(name, _)| *name == "content-length") =>
            {
                return Err(Error::bad_request(
                    "this response is streamed, which requires HTTP/1.1 (nginx: proxy_http_version 1.1)",
                ));
            }
            Content::Stream(body) => response_body::written(body, by),
        };
        self.content = Content::Stream(body);
        Ok(self.render(spare_headers))
    }

    pub(super) fn into_response(self) -> HttpResponse {
        self.render(HeaderMap::new())
    }

    fn render(self, spare_headers: HeaderMap) -> HttpResponse {
        let mut response = HttpResponse::new(match self.content {
            Content::Whole(bytes) => Body::from(bytes),
            Content::Stream(body) => body,
        });
        *response.status_mut() = self.status;
        let headers = response.headers_mut();
        *headers = spare_headers;
        headers.clear();
        headers.reserve(USUAL_HEADERS);
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(self.content_type));
        if let Some(rev) = self.etag {
            insert_copy(headers, ETAG, &format_smolstr!("\"{rev}\""));
        }
        if let Some(index) = self.index {
            insert_copy(headers, INDEX, &index.to_smolstr());
        }
        for (name, value) in self.headers {
            insert(headers, name, value);
        }
        response
    }
}

/// Turns chunks into a body. Unless they end with [`Chunk::End`], the body fails, which breaks the connection: a client
/// must not take a truncated response for a complete one.
fn body(chunks: ChunkStream) -> Body {
    Body::from_stream(futures_util::stream::unfold(Some(chunks), |chunks| async move {
        let mut chunks = chunks?;
        let reason = match chunks.next().await {
            Some(Chunk::Bytes(bytes)) => return Some((Ok(bytes), Some(chunks))),
            Some(Chunk::End) => return None,
            Some(Chunk::Aborted(reason)) => reason,
            None => "the response was aborted",
        };
        Some((Err(std::io::Error::other(reason)), None))
    }))
}

/// Inserts a header, or skips it if the value is not valid in HTTP, as may happen with configured values.
pub fn insert(headers: &mut HeaderMap, name: impl IntoHeaderName, value: impl Into<Bytes>) {
    if let Ok(value) = HeaderValue::from_maybe_shared(value.into()) {
        headers.insert(name, value);
    }
}

/// Like [`insert`], for a borrowed value.
pub(super) fn insert_copy(headers: &mut HeaderMap, name: impl IntoHeaderName, value: &str) {
    insert(headers, name, Bytes::copy_from_slice(value.as_bytes()));
}

/// The response for any error. The cause of an internal one goes to the log, under an id that is drawn from `random`.
pub fn error(e: Error, random: &Random) -> HttpResponse {
    rejection(if e.code() == ErrorCode::Internal { with_log_id(e, random) } else { e })
}

/// An error whose message is meant for the client, as a JSON body with the status of its code.
pub fn rejection(e: Error) -> HttpResponse {
    let method_exists = e.has_cause(Cause::MethodNotAllowed);
    let status = if e.code() == ErrorCode::Unsupported && method_exists { 405 } else { e.code().status() };
    let retry = match e.code() {
        ErrorCode::Busy => Some(e.retry_after().unwrap_or(1)),
        ErrorCode::NoLeader | ErrorCode::Unavailable => Some(1),
        _ => None,
    };
    let unauthorized = e.code() == ErrorCode::Unauthorized && !e.has_cause(Cause::PeerRefused);
    let body = serde_json::to_vec(&e.into_body()).unwrap_or_default();
    let mut response = HttpResponse::new(Body::from(body));
    *response.status_mut() = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    if let Some(seconds) = retry {
        headers.insert(RETRY_AFTER, seconds.into());
    }
    if unauthorized {
        headers.insert("www-authenticate", HeaderValue::from_static("Basic realm=\"JettraDB\""));
    }
    response
}

fn with_log_id(e: Error, random: &Random) -> Error {
    let id = random.hex::<6>();
    tracing::error!(id, error = e.message(), "a request failed with an internal error");
    Error::internal(format!("internal error: the node's log has the cause under the id {id}")).with("id", id)
}

/// The value of `X-Jettra-Warning`: as many warnings as fit. Clients read only printable ASCII in a header, so other
/// characters are escaped.
fn warning_header<'a>(warnings: impl Iterator<Item = &'a str>) -> Option<String> {
    let mut header = String::new();
    for warning in warnings {
        let complete = header.len();
        if complete > 0 {
            header.push_str(WARNING_SEPARATOR);
        }
        for character in warning.chars() {
            match character {
                ' '..='~' if character != '|' => header.push(character),
                _ => header.extend(character.escape_unicode()),
            }
        }

        if header.len() > MAX_WARNING_BYTES {
            header.truncate(if complete > 0 { complete } else { MAX_WARNING_BYTES });
            break;
        }
    }
    (!header.is_empty()).then_some(header)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_log_id_of_an_internal_error_comes_from_the_environment() {
        let response = error(Error::internal("secret"), &Random::new(|bytes| bytes.fill(0xab)));
        let body = axum::body::to_bytes(response.into_body(), 1_000).await.unwrap();
        let body = String::from_utf8_lossy(&body);
        assert!(body.contains("abababababab") && !body.contains("secret"), "{body}");
    }

    #[tokio::test]
    async fn a_streamed_body_is_complete_only_if_its_producer_ended_it() {
        for (last, is_complete) in [(Some(Chunk::End), true), (Some(Chunk::Aborted("disk")), false), (None, false)] {
            let chunks = futures_util::stream::iter([Chunk::Bytes(Bytes::from_static(b"[1"))].into_iter().chain(last));
            assert_eq!(axum::body::to_bytes(body(chunks.boxed()), 100).await.is_ok(), is_complete);
        }
    }
}
