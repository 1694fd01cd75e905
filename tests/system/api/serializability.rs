//! Transactions over indexes that become multikey, outcomes whose records were evicted, and updates of many documents.

use serde_json::{Value, json};

use crate::common::{Answer, LIMIT, Node, eventually};
use crate::requests::begin;

async fn end(node: &Node, how: &str, tx: &str) -> Answer {
    node.post(&format!("/api/tx/{how}?txID={tx}"), "").await
}

async fn command(node: &Node, tx: &str, text: &str) -> Answer {
    node.post(&format!("/api/command?db=d&tx={tx}"), json!({ "command": text })).await
}

/// Runs a query in a transaction, lets another client save `document`, and commits. Returns whether the query's result changed
/// and the response to the commit.
async fn commit_after(node: &Node, col: &str, mut index: Value, query: &str, document: Value) -> (bool, Answer) {
    (index["database"], index["collection"]) = ("d".into(), col.into());
    node.post("/api/index", index).await.ok();
    let stored = json!([{ "h": 20, "r": 1 }, { "h": 21, "r": 1 }, { "h": 22, "r": 1 }]);
    node.post(&format!("/api/docs?db=d&col={col}"), stored).await.ok();
    let (tx, query) = (begin(node).await, format!("/api/query?db=d&col={col}&{query}"));
    let before = node.get(&format!("{query}&tx={tx}")).await.ok();
    node.post(&format!("/api/doc?db=d&col={col}&tx={tx}"), r#"{"h":10,"r":1}"#).await.ok();
    node.post(&format!("/api/doc?db=d&col={col}"), document).await.ok();
    (node.get(&query).await.ok() != before, end(node, "commit", &tx).await)
}

async fn assert_no_write_skew(node: &Node) {
    let range = r#"filter={"h":{"$gte":9,"$lte":12}}"#;
    let in_room = r#"filter={"r":1,"h":{"$gte":9,"$lte":12}}"#;
    let cases = [
        (json!({ "field": "h" }), range, json!([8, 13])),
        (json!({ "keys": [["h", -1]] }), range, json!([8, 13])),
        (json!({ "field": "h", "sparse": true }), range, json!([8, 13])),
        (json!({ "field": "h", "unique": true }), range, json!([8, 13])),
        (json!({ "field": "h", "filter": { "r": 1 } }), in_room, json!([8, 13])),
        (json!({ "field": "r,h" }), in_room, json!([8, 13])),
        // No single value satisfies these, so no range is read.
        (json!({ "field": "h" }), r#"filter={"h":{"$gt":12,"$lt":9}}"#, json!([8, 13])),
        (json!({ "field": "h" }), r#"filter={"h":{"$all":[8,13]}}"#, json!([8, 13])),
        (json!({ "field": "h" }), r#"filter={"$and":[{"h":{"$in":[8,9]}},{"h":{"$in":[9,13]}}]}"#, json!([8, 13])),
        (json!({ "field": "h" }), r#"filter={"$or":[{"h":{"$gte":9,"$lte":12}},{"h":1}]}"#, json!([8, 13])),
        // The element that decides the order lies outside the range.
        (json!({ "field": "h" }), r#"filter={"h":{"$gte":9}}&sort={"h":1}&limit=1"#, json!([1, 50])),
        (json!({ "field": "h" }), r#"filter={"h":{"$lte":30}}&sort={"h":-1}&limit=1"#, json!([1, 50])),
        (json!({ "field": "r,h" }), r#"filter={"r":1,"h":{"$gte":9}}&sort={"h":1}&limit=1"#, json!([1, 50])),
        (json!({ "field": "h" }), r#"sort={"h":1}&limit=1"#, json!([1, 50])),
    ];
    for (n, (index, query, hours)) in cases.into_iter().enumerate() {
        let (changed, commit) = commit_after(node, &format!("c{n}"), index, query, json!({ "h": hours, "r": 1 })).await;
        assert!(changed, "case {n} does not change the result of {query}");
        assert_eq!(commit.status, 409, "case {n}, {query}: {}", commit.summary());
    }
    // An equality needs no assumption about arrays.
    commit_after(node, "equal", json!({ "field": "h" }), r#"filter={"h":10}"#, json!({ "h": [8, 13] })).await.1.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_conflicts_with_the_first_array_in_an_index_that_it_read() {
    let node = Node::standalone(json!({})).await;
    assert_no_write_skew(&node).await;
    for (col, hour) in [("below", 8), ("above", 13)] {
        let range = r#"filter={"h":{"$gte":9,"$lte":12}}"#;
        commit_after(&node, col, json!({ "field": "h" }), range, json!({ "h": hour })).await.1.ok();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn queries_follow_the_writes_of_their_transaction() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/index", r#"{"database":"d","collection":"c","field":"n"}"#).await.ok();
    node.post("/api/docs?db=d&col=c", r#"[{"_id":"a","n":1},{"_id":"b","n":2},{"_id":"c","n":3}]"#).await.ok();
    let tx = begin(&node).await;
    let check = async |ascending: &str| {
        let ids = async |query: &str| -> String {
            let found = node.get(&format!("/api/query?db=d&col=c&tx={tx}&{query}")).await.ok();
            found.as_array().unwrap().iter().map(|document| document["_id"].as_str().unwrap()).collect()
        };
        assert_eq!(ids(r#"sort={"n":1}&hint=n"#).await, ascending);
        assert_eq!(ids(r#"sort={"n":-1}&hint=n"#).await, ascending.chars().rev().collect::<String>());
        let mut by_id: Vec<char> = ascending.chars().collect();
        by_id.sort_unstable();
        assert_eq!(ids(r#"sort={"_id":-1}"#).await, by_id.iter().rev().collect::<String>());
        assert_eq!(node.get(&format!("/api/count?db=d&col=c&tx={tx}")).await.ok()["count"], ascending.len());
    };
    for (statement, ascending) in [
        ("UPDATE c SET n = 9 WHERE _id = 'a'", "bca"),
        ("UPDATE c SET n = 0 WHERE n = 9", "abc"),
        ("INSERT INTO c (_id, n) VALUES ('d', 1)", "adbc"),
        ("DELETE FROM c WHERE n < 2", "bc"),
        ("INSERT INTO c (_id, n) VALUES ('a', 5)", "bca"),
    ] {
        command(&node, &tx, statement).await.ok();
        check(ascending).await;
    }
    // A rejected batch leaves none of its writes.
    let write = |op: &str, id: &str| json!({ "op": op, "db": "d", "col": "c", "id": id, "doc": { "n": -1 } });
    let batch = json!({ "operations": [write("replace", "a"), write("replace", "e"), write("patch", "absent")] });
    node.post(&format!("/api/batch?tx={tx}"), batch).await.error("not_found");
    check("bca").await;
    end(&node, "commit", &tx).await.ok();
    let stored = node.get("/api/query?db=d&col=c").await.ok();
    assert_eq!(stored, json!([{ "_id": "a", "n": 5 }, { "_id": "b", "n": 2 }, { "_id": "c", "n": 3 }]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_whose_record_was_evicted_is_never_reported_as_aborted() {
    let mut node = Node::standalone(json!({})).await;
    node.put("/api/cluster/settings", json!({ "maxRequests": 1_000 })).await.ok();
    let tx = begin(&node).await;
    node.post(&format!("/api/doc?db=d&col=c&tx={tx}"), "{}").await.ok();
    let committed = end(&node, "commit", &tx).await.ok();
    for batch in 0..20 {
        let save = |n| node.request("POST", "/api/doc?db=d&col=bulk").header("Idempotency-Key", format!("{batch}.{n}"));
        for response in futures_util::future::join_all((0..50).map(|n| node.send(save(n).body("{}")))).await {
            response.ok();
        }
    }

    // The node that held the transaction remembers it.
    assert_eq!(end(&node, "commit", &tx).await.ok(), committed);
    assert_eq!(end(&node, "rollback", &tx).await.error("conflict")["rev"], committed["rev"]);

    // After a restart no node does, also once the limit is raised again. A newer transaction is still known not to have committed.
    node.put("/api/cluster/settings", json!({ "maxRequests": 1_000_000 })).await.ok();
    let open = begin(&node).await;
    node.post(&format!("/api/doc?db=d&col=c&tx={open}"), "{}").await.ok();
    node.restart().await;
    for how in ["commit", "rollback"] {
        let error = end(&node, how, &tx).await.error("timeout");
        assert!(error["message"].as_str().unwrap().contains("may or may not have been committed"), "{error}");
    }
    end(&node, "commit", &open).await.error("not_found");
    end(&node, "rollback", &open).await.ok();
    assert_eq!(node.get("/api/count?db=d&col=c").await.ok()["count"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_in_use_outlast_idle_ones_when_there_are_too_many() {
    let node = Node::standalone(json!({})).await;
    node.put("/api/cluster/settings", json!({ "maxSessions": 100 })).await.ok();
    let insert = async |session: usize, sequence: u64| {
        let header = format!("s{session};{sequence};{}", sequence - 1);
        node.send(node.request("POST", "/api/doc?db=d&col=c").header("Jettra-Session", header).body("{}")).await.ok()
    };
    // The oldest sessions are the ones that are used again.
    let all = |sessions: std::ops::Range<usize>, sequence| {
        futures_util::future::join_all(sessions.map(move |session| insert(session, sequence)))
    };
    all(0..30, 1).await;
    all(30..100, 1).await;
    let responses = all(0..30, 2).await;
    all(100..110, 1).await;
    assert_eq!(all(0..30, 2).await, responses);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_update_of_many_counts_an_unchanged_document_only_if_it_is_still_there() {
    let node = Node::standalone(json!({})).await;
    for round in 0..10 {
        let col = format!("c{round}");
        let documents: Vec<Value> = (0..200).map(|n| json!({ "_id": n.to_string(), "done": n == 0 })).collect();
        node.post(&format!("/api/docs?db=d&col={col}"), Value::from(documents)).await.ok();
        let update = json!({ "command": format!("db.{col}.updateMany({{}}, {{$set: {{done: true}}}})") });
        let delete = async {
            // Vary where the delete falls between the update's read and its write.
            for _ in 0..round % 5 {
                node.catch_up().await;
            }
            node.delete(&format!("/api/doc?db=d&col={col}&id=0")).await
        };
        let (updated, deleted) = tokio::join!(node.post("/api/command?db=d", update), delete);
        let is_delete_first = deleted.number("x-jettra-index") < updated.number("x-jettra-index");
        let (updated, deleted) = (updated.ok(), deleted.ok());
        assert_eq!(updated["count"], 200 - u64::from(is_delete_first), "{updated} {deleted}");
        assert_eq!(updated["modified"], 199, "{updated}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_gets_its_first_response_although_the_disk_has_filled_since() {
    let mut node = Node::standalone(json!({})).await;
    let insert = async |node: &Node, (name, value): (&str, &str)| {
        node.send(node.request("POST", "/api/doc?db=d&col=c").header(name, value).body("{}")).await
    };
    let headers = [("Idempotency-Key", "k"), ("Jettra-Session", "s;1;0")];
    let first = [insert(&node, headers[0]).await.ok(), insert(&node, headers[1]).await.ok()];
    node.configure("DiskReserveBytes", 1_u64 << 40);
    node.restart().await;
    eventually(LIMIT, "writes are rejected", async || {
        let answer = node.try_post("/api/doc?db=d&col=other", "{}").await?;
        if answer.status == 507 { Ok(()) } else { Err(answer.summary()) }
    })
    .await;
    for (header, first) in headers.into_iter().zip(first) {
        assert_eq!(insert(&node, header).await.ok(), first);
    }
    insert(&node, ("Idempotency-Key", "new")).await.error("storage_full");
}
