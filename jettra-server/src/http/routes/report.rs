//! `GET /api/cluster/report`: the responses of one node's diagnostic routes, for a bug report.
//!
//! Each section is a request of its own. A stalled part of the node therefore costs only its section.

use std::sync::Arc;
use std::time::Duration;

use axum::http::Method;
use futures_util::future::join_all;
use jettra_client::wire::NodeReport;
use serde_json::Value;

use super::{cluster, health, system};
use crate::cluster::BEFORE_DOCUMENT_IDS;
use crate::error::{Error, Result};
use crate::http::app::App;
use crate::http::proxy::client as proxy;
use crate::http::request::Request;
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::service::access::MONITOR;
use crate::state::MemberDoc;

pub(super) const ROUTES: &[Route] =
    &[route!(GET "/api/cluster/report", Access::Role(MONITOR), Plain, ["node?"], report)];

const SECTION_TIMEOUT: Duration = Duration::from_secs(5);

/// One part of a report. Its route must work without a leader, and return neither secrets nor documents.
struct Section {
    name: &'static str,
    path: &'static str,
    parameters: &'static [(&'static str, &'static str)],
    render: fn(Result<Response>) -> Result<Value>,
}

const SECTIONS: &[Section] = &[
    Section { name: "status", path: "/api/cluster", parameters: &[], render: json },
    Section { name: "readiness", path: "/readyz", parameters: &[], render: checks },
    Section { name: "doctor", path: "/api/cluster/doctor", parameters: &[], render: json },
    Section { name: "autopilot", path: "/api/cluster/autopilot", parameters: &[], render: json },
    Section { name: "config", path: "/api/config", parameters: &[], render: json },
    Section { name: "settings", path: "/api/cluster/settings", parameters: &[("consistency", "local")], render: json },
    Section { name: "machine", path: "/api/metrics", parameters: &[], render: json },
    Section { name: "events", path: health::EVENTS, parameters: &[("order", "desc"), ("limit", "1000")], render: json },
    Section { name: "metrics", path: "/metrics", parameters: &[], render: samples },
];

async fn report(app: &Arc<App>, request: &Request) -> Result<Response> {
    let own = &app.service.cluster;
    let member = proxy::other_member(&app.service, request)?;
    let mut report = match &member {
        Some(member) => NodeReport::new(&member.id, &member.url),
        None => NodeReport::new(own.name(), own.url()),
    };
    report.relayed_by = member.is_some().then(|| own.name());

    let mut requests = Vec::new();
    for section in SECTIONS {
        requests.push(collect(app, request, member.as_ref(), section));
    }
    let results = join_all(requests).await;

    for (section, result) in SECTIONS.iter().zip(results) {
        let name = section.name.to_owned();
        match result {
            Ok(value) => drop(report.sections.insert(name, value)),
            Err(error) => drop(report.errors.insert(name, error.message().to_string())),
        }
    }
    Response::json(&report)
}

/// Requests a section from `member`, or from this node.
async fn collect(app: &Arc<App>, request: &Request, member: Option<&MemberDoc>, section: &Section) -> Result<Value> {
    // A subrequest does not pass the middleware, which checks this for other requests.
    let route = route_of(section)?;
    if let Access::Role(permission) = route.access {
        request.context.principal.require(permission)?;
    }

    let request = request.subrequest(section.path, section.parameters);
    let limit = SECTION_TIMEOUT.min(request.context.call.left());
    let response = match member {
        Some(member) => proxy::to_member(&app.service, member, &request, limit).await,
        None => tokio::time::timeout(limit, (route.handler)(app, &request))
            .await
            .map_err(|_elapsed| Error::unavailable(format!("no response within {} ms", limit.as_millis())))?,
    };
    (section.render)(response)
}

fn route_of(section: &Section) -> Result<&'static Route> {
    let mut routes = [cluster::ROUTES, health::ROUTES, system::ROUTES].into_iter().flatten();
    let route = routes.find(|route| route.method == Method::GET && route.path == section.path);
    route.ok_or_else(|| Error::internal(format!("there is no route {}", section.path)))
}

fn text(response: Result<Response>) -> Result<String> {
    let response = response?;
    let body = response.whole().ok_or_else(|| Error::internal("the response is a stream"))?;
    Ok(String::from_utf8_lossy(body).into_owned())
}

fn json(response: Result<Response>) -> Result<Value> {
    let mut value =
        jettra_client::json::to_value(&text(response)?).map_err(|error| Error::internal(error.to_string()))?;
    remove_document_ids(&mut value);
    Ok(value)
}

fn checks(response: Result<Response>) -> Result<Value> {
    match text(response) {
        // A node that is not ready lists its checks in the error.
        Err(error) if error.message().contains("[-] ") => Ok(error.message().lines().collect()),
        checks => Ok(checks?.lines().collect()),
    }
}

/// The lines of a Prometheus scrape, without the comments.
fn samples(response: Result<Response>) -> Result<Value> {
    Ok(text(response)?.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).collect())
}

/// Removes the document ids that older releases put into some events and findings.
fn remove_document_ids(value: &mut Value) {
    match value {
        Value::String(text) => text.truncate(text.find(BEFORE_DOCUMENT_IDS).unwrap_or(text.len())),
        Value::Array(items) => items.iter_mut().for_each(remove_document_ids),
        Value::Object(fields) => fields.values_mut().for_each(remove_document_ids),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_alarm_loses_its_document_ids() {
        let stored = r#"[{"message":"a rule is not enforced, because documents ada and bob are equal"}]"#;
        let reported = json(Ok(Response::raw_json(stored.into()))).unwrap();
        assert_eq!(reported[0]["message"], "a rule is not enforced");
    }
}
