//! Backups, copies and the offline tools, with a member whose data differs from the majority's.

use std::path::{Path, PathBuf};

use serde_json::json;

use super::continuous::{URL, archived};
use crate::bucket::Bucket;
use crate::common::{Cluster, LIMIT, Node, eventually, member_config, run_to_end};
use crate::requests::until;

/// These have the same CRC-32, so the log does not notice if one replaces the other.
pub const RIGHT: &str = "plumless";
pub const WRONG: &str = "buckeroo";

/// The document of `collection` that one member gets wrong.
pub fn document(collection: &str) -> String {
    format!("/api/doc?db=shop&col={collection}&id=1")
}

/// Makes a stopped node apply `wrong` where the others applied `right`.
pub fn alter_log(node: &Node, right: &str, wrong: &str) {
    let data = node.dir().join("data");
    for entry in std::fs::read_dir(data.join("log")).unwrap() {
        let path = entry.unwrap().path();
        let mut bytes = std::fs::read(&path).unwrap();
        if let Some(at) = bytes.windows(right.len()).position(|window| window == right.as_bytes()) {
            bytes[at..at + wrong.len()].copy_from_slice(wrong.as_bytes());
            std::fs::write(path, bytes).unwrap();
        }
    }
    std::fs::remove_dir_all(data.join("state")).unwrap();
}

/// A directory at this path keeps a node from recording that it must fetch the state.
fn request_to_fetch(node: &Node) -> PathBuf {
    node.dir().join("data/refetch.json")
}

/// Writes a document to `collection`, which `node` gets wrong, and waits for a quarantine that the node cannot end.
pub async fn quarantine(node: &mut Node, collection: &str) {
    std::fs::create_dir(request_to_fetch(node)).unwrap();
    let path = document(collection);
    let body = |value: &str| json!({ "collection": collection, "value": value }).to_string();
    eventually(LIMIT, "the document is written", async || node.try_put(&path, body(RIGHT)).await?.success()).await;
    node.catch_up().await;

    node.stop_gracefully().await;
    alter_log(node, body(RIGHT).trim_matches(['{', '}']), body(WRONG).trim_matches(['{', '}']));
    node.start().await;
    eventually(LIMIT, "the member is in quarantine", async || {
        let response = node.try_get(&path).await?;
        if response.body.contains("differs") { Ok(()) } else { Err(response.body) }
    })
    .await;
}

/// Runs the server with the words of `command`, checks its exit code, and returns its output.
pub async fn run(root: &Path, command: &str, code: i32) -> String {
    let output = run_to_end(root, &command.split(' ').collect::<Vec<_>>()).await;
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(code), "{command}: {printed}");
    printed
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quarantined_directory_becomes_a_new_cluster_only_on_request() {
    let mut cluster = Cluster::start(3).await;
    let root = cluster.nodes[0].dir().parent().unwrap().to_owned();
    quarantine(&mut cluster.nodes[2], "prices").await;

    // Of the two directories that remain, only the quarantined one has the last write.
    cluster.nodes[1].stop_gracefully().await;
    eventually(LIMIT, "a write is acknowledged", async || {
        cluster.nodes[0].try_put("/api/doc?db=shop&col=orders&id=last", "{}").await?.success()
    })
    .await;
    cluster.nodes[2].stop_gracefully().await;
    cluster.nodes[0].kill();

    for command in ["recover --apply node3/data", "clone node3/data", "salvage node3/data --into alone"] {
        assert!(run(&root, command, 2).await.contains("--accept-quarantined"));
    }
    for command in ["recover node2/data node3/data", "recover --apply node2/data node3/data"] {
        assert!(run(&root, command, 2).await.contains("salvage node2/data node3/data"));
    }
    assert!(run(&root, "recover node3/data node1/data", 0).await.contains("the best candidate is node1/data"));

    assert!(run(&root, "salvage node3/data --into wrong --accept-quarantined", 0).await.contains("known to be wrong"));

    run(&root, "salvage node2/data node3/data --into combined", 0).await;
    std::fs::remove_dir_all(root.join("node2/data")).unwrap();
    std::fs::rename(root.join("combined"), root.join("node2/data")).unwrap();
    run(&root, "recover --apply node3/data --accept-quarantined", 0).await;

    for (node, value) in cluster.nodes[1..].iter_mut().zip([RIGHT, WRONG]) {
        node.start().await;
        node.wait_for_readiness(200).await;
        assert_eq!(node.get(&document("prices")).await.ok()["value"], value);
        node.get("/api/doc?db=shop&col=orders&id=last").await.ok();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn scheduled_backups_and_the_archive_wait_for_a_sound_member() {
    let bucket = Bucket::start().await;
    let mut cluster = Cluster::unregistered(|n| (n <= 3).then(|| member_config(&format!("node{n}"), n == 1))).await;
    for node in &mut cluster.nodes {
        bucket.admit(node);
        node.start().await;
    }
    cluster.register(1).await;
    cluster.register(2).await;
    cluster.settled().await;

    // Two members that are wrong about different collections are a majority, so one of them leads.
    let [sound, second, third] = &mut cluster.nodes[..] else { unreachable!() };
    quarantine(second, "prices").await;
    quarantine(third, "stock").await;
    sound.kill();

    let schedule = json!({ "every": "1h", "to": URL, "continuous": true });
    let set_schedule = async || second.try_put("/api/backup/schedule", &schedule).await?.success();
    eventually(LIMIT, "the schedule is set", set_schedule).await;
    let write = async || second.try_put("/api/doc?db=shop&col=orders&id=last", "{}").await?.success();
    let rev = eventually(LIMIT, "a write is acknowledged", write).await["rev"].as_u64().unwrap();
    until(second, "/api/cluster/events", "the backup is rejected", |events| {
        let events = events.to_string();
        events.contains("failed to create a scheduled backup") && events.contains("is in quarantine, because")
    })
    .await;

    // A node that stops uploads the rest of its backlog, whether or not it leads.
    for node in [&mut *second, &mut *third] {
        node.stop_gracefully().await;
        assert!(node.log().contains("the last writes may not be archived"), "{}", node.log_tail(20));
    }
    assert_eq!(bucket.names(""), [""; 0]);

    for node in [&mut *sound, second, third] {
        node.start().await;
    }
    assert_eq!(archived(sound, rev).await["last"]["node"], "node1");

    let root = tempfile::tempdir().unwrap();
    let mut restored = Node::new(root.path(), "restored", json!({}));
    let output = bucket.run(restored.dir(), &["restore", URL, "--data-dir", "data"], &[]).await;
    assert!(output.status.success(), "{output:?}");
    bucket.admit(&mut restored);
    restored.start().await;
    restored.wait_for_readiness(200).await;
    for collection in ["prices", "stock"] {
        assert_eq!(restored.get(&document(collection)).await.ok()["value"], RIGHT);
    }
    restored.get("/api/doc?db=shop&col=orders&id=last").await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn no_statement_copies_a_quarantined_collection_and_its_member_repairs_itself() {
    let mut cluster = Cluster::start(3).await;
    quarantine(&mut cluster.nodes[2], "prices").await;
    let [sound, _, damaged] = &cluster.nodes[..] else { unreachable!() };

    let path = "/api/command?db=shop&consistency=local";
    for (target, command) in [
        ("replaced", "db.prices.aggregate([{$out: 'replaced'}])"),
        ("merged", "db.prices.aggregate([{$merge: 'merged'}])"),
        ("joined", "db.none.aggregate([{$unionWith: 'prices'}, {$out: 'joined'}])"),
        ("selected", "INSERT INTO selected (_id, value) SELECT _id, value FROM prices"),
    ] {
        let rejected = damaged.post(path, json!({ "command": command })).await;
        assert!(rejected.status == 503 && rejected.body.contains("differs"), "{command}: {}", rejected.body);

        sound.post(path, json!({ "command": command })).await.ok();
        assert_eq!(sound.get(&document(target)).await.ok()["value"], RIGHT, "{command}");
    }

    std::fs::remove_dir(request_to_fetch(damaged)).unwrap();
    let repaired = async || damaged.try_get(&document("prices")).await?.success();
    assert_eq!(eventually(LIMIT, "the member has fetched the state", repaired).await["value"], RIGHT);
    cluster.digests_agree().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_check_or_report_reads_a_quarantined_collection() {
    let mut cluster = Cluster::start(3).await;
    quarantine(&mut cluster.nodes[2], "prices").await;
    let [sound, _, damaged] = &cluster.nodes[..] else { unreachable!() };

    let ttl_index = json!({ "db": "shop", "col": "prices", "field": "until", "expireAfterSeconds": 60 });
    let update = json!({ "command": "UPDATE prices SET value = 'new' WHERE _id = '1'" });
    for (path, body) in [
        ("/api/index?dry_run=true", ttl_index),
        ("/api/import?db=shop&col=prices&format=ndjson&mode=merge&dry_run=true", json!({ "_id": "1", "more": 1 })),
        ("/api/import?db=shop&col=prices&format=ndjson&mode=insert", json!({ "_id": "2", "value": "other" })),
        ("/api/command?db=shop&strict=true", update),
    ] {
        let rejected = damaged.post(path, &body).await;
        assert!(rejected.status == 503 && rejected.body.contains("differs"), "{path}: {}", rejected.body);

        sound.post(path, &body).await.ok();
    }

    // The member still takes these requests for other collections.
    damaged.post("/api/import?db=shop&col=orders&format=ndjson&mode=insert", json!({ "_id": "1" })).await.ok();
}
