//! The limits of `apply` on schemas, patterns and collation, and the stored schemas that are exempt.

use jettra_client::wire::ErrorCode;
use serde_json::{Value, json};

use super::*;
use crate::document::Environment;
use crate::document::budget::steps::StepBudget;
use crate::document::update::UpdateTime;
use crate::document::validation::rule::{Origin, RuleCache, Rules};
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
fn a_rejected_schema_is_charged_for_the_references_that_were_followed() {
    let rules = json!({ "c": [rule(layered_schema(30))] }).to_string();
    let budget = StepBudget::at_level(feature::LEVEL);
    let origin = Origin::Written { previous: None };

    let parsed = Rules::parse_within(rules.as_bytes(), origin, feature::LEVEL, &budget, &RuleCache::default());
    assert_eq!(parsed.unwrap_err().code(), ErrorCode::BadRequest);
    assert!(budget.used() > 1 << 28, "{}", budget.used());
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

#[test]
fn a_stored_rule_that_exceeds_the_new_prices_is_restored() {
    // The price is an upper bound: it counts each hyphen as the beginning of a range over all characters.
    let pattern = format!("(?i){}", r"-\x41".repeat(600));
    let rules = json!({ "c": [{ "a": { "type": "regex", "value": pattern } }] }).to_string();
    let save_in = |db: &str| Op::Write(write(db, "_rules", save("r", &rules)));
    Replica::at_level(EARLIER).run(save_in("db")).unwrap();

    let mut replica = Replica::at_level(feature::LEVEL);
    let error = replica.run(save_in("db")).unwrap_err();
    assert!(error.message().contains("too long to compile"), "{error}");

    let staging = "restoring.1.0123456789abcdef";
    Rules::parse(rules.as_bytes()).unwrap();
    replica.run(save_in(staging)).unwrap();
    let error = replica.run(Op::Write(write(staging, "c", save("x", r#"{"a":"other"}"#)))).unwrap_err();
    assert_eq!(error.code(), ErrorCode::ValidationFailed);
}

#[test]
fn long_runs_of_combining_marks_are_not_collated() {
    let marks = |count: usize| format!(r#"{{"a":"{}"}}"#, r"\u0f71".repeat(count));
    let index = |col: &str| {
        let definition =
            crate::document::IndexDefinition::parse(br#"{"field":"a","collation":{"locale":"en"}}"#).unwrap();
        Op::CreateIndex { db: database("db"), col: collection(col), definition: Box::new(definition) }
    };
    let options = r#"{"validator":{"a":{"$ne":"x"}},"collation":{"locale":"en"}}"#.to_owned();
    let action = CollectionAction::Create { options, validator_level: Some(EARLIER) };

    let mut replica = Replica::at_level(feature::LEVEL);
    replica.run(index("indexed")).unwrap();
    replica.run(Op::Collection { db: database("db"), name: collection("validated"), action }).unwrap();
    for col in ["indexed", "validated"] {
        replica.save("db", col, "x", &marks(100));
        let error = replica.run(Op::Write(write("db", col, save("y", &marks(5_000))))).unwrap_err();
        assert_eq!(error.code(), ErrorCode::TooLarge, "{col}");
    }

    replica.save("db", "later", "x", &marks(5_000));
    replica.run(index("later")).unwrap();
    let (of, index) = replica.state.builds()[0];
    replica.run(Op::BuildIndex { collection: of, index }).unwrap();
    assert!(replica.state.indexes(&database("db"), &collection("later")).iter().all(|(index, _)| !index.is_ready()));
}

#[test]
fn an_update_cannot_compute_a_long_run_of_combining_marks_under_a_collation() {
    let environment = Environment { collation: Some(r#"{"locale":"en"}"#.to_owned()), ..Environment::default() };
    let document = json!({ "a": "\u{f71}".repeat(60) }).to_string();
    let apply = |copies: usize| {
        let stages = json!([{ "$set": { "b": { "$lt": [{ "$concat": vec!["$a"; copies] }, "x"] } } }]);
        let budget = StepBudget::at_level(feature::LEVEL);
        let edit = Edit::Pipeline(stages.to_string().into());
        let update = edit.parse(&environment, feature::LEVEL, ValueModel::Json, &budget).unwrap();
        let time = UpdateTime::at(0, 1, feature::LEVEL);
        update.apply_within(document.as_bytes(), &Filter::all(ValueModel::Json), time, &budget)
    };

    apply(2).unwrap();
    assert_eq!(apply(100).unwrap_err().code(), ErrorCode::TooLarge);
}

#[test]
fn an_update_is_charged_for_parsing_its_patterns() {
    let update = json!({ "$pull": { "a": { "$regex": r"(?i:[\s\S]){0}" } } }).to_string();
    let steps = |level| {
        let budget = StepBudget::at_level(level);
        let edit = Edit::Update(update.clone().into(), "[]".into());
        edit.parse(&Environment::default(), level, ValueModel::Json, &budget).ok();
        budget.used()
    };
    assert!(steps(EARLIER) < 10_000);
    assert!(steps(feature::LEVEL) > 1_000_000, "{}", steps(feature::LEVEL));
}
