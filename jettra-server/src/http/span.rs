//! The tracing spans that identify a request in the logs of every node that it reaches.
//!
//! Each request has an id, which is the client's `X-Request-Id` or a generated one. The response and any forwarded work
//! carry the id, and log lines are written in a span that includes it. A search for the id therefore finds the request on
//! all nodes.

use std::net::SocketAddr;

use tracing::Span;
use tracing::field::Empty;

use crate::auth::Principal;
use crate::http::route::{Kind, Route};

/// Creates the span of a request. Reads and single-document writes are frequent and rarely log, so their spans exist only
/// at the debug level.
pub(super) fn of(route: &Route, id: &str, peer: SocketAddr) -> Span {
    let (method, path) = (route.method.as_str(), route.path);
    match route.kind {
        Kind::Page | Kind::Plain | Kind::Read | Kind::WriteOne => {
            tracing::debug_span!("request", id, method, path, from = peer.to_string(), user = Empty)
        }
        Kind::Write | Kind::Upload | Kind::Membership => {
            tracing::info_span!("request", id, method, path, from = peer.to_string(), user = Empty)
        }
    }
}

/// Creates a span in which to log a request's failure, unless the request already has one.
pub(super) fn of_failure(route: &Route, id: &str) -> Span {
    if !Span::current().is_none() {
        return Span::none();
    }
    tracing::info_span!("request", id, method = route.method.as_str(), path = route.path)
}

/// Records the user's name in the current span.
pub(super) fn note_user(principal: &Principal) {
    Span::current().record("user", principal.name.as_str());
}
