//! Checks of validation rules, and atomic batches given as JSON text.

use reqwest::Method;

use crate::client::JettraClient;
use crate::error::Result;
use crate::request::Request;
use crate::retry::Safety;
use crate::wire::{BatchWritten, RulesChecked};

impl JettraClient {
    /// Finds the documents of a database that violate its validation rules, without changing anything. To test other rules
    /// before you store them, pass `rules` in the format of a document of `_rules`.
    ///
    /// # Errors
    /// Code `bad_request` if `rules` is invalid.
    pub async fn check_rules(&self, database: &str, rules: Option<&str>) -> Result<RulesChecked> {
        let request = Request::post("/api/rules/check", Safety::Read).param("db", database);
        let rules = rules.unwrap_or_default().as_bytes().to_vec();
        self.call_json(request.bytes(rules.into())).await
    }

    /// Atomically applies a batch of operations, which may span databases and collections. The batch has the form
    /// `{"operations":[{"op":"save","db":"shop","col":"orders","doc":{…}}, …]}`, and `op` is `save`, `replace`, `patch`,
    /// `delete` or `check`.
    ///
    /// Prefer [`JettraClient::write_batch`].
    ///
    /// # Errors
    /// Code `conflict` if a condition fails or a unique index is violated; `validation_failed` if a rule is violated. The
    /// detail `operation` is the position of the failed operation, counted from 0.
    #[doc(hidden)]
    pub async fn batch(&self, operations: impl ToString) -> Result<BatchWritten> {
        let request = Request::write(Method::POST, "/api/batch").bytes(operations.to_string().into());
        self.call_json(request).await
    }
}
