//! Bulk writes in the recovery window, and the history of the catalog beyond it.

use serde_json::json;

use super::history::{HOUR_MS, drop_collection, purge, settings, store_contains};
use super::*;

const WINDOW_BYTES: u64 = 1 << 20;
const STEPS: usize = 12;

fn overwrite(id: &str) -> Action {
    save(id, &json!({"pad": "x".repeat(30_000)}).to_string())
}

/// One of the steps that together write more than the window holds.
fn step(n: usize, action: fn(&str) -> Action) -> Op {
    Op::Batch((0..4).map(|at| write("db", "c", action(&format!("{n}-{at}")))).collect())
}

fn filled(level: u64) -> Replica {
    let mut replica = Replica::at_level(level);
    replica.run(settings(json!({"recoveryWindowBytes": WINDOW_BYTES}))).unwrap();
    for n in 0..STEPS {
        replica.run(step(n, overwrite)).unwrap();
    }
    replica
}

#[test]
fn the_steps_of_a_bulk_write_count_as_one_command() {
    for (level, expected) in [(replay::HISTORY.level, None), (replay::EXTENDED_WINDOW.level, Some(4 * STEPS))] {
        for action in [delete, overwrite] {
            let mut replica = filled(level);
            let before = replica.index;
            for n in 0..STEPS {
                replica.run(step(n, action)).unwrap();
                replica.save("db", "c", "concurrent", "{}");
                // A restart must not change the count.
                replica = Replica::on(Arc::clone(replica.state.store()));
            }
            assert_eq!(replica.contents_as_of(When::Rev(before)).ok().map(|all| all.len()), expected);
        }
    }
}

#[test]
fn repeated_bulk_writes_still_shorten_the_window() {
    let mut replica = filled(replay::EXTENDED_WINDOW.level);
    let before = replica.index;
    for n in (0..STEPS).cycle().take(5 * STEPS) {
        replica.run(step(n, overwrite)).unwrap();
    }

    let error = replica.contents_as_of(When::Rev(before)).unwrap_err();
    assert!(error.message().contains("recoveryWindowBytes"), "{error}");
}

#[test]
fn the_history_of_the_catalog_ends_with_deleted_documents_or_a_purge() {
    for is_purged in [false, true] {
        let mut replica = Replica::at_level(replay::EXTENDED_WINDOW.level);
        let definition = Box::new(crate::document::IndexDefinition::parse(br#"{"field":"FORMER"}"#).unwrap());
        replica.run(Op::CreateIndex { db: database("db"), col: collection("c"), definition }).unwrap();
        replica.run(drop_collection()).unwrap();
        replica.pass_time(HOUR_MS);
        replica.sweep();
        assert!(store_contains(&replica, "FORMER"));

        if is_purged {
            replica.run(purge()).unwrap();
        } else {
            replica.pass_time(7 * 24 * HOUR_MS);
        }
        replica.sweep();
        assert!(!store_contains(&replica, "FORMER"));
    }
}
