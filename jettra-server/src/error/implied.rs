//! Causes that no detail represents.
//!
//! `apply` stores these errors, or earlier releases send them, with only a code and a message. Those messages are
//! therefore a format that must not change, and deserialization restores the cause from them.

use jettra_client::wire::ErrorCode;

use super::rejection::KeyRejection;

/// A reason for an error that callers act on, and that clients do not see.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ImpliedCause {
    /// The key of the request was rejected.
    Key(KeyRejection),
    /// One document exceeds the size limit, as opposed to a whole write.
    DocumentTooLarge,
    /// A statement has too many matches for one atomic write.
    AtomicLimit,
    /// Two paths of an update have selected the same array element.
    ElementConflict,
}

impl ImpliedCause {
    /// Starts the message for [`Self::DocumentTooLarge`].
    pub(crate) const DOCUMENT_TOO_LARGE: &str = "the document has ";
    /// Names the limit in the messages for [`Self::AtomicLimit`].
    pub(crate) const ATOMIC_LIMIT: &str = "the limit of one atomic write";
    /// Follows the path in the message for [`Self::ElementConflict`].
    pub(crate) const ELEMENT_CONFLICT: &str = "another path of the update changes the same array element";

    /// Recognizes the cause in the serialized form of an error.
    pub(super) fn decode(code: ErrorCode, message: &str) -> Option<Self> {
        if let Some(rejection) = KeyRejection::decode(code, message) {
            return Some(Self::Key(rejection));
        }
        match code {
            ErrorCode::TooLarge if message.starts_with(Self::DOCUMENT_TOO_LARGE) => Some(Self::DocumentTooLarge),
            ErrorCode::TooLarge if message.contains(Self::ATOMIC_LIMIT) => Some(Self::AtomicLimit),
            ErrorCode::BadRequest if message.contains(Self::ELEMENT_CONFLICT) => Some(Self::ElementConflict),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::document::too_large;
    use crate::document::value::type_loss::without_id_hint;
    use crate::error::Error;

    #[test]
    fn the_errors_of_earlier_releases_get_their_causes() {
        for (code, message, expected) in [
            (
                "too_large",
                "the document has 9 bytes and the limit is 8; split it",
                Some(ImpliedCause::DocumentTooLarge),
            ),
            (
                "too_large",
                "the changed documents exceed 8 bytes, the limit of one atomic write: split the statement",
                Some(ImpliedCause::AtomicLimit),
            ),
            (
                "bad_request",
                "a.$[]: another path of the update changes the same array element",
                Some(ImpliedCause::ElementConflict),
            ),
            ("bad_request", "the document has no _id", None),
        ] {
            let stored = json!({ "code": code, "message": message });
            let error: Error = serde_json::from_value(stored.clone()).unwrap();

            assert_eq!(error.implied_cause(), expected, "{message}");
            assert_eq!(serde_json::to_value(&error).unwrap(), stored);
        }
    }

    #[test]
    fn a_new_error_has_the_cause_that_it_was_given() {
        let error = without_id_hint(too_large(9, 8));
        assert_eq!(error.implied_cause(), Some(ImpliedCause::DocumentTooLarge));
        assert_eq!(Error::from(error.clone().into_body()), error);

        assert_eq!(Error::too_large(error.message()).implied_cause(), None);
    }
}
