//! The checks of new schemas and patterns in `apply`, and the stored ones that are exempt from them.

use jettra_client::wire::ErrorCode;
use serde_json::{Value, json};

use super::*;
use crate::state::command::Head;
use crate::testing::layered_schema;

const EARLIER: u64 = feature::SCHEMA_DIALECT - 1;

fn rule(schema: Value) -> Value {
    json!({ ".": { "type": "schema", "value": schema } })
}

fn old_rule() -> Value {
    rule(json!({ "properties": { "a": { "$schema": "http://json-schema.org/draft-07/schema#", "format": "email" } } }))
}

fn save_rules(id: &str, rules: &[Value]) -> Op {
    Op::Write(write("db", "_rules", save(id, &json!({ "c": rules }).to_string())))
}

#[track_caller]
fn assert_enforced(replica: &mut Replica) {
    let mut save_mail =
        |mail: &str| replica.run(Op::Write(write("db", "c", save("x", &json!({ "a": mail }).to_string()))));
    save_mail("ann@example.org").unwrap();
    assert_eq!(save_mail("nope").unwrap_err().code(), ErrorCode::ValidationFailed);
}

#[test]
fn a_stored_schema_in_another_dialect_stays_but_cannot_be_written_anew() {
    let store = Arc::new(Store::in_memory());
    let mut replica = Replica::on(Arc::clone(&store));
    replica.run(Op::RaiseFeatureLevel { level: EARLIER }).unwrap();
    replica.run(save_rules("r", &[old_rule()])).unwrap();
    let version = Version { time_ms: replica.now_ms, rev: replica.index };
    replica.run(Op::RaiseFeatureLevel { level: feature::LEVEL }).unwrap();

    let error = replica.run(save_rules("copy", &[old_rule()])).unwrap_err();
    assert!(error.message().contains("another dialect"), "{error}");
    replica.run(save_rules("r", &[rule(json!({ "required": ["a"] })), old_rule()])).unwrap();
    assert_enforced(&mut replica);

    replica.run(save_rules("r", &[])).unwrap();
    replica.run(save_rules("r", &[old_rule()])).unwrap_err();
    replica.run(Op::Write(write("db", "_rules", restore("r", version)))).unwrap();
    assert_enforced(&mut replica);

    replica.run(save_rules("r", &[])).unwrap();
    let of_restore = Head { time_ms: Some(replica.now_ms), bypasses_validation: true, ..Head::default() };
    let command = Command::new(save_rules("r", &[old_rule()])).encode_with(&of_restore);
    replica.apply_encoded(&[command]).remove(0).result.unwrap();
    drop(replica);
    assert_enforced(&mut Replica::on(store));
}

#[test]
fn the_repeated_parts_of_a_schema_count_as_memory() {
    let mut replica = Replica::at_level(EARLIER);
    replica.run(save_rules("r", &[rule(layered_schema(6))])).unwrap();
    let before = replica.state.occupancy().rule_bytes.used;
    replica.run(Op::RaiseFeatureLevel { level: feature::LEVEL }).unwrap();
    assert!(replica.state.occupancy().rule_bytes.used > 2 * before);
}

#[test]
fn patterns_that_are_slow_to_parse_are_rejected_before_they_are_parsed() {
    let pattern = format!("(?i){}", r"[\s\S]{0}".repeat(400));
    let validator = json!({ "validator": { "a": { "$regex": pattern } } }).to_string();
    let action = CollectionAction::Create { options: validator, validator_level: Some(feature::LEVEL) };

    let mut replica = Replica::at_level(feature::LEVEL);
    for op in [
        save_rules("r", &[json!({ "a": { "type": "regex", "value": pattern } })]),
        save_rules("r", &[rule(json!({ "pattern": pattern }))]),
        Op::Collection { db: database("db"), name: collection("c"), action },
    ] {
        let error = replica.run(op).unwrap_err();
        assert!(error.message().contains("too long to compile"), "{error}");
    }
}
