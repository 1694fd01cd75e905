//! Leader priorities, zones and the replacement of dead voters.

use serde_json::json;

use crate::client::JettraClient;
use crate::error::Result;
use crate::request::Request;
use crate::retry::Safety;
use crate::wire::{AutopilotChange, AutopilotStatus, PlacementChange};

/// # Autopilot
impl JettraClient {
    /// The autopilot's policy, the placement of each member and, if there is a leader, its next steps.
    ///
    /// # Errors
    /// Code `forbidden` unless the user may monitor the cluster.
    pub async fn get_autopilot(&self) -> Result<AutopilotStatus> {
        self.outside().call_json(Request::read("/api/cluster/autopilot")).await
    }

    /// Changes the autopilot's policy.
    ///
    /// # Errors
    /// Code `bad_request` for a value out of range.
    ///
    /// ```no_run
    /// # async fn example(client: jettra_client::JettraClient) -> jettra_client::Result<()> {
    /// let mut change = jettra_client::wire::AutopilotChange::default();
    /// change.voters = Some(3);
    /// for step in client.plan_autopilot(&change).await?.steps {
    ///     println!("{}", step.reason);
    /// }
    /// client.change_autopilot(&change).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn change_autopilot(&self, change: &AutopilotChange) -> Result<AutopilotStatus> {
        self.call_json(policy_request(change)).await
    }

    /// Predicts the result of [`change_autopilot`](Self::change_autopilot), and changes nothing.
    ///
    /// # Errors
    /// The errors of the change.
    pub async fn plan_autopilot(&self, change: &AutopilotChange) -> Result<AutopilotStatus> {
        self.call_json(policy_request(change).dry_run()).await
    }

    /// Changes a member's zone or leader priority, or whether it is a spare.
    ///
    /// # Errors
    /// Code `not_found` if there is no such member; `conflict` if a voter is to be a spare.
    pub async fn change_placement(&self, change: &PlacementChange) -> Result<AutopilotStatus> {
        self.call_json(placement_request(change)).await
    }

    /// Predicts the result of [`change_placement`](Self::change_placement), and changes nothing.
    ///
    /// # Errors
    /// The errors of the change.
    pub async fn plan_placement(&self, change: &PlacementChange) -> Result<AutopilotStatus> {
        self.call_json(placement_request(change).dry_run()).await
    }
}

fn policy_request(change: &AutopilotChange) -> Request {
    Request::post("/api/cluster/autopilot", Safety::Idempotent).json(&json!(change))
}

fn placement_request(change: &PlacementChange) -> Request {
    Request::post("/api/cluster/placement", Safety::Idempotent).json(&json!(change))
}
