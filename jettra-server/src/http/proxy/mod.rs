//! Forwards a whole HTTP request to the node that must serve it: the one that the request names, the one that has a backup
//! file, or the one that owns a transaction if the service cannot relay the request.

pub mod client;
mod messages;
pub mod server;

pub use self::messages::Relayed;
