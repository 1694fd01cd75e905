//! The request count and latency metrics of each route.

use std::sync::OnceLock;
use std::time::Duration;

use axum::http::StatusCode;
use metrics::{Counter, Histogram};

use crate::http::route::Route;

/// The metrics of one route. They are registered at its first request, so that unused routes are not exported, and then
/// cached, because a lookup by name and labels costs more than an update.
pub(super) struct Meter {
    pub route: &'static Route,
    seconds: OnceLock<Histogram>,
    successes: OnceLock<Counter>,
}

impl Meter {
    pub fn new(route: &'static Route) -> Self {
        Meter { route, seconds: OnceLock::new(), successes: OnceLock::new() }
    }

    /// Records the status and the duration of a completed request.
    pub fn record(&self, status: StatusCode, took: Duration) {
        let (method, path) = (self.route.method.as_str(), self.route.path);
        let seconds = || metrics::histogram!("jettra_request_seconds", "method" => method, "path" => path);
        self.seconds.get_or_init(seconds).record(took);
        let count =
            || metrics::counter!("jettra_requests_total", "path" => path, "status" => status.as_str().to_owned());
        match status {
            StatusCode::OK => self.successes.get_or_init(count).increment(1),
            _ => count().increment(1),
        }
    }
}
