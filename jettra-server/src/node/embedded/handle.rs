//! The handle of a running embedded node.

use jettra_client::{JettraClient, JettraClientBuilder};

use super::error::NodeError;
use super::runner::{Access, Runner};

/// A node that runs inside this program.
///
/// ```no_run
/// use jettra_server::Node;
/// use serde_json::json;
///
/// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
/// let node = Node::builder("data").start().await?;
/// node.client().database("shop").collection("users").save(&json!({"_id": "ada"})).await?;
/// node.shutdown().await?;
/// # Ok(())
/// # }
/// ```
///
/// The node installs no signal handler, logger, panic hook or allocator, and a process can run several nodes.
///
/// Dropping the handle stops the node without draining, and blocks the thread until the data directory is free. Async
/// code should call [`shutdown`](Self::shutdown) instead.
#[must_use = "dropping a node stops it"]
pub struct Node {
    pub(super) access: Access,
    pub(super) runner: Runner,
}

impl Node {
    /// Returns a client of this node and its cluster. It trusts the node's CAs, and logs in as `admin` if the builder had a
    /// password. Clones share its connections.
    pub fn client(&self) -> &JettraClient {
        &self.access.client
    }

    /// Returns a builder with the settings of [`client`](Self::client), for a client with other credentials or limits.
    pub fn client_builder(&self) -> JettraClientBuilder {
        self.access.client_builder.clone()
    }

    /// Returns the URL at which clients and other nodes reach this node.
    pub fn url(&self) -> &str {
        self.access.url.as_str()
    }

    /// Waits until the node has stopped by itself, or through the cluster's API, and has released its resources. This
    /// method is cancel safe.
    ///
    /// # Errors
    /// [`NodeError::Halted`] after a fatal error, and [`NodeError::NotReleased`].
    pub async fn stopped(&self) -> Result<(), NodeError> {
        self.runner.outcome().await
    }

    /// Drains the node for `DrainMs`, transfers leadership, finishes the running requests and closes the storage. The
    /// node's threads, ports and files are then free, and any process can open the data directory.
    ///
    /// # Errors
    /// As [`stopped`](Self::stopped).
    pub async fn shutdown(self) -> Result<(), NodeError> {
        self.runner.shutdown(self.access.drain).await
    }
}

impl std::fmt::Debug for Node {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Node").field("url", &self.url()).finish_non_exhaustive()
    }
}
