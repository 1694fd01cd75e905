//! The error type of shell commands.

use std::io;

use jettra_client::{Error, ErrorCode};
use serde::Serialize;

use crate::text::{self, caret};

/// Why a command failed.
#[derive(Debug)]
pub enum Failure {
    /// The cluster rejected the request or was unreachable.
    Client(Error),
    /// The arguments are invalid. The value is the command's usage.
    Usage(&'static str),
    /// The requested item does not exist. The value is the message.
    NotFound(String),
    /// Any other failure, with its message.
    Message(String),
    /// The output cannot be written, so later results would be lost too.
    Output(io::Error),
    /// Any other I/O error.
    Io(io::Error),
    /// A failure with lines to print below its message, usually an excerpt of the input with a caret under the error.
    Located(Box<Failure>, String),
    /// The failure of a statement in a script.
    InScript(Box<Failure>, Location),
    /// A failure whose transaction was rolled back.
    RolledBack(Box<Failure>),
    /// A failure after `count` documents were stored, which `effect` describes.
    Partial { cause: Box<Failure>, count: u64, effect: String },
    /// The failure of a statement in steps, which continues with `token`.
    Resumable { cause: Box<Failure>, token: String, statement: String },
}

/// The place of a statement in a script.
#[derive(Debug, Clone, Serialize)]
pub struct Location {
    pub file: String,
    pub line: u64,
}

/// The failures that a script can tell apart. Each value is an exit code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Class {
    Other = 1,
    Unreachable = 3,
    Denied = 4,
    NotFound = 5,
    Conflict = 6,
    /// The statement had no effect, and may succeed later.
    NotApplied = 7,
    UnknownOutcome = 8,
}

impl Class {
    pub fn exit_code(self) -> u8 {
        self as u8
    }

    fn of(error: &Error, is_rolled_back: bool) -> Class {
        let (code, details) = match error {
            _ if error.outcome_unknown() => {
                return if is_rolled_back { Class::NotApplied } else { Class::UnknownOutcome };
            }
            Error::Connect { .. } => return Class::Unreachable,
            Error::Timeout { .. } | Error::Disconnected { .. } => return Class::NotApplied,
            Error::Server { code, details, .. } => (code, details),
            _ => return Class::Other,
        };

        // An import and a bulk write keep their work up to the error.
        let is_partial = details.get("count").is_some_and(|count| count != 0) || details.contains_key("result");
        match code {
            ErrorCode::Unauthorized | ErrorCode::Forbidden => Class::Denied,
            // The node of the transaction has restarted.
            ErrorCode::NotFound if details.contains_key("txID") => Class::NotApplied,
            ErrorCode::NotFound => Class::NotFound,
            ErrorCode::Conflict => Class::Conflict,
            _ if is_partial && !is_rolled_back => Class::Other,
            ErrorCode::Busy
            | ErrorCode::NoLeader
            | ErrorCode::NotLeader
            | ErrorCode::Unavailable
            | ErrorCode::Timeout
            | ErrorCode::QuorumAtRisk
            | ErrorCode::StorageFull => Class::NotApplied,
            _ => Class::Other,
        }
    }
}

impl Failure {
    /// Wraps a node's error about a statement, filter or pipeline. If the error has a position, adds an excerpt of `text`.
    pub fn in_text(error: Error, text: &str) -> Failure {
        let Error::Server { details, .. } = &error else { return error.into() };
        let number = |name: &str| details.get(name)?.as_u64()?.try_into().ok();
        let path = || caret::at_path(text, details.get("at")?.as_str()?);
        let place =
            number("line").zip(number("column")).and_then(|(line, column)| caret::at_column(text, line, column));
        match place.or_else(path) {
            Some(place) => Failure::Located(Box::new(error.into()), place),
            None => error.into(),
        }
    }

    /// An error after a part of a result has been received.
    pub fn incomplete(error: Error) -> Failure {
        Failure::Located(Box::new(error.into()), "note: the result is incomplete".into())
    }

    /// The input ends inside this quote, bracket or comment.
    pub fn not_closed(open: &str) -> Failure {
        Failure::Message(format!("unexpected end of input: {open} is not closed"))
    }

    /// Adds the place of the statement, unless the failure has one.
    #[must_use]
    pub fn at(self, location: Option<Location>) -> Failure {
        match location {
            Some(location) if !matches!(self, Failure::InScript(..)) => Failure::InScript(Box::new(self), location),
            _ => self,
        }
    }

    /// This failure and those that it wraps, ending with the cause.
    pub fn layers(&self) -> impl Iterator<Item = &Failure> {
        std::iter::successors(Some(self), |failure| match failure {
            Failure::Located(cause, _)
            | Failure::InScript(cause, _)
            | Failure::RolledBack(cause)
            | Failure::Resumable { cause, .. }
            | Failure::Partial { cause, .. } => Some(&**cause),
            _ => None,
        })
    }

    pub fn cause(&self) -> &Failure {
        self.layers().last().unwrap_or(self)
    }

    pub fn class(&self) -> Class {
        self.classify(self.layers().any(|layer| matches!(layer, Failure::RolledBack(_))))
    }

    /// The class if the statement's transaction can no longer commit, so that its outcome is never unknown.
    pub fn class_in_failed_transaction(&self) -> Class {
        self.classify(true)
    }

    fn classify(&self, is_rolled_back: bool) -> Class {
        let class = match self.cause() {
            Failure::Client(error) => Class::of(error, is_rolled_back),
            Failure::NotFound(_) => Class::NotFound,
            _ => Class::Other,
        };

        // These two classes promise that nothing was written.
        let is_partial = self.layers().any(|layer| matches!(layer, Failure::Partial { count: 1.., .. }));
        if is_partial && matches!(class, Class::Unreachable | Class::NotApplied) { Class::Other } else { class }
    }

    /// Whether the output pipe was closed, as it is when `head` exits.
    pub fn is_hang_up(&self) -> bool {
        matches!(self.cause(), Failure::Output(error) if error.kind() == io::ErrorKind::BrokenPipe)
    }
}

/// Prints the message, with the credentials of any URL removed.
impl std::fmt::Display for Failure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let said = match self {
            // The client's own message names an option that the shell does not have.
            Failure::Client(Error::AnswerTooLarge { limit, written: false }) => format!(
                "the node sent more than {limit} bytes in one response; add a limit, use export, or upgrade the node"
            ),
            Failure::Client(error @ Error::Server { .. }) => crate::remedies::for_shell(&error.to_string()),
            Failure::Client(error) => error.to_string(),
            Failure::Usage(usage) => format!("usage: {usage}"),
            Failure::NotFound(said) | Failure::Message(said) => said.clone(),
            Failure::Output(error) => format!("cannot write the output: {error}"),
            Failure::Io(error) => error.to_string(),
            Failure::Partial { cause, effect, .. } => format!("{cause} ({effect})"),
            Failure::Located(cause, _)
            | Failure::InScript(cause, _)
            | Failure::RolledBack(cause)
            | Failure::Resumable { cause, .. } => {
                return cause.fmt(f);
            }
        };
        f.write_str(&text::without_credentials(&said))
    }
}

impl std::error::Error for Failure {}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Failure::Client(error)
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Failure::Io(error)
    }
}
