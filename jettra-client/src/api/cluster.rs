//! Reading the cluster's members, leader and status.

use serde::Deserialize;

use crate::address_check::Rejection;
use crate::client::{JettraClient, decode};
use crate::discovery::is_same_address;
use crate::error::{Error, Result};
use crate::request::Request;
use crate::targets::normalize;
use crate::wire::{ClusterHealth, ClusterView, ErrorCode, FederatedNode, MachineMetrics, NodeFault};

/// The fields of `GET /api/federated` that the client can decode from any node, even one without a leader.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Federated {
    #[serde(default)]
    pub(crate) leader_id: Option<String>,
    #[serde(default)]
    pub(crate) nodes: Vec<FederatedNode>,
}

/// # Cluster health
impl JettraClient {
    /// Whether `url` is safe for this client's credentials: it is configured, or the cluster advertises it and the node
    /// there belongs to the cluster. If a configured URL uses TLS, an advertised one must too.
    ///
    /// # Errors
    /// [`Error::InvalidInput`] for an invalid URL, and [`Error::Connect`] if an advertised one does not respond.
    pub async fn is_member(&self, url: &str) -> Result<bool> {
        let inner = self.inner()?;
        let url = normalize(url)?;
        let given = inner.targets().given_urls();
        if given.iter().any(|given| is_same_address(given, &url)) {
            return Ok(true);
        }
        if url.starts_with("http:") && given.iter().any(|given| given.starts_with("https:")) {
            return Ok(false);
        }

        // Any server could repeat the cluster's id, so the check alone is not enough.
        let advertised = inner.fetch_members().await.unwrap_or_else(|| self.urls());
        if !advertised.iter().any(|advertised| is_same_address(advertised, &url)) {
            return Ok(false);
        }
        match inner.check_address(&url).await {
            Ok(()) => Ok(true),
            Err(Rejection::OtherCluster | Rejection::Unconfirmed) => Ok(false),
            Err(Rejection::Unreachable(cause)) => Err(Error::Connect { message: format!("{url}: {cause}") }),
        }
    }

    /// Returns the responding node's view of the cluster: the Raft term, the log indexes, and the members with their
    /// replication lag.
    ///
    /// # Errors
    /// See [`Error`].
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let cluster = jettra_client::testing::FakeCluster::start(3).unwrap();
    /// # let client = cluster.client();
    /// let view = client.get_cluster().await?;
    /// assert!(view.enabled);
    /// assert_eq!(view.failure_tolerance, Some(1));
    /// # Ok(())
    /// # }
    /// ```
    pub async fn get_cluster(&self) -> Result<ClusterView> {
        Ok(self.get_cluster_health().await?.view)
    }

    /// Like [`get_cluster`](Self::get_cluster), with stalled disks, broken links and other partial failures.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn get_cluster_health(&self) -> Result<ClusterHealth> {
        #[derive(Deserialize)]
        struct Faults {
            #[serde(default)]
            faults: Vec<NodeFault>,
        }

        // Two passes, because `serde(flatten)` cannot read floats if a program enables `arbitrary_precision`.
        let request = Request::read("/api/cluster");
        let name = request.name();
        let body = self.call(request).await?.body;
        let Faults { faults } = decode(&name, false, &body)?;
        let health = ClusterHealth { view: decode(&name, false, &body)?, faults };

        if let Some(leader) = &health.view.leader_url {
            self.inner()?.note_leader(leader);
        }
        Ok(health)
    }

    /// Returns the CPU, memory and disk usage of the responding node's host.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn get_metrics(&self) -> Result<MachineMetrics> {
        self.call_json(Request::read("/api/metrics")).await
    }

    pub(crate) async fn federated(&self) -> Result<Federated> {
        self.call_json(Request::read("/api/federated")).await
    }
}

/// Converts a `not_found` error to `None`. A missing transaction remains an error: it says nothing about the item.
pub(crate) fn found<T>(answer: Result<T>) -> Result<Option<T>> {
    match answer {
        Ok(answer) => Ok(Some(answer)),
        Err(Error::Server { code: ErrorCode::NotFound, details, .. }) if !details.contains_key("txID") => Ok(None),
        Err(error) => Err(error),
    }
}
