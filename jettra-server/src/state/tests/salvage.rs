//! A salvage gives a consistent state, and reports every difference from the original.

use std::ops::Bound;

use serde_json::json;

use super::*;
use crate::document::IndexDefinition;
use crate::storage::{Remains, keys};

const IDS: [&str; 4] = ["a", "b", "c", "d"];

fn filled(level: u64) -> Replica {
    let mut replica = Replica::at_level(level);
    let definition = Box::new(IndexDefinition::parse(br#"{"field":"v","unique":true}"#).unwrap());
    replica.run(Op::CreateIndex { db: database("db"), col: collection("c"), definition }).unwrap();
    for (n, id) in IDS.iter().chain(&IDS).enumerate() {
        replica.save("db", "c", id, &json!({ "v": n, "text": "x".repeat(200) }).to_string());
    }
    replica
}

/// Adds the store of `replica` as a layer in which the keys that are `lost` cannot be read.
fn add_layer(remains: &mut Remains, replica: &Replica, lost: impl Fn(&[u8]) -> bool) {
    remains.next_layer();
    for (key, value) in dump(replica.state.store()) {
        match lost(&key) {
            true => remains.add_gap((Bound::Included(key.to_vec()), Bound::Included(key.to_vec()))),
            false => remains.add(&key, Some(&value)).unwrap(),
        }
    }
}

fn remains_of(replica: &Replica, lost: impl Fn(&[u8]) -> bool) -> Remains {
    let mut remains = Remains::new(Store::in_memory());
    add_layer(&mut remains, replica, lost);
    remains
}

fn is_document(key: &[u8], ids: &[&str]) -> bool {
    key[0] == keys::CURRENT && ids.contains(&keys::current_id(key).unwrap())
}

/// The salvaged replica, its losses and the number of orphans. It must pass a scrub and fit in a snapshot.
fn salvaged(replicas: Vec<Remains>, level: u64) -> (Replica, Vec<Loss>, usize) {
    salvaged_with(replicas, &SalvagedLog::default(), level)
}

fn salvaged_with(replicas: Vec<Remains>, log: &SalvagedLog, level: u64) -> (Replica, Vec<Loss>, usize) {
    let (store, mut orphans) = (Arc::new(Store::in_memory()), 0);
    let count = |_, _: &[u8]| {
        orphans += 1;
        Ok(())
    };
    let (state, losses) = salvage(replicas, log, store.clone(), level, count).unwrap();
    state.finish_salvage().unwrap();
    scrub::scrub(&state).unwrap();
    let mut importer = Importer::new(Arc::new(Store::in_memory())).unwrap();
    state.export(&state.pin()).map(Result::unwrap).for_each(|(key, value)| importer.put(key, value).unwrap());
    importer.finish().unwrap();
    assert_eq!(state.feature_level(), level);
    (Replica::on(store), losses, orphans)
}

#[test]
fn the_loss_of_any_record_leaves_a_working_state_and_is_reported_if_it_was_a_document() {
    for level in [8, feature::LEVEL] {
        let original = filled(level);
        for (lost, _) in dump(original.state.store()) {
            let (mut replica, losses, orphans) = salvaged(vec![remains_of(&original, |key| key == lost)], level);
            assert_eq!(
                (replica.index, losses.len()),
                (original.index, usize::from(lost[0] == keys::CURRENT)),
                "{lost:?}"
            );
            for id in IDS {
                let is_reported = orphans == IDS.len() || losses.iter().any(|loss| loss.documents.contains_key(id));
                assert_eq!(
                    replica.body("db", "c", id),
                    original.body("db", "c", id).filter(|_| !is_reported),
                    "{lost:?}"
                );
                let versions = replica.versions(id);
                assert!(
                    versions == original.versions(id) || matches!(lost[0], keys::CURRENT | keys::HISTORY),
                    "{lost:?}"
                );
                replica.save("db", "c", id, &json!({ "v": id }).to_string());
            }
        }
    }
}

#[test]
fn versions_that_a_bad_block_had_replaced_are_named() {
    let mut original = filled(feature::LEVEL);
    let mut remains = remains_of(&original, |_| false);
    original.save("db", "c", "a", r#"{"v":"new"}"#);
    original.run(Op::Write(write("db", "c", delete("b")))).unwrap();
    original.save("db", "c", "e", "{}");
    add_layer(&mut remains, &original, |key| key[0] == keys::META || is_document(key, &["a", "b", "c", "e"]));
    let (replica, losses, _) = salvaged(vec![remains], feature::LEVEL);
    assert_eq!(json!(losses[0].documents), json!({ "a": "outdated", "b": "undeleted", "e": "missing" }));
    assert_eq!(replica.index, original.index, "the log must not be applied twice");
}

#[test]
fn replicas_at_different_checkpoints_fill_each_others_gaps() {
    let mut original = filled(feature::LEVEL);
    let older = remains_of(&original, |key| is_document(key, &["b"]));
    original.save("db", "c", "c", r#"{"v":"new"}"#);
    original.run(Op::Write(write("db", "c", delete("d")))).unwrap();
    let newer = remains_of(&original, |key| is_document(key, &["a"]));
    let (replica, losses, _) = salvaged(vec![older, newer], feature::LEVEL);
    assert!(losses.is_empty(), "{losses:?}");
    assert_eq!(IDS.map(|id| replica.body("db", "c", id)), IDS.map(|id| original.body("db", "c", id)));
}

#[test]
fn a_capped_collection_still_evicts_its_oldest_documents() {
    let mut original = Replica::at_level(feature::LEVEL);
    let action = CollectionAction::Create {
        options: r#"{"capped":true,"size":4096,"max":4}"#.to_owned(),
        validator_level: None,
    };
    original.run(Op::Collection { db: database("db"), name: collection("c"), action }).unwrap();
    original.run(Op::Batch(IDS.iter().rev().map(|id| write("db", "c", save(id, "{}"))).collect())).unwrap();
    for lost in [&[][..], &["c"]] {
        let (mut replica, ..) = salvaged(vec![remains_of(&original, |key| is_document(key, lost))], feature::LEVEL);
        for id in ["e", "f"] {
            replica.save("db", "c", id, "{}");
        }
        assert_eq!(IDS.map(|id| replica.body("db", "c", id).is_some()), [true, true, false, false]);
    }
}

/// Runs the operations, of which some may fail, and returns their log.
fn run_logged(replica: &mut Replica, ops: Vec<Op>) -> SalvagedLog {
    let first = replica.index + 1;
    let mut log = SalvagedLog { replayable: first..first + ops.len() as u64, ..SalvagedLog::default() };
    for command in ops.into_iter().map(Command::new) {
        replica.apply(&command);
        log.commands.insert(replica.index, command.encode(replica.now_ms));
    }
    log
}

fn increment(id: &str) -> Op {
    Op::Modify(Box::new(Modify {
        db: database("db"),
        col: collection("c"),
        model: ValueModel::Json,
        filter: json!({ "_id": id }).to_string().into(),
        access: Access::Id(id.to_owned()),
        update: Some(Edit::Update(r#"{"$inc":{"v":100}}"#.into(), "[]".into())),
        upsert_id: Some(doc_id(id)),
        returns: None,
        max_bson_bytes: None,
        extension: None,
    }))
}

fn write_op(action: Action) -> Op {
    Op::Write(write("db", "c", action))
}

#[test]
fn lost_documents_are_recovered_from_the_log_before_the_checkpoint() {
    let lost = ["a", "b", "e", "f"];
    let mut original = filled(feature::LEVEL);
    let ops = vec![
        Op::Batch(vec![write("db", "c", save("a", r#"{"v":10}"#)), write("db", "c", save("e", r#"{"v":11}"#))]),
        write_op(update("a", r#"{"patched":true}"#)),
        write_op(delete("b")),
        increment("e"),
        increment("f"),
        Op::Write(Write { condition: Some(Condition::Absent), ..write("db", "c", save("a", r#"{"v":12}"#)) }),
    ];
    let log = run_logged(&mut original, ops);
    assert!(original.body("db", "c", "e").unwrap().contains("111"));

    for has_changes in [true, false] {
        let remains = remains_of(&original, |key| is_document(key, &lost) || !has_changes && key[0] == keys::CHANGES);
        let (replica, losses, _) = salvaged_with(vec![remains], &log, feature::LEVEL);
        assert!(losses.is_empty(), "{losses:?}");
        assert_eq!(lost.map(|id| replica.body("db", "c", id)), lost.map(|id| original.body("db", "c", id)));
    }
}

#[test]
fn a_salvage_never_stores_a_rejected_write_from_the_log() {
    let mut original = filled(feature::LEVEL);
    // The second write violates the unique index.
    let log = run_logged(&mut original, vec![write_op(save("a", r#"{"v":10}"#)), write_op(save("a", r#"{"v":7}"#))]);

    let mut remains = remains_of(&original, |key| is_document(key, &["a", "b"]));
    let (replica, losses, _) = salvaged_with(vec![remains], &log, feature::LEVEL);
    assert_eq!(json!(losses[0].documents), json!({ "b": "missing" }));
    assert_eq!(replica.body("db", "c", "a"), original.body("db", "c", "a"));

    remains = remains_of(&original, |key| is_document(key, &["a"]));
    remains.add_gap((Bound::Included(vec![keys::CHANGES]), Bound::Excluded(vec![keys::GARBAGE])));
    let (replica, losses, _) = salvaged_with(vec![remains], &log, feature::LEVEL);
    assert_eq!((replica.body("db", "c", "a"), losses[0].unconfirmed.len()), (None, 1));
}

#[test]
fn an_earlier_checkpoint_without_losses_is_preferred_if_the_log_continues_it() {
    let mut original = filled(feature::LEVEL);
    let checkpoint = original.index;
    let older = [(); 2].map(|()| remains_of(&original, |key| is_document(key, &["b"])));
    let log = run_logged(&mut original, vec![Op::Write(write("db", "new", save("x", "{}")))]);

    let expected = [(log, checkpoint, 0), (SalvagedLog::default(), original.index, 1)];
    for (older, (log, index, lost)) in older.into_iter().zip(expected) {
        let newer = remains_of(&original, |key| key.starts_with(&keys::current_prefix(system::CATALOG)));
        let (replica, losses, _) = salvaged_with(vec![older, newer], &log, feature::LEVEL);
        assert_eq!((replica.index, losses.len()), (index, lost));
        assert_eq!(replica.body("db", "c", "b"), original.body("db", "c", "b"));
    }
}

#[test]
fn a_salvage_keeps_insertion_order() {
    let mut original = Replica::at_level(feature::LEVEL);
    let log = run_logged(&mut original, insertion_order::operations());

    let without_entries = remains_of(&original, |key| key[0] == keys::ENTRIES);
    let without_documents = remains_of(&original, |key| is_document(key, &["z", "m", "b"]));
    for remains in [without_entries, without_documents] {
        let (replica, losses, _) = salvaged_with(vec![remains], &log, feature::LEVEL);
        assert!(losses.is_empty(), "{losses:?}");
        insertion_order::check(&replica.state);
    }
}
