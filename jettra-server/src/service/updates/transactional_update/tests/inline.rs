//! An abandoned inline run neither widens nor narrows what a transaction validates.

use tokio::time::Instant;

use super::allocations::orders;
use super::*;
use crate::query::memory::Pool;

/// Runs a query whose time slice has ended.
fn abandon(replica: &Replica, transaction: &Arc<Transaction>, text: &str) {
    let session = replica.runtime.block_on(transaction.enter()).session();
    let budget = Budget::inline(&Pool::new(64 << 20, None), Instant::now());
    let executor = Arc::new(session.database(db(), replica.model)).executor(budget.clone());

    let plan = dialect::parse(text, &[], NOW_MS, replica.model).unwrap().into_plan().unwrap();
    let rows = query::exec::run(plan, &executor).and_then(|rows| rows.collect::<Result<Vec<Bytes>>>());
    assert!(rows.is_err() && budget.is_abandoned(), "{text}");
}

#[test]
fn a_restarted_query_conflicts_only_over_its_result() {
    for query in [
        "db.c.find({number: {$gte: 0}}).sort({number: 1}).limit(30)",
        "db.c.find({number: {$lt: 30}, status: 'done'})",
        "db.c.find({at: {$lt: 30}})",
    ] {
        for (changed, conflicts) in [(29, true), (90, false)] {
            let mut replica = orders();
            let transaction = replica.begin();
            abandon(&replica, &transaction, query);
            replica.run(&transaction, query).unwrap();
            replica.run(&transaction, "db.other.insertOne({_id: 1})").unwrap();

            replica.execute(&format!("db.c.updateOne({{number: {changed}}}, {{$inc: {{number: 1000}}}})"));
            let committed = replica.commit(&transaction).map_err(|error| is_conflict(&error));
            assert_eq!(committed, if conflicts { Err(true) } else { Ok(()) }, "{query}, {changed}");
        }
    }
}
