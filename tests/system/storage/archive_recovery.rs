//! Restores from an archive after a graceful stop, during an outage and with unreadable files, and its verification.

use serde_json::json;
use tempfile::TempDir;

use super::continuous::{URL, archived};
use crate::bucket::Bucket;
use crate::common::{Cluster, LIMIT, Node, eventually};

/// A bucket, and a directory for nodes and restores.
pub struct Site {
    pub bucket: Bucket,
    root: TempDir,
}

impl Site {
    pub async fn new() -> Site {
        Site { bucket: Bucket::start().await, root: tempfile::tempdir().unwrap() }
    }

    pub fn node(&self, name: &str) -> Node {
        let mut node = Node::new(self.root.path(), name, json!({}));
        self.bucket.admit(&mut node);
        node
    }

    /// A standalone node whose first full backup is in the bucket.
    pub async fn archiving_node(&self) -> Node {
        let mut node = self.node("original");
        node.start().await;
        node.put("/api/backup/schedule", json!({ "every": "1h", "to": URL, "continuous": true })).await.ok();
        archived(&node, 1).await;
        node
    }

    /// Runs `jettra-server`, and returns all of its output.
    pub async fn run(&self, arguments: &[&str]) -> Result<String, String> {
        let output = self.bucket.run(self.root.path(), arguments, &[]).await;
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        if output.status.success() { Ok(text) } else { Err(text) }
    }

    /// Restores into a temporary directory, and returns the number of documents.
    pub async fn restore(&self, arguments: &[&str]) -> Result<u64, String> {
        let dir = tempfile::tempdir_in(self.root.path()).unwrap();
        let output = self.run(&[&["restore", "--data-dir", dir.path().to_str().unwrap()], arguments].concat()).await?;
        Ok(output.split_once("one member: ").unwrap().1.split(' ').next().unwrap().parse().unwrap())
    }
}

/// Inserts documents one by one, and returns the last revision.
pub async fn insert(node: &Node, count: u64) -> u64 {
    let mut rev = 0;
    for _ in 0..count {
        rev = node.post("/api/doc?db=shop&col=c", json!({ "by": node.id })).await.ok()["rev"].as_u64().unwrap();
    }
    rev
}

#[tokio::test(flavor = "multi_thread")]
async fn a_graceful_stop_archives_the_last_writes_or_says_that_it_could_not() {
    let site = Site::new().await;
    let mut node = site.archiving_node().await;
    insert(&node, 20).await;
    assert!(node.stop_gracefully().await.0.success());
    assert_eq!(site.restore(&[URL]).await, Ok(20));
    assert!(node.log().contains("all writes are archived"), "{}", node.log_tail(10));

    site.bucket.interrupt("head.json", usize::MAX);
    node.start().await;
    let rev = insert(&node, 1).await;
    assert!(node.stop_gracefully().await.0.success());
    assert!(node.log().contains("the last writes may not be archived"), "{}", node.log_tail(10));

    site.bucket.interrupt("head.json", 0);
    node.start().await;
    archived(&node, rev).await;
    assert_eq!(site.restore(&[URL]).await, Ok(21));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_stops_without_a_drain_archives_its_last_writes() {
    let site = Site::new().await;
    let folder = site.root.path().join("shared");
    let mut cluster = Cluster::start_with(3, json!({ "BackupDir": folder, "DrainMs": 0 })).await;
    cluster.nodes[0].put("/api/backup/schedule", json!({ "every": "1h", "continuous": true })).await.ok();
    archived(&cluster.nodes[0], 1).await;

    insert(&cluster.nodes[1], 20).await;
    futures_util::future::join_all(cluster.nodes.iter_mut().map(Node::stop_gracefully)).await;
    assert_eq!(site.restore(&["shared"]).await, Ok(20));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_outlasts_an_outage_and_advises_an_earlier_point_only_after_a_loss() {
    let site = Site::new().await;
    let mut node = site.archiving_node().await;
    archived(&node, insert(&node, 3).await).await;
    node.kill();
    let segment = site.bucket.names(".redo").pop().unwrap();

    for part in ["list-type", ".zip", "head.json", &segment] {
        // The S3 client itself gives up after five attempts.
        site.bucket.interrupt(part, 5);
        assert_eq!(site.restore(&[URL]).await, Ok(3), "{part}");
    }

    site.bucket.interrupt(&segment, usize::MAX);
    let error = site.restore(&[URL, "--retry-for", "0s"]).await.unwrap_err();
    assert!(error.contains("run the command again") && !error.contains("--at"), "{error}");

    site.bucket.remove(&segment);
    let error = site.restore(&[URL]).await.unwrap_err();
    assert!(error.contains("is missing") && error.contains("--at"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unreadable_backup_stops_a_restore_or_verification_only_if_it_is_needed() {
    let site = Site::new().await;
    let mut node = site.node("alone");
    node.start().await;
    insert(&node, 2).await;
    node.put("/api/backup/schedule", json!({ "every": "1h", "to": URL })).await.ok();
    let copied = async || site.bucket.names(".zip").pop().ok_or_else(String::new);
    let file = eventually(LIMIT, "a backup is copied", copied).await;
    node.kill();

    for (year, is_needed) in [(2001, false), (2999, true)] {
        let cold = format!("{}_{year}0101000000.zip", file.rsplit_once('_').unwrap().0);
        site.bucket.copy(&file, &cold);
        site.bucket.deny(&cold);

        let verified = site.run(&["backup", "verify", URL]).await;
        assert_eq!(verified.is_err(), is_needed, "{verified:?}");
        assert!(verified.unwrap_or_else(|error| error).contains(&cold));
        assert_eq!(site.restore(&[URL]).await.ok(), (!is_needed).then_some(2));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn verification_lists_its_checks_and_a_replay_finds_a_record_that_does_not_apply() {
    let mut node = Node::standalone(json!({})).await;
    node.put("/api/backup/schedule", json!({ "every": "1h", "continuous": true })).await.ok();
    archived(&node, 1).await;
    insert(&node, 1).await;
    node.stop_gracefully().await;

    let site = Site::new().await;
    let folder = node.dir().join("data/backups");
    let verify = ["backup", "verify", folder.to_str().unwrap(), "--scratch-dir", ".", "--replay"];
    assert!(site.run(&verify).await.unwrap().contains("checked: a restore into a scratch directory"));

    // Append a revision that is linked and checksummed correctly, but states a wrong digest of the catalog.
    let mut entries = std::fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap().path());
    let archive = entries.find(|path| path.is_dir()).unwrap();
    let head: serde_json::Value = serde_json::from_slice(&std::fs::read(archive.join("head.json")).unwrap()).unwrap();
    let [rev, time, link] = [&head["rev"], &head["time"], &head["fingerprint"]["chain"]].map(|n| n.as_u64().unwrap());
    let effect = |kind: u8, target: u64| [&[kind][..], &target.to_be_bytes(), &[0; 6]].concat();
    let record = [time.to_be_bytes().to_vec(), effect(7, link), effect(5, 2)].concat();
    let framed = [&(record.len() as u32).to_be_bytes()[..], &record].concat();
    let content = [vec![1], zstd::encode_all(&framed[..], 1).unwrap()].concat();
    let name = format!("{0:016}-{0:016}-{time}-{link:016x}-{1}.redo", rev + 1, &blake3::hash(&record).to_hex()[..16]);
    let checksum = blake3::hash(&[name.as_bytes(), &content].concat());
    std::fs::write(archive.join(name), [&content[..], checksum.as_bytes()].concat()).unwrap();

    assert!(site.run(&verify[..5]).await.unwrap().contains("not checked: whether a restore succeeds"));
    assert!(site.run(&verify).await.unwrap_err().contains("does not match its digest"));
    assert_eq!(std::fs::read_dir(site.root.path()).unwrap().count(), 0, "the scratch directory is deleted");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_archive_without_a_full_backup_is_listed_and_can_be_removed() {
    let site = Site::new().await;
    let mut node = Node::standalone(json!({ "BackupDir": site.root.path() })).await;
    node.put("/api/backup/schedule", json!({ "every": "1h", "continuous": true })).await.ok();
    archived(&node, 1).await;
    node.kill();
    let orphan = site.root.path().join("_archive_0a1b2c3d");
    std::fs::create_dir(&orphan).unwrap();
    std::fs::write(orphan.join("head.json"), "{}").unwrap();

    assert!(site.run(&["backup", "inspect", "."]).await.unwrap().contains("--cluster 0a1b2c3d"));
    assert_eq!(site.restore(&["."]).await, Ok(0));
    site.run(&["backup", "remove", ".", "--cluster", "0a1b2c3d"]).await.unwrap();
    assert!(!site.run(&["backup", "inspect", "."]).await.unwrap().contains("0a1b2c3d"));
}
