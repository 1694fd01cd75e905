//! Writes, versions and pinned views.

use jettra_client::wire::ErrorCode;

use super::*;
use crate::storage::keys;

#[test]
fn a_save_creates_its_collection_and_retains_the_previous_version() {
    let mut replica = Replica::new();
    let first = replica.save("db", "c", "x", r#"{"n":1}"#);
    let second = replica.save("db", "c", "x", r#"{"n":2}"#);
    assert_eq!(replica.body("db", "c", "x").unwrap(), r#"{"_id":"x","n":2}"#);
    assert_eq!(replica.versions("x"), [first]);
    assert_eq!(replica.state.count(&database("db"), &collection("c")), 1);
    let names: Vec<String> =
        replica.state.list_collections(&database("db")).iter().map(|name| name.to_string()).collect();
    assert_eq!(names, ["_engine", "_info", "_rules", "c"]);
    let databases: Vec<String> = replica.state.list_databases().into_iter().map(|db| db.name).collect();
    assert_eq!(databases, ["_system", "db"]);
    let version = replica.state.versions(&database("db"), &collection("c"), &doc_id("x")).unwrap()[0];
    let old = replica.state.version(&database("db"), &collection("c"), &doc_id("x"), version).unwrap().unwrap();
    assert_eq!((old.rev, &*old.body), (first, &br#"{"_id":"x","n":1}"#[..]));
    assert_eq!(second, replica.state.applied().rev);
}

#[test]
fn a_failed_precondition_reports_the_actual_revision() {
    let mut replica = Replica::new();
    let rev = replica.save("db", "c", "x", "{}");
    for (condition, id, fine) in [
        (Condition::Rev(rev + 7), "x", false),
        (Condition::Absent, "x", false),
        (Condition::Rev(rev), "y", false),
        (Condition::Absent, "y", true),
        (Condition::Rev(rev), "x", true),
    ] {
        let result = replica.run(Op::Write(write_if(condition, write("db", "c", save(id, "{}")))));
        assert_eq!(result.is_ok(), fine, "{condition:?} {id}");
        if let Err(error) = result {
            assert_eq!(error.code(), ErrorCode::Conflict);
            assert_eq!(error.detail("rev").unwrap().as_u64(), Some(if id == "x" { rev } else { 0 }));
        }
    }
}

#[test]
fn a_batch_is_applied_atomically() {
    let mut replica = Replica::new();
    replica.save("db", "c", "x", r#"{"n":1}"#);
    let before = dump(replica.state.store()).len();
    let error = replica
        .run(Op::Batch(vec![
            write("other", "c", save("y", "{}")),
            write("db", "c", update("x", r#"{"n":2}"#)),
            write("db", "c", delete("x")),
            write("db", "c", update("absent", "{}")),
        ]))
        .unwrap_err();
    assert_eq!((error.code(), error.detail("operation").unwrap().as_u64()), (ErrorCode::NotFound, Some(3)));
    assert_eq!(dump(replica.state.store()).len(), before);
    assert!(!replica.state.has_database(&database("other")));
    assert_eq!(replica.body("db", "c", "x").unwrap(), r#"{"_id":"x","n":1}"#);

    let answer = replica.run(Op::Batch(vec![
        write("db", "c", save("y", "{}")),
        write("db", "c", update("y", r#"{"n":2}"#)),
        write("db", "c", delete("x")),
    ]));
    let Ok(CommandResult::Written(results)) = answer else { panic!("{answer:?}") };
    assert_eq!(results.iter().map(|result| result.existed).collect::<Vec<_>>(), [false, true, true]);
    assert_eq!(replica.body("db", "c", "y").unwrap(), r#"{"_id":"y","n":2}"#);
    assert_eq!(replica.versions("y"), [0; 0], "what one entry wrote over is no version");
}

#[test]
fn system_documents_retain_versions_only_for_pins() {
    let mut replica = Replica::new();
    let mut pins = Vec::new();
    for sequence in 1..=200 {
        let request = RequestKey::Session {
            principal: String::new(),
            session: "s".into(),
            sequence,
            acked: sequence - 1,
            hash: String::new(),
        };
        let op = Op::Write(write("db", "c", save(&sequence.to_string(), "{}")));
        replica.apply(&Command { request: Some(request), op }).result.unwrap();
        if sequence % 50 == 0 {
            pins.push(replica.state.pin());
        }
    }
    let superseded = |replica: &Replica| {
        let is_one = |key: &Bytes| keys::history_parts(key).is_some_and(|(of, _, _)| system::is_system(of));
        dump(replica.state.store()).iter().filter(|(key, _)| is_one(key)).count()
    };
    // The last pin sees the current version, so it needs no previous one.
    assert_eq!(superseded(&replica), 3);
    pins.clear();
    while replica.state.reclaim(1_000).unwrap() > 0 {}
    assert_eq!(superseded(&replica), 0);
}

#[test]
fn a_deleted_document_can_be_restored_until_its_tombstone_expires() {
    let mut replica = Replica::new();
    let rev = replica.save("db", "c", "x", r#"{"n":1}"#);
    replica.run(Op::Write(write("db", "c", delete("x")))).unwrap();
    assert_eq!(replica.body("db", "c", "x"), None);
    assert_eq!(replica.state.count(&database("db"), &collection("c")), 0);
    let again = replica.run(Op::Write(write("db", "c", delete("x")))).unwrap();
    assert_eq!(again, CommandResult::Written(vec![WriteResult { id: "x".into(), rev: 2, existed: false }]));
    let version = Version { time_ms: replica.now_ms, rev };
    replica.run(Op::Write(write("db", "c", restore("x", version)))).unwrap();
    assert_eq!(replica.body("db", "c", "x").unwrap(), r#"{"_id":"x","n":1}"#);
    replica.run(Op::Write(write("db", "c", delete("x")))).unwrap();

    replica.now_ms += Settings::default().tombstone_ms;
    let error = replica.run(Op::Write(write("db", "c", restore("x", version)))).unwrap_err();
    assert_eq!(error.code(), ErrorCode::NotFound);
    while replica.state.reclaim(2).unwrap() > 0 {}
    let left = dump(replica.state.store());
    assert!(!left.iter().any(|(key, _)| key.ends_with(b"x") && key[0] == crate::storage::keys::CURRENT));
    assert!(!left.iter().any(|(key, _)| key[0] == crate::storage::keys::HISTORY));
}

#[test]
fn the_oldest_versions_go_when_there_are_too_many() {
    let mut replica = Replica::new();
    replica.run(Op::SetSettings(Settings { max_versions: 3, ..Settings::default() }.to_map())).unwrap();
    let revs: Vec<u64> = (0..10).map(|n| replica.save("db", "c", "x", &format!("{{\"n\":{n}}}"))).collect();
    assert_eq!(replica.versions("x"), [revs[8], revs[7], revs[6]]);
    assert_eq!(replica.state.reclaim(1000).unwrap(), 0, "they went at once, since nobody has them pinned");
    let history = dump(replica.state.store()).iter().filter(|(key, _)| key[0] == 3).count();
    assert_eq!(history, 3);
    assert_eq!(replica.versions("x"), [revs[8], revs[7], revs[6]]);
    replica.run(Op::SetSettings(Settings { max_version_bytes: 20, ..Settings::default() }.to_map())).unwrap();
    let pin = replica.state.pin();
    replica.save("db", "c", "x", "{}");
    assert_eq!(replica.versions("x"), [revs[9]]);
    assert_eq!(replica.state.reclaim(1000).unwrap(), 0, "a pinned view may read them");
    drop(pin);
    assert!(replica.state.reclaim(1000).unwrap() > 0);
    let history = dump(replica.state.store()).iter().filter(|(key, _)| key[0] == 3).count();
    assert_eq!(history, 1);
}

#[test]
fn a_pinned_view_is_unaffected_by_later_writes() {
    let mut replica = Replica::new();
    replica.save("db", "c", "a", r#"{"n":1}"#);
    replica.save("db", "c", "b", r#"{"n":1}"#);
    replica.run(Op::Write(write("db", "c", delete("b")))).unwrap();
    replica.save("db", "c", "d", r#"{"n":1}"#);
    let pin = replica.state.pin();
    replica.save("db", "c", "a", r#"{"n":2}"#);
    replica.save("db", "c", "b", r#"{"n":2}"#);
    replica.save("db", "c", "c", r#"{"n":2}"#);
    replica.run(Op::Write(write("db", "c", delete("d")))).unwrap();
    replica.run(Op::RenameCollection { db: database("db"), from: collection("c"), to: collection("e") }).unwrap();
    replica.run(Op::DeleteDatabase { name: database("db") }).unwrap();
    replica.now_ms += 2 * Settings::default().tombstone_ms;
    replica.save("db", "c", "z", "{}");
    while replica.state.reclaim(100).unwrap() > 0 {}
    let seen = |pin: &Pin, after: Option<&str>| -> Vec<(String, u64)> {
        let after = after.map(doc_id);
        let scan = replica.state.scan(&database("db"), &collection("c"), after.as_ref(), pin);
        scan.map(|doc| doc.unwrap()).map(|doc| (doc.id.to_string(), doc.rev)).collect()
    };
    assert_eq!(seen(&pin, None), [("a".to_owned(), 1), ("d".to_owned(), 4)]);
    assert_eq!(seen(&pin, Some("a")), [("d".to_owned(), 4)]);
    drop(pin);
    while replica.state.reclaim(3).unwrap() > 0 {}
    assert_eq!(seen(&replica.state.pin(), None), [("z".to_owned(), 11)]);
    let documents = dump(replica.state.store()).iter().filter(|(key, _)| key[0] == 2 && key[6] != 0).count();
    assert_eq!(documents, 1, "what was dropped is gone from the store");
}
