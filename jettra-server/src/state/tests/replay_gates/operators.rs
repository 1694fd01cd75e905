//! Gates of update operators that `tests/golden/operators.txt` does not show.

use super::*;

#[test]
fn a_timestamp_depended_only_on_the_time() {
    let is_first = around(replay::DISTINCT_TIMESTAMPS, |replica| {
        replica.create_bson_database();
        let result = replica.run(bson_upsert(&json!({}), r#"{"$currentDate":{"at":{"$type":"timestamp"}}}"#));

        let Ok(CommandResult::Amended { document: Some(document), .. }) = result else { panic!("{result:?}") };
        document.contains(r#"{"$timestamp":{"t":1700000000,"i":1}}"#)
    });
    assert_eq!(is_first, [true, false]);
}

#[test]
fn the_id_of_a_dbref_counted_as_a_positional_operator() {
    let is_updated = around(replay::DBREF_UPDATES, |replica| {
        replica.create_bson_database();
        let reference: Bytes = r#"{"owner":{"$ref":"users","$id":1}}"#.into();
        let document = Document::parse(&reference, 1 << 20, ValueModel::Bson).unwrap().with_client_id("a").unwrap();
        replica.run(Op::Write(write("db", "c", Action::Save(document)))).unwrap();

        replica.run(bson_upsert(&json!({}), r#"{"$set":{"owner.$id":2}}"#)).is_ok()
    });
    assert_eq!(is_updated, [false, true]);
}

#[test]
fn the_positional_operator_did_not_look_into_an_or() {
    let is_updated = around(replay::INDIRECT_POSITIONS, |replica| {
        replica.create_bson_database();
        replica.try_save_bson("a", &json!({ "list": [1, 2] })).unwrap();

        let filter = json!({ "$or": [{ "list": 2 }, { "list": { "$gt": 5 } }] });
        replica.run(bson_upsert(&filter, r#"{"$set":{"list.$":0}}"#)).is_ok()
    });
    assert_eq!(is_updated, [false, true]);
}

#[test]
fn a_decimal_nan_lost_its_sign() {
    let has_sign = around(replay::SIGNED_NAN, |replica| {
        replica.create_bson_database();
        let result = replica.run(bson_upsert(&json!({}), r#"{"$set":{"n":{"$numberDecimal":"-NaN"}}}"#));

        let Ok(CommandResult::Amended { document: Some(document), .. }) = result else { panic!("{result:?}") };
        document.contains("-NaN")
    });
    assert_eq!(has_sign, [false, true]);
}
