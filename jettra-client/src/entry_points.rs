//! The methods with which the documentation of [`JettraClient`] begins.

use crate::api::Database;
use crate::builder::JettraClientBuilder;
use crate::client::JettraClient;
use crate::error::{Error, Result};
use crate::options::MembershipOptions;
use crate::wire::{FederatedNode, RegisterAnswer, StatusAnswer};

/// # Start here
impl JettraClient {
    /// Returns a builder for the URLs, credentials, timeouts and limits.
    pub fn builder() -> JettraClientBuilder {
        JettraClientBuilder::default()
    }

    /// Returns a handle to a database without sending a request. The first write creates the database.
    pub fn database(&self, name: impl Into<String>) -> Database {
        Database::new(self.clone(), name.into())
    }

    /// Runs `work` in a serializable transaction and commits it. If `work` returns an error, or the future is dropped
    /// before the commit, nothing is written.
    ///
    /// `work` gets the transaction's client; only handles from that client belong to the transaction. It may borrow, and
    /// may return any error that [`Error`] converts to. After a conflict or the loss of a node, it runs again in a new
    /// transaction for up to 30 s, so it must not move or change what it captures.
    ///
    /// A client runs a [limited number](crate::JettraClientBuilder::max_concurrent_requests) of these transactions at once.
    /// Others wait for up to 30 s, or the client's deadline if that is longer.
    ///
    /// ```no_run
    /// use jettra_client::{Collection, JettraClient};
    /// use serde_json::{Value, json};
    ///
    /// #[derive(Debug, thiserror::Error)]
    /// enum SaleError {
    ///     #[error("sold out")]
    ///     SoldOut,
    ///     #[error(transparent)]
    ///     Database(#[from] jettra_client::Error),
    /// }
    ///
    /// async fn sell(client: &JettraClient, stock: &Collection<Value>, item: &str) -> Result<(), SaleError> {
    ///     client
    ///         .run_transaction(async |tx| {
    ///             let in_stock = json!({"_id": item, "left": {"$gt": 0}});
    ///             let taken = stock.with_client(&tx).update_one(in_stock, json!({"$inc": {"left": -1}})).await?;
    ///             if taken.count != Some(1) {
    ///                 return Err(SaleError::SoldOut);
    ///             }
    ///             tx.database("shop").collection("orders").insert_one(&json!({"item": item})).await?;
    ///             Ok(())
    ///         })
    ///         .await
    /// }
    /// ```
    ///
    /// # Errors
    /// The error of `work`, or that of the last attempt. [`Error::outcome_unknown`] is true only if a commit was sent and
    /// its result could not be determined.
    pub async fn run_transaction<T, E, F>(&self, work: impl FnMut(JettraClient) -> F) -> std::result::Result<T, E>
    where
        F: Future<Output = std::result::Result<T, E>>,
        E: From<Error>,
    {
        self.run_guarded(None, work).await
    }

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

    /// Adds the node at `url` to the cluster as a voter. Registering an existing member changes nothing.
    ///
    /// The status is `registered` when the node has caught up and votes. If that takes more than 30 s, the status is
    /// `joining` and the join continues in the background. The call has a deadline of 40 s instead of the client's.
    ///
    /// # Errors
    /// Code `bad_request` if `url` is invalid or unreachable, or does not lead to a JettraDB node. Code `conflict` if the
    /// node is standalone, belongs to another cluster, runs an incompatible version, or has the `NodeID` of a member. Code
    /// `forbidden` if it has a different cluster secret.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let cluster = jettra_client::testing::FakeCluster::start(1).unwrap();
    /// # let client = cluster.client();
    /// let answer = client.register("http://localhost:8081").await?;
    /// assert_eq!(answer.status, "registered");
    /// assert_eq!(answer.node.expect("the new member").url, "http://localhost:8081");
    /// # Ok(())
    /// # }
    /// ```
    pub async fn register(&self, url: &str) -> Result<RegisterAnswer> {
        self.register_as(url, None).await
    }

    /// Removes a member, given by its id or URL, from the cluster. If it is the leader, it transfers leadership first.
    ///
    /// # Errors
    /// Code `not_found` if `node` is not a member; `quorum_at_risk` if the remaining voters would have no working majority;
    /// `conflict` if the member is the leader and no other voter can take over.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let cluster = jettra_client::testing::FakeCluster::start(3).unwrap();
    /// # let client = cluster.client();
    /// client.deregister("node3").await?;
    /// assert_eq!(client.get_federated_nodes().await?.len(), 2);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn deregister(&self, node: &str) -> Result<StatusAnswer> {
        self.deregister_with(node, &MembershipOptions::new()).await
    }

    /// Shuts down the process of a member, given by its id or URL. The node finishes its in-flight requests, transfers
    /// leadership if it is the leader, and exits. It remains a member.
    ///
    /// The status is `stop_sent`, or `stopped_already` if the node is not running. The client does not retry a request
    /// that may have been executed.
    ///
    /// # Errors
    /// Code `not_found` if `node` is not a member; `quorum_at_risk` if the remaining voters would have no working majority.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let cluster = jettra_client::testing::FakeCluster::start(3).unwrap();
    /// # let client = cluster.client();
    /// assert_eq!(client.stop("node3").await?.status, "stop_sent");
    /// # Ok(())
    /// # }
    /// ```
    pub async fn stop(&self, node: &str) -> Result<StatusAnswer> {
        self.stop_with(node, &MembershipOptions::new()).await
    }
}
