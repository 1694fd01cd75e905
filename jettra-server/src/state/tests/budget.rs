//! The step budget: deferred entries leave no trace, and ordinary writes stay far below the limit.

use jettra_client::wire::ErrorCode;
use serde_json::json;

use super::*;
use crate::document::IndexDefinition;
use crate::document::budget::steps::{MAX_STEPS, Shape, StepBudget};
use crate::document::validation::rule::{RuleBudget, Rules};

fn index(json: &str) -> Op {
    let definition = Box::new(IndexDefinition::parse(json.as_bytes()).unwrap());
    Op::CreateIndex { db: database("db"), col: collection("c"), definition }
}

/// Commands that pass through rules, indexes and request records, some of which are rejected.
fn workload(level: u64) -> Vec<Bytes> {
    let rules = json!({ "c": [
        { ".": { "type": "schema", "schema": { "properties": { "l": { "uniqueItems": true } } } } },
        { "of": { "type": "referenced", "collectionreferenced": "parents" } },
    ] });
    let mut ops = vec![
        Op::RaiseFeatureLevel { level },
        Op::Write(write("db", "_rules", save("r", &rules.to_string()))),
        index(r#"{"field":"l","filter":{"n":{"$gt":1}}}"#),
        Op::Write(write("db", "parents", save("p", "{}"))),
    ];
    for n in 0..20 {
        let body =
            json!({ "n": n, "of": if n % 7 == 0 { "nobody" } else { "p" }, "l": (0..n * 5).collect::<Vec<_>>() });
        let id = (n % 6).to_string();
        ops.push(Op::Batch(vec![
            write("db", &format!("new{n}"), save("x", "{}")),
            write("db", "c", save(&id, &body.to_string())),
        ]));
        if level >= feature::OLDEST_SERVED {
            let insert = |id: u64| write_if(Condition::Absent, write("db", "unordered", save(&id.to_string(), "{}")));
            ops.push(Op::UnorderedBatch(vec![insert(n + 1), insert(n)]));
        }
        ops.push(Op::Write(write("db", "c", update(&id, if n % 3 == 0 { r#"{"l":[1,1]}"# } else { r#"{"n":0}"# }))));
    }
    let request = |n: u64| match n % 3 {
        0 => None,
        1 => Some(RequestKey::Key { principal: "u".into(), key: n.to_string(), hash: String::new() }),
        _ => Some(RequestKey::Session {
            principal: "u".into(),
            session: "s".into(),
            sequence: n,
            acked: 0,
            hash: String::new(),
        }),
    };
    ops.into_iter().zip(0..).map(|(op, n)| Command { request: request(n), op }.encode(1_700_000_000_000 + n)).collect()
}

#[test]
fn the_state_does_not_depend_on_where_entries_are_deferred() {
    for level in [replay::APPLY_BUDGET.before(), feature::LEVEL] {
        let commands = workload(level);
        let entries: Vec<LogEntry<'_>> = (commands.iter().zip(1..))
            .map(|(bytes, index)| LogEntry { index, position: b"position", payload: Payload::Command(bytes) })
            .collect();
        let reference = Replica::new().state;
        let expected = reference.apply(&entries).unwrap();
        assert!(expected.iter().any(|outcome| outcome.result.is_err()));
        for allowance in (0..120_000).step_by(crate::testing::scaled(8_700, 2_900)) {
            let (state, mut outcomes, mut deferred) = (Replica::new().state, Vec::new(), 0);
            while outcomes.len() < entries.len() {
                outcomes.extend(state.apply_within(&entries[outcomes.len()..], allowance).unwrap());
                if let Some(next) = entries.get(outcomes.len()..=outcomes.len()) {
                    outcomes.extend(state.apply(next).unwrap());
                    deferred += 1;
                }
            }
            assert!(deferred > 3, "allowance {allowance}");
            assert_eq!(outcomes, expected, "allowance {allowance}");
            assert!(dump(state.store()) == dump(reference.store()), "allowance {allowance}");
        }
    }
}

#[test]
fn a_short_patch_of_a_large_document_is_deferred_and_a_small_write_is_not() {
    let mut replica = Replica::at_level(feature::LEVEL);
    replica.run(index(r#"{"field":"l"}"#)).unwrap();
    replica.save("db", "c", "large", &json!({ "l": vec![0; 50_000] }).to_string());
    let applied = |action: Action| {
        let bytes = Command::new(Op::Write(write("db", "c", action))).encode(replica.now_ms);
        let entry = LogEntry { index: replica.index + 1, position: b"position", payload: Payload::Command(&bytes) };
        replica.state.apply_within(&[entry], UNMETERED_STEPS - 1).unwrap().len()
    };
    assert_eq!(applied(update("large", r#"{"l":1}"#)), 0);
    assert_eq!(applied(save("small", r#"{"l":[1,2]}"#)), 1);
}

#[test]
fn a_schema_that_revisits_values_is_stopped_while_it_runs() {
    // Each level evaluates the next one again to learn which properties it covers.
    let branch = json!({ "properties": { "a": { "$ref": "#" } } });
    let schema = json!({ "allOf": vec![json!({ "anyOf": [branch] }); 30], "unevaluatedProperties": false });
    let rules = json!({ "c": [{ ".": { "type": "schema", "schema": schema } }] });
    let rules = Rules::parse(rules.to_string().as_bytes()).unwrap();
    let document = format!("{}{{}}{}", r#"{"a":"#.repeat(3), "}".repeat(3));
    let check = |limit: u64| {
        let mut work = RuleBudget::within(feature::LEVEL, StepBudget::new(limit));
        rules.of("c")[0].check(document.as_bytes(), &mut work).map(|()| work.steps.used())
    };
    let needed = check(MAX_STEPS).unwrap();
    assert_eq!(check(needed), Ok(needed));
    assert_eq!(check(needed - 1).unwrap_err().code(), ErrorCode::TooLarge);
    assert_eq!(check(needed / 2).unwrap_err().code(), ErrorCode::TooLarge);
}

#[test]
fn the_largest_bulk_of_ordinary_documents_fits_the_budget() {
    let line = json!({ "sku": "ABC-123456", "quantity": 2, "price": 19.99, "tags": ["red", "large"] });
    let document = json!({
        "_id": "0192f0c1-7d2a", "mail": "someone@example.org", "status": "open", "total": 120.5, "note": "text ".repeat(100),
        "address": { "city": "Lisbon", "zip": "1000-001" }, "lines": vec![line; 12],
    })
    .to_string();
    let schema = json!({
        "type": "object", "required": ["mail", "status", "lines"], "additionalProperties": true,
        "properties": {
            "mail": { "type": "string", "pattern": r"^[a-z0-9._]{1,64}@[a-z0-9.]{1,255}$" },
            "status": { "enum": ["open", "paid", "sent"] },
            "note": { "type": "string", "maxLength": 10_000 },
            "lines": { "type": "array", "items": { "$ref": "#/$defs/line" } },
        },
        "$defs": { "line": { "required": ["sku"], "properties": {
            "sku": { "pattern": "^[A-Z]{3}-[0-9]{6}$" }, "quantity": { "type": "integer", "minimum": 1 }, "tags": { "uniqueItems": true },
        } } },
    });
    let mut list = vec![json!({ ".": { "type": "schema", "schema": schema } })];
    list.extend(vec![json!({ "address.zip": { "type": "regex", "value": r"^\d{4}-\d{3}$" } }); 10]);
    let rules = Rules::parse(json!({ "c": list }).to_string().as_bytes()).unwrap();
    let mut work = RuleBudget::bounded();
    rules.of("c").iter().for_each(|rule| rule.check(document.as_bytes(), &mut work).unwrap());
    let partial = br#"{"field":"mail,total","filter":{"status":{"$in":["open","paid"]},"total":{"$gt":0}}}"#;
    let partial = IndexDefinition::parse(partial).unwrap();
    // Ten indexes, for the old and the new version.
    (0..20).for_each(|_| partial.charge(&work.steps, document.as_bytes(), Shape::of(document.as_bytes())).unwrap());
    let bulk = work.steps.used() * ((16 << 20) / document.len() as u64).min(10_000);
    assert!(bulk < MAX_STEPS / 2, "{bulk} steps for documents of {} bytes", document.len());
}
