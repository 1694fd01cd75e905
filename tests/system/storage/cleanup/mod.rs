//! The removal of erased data from the files of every member, and its status.

mod places;
mod search;

use std::time::Instant;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};

use self::search::{Needle, search};
use super::archive_recovery::{Site, insert};
use super::continuous::{URL, archived};
use crate::bucket::Bucket;
use crate::common::{Acknowledged, Answer, Cluster, LIMIT, Node, SECOND, Writers, eventually, member_config};
use crate::requests::{begin, client_of, until};

/// Both repeat themselves, so that a compressed file does not contain them as they are.
const ID: &str = "person-7q7q7q7q7q7q7q7q7q7q7q7q7q7q7q7q";
const VALUE: &str = "card-9z9z9z9z9z9z9z9z9z9z9z9z9z9z9z9z9z9z";
const PEOPLE: &str = "db=shop&col=people";

/// The log gets its smallest chunks, because a cleanup fills one.
fn settings(engine: &str) -> Value {
    json!({"StorageEngine": engine, "WriteBufferBytes": 1 << 20, "LogRetainBytes": 64 << 20})
}

/// The ways to erase the document [`ID`].
#[derive(Clone, Copy, PartialEq)]
enum Method {
    ById,
    Purge,
}

impl Method {
    /// Returns the revision of the request.
    async fn erase(self, node: &Node) -> u64 {
        match self {
            Method::ById => {
                let erased = client_of(node).erase_documents("shop", "people", &[ID]).await.unwrap();
                assert_eq!(erased.documents, 1);
                erased.rev
            }
            Method::Purge => {
                node.delete(&format!("/api/doc?{PEOPLE}&id={ID}")).await.ok();
                client_of(node).purge_history_and_clean(Some("shop"), Some("people")).await.unwrap().rev
            }
        }
    }
}

/// Stores the document with an index entry and a previous version, between two others.
async fn save_person(node: &Node) {
    for (id, card) in [("other", "1"), (ID, VALUE), ("zoe", "y"), ("zoe", "z")] {
        node.post(&format!("/api/doc?{PEOPLE}"), json!({"_id": id, "card": card})).await.ok();
    }
    node.post("/api/index", json!({"database": "shop", "collection": "people", "field": "card"})).await.ok();
    node.post(&format!("/api/doc?{PEOPLE}"), json!({"_id": ID, "card": VALUE, "visits": 2})).await.ok();
}

/// Updates the document once, however often it is called, and stores the document as the result of that request.
async fn update_with_key(node: &Node) -> Answer {
    let command = format!("db.people.findOneAndUpdate({{_id: '{ID}'}}, {{$inc: {{visits: 1}}}}, {{upsert: true}})");
    let request = node.request("POST", "/api/command?db=shop").body(json!({ "command": command }).to_string());
    node.send(request.header("Idempotency-Key", "visit")).await
}

/// Saves `count` documents, each with `kib` KiB of text that compresses badly.
async fn save_filler(node: &Node, batch: u64, count: u64, kib: usize) {
    let text = |n: u64| {
        let mut bytes = vec![0; 768 * kib];
        blake3::Hasher::new().update(format!("{batch} {n}").as_bytes()).finalize_xof().fill(&mut bytes);
        BASE64_STANDARD.encode(bytes)
    };
    let document = |n: u64| json!({"_id": format!("filler-{batch}-{n}"), "card": n, "text": Value::String(text(n))});
    node.post(&format!("/api/docs?{PEOPLE}&timeout=60"), (0..count).map(document).collect::<Value>()).await.ok();
}

async fn wait_for_status(node: &Node, rev: u64, what: &str, is_reached: impl Fn(&Value) -> bool) -> Value {
    until(node, &format!("/api/history/cleanup?rev={rev}"), what, is_reached).await
}

async fn wait_until_complete(node: &Node, rev: u64) -> Value {
    wait_for_status(node, rev, "the cleanup is complete", |status| status["complete"] == true).await
}

fn member<'a>(status: &'a Value, node: &Node) -> &'a Value {
    status["members"].as_array().unwrap().iter().find(|member| member["node"] == node.id).unwrap()
}

fn remaining<'a>(status: &'a Value, kind: &str) -> Vec<&'a Value> {
    status["remaining"].as_array().unwrap().iter().filter(|place| place["kind"] == kind).collect()
}

fn is_found_in(node: &Node, text: &str, dir: &str) -> bool {
    search(node, text).iter().any(|hit| hit.path.starts_with(dir))
}

fn assert_found_in_store_and_log(node: &Node, text: &str) {
    let hits = search(node, text);
    for dir in ["data/state", "data/log"] {
        assert!(hits.iter().any(|hit| hit.path.starts_with(dir)), "{text} is not in {dir} of {}", node.id);
    }
}

/// Asserts that only the files below `except` have the id or the value.
fn assert_clean(node: &Node, except: &[&str]) {
    for text in [ID, VALUE] {
        let mut hits = search(node, text);
        hits.retain(|hit| !except.iter().any(|dir| hit.path.starts_with(dir)));
        assert!(hits.is_empty(), "{text} on {}: {hits:?}", node.id);
    }
}

/// Writes until every node has the value in a compressed table, and proves that the search finds everything.
async fn fill_files(cluster: &Cluster, node: &Node) {
    let is_compressed = |node: &Node| search(node, VALUE).iter().any(|hit| hit.is_compressed);
    let mut batch = 0;
    eventually(4 * LIMIT, "the value is in a compressed table", async || {
        batch += 1;
        save_filler(node, batch, 12, 50).await;
        cluster.nodes.iter().all(is_compressed).then_some(()).ok_or(format!("{batch} batches"))
    })
    .await;

    for node in &cluster.nodes {
        assert_found_in_store_and_log(node, ID);
        assert_found_in_store_and_log(node, VALUE);
    }
}

async fn erase_under_writes_with_a_member_down(method: Method) {
    let mut cluster = Cluster::start_with(3, settings("fjall")).await;
    let leader = cluster.leader().await;
    let [follower, absent] = cluster.followers().await[..] else { panic!("two followers") };
    save_person(&cluster.nodes[follower]).await;
    assert!(update_with_key(&cluster.nodes[follower]).await.ok().to_string().contains(VALUE));
    fill_files(&cluster, &cluster.nodes[leader]).await;

    let writers = Writers::start(&cluster, 2, "cleanup");
    writers.wait_for_writes(5).await;
    cluster.nodes[absent].kill();
    let rev = method.erase(&cluster.nodes[follower]).await;

    // The members that run do not wait for the one that is down.
    let running = [&cluster.nodes[leader], &cluster.nodes[follower]];
    let are_done = |status: &Value| running.iter().all(|node| member(status, node)["done"] == true);
    let status = wait_for_status(running[1], rev, "two members are done", are_done).await;
    running.iter().for_each(|node| assert_clean(node, &[]));
    assert_eq!(status["complete"], false);
    assert_eq!(member(&status, &cluster.nodes[absent])["waitingFor"], "member");
    assert!(is_found_in(&cluster.nodes[absent], VALUE, "data"));

    // The other follower takes over with a purged log. Only it can tell the returning member of the request.
    cluster.nodes[leader].kill();
    cluster.nodes[absent].start().await;
    let running = [&cluster.nodes[follower], &cluster.nodes[absent]];
    let are_done = |status: &Value| running.iter().all(|node| member(status, node)["done"] == true);
    let status = wait_for_status(running[1], rev, "the returning member is done", are_done).await;
    cluster.nodes.iter().for_each(|node| assert_clean(node, &[]));
    assert_eq!(member(&status, &cluster.nodes[leader])["waitingFor"], "member", "it has yet to confirm");
    assert_eq!(remaining(&status, "backup")[0]["node"], cluster.nodes[leader].id, "it cannot list its backups");

    cluster.nodes[leader].start().await;
    let status = wait_until_complete(&cluster.nodes[absent], rev).await;
    assert!(member(&status, &cluster.nodes[leader])["doneTime"].as_u64() > status["requestedTime"].as_u64());
    if method == Method::ById {
        // The history of the other documents has stayed.
        let node = &cluster.nodes[absent];
        assert_eq!(node.get(&format!("/api/versions?{PEOPLE}&id=zoe")).await.ok().as_array().unwrap().len(), 1);
        node.get(&format!("/api/doc?{PEOPLE}&id={ID}")).await.error("not_found");
    }
    writers.wait_for_writes(5).await;
    Acknowledged::all_on_every_node(&writers.stop().await, &cluster).await;
    cluster.digests_agree().await;
    for node in &cluster.nodes {
        assert!(client_of(node).cleanup_status(None).await.unwrap().complete);
        assert_eq!(node.get(&format!("/api/doc?{PEOPLE}&id=zoe&consistency=local")).await.ok()["card"], "z");
        assert_clean(node, &[]);
        places::assert_all_listed(node);
    }

    // This comes last, because the request itself has the id.
    let node = &cluster.nodes[absent];
    update_with_key(node).await.error("compacted");
    node.get(&format!("/api/doc?{PEOPLE}&id={ID}")).await.error("not_found");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_leaves_no_bytes_on_any_member() {
    erase_under_writes_with_a_member_down(Method::ById).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_purge_with_a_cleanup_leaves_no_bytes_on_any_member() {
    erase_under_writes_with_a_member_down(Method::Purge).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cleanup_waits_for_the_archive_and_names_the_backups() {
    let root = tempfile::tempdir().unwrap();
    let bucket = Bucket::start().await;
    let mut node = Node::new(root.path(), "alone", settings("fjall"));
    bucket.admit(&mut node);
    node.start().await;
    node.put("/api/backup/schedule", json!({"every": "1h", "keep": 3, "to": URL, "continuous": true})).await.ok();
    archived(&node, 1).await;

    bucket.interrupt("head.json", usize::MAX);
    save_person(&node).await;
    let manual = node.post("/api/backup", "").await.ok()["file"].take();
    let rev = Method::ById.erase(&node).await;
    let is_waiting = |status: &Value| status["members"][0]["waitingFor"] == "archive";
    wait_for_status(&node, rev, "the cleanup waits for the archive", is_waiting).await;
    assert!(is_found_in(&node, ID, "data/state") && is_found_in(&node, VALUE, "data/log"));

    // A crash loses neither the request nor the changes that are not archived.
    node.kill();
    bucket.interrupt("head.json", 0);
    node.start().await;
    let status = wait_until_complete(&node, rev).await;
    assert!(
        bucket
            .files()
            .iter()
            .any(|(name, bytes)| name.contains("_archive_") && Needle::new(VALUE).is_compressed_in(bytes))
    );
    assert!(is_found_in(&node, VALUE, "data/backups"));
    assert_clean(&node, &["data/backups"]);
    places::assert_all_listed(&node);

    let until_time = json!(status["members"][0]["doneTime"].as_u64().unwrap() + 3 * 3_600_000);
    let archive = remaining(&status, "archive")[0];
    assert_eq!((&archive["location"], &archive["untilTime"]), (&json!(URL), &until_time));
    let backups = remaining(&status, "backup");
    assert!(backups.len() == 2 && backups.iter().any(|backup| backup["location"] == manual), "{status}");
    for backup in backups {
        assert_eq!(backup["untilTime"], if backup["location"] == manual { Value::Null } else { until_time.clone() });
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_member_of_an_idle_cluster_cleans_its_backlog_of_the_archive() {
    let bucket = Bucket::start().await;
    let mut cluster = Cluster::unregistered(|n| (n <= 3).then(|| member_config(&format!("node{n}"), n == 1))).await;
    for node in &mut cluster.nodes {
        node.configure("StorageEngine", "fjall");
        node.configure("LogRetainBytes", 64 << 20);
        bucket.admit(node);
        node.start().await;
    }
    cluster.register(1).await;
    cluster.register(2).await;
    let node = &cluster.nodes[cluster.leader().await];
    node.put("/api/backup/schedule", json!({"every": "1h", "to": URL, "continuous": true})).await.ok();
    archived(node, 1).await;

    save_person(node).await;
    let rev = Method::ById.erase(node).await;
    wait_until_complete(node, rev).await;
    archived(node, rev).await;
    cluster.nodes.iter().for_each(|node| assert_clean(node, &[]));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_offline_restore_to_a_later_point_leaves_no_erased_bytes() {
    for method in [Method::ById, Method::Purge] {
        let site = Site::new().await;
        let mut node = site.node("original");
        node.start().await;
        save_person(&node).await;
        save_filler(&node, 1, 12, 50).await;
        node.put("/api/backup/schedule", json!({"every": "1h", "to": URL, "continuous": true})).await.ok();
        archived(&node, 1).await;

        let before = insert(&node, 1).await;
        let after = method.erase(&node).await;
        archived(&node, after).await;

        let restore = async |name: &str, rev: u64| {
            let restored = site.node(name);
            let data = restored.dir().join("data");
            site.run(&["restore", URL, "--data-dir", data.to_str().unwrap(), "--at", &rev.to_string()]).await.unwrap();
            restored
        };
        assert!(is_found_in(&restore("before", before).await, VALUE, "data/state"));
        assert_clean(&restore("after", after).await, &[]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cleanup_waits_for_readers_and_removes_or_names_what_was_set_aside() {
    let node = Node::standalone(settings("fjall")).await;
    let none = node.get("/api/history/cleanup").await.ok();
    assert_eq!(none, json!({"complete": true, "members": [], "remaining": []}));
    node.get("/api/history/cleanup?rev=1").await.error("not_found");
    node.get("/api/history/cleanup?rev=last").await.error("bad_request");

    save_person(&node).await;
    for name in ["state.damaged-1", "before-rejoin-7", "before-recovery-1", "recovering", ".restoring"] {
        let dir = node.dir().join("data").join(name);
        std::fs::create_dir(&dir).unwrap();
        std::fs::write(dir.join("file"), VALUE).unwrap();
    }
    places::assert_all_listed(&node);
    let transaction = begin(&node).await;
    let read = format!("/api/doc?{PEOPLE}&id={ID}&tx={transaction}");
    node.get(&read).await.ok();

    let rev = Method::ById.erase(&node).await;
    let is_waiting = |status: &Value| status["members"][0]["waitingFor"] == "readers";
    wait_for_status(&node, rev, "the cleanup waits for the transaction", is_waiting).await;
    node.post(&format!("/api/tx/rollback?txID={transaction}"), "").await.ok();

    let status = wait_until_complete(&node, rev).await;
    assert_clean(&node, &["data/before-recovery-1"]);
    let files: Vec<_> = remaining(&status, "files").iter().map(|place| &place["location"]).collect();
    assert_eq!(files, ["DataDir/before-recovery-1"]);

    std::fs::remove_dir_all(node.dir().join("data/before-recovery-1")).unwrap();
    wait_for_status(&node, rev, "it is no longer named", |status| remaining(status, "files").is_empty()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sled_and_a_removed_member_are_named_and_a_new_member_gets_no_erased_data() {
    let mut cluster = Cluster::start_with(3, settings("sled")).await;
    let leader = cluster.leader().await;
    let removed = cluster.followers().await[0];
    save_person(&cluster.nodes[leader]).await;
    cluster.nodes[removed].kill();

    let node = &cluster.nodes[leader];
    let rev = Method::Purge.erase(node).await;
    node.post("/api/cluster/deregister", json!({"node": cluster.nodes[removed].id})).await.ok();
    let status = wait_until_complete(node, rev).await;
    assert_eq!(remaining(&status, "member")[0]["node"], cluster.nodes[removed].id);
    assert_eq!(remaining(&status, "store").len(), 2, "{status}");
    assert!(!is_found_in(node, VALUE, "data/log"));

    cluster.add("node4", member_config("node4", false)).start().await;
    cluster.register(3).await;
    let status = wait_until_complete(&cluster.nodes[leader], rev).await;
    assert_eq!(member(&status, &cluster.nodes[3])["done"], true);
    assert!(search(&cluster.nodes[3], VALUE).is_empty());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "writes 1 GB to each of three nodes"]
async fn soak_an_idle_cluster_of_a_gigabyte_is_clean_within_minutes() {
    let cluster = Cluster::start_with(3, json!({"StorageEngine": "fjall"})).await;
    let node = &cluster.nodes[cluster.leader().await];
    save_person(node).await;
    let megabytes = std::env::var("JETTRA_CLEANUP_MB").map_or(1_000, |text| text.parse::<u64>().unwrap());
    let started = Instant::now();
    for batch in 0..megabytes {
        save_filler(node, batch, 1_000, 1).await;
    }
    node.post(&format!("/api/doc?{PEOPLE}"), json!({"_id": ID, "card": VALUE, "visits": 3})).await.ok();
    for node in &cluster.nodes {
        until(node, "/api/dbs", "the member has caught up", |_| true).await;
    }
    println!("writing {megabytes} MB took {:.1} s", started.elapsed().as_secs_f64());
    assert_found_in_store_and_log(node, VALUE);

    let started = Instant::now();
    let rev = Method::ById.erase(node).await;
    println!("the erasure returned after {:.1} s", started.elapsed().as_secs_f64());
    let status = eventually(1_800 * SECOND, "the cleanup is complete", async || {
        let status = node.try_get(&format!("/api/history/cleanup?rev={rev}")).await?.success()?;
        if status["complete"] == true { Ok(status) } else { Err(status.to_string()) }
    })
    .await;
    println!("it was complete after {:.1} s; the target is 300 s: {status}", started.elapsed().as_secs_f64());
    cluster.nodes.iter().for_each(|node| assert_clean(node, &[]));
}
