//! The parsed request that handlers receive.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fmt::Display;
use std::str::FromStr;
use std::time::Duration;

use axum::body::Body;
use axum::http::header::{AsHeaderName, IF_MATCH, IF_NONE_MATCH};
use axum::http::{HeaderMap, Method};
use bytes::Bytes;
use jettra_client::period;
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use smol_str::SmolStr;
use tokio::time::Instant;

use super::fingerprint::Fingerprint;
use super::header_names::{FORWARD, IDEMPOTENCY_KEY, SESSION};
use crate::auth::{Origin, Principal};
use crate::cluster::{AssumedModels, Call};
use crate::document::names::quote_truncated;
use crate::document::value::private_keys;
use crate::document::{CollectionName, DatabaseName, ValueModel};
use crate::error::{Error, Result};
use crate::limits;
use crate::service::frame::Deadline;
use crate::service::{Context, Namespace, ReadLevel, ReadOptions};
use crate::state::{Condition, RequestKey};

/// The characters of an `Idempotency-Key`, and the bytes of the id in `Jettra-Session`.
const MAX_KEY_LENGTH: usize = 128;

/// What a handler gets.
pub struct Request {
    /// GET, POST, …
    pub method: Method,
    /// The path, decoded.
    pub path: String,
    /// The query's parameters.
    pub query: Query,
    /// The headers.
    pub headers: HeaderMap,
    /// The body.
    pub body: Bytes,
    /// The unread body, for routes that stream it.
    pub upload: Mutex<Option<Body>>,
    /// The client's address.
    pub origin: Origin,
    /// The user, the deadline and the other options that the service takes.
    pub context: Context,
}

/// The parts of a request that precede its body.
pub struct RequestHead {
    pub method: Method,
    pub path: String,
    pub query: Query,
    pub headers: HeaderMap,
}

/// A query's parameters, decoded.
#[derive(Debug, Clone, Default)]
pub struct Query {
    values: BTreeMap<SmolStr, SmolStr>,
}

impl Query {
    /// Parses a query string such as `a=1&b=2`. Both `+` and `%20` decode to a space.
    ///
    /// # Errors
    /// `bad_request` if a parameter is repeated or is not UTF-8.
    pub fn parse(text: &str) -> Result<Self> {
        let mut values = BTreeMap::new();
        for pair in text.split('&').filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            let name = decoded(name).ok_or_else(|| not_utf8("the name of a parameter"))?;
            let value = decoded(value).ok_or_else(|| not_utf8(&name))?;
            match values.entry(name) {
                Entry::Vacant(entry) => entry.insert(value),
                Entry::Occupied(entry) => {
                    return Err(Error::bad_request(format!(
                        "{} appears twice: send it once",
                        quote_truncated(entry.key())
                    )));
                }
            };
        }
        Ok(Query { values })
    }

    /// These parameters.
    pub fn of(values: impl IntoIterator<Item = (String, String)>) -> Self {
        Query { values: values.into_iter().map(|(name, value)| (name.into(), value.into())).collect() }
    }

    /// Adds or replaces a parameter.
    pub fn set(&mut self, name: String, value: String) {
        self.values.insert(name.into(), value.into());
    }

    /// Rejects a `value` in the body that differs from the parameter of the same name.
    pub fn check_same(&self, name: &str, value: &str) -> Result<()> {
        let Some(known) = self.get(name).filter(|known| *known != value) else { return Ok(()) };
        Err(Error::bad_request(format!(
            "{name} is both {} and {}: send it once, in the URL or in the body",
            quote_truncated(known),
            quote_truncated(value)
        )))
    }

    /// The parameters, decoded.
    pub fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.values.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// The parameters' names.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.values.keys().map(SmolStr::as_str)
    }

    /// A parameter's value.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(SmolStr::as_str)
    }

    /// Returns a required parameter, or `bad_request` if it is missing.
    pub fn required(&self, name: &str) -> Result<&str> {
        self.get(name).ok_or_else(|| Error::bad_request(format!("the parameter {name} is missing")))
    }

    /// Parses an optional parameter. An invalid value is a `bad_request` whose message says that it is not `expected`.
    pub fn parsed<T: FromStr>(&self, name: &str, expected: &str) -> Result<Option<T>> {
        self.get(name)
            .map(|text| {
                text.parse()
                    .map_err(|_| Error::bad_request(format!("{name}: {} is not {expected}", quote_truncated(text))))
            })
            .transpose()
    }

    /// Parses the parameter `db`.
    ///
    /// # Errors
    /// `bad_request` or `invalid_name`.
    pub fn database(&self) -> Result<DatabaseName> {
        DatabaseName::parse(self.required("db")?)
    }

    /// Parses the parameter `col`.
    ///
    /// # Errors
    /// `bad_request` or `invalid_name`.
    pub fn collection(&self) -> Result<CollectionName> {
        CollectionName::parse(self.required("col")?)
    }

    /// `db` and `col`.
    pub fn namespace(&self) -> Result<Namespace> {
        Ok((self.database()?, self.collection()?))
    }

    /// A parameter's value, unless it is empty. Use it only if a request without the parameter can do no harm.
    pub fn non_empty(&self, name: &str) -> Option<String> {
        self.get(name).filter(|text| !text.is_empty()).map(str::to_owned)
    }

    /// A boolean parameter that is false by default.
    pub fn flag(&self, name: &str) -> Result<bool> {
        Ok(self.parsed(name, "true or false")?.unwrap_or(false))
    }

    /// `consistency`, `min_index` and `max_lag`.
    fn read_options(&self) -> Result<ReadOptions> {
        let min_index = self.parsed("min_index", "a log index")?;
        let max_lag = self.parsed("max_lag", "a number of entries")?;
        let level = match self.get("consistency").unwrap_or("linearizable") {
            "linearizable" => ReadLevel::Linearizable,
            "lease" => ReadLevel::Lease,
            "local" => ReadLevel::Local,
            other => return Err(not_one_of("consistency", other, "linearizable, lease, local")),
        };
        Ok(ReadOptions { level, min_index, max_lag })
    }
}

impl Request {
    pub fn new(head: RequestHead, body: Bytes, origin: Origin, principal: Principal, call: Call) -> Self {
        let RequestHead { method, path, query, headers } = head;
        let context = Context {
            submitter: None,
            turn: None,
            principal,
            call,
            deadline: Deadline::new(query.get("timeout").is_some()),
            transaction: query.get("tx").map(str::to_owned),
            read_options: query.read_options(),
            idempotency_key: Ok(None),
            session: None,
            max_bson_bytes: None,
        };
        Request { method, path, query, headers, body, upload: Mutex::default(), origin, context }
    }

    /// Reads the headers that identify a retry.
    #[must_use]
    pub fn with_key(mut self) -> Self {
        self.context.idempotency_key = self.key();
        self
    }

    /// A copy, for a handler that changes the request or keeps it beyond its response.
    pub fn without_upload(&self) -> Request {
        Request {
            method: self.method.clone(),
            path: self.path.clone(),
            query: self.query.clone(),
            headers: self.headers.clone(),
            body: self.body.clone(),
            upload: Mutex::default(),
            origin: self.origin.clone(),
            context: self.context.clone(),
        }
    }

    /// A GET request of the same user, to be sent to another node.
    pub fn subrequest(&self, path: &str, parameters: &[(&str, &str)]) -> Request {
        let query = Query::of(parameters.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
        let head = RequestHead { method: Method::GET, path: path.to_owned(), query, headers: HeaderMap::new() };
        Request::new(head, Bytes::new(), self.origin.clone(), self.context.principal.clone(), self.context.call.clone())
    }

    /// Deserializes the body as JSON, regardless of its `Content-Type`. An invalid body is a `bad_request`.
    pub fn json<T: DeserializeOwned>(&self) -> Result<T> {
        if self.body.is_empty() {
            return Err(Error::bad_request("the body is missing: send a JSON object"));
        }
        // serde would accept an array for a struct, and assign its elements to the fields by position.
        if self.body.trim_ascii_start().starts_with(b"[") {
            return Err(Error::bad_request("the body is an array: send a JSON object"));
        }
        private_keys::check(&self.body)?;
        serde_json::from_slice(&self.body).map_err(|e| Error::bad_request(format!("the body: {}", without_value(&e))))
    }

    /// Parses the precondition in `If-Match` or `If-None-Match`.
    ///
    /// # Errors
    /// `bad_request` if both are present, if `If-Match` is not a revision, or if `If-None-Match` is not `*`.
    pub fn precondition(&self) -> Result<Option<Condition>> {
        if self.headers.contains_key(IF_MATCH) && self.headers.contains_key(IF_NONE_MATCH) {
            return Err(Error::bad_request("send If-Match or If-None-Match, not both"));
        }
        if let Some(text) = self.header(IF_MATCH)? {
            let rev = text.strip_prefix("W/").unwrap_or(text).trim_matches('"').parse();
            let rev = rev.map_err(|_| {
                Error::bad_request(format!(
                    "If-Match: {} is not a revision: send the ETag as you received it",
                    quote_truncated(text)
                ))
            })?;
            return Ok(Some(Condition::Rev(rev)));
        }
        match self.header(IF_NONE_MATCH)? {
            None => Ok(None),
            Some("*") => Ok(Some(Condition::Absent)),
            Some(other) => Err(Error::bad_request(format!(
                "If-None-Match: {} is not *, the only value for a write",
                quote_truncated(other)
            ))),
        }
    }

    /// Rejects the idempotency headers with `bad_request`, for routes that cannot deduplicate retries.
    pub fn reject_idempotency_key(&self) -> Result<()> {
        match [IDEMPOTENCY_KEY, SESSION].into_iter().find(|name| self.headers.contains_key(name)) {
            Some(name) => Err(Error::bad_request(format!(
                "{name}: this route is not idempotent, because it is more than one write: leave the header out"
            ))),
            None => Ok(()),
        }
    }

    /// Parses the key that identifies retries of this write, from `Idempotency-Key` or `Jettra-Session`.
    ///
    /// # Errors
    /// `bad_request` if the header is malformed, or if both are present.
    fn key(&self) -> Result<Option<RequestKey>> {
        let key = self.header(IDEMPOTENCY_KEY)?;
        let session = self.header(SESSION)?;
        let principal = || self.context.principal.name.clone();
        match (key, session) {
            (None, None) => Ok(None),
            (Some(_), Some(_)) => Err(Error::bad_request("send Idempotency-Key or Jettra-Session, not both")),
            (Some(key), None) if (1..=MAX_KEY_LENGTH).contains(&key.chars().count()) => Ok(Some(RequestKey::Key {
                principal: principal(),
                key: key.to_owned(),
                hash: self.fingerprint().hashes(Fingerprint::for_key),
            })),
            (Some(_), None) => {
                Err(Error::bad_request(format!("Idempotency-Key: must be 1 to {MAX_KEY_LENGTH} characters long")))
            }
            (None, Some(text)) => {
                let wrong = || {
                    Error::bad_request(format!(
                        "Jettra-Session: {} is not <id>;<sequence>;<acknowledged-up-to>",
                        quote_truncated(text)
                    ))
                };
                let mut parts = text.split(';').map(str::trim);
                let (Some(id), Some(n), Some(acked), None) = (parts.next(), parts.next(), parts.next(), parts.next())
                else {
                    return Err(wrong());
                };
                if !(1..=MAX_KEY_LENGTH).contains(&id.len()) {
                    return Err(wrong());
                }
                Ok(Some(RequestKey::Session {
                    principal: principal(),
                    session: id.to_owned(),
                    sequence: n.parse().map_err(|_| wrong())?,
                    acked: acked.parse().map_err(|_| wrong())?,
                    hash: self.fingerprint().hashes(Fingerprint::for_session),
                }))
            }
        }
    }

    fn fingerprint(&self) -> Fingerprint<'_> {
        Fingerprint {
            method: self.method.as_str(),
            path: &self.path,
            parameters: self.query.values.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect(),
            headers: &self.headers,
            body: &self.body,
        }
    }

    /// A header's value.
    ///
    /// # Errors
    /// `bad_request` if the header is repeated or is not ASCII text.
    pub fn header(&self, name: impl AsHeaderName + Clone + Display) -> Result<Option<&str>> {
        let mut values = self.headers.get_all(name.clone()).iter();
        let first = values.next();
        if values.next().is_some() {
            return Err(Error::bad_request(format!("{name}: the header appears twice: send it once")));
        }
        let value = first.map(|v| v.to_str());
        value.transpose().map_err(|_| Error::bad_request(format!("{name}: the header is not readable text")))
    }
}

/// The value of a required field of the body.
pub fn required<T>(value: Option<T>, name: &str) -> Result<T> {
    value.ok_or_else(|| Error::bad_request(format!("{name} is missing from the body")))
}

/// The error for an option with an unknown value.
pub fn not_one_of(name: &str, value: &str, allowed: &str) -> Error {
    Error::bad_request(format!("{name}: {} is not one of {allowed}", quote_truncated(value)))
}

/// Builds the [`Call`] of a request, whose parameters and headers set its deadline and whether it may be forwarded.
///
/// # Errors
/// `bad_request` if `timeout`, `forward` or `X-Jettra-Forward` is malformed.
pub fn call(query: &Query, headers: &HeaderMap, principal: &Principal, id: &str, default: Duration) -> Result<Call> {
    let limit = match query.get("timeout") {
        None => default,
        Some(text) => seconds(text).ok_or_else(|| {
            Error::bad_request(format!(
                "timeout: {} is not a duration such as 500ms, 2s or 10 (seconds)",
                quote_truncated(text)
            ))
        })?,
    };
    let forward = may_forward(query, headers)?;
    let deadline = Instant::now() + limit.min(limits::TIMEOUT);
    Ok(Call {
        principal: principal.name.clone(),
        by: principal.by(),
        deadline,
        forward,
        id: id.to_owned(),
        address: None,
        is_step: false,
        may_split: false,
        audit: None,
        transaction_tag: None,
        lease: None,
        term: None,
        bypasses_validation: false,
        models: AssumedModels::with_default(ValueModel::Json),
    })
}

fn may_forward(query: &Query, headers: &HeaderMap) -> Result<bool> {
    let header = headers.get(FORWARD).map(|value| String::from_utf8_lossy(value.as_bytes()));
    if let Some(other) = header.as_deref().filter(|text| !text.eq_ignore_ascii_case("never")) {
        return Err(Error::bad_request(format!(
            "X-Jettra-Forward: {} is not never: to allow forwarding, omit the header",
            quote_truncated(other)
        )));
    }

    match query.get("forward") {
        None | Some("true") => Ok(header.is_none()),
        Some("false") => Ok(false),
        Some(text) => Err(Error::bad_request(format!("forward: {} is not true or false", quote_truncated(text)))),
    }
}

/// The message of a JSON error without the value that has the wrong type, which may be a password.
fn without_value(error: &serde_json::Error) -> String {
    let message = error.to_string();
    match message.strip_prefix("invalid type: ").and_then(|rest| rest.rsplit_once(", expected ")) {
        Some((found, expected)) => {
            let kind = found.split(['`', '"']).next().unwrap_or_default().trim_end();
            format!("invalid type: {kind}, expected {expected}")
        }
        None => message,
    }
}

/// Decodes percent-encoded UTF-8, in which `+` is a space.
fn decoded(text: &str) -> Option<SmolStr> {
    if !text.bytes().any(|byte| matches!(byte, b'+' | b'%')) {
        return Some(text.into());
    }
    let text = text.replace('+', " ");
    let decoded = percent_encoding::percent_decode_str(&text).decode_utf8().ok()?;
    Some(decoded.into())
}

fn not_utf8(what: &str) -> Error {
    Error::bad_request(format!("{what} is not UTF-8: percent-encode UTF-8 bytes"))
}

/// A period, or a number of seconds.
fn seconds(text: &str) -> Option<Duration> {
    match text.parse() {
        Ok(seconds) => Duration::try_from_secs_f64(seconds).ok(),
        Err(_) => period::parse(text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_are_decoded_and_given_once() {
        let query = Query::parse("db=a%20b&col=x+y&id=%C3%A9&empty=").unwrap();
        assert_eq!((query.get("db"), query.get("col"), query.get("id")), (Some("a b"), Some("x y"), Some("é")));
        assert_eq!((query.get("empty"), query.get("none")), (Some(""), None));
        assert!(Query::parse("a=1&a=2").is_err());
        assert!(Query::parse("a=%FF").is_err());
        assert!(Query::parse("%FF=a").is_err());
        // A literal U+FFFD is valid in any encoding, and must not be mistaken for a decoding error.
        for text in ["a=%ef%bf%bd", "a=%EF%BF%BD", "a=\u{fffd}", "a=%ef%BF%bd&b=%ef%bf%bd"] {
            assert_eq!(Query::parse(text).unwrap().get("a"), Some("\u{fffd}"), "{text}");
        }
        assert!(Query::parse("a=%EF%BF%BD&b=%FF").is_err(), "one value does not excuse another");
    }

    #[test]
    fn the_stored_fingerprint_of_a_request_does_not_change() {
        let headers = [("idempotency-key", "k"), ("if-match", "\"7\"")];
        let headers =
            headers.map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).into_iter().collect();
        let query = Query::parse("id=a&db=shop&timeout=2s&col=users").unwrap();
        let head = RequestHead { method: Method::PUT, path: "/api/doc".to_owned(), query, headers };
        let call = Call::internal(Duration::ZERO);
        let request = Request::new(head, Bytes::from_static(b"{}"), Origin::internal(), Principal::nobody(), call);
        let request = request.with_key();
        let hash = "f89d01edd509a9e3d3ab6b4dfa949637".to_owned();
        assert_eq!(
            request.context.key(),
            Ok(Some(RequestKey::Key { principal: String::new(), key: "k".into(), hash }))
        );
    }

    #[test]
    fn time_limits_have_units() {
        assert_eq!(seconds("500ms"), Some(Duration::from_millis(500)));
        assert_eq!(seconds("2s"), Some(Duration::from_secs(2)));
        assert_eq!(seconds("1m30s"), Some(Duration::from_secs(90)));
        assert_eq!(seconds("1.5"), Some(Duration::from_millis(1500)));
        assert_eq!((seconds("-1"), seconds("soon"), seconds("1e300")), (None, None, None));
    }
}
