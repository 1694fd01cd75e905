//! Running operations, slow queries and index usage.

use crate::client::JettraClient;
use crate::error::Result;
use crate::request::Request;
use crate::retry::Safety;
use crate::wire::{ContentionList, IndexUsageList, JobList, OperationList, SlowQueryList, StatusAnswer};

/// # Operations and statistics
impl JettraClient {
    /// The operations that are running on any node, in one database or in all that the user may read.
    ///
    /// # Errors
    /// See [`Error`](crate::Error).
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// for operation in client.get_operations(Some("shop")).await?.operations {
    ///     if operation.may_kill && operation.elapsed_ms > 10_000 {
    ///         client.kill_operation(&operation.id).await?;
    ///     }
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub async fn get_operations(&self, database: Option<&str>) -> Result<OperationList> {
        self.outside().call_json(Request::read("/api/operations").maybe("db", database)).await
    }

    /// Tells an operation to stop, and returns whether it was still running. A write that is being committed completes.
    ///
    /// # Errors
    /// Code `forbidden` if the operation is another user's and the caller is not an administrator.
    pub async fn kill_operation(&self, id: &str) -> Result<bool> {
        let request = Request::delete("/api/operations", Safety::Idempotent).param("id", id);
        Ok(self.outside().call_json::<StatusAnswer>(request).await?.status == "killing")
    }

    /// The slow queries of all nodes by shape, in one database or in all that the user may read.
    ///
    /// # Errors
    /// See [`Error`](crate::Error).
    pub async fn get_slow_queries(&self, database: Option<&str>) -> Result<SlowQueryList> {
        self.outside().call_json(Request::read("/api/slow-queries").maybe("db", database)).await
    }

    /// The conflicts and waiting time of all nodes by shape, in one database or in all that the user may read.
    ///
    /// # Errors
    /// See [`Error`](crate::Error).
    pub async fn get_contention(&self, database: Option<&str>) -> Result<ContentionList> {
        self.outside().call_json(Request::read("/api/contention").maybe("db", database)).await
    }

    /// Like [`get_contention`](Self::get_contention), and fills [`ContentionList::writers`] with the databases and users
    /// that recently took the write capacity or waited for it.
    ///
    /// # Errors
    /// See [`Error`](crate::Error).
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// for writer in client.get_contention_with_writers(None).await?.writers {
    ///     println!("{}: {:.0} %", writer.database, writer.capacity_share() * 100.0);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub async fn get_contention_with_writers(&self, database: Option<&str>) -> Result<ContentionList> {
        let request = Request::read("/api/contention").maybe("db", database).param("writers", "true");
        self.outside().call_json(request).await
    }

    /// The background jobs of all nodes and their progress. Only administrators may list them.
    ///
    /// # Errors
    /// See [`Error`](crate::Error).
    pub async fn get_jobs(&self) -> Result<JobList> {
        self.outside().call_json(Request::read("/api/jobs")).await
    }

    /// How often each secondary index was used on all nodes, in one database or in all that the user may read.
    ///
    /// # Errors
    /// See [`Error`](crate::Error).
    pub async fn get_index_usage(&self, database: Option<&str>) -> Result<IndexUsageList> {
        self.outside().call_json(Request::read("/api/index/usage").maybe("db", database)).await
    }
}
