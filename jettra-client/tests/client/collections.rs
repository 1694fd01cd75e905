//! Collection options, undo and typed ids on an in-memory node.

use jettra_client::ErrorCode;
use jettra_client::bson::{self, doc, oid::ObjectId};
use jettra_client::testing::FakeNode;
use jettra_client::wire::Undo;
use serde_json::{Value, json};

#[tokio::test]
async fn a_capped_collection_lists_its_options_and_is_tailed_in_insertion_order() {
    let node = FakeNode::start().unwrap();
    let client = node.client();
    client.create_collection_with("app", "log", json!({"capped": true})).await.unwrap();
    let conflict = client.create_collection_with("app", "log", json!({})).await.unwrap_err();
    assert_eq!(conflict.code(), Some(ErrorCode::Conflict));
    client.alter_collection("app", "log", json!({"validator": {}})).await.unwrap();
    let infos = client.list_collection_infos("app").await.unwrap();
    assert_eq!(infos.last().unwrap().options.get(), r#"{"capped":true,"validator":{}}"#);

    let documents = [json!({"_id": "b"}), json!({"_id": "a"})];
    client.save_documents("app", "log", &documents).await.unwrap();
    let batch = client.tail::<Value>("app", "log", None, None).await.unwrap();
    assert_eq!(batch.documents, documents);
    assert!(client.tail::<Value>("app", "log", None, Some(&batch.position)).await.unwrap().documents.is_empty());
}

#[tokio::test]
async fn an_undo_restores_a_renamed_and_dropped_collection() {
    let node = FakeNode::start().unwrap();
    let client = node.client();
    client.update("app", "old", "a", "{}").await.unwrap();
    client.rename_collection("app", "old", "new").await.unwrap();
    let rev = client.update("app", "new", "b", "{}").await.unwrap();
    client.update("app", "new", "c", "{}").await.unwrap();
    client.collection::<Value>("app", "new").drop().await.unwrap();

    let undo = Undo::collection("app", "new", rev, "back");
    assert_eq!(client.undo_with_report(&undo, &[]).await.unwrap().restored.documents, 2);
    assert_eq!(client.count("app", "back").await.unwrap(), 2);
    assert_eq!(client.undo_with_report(&undo, &[]).await.unwrap_err().code(), Some(ErrorCode::Conflict));
}

#[tokio::test]
async fn a_document_is_found_and_watched_by_its_object_id() {
    let node = FakeNode::start().unwrap();
    let orders = node.client().database("app").bson_collection::<bson::Document>("orders").await.unwrap();
    let id = ObjectId::new();
    let mut watch = orders.watch_matching(doc! {"_id": id}, None).await.unwrap();
    orders.save_many(&[doc! {"_id": ObjectId::new()}, doc! {"_id": id}]).await.unwrap();
    assert_eq!(orders.get(id).await.unwrap(), Some(doc! {"_id": id}));
    assert_eq!(watch.next().await.unwrap().id, Some(id.into()));
    assert_eq!(orders.delete_many(doc! {"_id": id}).await.unwrap().count, Some(1));
    assert_eq!(orders.get(id).await.unwrap(), None);
}
