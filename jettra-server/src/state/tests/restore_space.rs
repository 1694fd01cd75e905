//! The size of backups and of restored stores.

use std::path::Path;

use serde_json::json;

use super::history::{padded, settings};
use super::*;
use crate::storage::{Options, Pair, keys};

fn updated(level: u64) -> Replica {
    let mut replica = Replica::at_level(level);
    for n in 0..70 {
        replica.run(Op::Batch(["a", "aa", "b"].map(|id| write("db", "c", save(id, &padded(n)))).into())).unwrap();
    }
    replica.run(Op::Write(write("db", "c", delete("b")))).unwrap();
    replica.sweep();
    replica
}

fn backup(replica: &Replica) -> Vec<Pair> {
    replica.state.backup(&replica.state.pin(), None).unwrap().map(Result::unwrap).collect()
}

fn import(records: Vec<Pair>, dir: &Path) -> State {
    let store = Arc::new(Store::open(dir, &Options::default()).unwrap());
    let mut importer = Importer::new(Arc::clone(&store)).unwrap();
    records.into_iter().for_each(|(key, value)| importer.put(key, value).unwrap());
    importer.finish().unwrap();
    State::open(store).unwrap()
}

fn table_bytes(dir: &Path) -> u64 {
    let tables = std::fs::read_dir(dir.join("tree/tables")).unwrap().flatten();
    tables.filter_map(|table| table.metadata().ok()).map(|table| table.len()).sum()
}

#[test]
fn a_restored_history_is_as_small_as_the_original_at_every_level() {
    for level in replay::HISTORY.before()..=feature::LEVEL {
        let original = updated(level);
        let copy = original.through_backup(&original.state.pin());
        assert!(copy.records(keys::HISTORY).1 <= original.records(keys::HISTORY).1 * 11 / 10, "{level}");
        for id in ["a", "aa", "b"] {
            assert_eq!(copy.previous_versions(id), original.previous_versions(id));
        }
    }
}

#[test]
fn a_backup_has_the_stored_deltas() {
    let replica = updated(feature::LEVEL);
    let mut records = backup(&replica);
    records.retain(|(key, _)| key[0] == keys::HISTORY);
    let bytes = records.iter().map(|(key, value)| key.len() + value.len()).sum();
    assert_eq!((records.len(), bytes), replica.records(keys::HISTORY));

    let (key, delta) = records.remove(0);
    assert!(Expander::new(u64::MAX).expand(&key, delta).is_err(), "a delta needs its base");
}

#[test]
fn a_large_snapshot_is_compressed_while_it_is_installed() {
    let mut replica = Replica::at_level(feature::LEVEL);
    let body = json!({"pad": "x".repeat(500_000)}).to_string();
    for id in 0..20 {
        replica.save("db", "c", &id.to_string(), &body);
    }

    let dir = tempfile::tempdir().unwrap();
    let copy = import(replica.state.export(&replica.state.pin()).map(Result::unwrap).collect(), dir.path());
    copy.verify().unwrap();
    assert!(table_bytes(dir.path()) < 1_000_000);
}

#[test]
fn a_small_snapshot_takes_no_checkpoint_per_key_space() {
    let last_manifest = |replica: &Replica| -> u64 {
        let dir = tempfile::tempdir().unwrap();
        let copy = import(replica.state.export(&replica.state.pin()).map(Result::unwrap).collect(), dir.path());
        copy.verify().unwrap();

        let mark = std::fs::read(dir.path().join("durable")).unwrap();
        crate::sys::checksummed::read_line(&mark).unwrap().parse().unwrap()
    };

    let mut replica = updated(feature::LEVEL);
    let after_one_checkpoint = last_manifest(&replica);

    let body = json!({"pad": "x".repeat(500_000)}).to_string();
    for id in 0..20 {
        replica.save("db", "c", &id.to_string(), &body);
    }

    // One more checkpoint, whose table a compaction may move.
    let added = last_manifest(&replica) - after_one_checkpoint;
    assert!((1..=2).contains(&added), "{added} more manifests");
}

#[test]
fn a_replay_frees_the_versions_that_expire_during_it() {
    let mut replica = Replica::at_level(feature::LEVEL);
    replica.run(settings(json!({"backupEveryMs": 60_000, "backupContinuous": 1, "maxVersions": 2}))).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let copy = import(backup(&replica), dir.path());

    let mut replay = Replay::new(&copy);
    let mut noise = blake3::Hasher::new().finalize_xof();
    let mut text = vec![0; 500_000];
    for _ in 0..60 {
        noise.fill(&mut text);
        text.iter_mut().for_each(|byte| *byte = b'a' + *byte % 26);
        let rev = replica.save("db", "c", "a", &format!(r#"{{"text":"{}"}}"#, String::from_utf8_lossy(&text)));
        replay.apply(&replica.state.read_backlog(rev - 1, rev, usize::MAX).unwrap()[0]).unwrap();
        assert!(table_bytes(dir.path()) < 3_100_000, "at revision {rev}");
    }

    replay.finish().unwrap();
    copy.durable_point().unwrap();
    assert!(table_bytes(dir.path()) < 2_000_000);
    assert_eq!(Replica::on(Arc::clone(copy.store())).previous_versions("a"), replica.previous_versions("a"));
}
