//! Gates for errors whose length decides where a `sequence` or an `unordered_batch` ends.

use super::*;

#[test]
fn a_duplicate_key_error_reported_the_first_element() {
    let reports_first = around(replay::DUPLICATE_ELEMENTS, |replica| {
        replica.create_bson_database();
        create_index(replica, r#"{"field":"tags","unique":true,"model":"bson"}"#).unwrap();
        replica.try_save_bson("a", &json!({ "tags": ["TAKEN"] })).unwrap();

        let error = replica.try_save_bson("b", &json!({ "tags": ["FIRST", "TAKEN"] })).unwrap_err();
        serde_json::to_string(&error).unwrap().contains("FIRST")
    });
    assert_eq!(reports_first, [true, false]);
}

#[test]
fn a_duplicate_key_error_had_no_key_in_a_json_database() {
    let keys = around(crate::feature::DUPLICATE_KEYS.into(), |replica| {
        create_index(replica, r#"{"field":"tag","unique":true}"#).unwrap();
        replica.try_save("a", &json!({ "tag": "TAKEN" })).unwrap();

        let error = replica.try_save("b", &json!({ "tag": "TAKEN" })).unwrap_err();
        error.detail("key").cloned()
    });
    assert_eq!(keys, [None, Some(json!(r#"{"tag":"TAKEN"}"#))]);
}

#[test]
fn an_id_of_the_wrong_type_was_shown_in_quotes() {
    let is_quoted = around(replay::ID_TYPE_ERRORS, |replica| {
        let plain =
            crate::state::tests::modify::modify(r#"{"_id":true}"#, Access::Id("a".into()), r#"{"$set":{"n":1}}"#);
        let error = replica.run(Op::Modify(Box::new(Modify { upsert_id: Some(doc_id("a")), ..plain }))).unwrap_err();
        error.message().contains(r#""true""#)
    });
    assert_eq!(is_quoted, [true, false]);
}

#[test]
fn the_limit_on_databases_did_not_name_its_setting() {
    let is_named = around(replay::COUNT_LIMIT_ERRORS, |replica| {
        replica.save("first", "c", "a", "{}");
        replica.run(settings(json!({ "maxDatabases": 1 }))).unwrap();
        replica.try_save("a", &json!({})).unwrap_err().message().contains("maxDatabases")
    });
    assert_eq!(is_named, [false, true]);
}

#[test]
fn an_index_on_two_fields_of_an_array_did_not_advise_a_rebuild() {
    let has_advice = around(replay::ELEMENT_KEYS, |replica| {
        create_index(replica, r#"{"field":"list.m,list.n"}"#).unwrap();
        let error = replica.try_save("a", &json!({ "list": [{ "m": 1, "n": 1 }, { "m": 2, "n": 2 }] })).unwrap_err();
        error.message().contains("to rebuild it")
    });
    assert_eq!(has_advice, [false, true]);
}
