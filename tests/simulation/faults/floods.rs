//! One user fills the stored results or the sessions, between another user's write and its retry.

use std::time::Duration;

use futures_util::future::join_all;
use jettra_server::feature::FAIR_EVICTION;
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use super::injection::Injection;
use crate::network::HttpResponse;

const DATABASE: &str = "flooded";
const PASSWORD: &str = "a tenant's password";
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// Other faults can keep the cluster from serving until the operator steps in.
const MAX_DURATION: Duration = Duration::from_secs(30);
const CONCURRENCY: u64 = 32;

/// The lowest values of these settings, and the default of the first.
const MAX_REQUEST_BYTES: u64 = 1 << 20;
const MAX_SESSIONS: u64 = 100;
const DEFAULT_REQUEST_BYTES: u64 = 256 << 20;
const LARGE_DOCUMENT_BYTES: usize = 96 << 10;

/// The limit that the flood exceeds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Limit {
    Bytes,
    Keys,
    Sessions,
}

/// The header that identifies a request.
type Identity = (&'static str, String);

/// A user who repeats each request until its outcome is known.
struct Tenant<'a> {
    cx: &'a Injection,
    authorization: String,
}

/// The retry of the modest user must not be applied again. The other clients suffer the flood too.
pub async fn flooded_results(cx: &Injection) -> Option<()> {
    // The users and the requests cost much, so a run has them once.
    if cx.world.settings().feature_level < FAIR_EVICTION || cx.shared.has_flood.replace(true) {
        return None;
    }

    let has_few_keys = cx.world.settings().limits.max_requests < u64::MAX;
    let limit = *cx.rng.pick(if has_few_keys { &[Limit::Keys] } else { &[Limit::Bytes, Limit::Sessions] });
    timeout(MAX_DURATION, flood_and_retry(cx, limit)).await.ok()
}

async fn flood_and_retry(cx: &Injection, limit: Limit) {
    let admin = Tenant { cx, authorization: cx.world.authorization() };
    let limits = json!({ "maxRequestBytes": MAX_REQUEST_BYTES, "maxSessions": MAX_SESSIONS });
    let has_large_result = limit == Limit::Bytes && cx.rng.percent(50);
    let (modest, greedy, ..) = tokio::join!(
        admin.create_user("modest"),
        admin.create_user("greedy"),
        admin.send("PUT", "/api/cluster/settings", None, limits),
        admin.create_counter("modest", has_large_result),
        admin.create_counter("greedy", limit == Limit::Bytes),
    );

    let identity = |number: u64| match limit {
        Limit::Sessions => ("Jettra-Session", format!("session-{number};1;0")),
        Limit::Bytes | Limit::Keys => ("Idempotency-Key", format!("key-{number}")),
    };
    let first = modest.increment("modest", identity(0)).await;

    cx.announce(format!("{limit:?}"));
    let count = match limit {
        Limit::Bytes => MAX_REQUEST_BYTES / LARGE_DOCUMENT_BYTES as u64 + 3,
        Limit::Keys => cx.world.settings().limits.max_requests + CONCURRENCY,
        Limit::Sessions => MAX_SESSIONS + CONCURRENCY,
    };
    for start in (0..count).step_by(CONCURRENCY as usize) {
        let numbers = start..count.min(start + CONCURRENCY);
        join_all(numbers.map(|number| greedy.increment("greedy", identity(number)))).await;
    }

    let again = modest.increment("modest", identity(0)).await;
    let counter = modest.send("GET", &format!("/api/doc?db={DATABASE}&col=c&id=modest"), None, Value::Null).await;
    let applied = counter.json()["n"].take();
    if applied != 1 || !(again.body == first.body || (has_large_result && has_lost_its_result(&again))) {
        let message =
            format!("after a flood of {limit:?}, the counter is {applied}, and the retry got {:.200}", again.text());
        cx.world.fail("no user ends another's protection against repeats", message);
    }
    cx.world.trace().count("flood-checked");

    // The small results of a long run could exceed the limit.
    admin.send("PUT", "/api/cluster/settings", None, json!({ "maxRequestBytes": DEFAULT_REQUEST_BYTES })).await;
}

fn has_lost_its_result(response: &HttpResponse) -> bool {
    response.json()["error"]["code"] == "compacted" && response.text().contains("was applied")
}

impl<'a> Tenant<'a> {
    async fn send(&self, method: &str, path: &str, identity: Option<Identity>, body: Value) -> HttpResponse {
        let Injection { world, rng, .. } = self.cx;
        let http = world.http().with_header("authorization", &self.authorization);
        loop {
            let mut request = http.request(method, format!("{}{path}", rng.pick(&world.members()).url()));
            if let Some((name, value)) = &identity {
                request = request.header(name, value);
            }
            if !body.is_null() {
                request = request.json(&body);
            }

            match request.timeout(REQUEST_TIMEOUT).send().await {
                Ok(response) if response.status < 300 || has_lost_its_result(&response) => return response,
                Ok(response) => assert_ne!(response.status, 400, "{method} {path}: {}", response.text()),
                Err(_) => {}
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Sends a POST whose repetition is harmless.
    async fn set_up(&self, name: &str, path: &str, body: Value) {
        self.send("POST", path, Some(("Idempotency-Key", format!("flood-{name}"))), body).await;
    }

    async fn create_user(&self, name: &str) -> Tenant<'a> {
        let user = json!({ "username": name, "password": PASSWORD, "role": "writereader", "allowed_dbs": [DATABASE] });
        self.set_up(&format!("user-{name}"), "/api/users", user).await;

        let login = self.send("POST", "/api/login", None, json!({ "username": name, "password": PASSWORD })).await;
        Tenant { cx: self.cx, authorization: login.json()["token"].as_str().unwrap().to_owned() }
    }

    async fn create_counter(&self, id: &str, is_large: bool) {
        let text = "x".repeat(if is_large { LARGE_DOCUMENT_BYTES } else { 0 });
        self.set_up(id, &format!("/api/doc?db={DATABASE}&col=c"), json!({ "_id": id, "n": 0, "text": text })).await;
    }

    /// Its stored result contains the document.
    async fn increment(&self, id: &str, identity: Identity) -> HttpResponse {
        let command = json!({ "command": format!("db.c.findOneAndUpdate({{_id: '{id}'}}, {{$inc: {{n: 1}}}})") });
        self.send("POST", &format!("/api/command?db={DATABASE}"), Some(identity), command).await
    }
}
