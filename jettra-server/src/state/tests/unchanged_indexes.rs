//! An update skips the indexes whose inputs it leaves unchanged.

use serde_json::{Value, json};

use super::*;
use crate::document::IndexDefinition;
use crate::document::index::contents::Contents;

fn definition(json: &Value) -> IndexDefinition {
    IndexDefinition::parse(json.to_string().as_bytes()).unwrap()
}

fn create_index(replica: &mut Replica, json: &Value) {
    let definition = Box::new(definition(json));
    replica.run(Op::CreateIndex { db: database("db"), col: collection("c"), definition }).unwrap();
}

/// Documents that differ in one of many ways at `a`, and in the fields that modify an index.
fn documents() -> Vec<String> {
    let leaves = json!([null, 1, 1.0, "Running", "runs", [], [1, 2], [2, 1], {}]);
    let mut documents = vec![json!({ "_id": "x" })];
    for leaf in leaves.as_array().unwrap() {
        let nested = json!([leaf, { "b": leaf }, { "b": "runs", "c": leaf }, [{ "b": leaf }, {}], { "b": leaf, "language": "de" }]);
        documents.extend(nested.as_array().unwrap().iter().map(|a| json!({ "_id": "x", "a": a })));
        documents.push(json!({ "_id": "x", "a.b": leaf }));
        documents.push(json!({ "_id": "x", "a": { "b": "runs" }, "k": leaf }));
        documents.push(json!({ "_id": "x", "a": { "b": [1, 2] }, "k": leaf }));
        documents.push(json!({ "_id": "x", "a": { "b": "runs" }, "language": leaf }));
    }
    documents.iter().map(Value::to_string).collect()
}

#[test]
fn equal_inputs_give_equal_keys_in_every_kind_of_index() {
    let indexes = json!([
        { "field": "a" },
        { "field": "a.b,k", "sparse": true },
        { "field": "a.0", "unique": true },
        { "field": "a.b", "collation": { "locale": "en", "strength": 2 } },
        { "field": "a.b", "filter": { "k": { "$gt": 0 } } },
        { "keys": [["a.b", "hashed"]] },
        { "keys": [["a.b", "text"], ["k", 1]], "unique": true },
        { "keys": [["$**", "text"]], "weights": { "a.b": 5 } },
        { "keys": [["k", 1], ["a.b", "2dsphere"]] },
        { "keys": [["a", "2d"]] },
        { "keys": [["k", 1], ["a.b.$**", 1]] },
        { "keys": [["$**", 1]], "wildcardProjection": { "a.c": 0, "views": 0 } },
    ]);
    let documents = documents();
    for model in ["json", "bson"] {
        for mut json in indexes.as_array().unwrap().iter().cloned() {
            json["model"] = model.into();
            let index = definition(&json);
            let effect = |document: &str| {
                let contents = Contents::NONE.with(&index.keys, index.model.value(document.as_bytes()));
                index.keys_of(document.as_bytes()).map(|keys| (keys, contents))
            };

            for old in documents.iter().filter(|old| effect(old).is_ok()) {
                let viewed = old.replacen('{', r#"{"views":1,"#, 1);
                assert!(index.has_same_inputs(viewed.as_bytes(), old.as_bytes()), "{json} {old}");
                for new in documents.iter().filter(|new| index.has_same_inputs(old.as_bytes(), new.as_bytes())) {
                    assert_eq!(effect(old), effect(new), "{json} {old} {new}");
                }
            }
        }
    }
}

#[test]
fn unchanged_text_is_charged_only_below_level_10() {
    let steps = |level: u64, patch: &Value| {
        let mut replica = Replica::at_level(level);
        create_index(&mut replica, &json!({ "keys": [["body", "text"]] }));
        replica.save("db", "c", "x", &json!({ "body": "word ".repeat(1_000), "views": 1 }).to_string());

        let bytes = Command::new(Op::Write(write("db", "c", update("x", &patch.to_string())))).encode(replica.now_ms);
        let used = replica.state.staged(|stage| {
            stage.begin(replica.index + 1, b"position")?;
            apply::entry(stage, replica.index + 1, &Payload::Command(&bytes))?.result.unwrap();
            Ok(stage.budget.used())
        });
        used.unwrap()
    };
    let same_text = json!({ "body": "word ".repeat(1_000), "views": 2 });
    let same_terms = json!({ "body": "WORD ".repeat(1_000), "views": 2 });

    let analyzed = steps(replay::UNCHANGED_INDEXES.before(), &same_terms);
    assert_eq!(steps(replay::UNCHANGED_INDEXES.before(), &same_text), analyzed);
    assert_eq!(steps(replay::UNCHANGED_INDEXES.level, &same_terms), analyzed);
    assert!(steps(replay::UNCHANGED_INDEXES.level, &same_text) < analyzed / 10);
}

#[test]
fn unchanged_inputs_do_not_admit_a_document_that_the_index_rejects() {
    let mut replica = Replica::at_level(feature::LEVEL);
    let patch = |replica: &mut Replica, patch| replica.run(Op::Write(write("db", "c", update("x", patch))));
    create_index(&mut replica, &json!({ "field": "long,list" }));
    let list = Vec::from_iter(0..120);
    let document = json!({ "long": "x".repeat(10_000), "list": list, "pair": [1, 2], "pad": "x".repeat(100_000) });
    replica.save("db", "c", "x", &document.to_string());

    // The keys may be 16 times as large as their document.
    assert!(patch(&mut replica, r#"{"pad":null}"#).unwrap_err().message().contains("would take"));

    // The build has not reached the document.
    create_index(&mut replica, &json!({ "field": "list,pair" }));
    assert!(patch(&mut replica, r#"{"views":1}"#).unwrap_err().message().contains("both arrays"));
}
