//! Reading the cluster's members, leader and status.

use serde::Deserialize;

use crate::address_check::Rejection;
use crate::client::{JettraClient, decode};
use crate::discovery::is_same_address;
use crate::error::{Error, Result};
use crate::request::Request;
use crate::targets::normalize;
use crate::wire::{
    ClusterHealth, ClusterView, ErrorCode, FederatedConfig, FederatedNode, FederatedView, MachineMetrics, NodeFault,
};

/// The fields of `GET /api/federated` that the client can decode from any node, even one without a leader.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Federated {
    #[serde(default)]
    leader_id: Option<String>,
    #[serde(default)]
    nodes: Vec<FederatedNode>,
}

impl JettraClient {
    /// Lists the members of the cluster, with their URLs, roles and reachability.
    ///
    /// # Errors
    /// See [`Error`].
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let cluster = jettra_client::testing::FakeCluster::start(3).unwrap();
    /// # let client = cluster.client();
    /// use jettra_client::wire::{Role, Status};
    ///
    /// let nodes = client.get_federated_nodes().await?;
    /// assert!(nodes.iter().all(|node| node.status == Status::Active));
    /// assert_eq!(nodes.iter().filter(|node| node.role == Role::Leader).count(), 1);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn get_federated_nodes(&self) -> Result<Vec<FederatedNode>> {
        Ok(self.federated().await?.nodes)
    }

    /// Returns the member that is the leader, or `None` if the responding node knows no leader.
    ///
    /// # Errors
    /// See [`Error`].
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let cluster = jettra_client::testing::FakeCluster::start(3).unwrap();
    /// # let client = cluster.client();
    /// let leader = client.get_node_leader().await?.expect("the cluster has a leader");
    /// println!("{} leads, at {}", leader.id, leader.url);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn get_node_leader(&self) -> Result<Option<FederatedNode>> {
        let request = Request::read("/api/federated/node-leader");
        let name = request.name();
        let Some(answer) = found(self.call(request).await)? else { return Ok(None) };
        let leader: FederatedNode = decode(&name, false, &answer.body)?;
        self.inner()?.note_leader(&leader.url);
        Ok(Some(leader))
    }

    /// Returns the leader's `NodeID`, or `None` if the responding node knows no leader.
    ///
    /// # Errors
    /// See [`Error`].
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let cluster = jettra_client::testing::FakeCluster::start(3).unwrap();
    /// # let client = cluster.client();
    /// assert_eq!(client.get_federated_leader().await?.as_deref(), Some("node1"));
    /// # Ok(())
    /// # }
    /// ```
    pub async fn get_federated_leader(&self) -> Result<Option<String>> {
        Ok(self.federated().await?.leader_id)
    }

    /// Returns the complete response of `GET /api/federated`, which has the format that JettraDBVM clients expect.
    ///
    /// Prefer [`JettraClient::get_cluster`].
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn get_federated_status(&self) -> Result<FederatedView> {
        self.call_json(Request::read("/api/federated")).await
    }

    /// Returns the URLs of all members of the cluster.
    ///
    /// # Errors
    /// See [`Error`].
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let cluster = jettra_client::testing::FakeCluster::start(3).unwrap();
    /// # let client = cluster.client();
    /// assert_eq!(client.get_federated_servers().await?.len(), 3);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn get_federated_servers(&self) -> Result<Vec<String>> {
        let config: FederatedConfig = self.call_json(Request::read("/api/federated/config")).await?;
        self.inner()?.note_members(&config.federated_servers);
        Ok(config.federated_servers)
    }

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

    async fn federated(&self) -> Result<Federated> {
        self.call_json(Request::read("/api/federated")).await
    }
}

/// Converts a `not_found` error to `None`. A missing transaction remains an error: it says nothing about the item.
pub(super) fn found<T>(answer: Result<T>) -> Result<Option<T>> {
    match answer {
        Ok(answer) => Ok(Some(answer)),
        Err(Error::Server { code: ErrorCode::NotFound, details, .. }) if !details.contains_key("txID") => Ok(None),
        Err(error) => Err(error),
    }
}
