//! Forwards a whole HTTP request to the node that must serve it: the one that the request names, the one that has a backup
//! file or, below feature level 8, the one that owns a transaction.

pub mod client;
mod messages;
pub mod server;

pub use self::messages::Relayed;
