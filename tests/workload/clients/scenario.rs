//! Helpers for clients that play a short scenario on data of their own and judge the result themselves.

use std::time::Duration;

use reqwest::Method;
use serde_json::Value;
use tokio::time::Instant;

use super::ClientContext;
use super::wire::{self, Sent};
use crate::transport::Answer;
use crate::workload::history::{Scenario, ScenarioKind};

/// A restore is several writes in a row, each of which takes a second on slow disks.
const TIMEOUT: Duration = Duration::from_secs(20);

impl ClientContext {
    /// Sends a request to the node at `url`; `None` if there was no response.
    pub async fn request(&self, method: Method, url: &str, path: &str, body: Value) -> Option<Answer> {
        let request = self.http.request(&self.work.directory, method, &format!("{url}{path}")).timeout(TIMEOUT);
        let body = if body.is_null() { String::new() } else { body.to_string() };
        match wire::send(request.body(body)).await {
            Sent::Answer(answer) => Some(answer),
            Sent::Never(_) | Sent::Lost(_) => None,
        }
    }

    /// Returns the body of a successful GET.
    pub async fn fetch(&self, url: &str, path: &str) -> Option<Value> {
        self.request(Method::GET, url, path, Value::Null).await?.success().ok()
    }

    /// Returns the body of a successful POST.
    pub async fn submit(&self, url: &str, path: &str, body: Value) -> Option<Value> {
        self.request(Method::POST, url, path, body).await?.success().ok()
    }

    /// Sends a DELETE whose outcome does not matter.
    pub async fn discard(&self, url: &str, path: &str) {
        self.request(Method::DELETE, url, path, Value::Null).await;
    }

    /// Records a scenario that got far enough to be judged.
    pub fn judge(&mut self, kind: ScenarioKind, outcome: Result<(), String>) {
        let at = Duration::from_micros(self.work.now());
        self.book.scenarios.push(Scenario { kind, violation: outcome.err().map(|why| format!("at {at:.1?}: {why}")) });
    }

    /// Waits for `time`, or until the run is over.
    pub async fn idle(&self, time: Duration) {
        let end = Instant::now() + time;
        while Instant::now() < end && !self.work.is_over() {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }
}
