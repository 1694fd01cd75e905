//! Joins the demo's nodes into one cluster through the public HTTP API.

use std::future::Future;
use std::path::Path;
use std::time::{Duration, Instant};

use serde::Deserialize;
use serde_json::{Value, json};

use super::site::NodeSite;
use super::{DemoError, POLL};
use crate::sys::secret_file;
use crate::tls;

/// The timeout of one request. A registration waits up to 30 s for the node to become a voter.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(35);

/// A member in the response of `GET /api/cluster`.
#[derive(Debug, Clone, Deserialize)]
pub(super) struct MemberInfo {
    pub id: String,
    pub role: String,
    voter: bool,
}

/// Waits until every node responds, registers the nodes that are not members, and waits until there is a leader and each
/// node is a voter or a read replica. A node that was removed from the cluster in an earlier run is skipped.
pub(super) async fn join_all(
    nodes: &[NodeSite],
    ca: Option<&Path>,
    deadline: Instant,
) -> Result<Vec<MemberInfo>, DemoError> {
    let tls = tls::client_of(ca).map_err(DemoError::Refused)?;
    let client = reqwest::Client::builder()
        .tls_backend_preconfigured(tls)
        .no_proxy()
        .resolve("localhost", std::net::SocketAddr::from(([127, 0, 0, 1], 0)))
        .timeout(REQUEST_TIMEOUT)
        .build()
        .map_err(|error| DemoError::Failed(format!("cannot create an HTTP client: {error}")))?;
    for node in nodes {
        until(deadline, || answers(&client, node)).await?;
    }
    let first = &nodes[0];
    let members = until(deadline, || led_members(&client, first)).await?;
    let mut left = Vec::new();
    for node in nodes.iter().filter(|node| members.iter().all(|member| member.id != node.id)) {
        if let Some(why) = until(deadline, || register(&client, first, node)).await? {
            crate::sys::stdio::complain(format_args!("{} was not added to the cluster: {why}", node.id));
            left.push(node.id.clone());
        }
    }
    until(deadline, || async {
        let members = led_members(&client, first).await?;
        let is_in = |member: &MemberInfo| member.voter || member.role == "REPLICA";
        let is_in = |node: &NodeSite| members.iter().any(|member| member.id == node.id && is_in(member));
        match nodes.iter().find(|node| !left.contains(&node.id) && !is_in(node)) {
            None => Ok(members),
            Some(waiting) => Err(Wait::Again(format!("{} is not a voter yet", waiting.id))),
        }
    })
    .await
}

/// The reason why an attempt failed.
enum Wait {
    /// A retry may succeed. The text describes the current state.
    Again(String),
    /// The failure is permanent.
    Never(String),
    /// The cluster rejected the request with a conflict.
    Refused(String),
}

/// Retries `attempt` until it succeeds, fails permanently or reaches the deadline.
async fn until<T, F>(deadline: Instant, mut attempt: impl FnMut() -> F) -> Result<T, DemoError>
where
    F: Future<Output = Result<T, Wait>>,
{
    loop {
        match attempt().await {
            Ok(value) => return Ok(value),
            Err(Wait::Never(why) | Wait::Refused(why)) => return Err(DemoError::Failed(why)),
            Err(Wait::Again(seen)) if Instant::now() >= deadline => {
                return Err(DemoError::Failed(format!(
                    "the cluster did not come up in time: {seen}; see the nodes' logs"
                )));
            }
            Err(Wait::Again(_)) => tokio::time::sleep(POLL).await,
        }
    }
}

async fn answers(client: &reqwest::Client, node: &NodeSite) -> Result<(), Wait> {
    let response = client.get(format!("{}/livez", node.url)).send().await;
    match response.and_then(reqwest::Response::error_for_status) {
        Ok(_) => Ok(()),
        Err(error) => Err(Wait::Again(format!("{} does not respond: {error}", node.id))),
    }
}

/// Returns the members if the cluster has a leader.
async fn led_members(client: &reqwest::Client, node: &NodeSite) -> Result<Vec<MemberInfo>, Wait> {
    let cluster = answer(authorized(client.get(format!("{}/api/cluster", node.url)))).await?;
    if cluster["leaderId"].is_null() {
        return Err(Wait::Again("no leader is elected yet".to_owned()));
    }
    Vec::deserialize(&cluster["nodes"])
        .map_err(|error| Wait::Never(format!("{} returned an invalid member list: {error}", node.url)))
}

/// Registers `node` through `first`. Returns the reason if the cluster rejects it with a conflict.
async fn register(client: &reqwest::Client, first: &NodeSite, node: &NodeSite) -> Result<Option<String>, Wait> {
    let request =
        client.post(format!("{}/api/cluster/register", first.url)).body(json!({ "url": node.url }).to_string());
    match answer(authorized(request)).await {
        Ok(_) => Ok(None),
        Err(Wait::Refused(why)) => Ok(Some(why)),
        Err(wait) => Err(wait),
    }
}

/// Adds the administrator's credentials, if configured. A reused directory may no longer be in protected mode.
fn authorized(request: reqwest::RequestBuilder) -> reqwest::RequestBuilder {
    // The nodes read the same file, and report an unusable one before they listen.
    match secret_file::variable("JETTRA_ADMIN_PASSWORD") {
        Ok(Some(password)) if !password.is_empty() => request.basic_auth("admin", Some(password)),
        _ => request,
    }
}

/// The JSON of a successful response, or whether its error can pass.
async fn answer(request: reqwest::RequestBuilder) -> Result<Value, Wait> {
    let again = |error: reqwest::Error| Wait::Again(error.to_string());
    let response = request.send().await.map_err(again)?;
    let status = response.status();
    let text = response.text().await.map_err(again)?;
    let body: Value = serde_json::from_str(&text).unwrap_or_default();
    let message = body["error"]["message"].as_str().unwrap_or(&text);
    match status.as_u16() {
        200 => Ok(body),
        401 => Err(Wait::Never(format!("{message}; set JETTRA_ADMIN_PASSWORD to the administrator's password"))),
        409 => Err(Wait::Refused(message.to_owned())),
        // Registration reports a node that is too busy to respond as a bad request.
        400 | 408 | 421 | 429 | 500.. => Err(Wait::Again(format!("{status}: {message}"))),
        _ => Err(Wait::Never(format!("{status}: {message}"))),
    }
}
