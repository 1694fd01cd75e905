//! Malformed S3 variables and responses become errors and findings, and never stop a node.
//!
//! Every process here has both keys and a loopback endpoint, so that it contacts no other address.

use serde_json::json;

use super::continuous::{URL, archived};
use super::retention::{SCHEDULE, cause_gap, doctor_says, next_copy, node_with};
use crate::bucket::{Bucket, KEY, Quirk};
use crate::requests::until;

#[tokio::test(flavor = "multi_thread")]
async fn a_malformed_s3_variable_is_named_and_stops_no_node() {
    let root = tempfile::tempdir().unwrap();
    let bucket = Bucket::start().await;
    let mut node = node_with(&bucket, root.path()).await;
    let policy = json!({ "every": "1h", "to": URL, "continuous": true });
    node.put(SCHEDULE, &policy).await.ok();
    archived(&node, 1).await;

    let key = format!("{KEY}\n");
    for (name, value) in [("AWS_ACCESS_KEY_ID", &*key), ("AWS_ENDPOINT_URL_S3", &bucket.url["http://".len()..])] {
        bucket.admit(&mut node);
        node.set_env(name, value);
        node.restart().await;
        doctor_says(&node, name).await;
        node.post("/api/doc?db=shop&col=c", "{}").await.ok();
        assert!(node.put(SCHEDULE, &policy).await.error("bad_request").to_string().contains(name));

        let output = bucket.run(root.path(), &["backup", "inspect", URL], &[(name, value)]).await;
        assert_eq!(output.status.code(), Some(2));
        assert!(String::from_utf8_lossy(&output.stderr).contains(name), "{output:?}");
    }

    node.put("/api/cluster/settings", json!({ "backupTo": "s3://back ups" })).await.error("bad_request");
    assert!(!node.log().contains("panicked"), "{}", node.log());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_malformed_listing_is_reported_and_stops_no_node() {
    let run = async |quirk, finding| {
        let root = tempfile::tempdir().unwrap();
        let bucket = Bucket::start().await;
        let node = node_with(&bucket, root.path()).await;
        node.put(SCHEDULE, json!({ "every": "1h", "to": URL })).await.ok();

        bucket.set_quirk(quirk);
        doctor_says(&node, finding).await;
        assert_eq!(bucket.run(root.path(), &["backup", "inspect", URL], &[]).await.status.code(), Some(2));

        // An empty token ends a listing.
        bucket.set_quirk(Quirk::LastToken(String::new()));
        next_copy(&node, "").await;
        until(&node, "/api/cluster/doctor", "the finding ends", |found| !found.to_string().contains(finding)).await;
    };

    tokio::join!(
        run(Quirk::LastToken("0".to_owned()), "repeats a continuation token"),
        run(Quirk::LastToken("x".repeat(70_000)), "uri too long"),
        run(Quirk::EndlessBody, "the response exceeds"),
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gap_is_found_although_an_old_backup_is_unreadable() {
    let root = tempfile::tempdir().unwrap();
    let bucket = Bucket::start().await;
    let node = node_with(&bucket, root.path()).await;
    node.put(SCHEDULE, json!({ "every": "1h", "to": URL })).await.ok();
    let old = next_copy(&node, "").await;
    bucket.deny(&format!("shop/{old}"));

    node.put(SCHEDULE, json!({ "every": "1h", "to": URL, "continuous": true })).await.ok();
    let base = next_copy(&node, &old).await;
    cause_gap(&node, &bucket).await;

    next_copy(&node, &base).await;
    doctor_says(&node, &old).await;
}
