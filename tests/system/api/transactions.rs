//! Atomic multi-document writes through any node: batches, and the transaction API of legacy clients.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use crate::common::{Cluster, LIMIT, Node, SECOND, eventually};
use futures_util::future::join_all;
use serde_json::{Value, json};

use crate::common::contention::commit;

async fn begin(node: &Node) -> String {
    let begun = node.post("/api/tx/begin", "").await.ok();
    assert!(begun["rev"].is_u64() && begun["expires"].is_u64(), "{begun}");
    begun["txID"].as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_batch_is_atomic_and_has_one_revision() {
    let node = Node::standalone(json!({ "distributed": false })).await;
    let rev = node.post("/api/doc?db=shop&col=stock", r#"{"_id":"apple","n":3}"#).await.ok()["rev"].clone();
    let batch = async |operations: Value| node.post("/api/batch", json!({ "operations": operations })).await;
    let done = batch(json!([
        { "op": "check", "db": "shop", "col": "stock", "id": "apple", "if_rev": rev },
        { "op": "patch", "db": "shop", "col": "stock", "id": "apple", "doc": { "n": 2 } },
        { "op": "save", "db": "shop", "col": "orders", "doc": { "_id": "o1", "of": "apple" }, "if_absent": true },
        { "op": "replace", "db": "other", "col": "log", "id": "l1", "doc": { "what": "sold" } },
        { "op": "delete", "db": "shop", "col": "baskets", "id": "b1" },
    ]))
    .await
    .ok();
    assert_eq!(done["results"][0], json!({ "id": "apple", "rev": rev }));
    assert_eq!(done["results"][2], json!({ "id": "o1", "rev": done["rev"] }));
    assert_eq!(node.get("/api/doc?db=other&col=log&id=l1").await.ok()["what"], "sold");

    for (operations, code, operation) in [
        (
            json!([{ "op": "save", "db": "shop", "col": "x", "doc": {} }, { "op": "patch", "db": "shop", "col": "x", "id": "no", "doc": {} }]),
            "not_found",
            1,
        ),
        (
            json!([{ "op": "delete", "db": "shop", "col": "stock", "id": "apple" }, { "op": "check", "db": "shop", "col": "stock", "id": "apple", "if_rev": 1 }]),
            "conflict",
            1,
        ),
        (
            json!([{ "op": "save", "db": "shop", "col": "x", "doc": {} }, { "op": "remove", "db": "shop", "col": "x", "id": "a" }]),
            "bad_request",
            1,
        ),
        (json!([{ "op": "check", "db": "shop", "col": "stock", "id": "apple" }]), "bad_request", 0),
        (json!([{ "op": "save", "db": "_system", "col": "_users", "doc": {} }]), "forbidden", 0),
    ] {
        let error = batch(operations.clone()).await.error(code);
        assert_eq!(error["operation"], operation, "{operations}: {error}");
    }
    batch(json!([])).await.error("bad_request");
    node.post("/api/batch", r#"{"operations":[],"atomic":true}"#).await.error("bad_request");
    assert_eq!(node.get("/api/doc?db=shop&col=stock&id=apple").await.ok()["n"], 2);
    assert_eq!(node.get("/api/count?db=shop&col=x").await.ok()["count"], 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn uncommitted_writes_are_invisible_to_others_on_every_node() {
    let cluster = Cluster::start(3).await;
    let [one, two, three] = [0, 1, 2].map(|n| &cluster.nodes[n]);
    one.post("/api/docs?db=bank&col=accounts", r#"[{"_id":"ann","n":5},{"_id":"bob","n":5}]"#).await.ok();
    one.post("/api/index", r#"{"database":"bank","collection":"accounts","field":"n"}"#).await.ok();
    let tx = &begin(one).await;
    let url = |path: &str| format!("{path}&tx={tx}");

    // Other nodes can continue the transaction.
    let saved = two.post(&url("/api/doc?db=bank&col=accounts"), r#"{"_id":"cat","n":1}"#).await;
    assert_eq!(saved.ok(), json!({ "id": "cat", "rev": 0 }));
    three.patch(&url("/api/doc?db=bank&col=accounts&id=ann"), r#"{"n":4}"#).await.ok();
    two.delete(&url("/api/doc?db=bank&col=accounts&id=bob")).await.ok();
    let command = json!({ "command": "UPDATE accounts SET n = n + 1 WHERE n < 4" });
    assert_eq!(three.post(&url("/api/command?db=bank"), command).await.ok()["count"], 1);

    for node in &cluster.nodes {
        let inside = node.get(&url("/api/query?db=bank&col=accounts&sort=n")).await;
        assert_eq!(inside.body, r#"[{"_id":"cat","n":2},{"_id":"ann","n":4}]"#);
        let found = node.get(&url(r#"/api/query?db=bank&col=accounts&filter={"n":{"$gte":3}}"#)).await;
        assert_eq!(found.body, r#"[{"_id":"ann","n":4}]"#);
        assert_eq!(node.get(&url("/api/count?db=bank&col=accounts")).await.ok()["count"], 2);
        assert_eq!(node.get(&url("/api/doc?db=bank&col=accounts&id=cat")).await.ok()["n"], 2);
        node.get(&url("/api/doc?db=bank&col=accounts&id=bob")).await.error("not_found");
        let outside = node.get("/api/query?db=bank&col=accounts").await;
        assert_eq!(outside.body, r#"[{"_id":"ann","n":5},{"_id":"bob","n":5}]"#);
    }
    let committed = commit(two, tx).await.ok();
    assert_eq!(committed["status"], "committed");
    for node in &cluster.nodes {
        let all = node.get("/api/query?db=bank&col=accounts").await;
        assert_eq!(all.body, r#"[{"_id":"ann","n":4},{"_id":"cat","n":2}]"#);
        assert_eq!(commit(node, tx).await.ok(), committed, "asked again, it is the same answer");
        let late = node.post(&url("/api/doc?db=bank&col=accounts"), r#"{"_id":"late"}"#).await.error("not_found");
        assert!(late["message"].as_str().unwrap().contains("nothing was done"), "{late}");
    }

    let late = two.post(&format!("/api/tx/rollback?txID={tx}"), "").await.error("conflict");
    assert_eq!(late["rev"], committed["rev"], "what was committed does not look undone: {late}");

    // A retry with the same idempotency key is applied once, and a read-only transaction can be committed repeatedly.
    let tx = begin(one).await;
    let add = || {
        one.request("POST", &format!("/api/doc?db=bank&col=keyed&tx={tx}")).header("idempotency-key", "k").body("{}")
    };
    assert_eq!(one.send(add()).await.ok(), one.send(add()).await.ok());
    assert_eq!(one.get(&format!("/api/count?db=bank&col=keyed&tx={tx}")).await.ok()["count"], 1);
    one.post(&format!("/api/tx/rollback?txID={tx}"), "").await.ok();
    let tx = begin(one).await;
    one.get(&format!("/api/count?db=bank&col=accounts&tx={tx}")).await.ok();
    assert_eq!(commit(two, &tx).await.ok(), commit(one, &tx).await.ok());

    // A rollback discards the transaction's writes.
    let tx = begin(three).await;
    one.post(&format!("/api/doc?db=bank&col=accounts&tx={tx}"), r#"{"_id":"never"}"#).await.ok();
    assert_eq!(two.post(&format!("/api/tx/rollback?txID={tx}"), "").await.ok()["status"], "rolledback");
    two.post("/api/tx/rollback?txID=nothing", "").await.ok();
    commit(one, &tx).await.error("not_found");
    one.get("/api/doc?db=bank&col=accounts&id=never").await.error("not_found");
    assert_eq!(one.get("/api/count?db=bank&col=accounts").await.ok()["count"], 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_ends_with_its_node() {
    let mut cluster = Cluster::start(3).await;
    let place = cluster.followers().await[0];
    let tx = begin(&cluster.nodes[place]).await;
    cluster.nodes[place].post(&format!("/api/doc?db=bank&col=accounts&tx={tx}"), r#"{"_id":"gone"}"#).await.ok();
    cluster.nodes[place].kill();
    let other = &cluster.nodes[cluster.leader().await];
    let ended = commit(other, &tx).await.error("not_found");
    assert!(ended["message"].as_str().unwrap().contains("it ended with"), "{ended}");
    other.get("/api/doc?db=bank&col=accounts&id=gone").await.error("not_found");
}

#[tokio::test(flavor = "multi_thread")]
async fn who_comes_second_is_told_what_was_first() {
    let node = Node::standalone(json!({ "distributed": false })).await;
    node.post("/api/docs?db=t&col=doctors", r#"[{"_id":"a","on":true},{"_id":"b","on":true}]"#).await.ok();
    let leave = async |tx: &str, id: &str| {
        let on = node.get(&format!(r#"/api/count?db=t&col=doctors&filter={{"on":true}}&tx={tx}"#)).await.ok();
        assert_eq!(on["count"], 2);
        node.patch(&format!("/api/doc?db=t&col=doctors&id={id}&tx={tx}"), r#"{"on":false}"#).await.ok();
    };
    // Write skew: each transaction sees the other doctor on call, and they write different documents.
    let (first, second) = (begin(&node).await, begin(&node).await);
    leave(&first, "a").await;
    leave(&second, "b").await;
    let rev = commit(&node, &first).await.ok()["rev"].clone();
    let lost = commit(&node, &second).await.error("conflict");
    assert_eq!(lost["lost_to"]["rev"], rev, "{lost}");
    assert_eq!(commit(&node, &second).await.error("conflict"), lost, "and that stays so");

    // A read-only transaction keeps its snapshot and commits despite concurrent writes.
    let reading = begin(&node).await;
    node.put("/api/doc?db=t&col=doctors&id=a", r#"{"on":true}"#).await.ok();
    let seen = node.get(&format!("/api/doc?db=t&col=doctors&id=a&tx={reading}")).await.ok();
    assert_eq!(seen["on"], false);
    commit(&node, &reading).await.ok();

    // Unique indexes are enforced at commit.
    node.post("/api/index", r#"{"database":"t","collection":"mail","field":"at","unique":true}"#).await.ok();
    let tx = begin(&node).await;
    node.post(&format!("/api/doc?db=t&col=mail&tx={tx}"), r#"{"at":"x"}"#).await.ok();
    let m1 = node.post("/api/doc?db=t&col=mail", r#"{"_id":"m1","at":"x"}"#).await.ok();
    assert_eq!(commit(&node, &tx).await.error("conflict")["id"], "m1");

    // A write cannot specify `at`.
    let tx = begin(&node).await;
    node.post(&format!("/api/doc?db=t&col=mail&tx={tx}&at=3"), "{}").await.error("bad_request");
    // A transaction sees its own writes, except when it reads an explicit revision with `at`.
    node.post(&format!("/api/doc?db=t&col=mail&tx={tx}"), r#"{"_id":"m2"}"#).await.ok();
    let seen = async |more: &str| node.get(&format!("/api/query?db=t&col=mail&fields=_id&tx={tx}{more}")).await.body;
    assert_eq!(seen("").await, r#"[{"_id":"m1"},{"_id":"m2"}]"#);
    assert_eq!(seen(&format!("&at={}", m1["rev"])).await, r#"[{"_id":"m1"}]"#);
    for more in ["consistency=local", "min_index=1", "max_lag=5"] {
        node.get(&format!("/api/query?db=t&col=mail&tx={tx}&{more}")).await.error("bad_request");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_repeats_what_has_lost_until_it_is_done() {
    let cluster = Cluster::start(3).await;
    cluster.nodes[0].post("/api/doc?db=t&col=c", r#"{"_id":"n","n":0}"#).await.ok();
    let clients = cluster.nodes.iter().cycle().take(9).map(|node| async move {
        let client = jettra_client::JettraClient::builder().url(node.url()).build().unwrap();
        for _ in 0..5 {
            let add = async |tx: &jettra_client::JettraClient| {
                let n = tx.collection::<Value>("t", "c").find_one(json!({"_id": "n"})).await?.unwrap()["n"].clone();
                tx.collection::<Value>("t", "c").patch("n", json!({"n": n.as_u64().unwrap() + 1})).await?;
                tx.save_document("t", "log", "{}").await
            };
            client.transaction(add).await.unwrap();
        }
    });
    join_all(clients).await;
    assert_eq!(cluster.nodes[1].get("/api/doc?db=t&col=c&id=n").await.ok()["n"], 45);
    assert_eq!(cluster.nodes[2].get("/api/count?db=t&col=log").await.ok()["count"], 45);
}

/// The total balance stays constant, in every transaction's view, while leaders are killed.
#[tokio::test(flavor = "multi_thread")]
async fn transfers_preserve_the_total_balance_across_failovers() {
    const ACCOUNTS: u64 = 6;
    let mut cluster = Cluster::start(3).await;
    let accounts: Vec<Value> = (0..ACCOUNTS).map(|n| json!({ "_id": format!("a{n}"), "n": 100 })).collect();
    cluster.nodes[0].post("/api/docs?db=bank&col=accounts", Value::from(accounts)).await.ok();
    let urls: Vec<String> = cluster.nodes.iter().map(Node::url).collect();
    let (is_over, committed) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
    let client = reqwest::Client::builder().no_proxy().timeout(10 * SECOND).build().unwrap();
    let clients: Vec<_> = (0..6u64)
        .map(|client_number| {
            let (urls, is_over, committed, client) = (urls.clone(), is_over.clone(), committed.clone(), client.clone());
            tokio::spawn(async move {
                let mut round = client_number;
                while !is_over.load(Ordering::Relaxed) {
                    round += 7;
                    let url = &urls[(round % 3) as usize];
                    let (from, to) = (round % ACCOUNTS, (round / 3 + 1) % ACCOUNTS);
                    if transfer(&client, url, from, to).await.is_some() {
                        committed.fetch_add(1, Ordering::Relaxed);
                    }
                }
            })
        })
        .collect();
    for _ in 0..2 {
        let before = committed.load(Ordering::Relaxed);
        eventually(LIMIT, "transfers go on", async || {
            let now = committed.load(Ordering::Relaxed);
            (now >= before + 20).then_some(()).ok_or(format!("{} since", now - before))
        })
        .await;
        let leader = cluster.leader().await;
        cluster.nodes[leader].kill();
        cluster.leader_other_than(leader).await;
        cluster.nodes[leader].start().await;
    }
    is_over.store(true, Ordering::Relaxed);
    join_all(clients).await;
    cluster.settled().await;
    for node in &cluster.nodes {
        let all = node.get("/api/query?db=bank&col=accounts").await.ok();
        let sum: i64 = all.as_array().unwrap().iter().map(|account| account["n"].as_i64().unwrap()).sum();
        assert_eq!(sum, 100 * ACCOUNTS as i64, "{all}");
    }
}

/// Transfers 1 between two accounts in a transaction that also reads all balances. Returns `None` if a request fails.
async fn transfer(client: &reqwest::Client, url: &str, from: u64, to: u64) -> Option<()> {
    let ask = async |method: &str, path: String, body: String| {
        let method = reqwest::Method::from_bytes(method.as_bytes()).unwrap();
        let answer = client.request(method, format!("{url}{path}")).body(body).send().await.ok()?;
        let is_fine = answer.status().is_success();
        let body: Value = serde_json::from_slice(&answer.bytes().await.ok()?).ok()?;
        is_fine.then_some(body)
    };
    let tx = ask("POST", "/api/tx/begin".into(), String::new()).await?["txID"].as_str()?.to_owned();
    let all = ask("GET", format!("/api/query?db=bank&col=accounts&tx={tx}"), String::new()).await?;
    let of = |id: u64| all.as_array()?.iter().find(|account| account["_id"] == format!("a{id}"))?["n"].as_i64();
    let sum: i64 = all.as_array()?.iter().filter_map(|account| account["n"].as_i64()).sum();
    assert_eq!(sum, 600, "a reader sees all of it: {all}");
    for (id, n) in [(from, of(from)? - 1), (to, of(to)? + i64::from(from != to))] {
        let n = if from == to { of(from)? } else { n };
        ask("PATCH", format!("/api/doc?db=bank&col=accounts&id=a{id}&tx={tx}"), json!({ "n": n }).to_string()).await?;
    }
    ask("POST", format!("/api/tx/commit?txID={tx}"), String::new()).await.map(drop)
}
