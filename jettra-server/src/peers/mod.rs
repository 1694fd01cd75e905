//! Authenticated and encrypted transport between nodes.
//!
//! A node that calls another opens a *session*. Each side proves knowledge of the cluster secret with an HMAC-SHA256 over
//! both nonces, both Raft ids, the cluster id and the dialled URL. The called node's proof also covers its [`NodeInfo`]. Both
//! derive the session keys from the same inputs. Every later message is *sealed*: encrypted with AES-256-GCM, and bound to
//! its sequence number and its path or status.
//!
//! ```text
//! A → B  identity {nonce}                                          → {rpcVersion, version, nonce, secret}
//! A → B  prove    {caller, called, cluster, from, to, url, proofs} → {proof, removed, node}
//! A → B  append … sealed, with `x-jettra-peer: session;sequence`   → sealed
//! ```
//!
//! # Invariants
//!
//! - A configured secret is never sent. A generated one goes only to a local process of the same user that has none.
//! - A sequence number is used once per key, and accepted once within a sliding window.
//! - The called node stores nothing before a valid proof, because its nonce is a timestamp with a MAC.
//! - Of the transport errors, only [`PeerError::NoAnswer`] leaves open whether a call was executed.
//!
//! There is no forward secrecy without TLS, and every holder of the secret can act as any member. The primitives are HMAC
//! (RFC 2104) and GCM (NIST SP 800-38D), both from `aws-lc-rs`.
//!
//! # Layout
//!
//! - [`Peers`], [`Peer`]: the calling side; `handshake`, `slot`: opening and caching its session
//! - `pool`: its connections; `connection`, `resolver`: opening one; `body`: reading a response
//! - [`Sessions`]: the called side; [`Pace`]: the rate limit on proofs
//! - [`Handshake`], [`Key`]: proofs and encryption; [`Line`]: a message stream on a dedicated connection
//! - `introduction`: the fields of a handshake that expose a copied data directory
//! - `unauthenticated`, `own_process`: calls without a session
//! - [`ContactTracker`], `round_trips`, `clocks`: each member's last contact, distance and wall clock

mod body;
mod client;
mod clocks;
mod connection;
mod directory;
mod failure;
mod handshake;
mod hearing;
mod introduction;
mod line;
mod own_process;
mod pace;
mod pool;
mod proof;
mod resolver;
mod round_trips;
mod seal;
mod secret;
mod sessions;
mod slot;
mod unauthenticated;

pub use crate::sys::platform::socket_owner::{far_end_is_ours, far_end_is_trusted, listeners_at};
pub use client::OwnLine;
pub use directory::{Peer, Peers, Target};
pub use failure::PeerError;
pub use hearing::{ContactTracker, Other};
pub(crate) use introduction::{
    CallerHello, EntryId, Gatekeeper, Introduction, Lineage, Rejection, ResponderHello, Tip, Wait,
};
pub use line::{Line, Receiver, Sender};
pub use own_process::OwnProcess;
pub use pace::Pace;
pub use proof::{Handshake, Nonce};
pub use seal::{Key, StreamKey};
pub use secret::{Secret, Secrets};
pub use sessions::{Admitted, Refused, Sessions};

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::error::{Cause, Error};

/// The header with a call's session and sequence number. In a response it marks an encrypted body.
pub const PEER_HEADER: &str = "x-jettra-peer";

/// The `Upgrade` protocol of a [`Line`].
pub const LINE: &str = "jettra-line";

/// The value of [`PEER_HEADER`] in a response.
pub const SEALED: &str = "sealed";

/// The version of the RPC protocol. Nodes with different versions reject each other.
pub const RPC_VERSION: u32 = 4;

/// Marks `error` as a rejection of the caller for `reason`, and counts it.
pub fn not_let_in(reason: &'static str, error: Error) -> Error {
    metrics::counter!("jettra_rpc_refused_total", "reason" => reason).increment(1);
    error.because(Cause::PeerRefused, reason)
}

/// A node's description of itself, sent after the proof.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NodeInfo {
    /// Its [`RPC_VERSION`].
    pub rpc_version: u32,
    /// Version of the program.
    pub version: String,
    /// Its `NodeID`.
    pub name: String,
    /// The incarnation of its data directory.
    pub incarnation: String,
    /// Random for each process. It distinguishes nodes that run on copies of one data directory.
    #[serde(default)]
    pub instance: String,
    /// Its `AdvertiseUrl`.
    pub url: String,
    /// The id of its cluster; absent while it waits to be registered.
    pub cluster_id: Option<String>,
    /// Its Raft id in that cluster.
    pub raft_id: Option<u64>,
    /// Whether it is configured as `distributed` rather than standalone.
    pub distributed: bool,
    /// The highest feature level that its version supports.
    #[serde(default = "first_level")]
    pub feature_level: u64,
    /// Whether it runs this version on the state of a release before the last one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_old_state: bool,
    /// Its clock, in milliseconds since 1970; 0 if it was not sent.
    #[serde(default)]
    pub clock_ms: u64,
}

fn first_level() -> u64 {
    1
}

/// The request of `identity`, the unauthenticated first step.
#[derive(Debug, Serialize, Deserialize)]
pub struct IdentityRequest {
    /// The caller's nonce, hex.
    pub nonce: String,
}

/// The response to `identity`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct IdentityAnswer {
    /// The node's [`RPC_VERSION`].
    #[serde(default)]
    pub rpc_version: u32,
    /// Version of the program.
    pub version: String,
    /// The node's nonce, hex.
    pub nonce: String,
    /// Whether the node has a cluster secret.
    #[serde(default)]
    pub secret: bool,
}

/// The request of `prove`, in which the caller proves that it knows the cluster secret.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ProveRequest {
    /// The caller's nonce, hex.
    pub caller: String,
    /// The called node's nonce.
    pub called: String,
    /// The caller's cluster id; empty if it is not a member of any cluster.
    pub cluster: String,
    /// The caller's Raft id; 0 if it has none yet.
    pub from: u64,
    /// The expected Raft id of the called node; 0 if unknown.
    pub to: u64,
    /// The URL that the caller dialled.
    pub url: String,
    /// One HMAC in hex for each of the caller's secrets; empty if the called node has no secret.
    pub proofs: Vec<String>,
}

/// The called node's proof and identity.
#[derive(Debug, Serialize, Deserialize)]
pub struct ProveAnswer {
    /// The HMAC in hex, under the secret that the caller proved; empty if the called node has no secret.
    pub proof: String,
    /// If the caller was removed from the cluster: a log index that covers the removal. No session is opened then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub removed: Option<u64>,
    /// A [`NodeInfo`], in the exact bytes that the proof covers.
    pub node: Box<RawValue>,
}
