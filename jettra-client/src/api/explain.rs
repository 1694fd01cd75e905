//! The plans of queries, counts and pipelines.

use super::documents::count_pipeline;
use super::find::query;
use crate::client::JettraClient;
use crate::error::Result;
use crate::options::{QueryOptions, ReadOptions};
use crate::request::{Request, place};
use crate::retry::Safety;
use crate::wire::PlanReport;

impl JettraClient {
    /// Runs a query, and returns its plan, its cost and the rejected plans instead of the documents.
    ///
    /// # Errors
    /// Code `bad_request` if the filter, the sort order or the hint is invalid.
    pub async fn explain_query(&self, database: &str, collection: &str, options: &QueryOptions) -> Result<PlanReport> {
        self.call_json(query(database, collection, options, true)?.without_attempt_timeout()).await
    }

    /// Runs a count, and returns its plan and cost.
    ///
    /// # Errors
    /// Code `bad_request` if the filter is invalid.
    pub async fn explain_count(
        &self,
        database: &str,
        collection: &str,
        filter: Option<&str>,
        options: &ReadOptions,
    ) -> Result<PlanReport> {
        let request = place(Request::read("/api/count"), database, collection).maybe("filter", filter);
        if let Some(filter) = filter.filter(|_| !request.fits_in_url()) {
            return self.explain_aggregate(database, collection, count_pipeline(filter)?, options).await;
        }
        self.call_json(request.param("explain", "true").reading(options).without_attempt_timeout()).await
    }

    /// Runs a pipeline, and returns its plan and cost.
    ///
    /// # Errors
    /// As [`Collection::aggregate`](crate::Collection::aggregate).
    pub async fn explain_aggregate(
        &self,
        database: &str,
        collection: &str,
        pipeline: impl ToString,
        options: &ReadOptions,
    ) -> Result<PlanReport> {
        let request = place(Request::post("/api/aggregate", Safety::Read), database, collection).reading(options);
        self.call_json(request.param("explain", "true").bytes(pipeline.to_string().into()).without_attempt_timeout())
            .await
    }
}
