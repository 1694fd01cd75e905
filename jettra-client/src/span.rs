//! The `tracing` span of a call, with the attributes of OpenTelemetry's conventions for database clients.
//!
//! A span has only names and codes. Filters, statements, ids and error messages can contain an application's data.

use tracing::Span;
use tracing::field::Empty;

use crate::error::Error;
use crate::request::Request;

pub(crate) fn of_call(request: &Request) -> Span {
    let span = tracing::info_span!(
        "jettra.call",
        otel.name = Empty,
        otel.kind = "client",
        otel.status_code = Empty,
        db.system.name = "jettradb",
        db.namespace = request.database.as_deref(),
        db.collection.name = request.collection.as_deref(),
        db.operation.name = Empty,
        db.response.status_code = Empty,
        error.r#type = Empty,
        server.address = Empty,
        server.port = Empty,
    );
    if span.is_disabled() {
        return span;
    }

    let operation = operation(request);
    let name = match request.collection.as_ref().or(request.database.as_ref()) {
        Some(target) => format!("{operation} {target}"),
        None => operation.clone(),
    };
    span.record("db.operation.name", operation);
    span.record("otel.name", name);
    span
}

/// Records the node of an attempt. The last one remains.
pub(crate) fn record_node(span: &Span, url: &str) {
    if !span.is_disabled()
        && let Ok(url) = reqwest::Url::parse(url)
    {
        span.record("server.address", url.host_str());
        span.record("server.port", url.port_or_known_default());
    }
}

pub(crate) fn record_error(span: &Span, request: &Request, error: &Error) {
    let kind = match error {
        Error::Server { code, .. } => code.as_str(),
        Error::Connect { .. } => "connect",
        Error::Disconnected { .. } => "disconnected",
        Error::Timeout { .. } => "timeout",
        Error::Decode { .. } => "decode",
        Error::AnswerTooLarge { .. } => "response_too_large",
        Error::InvalidInput { .. } => "invalid_input",
    };
    span.record("db.response.status_code", error.code().map(|code| code.as_str()));

    // The caller gets `None` for a missing document.
    if kind != "not_found" || operation(request) != "get" {
        span.record("error.type", kind);
        span.record("otel.status_code", "ERROR");
    }
}

fn operation(request: &Request) -> String {
    if let Some(operation) = request.operation {
        return operation.to_owned();
    }

    let name = match (request.method.as_str(), request.path.as_str()) {
        ("GET", "/api/doc") => "get",
        ("POST", "/api/doc") => "save",
        ("PUT", "/api/doc") => "replace",
        ("PATCH", "/api/doc") => "patch",
        ("DELETE", "/api/doc") => "delete",
        ("POST", "/api/docs") => "saveMany",
        ("POST", "/api/cursor") => "getMore",
        (_, "/api/query") => "find",
        (_, "/api/tx/begin") => "begin",
        (_, "/api/tx/commit") => "commit",
        (_, "/api/tx/rollback") => "rollback",
        (_, "/api/count") => "count",
        (_, "/api/aggregate") => "aggregate",
        (_, "/api/command") => "command",
        (_, "/api/batch") => "batch",
        (_, "/api/watch") => "watch",
        (method, path) => {
            // Later segments can be names of users or nodes.
            let resource = path.split('/').nth(2).unwrap_or_default();
            return format!("{method} /api/{resource}");
        }
    };
    name.to_owned()
}
