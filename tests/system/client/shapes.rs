//! Stored polygons through the typed client: unique indexes, backups and transactions.

use jettra_client::{Collection, ErrorCode, IndexSpec, JettraClient, Restore};
use serde_json::{Value, json};

use crate::common::Node;
use crate::compatibility::formats::PASSWORD;
use crate::compatibility::levels::{old_node, upgrade};

fn zone(id: &str, west: f64, east: f64) -> Value {
    let ring = json!([[west, -1], [east, -1], [east, 1], [west, 1], [west, -1]]);
    json!({"_id": id, "area": {"type": "Polygon", "coordinates": [ring]}})
}

fn at(operator: &str, longitude: f64) -> Value {
    json!({"area": {operator: {"$geometry": {"type": "Point", "coordinates": [longitude, 0]}}}})
}

async fn indexed_zones(node: &Node) -> (JettraClient, Collection<Value>) {
    let builder = JettraClient::builder().url(node.url()).discover(false);
    let builder = if node.authorization().is_some() { builder.credentials("admin", PASSWORD) } else { builder };
    let client = builder.build().unwrap();

    let zones = client.collection::<Value>("map", "zones");
    zones.save(&json!({"_id": "point", "area": [175, 0]})).await.unwrap();
    zones.ensure_index(&IndexSpec::sphere("area").unique()).await.unwrap();
    (client, zones)
}

async fn ids(zones: &Collection<Value>, filter: &Value) -> Vec<Value> {
    zones.find(filter).page(2).all().await.unwrap().iter().map(|zone| zone["_id"].clone()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_index_accepts_shapes_and_is_restored_with_them() {
    let node = Node::standalone(json!({})).await;
    let (client, zones) = indexed_zones(&node).await;
    assert_shapes_are_indexed(&client, zones).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_an_index_of_points_accepts_shapes_after_the_upgrade() {
    let root = tempfile::tempdir().unwrap();
    let mut node = old_node(root.path(), 9).await;
    let (client, zones) = indexed_zones(&node).await;
    upgrade(&mut node).await;
    assert_shapes_are_indexed(&client, zones).await;
}

async fn assert_shapes_are_indexed(client: &JettraClient, zones: Collection<Value>) {
    zones.save_many(&[zone("fiji", 177.0, -178.0), zone("east", -178.0, -170.0), zone("far", 0.0, 1.0)]).await.unwrap();

    // Equal bounds are not a duplicate.
    zones.save(&zone("similar", 0.0, 1.0 + 1e-12)).await.unwrap();
    let error = zones.save(&zone("equal", 0.0, 1.0)).await.unwrap_err().to_string();
    assert!(error.contains("unique"), "{error}");
    zones.delete("similar").await.unwrap();

    let backup = client.backup(Some("map")).await.unwrap();
    client.restore_with_report(&backup.file, &Restore::new("copy").from("map")).await.unwrap();
    for zones in [zones, client.collection("copy", "zones")] {
        assert_eq!(ids(&zones, &at("$geoIntersects", -178.0)).await, ["east", "fiji"]);
        assert_eq!(ids(&zones, &at("$near", 178.0)).await, ["fiji", "point", "east", "far"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_sees_its_shapes_and_conflicts_with_a_new_one_of_any_size() {
    let node = Node::standalone(json!({})).await;
    let (client, zones) = indexed_zones(&node).await;

    for operator in ["$geoIntersects", "$near"] {
        for reach in [0.5, 40.0] {
            let transaction = client.begin().await.unwrap();
            let inside = transaction.client().collection::<Value>("map", "zones");
            inside.save(&zone("own", 5.0, 15.0)).await.unwrap();
            assert_eq!(inside.find_one(&at(operator, 10.0)).await.unwrap().unwrap()["_id"], "own");

            zones.save(&zone("new", 10.0 - reach, 10.0 + reach)).await.unwrap();
            assert_eq!(transaction.commit().await.unwrap_err().code(), Some(ErrorCode::Conflict));
            zones.delete("new").await.unwrap();
        }
    }
}
