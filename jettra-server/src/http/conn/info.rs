//! What a request knows about the connection that carried it.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use axum::http::request::Parts;

use crate::auth::FarEnd;
use crate::error::{Error, Result};
use crate::net::connection::Connection;
use crate::peers::Pace;

/// The socket addresses of a connection.
#[derive(Debug, Clone, Copy)]
pub struct Ends {
    /// The client's address.
    pub peer: SocketAddr,
    /// This node's address.
    pub local: SocketAddr,
}

/// The state that the requests of one connection share.
pub struct ConnectionInfo {
    pub connection: Arc<Connection>,
    pub ends: Ends,
    pub far_end: Arc<FarEnd>,
    /// The rate limit for calls between nodes that have no session yet.
    pub pace: Pace,
    /// A hash of the user and the address of the last Basic login that was audited.
    pub last_login: AtomicU64,
}

impl ConnectionInfo {
    /// The connection of a request that has passed through axum's router.
    pub fn of(parts: &Parts) -> Result<&ConnectionInfo> {
        let info = parts.extensions.get::<Arc<ConnectionInfo>>();
        info.map(Arc::as_ref).ok_or_else(|| Error::internal("a request without a connection"))
    }
}

/// Returns the socket addresses of a request's connection.
pub fn ends(parts: &Parts) -> Result<Ends> {
    Ok(ConnectionInfo::of(parts)?.ends)
}
