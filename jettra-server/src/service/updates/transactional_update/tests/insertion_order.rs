//! Transactions on collections that keep insertion order.

use proptest::prelude::*;
use proptest::sample::select;

use super::*;

const INDEX: &str = "db.c.createIndex({g: 1})";

fn replica(model: ValueModel) -> Replica {
    let mut replica = Replica::new(model);
    replica.keep_insertion_order();
    replica
}

fn json(document: &(u8, u8)) -> String {
    format!(r#"{{"_id":"k{}","g":{}}}"#, document.0, document.1)
}

/// Compares queries with a list of ids and groups in insertion order.
fn check(list: &[(u8, u8)], mut run: impl FnMut(&str) -> String) {
    let group = |g| list.iter().filter(|document| document.1 == g).map(json).collect::<String>();

    assert_eq!(run("db.c.find({})"), list.iter().map(json).collect::<String>());
    assert_eq!(run("db.c.find({}).sort({$natural: -1})"), list.iter().rev().map(json).collect::<String>());
    assert_eq!(run("db.c.find({g: 1})"), group(1));
    assert_eq!(run("db.c.find({}).sort({g: -1})"), [group(1), group(0)].concat());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(crate::testing::cases(40, 40)))]

    /// A write is an id with its group, or with `None` for a delete.
    #[test]
    fn a_transaction_sees_and_commits_its_writes_in_insertion_order(
        model in select(&MODELS[..]),
        is_indexed: bool,
        transactions in prop::collection::vec(prop::collection::vec((0..6_u8, prop::option::weighted(0.7, 0..2_u8)), 1..12), 1..4),
    ) {
        let mut replica = replica(model);
        if is_indexed {
            replica.execute(INDEX);
        }

        let mut list: Vec<(u8, u8)> = Vec::new();
        for writes in transactions {
            let transaction = replica.begin();
            for (id, group) in writes {
                let statement = match group {
                    Some(group) => format!("PUT {}", json(&(id, group))),
                    None => format!("db.c.deleteOne({{_id: 'k{id}'}})"),
                };
                replica.run(&transaction, &statement).unwrap();

                match (list.iter().position(|known| known.0 == id), group) {
                    (Some(n), Some(group)) => list[n].1 = group,
                    (None, Some(group)) => list.push((id, group)),
                    (_, None) => list.retain(|known| known.0 != id),
                }
                check(&list, |query| replica.run(&transaction, query).unwrap());
            }

            replica.commit(&transaction).unwrap();
            check(&list, |query| replica.execute(query));
        }
    }
}

#[test]
fn a_commit_conflicts_only_if_the_insertion_order_of_its_result_has_changed() {
    const FIRST: &str = "db.c.find({g: 1}, {_id: 1}).limit(1)";
    const LAST: &str = "db.c.find({g: 1}, {_id: 1}).sort({$natural: -1}).limit(1)";
    let cases = [
        (FIRST, "db.c.insertOne({_id: 'a', g: 1})", false),
        (LAST, "db.c.insertOne({_id: 'a', g: 1})", true),
        (FIRST, "db.c.updateOne({_id: 'z'}, {$set: {g: 1}})", true),
        (LAST, "db.c.updateOne({_id: 'z'}, {$set: {g: 1}})", false),
        (FIRST, "db.c.updateOne({_id: 'm'}, {$set: {n: 1}})", false),
        (FIRST, "db.c.deleteOne({_id: 'm'}) ; db.c.insertOne({_id: 'm', g: 1})", true),
        (r#"PUT {"_id":"z","g":1} ; db.c.find({g: 1})"#, "db.c.deleteOne({_id: 'z'})", true),
    ];

    for model in MODELS {
        for (own, concurrent, conflicts) in cases {
            let mut replica = replica(model);
            replica.execute(INDEX);
            replica.execute("db.c.insertMany([{_id: 'z', g: 0}, {_id: 'm', g: 1}, {_id: 'b', g: 1}])");

            let transaction = replica.begin();
            for statement in own.split(" ; ").chain(["db.log.insertOne({})"]) {
                replica.run(&transaction, statement).unwrap();
            }
            for statement in concurrent.split(" ; ") {
                replica.execute(statement);
            }
            assert_eq!(
                replica.commit(&transaction).is_err_and(|error| is_conflict(&error)),
                conflicts,
                "{own}, {concurrent}"
            );
        }
    }
}
