//! The configuration that the cluster layer needs.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use super::data_dir::DataDir;
use crate::raft::{Backend, Settings};
use crate::storage;
use crate::sys::environment::Environment;

/// What a cluster's node is configured with.
#[derive(Debug, Clone)]
pub struct Options {
    /// The sizes of the memory that clients share.
    pub memory: crate::sys::memory::Limits,
    /// The machine on which the node runs.
    pub environment: Environment,
    /// Opens the log and the storage engine.
    pub backend: Arc<dyn Backend>,
    /// Where everything lies.
    pub data_dir: PathBuf,
    /// Where its backups are.
    pub backup_dir: PathBuf,
    /// The URL at which other nodes and clients reach this one.
    pub url: String,
    /// The port that it listens on.
    pub port: u16,
    /// `Zone`.
    pub zone: Option<String>,
    /// `MongoPort`.
    pub driver_port: Option<u16>,
    /// `MongoAdvertise`, which the other members learn from this node's report.
    pub driver_address: Option<String>,
    /// Further names under which it is reached, as name or name:port.
    pub allowed_hosts: Vec<String>,
    /// Whether membership calls are open.
    pub distributed: bool,
    /// `Bootstrap`.
    pub bootstrap: bool,
    /// `BootstrapExpect`, if this node can be a founder; otherwise 0.
    pub bootstrap_expect: usize,
    /// The silence after which a member counts as INACTIVE.
    pub inactive_after: Duration,
    /// How long the node keeps serving after it was asked to stop.
    pub drain: Duration,
    /// Raft's timings and bounds.
    pub raft: Settings,
    /// How the state is stored.
    pub storage: storage::Options,
    /// Bytes of disk that must stay free for writes to be taken.
    pub disk_reserve_bytes: u64,
    /// Bytes of log kept behind the newest durable point before the next one is made.
    pub retain_bytes: u64,
    /// URLs of nodes that are asked where nobody else is known, or answers.
    pub peers: Vec<String>,
}

impl Options {
    pub(in crate::cluster) fn directory(&self) -> DataDir {
        DataDir { path: self.data_dir.clone(), environment: self.environment.clone() }
    }
}
