//! The request middleware: checks `Host` and `Origin`, authenticates, authorizes, applies limits and adds headers.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, HttpBody as _};
use axum::http::header::{AUTHORIZATION, X_CONTENT_TYPE_OPTIONS};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method};
use futures_util::FutureExt as _;
use jettra_client::wire::ErrorCode;
use tokio::time::Instant;
use tracing::Instrument as _;

use crate::auth::{Basis, Origin, Principal, check_host, check_one_host, check_page, is_user_changed};
use crate::error::{Cause, Error, Result};
use crate::http::app::App;
use crate::http::audit::RequestAudit;
use crate::http::body;
use crate::http::body_fields::move_parameters;
use crate::http::conn::info::ConnectionInfo;
use crate::http::header_names::{CLUSTER, EXPECTED_CLUSTER, INDEX, LEADER, NODE, REQUEST_ID, RESOURCE_POLICY, ROLE};
use crate::http::meter::Meter;
use crate::http::proxy::client as proxy;
use crate::http::queued;
use crate::http::request::{self, Query, Request, RequestHead};
use crate::http::response::{self, HttpResponse, Response, insert, insert_copy};
use crate::http::route::{Access, Kind, Route};
use crate::http::routes::cluster::REGISTER_PATH;
use crate::http::routes::system::LIVEZ;
use crate::http::routes::{COMMAND, health};
use crate::http::span;
use crate::limits;
use crate::service::access::MONITOR;
use crate::service::budgets::permit::Payer;
use crate::service::budgets::write_queue::{Applicant, Submitter};
use crate::sys::memory::Class;

/// Serves a request to a route.
pub(super) async fn serve(
    app: Arc<App>,
    meter: Arc<Meter>,
    info: Arc<ConnectionInfo>,
    submitter: Option<Arc<Submitter>>,
    mut parts: Parts,
    body: Body,
) -> HttpResponse {
    let route = meter.route;
    let started = Instant::now();
    let id = app.request_ids.assign(&parts.headers);
    let span = span::of(route, &id, info.ends.peer);
    let expected = expected_cluster(&parts.headers).cloned();

    let audit = RequestAudit::new(&app.service.cluster, route, &parts, info.ends.peer);
    let mut exchange =
        Exchange { app: &app, route, info: &info, id: &id, expected: expected.as_ref(), audit, is_known: false };
    // Pinned first, because `instrument` would copy the large future.
    let result = pin!(exchange.run(submitter, &mut parts, body)).instrument(span.clone()).await;
    let response = span.in_scope(|| exchange.respond(result));

    meter.record(response.status(), started.elapsed());
    response
}

/// One request, from its head to its response.
struct Exchange<'a> {
    app: &'a Arc<App>,
    route: &'static Route,
    info: &'a ConnectionInfo,
    id: &'a str,
    /// The cluster that the request names.
    expected: Option<&'a HeaderValue>,
    audit: RequestAudit<'a>,
    /// Whether the caller is authenticated, and may learn about this node.
    is_known: bool,
}

/// The result of checking a request's head.
struct Admitted {
    origin: Origin,
    principal: Principal,
    query: Query,
}

impl Exchange<'_> {
    async fn run(&mut self, submitter: Option<Arc<Submitter>>, parts: &mut Parts, body: Body) -> Result<HttpResponse> {
        let route = self.route;
        // The body of a GET is read only to reject it. Pages and probes ignore theirs.
        let is_read = route.method != Method::GET || (route.kind != Kind::Page && !body.is_end_stream());
        let body = is_read.then_some(body);

        let admitted = self.admit(parts).await?;
        let (mut request, mut reserved) = self.read_request(admitted, parts, body).await?;
        request.context.submitter = submitter;

        let mut _started = None;
        if let Some(applicant) = queued::applicant(route, &request.query, &request.body) {
            let permit = reserved.as_mut().and_then(|body| body.permit.as_mut());
            _started =
                Some(self.app.service.admit_write(&mut request.context, Applicant { permit, ..applicant }).await?);
        }
        let response = self.call_handler(&request).await?;

        // A public route that changes something is a login.
        self.is_known |= route.method != Method::GET;
        // Public responses are a part of the program, and take no memory of their own.
        let service = (route.access != Access::Public).then_some(&**self.app.service);
        response.into_response_on(&self.info.connection, service, request.headers)
    }

    /// Checks the request's origin, user and parameters.
    async fn admit(&mut self, parts: &Parts) -> Result<Admitted> {
        let service = &self.app.service;
        let route = self.route;
        // Probes and pages do not need the state. A login does.
        let is_public_read = route.access == Access::Public && route.method == Method::GET;
        if !is_public_read {
            service.cluster.local.lifecycle.wait_started(service.config.request_timeout).await;
            if service.cluster.local.upgrade.is_pending() && !is_served_during_upgrade(self.app, route) {
                service.cluster.local.upgrade.wait_until_complete(service.config.request_timeout).await?;
            }
        }

        // Before authentication, so that another cluster's credentials do not count as a failed login.
        check_cluster(self.app, self.expected)?;
        check_one_host(&parts.headers)?;
        if route.kind != Kind::Page || route.access == Access::Machine {
            check_page(&parts.headers, authority(parts))?;
        }
        let origin = origin(self.app, self.info, parts, route.access == Access::Machine);
        self.audit.address = Some(origin.address);
        if route.access == Access::Public && route.path != LIVEZ {
            service.auth.check_public(&origin).await?;
        }

        let query = Query::parse(parts.uri.query().unwrap_or_default());
        let authorization = parts.headers.get(AUTHORIZATION);
        let principal = if is_public_read {
            let header = authorization.and_then(|value| value.to_str().ok());
            service.auth.recognize(header, &origin).await.unwrap_or_else(Principal::nobody)
        } else {
            let basis = query.as_ref().map_or(Basis::Cluster, |query| basis(self.app, route, query));
            authenticate(self.app, route.access, authorization, &origin, basis).await?
        };
        self.audit.authenticated(&principal, self.info);

        let principal = authorize(route.access, principal)?;
        span::note_user(&principal);
        if let Access::Role(_) = route.access {
            self.info.connection.admit(&principal, &service.quotas.connections, authorization.is_some())?;
        }
        self.is_known = route.access != Access::Public || !principal.is_nobody();

        let query = query?;
        route.check(&query, &parts.headers)?;
        Ok(Admitted { origin, principal, query })
    }

    /// Builds the handler's request, which takes the headers. Its body stays reserved until the second result is dropped.
    async fn read_request(
        &self,
        admitted: Admitted,
        parts: &mut Parts,
        mut body: Option<Body>,
    ) -> Result<(Request, Option<body::Body>)> {
        let Admitted { origin, principal, mut query } = admitted;
        let route = self.route;
        let path = percent_encoding::percent_decode_str(parts.uri.path()).decode_utf8();
        let path = path.map_err(|_| Error::bad_request("the path is not UTF-8"))?.into_owned();
        let headers = std::mem::take(&mut parts.headers);

        // The deadline includes the wait for the body's memory, but not that for its bytes.
        let timeout = self.app.service.config.request_timeout;
        let mut call = request::call(&query, &headers, &principal, self.id, timeout)?;

        let upload = body.take_if(|_| route.kind == Kind::Upload);
        let whole = match body {
            Some(body) => Some(self.read_body(body, &headers, &origin, &principal, call.left()).await?),
            None => None,
        };
        call.deadline += whole.as_ref().map_or(Duration::ZERO, |whole| whole.upload_time);
        let mut bytes = whole.as_ref().map(|whole| body::strip_bom(&whole.bytes)).unwrap_or_default();
        if move_parameters(route, &mut bytes, &mut query)? {
            call = request::call(&query, &headers, &principal, self.id, timeout)?;
        }
        route.check_not_empty(&query)?;
        call.address = Some(origin.address);

        // A HEAD request is served as a GET, and the HTTP library drops the body.
        let head = RequestHead { method: route.method.clone(), path, query, headers };
        let mut request = Request::new(head, bytes, origin, principal, call).with_key();
        *request.upload.get_mut() = upload;
        Ok((request, whole))
    }

    /// Reads a body within its memory budget. Logins and reads have their own, so that they cannot block writes.
    async fn read_body(
        &self,
        body: Body,
        headers: &HeaderMap,
        origin: &Origin,
        principal: &Principal,
        time_left: Duration,
    ) -> Result<body::Body> {
        let service = &self.app.service;
        if self.route.access == Access::Public {
            let network = origin.network();
            let payer =
                Payer { service, class: Class::Login, quota: Some((&service.quotas.unauthenticated, &network)) };
            let read = body::read(payer, headers, body, limits::PUBLIC_BODY, Duration::ZERO).await;
            return read.map_err(|e| if e.code() == ErrorCode::TooLarge { login_too_large() } else { e });
        }

        // A command may write.
        let is_read = self.route.kind == Kind::Read && self.route.path != COMMAND;
        let class = if is_read { Class::ReadRequest } else { Class::Request };
        let payer = Payer { service, class, quota: service.quotas.bodies.of(principal) };
        // The request needs the rest of its time to run.
        body::read(payer, headers, body, service.config.max_body_bytes, time_left / 2).await
    }

    /// Runs the request here or on the owner of its transaction. Rare branches are boxed, to keep the future small.
    async fn call_handler(&self, request: &Request) -> Result<Response> {
        let app = self.app;
        let route = self.route;
        // Pages accept any parameters, so `tx` means nothing there.
        let result = match proxy::cursor_owner(&app.service, request).filter(|_| route.kind != Kind::Page) {
            Some(owner) => Box::pin(proxy::to_owner(&app.service, &owner, request)).await,
            None => {
                let run = || (route.handler)(app, request);
                app.service.with_current_models(&request.context, run).await
            }
        };

        match result {
            // A partly applied request keeps its error, which reports how much was written.
            Err(e) if is_user_changed(&e) && !e.has_cause(Cause::PartlyApplied) => {
                let authorization = request.headers.get(AUTHORIZATION);
                let again = authenticate(app, route.access, authorization, &request.origin, Basis::Cluster);
                let again = again.map(|principal| authorize(route.access, principal?)).boxed();
                Err(Box::pin(app.service.auth.error_for_changed_user(&e, request.context.call.left(), again)).await)
            }
            result => result,
        }
    }

    /// Audits the result, and adds the common headers.
    fn respond(self, result: Result<HttpResponse>) -> HttpResponse {
        let service = &self.app.service;
        let local = &service.cluster.local;
        let result = result.map_err(|e| local.explain_own_wait(local.retryable_if_corrupt(e)));
        self.audit.finish(result.as_ref().err());

        let mut response = result.unwrap_or_else(|e| {
            span::of_failure(self.route, self.id).in_scope(|| response::error(e, &service.environment().random))
        });
        insert_copy(response.headers_mut(), REQUEST_ID, self.id);
        if !self.is_known
            && let Some(expected) = self.expected
        {
            confirm_cluster(self.app, expected, response.headers_mut());
        }
        finish(self.app, response, self.is_known)
    }
}

/// Whether an operator needs `route` to observe the upgrade of an old data directory, or to confirm a move during it.
fn is_served_during_upgrade(app: &App, route: &Route) -> bool {
    route.access == Access::Machine
        || route.path == health::DOCTOR
        || (route.path == REGISTER_PATH && !app.service.cluster.local.moves.waiting().is_empty())
}

/// The limit on bodies without credentials is fixed, so the error must not suggest raising `MaxBodyBytes`.
fn login_too_large() -> Error {
    let limit = limits::PUBLIC_BODY;
    Error::too_large(format!("a login body is limited to {limit} bytes: send only username and password"))
        .with("limit", limit as u64)
}

pub(super) fn authority(parts: &Parts) -> Option<&str> {
    parts.uri.authority().map(|authority| authority.as_str())
}

/// Determines the origin of a request. `Host` is checked only if the request may be admitted without credentials: in
/// protected mode, or if the route `is_open` to local clients.
pub(super) fn origin(app: &App, info: &ConnectionInfo, parts: &Parts, is_open: bool) -> Origin {
    let origin = Origin::of(&info.far_end, &parts.headers).through(&app.service.config.trusted_proxies, &parts.headers);
    if !is_open && !app.service.auth.is_protected_mode() {
        return origin;
    }
    let is_own = |name: &str| {
        app.hosts.iter().any(|host| host == name) || app.service.cluster.membership.admission.was_reached_as(name)
    };
    origin.with_host(check_host(&parts.headers, authority(parts), info.ends.local, is_own))
}

/// Whether a request that matches no route is authenticated. If not, the response must reveal nothing about the node.
pub(super) async fn is_known(app: &App, parts: &Parts) -> bool {
    let Ok(info) = ConnectionInfo::of(parts) else { return false };
    let origin = origin(app, info, parts, false);
    let header = parts.headers.get(AUTHORIZATION).and_then(|v| v.to_str().ok());
    app.service.auth.principal(header, &origin, Basis::ThisNode).await.is_ok()
}

/// Decides whether the local copy of the users is enough to authenticate the request, matching the handler's consistency.
fn basis(app: &App, route: &Route, query: &Query) -> Basis {
    // There may be no leader until a move is confirmed. The leader checks the permission again before it changes anything.
    if route.path == REGISTER_PATH && !app.service.cluster.local.moves.waiting().is_empty() {
        return Basis::ThisNode;
    }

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

/// Adds the security headers, and for an authenticated (`known`) client the headers that describe the node.
pub(super) fn finish(app: &App, mut response: HttpResponse, known: bool) -> HttpResponse {
    let headers = response.headers_mut();
    // Forbid browsers to sniff the content type, and other origins to embed the response.
    headers.insert(X_CONTENT_TYPE_OPTIONS, const { HeaderValue::from_static("nosniff") });
    headers.insert(RESOURCE_POLICY, const { HeaderValue::from_static("same-origin") });
    if !known {
        headers.remove(INDEX);
        return response;
    }
    announce_cluster(app, headers);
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

/// Rejects a request for another cluster. A node without a cluster has no data, and reports that itself.
fn check_cluster(app: &App, expected: Option<&HeaderValue>) -> Result<()> {
    let Some(expected) = expected else { return Ok(()) };
    if own_cluster_id(app).is_none_or(|own| own == *expected) {
        return Ok(());
    }

    let message = "this node belongs to another cluster than the header Jettra-Cluster names: check the URL";
    Err(Error::unavailable(message).with("otherCluster", true))
}

/// The header `Jettra-Cluster`, with which a client names the only cluster that may execute its request.
fn expected_cluster(request: &HeaderMap) -> Option<&HeaderValue> {
    request.get(EXPECTED_CLUSTER)
}

/// Confirms the cluster to an unauthenticated caller, who learns only an id that it has sent.
fn confirm_cluster(app: &App, expected: &HeaderValue, response: &mut HeaderMap) {
    if let Some(own) = own_cluster_id(app).filter(|own| own == expected) {
        response.insert(CLUSTER, own);
    }
}

/// Names the cluster to an authenticated caller.
fn announce_cluster(app: &App, response: &mut HeaderMap) {
    if let Some(own) = own_cluster_id(app) {
        response.insert(CLUSTER, own);
    }
}

fn own_cluster_id(app: &App) -> Option<HeaderValue> {
    HeaderValue::try_from(app.service.cluster.local.identity.cluster_id()?).ok()
}
