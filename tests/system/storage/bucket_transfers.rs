//! A long upload or download continues through errors, throttling and a rotation of the keys.
//!
//! Every process here has both keys and a loopback endpoint, so that it contacts no other address.

use base64::Engine as _;
use serde_json::json;

use super::bucket_keys::{node_with_key_file, set_key};
use super::continuous::URL;
use super::retention::{SCHEDULE, doctor_says, next_copy, node_with};
use crate::bucket::{Bucket, KEY};
use crate::common::{LIMIT, Node, eventually};
use crate::requests::until;

const SECOND_PART: &str = "partNumber=2";
/// The number of attempts after which the S3 client itself gives up.
const CLIENT_ATTEMPTS: usize = 5;

/// Schedules a backup of two parts, of which the second fails.
async fn start_failing_upload(node: &Node, bucket: &Bucket) {
    let mut random = blake3::Hasher::new().finalize_xof();
    let mut bytes = vec![0; 450_000];
    for _ in 0..20 {
        random.fill(&mut bytes);
        let text = base64::engine::general_purpose::STANDARD.encode(&bytes);
        node.post("/api/doc?db=shop&col=c", json!({ "text": text })).await.ok();
    }

    bucket.reject(SECOND_PART, 503, "SlowDown");
    node.put(SCHEDULE, json!({ "every": "1h", "to": URL })).await.ok();
    is_retried(bucket, SECOND_PART).await;
}

/// Waits until a request has been sent more often than the S3 client alone would.
async fn is_retried(bucket: &Bucket, request: &str) {
    let wanted = bucket.requests(request) + CLIENT_ATTEMPTS + 1;
    eventually(2 * LIMIT, "the request is retried", async || match bucket.requests(request) {
        count if count >= wanted => Ok(()),
        count => Err(count.to_string()),
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_keeps_its_parts_through_an_outage_and_a_rotation() {
    let root = tempfile::tempdir().unwrap();
    let bucket = Bucket::start().await;
    let node = node_with_key_file(&bucket, root.path()).await;
    start_failing_upload(&node, &bucket).await;

    // The old key is revoked before the file has the new one.
    bucket.revoke(KEY);
    doctor_says(&node, "is retrying an upload").await;
    bucket.end_rejections();
    set_key(&node, &format!("{KEY}NEW"));

    let file = next_copy(&node, "").await;
    assert_eq!([bucket.requests("?uploads"), bucket.requests("partNumber=1")], [1, 1]);
    let original = std::fs::read(node.dir().join("data/backups").join(&file)).unwrap();
    assert!(bucket.files().contains(&(format!("shop/{file}"), original.into())));
    until(&node, "/api/cluster/doctor", "the finding ends", |found| !found.to_string().contains("could not copy"))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failing_upload_is_aborted_when_the_schedule_names_another_folder() {
    let root = tempfile::tempdir().unwrap();
    let bucket = Bucket::start().await;
    let node = node_with(&bucket, root.path()).await;
    start_failing_upload(&node, &bucket).await;

    bucket.reject("/backups/shop/_scheduled", 500, "InternalError");
    node.patch(SCHEDULE, json!({ "to": "s3://backups/other" })).await.ok();
    is_retried(&bucket, "PUT /backups/other/_scheduled").await;
    assert!(bucket.requests("DELETE /backups/shop/_scheduled") > 0);

    bucket.end_rejections();
    let file = next_copy(&node, "").await;
    assert_eq!(bucket.names(".zip"), [format!("other/{file}")]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_continues_with_the_new_keys() {
    let root = tempfile::tempdir().unwrap();
    let bucket = Bucket::start().await;
    let mut node = node_with_key_file(&bucket, root.path()).await;
    node.put(SCHEDULE, json!({ "every": "1h", "to": URL })).await.ok();
    let download = format!("GET /backups/shop/{}", next_copy(&node, "").await);
    node.kill();

    bucket.reject(&download, 503, "SlowDown");
    let rotate = async {
        is_retried(&bucket, &download).await;
        bucket.revoke(KEY);
        bucket.end_rejections();
        set_key(&node, &format!("{KEY}NEW"));
    };
    let variables = [("AWS_ACCESS_KEY_ID", ""), ("AWS_ACCESS_KEY_ID_FILE", "key")];
    let (output, ()) = tokio::join!(bucket.run(node.dir(), &["restore", URL, "--data-dir", "new"], &variables), rotate);
    assert!(output.status.success(), "{output:?}");
}
