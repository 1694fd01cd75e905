//! Relays the operations of a transaction to the node that owns it.
//!
//! A transaction lives in the memory of the node that began it, but its client may send any request to any node. The
//! messages describe operations of the service, so they work for every protocol.

mod collect;
mod messages;
mod owner;
pub mod server;
mod statement;

pub use self::collect::Collector;
pub use self::messages::{Caller, Request};
pub(super) use self::messages::{Operation, RelayedDocument, bytes_of, output_of};
pub(super) use self::owner::owner;
pub use self::owner::{Owner, call_member};
pub(super) use self::statement::RelayedStatement;
