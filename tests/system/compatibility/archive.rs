//! This version continues the archive of a release's continuous backup, and shares it with the last release.

use serde_json::json;

use super::released::{Release, V0_3, V0_7};
use crate::common::{Node, process};
use crate::storage::archive_forks::{copy_of, reported_timeline};
use crate::storage::archive_recovery::{Site, insert};
use crate::storage::continuous::{URL, archived};

/// A node of a release with two archived documents.
async fn released_node(site: &Site, release: &'static Release) -> Node {
    let mut node = site.node("alone");
    node.run_program(Some(release.server().await));
    node.start().await;
    node.put("/api/backup/schedule", json!({ "every": "1h", "to": URL, "continuous": true })).await.ok();
    archived(&node, 1).await;
    archived(&node, insert(&node, 2).await).await;
    node
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_8e58ecf0_archive_continues_through_a_rollback_and_an_upgrade() {
    let release = &V0_7;
    let site = Site::new().await;
    let mut node = released_node(&site, release).await;
    for program in [None, Some(release.server().await), None] {
        node.run_program(program);
        node.restart().await;
        archived(&node, insert(&node, 2).await).await;
    }

    let mut restore = process::async_command(release.server().await);
    restore.args(["restore", URL, "--data-dir", "old"]).current_dir(node.dir()).envs(site.bucket.environment());
    let output = restore.output().await.unwrap();
    assert!(String::from_utf8_lossy(&output.stdout).contains(" 8 documents"), "{output:?}");

    node.post("/api/cluster/upgrade", "").await.ok();
    archived(&node, insert(&node, 2).await).await;
    assert_eq!(site.bucket.names(".zip").len(), 1);
    assert_eq!(site.restore(&[URL]).await, Ok(10));
    let report = site.run(&["backup", "verify", URL, "--replay"]).await.unwrap();
    assert!(!report.contains("before feature level 10"), "{report}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_2094C82A names its binary"]
async fn soak_released_an_unchained_archive_continues_after_the_upgrade() {
    let site = Site::new().await;
    let mut node = released_node(&site, &V0_3).await;
    node.run_program(None);
    node.restart().await;
    node.wait_for_readiness(200).await;
    archived(&node, insert(&node, 2).await).await;

    assert_eq!(site.bucket.names(".zip").len(), 1);
    assert_eq!(site.restore(&[URL]).await, Ok(4));
    let report = site.run(&["backup", "verify", URL, "--replay"]).await.unwrap();
    assert!(report.contains("before feature level 10"), "{report}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_2094C82A names its binary"]
async fn soak_released_a_fork_of_an_unchained_archive_starts_a_timeline() {
    let site = Site::new().await;
    let mut original = released_node(&site, &V0_3).await;
    original.kill();
    let mut copy = copy_of(&site, &original, "copy");
    original.start().await;
    archived(&original, insert(&original, 10).await).await;
    original.kill();

    copy.start().await;
    let timeline = reported_timeline(&copy).await;
    archived(&copy, insert(&copy, 20).await).await;

    assert_eq!(site.restore(&[URL, "--timeline", "initial"]).await, Ok(12));
    assert_eq!(site.restore(&[URL, "--timeline", &timeline]).await, Ok(22));
}
