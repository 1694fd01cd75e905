//! The search index commands and `$vectorSearch`.

use bson::spec::BinarySubtype;
use bson::{Binary, Bson, Document, bson, doc};
use serde_json::json;

use super::wire::Connection;
use super::{connect, insert, update};
use crate::common::{Cluster, Node};

const INDEX_NOT_FOUND: i64 = 27;
const CANNOT_CREATE_INDEX: i64 = 67;
const INDEX_EXISTS: i64 = 68;
const INVALID_OPTIONS: i64 = 72;
const NOT_SUPPORTED: i64 = 115;

fn definition(dimensions: i32) -> Document {
    let vector = doc! { "type": "vector", "path": "v", "numDimensions": dimensions, "similarity": "euclidean" };
    doc! { "fields": [vector, { "type": "filter", "path": "n" }] }
}

fn create(definition: Document) -> Document {
    doc! { "createSearchIndexes": "items", "indexes": [{ "definition": definition }] }
}

fn aggregate(stage: Document) -> Document {
    doc! { "aggregate": "items", "pipeline": [stage], "cursor": {} }
}

fn search(vector: Bson, filter: Document) -> Document {
    let operand = doc! { "index": "default", "path": "v", "queryVector": vector, "limit": 2, "filter": filter };
    aggregate(doc! { "$vectorSearch": operand })
}

async fn nearest(connection: &mut Connection, db: &str, vector: Bson) -> Vec<String> {
    let (_, found) = connection.run(db, search(vector, doc! {})).await.batch();
    found.iter().map(|document| document.get_str("_id").unwrap().to_owned()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_index_is_created_listed_updated_and_dropped() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    node.post("/api/dbs", json!({ "name": "json" })).await.ok();
    let list = || aggregate(doc! { "$listSearchIndexes": { "name": "default" } });

    for db in ["json", "bson"] {
        assert!(connection.run(db, list()).await.batch().1.is_empty());
        connection.run(db, insert(doc! { "_id": "two", "v": [1, 2.5] })).await.ok();
        let created = connection.run(db, create(definition(2))).await.ok();
        assert_eq!(connection.run(db, create(definition(2))).await.ok()["indexesCreated"], created["indexesCreated"]);
        connection.run(db, insert(doc! { "_id": "three", "v": [1, 2, 3] })).await.ok();
        connection.run(db, insert(doc! { "_id": "none" })).await.ok();

        // The ordinary index commands do not see it.
        assert_eq!(connection.run(db, doc! { "listIndexes": "items" }).await.batch().1.len(), 1);
        connection.run(db, doc! { "dropIndexes": "items", "index": "*" }).await.ok();
        let listed = connection.run(db, list()).await.batch().1.remove(0);
        let counts = bson!([{ "path": "v", "indexedDocuments": 1, "skippedDocuments": 2, "uncountedDocuments": 0 }]);
        assert_eq!((listed.get_str("status").unwrap(), &listed["vectors"]), ("READY", &counts));
        assert_eq!(listed.get_document("latestDefinition").unwrap(), &definition(2));
        assert_eq!(nearest(&mut connection, db, bson!([0, 0])).await, ["two"]);

        let hide = doc! { "collMod": "items", "index": { "name": "default", "hidden": true } };
        assert!(connection.run(db, hide).await.error(INVALID_OPTIONS).contains("cannot be hidden"));

        connection.run(db, create(definition(3))).await.error(INDEX_EXISTS);
        let change = doc! { "updateSearchIndex": "items", "id": &listed["id"], "definition": definition(3) };
        connection.run(db, change.clone()).await.ok();
        assert_eq!(nearest(&mut connection, db, bson!([0, 0, 0])).await, ["three"]);

        connection.run(db, doc! { "dropSearchIndex": "items", "name": "default" }).await.ok();
        assert!(connection.run(db, list()).await.batch().1.is_empty());
        connection.run(db, change).await.error(INDEX_NOT_FOUND);
        connection.run(db, search(bson!([0, 0, 0]), doc! {})).await.error(INDEX_NOT_FOUND);
    }

    let text = create(doc! { "mappings": { "dynamic": true } });
    assert!(connection.run("bson", text).await.error(NOT_SUPPORTED).contains("$text"));
    let embedded = create(doc! { "fields": [{ "type": "autoEmbed", "path": "text" }] });
    assert!(connection.run("bson", embedded).await.error(CANNOT_CREATE_INDEX).contains("autoEmbed"));
}

#[tokio::test(flavor = "multi_thread")]
async fn binary_vectors_are_ranked_and_a_filter_uses_its_index() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let int8 = |n: u8| Bson::Binary(Binary { subtype: BinarySubtype::Vector, bytes: vec![3, 0, n, 0] });
    let documents: Vec<_> =
        (0..100).map(|n: u8| doc! { "_id": n.to_string(), "n": i32::from(n), "v": int8(n) }).collect();
    connection.run("db", doc! { "insert": "items", "documents": documents }).await.ok();
    connection.run("db", create(definition(2))).await.ok();
    connection.run("db", doc! { "createIndexes": "items", "indexes": [{ "key": { "n": 1 }, "name": "n" }] }).await.ok();

    assert_eq!(nearest(&mut connection, "db", int8(50)).await, ["50", "49"]);
    assert_eq!(nearest(&mut connection, "db", bson!([50.6, 0])).await, ["51", "50"]);

    let report = connection.run("db", doc! { "explain": search(int8(50), doc! { "n": { "$lt": 3 } }) }).await.ok();
    let plan = &report["queryPlanner"]["winningPlan"];
    assert_eq!(plan["stage"], bson!("VECTOR_SEARCH"));
    assert_eq!(plan["inputStage"]["inputStage"]["indexName"], bson!("n"));
    assert!(super::wire::integer(&report["executionStats"]["totalDocsExamined"]).unwrap() <= 5, "{report}");
}

/// Writes on each node in turn, and searches on all of them without waiting.
async fn write_and_search(nodes: &[&Node], places: std::ops::Range<i32>) {
    let mut connections = Vec::new();
    for node in nodes {
        connections.push(connect(node).await);
    }

    for (turn, place) in places.enumerate() {
        let id = place.to_string();
        let writer = &mut connections[turn % nodes.len()];
        writer.run("db", insert(doc! { "_id": &id, "v": [place, 0] })).await.ok();
        writer.run("db", update("moving", doc! { "$set": { "v": [place, 0.5] } })).await.ok();
        for connection in &mut connections {
            assert_eq!(nearest(connection, "db", bson!([place, 0])).await, [id.as_str(), "moving"]);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_node_finds_an_acknowledged_write_also_after_a_leader_kill() {
    let mut cluster = Cluster::with_mongo_ports(3).await;
    let leader = cluster.leader().await;
    let mut connection = connect(&cluster.nodes[(leader + 1) % 3]).await;
    connection.run("db", create(definition(3))).await.ok();
    let change = doc! { "updateSearchIndex": "items", "name": "default", "definition": definition(2) };
    connection.run("db", change).await.ok();
    connection.run("db", insert(doc! { "_id": "moving" })).await.ok();
    write_and_search(&Vec::from_iter(&cluster.nodes), 0..6).await;

    cluster.nodes[leader].kill();
    cluster.leader_other_than(leader).await;
    write_and_search(&[1, 2].map(|n| &cluster.nodes[(leader + n) % 3]), 6..12).await;

    cluster.nodes[leader].restart().await;
    cluster.settled().await;
    write_and_search(&Vec::from_iter(&cluster.nodes), 12..15).await;
    cluster.digests_agree().await;
}
