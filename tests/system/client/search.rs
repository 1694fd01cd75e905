//! Text and geospatial indexes through the typed client: builds, pages, transactions and backups.

use jettra_client::{Collection, ErrorCode, IndexSpec, JettraClient, Restore};
use serde_json::{Value, json};

use crate::common::Node;

fn text(search: &str) -> Value {
    json!({"$text": {"$search": search}})
}

fn near() -> Value {
    json!({"at": {"$nearSphere": [30, 0]}})
}

/// 200 places along the equator, of which every tenth is a café.
async fn places(node: &Node) -> (JettraClient, Collection<Value>) {
    let client = JettraClient::builder().url(node.url()).discover(false).build().unwrap();
    let places = client.collection("map", "places");
    let place = |n: u32| {
        let name =
            if n.is_multiple_of(10) { format!("Cafés {}", "x ".repeat(n as usize % 7)) } else { "Bakery".to_owned() };
        json!({"_id": format!("{n:03}"), "name": name, "at": [f64::from(n) / 10.0, 0]})
    };
    places.save_many(&(0..200).map(place).collect::<Vec<_>>()).await.unwrap();
    for index in [IndexSpec::text("name").weight("name", 2), IndexSpec::sphere("at")] {
        places.ensure_index(&index).await.unwrap();
    }
    (client, places)
}

#[tokio::test(flavor = "multi_thread")]
async fn searches_follow_writes_and_are_paged_after_a_restore() {
    let node = Node::standalone(json!({})).await;
    let (client, places) = places(&node).await;
    places.update_one(near(), json!({"$set": {"name": "cafe"}})).await.unwrap();
    places
        .delete_many(json!({"$text": {"$search": "bakeries"}, "at": {"$geoWithin": {"$box": [[0, -1], [10, 1]]}}}))
        .await
        .unwrap();
    let backup = client.backup(Some("map")).await.unwrap();
    client.restore_with_report(&backup.file, &Restore::new("copy").from("map")).await.unwrap();

    let (copy, score) = (client.collection::<Value>("copy", "places"), json!({"score": {"$meta": "textScore"}}));
    for (query, count) in [(copy.find(text("cafe")).sort(&score).fields(&score), 21), (copy.find(near()), 110)] {
        let whole = query.clone().page(1_000).all().await.unwrap();
        assert_eq!((whole.len(), &whole[0]["_id"]), (count, &json!("199")));
        assert_eq!(query.page(8).all().await.unwrap(), whole);
    }
    let listed = copy.index_details().await.unwrap().into_iter().find(|one| one.index.name == "name_text").unwrap();
    assert_eq!((listed.types["name"].as_str(), &listed.options["weights"]), ("text", &json!({"name": 2})));
    copy.ensure_index(&IndexSpec::from(&listed)).await.unwrap();
    assert_eq!(copy.ensure_index(&IndexSpec::text("other")).await.unwrap_err().code(), Some(ErrorCode::Conflict));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_in_a_transaction_sees_its_writes_and_conflicts_with_a_new_match() {
    let node = Node::standalone(json!({})).await;
    let (client, places) = places(&node).await;
    for filter in [text("museum"), near()] {
        let transaction = client.begin().await.unwrap();
        let inside = transaction.client().collection::<Value>("map", "places");
        inside.save(&json!({"_id": "own", "name": "Museums", "at": [29, 0]})).await.unwrap();
        assert_eq!(inside.find_one(&filter).await.unwrap().unwrap()["_id"], "own");
        places.save(&json!({"_id": "new", "name": "museum", "at": [30, 0]})).await.unwrap();
        assert_eq!(transaction.commit().await.unwrap_err().code(), Some(ErrorCode::Conflict));
        places.delete("new").await.unwrap();
    }
}
