//! A commit carries the updates of a large document instead of its body, even if it depends on the whole document.

use super::*;

const TEXT_BYTES: usize = 100_000;
const READ: &str = "GET a";
const PUSH: &str = "db.c.updateOne({_id: 'a'}, {$push: {log: 1}})";
const PIPELINE: &str = "db.c.updateOne({_id: 'a'}, [{$set: {n: {$add: ['$n', 1]}, at: '$$NOW'}}])";

fn large(model: ValueModel) -> Replica {
    let mut replica = Replica::new(model);
    replica.execute(&format!(r#"PUT {{"_id":"a","text":"{}","n":0}}"#, "x".repeat(TEXT_BYTES)));
    replica
}

/// Commits the statements, and returns the length of the command.
fn commit_bytes(replica: &mut Replica, statements: &[&str]) -> usize {
    let transaction = replica.begin();
    for statement in statements {
        replica.run(&transaction, statement).unwrap();
    }
    let expected = replica.run(&transaction, READ).unwrap();

    let Commit::Write(command) = replica.runtime.block_on(transaction.commit()).unwrap() else { panic!("no writes") };
    let bytes = command.encode(NOW_MS).len();
    replica.apply(command.op, false).unwrap();
    assert!(replica.execute(READ) == expected, "{statements:?}");
    bytes
}

#[test]
fn the_commit_is_short_unless_a_write_has_no_update() {
    let replace = format!(r#"PUT {{"_id":"a","text":"{}"}}"#, "y".repeat(TEXT_BYTES));
    let random = "db.c.updateOne({_id: 'a'}, [{$set: {r: {$rand: {}}}}])";

    for model in MODELS {
        for statements in [&[READ, PUSH][..], &[PIPELINE], &[PUSH, PIPELINE, "UPDATE c SET n = n * 2 WHERE _id = 'a'"]]
        {
            assert!(commit_bytes(&mut large(model), statements) < 1_024, "{statements:?}");
        }
        for statements in [&[PUSH, random][..], &[&replace, PUSH], &[PUSH, &replace]] {
            assert!(commit_bytes(&mut large(model), statements) > TEXT_BYTES);
        }
    }
}

#[test]
fn it_still_conflicts_with_any_write_to_the_document() {
    for model in MODELS {
        for statements in [&[READ, PUSH][..], &[PUSH, READ], &[PIPELINE], &[PUSH, PIPELINE]] {
            let mut replica = large(model);
            let transaction = replica.begin();
            for statement in statements {
                replica.run(&transaction, statement).unwrap();
            }

            replica.execute("db.c.updateOne({_id: 'a'}, {$set: {other: 1}})");
            assert!(is_conflict(&replica.commit(&transaction).unwrap_err()), "{statements:?}");
        }
    }
}
