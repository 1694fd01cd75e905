//! Statements of a transaction that are retried, or that fail halfway. The final documents show whether one was applied
//! twice, or in part.

use serde_json::json;

use super::write::{TAKEN_ID, Write, id};
use crate::workload::clients::ClientContext;
use crate::workload::clients::retry::DATABASE;
use crate::workload::clients::transactions::http::Transaction;
use crate::world::World;

/// Runs a write. Sometimes it has a key or a number, and is sent twice, to any nodes. Returns `None` unless it has
/// certainly run.
pub async fn write(world: &World, desk: &mut ClientContext, transaction: &Transaction, text: &str) -> Option<()> {
    if desk.seed.chance(70) {
        return transaction.command(desk, text).await.map(drop);
    }

    // A session may acknowledge an earlier request between two attempts.
    let name = format!("{}-statement-{}", desk.work.run, desk.work.tag());
    let (header, first_value, second_value) = match desk.seed.chance(60) {
        true => ("Jettra-Session", format!("{name};2;0"), format!("{name};2;1")),
        false => ("Idempotency-Key", name.clone(), name),
    };

    let first_url = desk.node()?.url;
    let second_url = desk.node()?.url;
    let is_concurrent = desk.seed.chance(30);
    let first = transaction.attempt(desk, &first_url, (header, &first_value), text);
    let second = transaction.attempt(desk, &second_url, (header, &second_value), text);
    let responses = if is_concurrent { tokio::join!(first, second) } else { (first.await, second.await) };

    if let (Some(first), Some(second)) = &responses {
        world.trace().count("statement-repeated");
        if first != second {
            world.fail("a retried statement gets its first response", format!("{text}: {first}, then {second}"));
        }
    }
    responses.0.or(responses.1).map(drop)
}

/// Sends a batch whose last operation fails, and whose first one would violate the final check. Returns `None` unless it
/// has failed there, which leaves the transaction open.
pub async fn fail_halfway(
    world: &World,
    desk: &mut ClientContext,
    transaction: &Transaction,
    write: &Write,
) -> Option<()> {
    let tally = id(*desk.seed.pick(&write.slots));
    let mut operations = [
        match desk.seed.below(3) {
            0 => json!({ "op": "patch", "col": "tallies", "id": tally, "doc": { write.fields.0: 1_000_000 } }),
            1 => json!({ "op": "delete", "col": "tallies", "id": tally }),
            _ => json!({ "op": "save", "col": "inserts", "doc": { "tag": desk.work.tag(), "slot": 0 } }),
        },
        match desk.seed.chance(50) {
            true => json!({ "op": "save", "col": "inserts", "doc": { "_id": TAKEN_ID }, "if_absent": true }),
            false => json!({ "op": "patch", "col": "inserts", "id": "missing", "doc": { "slot": 0 } }),
        },
    ];
    operations.iter_mut().for_each(|operation| operation["db"] = DATABASE.into());

    let url = desk.node()?.url;
    match transaction.batch(desk, &url, &operations).await {
        Ok(response) => {
            world.fail("a batch with a failed condition is rejected", format!("{operations:?}: {response}"));
            None
        }
        Err(error) => (error["operation"] == 1).then(|| world.trace().count("statement-failed-halfway")),
    }
}
