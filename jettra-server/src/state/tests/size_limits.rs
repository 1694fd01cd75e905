//! The size of what `apply` builds and keeps.

use jettra_client::wire::ErrorCode;
use serde_json::{Map, Value, json};

use super::*;
use crate::document::IndexDefinition;
use crate::document::budget::steps::{MAX_STEPS, StepBudget};
use crate::document::validation::rule::{RuleBudget, RuleCache, Rules};
use crate::state::Edit;
use crate::storage::keys;

const LEGACY: u64 = replay::SIZE_LIMITS.before();

/// Empties an object with a long name. Returns the stored description, and the bytes of all changes as retention counts them.
fn empty_an_object(level: u64, fields: u64) -> (Value, u64) {
    let mut replica = Replica::at_level(level);
    replica.run(Op::CreateDatabase { name: database("db"), engine: None, model: ValueModel::Bson }).unwrap();
    let document = |fields: u64| {
        let object: Map<_, _> = (0..fields).map(|n| (format!("{n:05}"), 0.into())).collect();
        let json = Bytes::from(json!({ "\u{1}".repeat(250): object }).to_string());
        Document::parse(&json, 1 << 20, ValueModel::Bson).unwrap().with_client_id("a").unwrap()
    };
    replica.run(Op::Write(write("db", "c", Action::Save(document(fields))))).unwrap();
    replica.run(Op::Write(write("db", "c", Action::Rewrite(document(0))))).unwrap();
    let key = keys::change(replica.index, 0);
    let (_, changes) = Changed::decode(&key, &replica.state.store().get(&key).unwrap().unwrap()).unwrap();
    let mut detail: Value = serde_json::from_slice(changes[0].detail.as_ref().unwrap()).unwrap();
    (detail["update"].take(), replica.state.view().meta.changes.total())
}

#[test]
fn a_description_is_no_larger_than_its_documents() {
    assert_eq!(empty_an_object(replay::SIZE_LIMITS.level, 2), empty_an_object(LEGACY, 2));
    let (description, counted) = empty_an_object(replay::SIZE_LIMITS.level, 100);
    let whole = json!({ "updatedFields": { "\u{1}".repeat(250): {} }, "removedFields": [], "truncatedArrays": [] });
    assert_eq!(description, whole);
    assert!(counted < 4_000, "{counted}");
}

#[test]
fn an_oversized_update_of_level_8_is_replayed_in_short_form_and_counted_in_full() {
    let (description, counted) = empty_an_object(LEGACY, 100);
    assert_eq!(description["removedFields"].as_array().unwrap().len(), 100);
    let per_field = description["removedFields"][0].to_string().len() as u64 + 1;
    let short = empty_an_object(replay::SIZE_LIMITS.level, 100).0;
    assert_eq!(empty_an_object(LEGACY, 50_100), (short, counted + 50_000 * per_field));
}

#[test]
fn a_rule_that_left_the_cache_gives_the_same_results_and_steps() {
    let rules = json!({ "c": [
        { "a": { "type": "regex", "value": "^x", "options": "i" } },
        { "a": { "type": "enum", "value": ["X"] } },
        { ".": { "type": "schema", "schema": { "properties": { "a": { "pattern": "X+" } } } } },
    ] });
    let [resident, evicted] = [RuleCache::default(), RuleCache::new(0)]
        .map(|cache| Rules::load(rules.to_string().as_bytes(), &cache).unwrap());
    for (document, is_valid) in [(br#"{"a":"X"}"#, true), (br#"{"a":"y"}"#, false)] {
        for n in 0..3 {
            let check = |rules: &Rules, allowance| {
                let mut budget = StepBudget::new(MAX_STEPS);
                budget.restart(replay::APPLY_BUDGET.level, allowance);
                let mut work = RuleBudget::within(LEGACY, budget);
                let result = rules.of("c")[n].check(document, &mut work);
                (!work.steps.is_deferred()).then(|| (result, work.steps.used()))
            };
            let expected = check(&resident, UNMETERED_STEPS).unwrap();
            assert_eq!(expected.0.is_ok(), is_valid);
            assert_eq!(check(&evicted, UNMETERED_STEPS), None);
            assert_eq!(check(&evicted, u64::MAX), Some(expected));
        }
    }
}

fn index(col: &str, definition: &Value) -> Op {
    let definition = Box::new(IndexDefinition::parse(definition.to_string().as_bytes()).unwrap());
    Op::CreateIndex { db: database("db"), col: collection(col), definition }
}

#[test]
fn index_definitions_have_a_total_limit() {
    let mut replica = Replica::at_level(LEGACY);
    let create = |n: u32| index(&format!("c{n}"), &json!({ "field": "a", "filter": { "b": ".".repeat(60_000) } }));
    for n in 0..34 {
        replica.run(create(n)).unwrap();
    }
    replica.run(Op::RaiseFeatureLevel { level: replay::SIZE_LIMITS.level }).unwrap();
    let mut replica = Replica::on(Arc::clone(replica.state.store()));
    replica.run(create(0)).unwrap();
    for name in ["c0", "c1"] {
        assert_eq!(replica.run(create(34)).unwrap_err().code(), ErrorCode::TooLarge);
        replica.run(Op::DeleteCollection { db: database("db"), name: collection(name) }).unwrap();
    }
    replica.run(create(34)).unwrap();
}

#[test]
fn a_build_step_ends_at_a_limit_on_its_entries() {
    let mut replica = Replica::at_level(replay::SIZE_LIMITS.level);
    let body = json!({ "a": "x".repeat(950), "l": (0..1_000).collect::<Vec<_>>() }).to_string();
    for n in 0..24 {
        replica.save("db", "c", &format!("{n:0500}"), &body);
    }
    replica.run(index("c", &json!({ "field": "l,a" }))).unwrap();
    let (collection, index) = replica.state.builds()[0];
    for is_last in [false, true] {
        replica.run(Op::BuildIndex { collection, index }).unwrap();
        assert_eq!(replica.state.builds().is_empty(), is_last);
    }
    assert_eq!(replica.state.view().stats.get(index).count, 24_000);
}

/// The error for a document that violates a rule.
fn violation(level: u64, rule: &Value, document: &Value) -> Error {
    let mut replica = Replica::at_level(level);
    replica.save("db", RULES, "r", &json!({ "c": [rule] }).to_string());
    replica.run(Op::Write(write("db", "c", save("a", &document.to_string())))).unwrap_err()
}

#[test]
fn errors_are_limited_in_length_and_in_memory() {
    let rule = json!({ "n": { "type": "min_value", "value": "9".repeat(100_000) } });
    let length = |level| violation(level, &rule, &json!({ "n": 1 })).message().len();
    assert!(length(LEGACY) > 100_000 && length(replay::SIZE_LIMITS.level) < 33_000);

    // The error of each alternative would contain the name.
    let schema = json!({ "additionalProperties": { "anyOf": vec![json!({ "type": "object" }); 500] } });
    let rule = json!({ ".": { "type": "schema", "schema": schema } });
    for (length, is_summary) in [(10, false), (500_000, true)] {
        let error = violation(replay::SIZE_LIMITS.level, &rule, &json!({ "A".repeat(length): 1 }));
        assert_eq!(error.message().contains("too many alternatives"), is_summary, "{error}");
    }
}

#[test]
fn a_schema_with_exponentially_many_paths_to_a_cycle_is_stopped() {
    let link = |n: u32| json!({ "$ref": format!("#/$defs/{n}") });
    let mut parts: Map<_, _> =
        (0..50).map(|n| (n.to_string(), json!({ "allOf": [link(n + 1), link(n + 1)] }))).collect();
    parts.insert("50".to_owned(), json!({ "dependencies": { "x": link(50) } }));
    let rules = json!({ "c": [{ ".": { "type": "schema", "schema": { "$ref": "#/$defs/0", "$defs": parts } } }] });
    assert!(Rules::library_change(rules.to_string().as_bytes()).is_some());
    let rules = Rules::parse(rules.to_string().as_bytes()).unwrap();
    let check = |mut work| rules.of("c")[0].check(b"{}", &mut work);

    // Below that level, the schema reaches the library, which remembers the result of each reference.
    assert_eq!(check(RuleBudget::at_level(replay::SIZE_LIMITS.level)).unwrap_err().code(), ErrorCode::TooLarge);
    check(RuleBudget::within(LEGACY, StepBudget::new(100_000))).unwrap();
}

fn modify(update: &Value) -> Op {
    Op::Modify(Box::new(Modify {
        db: database("db"),
        col: collection("c"),
        model: ValueModel::Json,
        filter: "{}".into(),
        access: Access::Id("a".to_owned()),
        update: Some(Edit::Update(update.to_string().into(), "[]".into())),
        upsert_id: None,
        returns: Some(Image::After),
        max_bson_bytes: None,
        extension: None,
    }))
}

#[test]
fn padding_and_positional_updates_stop_while_the_result_grows() {
    let mut replica = Replica::at_level(LEGACY);
    replica.save("db", "c", "a", &json!({ "l": vec![json!([]); 100] }).to_string());
    let error = replica.run(modify(&json!({ "$set": { "l.$[].9000": 1 } }))).unwrap_err();
    assert!(error.message().contains("too far beyond"), "{error}");
    let error = replica.run(modify(&json!({ "$set": { "l.$[]": "x".repeat(300_000) } }))).unwrap_err();
    assert!(error.detail("declined").is_some(), "{error}");
}

#[test]
fn a_run_of_entries_ends_when_its_outcomes_are_large() {
    let mut replica = Replica::at_level(LEGACY);
    replica.save("db", "c", "a", &json!({ "s": "x".repeat(1_000_000) }).to_string());
    let bytes = Command::new(modify(&json!({ "$unset": { "absent": 1 } }))).encode(replica.now_ms);
    let entry =
        |n: u64| LogEntry { index: replica.index + n, position: b"position", payload: Payload::Command(&bytes) };
    let entries: Vec<_> = (1..=36).map(entry).collect();
    assert_eq!(replica.state.apply_within(&entries, u64::MAX).unwrap().len(), 34);
    assert_eq!(replica.state.apply_within(&entries[34..], u64::MAX).unwrap().len(), 2);
}
