//! The error that clients receive: a code from a fixed set, and a message that says what to do next.

use jettra_client::wire::{ErrorBody, ErrorCode, ErrorDetail};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::implied::ImpliedCause;
use super::rejection::KeyRejection;

/// An error for a client. It is plain, serializable data, so it can be stored in the replicated state and sent between
/// nodes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, thiserror::Error)]
#[error("{}: {}", .0.detail.code, .0.detail.message)]
#[serde(transparent)]
pub struct Error(Box<Inner>);

#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(from = "ErrorDetail")]
struct Inner {
    detail: ErrorDetail,
    /// Not serialized; see [`ImpliedCause::decode`].
    implied_cause: Option<ImpliedCause>,
}

impl Serialize for Inner {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.detail.serialize(serializer)
    }
}

impl From<ErrorDetail> for Inner {
    fn from(detail: ErrorDetail) -> Self {
        Inner { implied_cause: ImpliedCause::decode(detail.code, &detail.message), detail }
    }
}

/// A result whose error can be returned to a client.
pub type Result<T, E = Error> = std::result::Result<T, E>;

impl Error {
    /// Creates an error. `message` should say what is wrong, with which value, and what to do next.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        let detail = ErrorDetail { code, message: message.into(), details: Map::new() };
        Error(Box::new(Inner { detail, implied_cause: None }))
    }

    /// Adds the detail field `name` to the error.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.0.detail.details.insert(name.to_owned(), value.into());
        self
    }

    /// Removes the detail field `name`.
    pub(crate) fn remove_detail(&mut self, name: &str) {
        self.0.detail.details.retain(|other, _| other != name);
    }

    /// The same details, such as the number of documents written, with the code and message of `other`.
    #[must_use]
    pub fn recast(mut self, other: &Error) -> Self {
        self.0.detail.code = other.code();
        self.0.detail.message = other.message().to_owned();
        self.0.implied_cause = other.0.implied_cause;
        self
    }

    #[must_use]
    pub(crate) fn implying(mut self, cause: ImpliedCause) -> Self {
        self.0.implied_cause = Some(cause);
        self
    }

    pub(crate) fn implied_cause(&self) -> Option<ImpliedCause> {
        self.0.implied_cause
    }

    /// Why the key of the request was rejected, if it was.
    pub(crate) fn key_rejection(&self) -> Option<KeyRejection> {
        match self.implied_cause() {
            Some(ImpliedCause::Key(rejection)) => Some(rejection),
            _ => None,
        }
    }

    /// The error's code.
    pub fn code(&self) -> ErrorCode {
        self.0.detail.code
    }

    /// The error's message.
    pub fn message(&self) -> &str {
        &self.0.detail.message
    }

    /// A further field, such as `leaderUrl`, for rendering and tests. Control flow uses typed causes.
    pub fn detail(&self, name: &str) -> Option<&Value> {
        self.0.detail.details.get(name)
    }

    /// Converts the error to the body of an HTTP response.
    pub fn into_body(self) -> ErrorBody {
        ErrorBody { error: self.0.detail }
    }
}

impl From<ErrorBody> for Error {
    fn from(body: ErrorBody) -> Self {
        Error(Box::new(body.error.into()))
    }
}

/// The text before and after the reason in a `no_leader` message.
const NO_LEADER: (&str, &str) = ("no leader within the time limit (", "): try again");
/// The text before and after the reason in the message for a write whose outcome is unknown.
const IN_DOUBT: (&str, &str) = (
    "the write may or may not have happened (",
    "): read before you repeat it, or repeat it with the same Idempotency-Key",
);

/// The start of the advice at the end of a retryable error's message.
const ADVICE: &str = ": try again";

/// Extracts the bare reason from `why`, which may be the message of an error from another node or an earlier attempt. This
/// keeps the caller from nesting the same wording and advice.
fn reason(why: &str) -> &str {
    let inner = |(begin, end)| why.strip_prefix(begin).and_then(|text: &str| text.strip_suffix(end));
    match inner(NO_LEADER).or_else(|| inner(IN_DOUBT)) {
        Some(inner) => reason(inner),
        None => why.split_once(ADVICE).map_or(why, |(reason, _)| reason),
    }
}

impl Error {
    /// Creates a `no_leader` error: no leader was found within the time limit because of `why`.
    pub fn no_leader_in_time(why: &str) -> Self {
        let (begin, end) = NO_LEADER;
        Self::no_leader(format!("{begin}{}{end}", reason(why)))
    }

    /// Creates a `timeout` error: the outcome of a write is unknown because of `why`.
    pub fn in_doubt(why: &str) -> Self {
        let (begin, end) = IN_DOUBT;
        Self::timeout(format!("{begin}{}{end}", reason(why)))
    }

    /// The error for a request that fails after its write has succeeded. Most codes would promise that nothing was written.
    pub(crate) fn after_write(self) -> Self {
        Self::in_doubt(self.message())
    }
}

macro_rules! constructors {
    ($($(#[$doc:meta])* $name:ident = $code:ident;)*) => {
        impl Error {
            $($(#[$doc])* pub fn $name(message: impl Into<String>) -> Self {
                Self::new(ErrorCode::$code, message)
            })*
        }
    };
}

constructors! {
    /// The JSON is malformed, or a parameter is missing or invalid.
    bad_request = BadRequest;
    /// A name is not allowed.
    invalid_name = InvalidName;
    /// The credentials are missing or wrong.
    unauthorized = Unauthorized;
    /// The user lacks the permission, or protected mode forbids the request.
    forbidden = Forbidden;
    /// The target does not exist.
    not_found = NotFound;
    /// The target already exists, or a precondition failed.
    conflict = Conflict;
    /// A size limit was exceeded.
    too_large = TooLarge;
    /// Back-pressure.
    busy = Busy;
    /// This node is temporarily unable to serve the request.
    unavailable = Unavailable;
    /// No leader was found within the time limit.
    no_leader = NoLeader;
    /// The outcome is unknown.
    timeout = Timeout;
    /// Anything else.
    internal = Internal;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_reason_says_is_not_said_again() {
        let first = Error::no_leader_in_time("no leader is known");
        assert_eq!(first.message(), "no leader within the time limit (no leader is known): try again");
        assert_eq!(Error::no_leader_in_time(first.message()), first);
        let doubt = Error::in_doubt(first.message());
        assert_eq!(doubt, Error::in_doubt("no leader is known"));
        assert_eq!(Error::in_doubt(doubt.message()), doubt);
        assert_eq!(Error::no_leader_in_time(doubt.message()), first);
        let starting = Error::no_leader_in_time("this node is starting: try again in a moment");
        assert_eq!(starting.message(), "no leader within the time limit (this node is starting): try again");
    }
}
