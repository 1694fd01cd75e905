//! The builder that configures and starts an embedded node.

use std::path::PathBuf;
use std::time::Duration;

use serde_json::Value;

use super::error::NodeError;
use super::handle::Node;
use super::runner::{Options, Runner};
use super::settings::Settings;

const DEFAULT_READY_TIMEOUT: Duration = Duration::from_secs(60);

/// Configures and starts a [`Node`]. It reads neither `config.json` nor the `JETTRA_*` variables.
///
/// By default the node is standalone, and listens on a free port of the loopback interface.
#[derive(Debug, Clone)]
#[must_use = "a builder does nothing until `start` is called"]
pub struct NodeBuilder {
    options: Options,
}

impl Node {
    /// Returns a builder for a node that keeps its data in `data_dir`. The node creates the directory if it is missing.
    pub fn builder(data_dir: impl Into<PathBuf>) -> NodeBuilder {
        let settings = Settings::new(data_dir.into());
        NodeBuilder { options: Options { settings, ready_timeout: DEFAULT_READY_TIMEOUT, serves_metrics: false } }
    }
}

impl NodeBuilder {
    /// Makes the node a member of a cluster, in which the other members reach it at `url`.
    ///
    /// The nodes at the URLs `founders` create the cluster once all of them run. A node that is not among them joins it.
    /// The node listens on the port of `url`, and on all interfaces unless `url` is a loopback address.
    pub fn cluster<U: Into<String>>(self, url: impl Into<String>, founders: impl IntoIterator<Item = U>) -> Self {
        let founders: Vec<String> = founders.into_iter().map(Into::into).collect();
        self.setting("distributed", true)
            .setting("AdvertiseUrl", url.into())
            .setting("BootstrapExpect", founders.len())
            .setting("Peers", founders)
    }

    /// Sets the secret that authenticates the members to each other, at least 16 bytes.
    pub fn cluster_secret(self, secret: impl Into<String>) -> Self {
        self.setting("ClusterSecret", secret.into())
    }

    /// Sets the initial password of the user `admin`, with which [`Node::client`] logs in.
    pub fn admin_password(self, password: impl Into<String>) -> Self {
        self.setting("AdminPassword", password.into())
    }

    /// Sets the port for clients, other nodes and the web UI.
    pub fn port(self, port: u16) -> Self {
        self.setting("Port", port)
    }

    /// Sets any key of `config.json`, such as `MemoryBytes` or `TlsCert`. The last value of a key applies.
    pub fn setting(mut self, key: impl Into<String>, value: impl Into<Value>) -> Self {
        self.options.settings.set(key.into(), value.into());
        self
    }

    /// Sets how long [`start`](Self::start) waits for the node to become ready. The default is 60 s.
    pub fn ready_timeout(mut self, timeout: Duration) -> Self {
        self.options.ready_timeout = timeout;
        self
    }

    /// Makes the node serve `/metrics`, by installing the process's recorder of the `metrics` crate. All nodes of the process
    /// share that recorder. Without this call, the node's metrics go to the program's recorder, if it has one.
    pub fn serve_metrics(mut self) -> Self {
        self.options.serves_metrics = true;
        self
    }

    /// Starts the node on threads of its own, and waits until it is ready, as `/readyz` defines it.
    ///
    /// A member is ready only once a majority runs, so start the members of one process concurrently. Dropping the future
    /// stops the node, as dropping a [`Node`] does.
    ///
    /// # Errors
    /// See [`NodeError`]. A node that has failed to start has released its threads, ports and files.
    pub async fn start(self) -> Result<Node, NodeError> {
        let timeout = self.options.ready_timeout;
        let mut runner = Runner::spawn(self.options)?;
        let access = runner.ready(timeout).await?;
        Ok(Node { access, runner })
    }
}
