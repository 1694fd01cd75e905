//! Pipelines over a collection.

use serde::de::DeserializeOwned;

use crate::client::JettraClient;
use crate::codec::Codec;
use crate::error::Result;
use crate::options::ReadOptions;
use crate::request::{Request, place};
use crate::retry::Safety;

impl JettraClient {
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
