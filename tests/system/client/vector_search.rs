//! Vector search through the typed client and SQL: transactions, copies of a collection, and plans.

use jettra_client::{Collection, ErrorCode, IndexSpec, JettraClient, Restore, Similarity, ValueModel, VectorSearch};
use serde_json::{Value, json};

use crate::common::Node;
use crate::requests::client_of;

/// Ten points on a line, in two groups, and a document without a vector.
async fn points(client: &JettraClient) -> Collection<Value> {
    let points = client.collection("db", "c");
    let mut documents: Vec<_> = (0..10).map(|n| json!({"_id": n.to_string(), "v": [n, 0], "group": n % 2})).collect();
    documents.push(json!({"_id": "none"}));
    points.save_many(&documents).await.unwrap();

    for index in [IndexSpec::vector("v", 2, Similarity::Euclidean), IndexSpec::ascending("group")] {
        points.ensure_index(&index).await.unwrap();
    }
    points
}

/// The two points of group 0 that are nearest to 4.
async fn nearest(points: &Collection<Value>) -> Value {
    let search = VectorSearch::new("v_vector", "v", &[4, 0]).filter(json!({"group": 0})).limit(2);
    let found = points.vector_search(&search).await.unwrap();
    assert!(found[0].score > found[1].score);
    found.iter().map(|one| one.document["_id"].clone()).collect()
}

async fn run(client: &JettraClient, db: &str, statement: &str) -> Value {
    client
        .database(db)
        .command(statement, &[])
        .await
        .unwrap_or_else(|error| panic!("{statement}: {error}"))
        .parse()
        .unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_index_survives_a_restore_a_replacement_a_rename_and_a_restart() {
    let mut node = Node::standalone(json!({})).await;
    let client = client_of(&node);
    let original = points(&client).await;

    let backup = client.backup(Some("db")).await.unwrap();
    client.restore_with_report(&backup.file, &Restore::new("copy").from("db")).await.unwrap();
    run(&client, "copy", "db.c.aggregate([{$out: 'c'}])").await;
    run(&client, "copy", "db.c.renameCollection('d')").await;
    node.restart().await;

    let copy = client.collection::<Value>("copy", "d");
    assert_eq!(nearest(&copy).await, json!(["4", "2"]));
    let counts = copy.vector_indexes().await.unwrap().remove(0).vectors.remove(0);
    assert_eq!((counts.indexed_documents, counts.skipped_documents), (10, 1));

    // A listed definition recreates the same index.
    for listed in copy.index_details().await.unwrap() {
        original.ensure_index(&IndexSpec::from(&listed)).await.unwrap();
    }
    assert_eq!(original.index_details().await.unwrap().len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_in_a_transaction_sees_its_writes_and_conflicts_if_the_ranking_changes() {
    let node = Node::standalone(json!({})).await;
    let client = client_of(&node);

    for (concurrent, conflicts) in [
        (json!({"_id": "new", "v": [4, 0], "group": 0}), true),
        (json!({"_id": "8", "v": [4, 0], "group": 0}), true),
        (json!({"_id": "5", "v": [5, 0], "group": 0}), true),
        (json!({"_id": "2", "v": [2, 0], "group": 0, "note": "returned"}), true),
        (json!({"_id": "new", "v": [4, 0], "group": 1}), false),
    ] {
        let outside = points(&client).await;
        let transaction = client.begin().await.unwrap();
        let inside = transaction.client().collection::<Value>("db", "c");
        inside.save(&json!({"_id": "own", "v": [4, 1], "group": 0})).await.unwrap();
        inside.delete("4").await.unwrap();
        assert_eq!(nearest(&outside).await, json!(["4", "2"]));

        outside.save(&concurrent).await.unwrap();
        assert_eq!(nearest(&inside).await, json!(["own", "2"]));
        let failure = transaction.commit().await.err().map(|error| error.code());
        assert_eq!(failure, conflicts.then_some(Some(ErrorCode::Conflict)), "{concurrent}");
        outside.drop().await.unwrap();
    }
}

/// The end of a `SELECT`, and whether a vector index serves it.
const QUERIES: [(&str, bool); 13] = [
    ("ORDER BY d LIMIT 7", true),
    ("ORDER BY d, _id LIMIT 7 OFFSET 3", true),
    ("ORDER BY d LIMIT 42", true),
    ("WHERE n % 3 = 1 AND L2_DISTANCE(v, '[1,2]') > 1 ORDER BY d LIMIT 5", true),
    ("WHERE s <> 'A' ORDER BY COSINE_DISTANCE('[1,2]', v) LIMIT 9", true),
    ("ORDER BY INNER_PRODUCT(v, '[1,2]') DESC LIMIT 9", true),
    ("ORDER BY INNER_PRODUCT(v, '[1,2]') LIMIT 9", false),
    ("ORDER BY d DESC LIMIT 7", false),
    ("ORDER BY d NULLS FIRST LIMIT 7", false),
    ("ORDER BY d, n DESC LIMIT 7", false),
    ("ORDER BY d", false),
    ("QUALIFY n > 20 ORDER BY d LIMIT 7", false),
    ("ORDER BY d, _id, COUNT(*) OVER () LIMIT 7", false),
];

#[tokio::test(flavor = "multi_thread")]
async fn sql_returns_the_same_rows_with_and_without_an_index() {
    let node = Node::standalone(json!({})).await;
    let client = client_of(&node);
    let vectors = (0..40).map(|n| json!([n % 5 - 2, n % 3])).chain([json!(null), json!([1]), json!("[1,2]")]);
    let document =
        |(n, v): (usize, Value)| json!({"_id": (99 - n).to_string(), "n": n, "s": (["a", "b"][n % 2]), "v": v});
    let documents: Vec<_> = vectors.enumerate().map(document).collect();

    for (db, model, options) in [
        ("ordered", ValueModel::Json, "{insertionOrder: true}"),
        ("collated", ValueModel::Bson, "{collation: {locale: 'en', strength: 2}}"),
    ] {
        client.database(db).create_with_model(model).await.unwrap();
        for name in ["plain", "c"] {
            run(&client, db, &format!("db.createCollection('{name}', {options})")).await;
            client.collection::<Value>(db, name).save_many(&documents).await.unwrap();
        }
        for name in ["cosine", "dotProduct", "euclidean"] {
            let with = format!("WITH (numDimensions = 2, similarity = '{name}')");
            run(&client, db, &format!("CREATE INDEX {name} ON c USING vector (v) {with}")).await;
        }

        for (end, is_served) in QUERIES {
            let select = |name: &str| format!("SELECT n, L2_DISTANCE(v, '[1,2]') AS d FROM {name} {end}");
            let rows = run(&client, db, &select("c")).await;
            assert_eq!(rows, run(&client, db, &select("plain")).await, "{db}: {end}");
            assert_eq!(rows[0]["d"].is_null(), end.contains("NULLS FIRST"), "{db}: {end}");

            let report = run(&client, db, &format!("EXPLAIN {}", select("c"))).await;
            let has_collated_ids = db == "collated" && end.contains("_id");
            assert_eq!(report["plan"]["stage"] == "vectorSearch", is_served && !has_collated_ids, "{db}: {end}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sql_takes_a_vector_as_a_parameter_and_rejects_an_invalid_one() {
    let node = Node::standalone(json!({})).await;
    let client = client_of(&node);
    points(&client).await;
    let db = client.database("db");

    let values = "SELECT L2_DISTANCE(v, $1) AS a, COSINE_DISTANCE(v, $1) AS b, INNER_PRODUCT(v, $1) AS c FROM c";
    let rows = db.command(&format!("{values} WHERE _id = '6'"), &[json!([3, 4])]).await.unwrap();
    assert_eq!(rows.parse::<Value>().unwrap(), json!([{"a": 5, "b": 0.4, "c": 18}]));

    for (vector, expected) in [
        (json!([1, 2, 3]), "has 3 dimensions, but the index has 2"),
        (json!([1, null]), "invalid element at position 1"),
        (json!([0, 0]), "zero vector"),
        (json!("cats"), "array of numbers"),
    ] {
        let error =
            db.command("SELECT _id FROM c ORDER BY COSINE_DISTANCE(v, ?) LIMIT 1", &[vector]).await.unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_examples_of_the_guide_run() {
    let node = Node::standalone(json!({})).await;
    let client = client_of(&node);
    let guide = crate::common::read_file("docs/guide/vector-search.md");
    let blocks = guide.split("```");
    let blocks = blocks.filter_map(|block| block.strip_prefix("js\n").or(block.strip_prefix("sql\n")));

    let mut best = Vec::new();
    for statement in blocks.flat_map(|block| block.split("\n\n")) {
        best.extend(run(&client, "app", statement).await[0]["_id"].as_str().map(String::from));
    }
    assert_eq!(best, ["cats", "cats", "raft"]);
}
