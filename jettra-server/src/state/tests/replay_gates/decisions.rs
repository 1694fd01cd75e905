//! Gates that accept, reject or select.

use super::*;
use crate::document::IndexDefinition;

const ADULTS_ONLY: &str = r#"{"c":[{"age":{"type":"min_value","value":18}}]}"#;
const TTL_INDEX: &str = r#"{"field":"at","expireAfterSeconds":0}"#;

fn rename(from: &str, to: &str) -> Op {
    Op::RenameCollection { db: database("db"), from: collection(from), to: collection(to) }
}

#[test]
fn rules_were_not_enforced() {
    let is_saved = around(replay::RULES, |replica| {
        replica.save("db", RULES, "r", ADULTS_ONLY);
        replica.try_save("a", &json!({ "age": 5 })).is_ok()
    });
    assert_eq!(is_saved, [true, false]);
}

#[test]
fn a_collection_with_rules_could_be_renamed() {
    let is_renamed = around(replay::RULES_HOLD, |replica| {
        replica.save("db", RULES, "r", ADULTS_ONLY);
        replica.save("db", "c", "a", r#"{"age":20}"#);
        replica.run(rename("c", "d")).is_ok()
    });
    assert_eq!(is_renamed, [true, false]);
}

#[test]
fn an_owner_could_create_a_database_by_writing() {
    let is_saved = around(replay::USERS, |replica| {
        replica.run(set_user("root", on_all_databases(UserRole::Admin), "")).unwrap();
        replica.run(set_user("eva", on_all_databases(UserRole::Owner), "")).unwrap();
        let rev = replica.state.user("eva").unwrap().rev;
        let by = Some(AuthContext { user: "eva".into(), rev, token: None, authorization: Authorization::default() });

        replica.run_with_head(Op::Write(write("db", "c", save("a", "{}"))), Head { by, ..Head::default() }).is_ok()
    });
    assert_eq!(is_saved, [true, false]);
}

#[test]
fn a_commit_ignored_that_its_collection_was_replaced() {
    let is_committed = around(replay::RENAMES, |replica| {
        replica.run(Op::Batch(["c", "next"].map(|col| write("db", col, save("a", "{}"))).into())).unwrap();
        let since = replica.index;
        replica.run(rename("c", "previous")).unwrap();
        replica.run(rename("next", "c")).unwrap();

        replica.run(commit(since, ReadSet { documents: vec![("a".to_owned(), since)], ..ReadSet::default() })).is_ok()
    });
    assert_eq!(is_committed, [true, false]);
}

#[test]
fn a_commit_ignored_that_its_index_had_become_multikey() {
    let is_committed = around(replay::MULTIKEY_CONFLICTS, |replica| {
        create_index(replica, r#"{"field":"n"}"#).unwrap();
        let since = replica.index;
        replica.save("db", "c", "a", r#"{"n":[1,2]}"#);

        let single_key = vec![index(replica, "n").0.id.0];
        replica.run(commit(since, ReadSet { single_key, ..ReadSet::default() })).is_ok()
    });
    assert_eq!(is_committed, [true, false]);
}

#[test]
fn a_commit_paid_for_each_change_of_other_collections() {
    let pays_for_each = around(replay::OBSERVED_READS, |replica| {
        let since = replica.save("db", "c", "a", "{}");
        replica.save("db", "c", "z", "{}");
        let scan = commit(since, ReadSet { ids: vec![("a".to_owned(), Some("b".to_owned()))], ..ReadSet::default() });
        let before = replica.steps(0, scan.clone()).unwrap();

        replica.run(Op::Batch((0..100).map(|n| write("db", "other", save(&n.to_string(), "{}"))).collect())).unwrap();
        replica.steps(0, scan).unwrap() >= before + 100 * 200
    });
    assert_eq!(pays_for_each, [true, false]);
}

#[test]
fn a_json_database_took_an_id_that_looks_like_a_bson_key() {
    let is_saved = around(replay::BSON, |replica| replica.try_save_bson("a", &json!({})).is_ok());
    assert_eq!(is_saved, [true, false]);
}

#[test]
fn a_bson_collection_could_not_start_with_an_underscore() {
    let is_created = around(replay::BSON_NAMES, |replica| {
        replica.create_bson_database();
        let name = CollectionName::of_the_log("_c").unwrap();
        replica.run(Op::CreateCollection { db: database("db"), name }).is_ok()
    });
    assert_eq!(is_created, [false, true]);
}

#[test]
fn a_bson_database_could_not_start_with_an_underscore() {
    let is_created = around(replay::BSON_DATABASE_NAMES, |replica| {
        let name = DatabaseName::of_the_log("_db").unwrap();
        replica.run(Op::CreateDatabase { name, engine: None, model: ValueModel::Bson }).is_ok()
    });
    assert_eq!(is_created, [false, true]);
}

#[test]
fn documents_expired_during_their_restore() {
    let is_kept = around(replay::VERIFIED_RESTORES, |replica| {
        let definition = Box::new(IndexDefinition::parse(TTL_INDEX.as_bytes()).unwrap());
        replica.run(Op::CreateIndex { db: database(STAGING), col: collection("c"), definition }).unwrap();
        replica.save(STAGING, "c", "a", r#"{"at":1000000000000}"#);

        replica.run(Op::Expire).unwrap();
        replica.body(STAGING, "c", "a").is_some()
    });
    assert_eq!(is_kept, [false, true]);
}

#[test]
fn documents_expired_by_a_cluster_time_that_was_ahead() {
    const HOUR_MS: u64 = 3_600_000;

    let is_kept = around(replay::CLOCK_ERRORS, |replica| {
        create_index(replica, TTL_INDEX).unwrap();
        let now_ms = replica.now_ms;
        replica.now_ms += 24 * HOUR_MS;
        replica.try_save("a", &json!({ "at": now_ms + HOUR_MS })).unwrap();

        replica.now_ms = now_ms;
        replica.run(Op::Expire).unwrap();
        replica.body("db", "c", "a").is_some()
    });
    assert_eq!(is_kept, [false, true]);
}

#[test]
fn a_session_in_use_was_evicted_while_time_stood_still() {
    let is_remembered = around(replay::SESSION_EVICTION, |replica| {
        replica.run(settings(json!({ "maxSessions": 2 }))).unwrap();
        for (session, sequence) in [("busy", 1), ("idle", 1), ("busy", 2), ("new", 1)] {
            replica.apply(&keyed_save(in_session(session, sequence, ""))).result.unwrap();
        }
        replica.apply(&keyed_save(in_session("busy", 2, ""))).replayed
    });
    assert_eq!(is_remembered, [false, true]);
}

#[test]
fn another_request_under_a_used_number_counted_as_a_retry() {
    let is_retry = around(replay::SESSION_HASHES, |replica| {
        replica.apply(&keyed_save(in_session("s", 1, "first"))).result.unwrap();
        replica.apply(&keyed_save(in_session("s", 1, "second"))).replayed
    });
    assert_eq!(is_retry, [true, false]);
}

#[test]
fn a_conflict_between_changes_of_a_user_was_final() {
    let is_changed = around(replay::DATABASE_ROLES, |replica| {
        replica.run(set_user("root", on_all_databases(UserRole::Admin), "old")).unwrap();
        let rev = replica.index;
        let change = |expected| {
            let user = NewUser::new("root".to_owned(), on_all_databases(UserRole::Admin), "new".to_owned());
            Command { request: Some(key("k")), op: Op::SetUser { user, only_if_no_admin: false, expected } }
        };

        replica.apply(&change(Some(rev + 100))).result.unwrap_err();
        replica.apply(&change(Some(rev))).result.is_ok()
    });
    assert_eq!(is_changed, [false, true]);
}

#[test]
fn there_was_no_recovery_window() {
    let has_window = around(replay::HISTORY, |replica| {
        replica.save("db", "c", "a", "{}");
        replica.state.oldest_restorable().is_some()
    });
    assert_eq!(has_window, [false, true]);
}

#[test]
fn a_geospatial_index_rejected_lines() {
    let is_saved = around(replay::STORED_SHAPES, |replica| {
        create_index(replica, r#"{"keys":[["at","2dsphere"]]}"#).unwrap();
        replica.try_save("a", &json!({ "at": { "type": "LineString", "coordinates": [[0, 0], [1, 1]] } })).is_ok()
    });
    assert_eq!(is_saved, [false, true]);
}

#[test]
fn normalization_made_a_collation_different() {
    let is_accepted = around(replay::EQUAL_COLLATIONS, |replica| {
        replica.create_bson_database();
        replica.run(create_with_options(&json!({ "collation": { "locale": "en" } }), None)).unwrap();

        let normalized = json!({ "collation": { "locale": "en", "normalization": true } });
        replica.run(create_with_options(&normalized, None)).is_ok()
    });
    assert_eq!(is_accepted, [false, true]);
}
