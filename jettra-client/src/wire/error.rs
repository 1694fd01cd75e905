//! The error codes of the HTTP API, and the body of an error response.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

macro_rules! error_codes {
    ($($(#[$doc:meta])* $variant:ident = $name:literal, $status:literal;)*) => {
        /// The reason for a failed request. Each code has one HTTP status.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
        #[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
        pub enum ErrorCode {
            $($(#[$doc])* #[serde(rename = $name)] $variant,)*
            /// A code that this version of the client does not know, or an error response from a proxy or another server.
            #[serde(other)]
            #[cfg_attr(feature = "schemars", schemars(skip))]
            Unknown,
        }

        impl ErrorCode {
            /// Every code that a node can return, which excludes `Unknown`.
            pub const ALL: &[ErrorCode] = &[$(ErrorCode::$variant),*];

            /// Returns the name of the code in JSON, such as `not_found`.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(ErrorCode::$variant => $name,)*
                    ErrorCode::Unknown => "unknown",
                }
            }

            /// Returns the HTTP status of responses with this code, or 500 for `Unknown`.
            pub fn status(self) -> u16 {
                match self {
                    $(ErrorCode::$variant => $status,)*
                    ErrorCode::Unknown => 500,
                }
            }
        }
    };
}

error_codes! {
    /// Malformed JSON, or a missing or invalid parameter.
    BadRequest = "bad_request", 400;
    /// The name of a database or collection is invalid or reserved.
    InvalidName = "invalid_name", 400;
    /// The credentials are missing or wrong.
    Unauthorized = "unauthorized", 401;
    /// The user lacks the role or access to the database, or the node is in protected mode.
    Forbidden = "forbidden", 403;
    /// The document, version, database, collection, transaction or node does not exist.
    NotFound = "not_found", 404;
    /// The object already exists, a precondition failed, or a transaction conflicts with another write.
    Conflict = "conflict", 409;
    /// The change would leave the cluster without a majority.
    QuorumAtRisk = "quorum_at_risk", 409;
    /// The document violates a rule in the database's `_rules`.
    ValidationFailed = "validation_failed", 422;
    /// A body, document or batch exceeds its limit.
    TooLarge = "too_large", 413;
    /// The requested revision is no longer retained.
    Compacted = "compacted", 410;
    /// The node is overloaded; retry later.
    Busy = "busy", 429;
    /// The node is starting, stopping, not yet registered, or removed.
    Unavailable = "unavailable", 503;
    /// The route does not exist or, with status 405, does not accept this method.
    Unsupported = "unsupported", 404;
    /// This node is not the leader, and the request forbids forwarding.
    NotLeader = "not_leader", 421;
    /// No leader was available within the request's time limit.
    NoLeader = "no_leader", 503;
    /// The time limit expired; a write may or may not have been applied.
    Timeout = "timeout", 504;
    /// The disk is full.
    StorageFull = "storage_full", 507;
    /// An unexpected failure; the message identifies the log line.
    Internal = "internal", 500;
}

impl std::fmt::Display for ErrorCode {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The body of every error response.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct ErrorBody {
    /// The error.
    pub error: ErrorDetail,
}

/// An error. Some codes add fields, such as `leaderUrl` for `not_leader`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct ErrorDetail {
    /// The machine-readable reason.
    pub code: ErrorCode,
    /// What is wrong and what to do next. The wording may change between releases.
    pub message: String,
    /// Additional fields, such as `leaderUrl` for `not_leader`.
    #[serde(flatten)]
    pub details: Map<String, Value>,
}
