//! The HTTP side of the [write queue](crate::service::budgets::write_queue).

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures_util::future::BoxFuture;

use super::request::Query;
use super::response::HttpResponse;
use super::route::{Kind, Route};
use super::routes::{BATCH, BULK_SAVE, COMMAND, COMMIT};
use crate::limits;
use crate::service::budgets::write_queue::{Applicant, STANDING, Submitter};
use crate::sys::task;

/// Whether a request to the route may be a write that has to finish after a disconnect.
pub(super) fn may_outlive_client(route: &Route) -> bool {
    route.kind == Kind::WriteOne || [BULK_SAVE, BATCH, COMMAND, COMMIT].contains(&route.path)
}

/// Describes a write without parsing its body. `None` for other requests, and for a statement, which enters once it is parsed.
pub(super) fn applicant<'a>(route: &Route, query: &'a Query, body: &'a [u8]) -> Option<Applicant<'a>> {
    if route.kind != Kind::WriteOne && ![BULK_SAVE, BATCH].contains(&route.path) {
        return None;
    }
    let objects = || body.iter().filter(|byte| **byte == b'{').take(limits::BULK_DOCUMENTS).count();
    Some(Applicant {
        db: query.get("db").or_else(|| first_database(body)).unwrap_or_default(),
        bytes: body.len(),
        operations: if route.kind == Kind::WriteOne { 1 } else { objects() },
        ..Applicant::default()
    })
}

/// The first field `db` of a body. If that belongs to a document, the write only waits with another tenant of its user.
fn first_database(body: &[u8]) -> Option<&str> {
    let name = body.windows(4).position(|window| window == br#""db""#)?;
    str::from_utf8(body[name..].split(|byte| *byte == b'"').nth(3)?).ok()
}

/// The response to a request that may be a write. A disconnect drops it, and a task then takes over.
pub(super) struct Detachable {
    /// `None` once it has completed.
    pub response: Option<BoxFuture<'static, HttpResponse>>,
    pub submitter: Arc<Submitter>,
}

impl Future for Detachable {
    type Output = HttpResponse;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<HttpResponse> {
        let Some(response) = &mut self.response else { return Poll::Pending };
        let response = ready!(response.as_mut().poll(context));
        self.response = None;
        Poll::Ready(response)
    }
}

impl Drop for Detachable {
    fn drop(&mut self) {
        let Some(mut response) = self.response.take().filter(|_| !std::thread::panicking()) else { return };
        let submitter = self.submitter.clone();
        submitter.leave();

        task::spawn(async move {
            // A client may close right after sending, before its request is known to be a write.
            let has_ended = tokio::time::timeout(STANDING, &mut response).await.is_ok();
            if !has_ended && submitter.must_finish() {
                response.await;
            }
        });
    }
}
