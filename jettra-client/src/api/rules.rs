//! Checks of validation rules.

use crate::client::JettraClient;
use crate::error::Result;
use crate::request::Request;
use crate::retry::Safety;
use crate::wire::RulesChecked;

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
}
