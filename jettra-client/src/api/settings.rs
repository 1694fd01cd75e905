//! Node configuration, replicated settings and the feature level.

use reqwest::Method;
use serde_json::{Map, Value, json};

use crate::client::JettraClient;
use crate::error::Result;
use crate::request::Request;
use crate::retry::Safety;
use crate::wire::{UpgradeAnswer, UpgradePlan};

impl JettraClient {
    /// Returns the effective configuration of the node that responds, by key.
    ///
    /// # Errors
    /// Code `forbidden` unless the user is an administrator.
    pub async fn get_node_config(&self) -> Result<Map<String, Value>> {
        self.outside().call_json(Request::read("/api/config")).await
    }

    /// Returns the replicated settings, which apply to every node, by name. Sizes are in bytes and durations in
    /// milliseconds.
    ///
    /// # Errors
    /// See [`Error`](crate::Error).
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let cluster = jettra_client::testing::FakeCluster::start(1).unwrap();
    /// # let client = cluster.client();
    /// assert_eq!(client.get_settings().await?["maxVersions"], 100);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn get_settings(&self) -> Result<Map<String, Value>> {
        self.call_json(Request::read("/api/cluster/settings")).await
    }

    /// Changes the replicated settings that `changes` names, and returns all settings with their new values.
    ///
    /// # Errors
    /// Code `bad_request` if a name is unknown or a value is out of range.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let cluster = jettra_client::testing::FakeCluster::start(1).unwrap();
    /// # let client = cluster.client();
    /// let changes = serde_json::json!({"maxVersions": 7});
    /// let settings = client.change_settings(changes.as_object().expect("an object")).await?;
    /// assert_eq!(settings["maxVersions"], 7);
    /// # Ok(())
    /// # }
    /// ```
    pub async fn change_settings(&self, changes: &Map<String, Value>) -> Result<Map<String, Value>> {
        let request = Request::write(Method::PUT, "/api/cluster/settings");
        self.call_json(request.json(&Value::Object(changes.clone()))).await
    }

    /// Raises the cluster's feature level to `level`, or with `None` to the highest level that all members support. This
    /// cannot be undone, and server versions that do not support the new level can no longer run in the cluster.
    ///
    /// # Errors
    /// Code `conflict` if a member is unreachable or does not support the level.
    pub async fn upgrade(&self, level: Option<u64>) -> Result<UpgradeAnswer> {
        self.call_json(upgrade_request(level)).await
    }

    /// Predicts the effect of [`upgrade`](Self::upgrade), and changes nothing.
    ///
    /// # Errors
    /// Code `forbidden` unless the user is an administrator.
    pub async fn plan_upgrade(&self, level: Option<u64>) -> Result<UpgradePlan> {
        self.call_json(upgrade_request(level).dry_run()).await
    }
}

fn upgrade_request(level: Option<u64>) -> Request {
    let body = level.map_or_else(|| json!({}), |level| json!({"featureLevel": level}));
    Request::post("/api/cluster/upgrade", Safety::Idempotent).json(&body)
}
