//! Connections.
//!
//! - [`server`]: serves connections and shuts them down
//! - [`info`]: what a request knows about its connection
//! - [`tls`]: the TLS handshake
//! - [`request_line`]: accepts query strings that are not percent-encoded
//! - [`request_body`]: discards the part of a request body that no handler has read
//! - [`response_body`]: counts response bodies against the memory budget, and detects stalled HTTP/2 streams

pub mod info;
pub mod request_body;
pub mod request_line;
pub mod response_body;
pub mod server;
pub mod tls;
