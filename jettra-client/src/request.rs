//! The description of a request, from which each attempt is built.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::Method;

use crate::error::{Error, Result};
use crate::identities::Identities;
use crate::options::{Condition, ReadOptions, WriteOptions};
use crate::pool::Lane;
use crate::retry::Safety;

/// The bytes to percent-encode: all except the unreserved characters of RFC 3986, section 2.3. A space becomes `%20`.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// The longest query string that is sent. A whole URL can have 65,534 bytes.
const MAX_QUERY_BYTES: usize = 65_000;

/// The content of a call, its time limits, and its retry policy.
#[derive(Debug, Clone)]
pub(crate) struct Request {
    pub(crate) method: Method,
    /// The percent-encoded path, such as `/api/doc`.
    pub(crate) path: String,
    /// The percent-encoded query string, without the leading `?`.
    pub(crate) query: String,
    pub(crate) body: Option<Bytes>,
    pub(crate) condition: Option<Condition>,
    pub(crate) safety: Safety,
    /// Whether to omit the client's credentials.
    pub(crate) anonymous: bool,
    /// The time limit of the entire call, if it overrides the client's deadline.
    pub(crate) deadline: Option<Duration>,
    /// The time limit of one attempt, if it overrides the client's attempt timeout.
    pub(crate) attempt: Option<Duration>,
    /// Whether the caller reads the response body incrementally, as for a watch or a download.
    pub(crate) streams: bool,
    /// A streamed body that replaces `body`. Each attempt opens it again.
    pub(crate) source: Option<Source>,
    /// The byte offset at which a download starts.
    pub(crate) from: u64,
    pub(crate) identities: Option<Identities>,
    /// The compression of the uploaded `source` or, without one, of the requested download.
    pub(crate) encoding: Option<String>,
    /// The URL of the node to try first.
    pub(crate) preferred_url: Option<String>,
    pub(crate) lane: Lane,
    /// The names for the span. Without an operation, the route names it.
    pub(crate) operation: Option<&'static str>,
    pub(crate) database: Option<String>,
    pub(crate) collection: Option<String>,
}

/// A factory of streamed request bodies, so that each attempt can send the body from its start.
#[derive(Clone)]
pub(crate) struct Source {
    open: Arc<dyn Fn() -> reqwest::Body + Send + Sync>,
    taken: Arc<AtomicU64>,
}

impl Source {
    /// The bodies that `open` creates must increase `taken` as they are consumed.
    pub(crate) fn new(taken: Arc<AtomicU64>, open: impl Fn() -> reqwest::Body + Send + Sync + 'static) -> Source {
        Source { open: Arc::new(open), taken }
    }

    /// Opens a new body, positioned at its start.
    pub(crate) fn open(&self) -> reqwest::Body {
        (self.open)()
    }

    /// A counter that grows while any attempt's upload makes progress.
    pub(crate) fn taken(&self) -> u64 {
        self.taken.load(Ordering::Relaxed)
    }
}

impl std::fmt::Debug for Source {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Source")
    }
}

impl Request {
    fn new(method: Method, path: &str, safety: Safety) -> Request {
        Request {
            method,
            path: path.to_owned(),
            query: String::new(),
            body: None,
            condition: None,
            safety,
            anonymous: false,
            deadline: None,
            attempt: None,
            streams: false,
            source: None,
            from: 0,
            identities: None,
            encoding: None,
            preferred_url: None,
            lane: Lane::Ordinary,
            operation: None,
            database: None,
            collection: None,
        }
    }

    /// Creates a GET request, which is always safe to retry.
    pub(crate) fn read(path: &str) -> Request {
        Request::new(Method::GET, path, Safety::Read)
    }

    /// Creates a write that carries a session sequence number, so that a retry is applied only once.
    pub(crate) fn write(method: Method, path: &str) -> Request {
        Request::new(method, path, Safety::Numbered)
    }

    /// Creates a POST request with the given retry policy.
    pub(crate) fn post(path: &str, safety: Safety) -> Request {
        Request::new(Method::POST, path, safety)
    }

    /// Creates a DELETE request with the given retry policy.
    pub(crate) fn delete(path: &str, safety: Safety) -> Request {
        Request::new(Method::DELETE, path, safety)
    }

    /// Leaves the response body to the caller. The time limits then apply only until the response headers arrive.
    pub(crate) fn streaming(mut self) -> Request {
        self.streams = true;
        self
    }

    /// Streams the request body from `source`.
    pub(crate) fn sending(mut self, source: Source) -> Request {
        self.source = Some(source);
        self
    }

    /// Tries the node at `url` before the others.
    pub(crate) fn preferring(mut self, url: &str) -> Request {
        self.preferred_url = Some(url.to_owned());
        self
    }

    pub(crate) fn lane(mut self, lane: Lane) -> Request {
        self.lane = lane;
        self
    }

    pub(crate) fn operation(mut self, name: &'static str) -> Request {
        self.operation = Some(name);
        self
    }

    /// Whether the parameters fit in a URL.
    pub(crate) fn fits_in_url(&self) -> bool {
        self.query.len() <= MAX_QUERY_BYTES
    }

    /// Omits the client's credentials.
    pub(crate) fn anonymous(mut self) -> Request {
        self.anonymous = true;
        self
    }

    /// Adds a parameter.
    pub(crate) fn param(mut self, name: &str, value: impl AsRef<str>) -> Request {
        match name {
            "db" => self.database = Some(value.as_ref().to_owned()),
            "col" => self.collection = Some(value.as_ref().to_owned()),
            _ => {}
        }

        if !self.query.is_empty() {
            self.query.push('&');
        }
        self.query.push_str(name);
        self.query.push('=');
        self.query.extend(utf8_percent_encode(value.as_ref(), ENCODED));
        self
    }

    /// Adds a parameter unless `value` is `None`.
    pub(crate) fn maybe<T: ToString>(self, name: &str, value: Option<T>) -> Request {
        match value {
            Some(value) => self.param(name, value.to_string()),
            None => self,
        }
    }

    pub(crate) fn json(self, value: &serde_json::Value) -> Request {
        self.bytes(value.to_string().into())
    }

    pub(crate) fn bytes(mut self, body: Bytes) -> Request {
        self.body = Some(body);
        self
    }

    /// Applies the consistency parameters and the timeout of a read.
    pub(crate) fn reading(mut self, options: &ReadOptions) -> Request {
        self.deadline = options.timeout;
        let consistency = Some(options.consistency).filter(|consistency| *consistency != Default::default());
        self.maybe("consistency", consistency.map(|consistency| consistency.as_str()))
            .maybe("min_index", options.min_index)
            .maybe("max_lag", options.max_lag)
    }

    /// Applies the precondition and the timeout of a write.
    pub(crate) fn writing(mut self, options: &WriteOptions) -> Request {
        self.condition = options.condition;
        self.deadline = options.timeout;
        self
    }

    /// Sets both the deadline and the attempt timeout to `time`, for operations that are known to be slow.
    pub(crate) fn with_deadline(mut self, time: Duration) -> Request {
        self.deadline = Some(time);
        self.attempt = Some(time);
        self
    }

    /// Asks for the effect of a change without making it. That is safe to retry, even if the change is not.
    pub(crate) fn dry_run(self) -> Request {
        Request { safety: Safety::Preparatory, ..self.param("dry_run", "true") }
    }

    /// Lets one attempt use the entire deadline. This suits a slow query, which another node would have to restart.
    pub(crate) fn without_attempt_timeout(mut self) -> Request {
        self.attempt = Some(Duration::MAX);
        self
    }

    /// Whether [`without_attempt_timeout`](Self::without_attempt_timeout) has removed the attempt timeout.
    pub(crate) fn is_long(&self) -> bool {
        self.attempt == Some(Duration::MAX)
    }

    /// The method and the path, for error messages. The parameters are omitted because they can contain private data.
    pub(crate) fn name(&self) -> String {
        format!("{} {}", self.method, self.path)
    }
}

/// Adds the parameters that name a collection.
pub(crate) fn place(request: Request, database: &str, collection: &str) -> Request {
    request.param("db", database).param("col", collection)
}

/// Percent-encodes a name as one path segment. It rejects an empty name, `.` and `..`, which would select another route.
pub(crate) fn segment(name: &str) -> Result<String> {
    if name.is_empty() || name == "." || name == ".." {
        return Err(Error::invalid(format!("invalid name {name:?}; use letters, digits, '_', '.' and '-'")));
    }
    Ok(utf8_percent_encode(name, ENCODED).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::Consistency;

    #[test]
    fn parameters_are_encoded() {
        let request = Request::read("/api/doc").param("db", "shop").param("id", "a b&c=d/é+%");
        assert_eq!(request.query, "db=shop&id=a%20b%26c%3Dd%2F%C3%A9%2B%25");
    }

    #[test]
    fn only_what_differs_from_the_default_is_sent() {
        assert_eq!(Request::read("/api/doc").reading(&ReadOptions::new()).query, "");
        let local = ReadOptions::new().consistency(Consistency::Local).min_index(7).max_lag(3);
        assert_eq!(Request::read("/api/doc").reading(&local).query, "consistency=local&min_index=7&max_lag=3");
    }

    #[test]
    fn a_name_stays_one_segment() {
        assert_eq!(segment("a/b?c").unwrap(), "a%2Fb%3Fc");
        for name in ["", ".", ".."] {
            assert!(segment(name).is_err());
        }
    }
}
