//! Errors about the key of a request, as opposed to its operation.

use jettra_client::wire::ErrorCode;

use crate::error::Error;

const ACKNOWLEDGED: &str = " of the session was acknowledged (up to ";
const KEY_REUSED: &str = "this Idempotency-Key ";
const SESSION_FULL: &str = "the session has ";

/// Why a request was rejected without looking at its operation. No other step of the request may run afterwards.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyRejection {
    /// The session has acknowledged the request's number, so this is a late copy.
    Superseded,
    /// The key belongs to a different request.
    Reused,
    /// The session has too many unacknowledged results.
    SessionFull,
}

impl KeyRejection {
    /// Classifies an error by its message, because a leader of an earlier release sends nothing else.
    pub fn of(error: &Error) -> Option<KeyRejection> {
        let message = error.message();
        let after_number = message.strip_prefix("request ").map(|rest| rest.trim_start_matches(char::is_numeric));
        match error.code() {
            ErrorCode::BadRequest if after_number.is_some_and(|rest| rest.starts_with(ACKNOWLEDGED)) => {
                Some(Self::Superseded)
            }
            ErrorCode::BadRequest if message.starts_with(SESSION_FULL) => Some(Self::SessionFull),
            ErrorCode::Conflict if message.starts_with(KEY_REUSED) => Some(Self::Reused),
            _ => None,
        }
    }

    /// The error for [`Self::Superseded`].
    pub fn superseded(sequence: u64, acked: u64) -> Error {
        Error::bad_request(format!("request {sequence}{ACKNOWLEDGED}{acked}); number requests upwards from there"))
    }

    /// The error for [`Self::Reused`].
    pub fn reused() -> Error {
        Error::conflict(format!("{KEY_REUSED}came with another request before; use a fresh key for each request"))
    }

    /// The error for [`Self::SessionFull`].
    pub fn session_full(limit: usize) -> Error {
        Error::bad_request(format!(
            "{SESSION_FULL}{limit} answers that were not acknowledged; raise the acknowledged number"
        ))
    }
}
