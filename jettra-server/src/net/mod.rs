//! Client connections, whatever their protocol.
//!
//! - [`listener`]: binds a port on every address that `Host` stands for
//! - [`acceptor`]: admits connections within the node's limits
//! - [`slots`]: limits their number, and chooses one to close at the limit
//! - [`connection`]: the state and the timeouts of one connection

pub mod acceptor;
pub mod connection;
pub mod listener;
pub mod slots;
