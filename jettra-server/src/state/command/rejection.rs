//! The errors that reject the key of a request. [`KeyRejection::decode`] depends on their messages.

use crate::error::{Error, ImpliedCause, KeyRejection};

impl KeyRejection {
    /// The error for [`Self::Superseded`].
    pub fn superseded(sequence: u64, acked: u64) -> Error {
        let message = format!(
            "request {sequence} of the session was acknowledged (up to {acked}); number requests upwards from there"
        );
        Error::bad_request(message).implying(ImpliedCause::Key(Self::Superseded))
    }

    /// The error for [`Self::Reused`].
    pub fn reused() -> Error {
        let message = "this Idempotency-Key came with another request before; use a fresh key for each request";
        Error::conflict(message).implying(ImpliedCause::Key(Self::Reused))
    }

    /// The error for [`Self::Reused`] in a session.
    pub fn reused_number() -> Error {
        let message = "this Idempotency-Key or Jettra-Session number came with another request before; use a new number \
                       for each request";
        Error::conflict(message).implying(ImpliedCause::Key(Self::Reused))
    }

    /// The error for [`Self::SessionFull`].
    pub fn session_full(limit: usize) -> Error {
        let message =
            format!("the session has {limit} answers that were not acknowledged; raise the acknowledged number");
        Error::bad_request(message).implying(ImpliedCause::Key(Self::SessionFull))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_rejection_travels_as_only_a_code_and_a_message() {
        for (error, expected) in [
            (KeyRejection::superseded(3, 12), Some(KeyRejection::Superseded)),
            (KeyRejection::reused(), Some(KeyRejection::Reused)),
            (KeyRejection::reused_number(), Some(KeyRejection::Reused)),
            (KeyRejection::session_full(8), Some(KeyRejection::SessionFull)),
            (Error::bad_request("request 3 is not JSON"), None),
        ] {
            assert_eq!(error.key_rejection(), expected);

            let sent = json!({ "code": error.code(), "message": error.message() });
            assert_eq!(serde_json::to_value(&error).unwrap(), sent);
            assert_eq!(serde_json::from_value::<Error>(sent).unwrap().key_rejection(), expected);
            assert_eq!(Error::from(error.into_body()).key_rejection(), expected);
        }
    }
}
