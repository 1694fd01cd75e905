//! The errors of a migration, and which of them are worth a retry.

use std::fmt::{self, Display};

use mongodb::bson::Document;
use mongodb::error::ErrorKind;

pub type Result<T> = std::result::Result<T, Error>;

/// MongoDB's error codes.
pub mod code {
    pub const BAD_VALUE: i32 = 2;
    pub const UNAUTHORIZED: i32 = 13;
    pub const NAMESPACE_NOT_FOUND: i32 = 26;
    pub const INDEX_NOT_FOUND: i32 = 27;
    pub const NAMESPACE_EXISTS: i32 = 48;
    pub const MAX_TIME_EXPIRED: i32 = 50;
    pub const IMMUTABLE_FIELD: i32 = 66;
    pub const INDEX_OPTIONS_CONFLICT: i32 = 85;
    pub const INDEX_KEYS_CONFLICT: i32 = 86;
    pub const STREAM_FATAL: i32 = 280;
    pub const HISTORY_LOST: i32 = 286;
    pub const DUPLICATE_KEY: i32 = 11_000;

    /// A member is unreachable, shutting down or no longer the primary.
    pub const FAILOVER: [i32; 13] = [6, 7, 89, 91, 133, 134, 189, 9_001, 10_107, 11_600, 11_602, 13_435, 13_436];
    /// A cursor has expired, was killed or has lost its position.
    pub const CURSOR_LOST: [i32; 6] = [43, 136, 175, 234, 237, 239];
    /// A write conflict, an internal timeout or a full queue.
    pub const OVERLOAD: [i32; 3] = [112, 262, 365];
    /// The server has no search indexes: it does not know their stage, or runs without a search process.
    pub const NO_SEARCH: [i32; 5] = [59, 115, 31_082, 40_324, 6_047_401];
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Usage,
    Unreachable,
    Login,
    /// A server responded with this code.
    Rejected(i32),
    Other,
}

#[derive(Debug)]
pub struct Error {
    pub kind: Kind,
    message: String,
    /// The values that made an index build fail, by path.
    pub duplicate_key: Option<Box<Document>>,
}

impl Error {
    pub fn new(message: impl Into<String>) -> Error {
        Error { kind: Kind::Other, message: message.into(), duplicate_key: None }
    }

    pub fn usage(message: impl Into<String>) -> Error {
        Error { kind: Kind::Usage, ..Error::new(message) }
    }

    pub fn unreachable(message: impl Into<String>) -> Error {
        Error { kind: Kind::Unreachable, ..Error::new(message) }
    }

    /// Converts an element of `writeErrors`.
    pub fn of_write(error: &Document) -> Error {
        let message = error.get_str("errmsg").unwrap_or("the write failed").to_owned();
        Error { kind: Kind::Rejected(error.get_i32("code").unwrap_or(0)), ..Error::new(message) }
    }

    /// Prefixes the message with the operation or the object that failed.
    pub fn about(self, subject: impl Display) -> Error {
        Error { message: format!("{subject}: {}", self.message), ..self }
    }

    pub fn with_hint(self, hint: impl Display) -> Error {
        Error { message: format!("{}; {hint}", self.message.trim_end_matches('.')), ..self }
    }

    pub fn has_code(&self, code: i32) -> bool {
        self.kind == Kind::Rejected(code)
    }

    /// Whether the same request may succeed later. A failover can also interrupt a login.
    pub fn is_transient(&self) -> bool {
        match self.kind {
            Kind::Unreachable | Kind::Login => true,
            Kind::Rejected(n) => {
                code::FAILOVER.contains(&n) || code::CURSOR_LOST.contains(&n) || code::OVERLOAD.contains(&n)
            }
            Kind::Usage | Kind::Other => false,
        }
    }

    /// Whether a server has refused the request, and would refuse it again.
    pub fn is_rejection(&self) -> bool {
        matches!(self.kind, Kind::Rejected(_)) && !self.is_transient()
    }

    pub fn exit_code(&self) -> u8 {
        match self.kind {
            Kind::Usage => 2,
            Kind::Unreachable => 3,
            Kind::Login | Kind::Rejected(code::UNAUTHORIZED) => 4,
            _ => 1,
        }
    }
}

/// Turns an error with this code into `None`.
pub fn ignoring<T>(code: i32, result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(error) if error.has_code(code) => Ok(None),
        result => result.map(Some),
    }
}

impl Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl From<mongodb::error::Error> for Error {
    fn from(error: mongodb::error::Error) -> Error {
        match &*error.kind {
            ErrorKind::Command(failure) => {
                // MongoDB quotes the whole command, with its session and its signature.
                let message = failure.message.split(" to execute command {").next().unwrap_or_default();
                let key = error.server_response().and_then(|reply| reply.get_document("keyValue").ok());
                let duplicate_key = key.and_then(|key| Document::try_from(key).ok()).map(Box::new);
                Error { kind: Kind::Rejected(failure.code), message: message.to_owned(), duplicate_key }
            }
            ErrorKind::Authentication { message, .. } => Error { kind: Kind::Login, ..Error::new(message) },
            ErrorKind::ServerSelection { message, .. } => {
                // The message describes the whole topology. Only its first error is of use.
                let cause = message.split_once("Error: Kind: ").and_then(|(_, rest)| rest.split(", labels").next());
                Error::unreachable(cause.unwrap_or("no primary is available"))
            }
            kind @ (ErrorKind::Io(_) | ErrorKind::ConnectionPoolCleared { .. } | ErrorKind::DnsResolve { .. }) => {
                Error::unreachable(kind.to_string())
            }
            kind => Error::new(kind.to_string()),
        }
    }
}

impl From<mongodb::bson::error::Error> for Error {
    fn from(error: mongodb::bson::error::Error) -> Error {
        Error::new(format!("invalid BSON: {error}"))
    }
}
