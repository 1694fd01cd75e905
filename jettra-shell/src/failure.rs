//! The error type of shell commands.

use std::io;

use jettra_client::{Error, ErrorCode};

use crate::text::{self, caret};

/// Why a command failed.
#[derive(Debug)]
pub enum Failure {
    /// The cluster refused, or could not be reached.
    Client(Error),
    /// The command was not given what it needs.
    Usage(&'static str),
    /// What was asked for is not there, as a sentence.
    NotFound(String),
    /// Something else, as a sentence.
    Message(String),
    /// The result cannot be written: what comes after it would not be seen either.
    Output(io::Error),
    /// Any other input or output.
    Io(io::Error),
    /// One of the above, with the line of a text in which something is wrong and a caret under the place.
    Located(Box<Failure>, String),
}

impl Failure {
    /// What a node says of a text that it was sent: a command, a filter or a pipeline.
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

    /// What the program's end tells of it.
    pub fn exit_code(&self) -> u8 {
        match self {
            Failure::Client(Error::Connect { .. }) => 3,
            Failure::Client(Error::Server { code: ErrorCode::Unauthorized | ErrorCode::Forbidden, .. }) => 4,
            Failure::Located(failure, _) => failure.exit_code(),
            _ => 1,
        }
    }

    /// Whether the reader of the output went away, as `head` does when it has enough.
    pub fn is_hang_up(&self) -> bool {
        matches!(self, Failure::Output(error) if error.kind() == io::ErrorKind::BrokenPipe)
    }
}

/// As a sentence, without what stands before the `@` of a URL.
impl std::fmt::Display for Failure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let said = match self {
            // The client's own message names an option that the shell does not have.
            Failure::Client(Error::AnswerTooLarge { limit, written: false }) => format!(
                "the node sent more than {limit} bytes in one response; add a limit, use export, or upgrade the node"
            ),
            Failure::Client(error) => error.to_string(),
            Failure::Usage(usage) => format!("usage: {usage}"),
            Failure::NotFound(said) | Failure::Message(said) => said.clone(),
            Failure::Output(error) => format!("cannot write the output: {error}"),
            Failure::Io(error) => error.to_string(),
            Failure::Located(failure, _) => return failure.fmt(f),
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
