//! Writes to other collections cost waiting streams nothing.

use bson::{Document, doc};

use super::wire::{Connection, Message};
use super::{connect, insert, watch};
use crate::common::Node;

fn waiting(more: &Document, ms: i32) -> Document {
    let mut more = more.clone();
    more.insert("maxTimeMS", ms);
    more
}

async fn idle_token(connection: &mut Connection, stream: &Document) -> String {
    let reply = connection.run("shop", waiting(stream, 1)).await.ok();
    let cursor = reply.get_document("cursor").unwrap();
    assert!(cursor.get_array("nextBatch").unwrap().is_empty());
    cursor.get_document("postBatchResumeToken").unwrap().get_str("_data").unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_streams_advance_without_reading_the_change_log() {
    const WRITES: u64 = 40;
    let node = Node::with_mongo_port().await;
    let mut writer = connect(&node).await;
    writer.run("shop", doc! { "create": "items", "capped": true, "size": 100_000 }).await.ok();
    writer.run("shop", insert(doc! { "_id": 1 })).await.ok();

    let mut http = node.request("GET", "/api/watch?db=shop&col=items").send().await.unwrap();
    let stream = watch(&mut writer, "items", doc! {}).await;
    let (tail, _) = writer.run("shop", doc! { "find": "items", "tailable": true, "awaitData": true }).await.batch();
    let tail = doc! { "getMore": tail, "collection": "items" };

    let mut token = idle_token(&mut writer, &stream).await;
    for _ in 0..WRITES {
        writer.run("shop", doc! { "insert": "other", "documents": [{}] }).await.ok();
        assert!(writer.run("shop", waiting(&tail, 5)).await.batch().1.is_empty());
        let next = idle_token(&mut writer, &stream).await;
        assert!(next > token, "{next} after {token}");
        token = next;
    }
    // A stream may read the log while it subscribes.
    let reads: u64 = node.metric("jettra_change_log_reads_total").await.unwrap_or(0);
    assert!(reads < WRITES / 4, "{reads}");

    let mut readers = Vec::new();
    for more in [&stream, &tail] {
        let mut reader = connect(&node).await;
        reader.send(&Message::new("shop", waiting(more, 30_000))).await.unwrap();
        readers.push(reader);
    }
    writer.run("shop", insert(doc! { "_id": "awaited" })).await.ok();
    for mut reader in readers {
        assert_eq!(reader.receive().await.unwrap().batch().1.len(), 1);
    }
    let mut events = String::new();
    while !events.contains("awaited") {
        events += &String::from_utf8_lossy(&http.chunk().await.unwrap().unwrap());
    }
    assert!(node.metric::<u64>("jettra_change_log_reads_total").await.unwrap() > reads);
}
