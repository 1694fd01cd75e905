//! Membership changes, leadership transfer, and their dry runs.

use std::time::Duration;

use serde_json::{Value, json};

use crate::client::JettraClient;
use crate::error::{Error, Result};
use crate::options::MembershipOptions;
use crate::request::Request;
use crate::retry::Safety;
use crate::wire::{ChangePlan, ErrorCode, RegisterAnswer, StatusAnswer, StopCheck, TransferAnswer};

/// The deadline of a membership change. It exceeds the 30 s for which the leader waits for a new member to catch up.
const CHANGE_DEADLINE: Duration = Duration::from_secs(40);

/// # Membership and leadership
impl JettraClient {
    /// Checks that the cluster keeps its majority if a member stops. Nothing is changed.
    ///
    /// # Errors
    /// Code `quorum_at_risk` if it would not.
    pub async fn check_safe_to_stop(&self, node: &str) -> Result<ChangePlan> {
        Ok(self.check_stop(node).await?.plan)
    }

    /// Like [`check_safe_to_stop`](Self::check_safe_to_stop), with the zones that the majority would then depend on.
    ///
    /// # Errors
    /// Code `quorum_at_risk` if the cluster would lose its majority.
    pub async fn check_stop(&self, node: &str) -> Result<StopCheck> {
        /// The response has both `allowed` and its alias `safe`, which [`ChangePlan`] would reject as a duplicate.
        #[derive(serde::Deserialize)]
        struct Response {
            #[serde(default, rename = "safe")]
            _safe: bool,
            #[serde(flatten)]
            check: StopCheck,
        }

        let request = Request::read("/api/cluster/safe-to-stop").param("node", node);
        let response: Response = self.outside().call_json(request).await?;
        Ok(response.check)
    }

    /// Like [`register`](JettraClient::register), and stores a description that the member list shows.
    ///
    /// # Errors
    /// As [`register`](JettraClient::register).
    pub async fn register_as(&self, url: &str, description: Option<&str>) -> Result<RegisterAnswer> {
        let mut body = json!({"url": url});
        if let Some(description) = description {
            body["description"] = description.into();
        }
        let request =
            Request::post("/api/cluster/register", Safety::Idempotent).json(&body).with_deadline(CHANGE_DEADLINE);
        self.call_json(request).await
    }

    /// Adds the node at `url` as a read replica. A replica receives all data, serves reads and forwards writes, but does
    /// not vote or count toward the majority.
    ///
    /// The status is `registered` when the node has caught up, or `joining` if that takes more than 30 s.
    ///
    /// # Errors
    /// As [`register`](JettraClient::register); also code `conflict` if the node is already a voter.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # use jettra_client::wire::Role;
    /// # let cluster = jettra_client::testing::FakeCluster::start(1).unwrap();
    /// # let client = cluster.client();
    /// let answer = client.register_replica("http://localhost:8081", None).await?;
    /// let node = answer.node.expect("the new member");
    /// assert_eq!((node.role, node.voter), (Role::Replica, false));
    /// client.promote(&node.id).await?;
    /// assert_eq!(client.get_cluster().await?.quorum.expect("votes").voters, 2);
    /// client.demote(&node.id).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn register_replica(&self, url: &str, description: Option<&str>) -> Result<RegisterAnswer> {
        let mut body = json!({"url": url, "voter": false});
        if let Some(description) = description {
            body["description"] = description.into();
        }
        let request =
            Request::post("/api/cluster/register", Safety::Idempotent).json(&body).with_deadline(CHANGE_DEADLINE);
        self.call_json(request).await
    }

    /// Promotes a read replica, given by its id or URL, to a voter. Promoting a voter changes nothing.
    ///
    /// The status is `promoted` when the member has caught up and votes. If that takes more than 30 s, the status is
    /// `joining` and the promotion continues in the background.
    ///
    /// # Errors
    /// Code `not_found` if `node` is not a member; `conflict` if the replica is unreachable.
    pub async fn promote(&self, node: &str) -> Result<StatusAnswer> {
        let request = Request::post("/api/cluster/promote", Safety::Idempotent).json(&json!({"node": node}));
        self.call_json(request.with_deadline(CHANGE_DEADLINE)).await
    }

    /// Demotes a voter, given by its id or URL, to a read replica. If it is the leader, it transfers leadership first.
    /// Demoting a replica changes nothing.
    ///
    /// # Errors
    /// Code `not_found` if `node` is not a member; `quorum_at_risk` if the remaining voters would have no working majority;
    /// `conflict` if the member is the leader and no other voter can take over.
    pub async fn demote(&self, node: &str) -> Result<StatusAnswer> {
        let request = Request::post("/api/cluster/demote", Safety::Idempotent).json(&json!({"node": node}));
        self.call_json(request.with_deadline(CHANGE_DEADLINE)).await
    }

    /// As [`deregister`](JettraClient::deregister), with options.
    ///
    /// # Errors
    /// As [`deregister`](JettraClient::deregister).
    pub async fn deregister_with(&self, node: &str, options: &MembershipOptions) -> Result<StatusAnswer> {
        let request = Request::post("/api/cluster/deregister", Safety::Idempotent);
        let answer = self.call_json(request.json(&names(node, options)).with_deadline(CHANGE_DEADLINE)).await;
        match answer {
            // An earlier attempt probably removed the member, but its response was lost.
            Err(Error::Server { code: ErrorCode::NotFound, outcome_unknown: true, .. }) => {
                Ok(StatusAnswer { status: "deregistered".into(), rev: None })
            }
            answer => answer,
        }
    }

    /// As [`stop`](JettraClient::stop), with options.
    ///
    /// # Errors
    /// As [`stop`](JettraClient::stop).
    pub async fn stop_with(&self, node: &str, options: &MembershipOptions) -> Result<StatusAnswer> {
        let request = Request::post("/api/cluster/stop", Safety::Once).json(&names(node, options));
        self.call_json(request.with_deadline(CHANGE_DEADLINE)).await
    }

    /// Excludes a member, given by its id or URL, from leadership, even after it restarts. A paused member still replicates
    /// and votes. If it is the leader, it transfers leadership.
    ///
    /// # Errors
    /// Code `not_found` if `node` is not a member; `quorum_at_risk` if no other voter could be elected; `conflict` if the
    /// member is the leader and no other voter can take over.
    pub async fn pause(&self, node: &str) -> Result<StatusAnswer> {
        self.call_json(Request::post("/api/cluster/pause", Safety::Idempotent).json(&json!({"node": node}))).await
    }

    /// Allows a [paused](JettraClient::pause) member to become the leader again.
    ///
    /// # Errors
    /// Code `not_found` if `node` is not a member.
    pub async fn resume(&self, node: &str) -> Result<StatusAnswer> {
        self.call_json(Request::post("/api/cluster/resume", Safety::Idempotent).json(&json!({"node": node}))).await
    }

    /// Transfers leadership to a voter, given by its id or URL. The client does not retry a request that may have been
    /// executed.
    ///
    /// # Errors
    /// Code `not_found` if `node` is not a member; `conflict` if the member does not vote, or is paused, lagging or
    /// unreachable; `timeout` if it does not take over in time.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let cluster = jettra_client::testing::FakeCluster::start(3).unwrap();
    /// # let client = cluster.client();
    /// assert_eq!(client.transfer("node2").await?.leader_id, "node2");
    /// # Ok(())
    /// # }
    /// ```
    pub async fn transfer(&self, node: &str) -> Result<TransferAnswer> {
        let request = Request::post("/api/cluster/transfer", Safety::Once).json(&json!({"node": node}));
        self.call_json(request.with_deadline(CHANGE_DEADLINE)).await
    }

    /// Predicts the effect of [`deregister`](JettraClient::deregister) on the majority, without changing anything.
    ///
    /// # Errors
    /// Code `not_found` if `node` is not a member.
    pub async fn plan_deregister(&self, node: &str) -> Result<ChangePlan> {
        self.plan("/api/cluster/deregister", node).await
    }

    /// Predicts the effect of [`stop`](JettraClient::stop) on the majority, without changing anything.
    ///
    /// # Errors
    /// Code `not_found` if `node` is not a member.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let cluster = jettra_client::testing::FakeCluster::start(3).unwrap();
    /// # let client = cluster.client();
    /// assert!(client.plan_stop("node3").await?.allowed);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn plan_stop(&self, node: &str) -> Result<ChangePlan> {
        self.plan("/api/cluster/stop", node).await
    }

    /// Predicts whether [`pause`](JettraClient::pause) would be accepted, without changing anything.
    ///
    /// # Errors
    /// Code `not_found` if `node` is not a member.
    pub async fn plan_pause(&self, node: &str) -> Result<ChangePlan> {
        self.plan("/api/cluster/pause", node).await
    }

    /// Predicts whether [`resume`](JettraClient::resume) would be accepted, without changing anything.
    ///
    /// # Errors
    /// Code `not_found` if `node` is not a member.
    pub async fn plan_resume(&self, node: &str) -> Result<ChangePlan> {
        self.plan("/api/cluster/resume", node).await
    }

    /// Predicts whether [`transfer`](JettraClient::transfer) would be accepted, without changing anything.
    ///
    /// # Errors
    /// Code `not_found` if `node` is not a member.
    pub async fn plan_transfer(&self, node: &str) -> Result<ChangePlan> {
        self.plan("/api/cluster/transfer", node).await
    }

    /// Predicts the effect of [`promote`](JettraClient::promote) on the majority, without changing anything.
    ///
    /// # Errors
    /// Code `not_found` if `node` is not a member.
    pub async fn plan_promote(&self, node: &str) -> Result<ChangePlan> {
        self.plan("/api/cluster/promote", node).await
    }

    /// Predicts the effect of [`demote`](JettraClient::demote) on the majority, without changing anything.
    ///
    /// # Errors
    /// Code `not_found` if `node` is not a member.
    pub async fn plan_demote(&self, node: &str) -> Result<ChangePlan> {
        self.plan("/api/cluster/demote", node).await
    }

    /// Predicts whether [`register_replica`](JettraClient::register_replica) would be accepted, without changing anything.
    ///
    /// # Errors
    /// Code `bad_request` if `url` is not a valid node URL.
    pub async fn plan_register_replica(&self, url: &str) -> Result<ChangePlan> {
        let request = Request::post("/api/cluster/register", Safety::Idempotent).dry_run();
        self.call_json(request.json(&json!({"url": url, "voter": false}))).await
    }

    /// Predicts whether [`register`](JettraClient::register) would be accepted, and its effect on the majority, without
    /// changing anything.
    ///
    /// # Errors
    /// Code `bad_request` if `url` is not a valid node URL.
    pub async fn plan_register(&self, url: &str) -> Result<ChangePlan> {
        let request = Request::post("/api/cluster/register", Safety::Idempotent).dry_run();
        self.call_json(request.json(&json!({"url": url}))).await
    }

    async fn plan(&self, path: &str, node: &str) -> Result<ChangePlan> {
        let request = Request::post(path, Safety::Idempotent).dry_run();
        self.call_json(request.json(&json!({"node": node}))).await
    }
}

fn names(node: &str, options: &MembershipOptions) -> Value {
    if options.force { json!({"node": node, "force": true}) } else { json!({"node": node}) }
}
