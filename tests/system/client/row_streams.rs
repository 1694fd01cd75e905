//! Results that are streamed through a cursor.

use std::time::Duration;

use futures_util::TryStreamExt as _;
use jettra_client::{ErrorCode, JettraClient, QueryOptions, ReadOptions, RowStream, StatementOutput};
use serde_json::{Value, json};

use crate::common::activity::{ENDLESS_SQL, fill, operation};
use crate::common::{Cluster, LIMIT, Node, eventually};

/// Less than the large results below.
const MAX_RESPONSE_BYTES: usize = 1200 << 10;

fn client(node: &Node) -> JettraClient {
    let builder = JettraClient::builder().url(node.url()).discover(false).deadline(LIMIT);
    builder.max_response_bytes(MAX_RESPONSE_BYTES).build().unwrap()
}

async fn open(client: &JettraClient, db: &str, statement: &str) -> RowStream {
    match client.stream_command(db, statement, &[], &ReadOptions::new()).await.unwrap() {
        StatementOutput::Rows(rows) => rows,
        StatementOutput::Value(value) => panic!("{statement} returned {}", value.as_str()),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_result_is_streamed_from_one_snapshot() {
    let node = Node::standalone(json!({})).await;
    let client = client(&node);
    let document = |n| json!({"_id": format!("{n:03}"), "text": "x".repeat(4000)});
    let documents: Vec<Value> = (0..500).map(document).collect();

    for db in ["json", "bson"] {
        node.post("/api/dbs", json!({"name": db, "model": db})).await.ok();
        node.post(&format!("/api/docs?db={db}&col=c"), json!(documents)).await.ok();
        let streams = [
            open(&client, db, "db.c.find()").await,
            open(&client, db, "SELECT * FROM c WHERE _id IN (SELECT _id FROM c) ORDER BY text, _id").await,
            open(&client, db, "SELECT a._id, b.text FROM c a JOIN c b ON a._id = b._id").await,
            client.stream_query(db, "c", &QueryOptions::new().limit(0)).await.unwrap(),
            client.collection::<Value>(db, "c").stream_aggregate("[]").await.unwrap(),
        ];
        client.database(db).command("db.c.drop()", &[]).await.unwrap();

        for rows in streams {
            assert!(rows.buffered().len() <= 101);
            assert!(rows.into_stream::<Value>().try_collect::<Vec<_>>().await.unwrap() == documents);
        }
    }
    node.wait_for_metric("jettra_cursors", 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn dropping_a_stream_ends_its_query() {
    let node = Node::standalone(json!({})).await;
    let client = client(&node);
    fill(&node).await;

    // This result has 200⁵ rows, so its first ones arrive only if it is streamed.
    let rows = open(&client, "shop", &ENDLESS_SQL.replace("SUM(a.n * e.n)", "e.n")).await;
    node.wait_for_metric("jettra_cursors", 1).await;
    drop(rows);
    node.wait_for_metric("jettra_cursors", 0).await;

    let options = ReadOptions::new().timeout(Duration::from_secs(600));
    tokio::select! {
        result = client.stream_command("shop", ENDLESS_SQL, &[], &options) => panic!("{result:?}"),
        _ = operation(&node, "select", "running") => {}
    }
    eventually(LIMIT, "the query ends", async || {
        let list = node.get("/api/operations").await.success()?;
        if list["operations"] == json!([]) { Ok(()) } else { Err(list.to_string()) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_incomplete_stream_ends_with_an_error() {
    let mut node = Node::standalone(json!({})).await;
    let client = client(&node);
    let documents: Value = (100..400).map(|n| json!({"_id": n.to_string(), "n": n})).collect();
    node.post("/api/docs?db=shop&col=c", documents).await.ok();

    let failing = open(&client, "shop", "SELECT 1 / (n - 399) FROM c").await;
    let error = failing.into_stream::<Value>().try_collect::<Vec<_>>().await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::BadRequest), "{error}");

    let mut lost = open(&client, "shop", "SELECT n FROM c").await;
    lost.next_batch().await.unwrap();
    node.restart().await;
    for _ in 0..2 {
        assert_eq!(lost.next().await.unwrap_err().code(), Some(ErrorCode::NotFound));
        assert!(!lost.is_finished());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn any_node_continues_a_cursor_and_no_batch_is_skipped() {
    let cluster = Cluster::start(2).await;
    let owner = &cluster.nodes[0];
    let other = &cluster.nodes[1];
    fill(owner).await;

    let tx = format!("tx={}", owner.post("/api/tx/begin", "").await.ok()["txID"].as_str().unwrap());
    let insert = json!({"command": "db.runCommand({insert: 'items', documents: [{n: -1}]})"});
    assert_eq!(other.post(&format!("/api/command?db=shop&{tx}"), insert).await.ok()["n"], 1);

    for (tx, first) in [("", 0), (&*tx, -1)] {
        let query = json!({"command": "SELECT n FROM items ORDER BY n"});
        let mut batch = other.post(&format!("/api/command?db=shop&batch_rows=1&{tx}"), query).await;
        assert_eq!(batch.ok(), json!([{"n": first}]));

        for (n, node) in (first + 1..).zip([owner, other, owner]) {
            let next = format!("/api/cursor?cursor={}&batch_rows=1&{tx}", batch.header("x-jettra-cursor").unwrap());
            batch = node.post(&next, "").await;
            assert_eq!(batch.ok(), json!([{"n": n}]));
            node.post(&next, "").await.error("not_found");
        }

        let cursor = format!("/api/cursor?cursor={}", batch.header("x-jettra-cursor").unwrap());
        other.delete(&cursor).await.ok();
        owner.post(&format!("{cursor}&{tx}"), "").await.error("not_found");
    }
    other.post("/api/cursor?cursor=1-2", "").await.error("bad_request");
    other.get("/api/query?db=shop&col=items&batch_rows=0").await.error("bad_request");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_conflicts_on_the_rows_of_a_later_batch() {
    let node = Node::standalone(json!({})).await;
    let client = client(&node);
    let documents: Value = (100..400).map(|n| json!({"_id": n.to_string(), "n": n})).collect();
    node.post("/api/docs?db=shop&col=c", documents).await.ok();

    let transaction = client.begin().await.unwrap();
    let rows = open(transaction.client(), "shop", "SELECT n FROM c").await;
    client.database("shop").command("UPDATE c SET n = 0 WHERE n = 399", &[]).await.unwrap();
    assert_eq!(rows.into_stream::<Value>().try_collect::<Vec<_>>().await.unwrap()[299], json!({"n": 399}));

    transaction.client().save_document("shop", "totals", "{}").await.unwrap();
    assert_eq!(transaction.commit().await.unwrap_err().code(), Some(ErrorCode::Conflict));
}
