//! What a request is called in the log, on every node that it reaches.
//!
//! Each request has an id: the client's own `X-Request-Id`, or a fresh one. The answer carries it, work that is forwarded
//! takes it along, and every line that is logged on the way stands in a span with it. So one search for an id shows the
//! request on all nodes.

use std::net::SocketAddr;

use tracing::Span;
use tracing::field::Empty;

use crate::auth::Principal;
use crate::http::route::{Kind, Route};

/// The span of a request. Reads and writes of one document are many and log little: theirs is there where the log is for
/// debugging.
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

/// The span in which a request's failure is told, where it has none yet.
pub(super) fn of_failure(route: &Route, id: &str) -> Span {
    if !Span::current().is_none() {
        return Span::none();
    }
    tracing::info_span!("request", id, method = route.method.as_str(), path = route.path)
}

/// Notes in the request's span who asks.
pub(super) fn note_user(principal: &Principal) {
    Span::current().record("user", principal.name.as_str());
}
