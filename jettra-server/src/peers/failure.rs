//! The errors of calls to other nodes.

use crate::error::{Cause, Error, Refusal};

/// Why a call to another node failed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum PeerError {
    /// The connection failed, so nothing was sent.
    #[error("{url} cannot be reached: {why}")]
    Unreachable {
        /// The node's URL.
        url: String,
        /// The network error.
        why: String,
    },
    /// No valid response arrived, so the peer may or may not have executed the call.
    #[error("no response from {url}: {why}")]
    NoAnswer {
        /// The node's URL.
        url: String,
        /// The network error.
        why: String,
    },
    /// The peer accepted the caller, and the operation failed with this error.
    #[error("{0}")]
    Refused(Error),
    /// The peer rejected the caller and executed nothing.
    #[error("{0}")]
    NotLetIn(Error),
    /// The peer failed to authenticate. Nothing was executed.
    #[error("{0}")]
    Unproved(String),
}

impl PeerError {
    /// Whether the node rejected the handshake because it has another cluster id or secret.
    pub(crate) fn is_from_other_cluster(&self) -> bool {
        let PeerError::NotLetIn(error) = self else { return false };
        matches!(error.refusal(), Some(Refusal::OtherCluster | Refusal::BadProof))
    }

    /// Whether a handshake that fails like this may have reached another server than the one that was meant.
    pub(super) fn suggests_wrong_party(&self) -> bool {
        match self {
            PeerError::NotLetIn(error) => error.has_cause(Cause::PeerRefused),
            PeerError::Refused(_) | PeerError::Unproved(_) => true,
            PeerError::Unreachable { .. } | PeerError::NoAnswer { .. } => false,
        }
    }

    /// The message for clients, without details of the authentication between nodes.
    pub fn outside(&self) -> String {
        match self {
            PeerError::NotLetIn(_) | PeerError::Unproved(_) => {
                "authentication between this node and the other node failed: see their logs".to_owned()
            }
            PeerError::Refused(error) => error.message().to_owned(),
            other => other.to_string(),
        }
    }
}

impl From<PeerError> for Error {
    fn from(e: PeerError) -> Self {
        match e {
            PeerError::Refused(error) => error,
            PeerError::NoAnswer { .. } => Error::timeout(e.to_string()),
            PeerError::Unreachable { .. } | PeerError::NotLetIn(_) | PeerError::Unproved(_) => {
                Error::unavailable(e.outside())
            }
        }
    }
}
