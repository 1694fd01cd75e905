//! The log level of a running node.

use reqwest::Method;
use serde_json::json;

use crate::client::JettraClient;
use crate::error::Result;
use crate::request::Request;
use crate::retry::Safety;
use crate::wire::LogLevel;

const PATH: &str = "/api/log-level";

/// # Settings and upgrades
impl JettraClient {
    /// The log level of a member, given by its id or URL. `None` selects the node that serves this client's reads.
    ///
    /// # Errors
    /// Code `forbidden` unless the user may monitor the cluster; `not_found` if there is no such member.
    pub async fn get_log_level(&self, node: Option<&str>) -> Result<LogLevel> {
        self.call_node(node, Request::read(PATH)).await
    }

    /// Sets a node's log level, such as `debug`, until the node restarts or reloads its configuration. With `None`,
    /// a failover changes another node; the result names it.
    ///
    /// # Errors
    /// Code `forbidden` unless the user is an administrator; `bad_request` for an invalid level.
    pub async fn set_log_level(&self, node: Option<&str>, level: &str) -> Result<LogLevel> {
        let request = Request { method: Method::PUT, ..Request::post(PATH, Safety::Idempotent) };
        self.call_node(node, request.json(&json!({"level": level}))).await
    }

    /// Restores a node's configured log level.
    ///
    /// # Errors
    /// Code `forbidden` unless the user is an administrator.
    pub async fn reset_log_level(&self, node: Option<&str>) -> Result<LogLevel> {
        self.call_node(node, Request::delete(PATH, Safety::Idempotent)).await
    }

    async fn call_node(&self, node: Option<&str>, mut request: Request) -> Result<LogLevel> {
        // A change would otherwise go to the leader.
        request.preferred_url = self.inner()?.pick(false, &[]);
        self.outside().call_json(request.maybe("node", node)).await
    }
}
