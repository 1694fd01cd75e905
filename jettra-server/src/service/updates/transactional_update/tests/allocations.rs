//! Limits the allocations of common statements. Most of a short statement's time is proportional to them.
//!
//! Each limit is about a tenth above the measured count. `--nocapture` prints the counts.

use super::*;
use crate::query::Database;
use crate::state::{Access, Edit, Modify};

const RUNS: u64 = 16;

/// 100 orders of 20 users.
pub(super) fn orders() -> Replica {
    let mut replica = Replica::new(ValueModel::Bson);
    for keys in ["{number: 1}", "{user: 1, at: 1}", "{status: 1}"] {
        replica.execute(&format!("db.c.createIndex({keys})"));
    }
    while let Some((collection, index)) = replica.state.builds().first().copied() {
        replica.apply(Op::BuildIndex { collection, index }, false).unwrap();
    }

    let order = |n: u32| format!("{{_id: 'o{n}', number: {n}, user: {}, at: {n}, status: 'done', n: 0}}", n % 20);
    replica.execute(&format!("db.c.insertMany([{}])", (0..100).map(order).collect::<Vec<_>>().join(",")));
    replica
}

/// Whether the mean allocations of a repeated call, including reallocations, are at most `limit`.
fn is_within(limit: u64, name: &str, mut call: impl FnMut()) -> bool {
    call();
    let count = allocation_counter::measure(|| (0..RUNS).for_each(|_| call())).count_total / RUNS;
    println!("{count} allocations, of {limit} allowed: {name}");
    (1..=limit).contains(&count)
}

#[test]
fn parsing_planning_and_running_a_find() {
    let replica = orders();
    let find = |text: &str| {
        let plan = dialect::parse(text, &[], NOW_MS, replica.model).unwrap().into_plan().unwrap();
        let database = Arc::new(Database::at(replica.state.clone(), db(), replica.state.pin(), replica.model));
        let rows = query::exec::run(plan, &database.executor(Budget::standalone(|| Ok(())))).unwrap();
        rows.filter(Result::is_ok).count()
    };

    let cases = [
        (115, 1, "db.c.find({number: 7})"),
        (265, 3, "db.c.find({user: 7, status: 'done'}).sort({at: -1}).limit(3)"),
        (220, 5, "db.c.aggregate([{$match: {$expr: {$eq: ['$user', 7]}}}, {$project: {number: 1}}])"),
    ];
    let results = cases.map(|(limit, rows, text)| is_within(limit, text, || assert_eq!(find(text), rows)));
    assert!(!results.contains(&false));
}

#[test]
fn encoding_and_applying_an_update() {
    let mut replica = orders();
    let update = Modify {
        db: db(),
        col: CollectionName::parse("c").unwrap(),
        model: replica.model,
        filter: r#"{"_id":"o7"}"#.into(),
        access: Access::Id(DocumentId::of_value(br#""o7""#).unwrap().as_str().to_owned()),
        update: Some(Edit::Update(r#"{"$inc":{"n":1}}"#.into(), "[]".into())),
        upsert_id: None,
        returns: None,
        max_bson_bytes: None,
        extension: None,
    };

    assert!(is_within(85, "update", || replica.apply(Op::Modify(Box::new(update.clone())), false).unwrap()));
    assert_eq!(replica.execute("db.c.distinct('n', {number: 7})"), (RUNS + 1).to_string());
}

#[test]
fn running_and_committing_a_transaction() {
    let mut replica = orders();
    assert!(is_within(800, "transaction", || {
        let transaction = replica.begin();
        replica.run(&transaction, "db.c.find({number: 3})").unwrap();
        replica.run(&transaction, "db.c.updateOne({number: 7}, {$inc: {n: 1}})").unwrap();
        replica.commit(&transaction).unwrap();
    }));
    assert_eq!(replica.execute("db.c.distinct('n', {number: 7})"), (RUNS + 1).to_string());
}
