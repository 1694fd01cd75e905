//! Keeps copied and rolled-back data directories out of the cluster.
//!
//! The *incumbent* of a Raft id is the process that responds at the member's registered URL. Any other process with that id is a
//! *claimant*: a copy if the incumbent runs, and otherwise perhaps a moved member. Both sides of a handshake decide this before
//! there is a session, so Raft never sees the term or the log of a copy.
//!
//! A copied cluster has a majority and growing terms of its own. A node therefore fences itself only if it finds its own original,
//! or on the word of the members that it calls at their registered URLs. The exception is a rolled-back sole voter, which knows no
//! other member.
//!
//! - `rules`: comparisons of histories, as pure functions
//! - `holders`: the process that is accepted for each Raft id
//! - `registry`: the state that the other parts share, probes, and the fence
//! - `gate`: the decisions in a handshake; `claims`: the investigation of a claimant
//! - `new_urls`: the conditions under which a claimant is accepted at a new URL
//! - `monitor`: a node's search for its own original

mod claims;
mod gate;
mod holders;
mod monitor;
mod new_urls;
mod registry;
mod rules;

pub use self::registry::Incumbents;
