//! A cluster comes to rest without any help: its periodic tasks finish what faults have interrupted, and its nodes release
//! what they held for clients.

use std::time::Duration;

use futures_util::future::join_all;
use jettra_server::environment::Amounts;
use serde_json::Value;
use tokio::time::sleep;

use crate::liveness::get_json;
use crate::operator;
use crate::world::{Machine, World};

/// Covers the longest timeout that ends an abandoned piece of work: that of a reservation of memory.
const LIMIT: Duration = Duration::from_secs(70);
const POLL_INTERVAL: Duration = Duration::from_millis(230);
/// Covers the period in which a node looks for idle transactions.
const EXPIRY_DELAY: Duration = Duration::from_secs(10);
const UNFINISHED: &str = "interrupted work finishes";

/// The faults must have healed. It may commit abandoned transactions, so the history must have been checked.
pub async fn check_rest(world: &World) {
    let members = world.members();
    let work = members.iter().map(|machine| {
        let measure = async || Some(machine.inspect()?.unfinished_work(world.time().unix_ms()));
        wait_for_zero(world, UNFINISHED, machine.name(), measure)
    });
    let start = world.now();
    let resources = members.iter().map(|machine| {
        let measure = async move || {
            end_transactions(world, machine, start).await;
            Some(machine.inspect()?.held_resources())
        };
        wait_for_zero(world, "a node without clients holds nothing", machine.name(), measure)
    });
    let files = members.iter().map(|machine| {
        let measure =
            async || Some(Amounts::from([("replaced stores".to_owned(), machine.disk().stores().saturating_sub(1))]));
        wait_for_zero(world, UNFINISHED, machine.name(), measure)
    });
    let records = wait_for_zero(world, UNFINISHED, "the cluster", async || outdated_records(world).await);

    tokio::join!(join_all(work), join_all(resources), join_all(files), records);
    members.iter().for_each(Machine::audit);
    world.trace().count("rest-checked");
}

/// Waits until each amount has been zero once. They need not be zero together, because routine work never ends.
async fn wait_for_zero(world: &World, check: &'static str, owner: &str, measure: impl AsyncFn() -> Option<Amounts>) {
    let deadline = world.now() + LIMIT;
    let mut left: Option<Amounts> = None;
    loop {
        if let Some(mut amounts) = measure().await {
            amounts.retain(|name, amount| *amount > 0 && left.as_ref().is_none_or(|left| left.contains_key(name)));
            if amounts.is_empty() {
                return;
            }
            left = Some(amounts);
        }

        if world.now() > deadline {
            return world.fail(check, format!("after {LIMIT:?} without clients and faults, {owner} has {left:?}"));
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Ends the transactions that clients had abandoned by `start`. If the node's idle limit is short enough to wait for, the node
/// must have ended all but those whose commit has an unknown outcome, which it keeps for half an hour.
async fn end_transactions(world: &World, machine: &Machine, start: Duration) {
    let idle_limit = world.settings().transaction_idle;
    if idle_limit.is_some_and(|limit| world.now() < start + limit + EXPIRY_DELAY) {
        return;
    }

    for id in machine.inspect().map(|node| node.open_transactions()).unwrap_or_default() {
        let end = async |call: &str| {
            let url = format!("{}/api/tx/{call}?txID={id}", machine.url());
            world.http().request("POST", url).send().await.ok()
        };
        match end("rollback").await.map(|response| response.status) {
            // Such a commit can only be repeated.
            Some(409) => drop(end("commit").await),
            Some(200) if idle_limit.is_some() => {
                world.fail(UNFINISHED, format!("{} has not ended the idle transaction {id}", machine.name()));
            }
            _ => {}
        }
    }
}

/// The records that the leader has yet to bring up to date.
async fn outdated_records(world: &World) -> Option<Amounts> {
    let mut outdated = Amounts::from([("a joint configuration".to_owned(), world.ledger().is_joint().into())]);
    if world.settings().standalone {
        return Some(outdated);
    }

    let leader = operator::leader(world).await?;
    let term = get_json(world, &leader, "/api/cluster").await?["term"].take();
    let events = get_json(world, &leader, "/api/cluster/events?order=desc&limit=100").await?;
    let has_election = events.as_array()?.iter().any(|event| event["kind"] == "elected" && event["term"] == term);
    outdated.insert("no event of the last election".to_owned(), (!has_election).into());

    let members = get_json(world, &leader, "/api/query?db=_system&col=_clusternodes").await?;
    let is_outdated = |member: &&Value| {
        (member["role"] == "LEADER") != (member["_id"] == leader.node_id()) || member["status"] != "ACTIVE"
    };
    outdated.insert("outdated roles".to_owned(), members.as_array()?.iter().filter(is_outdated).count() as u64);
    Some(outdated)
}
