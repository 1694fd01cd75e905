//! Changes of single fields of the backup schedule, and the warnings about parts that were turned off.

use serde_json::{Value, json};

use super::continuous::URL;
use super::retention::{SCHEDULE, doctor_says, node_with};
use crate::bucket::Bucket;
use crate::common::{LIMIT, Node, eventually};

fn fields(status: &Value) -> Value {
    ["every", "keep", "to", "continuous", "removeUploaded"].iter().map(|name| status[name].clone()).collect()
}

async fn metric_is(node: &Node, wanted: u64) {
    eventually(2 * LIMIT, "the metric counts the warnings", async || {
        let count = node.metric::<u64>("jettra_backup_turned_off").await?;
        if count == wanted { Ok(()) } else { Err(count.to_string()) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_patch_changes_only_the_named_fields() {
    let root = tempfile::tempdir().unwrap();
    let bucket = Bucket::start().await;
    let node = node_with(&bucket, root.path()).await;
    for invalid in [r#"{"continuous":true}"#, r#"{"removeUploaded":true}"#, r#"{"keep":0}"#, r#"{"to":null}"#] {
        node.patch(SCHEDULE, invalid).await.error("bad_request");
    }

    let first = node.patch(SCHEDULE, json!({ "every": "1h", "to": URL })).await.ok();
    assert_eq!(fields(&first), json!(["1h", 28, URL, null, null]));

    let changes = [r#"{"keep":200}"#, r#"{"every":"2h"}"#, r#"{"continuous":true}"#, r#"{"removeUploaded":true}"#];
    let requests = changes.iter().cycle().take(32).map(|change| node.patch(SCHEDULE, change));
    for response in futures_util::future::join_all(requests).await {
        assert_eq!(response.ok()["warnings"], Value::Null);
    }

    let suspended = node.patch(SCHEDULE, json!({ "every": null })).await.ok();
    assert_eq!(suspended["warnings"], json!(["scheduled backups were turned off"]));
    let resumed = node.patch(SCHEDULE, json!({ "every": "3h" })).await.ok();
    assert_eq!(fields(&resumed), json!(["3h", 200, URL, true, true]));
    assert_eq!(resumed["warnings"], Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn turning_backups_off_is_reported_until_it_is_acknowledged() {
    let root = tempfile::tempdir().unwrap();
    let bucket = Bucket::start().await;
    let node = node_with(&bucket, root.path()).await;
    node.put(SCHEDULE, json!({ "every": "1h", "to": URL, "continuous": true })).await.ok();

    // The shell of 0.2.0 sends this.
    let reply = node.put(SCHEDULE, json!({ "every": "1h", "keep": null, "to": URL })).await.ok();
    assert_eq!(reply["warnings"], json!(["the archive of the continuous backup was turned off"]));
    metric_is(&node, 1).await;

    let reply = node.put(SCHEDULE, json!({ "keep": 200 })).await.ok();
    assert_eq!(fields(&reply), json!([null, 200, "dir", null, null]));
    doctor_says(&node, "scheduled backups were turned off; copying backups").await;
    metric_is(&node, 3).await;

    // The change may be intended, so it must not fail a script that checks the cluster's health.
    let report = node.get("/api/cluster/doctor").await.ok();
    assert!(!report["findings"].to_string().contains("turned off"), "{report}");

    assert_eq!(node.patch(SCHEDULE, json!({ "acknowledge": true })).await.ok()["warnings"], Value::Null);
    assert!(!node.get("/api/cluster/doctor").await.ok().to_string().contains("turned off"));
    metric_is(&node, 0).await;
}
