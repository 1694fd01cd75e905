//! The interface through which a protocol supplies the rows of `$collStats` and `$indexStats`.

use bytes::Bytes;
use futures_util::future::BoxFuture;

use crate::error::Result;
use crate::query::logical::Report;
use crate::service::context::{Context, Namespace};

/// The protocol that defines the rows of these stages, and measures their latencies.
pub trait StatisticsSource: Send + Sync {
    /// The rows in the value model of the database. It must not need a query thread.
    fn rows<'a>(
        &'a self,
        context: &'a Context,
        namespace: &'a Namespace,
        report: &'a Report,
    ) -> BoxFuture<'a, Result<Vec<Bytes>>>;
}
