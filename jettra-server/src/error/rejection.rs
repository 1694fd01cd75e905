//! Errors about the key of a request, as opposed to its operation.

use jettra_client::wire::ErrorCode;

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
    /// Recognizes a rejection in the serialized form of an error.
    ///
    /// That form has only the code and the message, and is stored. The messages therefore must not change.
    pub fn decode(code: ErrorCode, message: &str) -> Option<KeyRejection> {
        let after_number = message.strip_prefix("request ").map(|rest| rest.trim_start_matches(char::is_numeric));
        match code {
            ErrorCode::BadRequest if after_number.is_some_and(|rest| rest.starts_with(ACKNOWLEDGED)) => {
                Some(Self::Superseded)
            }
            ErrorCode::BadRequest if message.starts_with(SESSION_FULL) => Some(Self::SessionFull),
            ErrorCode::Conflict if message.starts_with(KEY_REUSED) => Some(Self::Reused),
            _ => None,
        }
    }
}
