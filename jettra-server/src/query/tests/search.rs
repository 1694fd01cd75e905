//! Text, geospatial and wildcard indexes.

use serde_json::json;

use super::*;
use crate::document::geo::near::Near;
use crate::query::logical::{Pipeline, Plan};

pub(super) const MODELS: [ValueModel; 2] = [ValueModel::Json, ValueModel::Bson];
const TEXT: &str = r#"{"keys":[["a","text"]]}"#;
const BY_SCORE: &str = r#"{"s":{"$meta":"textScore"}}"#;

pub(super) fn collection(model: ValueModel, values: impl IntoIterator<Item = Value>, indexes: &[&str]) -> Arc<Memory> {
    let documents: Vec<_> = values.into_iter().map(|value| json!({ "a": value }).to_string()).collect();
    Arc::new(Memory::in_model(model, &documents, indexes))
}

pub(super) fn scan(memory: &Memory, filter: &Value, sort: &str) -> Scan {
    let filter = Filter::parse(filter.to_string().as_bytes(), memory.model).unwrap();
    scan_of(&filter, &Sort::parse(sort, memory.model).unwrap(), None)
}

/// The positions of the results, and the numbers of keys and documents that were examined.
pub(super) fn run(memory: &Arc<Memory>, scan: &Scan) -> (Vec<usize>, (u64, u64)) {
    let (found, choice) = exec::scan::start(&memory.source(), scan, &Budget::standalone(|| Ok(()))).unwrap();
    let position =
        |found: Found| serde_json::from_slice::<Value>(&found.body).unwrap()["_id"].as_str().unwrap().parse();
    (found.map(|found| position(found.unwrap()).unwrap()).collect(), choice.work.examined())
}

pub(super) fn aggregate(memory: &Arc<Memory>, stages: &Value) -> Result<Value> {
    let plan = Plan::aggregate("c", Pipeline::parse(stages.to_string().as_bytes(), memory.model)?);
    let rows = exec::run(plan, &memory.database().executor(Budget::standalone(|| Ok(()))))?;
    rows.map(|row| Ok(serde_json::from_slice::<Value>(&row?).unwrap())).collect()
}

fn text(search: &str) -> Value {
    json!({"$text": {"$search": search}})
}

#[test]
fn text_searches_match_and_rank_as_in_mongodb() {
    let many: String = (0..40).map(|n| format!("w{n} -x{n} ")).collect();
    for model in MODELS {
        let texts = ["cat", "Cats", "cat dog cat", "dog's café", "concatenate dog, be"];
        let memory = collection(model, texts.map(Value::from), &[TEXT]);
        for (filter, expected) in [
            (text("cat"), &[2, 0, 1][..]),
            (text("dog -cats"), &[3, 4]),
            (text("\"CAT\" dog"), &[2, 0, 1, 4]),
            (text("dog -\"cat dog\""), &[3, 4]),
            (text("dog -beings"), &[3, 2]),
            (text("the -dog"), &[]),
            (text(&format!("{many} dog-cat -cafe")), &[2, 0, 1, 4]),
            (json!({"$text": {"$search": "Cat", "$caseSensitive": true}}), &[1]),
            (json!({"$text": {"$search": "cafe", "$diacriticSensitive": true}}), &[]),
            (json!({"$or": [text("cafe"), {"_id": "000"}]}), &[3, 0]),
        ] {
            assert_eq!(run(&memory, &scan(&memory, &filter, BY_SCORE)).0, expected, "{filter}");
        }
    }
}

#[test]
fn the_score_survives_stages_and_appears_only_where_it_is_requested() {
    let (memory, score) = (collection(ValueModel::Bson, [json!(["cat"])], &[TEXT]), json!({"$meta": "textScore"}));
    let (first, stored) = (json!({"$match": text("cat")}), json!({"_id": "000", "a": ["cat"]}));
    for (stages, expected) in [
        (
            json!([first, {"$unwind": "$a"}, {"$replaceWith": {"b": 1}}, {"$set": {"s": score}}]),
            json!({"b": 1, "s": 1.1}),
        ),
        (json!([first, {"$group": {"_id": "$$ROOT", "s": {"$max": score}}}]), json!({"_id": stored, "s": 1.1})),
        (json!([first, {"$redact": "$$DESCEND"}, {"$sort": {"s": score}}]), stored.clone()),
        (json!([first, {"$facet": {"f": [{"$sort": {"s": score}}]}}]), json!({"f": [stored]})),
        (json!([{"$lookup": {"from": "c", "pipeline": [first], "as": "a"}}]), json!({"_id": "000", "a": [stored]})),
    ] {
        assert_eq!(aggregate(&memory, &stages).unwrap(), json!([expected]), "{stages}");
    }
    for (stages, expected) in [
        (json!([{"$limit": 1}, first]), "first stage"),
        (json!([{"$sort": {"s": score}}]), "textScore is not available"),
        (json!([{"$match": {"$nor": [text("a")]}}]), "$nor"),
        (json!([{"$match": {"$and": [text("a"), text("b")]}}]), "only one"),
        (json!([{"$geoNear": {"near": [0, 0]}}]), "requires a 2d or 2dsphere index"),
    ] {
        assert!(aggregate(&memory, &stages).unwrap_err().message().contains(expected), "{stages}");
    }
}

#[test]
fn a_page_reads_only_its_own_documents() {
    let values =
        (0..900).map(|n| json!({"t": if n % 300 == 299 { "cat" } else { "cat bird" }, "p": [n / 30, n % 30], "n": n}));
    let indexes = [r#"{"keys":[["$**","text"]]}"#, r#"{"keys":[["a.p","2dsphere"]]}"#, r#"{"keys":[["a.$**",1]]}"#];
    let memory = collection(ValueModel::Json, values, &indexes);
    for (filter, sort, expected, max_keys) in [
        (text("cat"), "", [0, 1], 3),
        (text("cat"), BY_SCORE, [299, 599], 900),
        (text("cat -bird"), "", [299, 599], 1_200),
        (text("cat -bird"), BY_SCORE, [299, 599], 900),
        (json!({"a.p": {"$nearSphere": [10, 10.1]}}), "", [310, 311], 200),
        (json!({"a.p": {"$geoWithin": {"$box": [[20, 5], [20, 6]]}}}), "", [605, 606], 10),
        (json!({"a.n": {"$gt": 897}}), "", [898, 899], 2),
    ] {
        let (found, (keys, documents)) = run(&memory, &Scan { limit: Some(2), ..scan(&memory, &filter, sort) });
        assert!(found == expected && keys <= max_keys && documents == 2, "{filter}: {found:?} {keys} {documents}");
    }
}

#[test]
fn queries_ignore_a_hidden_index() {
    let indexes = [r#"{"field":"a","hidden":true}"#, r#"{"keys":[["a","text"]],"hidden":true}"#];
    let memory = collection(ValueModel::Json, ["x", "y"].map(Value::from), &indexes);
    assert_eq!(run(&memory, &scan(&memory, &json!({"a": "y"}), "")), (vec![1], (0, 2)));
    assert!(aggregate(&memory, &json!([{"$match": text("y")}])).unwrap_err().message().contains("index required"));
}

#[test]
fn a_polygon_has_geodesic_edges_and_holes_and_may_cross_the_antimeridian() {
    let points = [[180, 62], [180, 41], [-179, 50], [0, 50], [150, 50]].map(|point| json!(point));
    let memory = collection(ValueModel::Json, points, &[r#"{"keys":[["a","2dsphere"]]}"#]);
    let outer = json!([[150, 40], [150, 60], [-150, 60], [-150, 40], [150, 40]]);
    let hole = json!([[175, 48], [-175, 48], [180, 55], [175, 48]]);
    let crs = json!({"type": "name", "properties": {"name": "urn:x-mongodb:crs:strictwinding:EPSG:4326"}});
    for (shape, expected) in [
        (json!({"type": "Polygon", "coordinates": [outer]}), &[0, 2, 4][..]),
        (json!({"type": "Polygon", "coordinates": [outer, hole]}), &[0, 4]),
        (json!({"type": "Polygon", "coordinates": [outer], "crs": crs}), &[1, 3, 4]),
    ] {
        assert_eq!(run(&memory, &scan(&memory, &json!({"a": {"$geoWithin": {"$geometry": shape}}}), "")).0, expected);
    }
}

fn any_point() -> impl Strategy<Value = Value> {
    let corners = (-1..=1_i32, -1..=1_i32).prop_map(|(x, y)| json!([180 * x, 90 * y]));
    prop_oneof![(-180.0..180.0_f64, -90.0..90.0_f64).prop_map(|(x, y)| json!([x, y])), corners, Just(json!([7, 7]))]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn geospatial_indexes_agree_with_measuring_every_point(
        points in prop::collection::vec(any_point(), 0..150),
        center in any_point(),
        (min, max) in (-1.0..1.0_f64, 0.0..3.2_f64),
        (kind, operator, unit) in prop::sample::select(&[("2dsphere", "$nearSphere", 1.0), ("2d", "$nearSphere", 1.0), ("2d", "$near", 90.0)][..]),
    ) {
        let (model, min, max) = (ValueModel::Json, min.max(0.0) * unit, max * unit);
        let memory = collection(model, points, &[&json!({"keys": [["a", kind]]}).to_string()]);
        let condition = json!({operator: center, "$minDistance": min, "$maxDistance": max});
        let near = Near::parse(model.value(condition.to_string().as_bytes())).unwrap().unwrap();
        let near = near.at(crate::document::path::Path::parse("a", model).unwrap());
        let distances: Vec<_> = memory.documents.values().map(|body| near.nearest(model.value(body)).unwrap().0).collect();
        let mut expected: Vec<_> = (0..distances.len()).filter(|n| distances[*n] <= max).collect();
        let circle = if operator == "$near" { "$center" } else { "$centerSphere" };
        prop_assert_eq!(&run(&memory, &scan(&memory, &json!({"a": {"$geoWithin": {circle: [center, max]}}}), "")).0, &expected);
        expected.retain(|n| distances[*n] >= min);
        expected.sort_by(|a, b| distances[*a].total_cmp(&distances[*b]));
        prop_assert_eq!(run(&memory, &scan(&memory, &json!({"a": condition}), "")).0, expected);
    }

    #[test]
    fn a_wildcard_index_changes_no_result(
        mut documents in model::any_documents(),
        filters in prop::collection::vec(model::any_filter(), 30),
        value_model in prop::sample::select(&MODELS[..]),
    ) {
        documents.iter_mut().for_each(|document| drop(document.as_object_mut().unwrap().remove("_id")));
        let documents: Vec<_> = documents.iter().map(Value::to_string).collect();
        let [indexed, plain] =
            [&[r#"{"keys":[["$**",1]]}"#][..], &[]].map(|indexes| Arc::new(Memory::in_model(value_model, &documents, indexes)));
        for filter in filters {
            let scan = scan(&plain, &filter, "");
            prop_assert_eq!(run(&indexed, &scan).0, run(&plain, &scan).0, "{}", filter);
        }
    }
}
