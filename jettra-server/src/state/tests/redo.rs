//! Redo records: their backlog, and their replay onto a backup.

use serde_json::json;

use super::*;
use crate::document::IndexDefinition;

fn recording() -> Replica {
    let mut replica = Replica::at_level(feature::CONTINUOUS_BACKUP);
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
        Op::Expire,
        Op::RenameCollection { db: database("db"), from: collection("c"), to: collection("d") },
        Op::DeleteCollection { db: database("db"), name: collection("d") },
        Op::Batch(vec![put("a", &large), put("b", &large)]),
        Op::DeleteDatabase { name: database("db") },
        Op::History(HistoryOp::Purge { db: None, col: None }),
    ];
    let mut replica = recording();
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
            backlog(&replica, before).iter().for_each(|redo| copy.replay(redo).unwrap());
            assert_eq!((copy.digests(), copy.applied()), (expected.digests(), expected.applied()), "after {before}");
            copy.verify().unwrap();
            assert_eq!(copy.oldest_restorable(), replica.state.oldest_restorable());
        }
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
        assert!(wrong.replay(&backlog(&one, rev)[0]).is_err());
    }
}

#[test]
fn records_contain_no_secrets() {
    let mut replica = recording();
    let user = NewUser {
        name: "ada".into(),
        role: UserRole::Admin,
        password_hash: "secret".into(),
        databases: vec!["*".into()],
    };
    replica.run(Op::SetUser { user, only_if_no_admin: false, expected: None }).unwrap();
    let (settings, feature_level) = (Settings::clone(&replica.state.settings()), feature::CONTINUOUS_BACKUP);
    replica
        .run(Op::ClusterInit { cluster_id: "secret".into(), token_key: vec![1; 32], settings, feature_level })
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
