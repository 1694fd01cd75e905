//! The addresses of the connection that carried a request.

use std::net::SocketAddr;

use axum::http::request::Parts;

use crate::error;

/// The two ends of a request's connection.
#[derive(Debug, Clone, Copy)]
pub struct Ends {
    /// The client's.
    pub peer: SocketAddr,
    /// Ours.
    pub local: SocketAddr,
}

/// The ends of the connection that a request came over.
pub fn ends(parts: &Parts) -> error::Result<Ends> {
    parts.extensions.get::<Ends>().copied().ok_or_else(|| error::Error::internal("a request without a connection"))
}
