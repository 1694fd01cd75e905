//! Transactions that decide by the result of a query, so that a missed phantom breaks an invariant.
//!
//! A *ticket* takes the next free number, which a count, a sort or a range gives. The one *token* moves between
//! documents by updates, which make them enter and leave a filter.

use serde_json::{Value, json};

use super::tallies::{number, read_all};
use crate::workload::checks::Verdict;
use crate::workload::clients::retry::DATABASE;
use crate::workload::clients::transactions::Transport as _;
use crate::workload::clients::transactions::http::Transaction;
use crate::workload::clients::{ClientContext, wire};
use crate::workload::directory::Directory;
use crate::world::{Rng, World};

const HOLDERS: usize = 4;
const COMMIT_ATTEMPTS: usize = 3;

/// Creates ticket 0 and the holders of the token, with or without indexes.
pub(super) async fn create(directory: &Directory, rng: &Rng) {
    let holders = Value::from_iter((0..HOLDERS).map(|holder| json!({ "_id": format!("h{holder}"), "token": 0 })));
    let mut commands =
        vec!["db.tickets.insertOne({number: 0})".to_owned(), format!("db.holders.insertMany({holders})")];
    if rng.percent(50) {
        commands
            .extend(["db.tickets.createIndex({number: 1})", "db.holders.createIndex({token: 1})"].map(String::from));
    }

    for command in commands {
        wire::set_up(directory, &format!("/api/command?db={DATABASE}"), &json!({ "command": command })).await;
    }
}

pub(super) async fn step(world: &World, desk: &mut ClientContext) -> Option<()> {
    let url = desk.node()?.url;
    let mut transaction = Transaction::begin(desk, url, DATABASE).await?;
    let write = if desk.seed.chance(60) {
        format!("db.tickets.insertOne({{number: {}}})", next_number(desk, &transaction).await?)
    } else {
        move_token(world, desk, &transaction).await?
    };

    transaction.command(desk, &write).await?;
    transaction.commit(desk, COMMIT_ATTEMPTS).await;
    Some(())
}

async fn next_number(desk: &mut ClientContext, transaction: &Transaction) -> Option<u64> {
    let query = *desk.seed.pick(&[
        "countDocuments({})",
        "countDocuments({number: {$gte: 0}})",
        "find({}, {number: 1}).sort({number: -1}).limit(1)",
        "find({number: {$gte: 0}}).sort({number: -1}).limit(2)",
        "aggregate([{$group: {_id: null, number: {$max: '$number'}}}])",
    ]);
    let result = transaction.command(desk, &format!("db.tickets.{query}")).await?;
    Some(if result.is_array() { number(&result[0]["number"]) + 1 } else { number(&result["count"]) })
}

/// The statement that takes the token if it is free, and otherwise releases it.
async fn move_token(world: &World, desk: &mut ClientContext, transaction: &Transaction) -> Option<String> {
    let query =
        *desk.seed.pick(&["find({token: 1})", "find({token: {$gt: 0}}, {_id: 1})", "find({token: 1}).limit(2)"]);
    let found = transaction.command(desk, &format!("db.holders.{query}")).await?;

    let (holder, token) = match &found.as_array().unwrap()[..] {
        [] => (json!(format!("h{}", desk.seed.below(HOLDERS))), 1),
        [holder] => (holder["_id"].clone(), 0),
        _ => {
            world.fail("a transaction's query has no phantom", format!("several documents hold the token: {found}"));
            return None;
        }
    };
    Some(format!("db.holders.updateOne({{_id: {holder}}}, {{$set: {{token: {token}}}}})"))
}

/// The numbers of the tickets must be consecutive. The clients must have stopped.
pub async fn check(desk: &ClientContext) -> Verdict {
    let Some(tickets) = read_all(desk, "tickets").await else {
        return Verdict::Unknown("no node returned the tickets at the end".to_owned());
    };

    let mut numbers: Vec<u64> = tickets.iter().map(|ticket| number(&ticket["number"])).collect();
    numbers.sort_unstable();
    if numbers.iter().copied().eq(0..numbers.len() as u64) {
        return Verdict::True;
    }
    Verdict::False(format!("the tickets have the numbers {numbers:?}"))
}
