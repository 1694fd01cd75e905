//! Probes, metrics, the configuration and the log level.

use std::sync::Arc;

use jettra_client::wire::Role;

use crate::error::{Error, Result};
use crate::http::app::App;
use crate::http::body_fields::BodyKind;
use crate::http::proxy::client as proxy;
use crate::http::request::Request;
use crate::http::request_bodies::LogLevelRequest;
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::service::access::{ADMINISTER, MONITOR};
use crate::service::admin;
use crate::service::admin::{health, log_level};

/// The liveness probe.
pub const LIVEZ: &str = "/livez";

pub(super) const ROUTES: &[Route] = &[
    route!(GET "/livez", Access::Public, Page, [], livez),
    route!(GET "/readyz", Access::Public, Page, [], readyz),
    route!(GET "/leaderz", Access::Public, Page, [], leaderz),
    route!(GET "/metrics", Access::Machine, Plain, [], prometheus),
    route!(GET "/api/metrics", Access::Machine, Plain, [], machine),
    route!(GET "/api/config", Access::Role(MONITOR), Plain, [], config),
    route!(GET "/api/log-level", Access::Role(MONITOR), Plain, ["node?"], get_log_level),
    route!(PUT "/api/log-level", Access::Role(ADMINISTER), Plain, ["node?"], set_log_level, BodyKind::strict::<LogLevelRequest>()),
    route!(DELETE "/api/log-level", Access::Role(ADMINISTER), Plain, ["node?"], reset_log_level),
];

const TEXT: &str = "text/plain; charset=utf-8";

async fn livez(_: &Arc<App>, _: &Request) -> Result<Response> {
    Ok(Response::raw(TEXT, "ok\n".into()))
}

async fn readyz(app: &Arc<App>, request: &Request) -> Result<Response> {
    // Unauthenticated clients learn which check fails, but no ids or addresses.
    probe_response(readiness_report(app, !request.context.principal.is_nobody()).await)
}

async fn leaderz(app: &Arc<App>, _: &Request) -> Result<Response> {
    probe_response(leadership_report(app).await)
}

fn probe_response(report: Result<String, String>) -> Result<Response> {
    report.map(|text| Response::raw(TEXT, text.into())).map_err(|text| Error::unavailable(text.trim_end()))
}

/// One line per readiness check, as an error if the node is not ready.
pub async fn readiness_report(app: &App, shows_details: bool) -> Result<String, String> {
    let (mut text, mut is_ready) = (String::new(), true);
    for health::Check { name, is_required, result } in health::readiness(&app.service).await {
        let (mark, details) = match result {
            Ok(details) => ('+', details),
            Err(details) => (if is_required { '-' } else { '!' }, details),
        };
        is_ready &= mark != '-';
        text += &if shows_details { format!("[{mark}] {name}: {details}\n") } else { format!("[{mark}] {name}\n") };
    }
    if is_ready { Ok(text) } else { Err(text) }
}

/// Succeeds if this node is ready and leads a majority.
pub async fn leadership_report(app: &App) -> Result<String, String> {
    // Readiness may wait, so the role is read afterwards.
    readiness_report(app, false).await?;
    match app.service.cluster.status.renderer.standing() {
        (Role::Leader, _) => Ok("ok\n".to_owned()),
        _ => Err("this node is not the leader\n".to_owned()),
    }
}

async fn prometheus(app: &Arc<App>, _: &Request) -> Result<Response> {
    let text = app.render_metrics().await?;
    Ok(Response::raw("text/plain; version=0.0.4; charset=utf-8", text.into()))
}

async fn machine(app: &Arc<App>, _: &Request) -> Result<Response> {
    Response::json(&app.service.cluster.status.machines.own().await)
}

async fn config(app: &Arc<App>, request: &Request) -> Result<Response> {
    Response::json(&admin::configuration(&app.service, &request.context)?)
}

async fn get_log_level(app: &Arc<App>, request: &Request) -> Result<Response> {
    if let Some(member) = proxy::other_member(&app.service, request)? {
        return proxy::to_member(&app.service, &member, request, request.context.call.left()).await;
    }
    Response::json(&log_level::get(&app.service, &request.context)?)
}

async fn set_log_level(app: &Arc<App>, request: &Request) -> Result<Response> {
    if let Some(member) = proxy::other_member(&app.service, request)? {
        return proxy::to_member(&app.service, &member, request, request.context.call.left()).await;
    }
    let LogLevelRequest { level } = request.json()?;
    Response::json(&log_level::set(&app.service, &request.context, Some(&level))?)
}

async fn reset_log_level(app: &Arc<App>, request: &Request) -> Result<Response> {
    if let Some(member) = proxy::other_member(&app.service, request)? {
        return proxy::to_member(&app.service, &member, request, request.context.call.left()).await;
    }
    Response::json(&log_level::set(&app.service, &request.context, None)?)
}
