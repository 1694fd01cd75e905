//! S3 keys in files are rotated without a restart.
//!
//! Every process here has both keys and a loopback endpoint, so that it contacts no other address.

use std::path::Path;

use serde_json::json;

use super::continuous::{URL, archived};
use super::retention::{SCHEDULE, doctor_says};
use crate::bucket::{Bucket, KEY};
use crate::common::Node;

/// A standalone node that reads its access key from a file.
pub async fn node_with_key_file(bucket: &Bucket, root: &Path) -> Node {
    let mut node = Node::new(root, "alone", json!({}));
    bucket.admit(&mut node);
    set_key(&node, KEY);
    // Even an empty key keeps the S3 client from looking for credentials at another address.
    node.set_env("AWS_ACCESS_KEY_ID", "");
    node.set_env("AWS_ACCESS_KEY_ID_FILE", "key");
    node.start().await;
    node
}

pub fn set_key(node: &Node, key: &str) {
    std::fs::write(node.dir().join("key"), key).unwrap();
}

pub async fn archive_a_write(node: &Node) {
    let rev = node.post("/api/doc?db=shop&col=c", "{}").await.ok()["rev"].as_u64().unwrap();
    archived(node, rev).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn keys_in_files_are_rotated_without_an_alarm() {
    let root = tempfile::tempdir().unwrap();
    let bucket = Bucket::start().await;
    let node = node_with_key_file(&bucket, root.path()).await;
    node.put(SCHEDULE, json!({ "every": "1h", "to": URL, "continuous": true })).await.ok();
    archive_a_write(&node).await;

    // A file that is being written, and a key that the store does not know yet.
    for (key, warning) in [("", "failed to read the S3 keys again"), ("UNKNOWN", "rejects the new S3 keys")] {
        set_key(&node, key);
        archive_a_write(&node).await;
        assert!(node.log().contains(warning), "{}", node.log());
    }

    let new_key = format!("{KEY}NEW");
    set_key(&node, &new_key);
    bucket.revoke(KEY);
    archive_a_write(&node).await;
    assert!(!node.log().contains("raising an alarm"), "{}", node.log());

    // A key that is revoked too early stops the archive only until it is replaced.
    bucket.revoke(&new_key);
    doctor_says(&node, "check AWS_ACCESS_KEY_ID_FILE").await;
    set_key(&node, &format!("{KEY}THIRD"));
    archive_a_write(&node).await;
}
