//! Backups are deleted only on confirmed settings, and only if the others cover the requested period.

use std::path::Path;

use serde_json::{Value, json};

use super::continuous::{URL, archived};
use crate::bucket::{Bucket, KEY};
use crate::common::{Cluster, LIMIT, Node, eventually, member_config, run_to_end};
use crate::requests::until;

pub const SCHEDULE: &str = "/api/backup/schedule";

/// A standalone node with access to `bucket`.
pub async fn node_with(bucket: &Bucket, root: &Path) -> Node {
    let mut node = Node::new(root, "alone", json!({}));
    bucket.admit(&mut node);
    node.start().await;
    node
}

/// Waits until a backup other than `previous` is the last and is in the bucket, and returns its name.
pub async fn next_copy(node: &Node, previous: &str) -> String {
    let is_copied = |status: &Value| {
        let file = &status["last"]["file"];
        file != previous && status["copies"].as_array().is_some_and(|copies| copies.contains(file))
    };
    until(node, SCHEDULE, "a new backup is copied", is_copied).await["last"]["file"].as_str().unwrap().to_owned()
}

pub async fn doctor_says(node: &Node, text: &str) {
    until(node, "/api/cluster/doctor", text, |diagnosis| diagnosis.to_string().contains(text)).await;
}

/// Archives a write, and deletes all segments.
pub async fn cause_gap(node: &Node, bucket: &Bucket) {
    let rev = node.post("/api/doc?db=shop&col=c", "{}").await.ok()["rev"].as_u64().unwrap();
    archived(node, rev).await;
    bucket.names(".redo").iter().for_each(|segment| bucket.remove(segment));
}

/// The name of a backup of the same cluster as `file`, from the start of `year`.
pub fn from_year(file: &str, year: u32) -> String {
    format!("_scheduled_{}_{year}0101000000.zip", file.split('_').nth(2).unwrap())
}

/// Stores a file on the node and in the bucket.
fn plant(node: &Node, bucket: &Bucket, file: &str) {
    std::fs::write(node.dir().join("data/backups").join(file), "").unwrap();
    bucket.put(&format!("shop/{file}"));
}

/// Whether a file is on the node, and whether it is in the bucket.
fn exists(node: &Node, bucket: &Bucket, file: &str) -> [bool; 2] {
    [node.dir().join("data/backups").join(file).exists(), !bucket.names(file).is_empty()]
}

async fn expires(node: &Node, bucket: &Bucket, file: &str) {
    eventually(2 * LIMIT, "the backup expires", async || match exists(node, bucket, file) {
        [false, false] => Ok(()),
        found => Err(format!("{found:?}")),
    })
    .await;
}

/// Waits until the node with the access key `key` has acted on a new listing of the backups.
async fn full_round(bucket: &Bucket, key: &str) {
    let wanted = bucket.listings(key) + 2;
    eventually(2 * LIMIT, "the node lists the bucket twice", async || match bucket.listings(key) {
        count if count >= wanted => Ok(()),
        count => Err(count.to_string()),
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_with_outdated_settings_deletes_and_uploads_nothing() {
    let bucket = Bucket::start().await;
    let mut cluster = Cluster::unregistered(|n| (n <= 3).then(|| member_config(&format!("node{n}"), n == 1))).await;
    for node in &mut cluster.nodes {
        bucket.admit(node);
        node.start().await;
    }
    cluster.register(1).await;
    cluster.register(2).await;
    cluster.settled().await;

    cluster.nodes[0].put(SCHEDULE, json!({ "every": "1h", "keep": 1, "to": URL })).await.ok();
    let file = next_copy(&cluster.nodes[0], "").await;
    let maker = cluster.nodes.iter().position(|node| exists(node, &bucket, &file)[0]).unwrap();
    cluster.nodes[maker].stop_gracefully().await;

    let leader = &cluster.nodes[cluster.leader_other_than(maker).await];
    leader.put(SCHEDULE, json!({ "every": "1h", "keep": 6, "to": URL })).await.ok();
    leader.post("/api/cluster/deregister", json!({ "node": cluster.nodes[maker].id })).await.ok();
    let old = from_year(&file, 2020);
    plant(&cluster.nodes[maker], &bucket, &old);
    bucket.remove(&format!("shop/{file}"));

    // First the leader rejects the node, and then there is no leader to ask.
    for case in ["REMOVED", "ALONE"] {
        let key = format!("{KEY}{case}");
        let node = &mut cluster.nodes[maker];
        node.set_env("AWS_ACCESS_KEY_ID", &key);
        node.start().await;
        full_round(&bucket, &key).await;

        assert_eq!(exists(node, &bucket, &old), [true, true], "{case}");
        assert_eq!(exists(node, &bucket, &file), [true, false], "{case}");
        cluster.nodes.iter_mut().for_each(Node::kill);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn gaps_in_the_archive_displace_no_older_backup() {
    let root = tempfile::tempdir().unwrap();
    let bucket = Bucket::start().await;
    let node = node_with(&bucket, root.path()).await;
    node.put(SCHEDULE, json!({ "every": "1d", "keep": 2, "to": URL, "continuous": true })).await.ok();
    let first = next_copy(&node, "").await;

    let [expired, needed] = [2020, 2021].map(|year| from_year(&first, year));
    let dir = node.dir().join("data/backups");
    std::fs::hard_link(dir.join(&first), dir.join(&needed)).unwrap();
    bucket.copy(&format!("shop/{first}"), &format!("shop/{needed}"));
    cause_gap(&node, &bucket).await;
    let second = next_copy(&node, &first).await;

    plant(&node, &bucket, &expired);
    expires(&node, &bucket, &expired).await;
    assert_eq!(exists(&node, &bucket, &needed), [true, true]);

    cause_gap(&node, &bucket).await;
    doctor_says(&node, "interrupted 2 times").await;
    let status = node.get(SCHEDULE).await.ok();
    assert_eq!(status["copies"], json!([needed, first, second]));
    assert_eq!(status["next"].as_u64().unwrap() - status["last"]["time"].as_u64().unwrap(), 86_400_000 / 64);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_omitted_keep_deletes_nothing_until_it_is_acknowledged() {
    let root = tempfile::tempdir().unwrap();
    let bucket = Bucket::start().await;
    let node = node_with(&bucket, root.path()).await;
    node.put(SCHEDULE, json!({ "every": "1h", "keep": 120, "to": URL })).await.ok();
    let file = next_copy(&node, "").await;
    (1990..2018).for_each(|year| plant(&node, &bucket, &from_year(&file, year)));
    // The event log does not know this one, so another process has written it.
    let foreign = format!("shop/{}", from_year(&file, 2999));
    bucket.put(&foreign);

    let reply = node.put(SCHEDULE, json!({ "every": "1h", "to": URL })).await.ok();
    full_round(&bucket, KEY).await;
    assert_eq!(exists(&node, &bucket, &from_year(&file, 1990)), [true, true]);
    assert!(reply["keep"] == 28 && reply["warnings"].to_string().contains("from 120 to 28"), "{reply}");

    node.patch(SCHEDULE, json!({ "acknowledge": true })).await.ok();
    expires(&node, &bucket, &from_year(&file, 1990)).await;
    assert_eq!(bucket.names(".zip").len(), 29);
    assert_eq!(bucket.names(&foreign).len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_archive_that_was_turned_off_expires_with_its_backups() {
    let root = tempfile::tempdir().unwrap();
    let bucket = Bucket::start().await;
    let node = node_with(&bucket, root.path()).await;
    node.put(SCHEDULE, json!({ "every": "1h", "keep": 1, "to": URL, "continuous": true })).await.ok();
    next_copy(&node, "").await;
    let rev = node.post("/api/doc?db=shop&col=c", "{}").await.ok()["rev"].as_u64().unwrap();
    archived(&node, rev).await;

    node.put(SCHEDULE, json!({ "every": "1h", "keep": 1, "to": URL })).await.ok();
    full_round(&bucket, KEY).await;
    let restored = bucket.run(root.path(), &["restore", URL, "--data-dir", "copy"], &[]).await;
    assert!(String::from_utf8_lossy(&restored.stdout).contains("1 document "), "{restored:?}");

    node.put(SCHEDULE, json!({ "every": "10s", "keep": 1, "to": URL })).await.ok();
    eventually(LIMIT, "the archive expires", async || match bucket.names("_archive_") {
        names if names.is_empty() => Ok(()),
        names => Err(format!("{names:?}")),
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drill_is_restored_without_the_schedule() {
    let root = tempfile::tempdir().unwrap();
    let original = Node::standalone(json!({})).await;
    original.put(SCHEDULE, json!({ "every": "1h", "continuous": true })).await.ok();
    original.post("/api/doc?db=shop&col=c", "{}").await.ok();
    archived(&original, 1).await;
    let file = original.post("/api/backup", "").await.ok()["file"].take();
    let path = original.dir().join("data/backups").join(file.as_str().unwrap());

    let mut drill = Node::new(root.path(), "drill", json!({}));
    let arguments = ["restore", path.to_str().unwrap(), "--data-dir", "data", "--no-schedule"];
    let output = run_to_end(drill.dir(), &arguments).await;
    assert!(output.status.success(), "{output:?}");
    drill.start().await;

    let status = until(&drill, SCHEDULE, "the node is ready", |_| true).await;
    assert_eq!(status, json!({ "every": null, "keep": 0, "to": "dir", "last": null, "next": null }));
    assert_eq!(drill.get("/api/count?db=shop&col=c").await.ok()["count"], 1);
}
