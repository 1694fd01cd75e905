//! The one layer that every request passes: Host and Origin, principal, role, bounds, headers.

use std::sync::Arc;

use axum::http::header::{AUTHORIZATION, X_CONTENT_TYPE_OPTIONS};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, Response};
use futures_util::FutureExt as _;
use jettra_client::wire::ErrorCode;
use tokio::time::Instant;
use tracing::Instrument as _;

use crate::auth::{Basis, Origin, Principal, check_host, check_one_host, check_page, is_user_changed};
use crate::cluster::Call;
use crate::error::{Cause, Error, Result};
use crate::http::app::App;
use crate::http::audit::RequestAudit;
use crate::http::body;
use crate::http::conn::info::ConnectionInfo;
use crate::http::expected_cluster;
use crate::http::header_names::{INDEX, LEADER, NODE, REQUEST_ID, RESOURCE_POLICY, ROLE};
use crate::http::meter::Meter;
use crate::http::proxy::client as proxy;
use crate::http::request::{Query, Request, RequestHead, call};
use crate::http::response::{self, insert, insert_copy};
use crate::http::route::{Access, Kind, Route};
use crate::http::routes::health;
use crate::http::routes::system::LIVEZ;
use crate::http::span;
use crate::limits;
use crate::net::connection::Connection;
use crate::service::access::MONITOR;

/// Answers a request to a route.
pub(super) async fn serve(
    app: Arc<App>,
    meter: Arc<Meter>,
    request: axum::extract::Request,
) -> Response<axum::body::Body> {
    let (route, started) = (meter.route, Instant::now());
    let (parts, body) = request.into_parts();
    let id = app.request_ids.assign(&parts.headers);
    let span = span::of(route, &id, &parts);
    let expected = expected_cluster::of(&parts.headers).cloned();
    let (mut answered, known) = enter(&app, route, parts, body, &id).instrument(span).await;
    insert_copy(answered.headers_mut(), REQUEST_ID, &id);
    if !known && let Some(expected) = &expected {
        expected_cluster::confirm(&app, expected, answered.headers_mut());
    }
    meter.record(answered.status(), started.elapsed());
    finish(&app, answered, known)
}

/// Answers a request, and says whether the sender was let in.
async fn enter(
    app: &Arc<App>,
    route: &'static Route,
    parts: Parts,
    body: axum::body::Body,
    id: &str,
) -> (Response<axum::body::Body>, bool) {
    let mut known = false;
    // No route reads the body of a GET: it takes no memory while the request waits.
    let body = if route.method == Method::GET { axum::body::Body::empty() } else { body };
    let connection = ConnectionInfo::of(&parts).ok().map(|info| info.connection.clone());
    let mut audit = RequestAudit::new(&app.service.cluster, route, &parts);
    let entered = async {
        // Probes and pages do not need the state. A login does.
        if route.access != Access::Public || route.method != Method::GET {
            app.service.cluster.local.lifecycle.wait_started(app.service.config.request_timeout).await;
        }
        // Before authentication, so that another cluster's credentials do not count as a failed login.
        expected_cluster::check(app, expected_cluster::of(&parts.headers))?;
        check_one_host(&parts.headers)?;
        if route.kind != Kind::Page || route.access == Access::Machine {
            check_page(&parts.headers, authority(&parts))?;
        }
        let origin = origin(app, &parts, route.access == Access::Machine)?;
        audit.address = Some(origin.address);
        if route.access == Access::Public && route.path != LIVEZ {
            app.service.auth.check_public(&origin).await?;
        }
        let query = Query::parse(parts.uri.query().unwrap_or_default());
        let basis = query.as_ref().map_or(Basis::Cluster, |query| basis(route, query));
        let authorization = parts.headers.get(AUTHORIZATION).cloned();
        let principal = if route.access == Access::Public && route.method == Method::GET {
            let header = authorization.as_ref().and_then(|value| value.to_str().ok());
            app.service.auth.recognize(header, &origin).await.unwrap_or_else(Principal::nobody)
        } else {
            authenticate(app, route.access, authorization.as_ref(), &origin, basis).await?
        };
        audit.authenticated(&principal, ConnectionInfo::of(&parts)?);
        let principal = authorize(route.access, principal)?;
        span::note_user(&principal);
        if let Some(connection) = &connection
            && let Access::Role(_) = route.access
        {
            come_in(app, connection, &principal, authorization.is_some())?;
        }
        known = route.access != Access::Public || !principal.is_nobody();
        let mut query = query?;
        route.check(&query, &parts.headers)?;
        let path = percent_encoding::percent_decode_str(parts.uri.path()).decode_utf8();
        let path = path.map_err(|_| Error::bad_request("the path is not UTF-8"))?.into_owned();
        let call_of = |query: &Query| {
            call(query, &parts.headers, &principal, id, app.service.config.request_timeout)
                .map(|call| Call { address: Some(origin.address), ..call })
        };
        let mut call = call_of(&query)?;
        // A stranger may name a user and a password.
        let limit = match (route.access, &route.method) {
            (_, &Method::GET) => 0,
            (Access::Public, _) => limits::PUBLIC_BODY,
            _ => app.service.config.max_body_bytes,
        };
        // Strangers' bodies have a room of their own, so that they hold up strangers only; and questions no writes.
        let bodies = match (route.access, route.kind) {
            (Access::Public, _) => &app.public_bodies,
            // A command may write.
            (_, Kind::Read) if route.path != "/api/command" => &app.read_bodies,
            _ => &app.service.request_budget,
        };
        let (mut whole, mut upload) = (None, None);
        if route.kind == Kind::Upload {
            upload = Some(body);
        } else if limit > 0 {
            let network = (route.access == Access::Public).then(|| origin.network());
            let own = match &network {
                Some(network) => Some(body::Own { all: &app.service.quotas.unauthenticated, of: network, free: 0 }),
                None if app.service.quotas.bodies.exempts(&principal) => None,
                None => Some(body::Own { all: &app.service.quotas.bodies, of: &principal.name, free: body::SHORT }),
            };
            let read = body::read(bodies, own, &parts.headers, body, limit, limit).await;
            whole = Some(read.map_err(|e| match e.code() {
                ErrorCode::TooLarge if route.access == Access::Public => login_too_large(),
                _ => e,
            })?);
        }
        let mut bytes = whole.as_ref().map(|b| body::without_mark(&b.bytes)).unwrap_or_default();
        if route.body.move_parameters(route.parameter_names(), &mut bytes, &mut query)? {
            call = call_of(&query)?;
        }
        // A HEAD request is served as a GET, and the HTTP library drops the body.
        let head = RequestHead { method: route.method.clone(), path, query, headers: parts.headers };
        let deadline = call.deadline;
        let mut request = Request::new(head, bytes, origin.clone(), principal, call);
        *request.upload.get_mut() = upload;
        // Pages accept any parameters, so `tx` means nothing there.
        let answered = match proxy::transaction_owner(&app.service, &request).filter(|_| route.kind != Kind::Page) {
            // Boxed, to keep the future of every other request small.
            Some(owner) => Box::pin(proxy::to_owner(&app.service, &owner, &request)).await,
            None => {
                let run = || (route.handler)(app, &request);
                app.service.with_current_models(&request.context, run).await
            }
        };
        let answer = match answered {
            // A partly applied request keeps its error, which reports how much was written.
            Err(e) if is_user_changed(&e) && !e.has_cause(Cause::PartlyApplied) => {
                let again = authenticate(app, route.access, authorization.as_ref(), &origin, Basis::Cluster);
                let again = again.map(|principal| authorize(route.access, principal?)).boxed();
                let limit = deadline.saturating_duration_since(Instant::now());
                return Err(Box::pin(app.service.auth.error_for_changed_user(&e, limit, again)).await);
            }
            answered => answered?,
        };
        // What is public and changes something lets somebody in.
        known |= route.method != Method::GET;
        match &connection {
            // What everybody may read is part of the program and takes no memory of its own.
            Some(connection) => {
                let room = (route.access != Access::Public).then_some(&app.service.response_budget);
                answer.into_response_on(connection, room, route.method == Method::GET)
            }
            None => Ok(answer.into_response()),
        }
    };
    let answered = entered.await.map_err(|e| app.service.cluster.local.retryable_if_corrupt(e));
    audit.finish(answered.as_ref().err());
    let answered = answered.unwrap_or_else(|e| {
        span::of_failure(route, id).in_scope(|| response::error(e, &app.service.environment().random))
    });
    (answered, known)
}

/// The limit on bodies without credentials is fixed, so the error must not suggest raising `MaxBodyBytes`.
fn login_too_large() -> Error {
    let limit = limits::PUBLIC_BODY;
    Error::too_large(format!("a login body is limited to {limit} bytes: send only username and password"))
        .with("limit", limit as u64)
}

/// Notes what a connection's client has shown, and sends it away where it is on a place that is kept for others.
fn come_in(app: &App, connection: &Connection, principal: &Principal, has_shown: bool) -> Result<()> {
    connection.admit(principal, &app.service.quotas.connections, has_shown)
}

pub(super) fn authority(parts: &Parts) -> Option<&str> {
    parts.uri.authority().map(|authority| authority.as_str())
}

/// Where the request comes from. The name that this node was called by is looked at where somebody may be let in without
/// credentials: until there is a password, and where the route `is_open` to this machine.
pub(super) fn origin(app: &App, parts: &Parts, is_open: bool) -> Result<Origin> {
    let info = ConnectionInfo::of(parts)?;
    let origin = Origin::of(&info.far_end, &parts.headers).through(&app.service.config.trusted_proxies, &parts.headers);
    if !is_open && !app.service.auth.is_protected_mode() {
        return Ok(origin);
    }
    let is_own = |name: &str| {
        app.hosts.iter().any(|host| host == name) || app.service.cluster.membership.admission.was_reached_as(name)
    };
    Ok(origin.with_host(check_host(&parts.headers, authority(parts), info.ends.local, is_own)))
}

/// Whether the sender of a request to no route would be let in. Strangers are told nothing of the node.
pub(super) async fn is_known(app: &App, parts: &Parts) -> bool {
    let Ok(origin) = origin(app, parts, false) else { return false };
    let header = parts.headers.get(AUTHORIZATION).and_then(|v| v.to_str().ok());
    app.service.auth.principal(header, &origin, Basis::ThisNode).await.is_ok()
}

/// What the request is answered from, as its handler will see it.
fn basis(route: &Route, query: &Query) -> Basis {
    let is_own = route.method == Method::GET
        && match query.get("consistency") {
            Some(consistency) if route.kind == Kind::Read => consistency == "local",
            _ => route.kind != Kind::Read || route.path == health::EVENTS,
        };
    if is_own { Basis::ThisNode } else { Basis::Cluster }
}

async fn authenticate(
    app: &App,
    access: Access,
    authorization: Option<&HeaderValue>,
    origin: &Origin,
    basis: Basis,
) -> Result<Principal> {
    let is_open = match access {
        Access::Public => true,
        Access::Machine => app.service.config.metrics_public || origin.check_owner().await.is_ok(),
        Access::Role(_) => false,
    };
    if is_open {
        return Ok(Principal::nobody());
    }

    let header = authorization.map(|v| v.to_str());
    let header = header.transpose().map_err(|_| Error::unauthorized("the Authorization header is not readable"))?;
    app.service.auth.principal(header, origin, basis).await
}

/// Rejects an authenticated user who cannot use a route at all.
fn authorize(access: Access, principal: Principal) -> Result<Principal> {
    match access {
        Access::Machine if !principal.is_nobody() => principal.require(MONITOR)?,
        Access::Role(permission) => principal.require(permission)?,
        Access::Public | Access::Machine => {}
    }
    Ok(principal)
}

/// Adds what every answer carries, and what those are told of the node who were let in.
pub(super) fn finish(app: &App, mut response: Response<axum::body::Body>, known: bool) -> Response<axum::body::Body> {
    let headers = response.headers_mut();
    // An answer is what its type says, and for pages of this node alone.
    insert(headers, X_CONTENT_TYPE_OPTIONS, "nosniff");
    insert(headers, RESOURCE_POLICY, "same-origin");
    if !known {
        headers.remove(INDEX);
        return response;
    }
    expected_cluster::announce(app, headers);
    insert(headers, NODE, app.service.cluster.name());
    let (role, leader) = app.service.cluster.status.renderer.standing();
    insert(headers, ROLE, role.as_str());
    if let Some(consensus) = app.service.cluster.running()
        && !headers.contains_key(INDEX)
    {
        insert(headers, INDEX, consensus.applied_index().to_string());
    }
    if let Some((_, url)) = leader {
        insert(headers, LEADER, url);
    }
    response
}
