//! The faults that end a run, after its history was checked. Some lose writes by definition, so each has its own checks.
//!
//! - `directories`: reverted, copied and abandoned data directories of several nodes
//! - `silence`: a stale or empty directory whose peers are down
//! - `quarantine`: a member whose data differs
//! - `autopilot`: faults that the autopilot must not make worse

pub mod autopilot;
pub mod directories;
pub mod quarantine;
pub mod silence;

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::json;

use super::injection::Injection;
use crate::world::Machine;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// The parameters that name the collection of this finale.
fn collection(cx: &Injection) -> String {
    format!("db=finale&col=documents-{}", cx.fault.number)
}

/// Attempts one write, and returns whether it was acknowledged.
async fn try_write(cx: &Injection, machine: &Machine, id: &str) -> bool {
    let url = format!("{}/api/doc?{}", machine.url(), collection(cx));
    let response = cx.world.http().request("POST", url).json(&json!({ "_id": id })).timeout(REQUEST_TIMEOUT).send();
    response.await.is_ok_and(|response| response.status < 300)
}

async fn write(cx: &Injection, machine: &Machine, id: &str) {
    let what = format!("{} acknowledges {id}", machine.name());
    cx.world.until(&what, crate::liveness::MAX_RECOVERY, async || try_write(cx, machine, id).await.then_some(())).await;
}

/// The ids of all documents, if `machine` answers a linearizable read.
async fn read_ids(cx: &Injection, machine: &Machine) -> Option<BTreeSet<String>> {
    let url = format!("{}/api/query?{}&limit=1000", machine.url(), collection(cx));
    let response = cx.world.http().request("GET", url).timeout(REQUEST_TIMEOUT).send().await.ok()?;
    let documents = (response.status == 200).then(|| response.json())?;
    Some(documents.as_array()?.iter().map(|document| document["_id"].as_str().unwrap().to_owned()).collect())
}
