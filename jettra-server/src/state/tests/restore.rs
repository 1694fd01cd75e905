//! The last command of a restore.

use jettra_client::wire::ErrorCode;

use super::*;
use crate::document::IndexDefinition;

const STAGING: &str = "restoring.1.0123456789abcdef";

#[test]
fn an_undo_never_replaces_a_database() {
    let mut replica = Replica::at_level(replay::HISTORY.level);
    replica.save(STAGING, "c", "a", "{}");
    replica.save("live", "c", "old", "{}");
    for (to, code) in [("live", Some(ErrorCode::Conflict)), ("free", None)] {
        let staging = Staging::Database { from: database(STAGING), to: database(to) };
        let fingerprint = replica.state.staging_contents(&staging).unwrap().fingerprint();
        let finished = replica.run(Op::FinishRestore { staging, fingerprint, only_new: true });
        assert_eq!(finished.err().map(|error| error.code()), code);
    }
    assert!(replica.body("live", "c", "old").is_some() && replica.body("free", "c", "a").is_some());
}

#[test]
fn a_restore_is_not_finished_if_its_staging_database_changed_after_the_verification() {
    let index = |json: &str| {
        let definition = Box::new(IndexDefinition::parse(json.as_bytes()).unwrap());
        Op::CreateIndex { db: database(STAGING), col: collection("c"), definition }
    };
    let changes = [
        Some(Op::Write(write(STAGING, "c", save("a", r#"{"n":2}"#)))),
        Some(Op::Write(write(STAGING, "other", save("a", "{}")))),
        Some(Op::DeleteCollection { db: database(STAGING), name: collection("c") }),
        Some(Op::DeleteIndex { db: database(STAGING), col: collection("c"), name: "at".into(), by: None }),
        Some(index(r#"{"field":"n"}"#)),
        Some(Op::DeleteDatabase { name: database(STAGING) }),
        None,
    ];
    for change in changes {
        let mut replica = Replica::at_level(replay::VERIFIED_RESTORES.level);
        replica.save("live", "c", "old", "{}");
        replica.run(index(r#"{"field":"at","expireAfterSeconds":0}"#)).unwrap();
        replica.save(STAGING, "c", "a", r#"{"at":"2020-01-01T00:00:00Z"}"#);
        let staging = Staging::Database { from: database(STAGING), to: database("live") };
        let fingerprint = replica.state.staging_contents(&staging).unwrap().fingerprint();
        // The overdue document stays until the restore is complete.
        replica.run(Op::Expire).unwrap();
        if let Some(change) = &change {
            replica.run(change.clone()).unwrap();
        }
        let finished = replica.run(Op::FinishRestore { staging, fingerprint, only_new: false });
        assert_eq!(
            finished.err().map(|error| error.code()),
            change.as_ref().map(|_| ErrorCode::Conflict),
            "{change:?}"
        );
        assert_eq!(replica.body("live", "c", "old").is_some(), change.is_some(), "{change:?}");
        assert_eq!(replica.body("live", "c", "a").is_some(), change.is_none(), "{change:?}");
    }
}
