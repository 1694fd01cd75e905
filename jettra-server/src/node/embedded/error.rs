//! The errors of an embedded node.

/// The terms of `jettra-server` that occur in the errors of a start, each with its replacement.
const COMMAND_LINE_TERMS: [(&str, &str); 6] = [
    ("in use by another process", "in use by another node"),
    ("such as --data-dir", "such as"),
    ("--data-dir", "DataDir"),
    ("--port", "Port"),
    ("--mongo-port", "MongoPort"),
    ("--probe-port", "ProbePort"),
];

/// The reason why an embedded node failed to start, to keep running or to stop. It displays as one line that says what to do.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum NodeError {
    /// A setting is unknown or invalid. Nothing was created.
    #[error("{0}")]
    Settings(String),
    /// The node could not start, for example because its port or its data directory is in use.
    #[error("{0}")]
    Start(String),
    /// The node was not ready in time, and has stopped again. The message lists the failed checks.
    #[error("{0}")]
    NotReady(String),
    /// A fatal error stopped the node. If it was corruption, the next start repairs it.
    #[error("{0}")]
    Halted(String),
    /// The node has stopped serving, but work that waits for the disk still uses the data directory. The directory stays
    /// locked until that work ends.
    #[error("{0}")]
    NotReleased(String),
}

impl NodeError {
    /// A failed start. The message names settings instead of flags, which an embedded node does not have.
    pub(super) fn start(mut message: String) -> Self {
        for (term, replacement) in COMMAND_LINE_TERMS {
            message = message.replace(term, replacement);
        }
        NodeError::Start(message)
    }
}
