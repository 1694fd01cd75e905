//! `vectorSearchScore` for each similarity and each kind of vector, by default and with `MongoVectorScores`.

use bson::spec::BinarySubtype;
use bson::{Binary, Bson, doc};
use serde_json::{Value, json};

use crate::common::{Node, free_ports};
use crate::mongodb::wire::Connection;
use crate::requests::run_ok;

/// A database, a stored vector and a query vector, with the default and MongoDB's score for each of [`SIMILARITIES`].
type Case = (&'static str, Bson, Bson, [[f64; 2]; 3]);

const SIMILARITIES: [&str; 3] = ["euclidean", "cosine", "dotProduct"];

fn binary(element_type: u8, data: &[u8]) -> Bson {
    Binary { subtype: BinarySubtype::from(9), bytes: [&[element_type, 0][..], data].concat() }.into()
}

fn cases() -> [Case; 6] {
    let padded = |x: f32, y: f32| [x, y, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0];
    let array = |x, y| Bson::from(padded(x, y).to_vec());
    let float32 = |x, y| binary(0x27, &padded(x, y).map(f32::to_le_bytes).concat());
    let int8 = |x, y| binary(0x03, &[x, y, 0, 0, 0, 0, 0, 0]);

    // The distance is 5, the cosine 0.6 and the dot product 18.
    let floats = [[1.0 / 6.0, 1.0 / 26.0], [0.8, 0.8], [9.5, 9.5]];
    [
        ("json", array(3.0, 4.0), array(6.0, 0.0), floats),
        ("bson", array(3.0, 4.0), array(6.0, 0.0), floats),
        ("bson", array(-1.0, 0.0), array(3.0, 0.0), [[0.2, 1.0 / 17.0], [0.0, 0.0], [-1.0, 0.0]]),
        ("bson", float32(3.0, 4.0), float32(6.0, 0.0), floats),
        ("bson", int8(3, 4), int8(6, 0), [floats[0], floats[1], [9.5, 0.5 + 18.0 / 262_144.0]]),
        ("bson", binary(0x10, &[0xf0]), binary(0x10, &[0x3c]), [[1.0 / 3.0, 0.5], [0.75, 0.75], [1.5, 1.5]]),
    ]
}

async fn assert_scores(settings: Value, column: usize) {
    let node = Node::standalone(settings).await;
    for model in ["json", "bson"] {
        node.post("/api/dbs", json!({ "name": model, "model": model })).await.ok();
    }
    let mut driver = Connection::open(&node.mongo_address().unwrap()).await.unwrap();

    for (n, (db, stored, query, scores)) in cases().into_iter().enumerate() {
        for (similarity, expected) in SIMILARITIES.into_iter().zip(scores) {
            let col = format!("{similarity}{n}");
            driver.run(db, doc! { "insert": &col, "documents": [{ "_id": "a", "v": stored.clone() }] }).await.ok();
            let options = format!("numDimensions = 8, similarity = '{similarity}'");
            run_ok(&node, db, &format!("CREATE INDEX i ON {col} USING vector (v) WITH ({options})")).await;

            let search =
                doc! { "$vectorSearch": { "index": "i", "path": "v", "queryVector": query.clone(), "limit": 1 } };
            let score = doc! { "$project": { "_id": 0, "score": { "$meta": "vectorSearchScore" } } };
            let nested = doc! { "$unionWith": { "coll": &col, "pipeline": [search.clone(), score.clone()] } };
            let pipeline = vec![search, score, nested, doc! { "$out": "scores" }];
            driver.run(db, doc! { "aggregate": &col, "pipeline": pipeline, "cursor": {} }).await.ok();

            let rows = run_ok(&node, db, "SELECT score FROM scores").await;
            for row in [&rows[0], &rows[1]] {
                assert!((row["score"].as_f64().unwrap() - expected[column]).abs() < 1e-12, "{col}: {rows}");
            }
        }
    }

    let tx = node.post("/api/tx/begin", "").await.ok();
    let search = "db.euclidean0.aggregate([
        {$vectorSearch: {index: 'i', path: 'v', queryVector: [3, 1, 0, 0, 0, 0, 0, 0], limit: 1}},
        {$project: {score: {$meta: 'vectorSearchScore'}}}])";
    for target in ["json", "json&batch_rows=1", &format!("json&tx={}", tx["txID"].as_str().unwrap())] {
        assert_eq!(run_ok(&node, target, search).await[0]["score"], [0.25, 0.1][column], "{target}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn default_scores_do_not_depend_on_the_kind_of_vector() {
    assert_scores(json!({ "MongoPort": free_ports(1) }), 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_setting_gives_the_scores_of_mongodb() {
    assert_scores(json!({ "MongoPort": free_ports(1), "MongoVectorScores": true }), 1).await;
}
