//! The configuration that the cluster layer needs.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use super::data_dir::DataDir;
use crate::raft::{Backend, Settings};
use crate::storage;
use crate::sys::environment::Environment;

/// The configuration of a cluster node.
#[derive(Debug, Clone)]
pub struct Options {
    /// The sizes of the memory that clients share.
    pub memory: crate::sys::memory::Limits,
    /// The machine on which the node runs.
    pub environment: Environment,
    /// Opens the log and the storage engine.
    pub backend: Arc<dyn Backend>,
    /// The data directory.
    pub data_dir: PathBuf,
    /// The backup directory.
    pub backup_dir: PathBuf,
    /// The URL that this node advertises to other nodes and to clients.
    pub url: String,
    /// The HTTP listening port.
    pub port: u16,
    /// `Zone`.
    pub zone: Option<String>,
    /// `MongoPort`.
    pub driver_port: Option<u16>,
    /// `MongoAdvertise`, which the other members learn from this node's report.
    pub driver_address: Option<String>,
    /// Additional host names of this node, each as `name` or `name:port`.
    pub allowed_hosts: Vec<String>,
    /// Whether the node accepts membership changes. A standalone node does not.
    pub distributed: bool,
    /// `Bootstrap`.
    pub bootstrap: bool,
    /// `BootstrapExpect`, if this node can be a founder; otherwise 0.
    pub bootstrap_expect: usize,
    /// A member becomes INACTIVE after this time without contact.
    pub inactive_after: Duration,
    /// How long the node keeps serving after it was asked to stop.
    pub drain: Duration,
    /// `HoldFeatureLevel`.
    pub holds_feature_level: bool,
    /// Raft's timings and bounds.
    pub raft: Settings,
    /// The options of the storage engine.
    pub storage: storage::Options,
    /// Writes are rejected unless this many bytes are free on the disk.
    pub disk_reserve_bytes: u64,
    /// `LogRetainBytes`: the size limit of the retained Raft log.
    pub retain_bytes: u64,
    /// `Peers`: the URLs through which this node finds, founds or rejoins its cluster.
    pub peers: Vec<String>,
}

impl Options {
    pub(in crate::cluster) fn directory(&self) -> DataDir {
        DataDir { path: self.data_dir.clone(), environment: self.environment.clone() }
    }
}
