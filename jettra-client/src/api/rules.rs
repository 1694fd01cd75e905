//! Rules, and writes that belong together.

use reqwest::Method;

use crate::client::JettraClient;
use crate::error::Result;
use crate::request::Request;
use crate::retry::Safety;
use crate::wire::{BatchWritten, RulesChecked};

impl JettraClient {
    /// The documents of a database that break its rules; or those that would break `rules`, a document as it stands in `_rules`.
    /// Changes nothing.
    ///
    /// # Errors
    /// Code `bad_request` for rules that are none.
    pub async fn check_rules(&self, database: &str, rules: Option<&str>) -> Result<RulesChecked> {
        let request = Request::post("/api/rules/check", Safety::Read).param("db", database);
        let rules = rules.unwrap_or_default().as_bytes().to_vec();
        self.call_json(request.bytes(rules.into())).await
    }

    /// Writes documents of any databases and collections, all or none:
    /// `{"operations":[{"op":"save","db":"shop","col":"orders","doc":{…}}, …]}` with `save`, `replace`, `patch`, `delete` and `check`.
    ///
    /// Prefer [`JettraClient::write_batch`].
    ///
    /// # Errors
    /// Code `conflict` or `validation_failed` where one of them cannot be; the details name the `operation`.
    pub async fn batch(&self, operations: impl ToString) -> Result<BatchWritten> {
        let request = Request::write(Method::POST, "/api/batch").bytes(operations.to_string().into());
        self.call_json(request).await
    }
}
