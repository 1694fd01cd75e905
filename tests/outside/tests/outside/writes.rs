//! Inserts, upserts, duplicate keys, and arguments of any size.

use jettra_client::{
    BatchOperation, BulkOperation, Error, ErrorCode, ExportOptions, FindAndModifyOptions, IndexSpec, ReadOptions,
    WriteOptions,
};
use serde_json::{Value, json};

use crate::support::{client_of, databases, node};

#[tokio::test(flavor = "multi_thread")]
async fn an_upsert_reports_whether_it_inserted() {
    let node = node().await;
    for database in databases(&client_of(&node)).await {
        let counters = database.collection::<Value>("counters").collation(json!({"locale": "en", "strength": 2}));
        let first = counters.upsert_one(json!({"name": "a"}), json!({"$inc": {"n": 1}})).await.unwrap();
        let second = counters.upsert_one(json!({"name": "A"}), json!({"$inc": {"n": 1}})).await.unwrap();

        assert_eq!((second.inserted_id, second.modified), (None, 1));
        assert_eq!(counters.get(&first.inserted_id.unwrap()).await.unwrap().unwrap()["n"], 2);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_duplicate_key_is_recognized_and_no_other_conflict() {
    let node = node().await;
    let client = client_of(&node);
    for database in databases(&client).await {
        let users = database.collection::<Value>("users");
        users.ensure_index(&IndexSpec::ascending("mail").unique()).await.unwrap();
        let tricky = "x exists already, at revision 1";
        users.insert_many(&[json!({"_id": "a", "mail": "a"}), json!({"_id": tricky, "mail": "b"})]).await.unwrap();

        for duplicate in [json!({"_id": "a", "mail": "new"}), json!({"_id": "new", "mail": "a"})] {
            let errors = [
                users.insert_one(&duplicate).await.unwrap_err(),
                users.insert_many(std::slice::from_ref(&duplicate)).await.unwrap_err(),
                users.bulk_write([BulkOperation::insert_one(&duplicate)]).await.unwrap_err(),
                users.upsert_one(&duplicate, json!({"$set": {"n": 1}})).await.unwrap_err(),
                client.write_batch([BatchOperation::save(&users, &duplicate).if_absent()]).await.unwrap_err(),
                client
                    .run_transaction(async |tx| users.with_client(&tx).insert_one(&duplicate).await)
                    .await
                    .unwrap_err(),
            ];
            assert!(errors.iter().all(Error::is_duplicate_key), "{errors:#?}");
        }
        let twice = [json!({"_id": "t", "mail": 1}), json!({"_id": "t", "mail": 2})];
        let errors = [
            users.insert_many(&twice).await.unwrap_err(),
            users.update_one(json!({"_id": tricky}), json!({"$set": {"mail": "a"}})).await.unwrap_err(),
        ];
        assert!(errors.iter().all(Error::is_duplicate_key), "{errors:#?}");

        let stale = users.replace(tricky, &json!({}), &WriteOptions::new().if_match(1)).await.unwrap_err();
        assert_eq!((stale.code(), stale.is_duplicate_key()), (Some(ErrorCode::Conflict), false));
        assert_eq!(users.count("{}").await.unwrap(), 2);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn arguments_may_exceed_64_kib() {
    let node = node().await;
    let client = client_of(&node);
    let text = "$\"é".repeat(30_000);
    let ids: Vec<String> = (0..2_000).map(|n| format!("id-{n:036}")).collect();
    let listed = json!({"_id": {"$in": ids}});
    let returning = FindAndModifyOptions::new().return_new();

    for database in databases(&client).await {
        let items = database.collection::<Value>("items");
        let documents: Vec<Value> = ids.iter().map(|id| json!({"_id": id, "n": 0})).collect();
        items.insert_many(&documents).await.unwrap();
        items.insert_one(&json!({"_id": "long", "text": text})).await.unwrap();

        assert_eq!(items.count(&listed).await.unwrap(), 2_000);
        assert_eq!(items.count(json!({"missing": {"$in": ids}})).await.unwrap(), 0);
        assert_eq!(items.distinct::<i32>("n", &listed).await.unwrap(), [0]);
        client.explain_count(database.name(), "items", Some(&listed.to_string()), &ReadOptions::new()).await.unwrap();

        let fields: Vec<String> = (0..700).map(|n| format!("f{n:099}")).collect();
        assert_eq!(items.find("{}").fields(fields.join(",")).limit(1).all().await.unwrap().len(), 1);

        let set_text = json!({"$set": {"text": text}});
        assert_eq!(items.update_one(&listed, &set_text).await.unwrap().modified, Some(1));
        assert!(items.upsert_one(json!({"_id": "new"}), &set_text).await.unwrap().inserted_id.is_some());
        let found = items.find_one_and_update(json!({"text": text}), &set_text, &returning).await.unwrap();
        assert_eq!(found.unwrap()["text"], text);

        let increments = ids.iter().map(|id| BulkOperation::update_one(json!({"_id": id}), json!({"$inc": {"n": 1}})));
        assert_eq!(items.bulk_write(increments).await.unwrap().modified_count, 2_000);
        let too_many = (0..10_001).map(|_| BulkOperation::delete_one("{}"));
        assert_eq!(items.bulk_write(too_many).await.unwrap_err().code(), Some(ErrorCode::TooLarge));

        // An export takes its filter in the URL.
        let export = items.export(&ExportOptions::ndjson().filter(&listed)).await.unwrap_err();
        assert!(matches!(export, Error::InvalidInput { .. }) && export.to_string().contains("URL"), "{export}");

        let deleted = client.run_transaction(async |tx| items.with_client(&tx).delete_many(&listed).await);
        assert_eq!(deleted.await.unwrap().count, Some(2_000));
        assert_eq!(items.count("{}").await.unwrap(), 2);
    }
}
