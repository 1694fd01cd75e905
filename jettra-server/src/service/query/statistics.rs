//! Lets a running plan read `$collStats` and `$indexStats`.

use std::sync::Arc;

use tokio::time::Instant;

use crate::document::{CollectionName, DatabaseName};
use crate::error::Error;
use crate::query::logical::Report;
use crate::query::views::Reporter;
use crate::service::context::Context;
use crate::service::shared::Service;

/// `None` in a transaction, whose snapshot has no statistics.
#[allow(clippy::disallowed_methods, reason = "statistics stages are not simulated")]
pub(super) fn reporter(service: &Service, context: &Context, db: &DatabaseName) -> Option<Arc<Reporter>> {
    let source = service.statistics.get().filter(|_| context.transaction.is_none())?.clone();
    let timeout = service.config.request_timeout;
    let context = context.clone();
    let db = db.clone();

    Some(Arc::new(move |collection: &str, report: &Report| {
        let source = source.upgrade().ok_or_else(|| Error::unavailable("this node is stopping: use another node"))?;
        let namespace = (db.clone(), CollectionName::parse(collection)?);

        // A cursor outlasts the request that opened it.
        let mut context = context.clone();
        context.call.deadline = Instant::now() + timeout;
        tokio::runtime::Handle::current().block_on(source.rows(&context, &namespace, report))
    }))
}
