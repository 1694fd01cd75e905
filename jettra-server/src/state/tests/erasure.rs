//! The erasure of single documents leaves no key or value with their ids or values, and changes nothing else.

use jettra_client::wire::{ErrorCode, Position};
use serde_json::{Value, json};

use super::history::{HOUR_MS, drop_collection, settings};
use super::indexes::{create, index};
use super::modify::modify;
use super::*;
use crate::document::IndexDefinition;
use crate::state::model::ErasureCounts;
use crate::storage::keys;

const ID: &str = "persona";
const SECRET: &str = "confidential";

fn started(model: ValueModel) -> Replica {
    let mut replica = Replica::at_level(feature::LEVEL);
    replica.run(Op::CreateDatabase { name: database("db"), engine: None, model }).unwrap();
    replica
}

fn model_of(replica: &Replica) -> ValueModel {
    replica.state.value_model(&database("db")).unwrap()
}

fn put(replica: &Replica, id: &str, body: &Value) -> Write {
    let document = Document::parse(&Bytes::from(body.to_string()), 1 << 24, model_of(replica)).unwrap();
    write("db", "c", Action::Save(document.with_client_id(id).unwrap()))
}

fn person(name: &str, n: u64) -> Value {
    json!({
        "name": name, "tags": [format!("{name}{n}"), "all"], "bio": format!("about {name}"), "n": n, "pad": "x".repeat(200),
        "at": {"type": "Point", "coordinates": [n % 80, 1]}, "until": "2100-01-01T00:00:00Z", "v": [1, n],
    })
}

fn save_person(replica: &mut Replica, id: &str, name: &str, n: u64) -> u64 {
    replica.run(Op::Write(put(replica, id, &person(name, n)))).unwrap();
    replica.index
}

fn create_collection(replica: &mut Replica, options: &str) {
    let action = CollectionAction::Create { options: options.to_owned(), validator_level: None };
    replica.run(Op::Collection { db: database("db"), name: collection("c"), action }).unwrap();
}

fn create_index(replica: &mut Replica, mut definition: Value) {
    if model_of(replica).is_bson() {
        definition["model"] = "bson".into();
    }
    create(replica, &definition.to_string()).unwrap();
}

/// Erases `ids` from `db/c`. `propose` applies each command.
pub(super) fn erase_with(
    replica: &mut Replica,
    ids: &[&str],
    mut propose: impl FnMut(&mut Replica, Op),
) -> Option<ErasureCounts> {
    let mut plan = ErasurePlan::new(database("db"), collection("c"), ids.iter().map(ToString::to_string).collect());
    loop {
        match plan.next(&replica.state).unwrap() {
            ErasureAction::Propose(op) => propose(replica, *op),
            ErasureAction::Continue | ErasureAction::Pause => {}
            ErasureAction::UnknownCollection | ErasureAction::StillInUse => return None,
            ErasureAction::Finish(op) => {
                let request = Some(key(&format!("erase{}", replica.index)));
                let result = replica.apply(&Command { request, op: *op }).result;
                let Ok(CommandResult::Erased(counts)) = result else { panic!("{result:?}") };
                return Some(counts);
            }
        }
    }
}

fn erase(replica: &mut Replica, ids: &[&str]) -> ErasureCounts {
    erase_with(replica, ids, |replica, op| drop(replica.run(op).unwrap())).unwrap()
}

fn key(key: &str) -> RequestKey {
    RequestKey::Key { principal: "ann".into(), key: key.into(), hash: "h".into() }
}

fn numbered(sequence: u64) -> RequestKey {
    RequestKey::Session { principal: "ann".into(), session: "s".into(), sequence, acked: 0, hash: String::new() }
}

/// The key spaces in which a key or value has the id or the secret, once the garbage is reclaimed.
fn traces(state: &State) -> Vec<u8> {
    while state.reclaim(1_000).unwrap() > 0 {}
    // A text index has the stem.
    let needles = [ID.as_bytes(), &SECRET.as_bytes()[..8]];
    let has_trace = |bytes: &[u8]| needles.iter().any(|needle| bytes.windows(needle.len()).any(|part| part == *needle));

    let records = dump(state.store()).into_iter().filter(|(key, value)| has_trace(key) || has_trace(value));
    let mut spaces: Vec<u8> = records.map(|(key, _)| key[0]).collect();
    spaces.dedup();
    spaces
}

fn changes(replica: &Replica) -> Vec<Changed> {
    let limit = ChangesLimit { records: 100_000, bytes: usize::MAX };
    let read = replica.state.changes(Position::after(0), u64::MAX, |_, col| col == "c", limit).unwrap();
    let Changes::Run { changes, .. } = read else { panic!("{read:?}") };
    changes
}

#[test]
fn no_record_has_the_id_or_a_value_whatever_the_indexes_and_options() {
    let options = [
        r#"{"changeStreamPreAndPostImages":{"enabled":true}}"#,
        r#"{"insertionOrder":true}"#,
        r#"{"capped":true,"size":1000000}"#,
    ];
    for (model, options) in
        [ValueModel::Json, ValueModel::Bson].into_iter().flat_map(|model| options.map(|one| (model, one)))
    {
        let mut replica = started(model);
        create_collection(&mut replica, options);
        create_index(&mut replica, json!({"field": "name", "unique": true}));
        for key in [json!(["tags", 1]), json!(["bio", "text"]), json!(["at", "2dsphere"]), json!(["$**", 1])] {
            create_index(&mut replica, json!({"keys": [key]}));
        }
        let fields = br#"[{"type":"vector","path":"v","numDimensions":2,"similarity":"cosine"}]"#;
        let definition = Box::new(IndexDefinition::of_vector_fields("v", model.value(fields)).unwrap());
        replica.run(Op::CreateIndex { db: database("db"), col: collection("c"), definition }).unwrap();
        if !options.contains("capped") {
            create_index(&mut replica, json!({"field": "until", "expireAfterSeconds": 0}));
        }

        let both = vec![put(&replica, "other", &person("plain", 0)), put(&replica, ID, &person(SECRET, 0))];
        replica.apply(&Command { request: Some(key("both")), op: Op::Batch(both) }).result.unwrap();
        for n in 1..4 {
            save_person(&mut replica, ID, SECRET, n);
        }
        let point = save_person(&mut replica, "other", "plain", 1);
        save_person(&mut replica, "other", "plain", 2);
        let mut expected = replica.contents_as_of(When::Rev(point)).unwrap();
        expected.retain(|id, _| !id.contains(ID));
        let before = changes(&replica);
        assert_eq!(traces(&replica.state), [keys::CURRENT, keys::HISTORY, keys::CHANGES, keys::ENTRIES]);

        let counts = erase(&mut replica, &[ID, "absent"]);
        assert_eq!(counts, ErasureCounts { documents: 1, changes: 5, results: 1 }, "{model:?} {options}");
        assert_eq!(replica.contents_as_of(When::Rev(point)).unwrap(), expected);
        assert_eq!(traces(&replica.state), [0; 0], "{model:?} {options}");
        assert_eq!(replica.contents_as_of(When::Rev(point)).unwrap(), expected);
        replica.state.verify().unwrap();

        let after = changes(&replica);
        assert_eq!(after.len(), before.len() + 1);
        for (before, after) in before.iter().zip(&after) {
            if before.change.id().is_some_and(|id| id.contains(ID)) {
                assert_eq!(
                    (&after.change, after.position, after.second()),
                    (&Change::Erased, before.position, before.second())
                );
            } else {
                assert_eq!(before, after);
            }
        }
    }
}

#[test]
fn a_history_that_takes_several_steps_is_erased_and_the_resume_point_stays() {
    let mut replica = started(ValueModel::Json);
    create_index(&mut replica, json!({"field": "tags"}));
    save_person(&mut replica, "other", "plain", 0);
    for n in 0..300 {
        save_person(&mut replica, ID, SECRET, n);
    }
    assert_eq!(erase(&mut replica, &[ID]), ErasureCounts { documents: 1, changes: 301, results: 0 });
    assert_eq!(traces(&replica.state), [0; 0]);

    // Outside the window, the search examines every change.
    for wait_ms in [0, 10_000, 2 * HOUR_MS] {
        replica.pass_time(wait_ms);
        replica.sweep();
        assert_eq!(replica.resume_point(false), (0, true), "after {wait_ms} ms");
        assert!(replica.streams_from(0));
    }
}

#[test]
fn the_resume_point_follows_a_released_collection_whose_changes_an_erasure_has_redacted() {
    let mut replica = started(ValueModel::Json);
    replica.run(settings(json!({"recoveryWindowMs": 0}))).unwrap();
    save_person(&mut replica, ID, SECRET, 0);
    let last = save_person(&mut replica, "other", "plain", 0);
    replica.run(drop_collection()).unwrap();

    erase(&mut replica, &[ID]);
    replica.pass_time(10_000);
    replica.sweep();
    assert_eq!(replica.resume_point(false), (last, true));
    assert!(replica.streams_from(last) && !replica.streams_from(last - 1));
}

#[test]
fn a_purge_with_a_cleanup_removes_only_its_own_stored_results() {
    let mut replica = started(ValueModel::Json);
    let returning = modify(r#"{"n":0}"#, Access::Scan, r#"{"$inc":{"n":1}}"#);
    let commands = [
        (key("save"), Op::Write(put(&replica, ID, &person(SECRET, 0)))),
        (numbered(1), Op::Modify(Box::new(returning))),
        (numbered(2), Op::Write(Write { col: collection("spared"), ..put(&replica, "a", &person("plain", 0)) })),
        (key("delete"), Op::Write(write("db", "c", delete(ID)))),
        (key("delete again"), Op::Write(write("db", "c", delete(ID)))),
    ];
    let commands = commands.map(|(request, op)| Command { request: Some(request), op });
    let first = replica.apply_all(&commands);
    replica.run(Op::History(HistoryOp::Purge { db: Some("db".into()), col: Some("c".into()) })).unwrap();
    let mut search = PurgedResults::new(replica.index);
    let later = Command { request: Some(numbered(3)), op: Op::Write(put(&replica, "later", &person("plain", 0))) };
    let later_result = replica.apply(&later).result;

    replica.pass_time(10_000);
    replica.sweep();
    assert_eq!(traces(&replica.state), [keys::CURRENT]);
    while !search.is_done() {
        if let Some(op) = search.advance(&replica.state).unwrap() {
            replica.run(op).unwrap();
        }
    }
    assert_eq!(traces(&replica.state), [0; 0]);

    let retried = replica.apply_all(&commands);
    assert!(retried.iter().zip(&first).all(|(retry, first)| retry.replayed && retry.rev == first.rev));
    assert_eq!(retried[2].result, first[2].result);
    assert_eq!(replica.apply(&later).result, later_result);
    assert_eq!(replica.body("db", "c", ID), None);
}

#[test]
fn deleted_documents_and_dropped_collections_and_databases_are_covered() {
    for model in [ValueModel::Json, ValueModel::Bson] {
        let mut replica = started(model);
        save_person(&mut replica, ID, SECRET, 0);
        let point = save_person(&mut replica, "other", "plain", 0);
        replica.run(Op::DeleteDatabase { name: database("db") }).unwrap();

        // The name returns with the other model, and the document gets there under another name.
        let other_model = if model.is_json() { ValueModel::Bson } else { ValueModel::Json };
        replica.run(Op::CreateDatabase { name: database("db"), engine: None, model: other_model }).unwrap();
        replica.run(Op::Write(Write { col: collection("tmp"), ..put(&replica, ID, &person(SECRET, 1)) })).unwrap();
        replica.run(Op::RenameCollection { db: database("db"), from: collection("tmp"), to: collection("c") }).unwrap();
        replica.run(drop_collection()).unwrap();

        save_person(&mut replica, ID, SECRET, 2);
        let id = DocumentId::of_text(ID, other_model).unwrap();
        replica.run(Op::Write(write("db", "c", Action::Delete { id }))).unwrap();
        replica.sweep();

        assert_eq!(erase(&mut replica, &[ID]), ErasureCounts { documents: 1, changes: 4, results: 0 });
        assert_eq!(traces(&replica.state), [0; 0]);
        assert_eq!(replica.contents_as_of(When::Rev(point)).unwrap().len(), 1);
        replica.through_backup(&replica.state.pin()).state.verify().unwrap();
    }
}

#[test]
fn the_changes_of_a_released_collection_are_covered_and_an_unknown_name_is_rejected() {
    let mut replica = started(ValueModel::Json);
    assert_eq!(erase_with(&mut replica, &[ID], |_, op| panic!("{op:?}")), None);

    replica.run(settings(json!({"recoveryWindowMs": 0}))).unwrap();
    save_person(&mut replica, ID, SECRET, 0);
    replica.run(drop_collection()).unwrap();
    assert_eq!(traces(&replica.state), [keys::CHANGES]);
    assert_eq!(erase(&mut replica, &[ID]).changes, 1);
    assert_eq!(traces(&replica.state), [0; 0]);
}

#[test]
fn a_retried_write_is_not_applied_again_and_returns_nothing_of_the_document() {
    let mut replica = started(ValueModel::Json);
    let insert = |id: &str, name: &str| write_if(Condition::Absent, put(&replica, id, &person(name, 0)));
    let returning = modify(r#"{"n":0,"tags":"all","name":{"$lt":"d"}}"#, Access::Scan, r#"{"$inc":{"n":1}}"#);
    let commands = [
        (key("insert"), Op::Batch(vec![insert("other", "plain"), insert(ID, SECRET)])),
        (numbered(1), Op::Modify(Box::new(returning))),
        (numbered(2), Op::Write(insert("third", "plain too"))),
        (key("duplicate"), Op::Write(insert("fourth", SECRET))),
    ];
    let commands = commands.map(|(request, op)| Command { request: Some(request), op });
    create_index(&mut replica, json!({"field": "name", "unique": true}));
    let first = replica.apply_all(&commands);
    assert!(
        matches!(&first[1].result, Ok(CommandResult::Amended { document: Some(json), .. }) if json.contains(SECRET))
    );

    assert_eq!(erase(&mut replica, &[ID]).results, 3);
    let retried = replica.apply_all(&commands);
    assert!(retried.iter().zip(&first).all(|(retry, first)| retry.replayed && retry.rev == first.rev));
    let Ok(CommandResult::Written(written)) = &retried[0].result else { panic!("{retried:?}") };
    assert_eq!([written[0].id.as_str(), written[1].id.as_str()], ["other", "(erased)"]);
    assert_eq!(retried[1].result.as_ref().unwrap_err().code(), ErrorCode::Compacted);
    assert_eq!(retried[2].result, first[2].result);
    assert!(retried[3].result.as_ref().unwrap_err().is_duplicate_key());

    assert_eq!(replica.state.count(&database("db"), &collection("c")), 2);
    assert_eq!(traces(&replica.state), [0; 0]);
}

#[test]
fn a_failed_precondition_keeps_its_message_unless_its_document_is_erased() {
    let long_id = format!("{ID}{}", "x".repeat(100));
    for (model, erased, other) in [
        (ValueModel::Json, ID, "person"),
        (ValueModel::Json, r#"a "persona""#, "a "),
        (ValueModel::Json, long_id.as_str(), "other"),
        (ValueModel::Bson, ID, "other"),
        (ValueModel::Bson, r#"{"a":"persona"}"#, "5"),
    ] {
        let mut replica = started(model);
        let since = replica.index;
        let mut commands = Vec::new();
        for id in [other, erased] {
            let save = put(&replica, id, &json!({}));
            replica.run(Op::Write(save.clone())).unwrap();

            let stored_id = save.action.id().clone();
            let version = Version { time_ms: 1, rev: 1 };
            let seen = ReadSet { documents: vec![(stored_id.to_string(), 0)], ..ReadSet::default() };
            let reads = vec![Reads { db: database("db"), col: collection("c"), seen }];
            let ops = [
                Op::Write(write_if(Condition::Absent, save.clone())),
                Op::Write(write_if(Condition::Rev(1), save)),
                Op::Write(write("db", "c", Action::RestoreVersion { id: stored_id, version })),
                Op::Commit { since, reads, writes: vec![put(&replica, "third", &json!({}))] },
            ];
            for op in ops {
                commands.push(Command { request: Some(key(&commands.len().to_string())), op });
            }
        }

        let errors = |replica: &mut Replica| -> Vec<_> {
            commands.iter().map(|command| replica.apply(command).result.unwrap_err()).collect()
        };
        let first = errors(&mut replica);
        assert_eq!(erase(&mut replica, &[erased]).results, 4, "{erased}");

        let retried = errors(&mut replica);
        assert_eq!(retried[..4], first[..4]);
        assert!(retried.iter().zip(&first).all(|(retry, first)| retry.code() == first.code()));
        assert_eq!(traces(&replica.state), [0; 0], "{erased}");
    }
}

#[test]
fn a_commit_that_has_read_an_erased_document_does_not_store_its_id() {
    let mut replica = started(ValueModel::Json);
    let since = save_person(&mut replica, ID, SECRET, 0);
    erase(&mut replica, &[ID]);

    for request in [key("commit"), numbered(1)] {
        let seen = ReadSet { documents: vec![(ID.to_owned(), since)], ..ReadSet::default() };
        let reads = vec![Reads { db: database("db"), col: collection("c"), seen }];
        let op = Op::Commit { since, reads, writes: vec![put(&replica, "other", &json!({}))] };
        let commit = Command { request: Some(request), op };

        for _attempt in 0..2 {
            assert_eq!(replica.apply(&commit).result.unwrap_err().code(), ErrorCode::Conflict);
        }
    }
    assert_eq!(traces(&replica.state), [0; 0]);
}

#[test]
fn index_builds_forget_the_id() {
    let mut replica = started(ValueModel::Json);
    for id in ["a", ID, "z"] {
        save_person(&mut replica, id, "same", 0);
    }
    for definition in [json!({"field": "name", "unique": true}), json!({"field": "n"}), json!({"field": "tags"})] {
        create_index(&mut replica, definition);
        while let Some((collection, index)) = replica.state.builds().first().copied() {
            replica.run(Op::BuildIndexUpTo { collection, index, documents: 1 }).unwrap();
        }
    }
    let point = replica.index;
    replica.run(Op::DeleteIndex { db: database("db"), col: collection("c"), name: "tags".into(), by: None }).unwrap();
    replica.sweep();
    assert!(matches!(index(&replica, "name").0.state, IndexState::Failed { ids, .. } if ids.iter().any(|id| id == ID)));

    erase(&mut replica, &[ID]);
    assert_eq!(traces(&replica.state), [0; 0]);
    assert!(!index(&replica, "name").0.is_maintained());
    for when in [When::Rev(point), When::Rev(point - 3), When::Time(replica.now_ms)] {
        replica.state.as_of(when).unwrap().catalog().unwrap();
    }
    let catalog = replica.state.as_of(When::Rev(point)).unwrap().catalog().unwrap();
    assert_eq!(catalog.iter().filter(|saved| matches!(saved, Saved::Index { is_ready: true, .. })).count(), 2);
    replica.through_backup(&replica.state.pin()).state.verify().unwrap();
}

#[test]
fn a_pin_keeps_its_view_until_it_is_dropped_and_an_overtaken_snapshot_fails() {
    let mut replica = started(ValueModel::Json);
    create_index(&mut replica, json!({"field": "tags"}));
    save_person(&mut replica, ID, SECRET, 0);
    let pin = replica.state.pin();
    let seen = replica.body("db", "c", ID).unwrap();
    save_person(&mut replica, ID, SECRET, 1);

    erase(&mut replica, &[ID]);
    replica.sweep();
    assert_eq!((replica.body("db", "c", ID), replica.versions(ID)), (None, Vec::new()));
    assert_eq!(replica.state.collection_at(&database("db"), "c", &pin).document(ID).unwrap().unwrap(), seen);
    super::indexes::check(&replica.state, &pin);
    replica.through_backup(&pin).state.verify().unwrap();
    assert!(replica.state.export(&pin).any(|record| record == Err(Halt::Outdated)));

    // A snapshot has the garbage that the pin holds back, with its notes.
    let copy = replica.through_snapshot(&replica.state.pin());
    assert_eq!(traces(&copy.state), [0; 0]);
    drop(pin);
    assert_eq!(traces(&replica.state), [0; 0]);
    assert_eq!(copy.state.digests(), replica.state.digests());
}

#[test]
fn a_write_between_any_two_steps_is_erased_too_or_fails_the_erasure() {
    for moment in 0..5 {
        let mut replica = started(ValueModel::Json);
        save_person(&mut replica, ID, SECRET, 0);
        let mut steps = 0;
        erase_with(&mut replica, &[ID], |replica, op| {
            replica.run(op).unwrap();
            if steps == moment {
                save_person(replica, ID, SECRET, 1);
            }
            steps += 1;
        })
        .unwrap();
        assert_eq!(traces(&replica.state), [0; 0], "after step {moment}");
    }

    let mut replica = started(ValueModel::Json);
    save_person(&mut replica, ID, SECRET, 0);
    let keep_writing = |replica: &mut Replica, op| {
        replica.run(op).unwrap();
        save_person(replica, ID, SECRET, 1);
    };
    assert_eq!(erase_with(&mut replica, &[ID], keep_writing), None);
    replica.state.verify().unwrap();
}

#[test]
fn a_new_document_with_the_id_has_no_earlier_history() {
    let mut replica = started(ValueModel::Json);
    let point = save_person(&mut replica, "reused", SECRET, 0);
    save_person(&mut replica, "reused", SECRET, 1);
    erase(&mut replica, &["reused"]);
    let created = save_person(&mut replica, "reused", "plain", 0);
    save_person(&mut replica, "reused", "plain", 1);

    assert_eq!(replica.versions("reused"), [created]);
    assert!(replica.contents_as_of(When::Rev(point)).unwrap().is_empty());
    assert_eq!(traces(&replica.state), [0; 0]);
    assert_eq!(replica.previous_versions("reused").len(), 1);
}

#[test]
fn replicas_with_different_garbage_agree_and_a_replay_of_the_archive_erases_too() {
    let mut replicas = [started(ValueModel::Json), started(ValueModel::Json)];
    for replica in &mut replicas {
        replica.run(settings(json!({"backupEveryMs": 60_000, "backupContinuous": 1}))).unwrap();
    }
    let restored = replicas[0].through_backup(&replicas[0].state.pin());
    let start = replicas[0].index;
    for replica in &mut replicas {
        save_person(replica, ID, SECRET, 0);
        replica.run(drop_collection()).unwrap();
        replica.run(Op::CreateCollection { db: database("db"), name: collection("c") }).unwrap();
        replica.run(super::history::retention(None, Some(1_000))).unwrap();
        save_person(replica, ID, SECRET, 1);
        save_person(replica, "other", "plain", 1);
        replica.run(Op::Write(write("db", "c", delete(ID)))).unwrap();
        replica.now_ms += 2_000;
        replica.run(Op::History(HistoryOp::Advance)).unwrap();
    }

    // Only the planning replica has deleted the expired versions.
    let [planner, follower] = &mut replicas;
    planner.sweep();
    erase_with(planner, &[ID], |planner, op| assert_eq!(planner.run(op.clone()), follower.run(op))).unwrap();
    let backlog = |replica: &Replica| replica.state.read_backlog(start, follower.index, usize::MAX).unwrap();
    assert_eq!(backlog(planner), backlog(follower));
    assert_eq!(traces(&follower.state), [keys::BACKLOG]);

    let mut replay = Replay::new(&restored.state);
    for redo in planner.state.read_backlog(start, planner.index, usize::MAX).unwrap() {
        replay.apply(&redo).unwrap();
    }
    replay.finish().unwrap();
    assert_eq!(traces(&restored.state), [0; 0]);
    assert!(restored.body("db", "c", "other").is_some());
    restored.state.verify().unwrap();
}

#[test]
fn each_command_has_a_limited_size() {
    let mut replica = started(ValueModel::Json);
    let ids: Vec<String> = (0..600).map(|n| format!("{ID}{n}")).collect();
    for id in &ids {
        save_person(&mut replica, id, SECRET, 0);
    }

    let ids: Vec<&str> = ids.iter().map(String::as_str).collect();
    let counts = erase_with(&mut replica, &ids, |replica, op| {
        let size = match &op {
            Op::History(HistoryOp::Erase(ErasureStep::Changes { records, .. })) => records.len(),
            Op::History(HistoryOp::Erase(ErasureStep::Versions { ids, .. })) => ids.len(),
            other => other.writes().len(),
        };
        assert!(size <= 256, "{size}");
        replica.run(op).unwrap();
    });
    assert_eq!(counts, Some(ErasureCounts { documents: 600, changes: 1_200, results: 0 }));
    assert_eq!(traces(&replica.state), [0; 0]);
}
