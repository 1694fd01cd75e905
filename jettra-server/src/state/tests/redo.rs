//! Redo records: their backlog, and their replay onto a backup.

use jettra_client::wire::EventKind;
use serde_json::json;

use super::*;
use crate::document::IndexDefinition;

fn recording() -> Replica {
    recording_at(feature::LEVEL)
}

fn recording_at(level: u64) -> Replica {
    let mut replica = Replica::at_level(level);
    let settings = json!({ "backupEveryMs": 60_000, "backupContinuous": 1 });
    replica.run(Op::SetSettings(settings.as_object().unwrap().clone())).unwrap();
    replica
}

fn restored(state: &State) -> State {
    let store = Arc::new(Store::in_memory());
    let mut importer = Importer::new(store.clone()).unwrap();
    for (key, value) in state.backup(&state.pin(), None).unwrap().map(Result::unwrap) {
        importer.put(key, value).unwrap();
    }
    importer.finish().unwrap();
    State::open(store).unwrap()
}

fn backlog(replica: &Replica, after: u64) -> Vec<Redo> {
    replica.state.read_backlog(after, replica.index, usize::MAX).unwrap()
}

fn replay(state: &State, records: &[Redo]) -> Result<(), Halt> {
    let mut replay = Replay::new(state);
    records.iter().try_for_each(|redo| replay.apply(redo))?;
    replay.finish()
}

fn index(json: &str) -> Op {
    let definition = Box::new(IndexDefinition::parse(json.as_bytes()).unwrap());
    Op::CreateIndex { db: database("db"), col: collection("c"), definition }
}

#[test]
fn every_backup_and_the_records_after_it_equal_every_later_backup() {
    let put = |id: &str, body: &str| write("db", "c", save(id, body));
    let large = json!({ "text": "x".repeat(600_000) }).to_string();
    let operations = [
        index(r#"{"field":"n","unique":true,"sparse":true}"#),
        Op::Batch(vec![put("a", r#"{"n":1,"at":"2020-01-01T00:00:00Z"}"#), put("b", r#"{"n":[2,3]}"#)]),
        // The unique index rejects this batch.
        Op::Batch(vec![put("c", r#"{"n":4}"#), put("d", r#"{"n":1}"#)]),
        Op::Batch(vec![put("b", r#"{"n":5}"#), write("db", "c", delete("b")), put("b", r#"{"n":3}"#)]),
        index(r#"{"field":"at","expireAfterSeconds":0}"#),
        // This build fails.
        index(r#"{"field":"absent","unique":true}"#),
        Op::RaiseFeatureLevel { level: feature::LEVEL },
        Op::Expire,
        Op::RenameCollection { db: database("db"), from: collection("c"), to: collection("d") },
        Op::DeleteCollection { db: database("db"), name: collection("d") },
        Op::Batch(vec![put("a", &large), put("b", &large)]),
        Op::DeleteDatabase { name: database("db") },
        Op::History(HistoryOp::Purge { db: None, col: None }),
    ];
    let mut replica = recording_at(replay::ARCHIVE_CHAIN.before());
    let start = restored(&replica.state);
    let mut copies = vec![restored(&replica.state)];
    for op in operations {
        let before = replica.index;
        replica.now_ms += 10;
        replica.apply(&Command::new(op));
        for (collection, index) in replica.state.view().core.catalog.builds() {
            replica.run(Op::BuildIndex { collection, index }).unwrap();
        }
        let expected = restored(&replica.state);
        for copy in &copies {
            replay(copy, &backlog(&replica, before)).unwrap();
            assert_eq!((copy.digests(), copy.applied()), (expected.digests(), expected.applied()), "after {before}");
            copy.verify().unwrap();
            assert_eq!(copy.oldest_restorable(), replica.state.oldest_restorable());
        }

        // A single replay of all records does not load the catalog in between.
        let at_once = restored(&start);
        replay(&at_once, &backlog(&replica, 0)).unwrap();
        assert_eq!(at_once.digests(), expected.digests(), "after {before}");
        at_once.verify().unwrap();
        copies.push(expected);
    }
}

#[test]
fn a_record_is_rejected_by_a_state_that_it_does_not_continue() {
    let [mut one, mut other] = [recording(), recording()];
    let early = restored(&one.state);
    let rev = one.save("db", "c", "a", r#"{"n":1}"#);
    other.save("db", "c", "a", r#"{"n":2}"#);
    one.save("db", "c", "b", "{}");
    for wrong in [early, restored(&other.state)] {
        assert!(replay(&wrong, &backlog(&one, rev)).is_err());
    }
}

#[test]
fn a_replay_follows_caps_and_retention_without_loading_the_catalog_for_each_change() {
    let mut replica = recording();
    let copy = restored(&replica.state);
    let action =
        CollectionAction::Create { options: r#"{"capped":true,"size":4096}"#.to_owned(), validator_level: None };
    replica.run(Op::Collection { db: database("db"), name: collection("c"), action }).unwrap();
    let retention = serde_json::from_value(json!({ "maxVersions": 0 })).unwrap();
    replica.run(Op::History(HistoryOp::SetRetention { db: "db".into(), col: "c".into(), retention })).unwrap();
    replica.run(Op::Batch(["b", "a"].map(|id| write("db", "c", save(id, r#"{"n":1}"#))).into())).unwrap();
    replica.save("db", "c", "a", r#"{"n":2}"#);
    for n in 0..100 {
        replica.save("db", &format!("c{n}"), "a", "{}");
    }

    let mut replay = Replay::new(&copy);
    let mut catalogs = 0;
    for redo in backlog(&replica, 0) {
        let before = copy.view();
        replay.apply(&redo).unwrap();
        catalogs += usize::from(!Arc::ptr_eq(&before.core.catalog, &copy.view().core.catalog));
    }
    replay.finish().unwrap();

    assert_eq!(catalogs, 1, "only the cap needs a new catalog");
    assert_eq!(copy.view().core.catalog.collection_count(), replica.state.view().core.catalog.collection_count());
    let documents = |state: &State| {
        let prefix = crate::storage::keys::current_prefix(state.view().core.catalog.collection("db", "c").unwrap());
        state.store().scan_prefix(&prefix).map(Result::unwrap).collect::<Vec<_>>()
    };
    assert_eq!(documents(&copy), documents(&replica.state));
}

#[test]
fn a_fingerprint_tells_histories_apart_even_if_their_data_and_times_agree_again() {
    let mut replicas = [recording(), recording()];
    let shared = replicas[0].index + 1;
    for (n, replica) in replicas.iter_mut().enumerate() {
        for body in [json!({}), json!({ "n": n }), json!({}), json!({})] {
            replica.save("db", "c", "a", &body.to_string());
        }
        replica.run(Op::ClusterEvent(NewEvent::new(EventKind::Elected, n.to_string()))).unwrap();
        replica.save("db", "c", "a", "{}");
    }
    let [one, other] = replicas.map(|replica| Replica::on(replica.state.store().clone()));
    let differ = |rev| {
        let [one, other] = [&one, &other].map(|replica| replica.state.fingerprint(rev).unwrap().unwrap());
        one.contradicts(other)
    };

    assert!(!differ(shared) && (shared + 1..=one.index).all(differ));
    assert_eq!(one.state.fingerprint(one.index + 1).unwrap(), None);

    // Without the backlog, the event still shows the difference.
    Backlog::default().trim(&one.state, one.index, 0).unwrap();
    assert!(!differ(shared) && differ(one.index - 1));
}

#[test]
fn replicas_have_the_same_chain_whatever_they_batch_pin_or_reopen() {
    let mut commands = vec![Command::new(index(r#"{"field":"n","unique":true}"#))];
    for n in 0..30 {
        let id = (n % 4).to_string();
        let action = if n % 5 == 0 { delete(&id) } else { save(&id, &json!({ "n": n % 3 }).to_string()) };
        commands.push(Command::new(Op::Write(write("db", "c", action))));
    }

    let mut batched = recording();
    batched.apply_all(&commands);
    let mut single = recording();
    for command in &commands {
        single = Replica::on(single.state.store().clone());
        let _pin = single.state.pin();
        single.apply(command);
    }

    assert_eq!(single.state.chain(), batched.state.chain());
    assert_ne!(single.state.chain().hash, 0);
}

#[test]
fn links_and_timelines_wait_for_their_feature_level() {
    for level in [replay::ARCHIVE_CHAIN.before(), replay::ARCHIVE_CHAIN.level] {
        let mut replica = recording_at(level);
        replica.run(Op::ClusterEvent(NewEvent::new(EventKind::Alarm, "fork").with(NEW_TIMELINE, 7))).unwrap();

        let is_on = level == replay::ARCHIVE_CHAIN.level;
        assert_eq!(backlog(&replica, 0)[0].is_chained(), is_on);
        assert_eq!(restored(&replica.state).chain().timeline == 7, is_on);
        assert_eq!(replica.state.view().meta.encode()[0] == 3, !is_on);
    }
}

#[test]
fn records_contain_no_secrets() {
    let mut replica = recording();
    let user = NewUser::new("ada".into(), Roles::uniform(UserRole::Admin, vec!["*".into()]), "secret".into());
    replica.run(Op::SetUser { user, only_if_no_admin: false, expected: None }).unwrap();
    let (settings, feature_level) = (Settings::clone(&replica.state.settings()), replay::ARCHIVE_CHAIN.before());
    replica
        .run(Op::ClusterInit {
            cluster_id: "secret".into(),
            token_key: vec![1; 32],
            settings: Box::new(settings),
            feature_level,
        })
        .unwrap();
    let records = backlog(&replica, 0);
    assert_eq!(records.len(), 2);
    assert!(records.iter().all(|record| !String::from_utf8_lossy(&record.bytes).contains("secret")));
}

#[test]
fn the_backlog_loses_archived_records_and_then_the_oldest() {
    let mut replica = recording();
    let revs: Vec<u64> = (0..9).map(|n| replica.save("db", "c", &n.to_string(), "{}")).collect();
    let left = || backlog(&replica, 0).iter().map(|redo| redo.rev).collect::<Vec<_>>();
    let extent = Backlog::default().trim(&replica.state, revs[2], u64::MAX).unwrap();
    assert_eq!(left(), revs[3..]);
    let half = extent.bytes() / 2;
    let extent = extent.trim(&replica.state, revs[2], half).unwrap();
    assert_eq!(left(), revs[6..]);
    assert_eq!((extent.trim(&replica.state, revs[8], half).unwrap().bytes(), left().len()), (0, 0));
}

#[test]
fn a_backup_and_a_replay_keep_insertion_order() {
    let mut replica = recording();
    let copy = restored(&replica.state);
    replica.apply_all(&Vec::from_iter(insertion_order::operations().into_iter().map(Command::new)));

    replay(&copy, &backlog(&replica, 0)).unwrap();
    insertion_order::check(&copy);
    insertion_order::check(&restored(&replica.state));
}

#[test]
fn a_replay_of_one_collection_stores_nothing_of_the_others() {
    let change = |replica: &mut Replica, round: u32| {
        replica.save("db", "wanted", "a", &json!({ "n": round }).to_string());
        replica.save("db", "c", "unwanted", &json!({ "n": round }).to_string())
    };
    let mut replica = recording();
    replica.run(index(r#"{"field":"n"}"#)).unwrap();
    change(&mut replica, 1);
    let rev = change(&mut replica, 2);

    let id = replica.state.view().core.catalog.collection("db", "wanted").unwrap();
    let wanted = crate::state::RestoreSelection { collections: [id].into() };
    let store = Arc::new(Store::in_memory());
    let mut importer = Importer::new(store.clone()).unwrap();
    let records = replica.state.backup(&replica.state.pin(), None).unwrap().map(Result::unwrap);
    records.filter(|(key, _)| wanted.needs(key)).for_each(|(key, value)| importer.put(key, value).unwrap());
    importer.finish().unwrap();

    change(&mut replica, 3);
    let copy = State::open(store.clone()).unwrap();
    let mut replay = Replay::new(&copy);
    backlog(&replica, rev).iter().for_each(|redo| replay.apply_to(redo, &wanted).unwrap());
    replay.finish().unwrap();

    assert_eq!(copy.view().stats.get(id), replica.state.view().stats.get(id));
    let mut stored = store.scan(std::ops::Bound::Unbounded, std::ops::Bound::Unbounded).map(Result::unwrap);
    assert!(stored.all(|(key, _)| !String::from_utf8_lossy(&key).contains("unwanted")));
}
