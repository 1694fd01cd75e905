//! A transaction gives the same responses through another node as on the node that owns it.

use serde_json::{Value, json};

use crate::common::{Cluster, Node};
use crate::requests::begin;

/// Method, path and body. Every request also gets `db` and `tx`.
const REQUESTS: &[(&str, &str, &str)] = &[
    ("POST", "/api/doc?col=c", r#"{"_id":"new","n":1.50,"text":"\u00e9\n"}"#),
    ("POST", "/api/docs?col=c", "{\"_id\":\"x\",\"n\":7}\n{\"_id\":\"y\",\"n\":8}"),
    ("PATCH", "/api/doc?col=c&id=a", r#"{"n":3}"#),
    ("PATCH", "/api/doc?col=c&id=absent", r#"{"n":3}"#),
    ("DELETE", "/api/doc?col=c&id=y", ""),
    ("GET", "/api/doc?col=c&id=new", ""),
    ("GET", "/api/doc?col=c&id=y", ""),
    ("GET", "/api/doc?col=c&id=a&consistency=local", ""),
    ("GET", "/api/query?col=c&sort=n:desc&fields=n&limit=2", ""),
    ("GET", "/api/query?col=c&filter=%7B%22$nope%22:1%7D", ""),
    ("POST", "/api/query?col=c", r#"{"filter":{"n":{"$gt":2}},"limit":0}"#),
    ("GET", "/api/query?col=large&limit=0", ""),
    ("GET", "/api/count?col=c", ""),
    ("POST", "/api/aggregate?col=c", r#"[{"$group":{"_id":null,"n":{"$sum":"$n"}}}]"#),
    ("POST", "/api/command?", r#"{"command":"UPDATE c SET n = ? WHERE n > 2","params":[9]}"#),
    ("POST", "/api/command?", r#"{"command":"db.c.insertOne({_id: 'z'})"}"#),
    ("POST", "/api/command?", r#"{"command":"db.c.findOne({_id: 'absent'})"}"#),
    ("POST", "/api/command?", r#"{"command":"db.c.countDocuments({n: 9})"}"#),
    ("POST", "/api/command?", r#"{"command":"SELECT _id, n FROM c ORDER BY _id"}"#),
    ("POST", "/api/command?", r#"{"command":"db.c.drop()"}"#),
];

/// Sends the requests to `entry` in a transaction that `owner` began. Returns the responses and the transaction.
async fn responses(owner: &Node, entry: &Node) -> (Vec<Value>, String) {
    let (tx, mut all) = (begin(owner).await, Vec::new());
    for (method, path, body) in REQUESTS {
        let response = entry.send(entry.request(method, &format!("{path}&db=relay&tx={tx}")).body(*body)).await;
        let headers = ["etag", "x-jettra-next"].map(|name| response.header(name));
        all.push(json!([method, path, response.status, headers, response.body]));
    }
    (all, tx)
}

async fn assert_relayed_like_local(owner: &Node, other: &Node) {
    owner.post("/api/docs?db=relay&col=c", r#"[{"_id":"a","n":1},{"_id":"b","n":2}]"#).await.ok();
    // More than is buffered before a response starts.
    let large = (0..30).map(|n| json!({ "_id": n.to_string(), "text": "x".repeat(50_000) }));
    owner.post("/api/docs?db=relay&col=large", large.collect::<Value>()).await.ok();

    let (local, tx) = responses(owner, owner).await;
    assert_eq!(local.iter().filter(|response| response[2] == 200).count(), REQUESTS.len() - 5);
    other.post(&format!("/api/tx/rollback?txID={tx}"), "").await.ok();
    owner.post(&format!("/api/tx/commit?txID={tx}"), "").await.error("not_found");

    let (relayed, tx) = responses(owner, other).await;
    for (relayed, local) in relayed.iter().zip(&local) {
        assert_eq!(relayed, local);
    }
    assert!(other.get(&format!("/api/explain?db=relay&col=c&tx={tx}")).await.ok().is_object());
    let target = format!("db=relay&col=large&tx={tx}&explain=true");
    assert_eq!(other.get(&format!("/api/count?{target}")).await.ok()["returned"], 30);
    assert_eq!(other.post(&format!("/api/aggregate?{target}"), r#"[{"$limit":2}]"#).await.ok()["documentsExamined"], 2);

    // A retry with the same key is applied once.
    let increment = json!({ "command": "db.c.updateOne({_id: 'b'}, {$inc: {n: 1}})" }).to_string();
    for node in [other, other, owner] {
        let request = node.request("POST", &format!("/api/command?db=relay&tx={tx}")).header("idempotency-key", "once");
        node.send(request.body(increment.clone())).await.ok();
    }
    let committed = other.post(&format!("/api/tx/commit?txID={tx}"), "").await.ok();
    assert_eq!(other.post(&format!("/api/tx/commit?txID={tx}"), "").await.ok(), committed);
    other.post(&format!("/api/tx/rollback?txID={tx}"), "").await.error("conflict");
    assert_eq!(other.get("/api/doc?db=relay&col=c&id=b").await.ok()["n"], 3);
    assert_eq!(other.get("/api/doc?db=relay&col=c&id=new").await.body, local[5][4].as_str().unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn operations_are_relayed_to_the_owner_of_the_transaction() {
    let cluster = Cluster::start(2).await;
    assert_relayed_like_local(&cluster.nodes[1], &cluster.nodes[0]).await;
}
