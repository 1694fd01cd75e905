//! A node inside another program (`docs/guide/embedding.md`).
//!
//! The node has a runtime of its own. Shutting that runtime down is the only way to end every task that refers to the
//! storage, and it keeps the program's blocking calls from delaying Raft's heartbeats.
//!
//! - `builder`, `handle`, `error`: the public interface
//! - `settings`: turns the builder's values into a configuration
//! - `runner`: the thread that starts the node, serves, and releases everything

#![allow(clippy::disallowed_methods, reason = "an embedded node is not simulated")]

mod builder;
mod error;
mod handle;
mod runner;
mod settings;

pub use self::builder::NodeBuilder;
pub use self::error::NodeError;
pub use self::handle::Node;
