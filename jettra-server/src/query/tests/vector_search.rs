//! `$vectorSearch` in a pipeline.

use serde_json::json;

use super::search::{MODELS, aggregate};
use super::*;

const INDEXES: [&str; 2] =
    [r#"{"name":"i","keys":[["v","vector"]],"numDimensions":2,"similarity":"euclidean"}"#, r#"{"field":"n"}"#];

fn collection(model: ValueModel, vectors: &[Vec<i32>], order: Option<NaturalOrder>) -> Arc<Memory> {
    let documents: Vec<_> = vectors.iter().enumerate().map(|(n, v)| json!({"n": n, "v": v}).to_string()).collect();
    Arc::new(Memory { order, ..Memory::in_model(model, &documents, &INDEXES) })
}

/// The document `n` has the vector `[n, 0]`.
fn line(model: ValueModel) -> Arc<Memory> {
    collection(model, &(0..10).map(|n| vec![n, 0]).collect::<Vec<_>>(), None)
}

fn search(options: &Value) -> Value {
    let mut operand = json!({"index": "i", "path": "v", "queryVector": [5, 0], "limit": 3});
    operand.as_object_mut().unwrap().extend(options.as_object().unwrap().clone());
    json!({"$vectorSearch": operand})
}

fn numbers(memory: &Arc<Memory>, stages: &Value) -> Value {
    aggregate(memory, stages).unwrap().as_array().unwrap().iter().map(|row| row["n"].clone()).collect()
}

#[test]
fn the_filter_applies_before_ranking_and_later_stages_after_it() {
    let first = search(&json!({}));
    let score = json!({"$meta": "vectorSearchScore"});
    let above = json!({"n": {"$gt": 5}});
    let similar = search(&json!({"queryVector": "$$v", "limit": 1, "filter": {"$expr": {"$ne": ["$v", "$$v"]}}}));
    let lookup = json!({"$lookup": {"from": "c", "let": {"v": "$v"}, "pipeline": [similar], "as": "near"}});

    for memory in MODELS.map(line) {
        for (stages, expected) in [
            (json!([search(&json!({"filter": above}))]), json!([6, 7, 8])),
            (json!([first, {"$match": above}]), json!([6])),
            (json!([first, {"$sort": {"n": -1}}, {"$limit": 2}]), json!([6, 5])),
            (json!([first, {"$sort": {"s": score, "n": -1}}]), json!([5, 6, 4])),
            (json!([first, {"$set": {"n": score}}, {"$skip": 1}]), json!([0.5, 0.5])),
            (json!([first, {"$skip": 4}]), json!([])),
            (json!([first, {"$count": "n"}]), json!([3])),
            (json!([first, {"$group": {"_id": null, "n": {"$sum": "$n"}}}]), json!([15])),
            (json!([{"$limit": 1}, {"$unionWith": {"coll": "c", "pipeline": [first]}}]), json!([0, 5, 4, 6])),
            (json!([{"$limit": 3}, lookup, {"$set": {"n": "$near.n"}}]), json!([[1], [0], [1]])),
        ] {
            assert_eq!(numbers(&memory, &stages), expected, "{stages}");
        }
    }
}

#[test]
fn an_invalid_search_is_rejected_with_its_cause() {
    let with = |options: Value| json!([search(&options)]);
    for (stages, expected) in [
        (with(json!({"queryVector": [1]})), "has 1 dimensions, but the index has 2"),
        (with(json!({"queryVector": [1, {"$numberDouble": "NaN"}]})), "invalid element at position 1"),
        (with(json!({"queryVector": "cats"})), "array of numbers"),
        (with(json!({"index": "n"})), "no vector index"),
        (with(json!({"path": "n"})), "is on v, not n"),
        (with(json!({"limit": 0})), "positive integer"),
        (with(json!({"limit": null})), "requires the option limit"),
        (with(json!({"query": "cats"})), "autoEmbed"),
        (with(json!({"filter": {"$text": {"$search": "cats"}}})), "cannot contain $text"),
        (json!([{"$match": {}}, search(&json!({}))]), "first stage"),
        (json!([{"$sort": {"s": {"$meta": "vectorSearchScore"}}}]), "needs a query with $vectorSearch"),
        (json!([{"$facet": {"f": with(json!({}))}}]), "cannot be used in $facet"),
        (json!([{"$search": {}}]), "$search is not supported"),
        (json!([{"$rerank": {}}]), "$rerank is not supported"),
    ] {
        let error = aggregate(&line(ValueModel::Bson), &stages).unwrap_err();
        assert!(error.message().contains(expected), "{stages}: {error}");
    }
}

proptest! {
    #[test]
    fn the_result_equals_a_sort_of_all_matches(
        vectors in prop::collection::vec(prop::collection::vec(-2..3, 1..3), 0..60),
        model in prop::sample::select(MODELS.to_vec()),
        order in prop::option::of(Just(NaturalOrder::ByInsertion)),
        first in 0..20_usize,
        limit in 1..20_usize,
    ) {
        let memory = collection(model, &vectors, order);
        let ids: Vec<_> = memory.documents.keys().collect();
        let mut expected: Vec<usize> = (first..vectors.len()).filter(|n| vectors[*n].len() == 2).collect();
        expected.sort_by_key(|n| (vectors[*n].iter().map(|x| x * x).sum::<i32>(), memory.position_of(ids[*n])));
        expected.truncate(limit);

        let stage = search(&json!({"queryVector": [0, 0], "limit": limit, "filter": {"n": {"$gte": first}}}));
        prop_assert_eq!(numbers(&memory, &json!([stage])), json!(expected));
    }
}
