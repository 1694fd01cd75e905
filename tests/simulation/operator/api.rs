//! The operator's requests. Any of them may fail or get no response.

use std::collections::BTreeSet;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use futures_util::future::join_all;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::network::HttpResponse;
use crate::world::{ADMIN_PASSWORD, Machine, World};

const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// The time that a node gets for a membership change. The operator waits a little longer for the response.
const CHANGE_SECONDS: u64 = 6;

/// A document of `_clusternodes`.
#[derive(Debug, Deserialize)]
pub struct Member {
    #[serde(rename = "_id")]
    pub id: String,
    pub url: String,
    pub status: String,
    /// Absent until the node is in the Raft membership.
    pub voter: Option<bool>,
    #[serde(default)]
    pub replica: bool,
    #[serde(default)]
    pub paused: bool,
}

impl Member {
    pub fn machine(&self, world: &World) -> Machine {
        let namesakes = world.machines().into_iter().filter(|machine| machine.node_id() == self.id);
        namesakes.min_by_key(Machine::is_retired).expect("each member has a machine")
    }
}

async fn get(world: &World, machine: &Machine, path: &str) -> Option<HttpResponse> {
    let url = format!("{}{path}", machine.url());
    world.http().request("GET", &url).timeout(READ_TIMEOUT).send().await.ok()
}

/// The response of `/readyz`, with its details.
pub async fn readiness(world: &World, machine: &Machine) -> Option<HttpResponse> {
    let response = get(world, machine, "/readyz").await?;
    if response.text().contains("member: ") {
        return Some(response);
    }

    // A node that is not a member cannot verify the token, but it knows the configured password.
    let credentials = BASE64_STANDARD.encode(format!("admin:{ADMIN_PASSWORD}"));
    let request = world.http().request("GET", format!("{}/readyz", machine.url())).timeout(2 * READ_TIMEOUT);
    request.header("authorization", format!("Basic {credentials}")).send().await.ok()
}

/// Sends `/api/cluster/<call>` to `via`, and returns whether it is known to have succeeded.
pub async fn change(world: &World, via: &Machine, call: &str, body: Value) -> bool {
    let url = format!("{}/api/cluster/{call}?timeout={CHANGE_SECONDS}", via.url());
    world.trace().record(Some(via.id()), "operator-call", format_args!("{call} {body}"));
    let timeout = Duration::from_secs(CHANGE_SECONDS + 1);
    let response = world.http().request("POST", &url).json(&body).timeout(timeout).send().await;

    let is_done = response.as_ref().is_ok_and(|response| response.status == 200);
    let outcome = response.map_or_else(|error| error.to_string(), |response| response.text());
    let kind = if is_done { "operator-done" } else { "operator-failed" };
    world.trace().record(Some(via.id()), kind, format_args!("{call}: {outcome}"));
    is_done
}

/// Saves a document and erases it through `via`. Every member then purges its log, whatever the others still need.
pub async fn erase(world: &World, via: &Machine) {
    let timeout = Duration::from_secs(CHANGE_SECONDS);
    for (path, body) in [("doc", json!({ "_id": "ann" })), ("history/erase", json!({ "ids": ["ann"] }))] {
        let url = format!("{}/api/{path}?db=erased&col=people", via.url());
        let response = world.http().request("POST", url).json(&body).timeout(timeout).send().await;
        if !response.is_ok_and(|response| response.status < 300) {
            return;
        }
    }
    world.trace().record(Some(via.id()), "erased", "");
}

/// The members, by a linearizable read through `via`.
pub async fn members(world: &World, via: &Machine) -> Option<Vec<Member>> {
    let response = get(world, via, "/api/query?db=_system&col=_clusternodes").await?;
    (response.status == 200).then(|| serde_json::from_value(response.json()).unwrap())
}

/// The machine that claims to lead in the highest term.
pub async fn leader(world: &World) -> Option<Machine> {
    // A standalone node reports no roles.
    if world.settings().standalone {
        return Some(world.machine(0));
    }

    let claims = world.members().into_iter().filter(Machine::is_running).map(|machine| async move {
        let view = get(world, &machine, "/api/cluster").await?.json();
        (view["leaderId"] == machine.node_id()).then(|| (view["term"].as_u64(), machine))
    });
    join_all(claims).await.into_iter().flatten().max_by_key(|(term, _)| *term).map(|(_, machine)| machine)
}

/// The machines that vote, if a leader confirms them.
pub async fn voters(world: &World) -> Option<Vec<Machine>> {
    let members = members(world, &leader(world).await?).await?;
    Some(members.iter().filter(|member| member.voter == Some(true)).map(|member| member.machine(world)).collect())
}

/// Whether a leader confirms that `machine` is not a member.
pub async fn is_removed(world: &World, machine: &Machine) -> bool {
    let Some(leader) = leader(world).await else { return false };
    members(world, &leader).await.is_some_and(|members| members.iter().all(|member| member.id != machine.node_id()))
}

/// The zones without which the voters would still be a majority.
pub async fn tolerated_zones(world: &World) -> Option<Vec<String>> {
    let voters = voters(world).await?;
    let is_tolerated = |zone: &String| {
        let survivors = voters.iter().filter(|voter| voter.zone().as_ref() != Some(zone));
        2 * survivors.count() > voters.len()
    };

    let zones: BTreeSet<String> = world.members().iter().filter_map(Machine::zone).collect();
    Some(zones.into_iter().filter(is_tolerated).collect())
}
