//! Conversion of mongosh text to JSON.

use serde_json::json;

use super::CommandOutput;
use crate::client::JettraClient;
use crate::error::Result;
use crate::request::Request;
use crate::retry::Safety;

impl JettraClient {
    /// Converts a value in mongosh text, such as `{_id: ObjectId("…")}`, to the JSON that the database would store.
    ///
    /// # Errors
    /// Code `bad_request`, with the details `line` and `column`.
    pub async fn parse_value(&self, database: &str, text: &str) -> Result<String> {
        Ok(self.parse_text(database, text, false).await?.as_str().to_owned())
    }

    /// Converts a filter or a pipeline in mongosh text to JSON. Its dates stay typed even in a `json` database.
    ///
    /// # Errors
    /// Code `bad_request`, with the details `line` and `column`.
    pub async fn parse_query(&self, database: &str, text: &str) -> Result<String> {
        Ok(self.parse_text(database, text, true).await?.as_str().to_owned())
    }

    /// Like [`parse_query`](Self::parse_query) if `is_query`, and otherwise like [`parse_value`](Self::parse_value).
    /// The result also has the node's [warning](CommandOutput::warning).
    ///
    /// # Errors
    /// Code `bad_request`, with the details `line` and `column`.
    pub async fn parse_text(&self, database: &str, text: &str, is_query: bool) -> Result<CommandOutput> {
        let request = Request::post("/api/parse", Safety::Read).param("db", database);
        self.call_for_output(request.json(&json!({"text": text, "query": is_query}))).await
    }
}
