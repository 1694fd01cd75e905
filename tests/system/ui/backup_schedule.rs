//! The form of the backup schedule in a real browser.

use serde_json::json;

use crate::browser::Browser;
use crate::bucket::Bucket;
use crate::common::Node;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn the_schedule_form_drops_no_field_and_shows_what_was_turned_off() {
    let root = tempfile::tempdir().unwrap();
    let bucket = Bucket::start().await;
    let mut node = Node::new(root.path(), "alone", json!({}));
    bucket.admit(&mut node);
    node.start().await;
    let policy = json!({ "every": "90m", "to": "s3://backups/shop", "continuous": true, "removeUploaded": true });
    node.put("/api/backup/schedule", &policy).await.ok();

    let browser = Browser::open(&node.url()).await;
    browser.run("location.hash = '#/backups'").await;
    browser.press("#backups", "Schedule").await;
    browser.fill("#backup-keep", "7").await;
    browser.press("dialog", "Save").await;
    browser.shows("#backup-plan", "retaining 7 backups").await;
    let saved = node.get("/api/backup/schedule").await.ok();
    for (field, value) in policy.as_object().unwrap() {
        assert_eq!(saved[field], *value, "{field}");
    }

    node.patch("/api/backup/schedule", json!({ "continuous": false })).await.ok();
    browser.shows("#backup-warnings", "continuous backup was turned off").await;
    browser.press("#backup-warnings", "This is intended").await;
    browser.is_gone("#backup-warnings:not([hidden])").await;

    bucket.reject("DELETE", 403, "AccessDenied");
    browser.press("#backups", "Schedule").await;
    browser.press("dialog", "Save").await;
    browser.shows("#backups", "s3:DeleteObject").await;
}
