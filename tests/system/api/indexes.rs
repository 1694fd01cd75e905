//! Index guarantees in a cluster, under concurrent writes, node crashes, and index builds and drops.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::UNIX_EPOCH;

use crate::common::{Acknowledged, Cluster, Http, LIMIT, Node, SECOND, Writers, eventually, send};
use crate::table::{table, with};
use futures_util::future::join_all;
use reqwest::Method;
use serde_json::{Value, json};
use tokio::task::JoinHandle;

/// Returns the index's description from the node's local state, or null if the index does not exist.
async fn index(node: &Node, col: &str, name: &str) -> Result<Value, String> {
    let listed = node.try_get(&format!("/api/index?db=proof&col={col}&consistency=local")).await?.success()?;
    Ok(listed.as_array().unwrap().iter().find(|index| index["name"] == name).cloned().unwrap_or_default())
}

/// Asserts that each query has the same result on every running node, with indexes and with a full scan.
async fn assert_same_results(cluster: &Cluster, col: &str, queries: &str) {
    let leader = &cluster.nodes[cluster.leader().await];
    let newest = leader.put("/api/doc?db=proof&col=marks&id=now", "{}").await.number("x-jettra-index").to_string();
    let running: Vec<&Node> = cluster.nodes.iter().filter(|node| node.is_running()).collect();
    for (filter, sort) in table(queries) {
        let mut first: Option<String> = None;
        for node in &running {
            for hint in ["_id", ""] {
                let asked =
                    [("filter", filter), ("sort", sort), ("hint", hint), ("limit", "0"), ("min_index", &newest)];
                let path = with(&format!("/api/query?db=proof&col={col}&consistency=local"), &asked);
                let answer = eventually(LIMIT, "a node answers", async || {
                    let answer = node.try_get(&path).await?;
                    if answer.status == 200 { Ok(answer) } else { Err(answer.summary()) }
                })
                .await;
                let want = first.get_or_insert_with(|| answer.body.clone());
                let cut = |text: &str| text.chars().take(300).collect::<String>();
                assert!(
                    answer.body == *want,
                    "{filter} {sort} on {}: {} not {}",
                    node.id,
                    cut(&answer.body),
                    cut(want)
                );
            }
        }
        assert!(first.is_some_and(|body| body.len() > 2), "{filter} finds nothing: it says nothing of indexes");
    }
}

const CLIENTS: usize = 64;
const VALUES: usize = 12;

/// The outcome of claiming a value: `Ok` with the id of the inserted document, or `Err` with that of the conflicting one.
type Claim = (usize, Result<String, String>);

/// Tries to claim every unique value, retrying on the next node until each insert succeeds or conflicts.
async fn claim_all_values(urls: Vec<String>, client: usize, done: Arc<AtomicU64>) -> Vec<Claim> {
    let http = Http::new(2 * SECOND);
    let (mut got, mut next) = (Vec::new(), client);
    for n in 0..VALUES {
        // All clients claim the values in the same order, which maximizes contention.
        let id = format!("v{n:02}-c{client:02}");
        let body = json!({ "_id": id, "email": format!("v{n:02}@example"), "n": n % 7, "c": client }).to_string();
        loop {
            let url = format!("{}/api/doc?db=proof&col=users", urls[next % urls.len()]);
            let request = http.request(Method::POST, &url).header("Idempotency-Key", &id).body(body.clone());
            match send(request).await {
                Ok(answer) if answer.status == 200 => got.push((n, Ok(id.clone()))),
                Ok(answer) if answer.status == 409 => {
                    let error = answer.error("conflict");
                    assert_eq!(error["index"], "email", "{error}");
                    got.push((n, Err(error["id"].as_str().expect("the other document").to_owned())));
                }
                _ => {
                    next += 1;
                    tokio::time::sleep(SECOND / 50).await;
                    continue;
                }
            }
            done.fetch_add(1, Ordering::Relaxed);
            break;
        }
    }
    got
}

/// Asserts that exactly one claim of each value succeeded, and returns the owning document ids by value.
fn each_has_one_owner(got: &[Claim]) -> BTreeMap<usize, &String> {
    let mut owners: BTreeMap<usize, &String> = BTreeMap::new();
    for (value, id) in got.iter().filter_map(|(value, got)| Some((*value, got.as_ref().ok()?))) {
        let before = owners.insert(value, id);
        assert_eq!(before, None, "value {value} is also {id}'s");
    }
    assert_eq!(owners.len(), VALUES, "each has an owner");
    for (value, other) in got.iter().filter_map(|(value, got)| Some((value, got.as_ref().err()?))) {
        assert_eq!(owners[value], other, "who was refused is told whose it is");
    }
    owners
}

#[tokio::test(flavor = "multi_thread")]
async fn a_unique_index_built_during_writes_is_enforced_or_fails() {
    let cluster = Cluster::start(3).await;
    let node = &cluster.nodes[0];
    for part in 0..4 {
        let old = (0..5_000).map(|n| json!({ "email": format!("old-{part}-{n}") }));
        node.post("/api/docs?db=proof&col=users", old.collect::<Value>()).await.ok();
    }
    let made = make(node, json!({ "collection": "users", "field": "email", "unique": true }));
    let state = async |is_wanted: fn(&Value) -> bool| {
        eventually(4 * LIMIT, "the index has come so far", async || {
            let found = index(node, "users", "email").await?;
            if is_wanted(&found["state"]) { Ok(found) } else { Err(found.to_string()) }
        })
        .await
    };
    state(|state| !state.is_null()).await;
    let urls: Vec<String> = cluster.nodes.iter().map(Node::url).collect();
    let got =
        join_all((0..CLIENTS).map(|client| claim_all_values(urls.clone(), client, Arc::default()))).await.concat();
    made.await.unwrap().unwrap();

    let built = state(|state| state != "building").await;
    println!("{built}");
    if built["state"] == "ready" {
        each_has_one_owner(&got);
    } else {
        let told = built["error"].as_str().unwrap();
        let named = got.iter().filter(|(_, got)| got.as_ref().is_ok_and(|id| told.contains(id)));
        let values: Vec<usize> = named.map(|(value, _)| *value).collect();
        assert!(matches!(values[..], [one, other] if one == other), "it names two that were given one value: {told}");
    }
    cluster.digests_agree().await;
}

const USERS: &str = r#"
    {} → email
    {} → {"n":-1,"email":1}
    {"email":{"$gte":"v10","$lt":"v20"}} → email:desc
    {"n":3} → {"email":-1}
    {"n":{"$in":[1,5]},"c":{"$gte":0}} → c
    {"$or":[{"email":"v07@example"},{"n":2}]} →
    {"tags":{"$gt":3}} → tags
"#;

#[tokio::test(flavor = "multi_thread")]
async fn a_unique_index_is_enforced_across_node_failures() {
    let mut cluster = Cluster::start_with(3, json!({ "LogRetainEntries": 50, "LogRetainBytes": 1 << 20 })).await;
    let make = async |node: &Node, definition: Value| {
        let mut body = json!({ "database": "proof", "collection": "users" });
        body.as_object_mut().unwrap().extend(definition.as_object().unwrap().clone());
        node.post("/api/index", body).await
    };
    assert_eq!(
        make(&cluster.nodes[1], json!({ "field": "email", "unique": true })).await.body,
        r#"{"status":"created"}"#
    );

    // The clients compete for the same values, and the leader is killed during the race.
    let began = std::time::Instant::now();
    let urls: Vec<String> = cluster.nodes.iter().map(Node::url).collect();
    let done = Arc::new(AtomicU64::new(0));
    let clients: Vec<JoinHandle<Vec<Claim>>> =
        (0..CLIENTS).map(|client| tokio::spawn(claim_all_values(urls.clone(), client, done.clone()))).collect();
    let some = (CLIENTS * VALUES / 4) as u64;
    eventually(LIMIT, "the race is on", async || match done.load(Ordering::Relaxed) {
        count if count >= some => Ok(()),
        count => Err(count.to_string()),
    })
    .await;
    let killed = cluster.leader().await;
    cluster.nodes[killed].kill();
    let got: Vec<Claim> = join_all(clients).await.into_iter().flat_map(Result::unwrap).collect();
    println!("the race took {:?}", began.elapsed());

    let owners = each_has_one_owner(&got);

    // While the killed node is down, create more indexes and let the log be purged past its position.
    let leader = cluster.leader_other_than(killed).await;
    let node = &cluster.nodes[leader];
    let known: u64 = node.metric("jettra_raft_last_index").await.unwrap();
    for definition in [
        json!({ "keys": [["n", 1], ["email", -1]], "name": "n" }),
        json!({ "field": "tags", "sparse": true }),
        json!({ "field": "c", "filter": { "c": { "$gte": 0 } } }),
    ] {
        assert_eq!(make(node, definition).await.body, r#"{"status":"created"}"#);
    }
    let more = async |part: usize| {
        let documents: Vec<Value> = (0..200)
            .map(|n| {
                let email = format!("w{part:02}{n:03}");
                json!({ "_id": email, "email": email, "n": n % 7, "tags": [n % 5, n % 3], "text": "0123456789".repeat(500) })
            })
            .collect();
        node.post("/api/docs?db=proof&col=users", Value::from(documents)).await.ok();
    };
    for part in 0..4 {
        more(part).await;
    }
    let mut small = 0;
    eventually(60 * SECOND, "the log does not reach back any more", async || {
        join_all(
            (0..100).map(async |n| {
                node.put(&format!("/api/doc?db=proof&col=marks&id={n}"), json!({ "n": small })).await.ok()
            }),
        )
        .await;
        small += 1;
        let first: u64 = node.metric("jettra_log_first_index").await?;
        if first > known + 1 { Ok(()) } else { Err(format!("it begins at {first}, wanted {known}")) }
    })
    .await;
    println!("the log was purged after {:?}", began.elapsed());
    let away = &mut cluster.nodes[killed];
    away.start().await;
    cluster.settled().await;
    let away = &cluster.nodes[killed];
    assert!(away.log().contains("receiving a snapshot"), "it came another way: {}", away.log_tail(20));
    assert_same_results(&cluster, "users", USERS).await;
    cluster.digests_agree().await;
    println!("all were alike after {:?}", began.elapsed());

    // The indexes survive a simultaneous crash of all nodes.
    cluster.nodes.iter_mut().for_each(Node::kill);
    for node in &mut cluster.nodes {
        node.start().await;
    }
    cluster.settled().await;
    assert_same_results(&cluster, "users", USERS).await;
    for (place, node) in cluster.nodes.iter().enumerate() {
        let body = json!({ "email": format!("v{place:02}@example") });
        let error = node.post("/api/doc?db=proof&col=users", body).await.error("conflict");
        assert_eq!(error["id"], **owners[&place], "{error}");
        let listed = node.get("/api/index?db=proof&col=users&consistency=local").await.ok();
        let entries: Vec<(&str, u64)> = listed
            .as_array()
            .unwrap()
            .iter()
            .map(|index| (index["name"].as_str().unwrap(), index["entries"].as_u64().unwrap()))
            .collect();
        assert_eq!(entries, [("email", 812), ("n", 812), ("tags", 1432), ("c", 12)], "{}", node.id);
    }
    println!("all in all {:?}", began.elapsed());
}

/// Waits until the index build has made progress. Returns false if the build has already finished.
async fn is_building(node: &Node, name: &str) -> bool {
    eventually(LIMIT, "an index is being built", async || {
        let found = index(node, "writes", name).await?;
        match found["state"].as_str() {
            Some("building") if found["progress"].as_f64() > Some(0.0) => Ok(true),
            Some("ready") => Ok(false),
            _ => Err(found.to_string()),
        }
    })
    .await
}

/// Creates an index on the writers' collection in a background task, which ends when the index is ready.
///
/// The node can show the index before the leader has replied to it. If the leader dies then, only an idempotency key
/// lets the node repeat the command instead of reporting an unknown outcome.
fn make(node: &Node, definition: Value) -> JoinHandle<Result<crate::common::Answer, String>> {
    let mut body = json!({ "database": "proof", "collection": "writes" });
    body.as_object_mut().unwrap().extend(definition.as_object().unwrap().clone());

    let key = format!("index-{}", UNIX_EPOCH.elapsed().unwrap().as_nanos());
    tokio::spawn(send(node.request("POST", "/api/index").header("Idempotency-Key", key).body(body.to_string())))
}

const WRITES: &str = r#"
    {"number":{"$lt":40}} → number
    {"number":17} →
    {"k":{"$in":[2,3]},"number":{"$gt":8000}} → {"number":-1}
    {"number":{"$gt":8900}} → {"k":1,"number":1}
"#;

#[tokio::test(flavor = "multi_thread")]
async fn an_index_is_built_beside_writers_and_changes_of_the_leader() {
    let mut cluster = Cluster::start(3).await;
    let began = std::time::Instant::now();
    let text = "0123456789".repeat(60);
    for part in 0..3 {
        let documents: Vec<Value> = (part * 3_000..(part + 1) * 3_000)
            .map(|n| json!({ "_id": format!("old-{n:05}"), "number": n, "k": n % 7, "text": text }))
            .collect();
        cluster.nodes[0].post("/api/docs?db=proof&col=writes", Value::from(documents)).await.ok();
    }
    let writers = Writers::start(&cluster, 4, "w");
    writers.wait_for_writes(20).await;

    // Kill the leader during an index build.
    let leader = cluster.leader().await;
    let asked = (leader + 1) % 3;
    let drop_index = async |name: &str| {
        let path = format!("/api/index?db=proof&col=writes&name={name}");
        assert_eq!(cluster.nodes[asked].delete(&path).await.body, r#"{"status":"deleted"}"#);
    };
    let other = make(&cluster.nodes[asked], json!({ "keys": [["k", 1], ["number", -1]], "name": "k" }));
    eventually(LIMIT, "the other index is begun", async || {
        let found = index(&cluster.nodes[asked], "writes", "k").await?;
        if found.is_null() { Err("there is none".to_owned()) } else { Ok(()) }
    })
    .await;
    let made = loop {
        let made = make(&cluster.nodes[asked], json!({ "field": "number" }));
        if is_building(&cluster.nodes[asked], "number").await {
            break made;
        }
        drop_index("number").await;
    };
    cluster.nodes[leader].kill();
    for made in [made, other] {
        assert_eq!(made.await.unwrap().unwrap().body, r#"{"status":"created"}"#);
    }
    println!("built after {:?}", began.elapsed());
    cluster.nodes[leader].start().await;
    cluster.settled().await;
    writers.wait_for_writes(20).await;

    // Drop an index during its build.
    let node = &cluster.nodes[asked];
    let drop_index = async |name: &str| {
        let path = format!("/api/index?db=proof&col=writes&name={name}");
        assert_eq!(node.delete(&path).await.body, r#"{"status":"deleted"}"#);
    };
    let error = loop {
        let made = make(node, json!({ "field": "text,number", "name": "gone" }));
        is_building(node, "gone").await;
        drop_index("gone").await;
        // Try again if the build finished before the drop.
        match made.await.unwrap().unwrap() {
            answer if answer.status == 200 => {}
            answer => break answer.error("conflict"),
        }
    };
    assert!(error["message"].as_str().unwrap().contains("dropped while"), "{error}");

    // A duplicate fails a unique build, whether it was written before or during the build.
    let save = async |id: &str, body: Value| node.put(&format!("/api/doc?db=proof&col=writes&id={id}"), body).await;
    save("old-00001", json!({ "number": 1, "once": "x" })).await.ok();
    save("old-08999", json!({ "number": 8_999, "once": "x" })).await.ok();
    let once = || json!({ "field": "once", "unique": true, "sparse": true });
    let error = make(node, once()).await.unwrap().unwrap().error("conflict");
    assert_eq!(error["ids"], json!(["old-00001", "old-08999"]), "{error}");
    let failed = index(node, "writes", "once").await.unwrap();
    assert_eq!(failed["state"], "failed");
    assert!(failed["error"].as_str().unwrap().contains("old-08999"), "{failed}");
    save("old-00002", json!({ "number": 2, "once": "x" })).await.ok();
    for id in ["old-00002", "old-08999"] {
        save(id, json!({ "number": 3 })).await.ok();
    }
    let error = loop {
        let made = make(node, once());
        is_building(node, "once").await;
        let saved = save("zzz", json!({ "number": 4, "once": "x" })).await;
        match made.await.unwrap().unwrap() {
            // The build finished first, so the index must have rejected the duplicate.
            answer if answer.status == 200 => drop(saved.error("conflict")),
            answer => {
                saved.ok();
                break answer.error("conflict");
            }
        }
        drop_index("once").await;
    };
    let mut ids: Vec<&str> = error["ids"].as_array().unwrap().iter().map(|id| id.as_str().unwrap()).collect();
    ids.sort_unstable();
    assert_eq!(ids, ["old-00001", "zzz"], "{error}");
    node.delete("/api/doc?db=proof&col=writes&id=zzz").await.ok();
    assert_eq!(make(node, once()).await.unwrap().unwrap().body, r#"{"status":"created"}"#);
    let error = node.put("/api/doc?db=proof&col=writes&id=zzz", r#"{"once":"x"}"#).await.error("conflict");
    assert_eq!((&error["index"], &error["id"]), (&json!("once"), &json!("old-00001")), "{error}");
    println!("failed and mended after {:?}", began.elapsed());

    let acknowledged = writers.stop().await;
    Acknowledged::all_on_every_node(&acknowledged, &cluster).await;
    assert_same_results(&cluster, "writes", WRITES).await;
    for node in &cluster.nodes {
        assert_eq!(index(node, "writes", "gone").await.unwrap(), Value::Null, "{}", node.id);
    }
    cluster.digests_agree().await;
    println!("alike after {:?}", began.elapsed());
    check_ttl_expiry(&cluster).await;
    println!("all in all {:?}", began.elapsed());
}

/// Checks that a TTL index deletes expired documents on all nodes, and that the change feed gives the reason.
async fn check_ttl_expiry(cluster: &Cluster) {
    let body = json!({ "database": "proof", "collection": "sessions", "field": "until", "expireAfterSeconds": 1 });
    cluster.nodes[1].post("/api/index", body).await.ok();
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap().as_millis() as u64;
    let documents = json!([
        { "_id": "number", "until": now },
        { "_id": "text", "until": "2024-02-29T12:00:00+01:00" },
        { "_id": "first", "until": [now + 3_600_000, now] },
        { "_id": "later", "until": now + 3_600_000 },
        { "_id": "never", "until": "soon" },
        { "_id": "nothing" },
    ]);
    let begin = cluster.nodes[1].put("/api/doc?db=proof&col=marks&id=begin", "{}").await.ok()["rev"].clone();
    cluster.nodes[2].post("/api/docs?db=proof&col=sessions", documents).await.ok();
    for node in &cluster.nodes {
        eventually(LIMIT, "what is over is gone", async || {
            let left = node.try_get("/api/query?db=proof&col=sessions&fields=_id&consistency=local").await?;
            let want = r#"[{"_id":"later"},{"_id":"never"},{"_id":"nothing"}]"#;
            if left.body == want { Ok(()) } else { Err(left.summary()) }
        })
        .await;
        let path = format!("/api/watch?db=proof&col=sessions&from={begin}");
        let mut stream = node.request("GET", &path).timeout(LIMIT).send().await.unwrap();
        let (mut text, mut told) = (String::new(), Vec::new());
        while told.len() < 3 {
            text.push_str(std::str::from_utf8(&stream.chunk().await.unwrap().expect("the stream goes on")).unwrap());
            let changes = text.lines().filter_map(|line| line.strip_prefix("data: "));
            let changes = changes.filter_map(|data| serde_json::from_str::<Value>(data).ok());
            told = changes.filter(|change| change["op"] == "delete").collect();
        }
        let mut ids: Vec<&str> = told.iter().map(|change| change["id"].as_str().unwrap()).collect();
        ids.sort_unstable();
        assert_eq!(ids, ["first", "number", "text"], "{told:?}");
        assert!(told.iter().all(|change| change["by"] == "ttl"), "{told:?}");
    }
}
