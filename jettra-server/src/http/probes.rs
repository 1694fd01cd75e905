//! `ProbePort`: the probes in plain HTTP, for orchestrators that cannot present a client certificate. It accepts no credentials.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::http::header::{CONTENT_TYPE, HeaderValue};
use axum::http::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::task::JoinHandle;

use super::app::App;
use super::routes::system::{LIVEZ, leadership_report, readiness_report};
use crate::net::listener::Listener;
use crate::sys::environment::BoxSocket;
use crate::sys::task;

/// At this number, a new connection replaces the oldest, so idle connections cannot lock a probe out.
const MAX_CONNECTIONS: usize = 16;
/// The lifetime of a connection, which serves one request.
const TIMEOUT: Duration = Duration::from_secs(10);
const MAX_REQUEST_BYTES: usize = 8 << 10;
const PAUSE_AFTER_ERROR: Duration = Duration::from_millis(50);

/// Serves the probes until the future is dropped.
pub async fn serve_probes(app: Arc<App>, listener: Listener) {
    let mut connections = VecDeque::<JoinHandle<()>>::new();
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            tokio::time::sleep(PAUSE_AFTER_ERROR).await;
            continue;
        };
        connections.retain(|connection| !connection.is_finished());
        if connections.len() >= MAX_CONNECTIONS
            && let Some(oldest) = connections.pop_front()
        {
            oldest.abort();
        }
        connections.push_back(task::spawn(serve_connection(app.clone(), stream)));
    }
}

async fn serve_connection(app: Arc<App>, stream: BoxSocket) {
    let service = hyper::service::service_fn(move |request| respond(app.clone(), request));
    let mut http = hyper::server::conn::http1::Builder::new();
    let connection =
        http.keep_alive(false).max_buf_size(MAX_REQUEST_BYTES).serve_connection(TokioIo::new(stream), service);
    if let Ok(Err(error)) = tokio::time::timeout(TIMEOUT, connection).await {
        tracing::debug!(%error, "a probe's connection failed");
    }
}

async fn respond(app: Arc<App>, request: Request<hyper::body::Incoming>) -> Result<Response<String>, Infallible> {
    let is_read = matches!(*request.method(), Method::GET | Method::HEAD);
    let (status, text) = match request.uri().path() {
        LIVEZ if is_read => (StatusCode::OK, "ok\n".to_owned()),
        "/readyz" if is_read => with_status(readiness_report(&app, false).await),
        "/leaderz" if is_read => with_status(leadership_report(&app).await),
        "/metrics" if is_read && app.service.config.metrics_public => match app.render_metrics().await {
            Ok(text) => (StatusCode::OK, text),
            Err(error) => (StatusCode::CONFLICT, format!("{}\n", error.message())),
        },
        _ => (
            StatusCode::NOT_FOUND,
            "this port serves only GET /livez, /readyz, /leaderz and, with MetricsPublic, /metrics\n".to_owned(),
        ),
    };
    let mut response = Response::new(text);
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    Ok(response)
}

fn with_status(report: Result<String, String>) -> (StatusCode, String) {
    match report {
        Ok(text) => (StatusCode::OK, text),
        Err(text) => (StatusCode::SERVICE_UNAVAILABLE, text),
    }
}
