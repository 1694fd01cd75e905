//! All clocks were a day ahead and are right again, so cluster time is ahead of them.

use std::sync::atomic::{AtomicBool, Ordering};

use jiff::Timestamp;
use serde_json::json;

use crate::common::{Answer, Cluster, LIMIT, Node, ShiftedClock, eventually};
use crate::compatibility::formats::upgraded_node;
use crate::requests::run_ok;
use crate::storage::continuous::archived;

const MINUTE: i64 = 60;
const DAY: i64 = 24 * 60 * MINUTE;
const PASSWORD: &str = "correct horse battery";

async fn insert(node: &Node) -> u64 {
    node.post("/api/doc?db=d&col=c", "{}").await.ok()["rev"].as_u64().unwrap()
}

async fn standalone() -> (Node, ShiftedClock) {
    let mut node = Node::standalone(json!({})).await;
    let clock = ShiftedClock::install(std::slice::from_mut(&mut node)).await;
    node.catch_up().await;
    (node, clock)
}

/// Waits until `read_ms` shows a time that is `shift` seconds ahead.
async fn wait_for_shift(shift: i64, read_ms: impl AsyncFn() -> Result<i64, String>) {
    eventually(LIMIT, "the node has adopted the clocks", async || {
        let offset = read_ms().await? / 1000 - Timestamp::now().as_second();
        if (offset - shift).abs() < 2 * MINUTE { Ok(()) } else { Err(format!("it is {offset} s ahead")) }
    })
    .await;
}

/// Sets the clocks, and writes once by them.
async fn set_clocks(clock: &ShiftedClock, nodes: &[Node], shift: i64) {
    clock.shift(shift);
    for node in nodes {
        wait_for_shift(shift, async || {
            let select = json!({ "command": "SELECT NOW() AS now" });
            let rows = node.try_post("/api/command?db=d", select).await?.success()?;
            Ok(rows[0]["now"].as_str().unwrap().parse::<Timestamp>().unwrap().as_millisecond())
        })
        .await;
    }
    eventually(LIMIT, "a write succeeds", async || nodes[0].try_post("/api/doc?db=d&col=other", "{}").await?.success())
        .await;
}

async fn leap_and_return(clock: &ShiftedClock, nodes: &[Node]) {
    set_clocks(clock, nodes, DAY).await;
    set_clocks(clock, nodes, 0).await;
}

async fn count(node: &Node, db: &str) -> u64 {
    node.get(&format!("/api/count?db={db}&col=ttl")).await.ok()["count"].as_u64().unwrap()
}

async fn insert_overdue(node: &Node, db: &str) {
    run_ok(node, db, "db.ttl.insertOne({overdue: true, at: ISODate('2020-01-01T00:00:00Z')})").await;
}

async fn wait_for_expiry(node: &Node, db: &str) {
    eventually(LIMIT, "the overdue document expires", async || {
        let left = run_ok(node, db, "db.ttl.find({overdue: true})").await;
        if left == json!([]) { Ok(()) } else { Err(left.to_string()) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn documents_expire_by_the_corrected_clocks() {
    let mut cluster = Cluster::start(3).await;
    let clock = ShiftedClock::install(&mut cluster.nodes).await;
    cluster.settled().await;
    leap_and_return(&clock, &cluster.nodes).await;
    cluster.settled().await;

    let node = &cluster.nodes[0];
    for db in ["json", "bson"] {
        node.post("/api/dbs", json!({ "name": db, "model": db })).await.ok();
        run_ok(node, db, "db.ttl.createIndex({at: 1}, {expireAfterSeconds: 3600})").await;

        let is_over = AtomicBool::new(false);
        let write = async |node: &Node| {
            let mut written = 0;
            while !is_over.load(Ordering::Relaxed) {
                run_ok(node, db, "db.ttl.insertOne({at: new Date()})").await;
                written += 1;
            }
            written
        };
        let writers = futures_util::future::join_all(cluster.nodes.iter().cycle().take(32).map(&write));
        let (written, ()): (Vec<u64>, ()) = tokio::join!(writers, async {
            insert_overdue(node, db).await;
            wait_for_expiry(node, db).await;
            is_over.store(true, Ordering::Relaxed);
        });
        assert_eq!(count(node, db).await, written.iter().sum::<u64>(), "{db}");
    }

    for node in &cluster.nodes {
        let report = node.get("/api/cluster/doctor").await.ok();
        assert!(report["notices"].to_string().contains("ahead of the clocks"), "{report}");
        assert!(!report["findings"].to_string().contains("ahead of the clocks"), "{report}");
    }
    cluster.digests_agree().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn updates_validators_and_retries_follow_the_corrected_clock() {
    let (node, clock) = standalone().await;
    let pay = async |(name, value): (&str, &str)| {
        node.send(node.request("POST", "/api/doc?db=d&col=c").header(name, value).body("{}")).await.ok()
    };
    let headers = [("Idempotency-Key", "k"), ("Jettra-Session", "s;1;0")];
    let first = [pay(headers[0]).await, pay(headers[1]).await];
    leap_and_return(&clock, std::slice::from_ref(&node)).await;

    let soon = format!("ISODate('{:.0}')", Timestamp::now() + jiff::SignedDuration::from_hours(1));
    for db in ["json", "bson"] {
        node.post("/api/dbs", json!({ "name": db, "model": db })).await.ok();
        run_ok(&node, db, "db.c.updateOne({_id: 'a'}, {$currentDate: {at: true}}, {upsert: true})").await;
        run_ok(&node, db, "db.c.updateOne({_id: 'b'}, [{$set: {at: '$$NOW'}}], {upsert: true})").await;
        let dated = run_ok(&node, db, &format!("db.c.find({{at: {{$lt: {soon}}}}}, {{_id: 1}})")).await;
        assert_eq!(dated, json!([{ "_id": "a" }, { "_id": "b" }]), "{db}");

        run_ok(&node, db, "db.createCollection('offers', {validator: {$expr: {$gt: ['$until', '$$NOW']}}})").await;
        run_ok(&node, db, &format!("db.offers.insertOne({{until: {soon}}})")).await;
    }
    assert_eq!([pay(headers[0]).await, pay(headers[1]).await], first);
}

async fn add_user(node: &Node) {
    let user = json!({ "username": "ida", "password": PASSWORD, "role": "admin", "allowed_dbs": ["*"] });
    node.post("/api/users", user).await.ok();
}

async fn login(node: &Node) -> String {
    let login = node.post("/api/login", json!({ "username": "ida", "password": PASSWORD })).await.ok();
    login["token"].as_str().unwrap().to_owned()
}

async fn with_token(node: &Node, method: &str, path: &str, token: &str) -> Answer {
    node.send(node.anonymous(method, path).header("Authorization", token)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_correction_of_the_clock_revives_no_token_and_shortens_no_new_one() {
    let root = tempfile::tempdir().unwrap();
    let mut nodes = [upgraded_node(root.path()).await];
    let clock = ShiftedClock::install(&mut nodes).await;
    let node = &nodes[0];
    let whoami = async |token: &str| with_token(node, "GET", "/api/whoami", token).await;
    add_user(node).await;

    let expired = login(node).await;
    set_clocks(&clock, &nodes, DAY).await;
    whoami(&expired).await.error("unauthorized");
    let postdated = login(node).await;
    set_clocks(&clock, &nodes, 0).await;

    let revoked = login(node).await;
    let renewed = login(node).await;
    with_token(node, "POST", "/api/logout", &revoked).await.ok();
    for token in [&expired, &postdated, &revoked] {
        whoami(token).await.error("unauthorized");
    }

    set_clocks(&clock, &nodes, 10 * MINUTE).await;
    wait_for_shift(25 * MINUTE, async || {
        let logins = with_token(node, "GET", "/api/tokens", &renewed).await.ok();
        let own = logins.as_array().unwrap().iter().find(|login| login["current"] == true);
        own.and_then(|login| login["expires"].as_i64()).ok_or_else(|| logins.to_string())
    })
    .await;
    set_clocks(&clock, &nodes, 20 * MINUTE).await;
    whoami(&renewed).await.ok();

    set_clocks(&clock, &nodes, DAY).await;
    for token in [&expired, &postdated, &revoked, &renewed] {
        whoami(token).await.error("unauthorized");
    }
}

fn assert_clock_error(response: &Answer) {
    let error = response.error("bad_request").to_string();
    assert!(error.contains("the clocks were set back"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_by_time_finds_its_point_or_names_the_clock_error() {
    let (mut node, clock) = standalone().await;
    node.put("/api/backup/schedule", json!({ "every": "7d", "continuous": true })).await.ok();
    archived(&node, 1).await;

    // Each point lies between two inserts. The leap is shorter than the recovery window.
    let mark = async |node: &Node, minutes: i64| {
        set_clocks(&clock, std::slice::from_ref(node), minutes * MINUTE).await;
        let rev = insert(node).await;
        let time = Timestamp::now() + jiff::SignedDuration::from_mins(minutes + 1);
        set_clocks(&clock, std::slice::from_ref(node), (minutes + 5) * MINUTE).await;
        insert(node).await;
        (rev.to_string(), format!("{time:.3}"))
    };
    let (_, before) = mark(&node, 0).await;
    set_clocks(&clock, std::slice::from_ref(&node), 30 * MINUTE).await;
    let (rev, obscured) = mark(&node, 10).await;
    assert_clock_error(&node.post("/api/undo", json!({ "db": "d", "at": "1m", "as": "copy" })).await);

    // The error is remembered after the clock has reached cluster time, and across a restart.
    let (_, after) = mark(&node, 35).await;
    node.restart().await;
    archived(&node, insert(&node).await).await;
    let file = node.post("/api/backup", "").await.ok()["file"].take();

    for (n, (at, documents)) in
        [(before, Some(1)), (obscured, None), (rev, Some(3)), (after, Some(5))].iter().enumerate()
    {
        for (path, request) in [
            ("/api/undo", json!({ "db": "d", "col": "c", "at": at, "as": format!("window{n}") })),
            ("/api/restore", json!({ "file": file, "db": "d", "col": "c", "at": at, "as": format!("file{n}") })),
            ("/api/restore", json!({ "archive": true, "db": "d", "col": "c", "at": at, "as": format!("archive{n}") })),
        ] {
            let response = node.post(path, &request).await;
            match documents {
                Some(documents) => assert_eq!(response.ok()["documents"], *documents, "{request}"),
                None => assert_clock_error(&response),
            }
        }

        let target = format!("restored{n}");
        let arguments = ["restore", "data/backups", "--at", at.as_str(), "--data-dir", target.as_str()];
        let offline = clock.command().current_dir(node.dir()).args(arguments).output().await.unwrap();
        let stderr = String::from_utf8_lossy(&offline.stderr);
        assert_eq!(offline.status.success(), documents.is_some(), "{at}: {stderr}");
        assert_eq!(stderr.contains("the clocks were set back"), documents.is_none(), "{at}: {stderr}");
    }
}
