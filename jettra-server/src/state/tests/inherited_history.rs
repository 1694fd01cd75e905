//! The history from before the recovery window, under a retention that was lowered then.

use serde_json::json;

use super::history::{HOUR_MS, padded, purge, retention, settings};
use super::*;
use crate::storage::keys;

const IDS: [&str; 3] = ["a", "b", "deleted"];

fn raised_to(level: u64) -> Replica {
    let mut replica = Replica::at_level(replay::HISTORY.before());
    for n in 0..21 {
        replica.run(Op::Batch(IDS.map(|id| write("db", "c", save(id, &padded(n)))).into())).unwrap();
    }
    replica.run(Op::Write(write("db", "c", delete("deleted")))).unwrap();
    replica.run(settings(json!({"maxVersions": 5, "tombstoneMs": 1_000}))).unwrap();
    assert_eq!(counts(&replica), [20, 20, 21]);

    replica.now_ms += HOUR_MS;
    replica.run(Op::RaiseFeatureLevel { level }).unwrap();
    replica.run(Op::History(HistoryOp::Advance)).unwrap();
    replica
}

fn counts(replica: &Replica) -> [usize; 3] {
    replica.sweep();
    IDS.map(|id| replica.previous_versions(id).len())
}

#[test]
fn raising_the_level_keeps_history_until_its_document_or_a_setting_changes() {
    let replica = raised_to(replay::INHERITED_HISTORY.level);
    assert_eq!(counts(&replica), [20, 20, 21]);
    let mut replica = replica.through_backup(&replica.state.pin());

    let oldest = replica.previous_versions("a").pop().unwrap();
    let version = Version { rev: oldest.rev, time_ms: oldest.time_ms };
    replica.run(Op::Write(write("db", "c", restore("a", version)))).unwrap();
    assert_eq!(counts(&replica), [5, 20, 21]);

    for (op, expected) in [
        (settings(json!({"maxVersions": 100, "tombstoneMs": 9 * HOUR_MS})), [5, 20, 21]),
        (retention(Some(10), None), [5, 10, 10]),
        (settings(json!({"tombstoneMs": 2_000})), [5, 10, 0]),
        (purge(), [0, 0, 0]),
    ] {
        replica.run(op).unwrap();
        assert_eq!(counts(&replica), expected);
    }
}

#[test]
fn an_inherited_deletion_expires_at_its_original_time() {
    let mut replica = raised_to(replay::INHERITED_HISTORY.level);
    replica.sweep();
    replica.pass_time(7 * 24 * HOUR_MS);
    assert_eq!(counts(&replica), [20, 20, 0]);
    assert_eq!(replica.records(keys::HISTORY).0, 40);
}

#[test]
fn level_9_applies_an_earlier_retention_as_its_release_does() {
    let mut replica = raised_to(replay::HISTORY.level);
    replica.run(Op::RaiseFeatureLevel { level: replay::INHERITED_HISTORY.level }).unwrap();
    assert_eq!(counts(&replica), [5, 5, 0]);
}
