//! Futures can be spawned, and dropped at any await.

use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

use futures_util::future::poll_fn;
use jettra_client::bson::doc;
use jettra_client::{BatchOperation, BulkOperation, Error, FindAndModifyOptions, WatchOptions};
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::common::{LIMIT, SECOND};
use crate::support::{Trace, client_of, client_starting_at, cluster, databases, node, wait_for_metric};

/// Drops the future after it has been pending `polls` times.
async fn cancel_after<F: Future>(mut polls: usize, future: F) -> Option<F::Output> {
    let mut future = pin!(future);
    poll_fn(|context| match future.as_mut().poll(context) {
        Poll::Ready(output) => Poll::Ready(Some(output)),
        Poll::Pending if polls == 0 => Poll::Ready(None),
        Poll::Pending => {
            polls -= 1;
            Poll::Pending
        }
    })
    .await
}

/// Repeats a call that is canceled every 300 ms, until it returns.
async fn impatiently<T>(mut call: impl AsyncFnMut() -> T) -> T {
    let repeated = async {
        loop {
            if let Ok(output) = timeout(Duration::from_millis(300), call()).await {
                return output;
            }
        }
    };
    timeout(2 * LIMIT, repeated).await.expect("the call never returned")
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_with_borrowed_arguments_and_closures_can_be_spawned() {
    let node = node().await;
    let client = client_of(&node);
    let task = async move {
        let items = client.database("shop").bson_collection::<Value>("items").await?;
        let plain = client.database("shop").collection::<Value>("items");
        let documents = [json!({"_id": "a"}), json!({"_id": "b"})];
        let fields = [String::from("_id")];

        client.write_batch(documents.iter().map(|document| BatchOperation::save(&plain, document))).await?;
        plain
            .bulk_write(documents.iter().map(|filter| BulkOperation::update_one(filter, r#"{"$inc":{"n":1}}"#)))
            .await?;
        plain.bulk_write_unordered(documents.iter().take(1).map(BulkOperation::delete_one)).await?;
        items.aggregate::<Value>(fields.iter().map(|field| doc! {"$sort": {field: 1}})).await?;
        items.upsert_one(doc! {"_id": "c"}, doc! {"$set": {"n": 5}}).await?;
        plain.find_one_and_delete(&documents[1], &FindAndModifyOptions::new()).await?;

        let guard = client.database("shop").lock(&fields[0]).acquire().await?;
        guard.run_transaction(async |tx| plain.with_client(&tx).insert_one(&documents[0]).await).await?;
        guard.release().await?;
        plain.count("{}").await
    };
    assert_eq!(tokio::spawn(task).await.unwrap().unwrap(), 2);
}

// With a second thread, a response can arrive before its first poll, and that await would be skipped.
#[tokio::test]
async fn a_future_that_is_dropped_at_any_await_leaves_nothing_behind() {
    let node = node().await;
    let client = client_of(&node);
    let database = client.database("shop");
    let pairs = database.collection::<Value>("pairs");

    for polls in 0.. {
        let transaction = client.run_transaction(async |tx| {
            pairs.with_client(&tx).insert_one(&json!({"half": 1})).await?;
            pairs.with_client(&tx).insert_one(&json!({"half": 2})).await
        });
        if cancel_after(polls, transaction).await.transpose().unwrap().is_some() {
            assert!(polls > 3);
            break;
        }
    }
    wait_for_metric(&node, "jettra_transactions", 0).await;
    assert_eq!(pairs.count(json!({"half": 1})).await.unwrap(), pairs.count(json!({"half": 2})).await.unwrap());

    // A leaked lock would block the last line for an hour.
    let lock = database.lock("job").period(3600 * SECOND);
    for lock in [lock.clone(), lock.no_fair()] {
        for polls in 0..12 {
            let cycle = async { lock.acquire().await?.release().await };
            cancel_after(polls, cycle).await.transpose().unwrap();
            timeout(LIMIT, lock.acquire()).await.unwrap().unwrap().release().await.unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn streams_lose_nothing_if_every_wait_is_canceled() {
    let node = node().await;
    let items = client_of(&node).database("shop").collection::<Value>("items");
    let documents: Vec<Value> = (0..300).map(|n| json!({"_id": format!("{n:03}")})).collect();

    let mut changes = items.changes(&WatchOptions::new()).await.unwrap();
    items.save_many(&documents).await.unwrap();
    let mut found = items.find("{}").page(7).stream();
    let mut rows = items.stream_aggregate("[]").await.unwrap();

    async fn poll_once_at_a_time<T>(mut next: impl AsyncFnMut() -> Result<T, Error>) -> T {
        loop {
            match cancel_after(0, next()).await {
                Some(item) => return item.unwrap(),
                None => tokio::time::sleep(Duration::from_millis(1)).await,
            }
        }
    }
    for document in documents.into_iter().map(Some) {
        assert_eq!(poll_once_at_a_time(async || changes.next().await).await.document, document);
        assert_eq!(poll_once_at_a_time(async || found.next().await).await, document);
        assert_eq!(poll_once_at_a_time(async || rows.next().await).await.map(|row| row.parse().unwrap()), document);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn canceled_calls_still_leave_a_frozen_node() {
    let cluster = cluster().await;
    let follower = cluster.followers().await[0];
    let items = || client_starting_at(&cluster, follower).database("shop").collection::<Value>("items");
    let writer = client_starting_at(&cluster, cluster.leader().await).database("shop").collection("items");
    writer.save_many(&[json!({"_id": "a"}), json!({"_id": "b"})]).await.unwrap();

    // Each has its own client, so none learns of the failure from another.
    let mut changes = items().changes(&WatchOptions::new()).await.unwrap();
    let mut found = items().find("{}").page(1).stream();
    found.next().await.unwrap();
    let getter = items();
    getter.get("a").await.unwrap();

    cluster.nodes[follower].pause();
    writer.save(&json!({"_id": "c"})).await.unwrap();

    let (change, next, got) = tokio::join!(
        impatiently(async || changes.next().await),
        impatiently(async || found.next().await),
        impatiently(async || getter.get("c").await),
    );
    assert_eq!(change.unwrap().id.unwrap(), "c");
    assert_eq!(next.unwrap().unwrap()["_id"], "b");
    assert!(got.unwrap().is_some());
}

#[tokio::test]
async fn an_undecided_change_is_delivered_on_request_and_otherwise_traced() {
    let node = node().await;
    let [_, bson] = databases(&client_of(&node)).await;
    let texts = bson.collection::<Value>("texts");
    let filtered = WatchOptions::new().filter(json!({"v": {"$regex": "^(a*(?!b))*c|z$"}}).to_string());
    let mut skipping = texts.changes(&filtered).await.unwrap();
    let mut delivering = texts.changes(&filtered.undecided()).await.unwrap();

    texts.save(&json!({"_id": "hard", "v": format!("{}z", "a".repeat(60))})).await.unwrap();
    texts.save(&json!({"_id": "easy", "v": "z"})).await.unwrap();

    let hard = delivering.next().await.unwrap();
    assert_eq!((hard.id.as_deref(), hard.document, hard.undecided.is_some()), (Some("hard"), None, true));
    assert_eq!(delivering.next().await.unwrap().undecided, None);

    let trace = Trace::start();
    assert_eq!(skipping.next().await.unwrap().id.unwrap(), "easy");
    assert!(trace.text().contains("a watch skipped a change"), "{}", trace.text());
}
