//! Gates for the records beside the documents, and for the migrations of a raise.

use super::*;
use crate::state::tests::history::{drop_collection, store_contains};
use crate::storage::keys;

#[test]
fn a_raise_created_no_index_for_a_stored_rule() {
    let indexes = [replay::RULE_INDEXES.before(), replay::RULE_INDEXES.level].map(|level| {
        let mut replica = Replica::at_level(replay::RULES.before());
        replica.save("db", RULES, "r", r#"{"c":[{"mail":{"type":"unique"}}]}"#);
        replica.save("db", "c", "a", r#"{"mail":"x"}"#);

        replica.run(Op::RaiseFeatureLevel { level }).unwrap();
        replica.state.indexes(&database("db"), &collection("c")).len()
    });
    assert_eq!(indexes, [0, 1]);
}

#[test]
fn a_change_record_lacked_a_version_that_its_command_superseded() {
    let has_version = around(replay::BSON_EVENTS, |replica| {
        replica.create_bson_database();
        let saves = ["FIRST", "LAST"].map(|text| Action::Save(bson_document("a", &json!({ "text": text }))));
        replica.run(Op::Batch(saves.map(|action| write("db", "c", action)).into())).unwrap();

        let record = replica.state.store().get(&keys::change(replica.index, 0)).unwrap().unwrap();
        String::from_utf8_lossy(&record).contains("FIRST")
    });
    assert_eq!(has_version, [false, true]);
}

#[test]
fn a_new_index_left_no_change_record() {
    let is_recorded = around(replay::SCHEMA_EVENTS, |replica| {
        replica.create_bson_database();
        create_index(replica, r#"{"field":"n","model":"bson"}"#).unwrap();
        store_contains(replica, "createIndexes")
    });
    assert_eq!(is_recorded, [false, true]);
}

#[test]
fn a_dropped_collection_left_no_record() {
    let records = around(replay::DROP_RECORDS, |replica| {
        replica.save("db", "c", "a", "{}");
        replica.run(drop_collection()).unwrap();
        replica.count(system::DROPS)
    });
    assert_eq!(records, [0, 1]);
}

#[test]
fn a_busy_document_shortened_the_window_of_all_collections() {
    let has_kept_others = around(replay::BUSY_DOCUMENTS, |replica| {
        replica.run(settings(json!({ "recoveryWindowBytes": 1 << 20 }))).unwrap();
        let before = replica.save("db", "other", "a", "{}");
        for n in 0..60 {
            replica.try_save("busy", &json!({ "n": n, "text": "x".repeat(100_000) })).unwrap();
        }
        replica.state.oldest_restorable().unwrap().rev <= before
    });
    assert_eq!(has_kept_others, [false, true]);
}

#[test]
fn an_index_recorded_no_classes_of_values() {
    let has_contents = around(replay::INDEX_CONTENTS, |replica| {
        create_index(replica, r#"{"field":"n"}"#).unwrap();
        index(replica, "n").0.contents.is_some()
    });
    assert_eq!(has_contents, [false, true]);
}

#[test]
fn an_index_recorded_no_paths_of_arrays() {
    let has_paths = around(replay::MULTIKEY_PATHS, |replica| {
        create_index(replica, r#"{"field":"n"}"#).unwrap();
        replica.save("db", "c", "a", r#"{"n":[1,2]}"#);
        index(replica, "n").0.multikey.arrays().is_some()
    });
    assert_eq!(has_paths, [false, true]);
}

#[test]
fn a_failed_index_named_a_document_by_its_stored_key() {
    let ids = around(replay::FAILED_INDEX_IDS, |replica| {
        replica.create_bson_database();
        replica.try_save_bson("a", &json!({ "m": [1, 2], "n": [1, 2] })).unwrap();
        create_index(replica, r#"{"name":"both","field":"m,n","model":"bson"}"#).unwrap();

        replica.build_step();
        let IndexState::Failed { ids, .. } = index(replica, "both").0.state else { panic!("the build has not failed") };
        ids.concat()
    });
    assert_eq!(ids, [bson_document("a", &json!({})).id.as_str(), "a"]);
}

/// The user `eva` after the drop of the database `db`.
fn user_after_drop(replica: &mut Replica, roles: Roles) -> User {
    replica.save("db", "c", "a", "{}");
    replica.run(set_user("eva", roles, "")).unwrap();
    replica.run(Op::DeleteDatabase { name: database("db") }).unwrap();
    replica.state.user("eva").unwrap()
}

#[test]
fn a_drop_did_not_record_who_lost_access() {
    let recorded = around(replay::REVOKED_ACCESS, |replica| {
        user_after_drop(replica, Roles::uniform(UserRole::Owner, vec!["db".to_owned()])).revoked.len()
    });
    assert_eq!(recorded, [0, 1]);
}

#[test]
fn a_drop_did_not_record_the_roles_that_outlast_it() {
    let recorded = around(replay::ROLES_AFTER_DROPS, |replica| {
        let grant = RoleGrant { role: BuiltInRole::ReadWrite, db: "db".to_owned() };
        user_after_drop(replica, Roles::from_grants([grant].into())).outlasted.len()
    });
    assert_eq!(recorded, [0, 1]);
}

#[test]
fn a_new_password_removed_the_verifier() {
    let verifiers = around(replay::RETAINED_PASSWORDS, |replica| {
        replica.run(settings(json!({ "scramVerifiers": 1 }))).unwrap();
        replica.run(set_user("root", on_all_databases(UserRole::Admin), "salt$old")).unwrap();
        let verifier = ScramVerifier {
            salt: "c2FsdA==".into(),
            iterations: 4_096,
            stored_key: "AQ==".into(),
            server_key: "Ag==".into(),
        };
        replica.run(Op::SetVerifier { name: "root".into(), password_hash: "salt$old".into(), verifier }).unwrap();
        assert_eq!(replica.count(system::VERIFIERS), 1);

        replica.run(set_user("root", on_all_databases(UserRole::Admin), "salt$new")).unwrap();
        replica.count(system::VERIFIERS)
    });
    assert_eq!(verifiers, [0, 1]);
}
