//! Builds HTTP requests and converts their responses into outcomes.

use std::time::Duration;

use http_body_util::{BodyExt as _, Empty};
use hyper::client::conn::http1::SendRequest;
use hyper_util::rt::TokioIo;
use jettra_client::wire::ErrorCode;
use reqwest::Method;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::transport::{self, Answer, HttpError, Pool, RequestBuilder};
use crate::workload::directory::Directory;
use crate::workload::history::{Content, Name, Op, Outcome, ReadLevel};

/// The query parameter that sets the server-side timeout of a request.
pub const LIMIT: &str = "timeout=3s";
/// The duration in [`LIMIT`]. A node may keep working on a request for this long after its client gave up.
pub const LIMIT_TIME: Duration = Duration::from_secs(3);
/// The client-side timeout, after which a client abandons a stalled node.
pub const PATIENCE: Duration = Duration::from_secs(5);
/// How long a read is retried after the faults have ended.
const FINAL_READ_TIMEOUT: Duration = Duration::from_secs(60);
const SETUP_TIMEOUT: Duration = Duration::from_secs(120);

/// The result of sending a request once.
pub enum Sent {
    Answer(Answer),
    /// The connection failed, so the request was certainly not sent.
    Never(String),
    /// No response arrived, but the request may have reached the node.
    Lost(String),
}

/// A connection pool.
pub struct Http(Pool);

impl Http {
    pub fn new(directory: &Directory) -> Self {
        Http(directory.connector.pool(PATIENCE))
    }

    pub fn request(&self, directory: &Directory, method: Method, url: &str) -> RequestBuilder {
        let request = self.0.request(method, url);
        match directory.authorization() {
            Some(header) => request.header("Authorization", header),
            None => request,
        }
    }

    /// A POST to `url`, which has a query already, with `limit` in place of [`LIMIT`].
    pub fn post_within(&self, directory: &Directory, url: &str, limit: Duration) -> RequestBuilder {
        let url = format!("{url}&timeout={}ms", limit.as_millis());
        self.request(directory, Method::POST, &url).timeout(limit + PATIENCE - LIMIT_TIME)
    }
}

/// Sends a request.
pub async fn send(request: RequestBuilder) -> Sent {
    match transport::send(request).await {
        Ok(answer) => {
            answer.assert_readable_error();
            Sent::Answer(answer)
        }
        Err(HttpError::NotSent(why)) => Sent::Never(why),
        Err(HttpError::NoResponse(why)) => Sent::Lost(why),
    }
}

/// Repeats a POST to the first node until it succeeds. For use before the faults start.
pub async fn set_up(directory: &Directory, path: &str, body: &Value) {
    let http = Http::new(directory);
    let url = format!("{}{path}", directory.targets()[0].url);
    let deadline = Instant::now() + SETUP_TIMEOUT;
    loop {
        let why = match send(http.request(directory, Method::POST, &url).body(body.to_string())).await {
            Sent::Answer(answer) if answer.status == 200 => return,
            Sent::Answer(answer) => answer.summary(),
            Sent::Never(why) | Sent::Lost(why) => why,
        };
        assert!(Instant::now() < deadline, "POST {path} failed: {why}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// Tries a linearizable GET on each node in turn until one responds with 200 or 404. For use after the faults have ended.
pub async fn final_read(http: &Http, directory: &Directory, path: &str) -> Option<Answer> {
    let end = Instant::now() + FINAL_READ_TIMEOUT;
    while Instant::now() < end {
        for target in directory.targets() {
            let url = format!("{}{path}&{LIMIT}", target.url);
            if let Sent::Answer(answer) = send(http.request(directory, Method::GET, &url)).await
                && matches!(answer.status, 200 | 404)
            {
                return Some(answer);
            }
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    None
}

/// A dedicated connection to one node, for sequential requests.
pub struct DedicatedConnection {
    sender: SendRequest<Empty<bytes::Bytes>>,
    host: String,
}

impl DedicatedConnection {
    pub async fn open(directory: &Directory, url: &str) -> Result<DedicatedConnection, String> {
        let host = url.strip_prefix("http://").unwrap_or(url).trim_end_matches('/').to_owned();
        let connect = async {
            let stream = directory.connector.connect(&host).await.map_err(|error| error.to_string())?;
            let (sender, connection) =
                hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.map_err(|error| error.to_string())?;
            tokio::spawn(connection);
            Ok::<_, String>(sender)
        };
        let sender =
            tokio::time::timeout(PATIENCE, connect).await.map_err(|_| "no connection in time".to_owned())??;
        Ok(DedicatedConnection { sender, host })
    }

    /// Sends a GET. The caller must discard the connection after an error.
    pub async fn get(&mut self, directory: &Directory, path: &str) -> Result<Answer, String> {
        let mut request = hyper::Request::get(path).header("host", &self.host);
        if let Some(header) = directory.authorization() {
            request = request.header("authorization", header);
        }
        let request = request.body(Empty::new()).map_err(|error| error.to_string())?;
        let exchange = async {
            let response = self.sender.send_request(request).await.map_err(|error| error.to_string())?;
            let (status, headers) = (response.status().as_u16(), response.headers().clone());
            let body = response.into_body().collect().await.map_err(|error| error.to_string())?.to_bytes();
            Ok(Answer { status, headers, body: String::from_utf8(body.into()).expect("answers are UTF-8") })
        };
        tokio::time::timeout(PATIENCE, exchange).await.map_err(|_| "no answer in time".to_owned())?
    }
}

/// Derives a document's padding from its tag, so that a reader can detect torn or mixed-up content. Most paddings are
/// short, and a few are several KiB.
fn padding(tag: u64) -> String {
    let chance = tag.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 40;
    let length = match chance % 100 {
        0..90 => chance % 40,
        90..98 => 500 + chance % 1_000,
        _ => 4_000 + chance % 20_000,
    };
    let letter = char::from(b'a' + u8::try_from(tag % 26).unwrap());
    std::iter::repeat_n(letter, usize::try_from(length.min(transport::MAX_PADDING)).unwrap()).collect()
}

/// Builds the document that the write with `tag` saves.
pub fn body(id: &str, tag: u64) -> Value {
    json!({ "_id": id, "v": tag, "pad": padding(tag) })
}

/// Extracts the tags from a document. Fails if its id or padding shows that no write produced it.
pub fn document(id: &str, value: &Value) -> Result<Content, String> {
    let number = |field: &str| value[field].as_u64();
    let (Some(saved), Some(pad)) = (number("v"), value["pad"].as_str()) else {
        return Err(format!("nobody wrote {}", short(value)));
    };
    if value["_id"] != id {
        return Err(format!("{} in the place of {id}", short(value)));
    }
    if saved > 0 && pad != padding(saved) {
        return Err(format!("v{saved} is filled up with what nobody wrote: {}", short(value)));
    }
    Ok(Content { saved, patched: number("p").unwrap_or(0) })
}

fn short(value: &Value) -> String {
    value.to_string().chars().take(120).collect()
}

/// Builds the request for an operation on one document.
pub fn request(http: &Http, directory: &Directory, url: &str, db: &str, name: &Name, op: &Op) -> RequestBuilder {
    let (col, id) = (&name.collection, &name.id);
    let place = format!("db={db}&col={col}&id={id}&{LIMIT}");
    let doc = |method, more: &str| http.request(directory, method, &format!("{url}/api/doc?{place}{more}"));
    match *op {
        // Exercise both endpoints: POST for even tags and PUT for odd ones.
        Op::Save { tag } if tag % 2 == 0 => {
            let url = format!("{url}/api/doc?db={db}&col={col}&{LIMIT}");
            http.request(directory, Method::POST, &url).body(body(id, tag).to_string())
        }
        Op::Save { tag } => doc(Method::PUT, "").body(body(id, tag).to_string()),
        Op::Create { tag } => doc(Method::PUT, "").header("If-None-Match", "*").body(body(id, tag).to_string()),
        Op::Swap { tag, rev } => {
            doc(Method::PUT, "").header("If-Match", format!("\"{rev}\"")).body(body(id, tag).to_string())
        }
        Op::Patch { tag } => doc(Method::PATCH, "").body(json!({ "p": tag }).to_string()),
        Op::Delete => doc(Method::DELETE, ""),
        Op::Read { fresh, min_index } => doc(Method::GET, &format!("&{}", freshness(fresh, min_index))),
        Op::Version { .. } | Op::Restore { .. } => unreachable!("these need a version's name"),
    }
}

/// Builds the query parameters for the consistency level of a read.
pub fn freshness(fresh: ReadLevel, min_index: Option<u64>) -> String {
    let fresh = match fresh {
        ReadLevel::Linearizable => "linearizable",
        ReadLevel::Lease => "lease",
        ReadLevel::Local => "local",
    };
    let min_index = min_index.map(|index| format!("&min_index={index}")).unwrap_or_default();
    format!("consistency={fresh}{min_index}")
}

/// Interprets a response by the API's contract: after `timeout` or `internal` the outcome of a write is unknown, and every
/// other error means that it had no effect.
pub fn outcome(name: &Name, op: &Op, answer: &Answer) -> Outcome {
    let index = answer.header("x-jettra-index").and_then(|index| index.parse().ok());
    let Ok(value) = serde_json::from_str::<Value>(&answer.body) else {
        return Outcome::Unknown(format!("no JSON: {}", answer.summary()));
    };
    if answer.status == 200 {
        return if op.is_write() {
            written(op, &value, answer, index)
        } else {
            let rev = etag(answer);
            document(&name.id, &value).map_or_else(Outcome::Wrong, |content| Outcome::Seen {
                content: Some(content),
                rev,
                index,
            })
        };
    }
    let error = &value["error"];
    let code = ErrorCode::ALL.iter().find(|code| error["code"] == code.as_str());
    refusal(op, code.copied(), error["rev"].as_u64(), index, answer.summary())
}

fn written(op: &Op, value: &Value, answer: &Answer, index: Option<u64>) -> Outcome {
    // A delete returns no revision, but the index of the response is that of the write.
    let rev = if *op == Op::Delete { index } else { value["rev"].as_u64() };
    let Some(rev) = rev else { return Outcome::Wrong(format!("no revision: {}", answer.summary())) };
    if etag(answer).is_some_and(|etag| etag != rev) {
        return Outcome::Wrong(format!("rev {rev} and ETag {:?} in one answer", etag(answer)));
    }
    Outcome::Written { rev: Some(rev), index }
}

pub fn etag(answer: &Answer) -> Option<u64> {
    answer.header("etag")?.trim_matches('"').parse().ok()
}

/// Interprets an error response.
pub fn refusal(op: &Op, code: Option<ErrorCode>, rev: Option<u64>, index: Option<u64>, shown: String) -> Outcome {
    match (code, op) {
        (Some(ErrorCode::NotFound), Op::Read { .. }) => Outcome::Seen { content: None, rev: None, index },
        (Some(ErrorCode::NotFound), Op::Patch { .. }) => Outcome::Missing,
        (Some(ErrorCode::NotFound), Op::Version { .. } | Op::Restore { .. }) => {
            Outcome::Refused("no version".to_owned())
        }
        (Some(ErrorCode::Conflict), Op::Create { .. } | Op::Swap { .. }) => match rev {
            Some(rev) => Outcome::Conflict { rev },
            None => Outcome::Wrong(format!("a conflict without the revision: {shown}")),
        },
        (Some(ErrorCode::NotFound | ErrorCode::Conflict | ErrorCode::BadRequest), _) => Outcome::Wrong(shown),
        (Some(ErrorCode::Timeout | ErrorCode::Internal | ErrorCode::Unknown) | None, _) if op.is_write() => {
            Outcome::Unknown(shown)
        }
        (Some(code), _) => Outcome::Refused(code.as_str().to_owned()),
        (None, _) => Outcome::Refused(shown),
    }
}
