//! Connections.
//!
//! - [`listener`]: binds the port on every address that `Host` stands for
//! - [`server`]: accepts connections and shuts them down
//! - [`slots`]: limits their number, and chooses one to close at the limit
//! - [`connection`]: the state and the timeouts of one connection
//! - [`tls`]: the TLS handshake
//! - [`request_line`]: accepts query strings that are not percent-encoded
//! - [`response_body`]: counts response bodies against the memory budget, and detects stalled HTTP/2 streams

pub mod connection;
pub mod listener;
pub mod request_line;
pub mod response_body;
pub mod server;
pub mod slots;
pub mod tls;
