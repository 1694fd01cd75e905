//! The typed client's queries, indexes, pipelines and commands against real nodes.

use std::time::Duration;

use crate::common::{Cluster, Node};
use jettra_client::wire::IndexState;
use jettra_client::{Collection, Consistency, Document, ErrorCode, IndexSpec, JettraClient, QueryOptions, ReadOptions};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::requests::client_of;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct User {
    #[serde(rename = "_id")]
    id: String,
    city: String,
    born: u16,
}

/// Inserts 1,000 users, 10 for each year of birth.
async fn filled(client: &JettraClient) -> Collection<User> {
    let users = client.collection("shop", "users");
    let city = |n: u16| ["London", "Panamá", "Paris"][usize::from(n % 3)].to_owned();
    let all: Vec<User> =
        (0..1_000).map(|n| User { id: format!("u{n:03}"), city: city(n), born: 1900 + n % 100 }).collect();
    users.save_many(&all).await.unwrap();
    users
}

#[tokio::test(flavor = "multi_thread")]
async fn a_query_is_streamed_in_pages_through_any_node() {
    let cluster = Cluster::start(3).await;
    filled(&client_of(&cluster.nodes[0])).await;
    for node in &cluster.nodes {
        let users: Collection<User> = client_of(node).collection("shop", "users");
        for order in ["", "born:desc,city", "city"] {
            let filter = json!({"born": {"$gte": 1990}, "city": {"$ne": "Paris"}});
            let query = users.find(&filter).sort(order);
            let whole = query.clone().page(10_000).all().await.unwrap();
            assert_eq!(whole.len(), 67, "{order}");
            assert_eq!(query.clone().page(10).all().await.unwrap(), whole, "{order}");
            let part = query.offset(15).limit(30).page(10).all().await.unwrap();
            assert_eq!(part, whole[15..45], "{order}");
        }
        assert_eq!(users.count(json!({"born": 1950})).await.unwrap(), 10);
        assert_eq!(users.count("{}").await.unwrap(), 1_000);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn all_pages_of_a_snapshot_are_of_one_state() {
    let node = Node::standalone(json!({})).await;
    let users = filled(&client_of(&node)).await;
    let mut found = users.find(json!({})).sort("born").page(100).snapshot().stream();
    let mut seen = vec![found.next().await.unwrap().unwrap().id];
    // Move some documents before the cursor and delete others. The snapshot must be unaffected.
    users.update_many(json!({"born": {"$gte": 1950}}), json!({"$set": {"born": 1800}})).await.unwrap();
    users.delete_many(json!({"city": "Paris"})).await.unwrap();
    while let Some(user) = found.next().await.unwrap() {
        seen.push(user.id);
    }
    seen.sort();
    seen.dedup();
    assert_eq!(seen.len(), 1_000);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_behind_a_document_that_was_deleted_begins_where_it_stood() {
    let node = Node::standalone(json!({})).await;
    let users = filled(&client_of(&node)).await;
    let mut found = users.find(json!({"born": {"$lt": 1950}})).sort(json!({"born": -1})).page(10).stream();
    let mut seen = Vec::new();
    while let Some(user) = found.next().await.unwrap() {
        if seen.len() % 10 == 9 {
            users.delete(&user.id).await.unwrap();
        }
        seen.push(user.id);
    }
    assert_eq!(seen.len(), 500);
    assert_eq!(users.count(json!({"born": {"$lt": 1950}})).await.unwrap(), 450);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_filter_may_be_longer_than_a_url() {
    let node = Node::standalone(json!({})).await;
    let users = filled(&client_of(&node)).await;
    let ids: Vec<String> =
        (0..1_000).map(|n| format!("u{n:03}-{}", "x".repeat(50))).chain(["u007".into()]).skip(1).collect();
    let found = users.find(json!({"_id": {"$in": ids}})).all().await.unwrap();
    assert_eq!(found.len(), 1);
    let wrong = users.find(json!({"$or": [{"born": {"$gtt": 1}}]})).all().await.unwrap_err();
    assert_eq!(wrong.code(), Some(ErrorCode::BadRequest));
    assert!(wrong.to_string().contains("did you mean $gt?"), "{wrong}");
}

#[tokio::test(flavor = "multi_thread")]
async fn indexes_are_made_used_and_dropped() {
    let node = Node::standalone(json!({})).await;
    let users = filled(&client_of(&node)).await;
    let before = users.find(json!({"born": 1950})).explain().await.unwrap();
    assert_eq!((before.documents_examined, before.returned), (1_000, 10));
    assert!(before.advice.is_some_and(|advice| advice.contains("born")));

    let made = users.ensure_index(&IndexSpec::descending("born").then_ascending("city").name("age")).await.unwrap();
    assert_eq!(made.status, "created");
    let after = users.find(json!({"born": 1950})).explain().await.unwrap();
    assert_eq!((after.documents_examined, after.plan["index"].as_str()), (10, Some("age")));
    let hinted = users.find(json!({"born": 1950})).hint("_id").explain().await.unwrap();
    assert_eq!(hinted.documents_examined, 1_000);
    let read = jettra_client::ReadOptions::new();
    let count = client_of(&node).explain_count("shop", "users", Some(r#"{"born":1950}"#), &read).await.unwrap();
    assert_eq!((count.explanation.keys_examined, count.explanation.documents_examined), (10, 0));
    let pipeline = json!([{"$match": {"born": 1950, "_id": {"$gt": ""}}}, {"$unionWith": "guests"}]);
    let report = client_of(&node).explain_aggregate("shop", "users", pipeline, &read).await.unwrap();
    assert_eq!((report.explanation.returned, report.rejected_plans.len()), (10, 1));
    assert_eq!(report.scans[0].collection, "guests");
    let none = QueryOptions::new().hint("none");
    assert!(users.find(json!({})).hint("none").all().await.is_err());
    assert!(client_of(&node).query_documents("shop", "users", &none).await.is_err());

    let twice = users.ensure_index(&IndexSpec::ascending("city").unique()).await.unwrap_err();
    assert_eq!(twice.code(), Some(ErrorCode::Conflict));
    let ends = IndexSpec::ascending("ends").expire_after(Duration::from_secs(3_600)).filter(json!({"born": 1.50}));
    users.ensure_index(&ends).await.unwrap();
    let indexes = users.index_details().await.unwrap();
    let of = |name: &str| indexes.iter().map(|details| &details.index).find(|index| index.name == name).unwrap();
    assert_eq!(of("age").keys, [("born".to_owned(), -1), ("city".to_owned(), 1)]);
    assert_eq!((of("age").state, of("age").entries), (IndexState::Ready, 1_000));
    assert_eq!((of("city").state, of("city").error.is_some()), (IndexState::Failed, true));
    assert_eq!(
        (of("ends").expire_after_seconds, of("ends").filter.as_ref().unwrap().get()),
        (Some(3_600), r#"{"born":1.5}"#)
    );
    for name in ["age", "city", "ends", "ends"] {
        users.drop_index(name).await.unwrap();
    }
    assert!(users.index_details().await.unwrap().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn many_documents_are_changed_as_one() {
    let cluster = Cluster::start(3).await;
    let users = filled(&client_of(&cluster.nodes[1])).await;
    let changed = users.update_many(json!({"born": {"$lt": 1910}}), json!({"$set": {"city": "Rome"}})).await.unwrap();
    assert_eq!((changed.count, changed.modified), (Some(100), Some(100)));
    let again = users.update_many(json!({"city": "Rome"}), json!({"$set": {"city": "Rome"}})).await.unwrap();
    assert_eq!((again.count, again.modified), (Some(100), Some(0)));
    let first = users.update_one(json!({"city": "Rome"}), json!({"$inc": {"born": 200}})).await.unwrap();
    assert_eq!(first.count, Some(1));
    assert_eq!(users.find_one(json!({"born": {"$gte": 2100}})).await.unwrap().unwrap().id, "u000");
    assert_eq!(users.distinct::<String>("city", json!({"born": {"$lt": 1912}})).await.unwrap().len(), 4);

    let new = User { id: "new".into(), city: "Rome".into(), born: 1 };
    assert_eq!(users.insert_many(std::slice::from_ref(&new)).await.unwrap().ids, ["new"]);
    let other = User { id: "other".into(), ..new.clone() };
    assert_eq!(users.insert_many(&[other, new]).await.unwrap_err().code(), Some(ErrorCode::Conflict));
    assert_eq!(users.get("other").await.unwrap(), None, "all or none");
    assert_eq!(users.delete_many(json!({"city": "Rome"})).await.unwrap().count, Some(101));
    assert_eq!(users.count(json!({})).await.unwrap(), 900);
    // The collection name need not be a plain identifier.
    let odd = client_of(&cluster.nodes[2]).collection::<Value>("shop", "odd-name.x");
    odd.save(&json!({"_id": "a"})).await.unwrap();
    assert_eq!(odd.delete_many(json!({"_id": "a"})).await.unwrap().count, Some(1));
}

#[tokio::test(flavor = "multi_thread")]
async fn pipelines_and_commands_answer_with_exact_numbers() {
    let node = Node::standalone(json!({})).await;
    let client = client_of(&node);
    let orders = r#"[{"_id":"a","of":"ada","total":12.50},{"_id":"b","of":"ada","total":9007199254740993}]"#;
    client.collection::<Document>("shop", "orders").save_many_json(orders).await.unwrap();
    let pipeline = json!([{"$group": {"_id": "$of", "sum": {"$sum": "$total"}}}]);
    let local = client.database("shop").reading(ReadOptions::new().consistency(Consistency::Local));
    let sums: Vec<Document> = local.collection::<Document>("orders").aggregate(pipeline).await.unwrap();
    assert_eq!(sums[0].as_str(), r#"{"_id":"ada","sum":9007199254741005.50}"#);

    let sql = "SELECT _id FROM orders WHERE total > ? AND of = ?";
    let params = [json!(12), json!("ada")];
    let found = local.command(sql, &params).await.unwrap();
    assert_eq!(found.as_str(), r#"[{"_id":"a"},{"_id":"b"}]"#);
    let one = client.database("shop").command("db.orders.findOne({_id: 'c'})", &[]).await.unwrap();
    assert_eq!(one.parse::<Option<Value>>().unwrap(), None);
    let jettra_client::Error::Server { details, .. } =
        client.database("shop").command("SELECT _id\nFORM orders", &[]).await.unwrap_err()
    else {
        panic!("the node refuses it")
    };
    assert_eq!(details["line"], 2);
}
