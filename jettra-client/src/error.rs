//! The errors of the client.

use std::time::Duration;

use serde_json::{Map, Value};

use crate::wire::{BulkWriteResult, ErrorCode};

/// The result type of the client's methods.
pub type Result<T> = std::result::Result<T, Error>;

/// Starts the message of an [`Error::Connect`] if another node responded. The variant cannot gain a field for that.
pub(crate) const NOT_SERVED: &str = "no reachable node can serve the request";

/// Starts the message of an [`Error::Decode`] if the caller's type is at fault, rather than the server.
pub(crate) const TYPE_MISMATCH: &str = "the result does not match the requested type";

/// The detail that the client adds to the conflict of a lock's check. Its value is the name of the lock.
pub(crate) const LOST_LOCK: &str = "lostLock";

/// The key that a write has tried to take. See [`Error::duplicate_key`].
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct DuplicateKey {
    /// The name of the unique index, or `_id` if the id exists. A node of 0.7.0 does not name a unique index for a bulk
    /// write.
    pub index: Option<String>,
    /// The value at each path of the index, except values over 1 KiB. In a `bson` database, they are Extended JSON.
    ///
    /// A `json` database reports it only for a unique index, from feature level 14 on, and to users who may read.
    pub key: Option<Map<String, Value>>,
}

impl DuplicateKey {
    /// Recognizes a duplicate key in a `conflict`.
    fn decode(message: &str, details: &Map<String, Value>) -> Option<DuplicateKey> {
        let text = |name: &str| details.get(name).and_then(Value::as_str);
        let key = text("keyValue").or_else(|| text("key")).and_then(|json| serde_json::from_str(json).ok());
        if let Some(index) = text("index")
            && details.contains_key("id")
        {
            return Some(DuplicateKey { index: Some(index.to_owned()), key });
        }

        // The other errors may have no details. Their texts are replicated state, so no release changes them. Only the
        // end of a text is reliable, because its beginning can contain any id.
        let first_failure = details.get("errors").and_then(|errors| errors[0]["message"].as_str());
        let message = first_failure.unwrap_or(message).trim_end_matches(|c: char| c.is_ascii_digit());
        if message.ends_with(" is unique: change one of them") {
            return Some(DuplicateKey { index: None, key });
        }

        let is_taken_id = details.contains_key("keyPattern")
            || message.ends_with(" exists already, at revision ")
            || message.ends_with(" exists but does not match the filter: nothing was written");
        is_taken_id.then(|| DuplicateKey { index: Some("_id".to_owned()), key })
    }
}

/// Why a call failed.
///
/// ```
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> jettra_client::Result<()> {
/// # let node = jettra_client::testing::FakeNode::start().unwrap();
/// # let client = node.client();
/// use jettra_client::{ErrorCode, WriteOptions};
/// use serde_json::json;
///
/// let users = client.database("shop").collection("users");
/// let create = WriteOptions::new().if_none_match();
/// users.replace("ada", &json!({"born": 1815}), &create).await?;
/// let again = users.replace("ada", &json!({"born": 1816}), &create).await;
///
/// let error = again.unwrap_err();
/// assert_eq!(error.code(), Some(ErrorCode::Conflict));
/// assert!(!error.outcome_unknown(), "a rejected write changes nothing");
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A node returned an error.
    #[error("{message} ({code})")]
    Server {
        /// The error code.
        code: ErrorCode,
        /// The HTTP status.
        status: u16,
        /// The node's description of the problem and its remedy.
        message: String,
        /// Additional fields of the error, such as `leaderUrl` or `oldest`.
        details: Map<String, Value>,
        /// Whether a write may have been applied despite the error, for example by an earlier attempt.
        outcome_unknown: bool,
    },

    /// No node that can serve the request could be reached; nothing was executed.
    #[error("{}", describe_no_connection(.message))]
    Connect {
        /// The URLs of the most recent attempts, each with the reason for its failure.
        message: String,
    },

    /// The connection broke after the request may have been sent, and the client could not safely retry it.
    #[error("{url} closed the connection before the response was complete ({message}); {}", after_a_break(*.written))]
    Disconnected {
        /// The URL of the node that was sent the request.
        url: String,
        /// The cause of the failure.
        message: String,
        /// Whether the call was a write, which may then have been applied.
        written: bool,
    },

    /// The deadline expired.
    #[error("no response within {} ms ({message}); {}", .waited.as_millis(), next_step(*.outcome_unknown))]
    Timeout {
        /// Whether a write may have been applied, or may still be applied later.
        outcome_unknown: bool,
        /// The total duration of the call, including retries.
        waited: Duration,
        /// The failures of the most recent attempts.
        message: String,
    },

    /// A response did not have the expected format, or the result of a statement or pipeline did not match your type.
    #[error("cannot decode the response to {call}: {message}{}", after_undecodable(.message))]
    Decode {
        /// The HTTP method and path of the request, such as `GET /api/doc`.
        call: String,
        /// The decoding error.
        message: String,
        /// Whether the call was a write. If so, the node has reported it as successful.
        written: bool,
    },

    /// A response exceeded `max_response_bytes`.
    #[error("the response exceeds {limit} bytes; request less data (`limit`, `fields`) or raise `max_response_bytes`")]
    AnswerTooLarge {
        /// The limit in bytes.
        limit: usize,
        /// Whether the call was a write, which may then have been applied.
        written: bool,
    },

    /// An argument is invalid, or a document does not match the requested type.
    #[error("{message}")]
    InvalidInput {
        /// A description of the invalid value and of what was expected.
        message: String,
    },
}

impl Error {
    /// The error code, if a node returned the error.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            Error::Server { code, .. } => Some(*code),
            _ => None,
        }
    }

    /// Whether the failed write may have been applied, or may still be applied later. If this is false, the write has not
    /// been applied and never will be. It is always false for a read.
    pub fn outcome_unknown(&self) -> bool {
        match self {
            Error::Server { outcome_unknown, .. } | Error::Timeout { outcome_unknown, .. } => *outcome_unknown,
            Error::Disconnected { written, .. }
            | Error::Decode { written, .. }
            | Error::AnswerTooLarge { written, .. } => *written,
            Error::Connect { .. } | Error::InvalidInput { .. } => false,
        }
    }

    /// If operations of a [bulk write](crate::Collection::bulk_write) failed, the effect of the others, which remain
    /// applied.
    pub fn partial_result(&self) -> Option<BulkWriteResult> {
        let Error::Server { details, .. } = self else { return None };
        serde_json::from_value(details.get("result")?.clone()).ok()
    }

    /// Whether a write failed because its `_id`, or a key of a unique index, already exists. For a bulk write, this
    /// refers to the first failed operation.
    pub fn is_duplicate_key(&self) -> bool {
        self.duplicate_key().is_some()
    }

    /// The index and the key, if [`is_duplicate_key`](Error::is_duplicate_key) is true. They tell a program with several
    /// unique indexes which value was taken.
    pub fn duplicate_key(&self) -> Option<DuplicateKey> {
        let Error::Server { code: ErrorCode::Conflict, message, details, .. } = self else { return None };
        DuplicateKey::decode(message, details)
    }

    /// Whether a guarded batch or transaction failed because its [lock](crate::Lock) is no longer held.
    pub fn is_lock_lost(&self) -> bool {
        matches!(self, Error::Server { details, .. } if details.contains_key(LOST_LOCK))
    }

    /// The findings for which the checks of SQL rejected a statement. Empty for other errors.
    pub fn warnings(&self) -> Vec<&str> {
        self.texts_of_detail("warnings")
    }

    /// The comments that accept the [findings](Error::warnings), such as `/* confirm active with number */`. If the
    /// statement is right as it is, append them on a new line. Empty if a comment cannot help, and for other errors.
    pub fn confirmations(&self) -> Vec<&str> {
        self.texts_of_detail("confirm")
    }

    fn texts_of_detail(&self, name: &str) -> Vec<&str> {
        let Error::Server { details, .. } = self else { return Vec::new() };
        let texts = details.get(name).and_then(Value::as_array);
        texts.into_iter().flatten().filter_map(Value::as_str).collect()
    }

    /// Corrects [`outcome_unknown`](Error::outcome_unknown), if the caller knows more than the request has revealed.
    pub(crate) fn with_outcome_unknown(mut self, is_unknown: bool) -> Error {
        match &mut self {
            Error::Server { outcome_unknown, .. } | Error::Timeout { outcome_unknown, .. } => {
                *outcome_unknown = is_unknown;
            }
            Error::Disconnected { written, .. }
            | Error::Decode { written, .. }
            | Error::AnswerTooLarge { written, .. } => *written = is_unknown,
            Error::Connect { .. } | Error::InvalidInput { .. } => {}
        }
        self
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Error {
        Error::InvalidInput { message: message.into() }
    }
}

fn describe_no_connection(message: &str) -> String {
    if message.starts_with(NOT_SERVED) {
        return message.to_owned();
    }
    format!("no node can be reached ({message}){}", after_no_connection(message))
}

/// A TLS failure names its own remedy.
fn after_no_connection(message: &str) -> &'static str {
    if crate::tls_failure::is_explained(message) { "" } else { "; check the URL and that the node is running" }
}

fn after_undecodable(message: &str) -> &'static str {
    if message.starts_with(TYPE_MISMATCH) { "" } else { "; check that the server is a compatible JettraDB node" }
}

fn after_a_break(written: bool) -> &'static str {
    if written { "check whether the change was applied before retrying" } else { "retry the request" }
}

fn next_step(outcome_unknown: bool) -> &'static str {
    if outcome_unknown {
        "the write may or may not have been applied: check before retrying"
    } else {
        "retry, or increase the timeout"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_says_whether_the_write_is_in_doubt() {
        let error = |outcome_unknown| Error::Timeout {
            outcome_unknown,
            waited: Duration::from_millis(1500),
            message: "http://a: silence".into(),
        };
        assert_eq!(
            error(true).to_string(),
            "no response within 1500 ms (http://a: silence); the write may or may not have been applied: check before retrying"
        );
        assert!(error(false).to_string().ends_with("retry, or increase the timeout"));
    }
}
