//! Sends a single HTTP request and classifies its outcome. The module `exchange` does the retries.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use reqwest::header::{
    ACCEPT_ENCODING, AUTHORIZATION, CONTENT_ENCODING, CONTENT_TYPE, ETAG, HeaderMap, IF_MATCH, IF_NONE_MATCH, RANGE,
    RETRY_AFTER,
};

use crate::options::Condition;
use crate::request::Request;
use crate::retry::{Failure, Refusal};
use crate::tls_failure::{self, Caller};
use crate::wire::{Effect, ErrorBody, ErrorCode};

/// The maximum number of characters of a non-JSON error page that an error message quotes.
const MAX_QUOTED_CHARS: usize = 200;

/// The credentials of a request.
#[derive(Clone)]
pub(crate) enum Authorization {
    /// No `Authorization` header.
    None,
    /// A user name and a password, for HTTP Basic authentication.
    Basic(String, String),
    /// A login token, which already includes its `Bearer ` prefix.
    Token(String),
}

/// A successful response.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) body: Bytes,
    /// The document's revision, from the `ETag` header.
    pub(crate) rev: Option<u64>,
    /// The token of a query's next page, from `X-Jettra-Next`.
    pub(crate) next: Option<String>,
    /// The token of the next batch, from `X-Jettra-Cursor`.
    pub(crate) cursor: Option<String>,
    /// The URL of the node that responded.
    pub(crate) url: String,
    /// The header `X-Jettra-Warning`.
    pub(crate) warning: Option<String>,
    /// The header `X-Jettra-Effect`.
    pub(crate) effect: Option<Box<Effect>>,
    pub(crate) signs: ResponseMetadata,
    /// The unread response of a streaming request. `body` is then empty.
    pub(crate) opened: Option<Opened>,
}

/// A response whose body has not been read yet.
#[derive(Debug)]
pub(crate) struct Opened {
    /// The node's URL.
    pub(crate) url: String,
    pub(crate) response: reqwest::Response,
}

/// The `X-Jettra-*` headers that describe the responding node and its state.
#[derive(Debug, Default)]
pub(crate) struct ResponseMetadata {
    /// The id of the node's cluster.
    pub(crate) cluster: Option<Arc<str>>,
    /// Whether the node is the leader.
    pub(crate) is_leader: bool,
    /// The `NodeID` of the responding node.
    pub(crate) node: Option<String>,
    /// The leader's `NodeID` or URL.
    pub(crate) leader: Option<String>,
    /// The log index that the response reflects.
    pub(crate) index: Option<u64>,
    /// The revision that a query has read.
    pub(crate) rev: Option<u64>,
}

/// The outcome of an unsuccessful attempt.
#[derive(Debug)]
pub(crate) enum AttemptError {
    /// The attempt failed. The headers are empty if there was no response.
    Failed(Failure, ResponseMetadata),
    /// The response body exceeds the size limit.
    TooLarge,
    /// The HTTP request cannot be built, for example because a token is not a valid header value.
    Unsendable(String),
}

/// The parameters of one attempt: its destination, credentials and limits.
pub(crate) struct AttemptContext<'a> {
    pub(crate) http: &'a reqwest::Client,
    pub(crate) url: &'a str,
    /// The only cluster that may execute the request.
    pub(crate) cluster: Option<&'a str>,
    pub(crate) authorization: &'a Authorization,
    /// The `Jettra-Session` header of a numbered write.
    pub(crate) session: Option<String>,
    pub(crate) limit: Duration,
    pub(crate) max_bytes: usize,
}

/// Sends the request once and reads the entire response, or only its headers if the request is streaming.
pub(crate) async fn attempt(request: &Request, way: AttemptContext<'_>) -> Result<Answer, AttemptError> {
    if !request.fits_in_url() {
        let size = request.query.len();
        return Err(AttemptError::Unsendable(format!(
            "its parameters take {size} bytes, which exceeds the limit of a URL"
        )));
    }
    if !request.streams {
        return send(request, way).await;
    }
    let silence = Failure::Lost { message: "timed out".to_owned(), timed_out: true };
    let sent = tokio::time::timeout(way.limit, send(request, way)).await;
    sent.unwrap_or(Err(AttemptError::Failed(silence, ResponseMetadata::default())))
}

async fn send(request: &Request, way: AttemptContext<'_>) -> Result<Answer, AttemptError> {
    let built = build(request, &way).build().map_err(|error| AttemptError::Unsendable(innermost(&error)))?;
    let answer = way
        .http
        .execute(built)
        .await
        .map_err(|error| AttemptError::Failed(failure(&error), ResponseMetadata::default()))?;
    let status = answer.status();
    let headers = answer.headers().clone();
    let signs = ResponseMetadata::of(&headers);
    let url = way.url.to_owned();
    if request.streams && status.is_success() {
        let opened = Some(Opened { url: way.url.to_owned(), response: answer });
        return Ok(Answer {
            body: Bytes::new(),
            rev: None,
            next: None,
            cursor: None,
            url,
            warning: None,
            effect: None,
            signs,
            opened,
        });
    }
    let body = match read(answer, way.max_bytes).await {
        Ok(Some(body)) => body,
        Ok(None) => return Err(AttemptError::TooLarge),
        Err(error) => return Err(AttemptError::Failed(failure(&error), signs)),
    };
    if status.is_success() {
        let next = text(&headers, "x-jettra-next").map(str::to_owned);
        let warning = text(&headers, "x-jettra-warning").map(str::to_owned);
        let cursor = text(&headers, "x-jettra-cursor").map(str::to_owned);
        let effect = text(&headers, "x-jettra-effect").and_then(|json| serde_json::from_str(json).ok());
        return Ok(Answer { body, rev: etag(&headers), next, cursor, url, warning, effect, signs, opened: None });
    }
    Err(AttemptError::Failed(Failure::Refused(refusal(status.as_u16(), &headers, &body)), signs))
}

fn build(request: &Request, way: &AttemptContext<'_>) -> reqwest::RequestBuilder {
    // The node gets 90 % of the time limit, so that its own, more specific error arrives before the client gives up.
    let told = way.limit.mul_f32(0.9).as_millis().max(1);
    let join = if request.query.is_empty() { "" } else { "&" };
    let url = format!("{}{}?{}{join}timeout={told}ms", way.url, request.path, request.query);
    let mut builder = way.http.request(request.method.clone(), url);
    if !request.streams {
        builder = builder.timeout(way.limit);
    }
    builder = match way.authorization {
        Authorization::None => builder,
        Authorization::Basic(user, password) => builder.basic_auth(user, Some(password)),
        // As text, a token outside ASCII would not be sent, and the password could not replace it after its rejection.
        Authorization::Token(token) => builder.header(AUTHORIZATION, token.as_bytes()),
    };
    builder = match request.condition {
        None => builder,
        Some(Condition::Rev(rev)) => builder.header(IF_MATCH, format!("\"{rev}\"")),
        Some(Condition::Absent) => builder.header(IF_NONE_MATCH, "*"),
    };
    if let Some(encoding) = &request.encoding {
        builder = builder.header(if request.source.is_some() { CONTENT_ENCODING } else { ACCEPT_ENCODING }, encoding);
    }
    if let Some(identities) = &request.identities {
        builder = builder.header("X-Jettra-Identities", identities.0.clone());
    }
    if request.from > 0 {
        builder = builder.header(RANGE, format!("bytes={}-", request.from));
    }
    if let Some(cluster) = way.cluster {
        builder = builder.header("Jettra-Cluster", cluster);
    }
    if let Some(session) = &way.session {
        builder = builder.header("Jettra-Session", session);
    }
    if let Some(source) = &request.source {
        return builder.body(source.open());
    }
    match &request.body {
        Some(body) => builder.header(CONTENT_TYPE, "application/json").body(body.clone()),
        None => builder,
    }
}

/// Reads the response body. Returns `None` if it exceeds `limit` bytes.
async fn read(mut answer: reqwest::Response, limit: usize) -> reqwest::Result<Option<Bytes>> {
    let too_large = |length: usize| length > limit;
    if answer.content_length().is_some_and(|length| usize::try_from(length).map_or(true, too_large)) {
        return Ok(None);
    }
    let Some(first) = answer.chunk().await? else { return Ok(Some(Bytes::new())) };
    let Some(second) = answer.chunk().await? else { return Ok((!too_large(first.len())).then_some(first)) };
    let mut body = Vec::with_capacity(first.len() + second.len());
    body.extend_from_slice(&first);
    let mut piece = Some(second);
    while let Some(bytes) = piece {
        if too_large(body.len() + bytes.len()) {
            return Ok(None);
        }
        body.extend_from_slice(&bytes);
        piece = answer.chunk().await?;
    }
    Ok(Some(body.into()))
}

fn failure(error: &reqwest::Error) -> Failure {
    let message = innermost(error);
    if error.is_connect() || tls_failure::is_rejection(&message) {
        return Failure::Unreachable { message, timed_out: error.is_timeout() };
    }
    Failure::Lost { message, timed_out: error.is_timeout() }
}

/// Describes the root cause of an error, such as `Connection refused` instead of `error sending request`.
fn innermost(error: &reqwest::Error) -> String {
    if error.is_timeout() {
        return if error.is_connect() { "connection timed out" } else { "timed out" }.to_owned();
    }
    let mut cause: &dyn std::error::Error = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    let said = cause.to_string();
    tls_failure::explain(&said, Caller::Client).unwrap_or(said)
}

fn refusal(status: u16, headers: &HeaderMap, body: &[u8]) -> Refusal {
    let retry_after =
        text(headers, RETRY_AFTER.as_str()).and_then(|seconds| seconds.parse().ok()).map(Duration::from_secs);
    match serde_json::from_slice::<ErrorBody>(body) {
        Ok(ErrorBody { error }) => {
            Refusal { code: error.code, status, message: error.message, details: error.details, retry_after }
        }
        Err(_) => {
            let message = foreign_error(status, &String::from_utf8_lossy(body));
            Refusal { code: ErrorCode::Unknown, status, message, details: serde_json::Map::new(), retry_after }
        }
    }
}

/// Describes an error page of a proxy, or of another server.
fn foreign_error(status: u16, page: &str) -> String {
    let title = page.split_once("<title>").and_then(|(_, rest)| rest.split_once("</title>"));
    let quote: String = title.map_or(page, |(title, _)| title).trim().chars().take(MAX_QUOTED_CHARS).collect();
    let remedy = match status {
        413 => "raise the proxy's limit on request bodies (client_max_body_size in nginx)",
        502 | 503 => "check the URL, and that the proxy can reach a node",
        504 => "check the URL, and the proxy's timeout (proxy_read_timeout in nginx)",
        _ => "check the URL",
    };
    format!("the response (status {status}) is not from a JettraDB node: {quote:?}; {remedy}")
}

fn etag(headers: &HeaderMap) -> Option<u64> {
    // A proxy that compresses responses marks the tag as weak. It is still the revision.
    text(headers, ETAG.as_str())?.trim_start_matches("W/").trim_matches('"').parse().ok()
}

fn text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

impl ResponseMetadata {
    fn of(headers: &HeaderMap) -> ResponseMetadata {
        let owned = |name| text(headers, name).map(str::to_owned);
        ResponseMetadata {
            cluster: text(headers, "x-jettra-cluster").map(Arc::from),
            is_leader: text(headers, "x-jettra-role") == Some("LEADER"),
            node: owned("x-jettra-node"),
            leader: owned("x-jettra-leader"),
            index: text(headers, "x-jettra-index").and_then(|index| index.parse().ok()),
            rev: text(headers, "x-jettra-rev").and_then(|rev| rev.parse().ok()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_nodes_error_is_read_whole() {
        let mut headers = HeaderMap::new();
        headers.insert(RETRY_AFTER, "2".parse().unwrap());
        let body = br#"{"error":{"code":"not_leader","message":"ask the leader","leaderUrl":"http://b:2"}}"#;
        let refusal = refusal(421, &headers, body);
        assert_eq!(refusal.code, ErrorCode::NotLeader);
        assert_eq!(refusal.message, "ask the leader");
        assert_eq!(refusal.details["leaderUrl"], "http://b:2");
        assert_eq!(refusal.retry_after, Some(Duration::from_secs(2)));
    }

    #[test]
    fn an_error_of_something_else_is_quoted_and_cut() {
        let page = format!("<html>{}</html>", "x".repeat(10_000));
        let refusal = refusal(502, &HeaderMap::new(), page.as_bytes());
        assert_eq!((refusal.code, refusal.status), (ErrorCode::Unknown, 502));
        assert!(refusal.message.len() < 400);
    }

    #[test]
    fn an_error_page_of_a_proxy_gives_its_title_and_a_remedy() {
        let message =
            foreign_error(413, "<html>\r\n<head><title>413 Too Large</title></head><body>nginx</body></html>");
        assert!(message.contains(r#": "413 Too Large"; raise the proxy's limit"#), "{message}");
    }

    #[test]
    fn a_weak_tag_is_a_revision() {
        let headers = HeaderMap::from_iter([(ETAG, r#"W/"12""#.parse().unwrap())]);
        assert_eq!(etag(&headers), Some(12));
    }

    #[test]
    fn a_code_from_the_future_is_unknown_and_keeps_its_message() {
        let refusal = refusal(418, &HeaderMap::new(), br#"{"error":{"code":"teapot","message":"short and stout"}}"#);
        assert_eq!((refusal.code, refusal.message.as_str()), (ErrorCode::Unknown, "short and stout"));
    }
}
