//! A cursor reads one snapshot and belongs to the user who opened it.

use bson::{Bson, Document, doc};

use super::wire::{Connection, code};
use super::{add_user, connect, connect_as, node_with_password};
use crate::common::Node;

async fn fill(connection: &mut Connection) -> Vec<Document> {
    let documents: Vec<Document> = (0..10).map(|id| doc! { "_id": id, "n": 0 }).collect();
    connection.run("shop", doc! { "insert": "items", "documents": documents.clone() }).await.ok();
    documents
}

fn find() -> Document {
    doc! { "find": "items", "sort": { "_id": 1 }, "batchSize": 2 }
}

fn get_more(cursor: i64) -> Document {
    doc! { "getMore": cursor, "collection": "items", "batchSize": 3 }
}

fn kill(cursor: i64) -> Document {
    doc! { "killCursors": "items", "cursors": [cursor] }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cursor_reads_one_snapshot() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let documents = fill(&mut connection).await;
    let aggregate =
        doc! { "aggregate": "items", "pipeline": [{ "$sort": { "_id": 1 } }], "cursor": { "batchSize": 2 } };
    let opened = [connection.run("shop", find()).await.batch(), connection.run("shop", aggregate).await.batch()];
    for write in [
        doc! { "update": "items", "updates": [{ "q": {}, "u": { "$inc": { "n": 1 } }, "multi": true }] },
        doc! { "delete": "items", "deletes": [{ "q": { "_id": 7 }, "limit": 1 }] },
        doc! { "insert": "items", "documents": [{ "_id": 10 }] },
    ] {
        connection.run("shop", write).await.ok();
    }
    // A driver continues a cursor on any connection of its pool.
    let mut other = connect(&node).await;
    for (id, mut read) in opened {
        assert_eq!(read.len(), 2);
        let mut cursor = id;
        while cursor != 0 {
            let (next, batch) = other.run("shop", get_more(cursor)).await.batch();
            assert!(batch.len() <= 3 && (next == 0 || !batch.is_empty()), "{batch:?}");
            read.extend(batch);
            cursor = next;
        }
        assert_eq!(read, documents);
        other.run("shop", get_more(id)).await.error(code::CURSOR_NOT_FOUND);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_its_user_can_read_or_kill_a_cursor() {
    let node = node_with_password().await;
    let documents = fill(&mut connect_as(&node, "admin").await).await;
    add_user(&node, "eva", "reader", "shop").await;
    add_user(&node, "max", "owner", "shop").await;
    let (mut eva, mut max) = (connect_as(&node, "eva").await, connect_as(&node, "max").await);
    let (cursor, _) = eva.run("shop", find()).await.batch();

    let reply = max.run("shop", get_more(cursor)).await;
    assert!(matches!(reply.code(), Some(code::UNAUTHORIZED | code::CURSOR_NOT_FOUND)), "{reply}");
    max.run("shop", kill(cursor)).await;
    assert_eq!(eva.run("shop", get_more(cursor)).await.batch(), (cursor, documents[2..5].to_vec()));

    let killed = eva.run("shop", kill(cursor)).await.ok();
    assert_eq!(killed.get_array("cursorsKilled").unwrap(), &[Bson::Int64(cursor)]);
    eva.run("shop", get_more(cursor)).await.error(code::CURSOR_NOT_FOUND);

    // Permissions are checked for every batch.
    let (cursor, _) = eva.run("shop", find()).await.batch();
    node.post("/api/doc?db=stock&col=items", "{}").await.ok();
    node.put("/api/users?id=eva", r#"{"allowed_dbs":["stock"]}"#).await.ok();
    let reply = connect_as(&node, "eva").await.run("shop", get_more(cursor)).await;
    assert!(matches!(reply.code(), Some(code::UNAUTHORIZED | code::CURSOR_NOT_FOUND)), "{reply}");
}
