//! Pipelines over a collection.

use serde::de::DeserializeOwned;

use crate::client::JettraClient;
use crate::codec::Codec;
use crate::error::Result;
use crate::options::ReadOptions;
use crate::request::{Request, place};
use crate::retry::Safety;

impl JettraClient {
    /// Runs an aggregation pipeline on a collection and returns all results. The pipeline is an array of stages, such as
    /// `json!([{"$match":{"city":"Paris"}}])`.
    ///
    /// Prefer [`Collection::aggregate`](crate::Collection::aggregate).
    ///
    /// # Errors
    /// Code `bad_request` if a stage is invalid or unsupported, or `too_large` if a stage exceeds its memory limit; the
    /// message names the stage. [`Error::Decode`](crate::Error::Decode) if a result does not match `R`.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> jettra_client::Result<()> {
    /// # let node = jettra_client::testing::FakeNode::start().unwrap();
    /// # let client = node.client();
    /// use serde_json::{Value, json};
    ///
    /// client.save_document("shop", "users", r#"{"_id":"ada","city":"London"}"#).await?;
    /// let pipeline = json!([{"$match":{"city":"London"}}, {"$count":"n"}]);
    /// assert_eq!(client.aggregate::<Value>("shop", "users", pipeline).await?, [json!({"n":1})]);
    /// # Ok(())
    /// # }
    /// ```
    #[doc(hidden)]
    pub async fn aggregate<R: DeserializeOwned>(
        &self,
        database: &str,
        collection: &str,
        pipeline: impl ToString,
    ) -> Result<Vec<R>> {
        self.aggregate_with(database, collection, pipeline, &ReadOptions::new()).await
    }

    /// As [`aggregate`](JettraClient::aggregate), with options.
    ///
    /// Prefer [`Collection::aggregate`](crate::Collection::aggregate) with
    /// [`Collection::reading`](crate::Collection::reading).
    ///
    /// # Errors
    /// As [`aggregate`](JettraClient::aggregate).
    #[doc(hidden)]
    pub async fn aggregate_with<R: DeserializeOwned>(
        &self,
        database: &str,
        collection: &str,
        pipeline: impl ToString,
        options: &ReadOptions,
    ) -> Result<Vec<R>> {
        self.run_pipeline((database, collection), pipeline.to_string(), None, options, Codec::Json).await
    }

    pub(super) async fn run_pipeline<R: DeserializeOwned>(
        &self,
        (database, collection): (&str, &str),
        pipeline: String,
        collation: Option<&str>,
        options: &ReadOptions,
        codec: Codec,
    ) -> Result<Vec<R>> {
        let request = pipeline_request((database, collection), pipeline, collation, options);
        let name = request.name();
        let written = request.safety.is_write();
        let response = self.call(request).await?;
        codec.decode_result(&name, written, &response.body)
    }
}

pub(super) fn pipeline_request(
    (database, collection): (&str, &str),
    pipeline: String,
    collation: Option<&str>,
    options: &ReadOptions,
) -> Request {
    let safety = if may_write(&pipeline) { Safety::Numbered } else { Safety::Read };
    let request = place(Request::post("/api/aggregate", safety), database, collection).reading(options);
    request.maybe("collation", collation).bytes(pipeline.into()).without_attempt_timeout()
}

/// Whether JSON or mongosh text has `$out` or `$merge` as a key. Such a pipeline is numbered, so that a retry writes once.
pub(super) fn may_write(pipeline: &str) -> bool {
    let is_key = |rest: &str| rest.trim_start_matches(['"', '\'']).trim_start().starts_with(':');
    ["$out", "$merge"].into_iter().any(|stage| pipeline.split(stage).skip(1).any(is_key))
}
