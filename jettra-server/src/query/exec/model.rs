//! Compares the results of pipelines with a naive model that works on `serde_json` trees.

use bytes::Bytes;
use proptest::prelude::*;
use serde_json::{Value, json};

use super::tests::{Store, run};
use crate::query::model::{any_documents, any_filter, any_sort, matches, order, sort};

#[derive(Debug, Clone)]
enum Stage {
    Match(Value),
    Sort(Value),
    Skip(usize),
    Limit(usize),
    Unwind(&'static str),
    Unset(&'static str),
    /// A group has the same fields as an input document, so any stage can follow.
    Group(&'static str),
}

impl Stage {
    fn json(&self) -> Value {
        match self {
            Stage::Match(filter) => json!({"$match": filter}),
            Stage::Sort(by) => json!({"$sort": by}),
            Stage::Skip(count) => json!({"$skip": count}),
            Stage::Limit(count) => json!({"$limit": count}),
            Stage::Unwind(name) => json!({"$unwind": format!("${name}")}),
            Stage::Unset(name) => json!({"$unset": name}),
            Stage::Group(name) => {
                json!({"$group": {"_id": format!("${name}"), "a": {"$push": "$a"}, "b": {"$sum": 1}, "n": {"$sum": "$n"}}})
            }
        }
    }

    fn run(&self, mut documents: Vec<Value>) -> Vec<Value> {
        match *self {
            Stage::Match(ref filter) => documents.retain(|document| matches(filter, document)),
            Stage::Sort(ref by) => sort(&mut documents, by),
            Stage::Skip(count) => return documents.into_iter().skip(count).collect(),
            Stage::Limit(count) => documents.truncate(count),
            Stage::Unwind(name) => return documents.iter().flat_map(|document| unwound(document, name)).collect(),
            Stage::Unset(name) => {
                documents
                    .iter_mut()
                    .for_each(|document| document.as_object_mut().unwrap().retain(|own, _| own != name));
            }
            Stage::Group(name) => return groups(&documents, name),
        }
        documents
    }
}

fn unwound(document: &Value, name: &str) -> Vec<Value> {
    let with = |element: &Value| {
        let mut one = document.clone();
        one[name] = element.clone();
        one
    };
    match &document[name] {
        Value::Null => Vec::new(),
        Value::Array(elements) => elements.iter().map(with).collect(),
        _ => vec![document.clone()],
    }
}

fn groups(documents: &[Value], name: &str) -> Vec<Value> {
    let mut groups: Vec<Vec<&Value>> = Vec::new();
    for document in documents {
        match groups.iter_mut().find(|group| order(&group[0][name], &document[name]).is_eq()) {
            Some(group) => group.push(document),
            None => groups.push(vec![document]),
        }
    }
    let shown = |group: Vec<&Value>| {
        let pushed: Vec<&Value> = group.iter().filter_map(|document| document.get("a")).collect();
        // The values are multiples of 0.25, so their sum is exact in floating point.
        let sum: f64 = group.iter().filter_map(|document| document["n"].as_f64()).sum();
        json!({"_id": group[0][name], "a": pushed, "b": group.len(), "n": sum})
    };
    groups.into_iter().map(shown).collect()
}

fn any_stage() -> impl Strategy<Value = Stage> {
    let name = || prop::sample::select(&["a", "b"][..]);
    prop_oneof![
        3 => any_filter().prop_map(Stage::Match),
        3 => any_sort().prop_map(Stage::Sort),
        1 => (0..3usize).prop_map(Stage::Skip),
        1 => (1..8usize).prop_map(Stage::Limit),
        2 => name().prop_map(Stage::Unwind),
        1 => name().prop_map(Stage::Unset),
        2 => name().prop_map(Stage::Group),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(crate::testing::cases(256, 5_000)))]

    #[test]
    fn pipelines_do_what_the_model_does(documents in any_documents(), stages in prop::collection::vec(any_stage(), 1..5)) {
        let stored = documents.iter().map(|document| Bytes::from(document.to_string())).collect();
        let store = Store { collections: [("orders", stored)].into(), ..Store::default() };
        let pipeline = stages.iter().map(Stage::json).collect::<Value>().to_string();
        let answer = run(&store, &pipeline).unwrap();
        let found: Value = answer.iter().map(|document| serde_json::from_str::<Value>(document).unwrap()).collect();
        let wanted = Value::from(stages.iter().fold(documents, |documents, stage| stage.run(documents)));
        prop_assert!(order(&found, &wanted).is_eq(), "{} gives {}, not {}", pipeline, found, wanted);
    }
}
