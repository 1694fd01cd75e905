//! A listing that is truncated, late or has foreign keys is not taken for lost data. An idle cluster lists rarely.
//!
//! Every process here has both keys and a loopback endpoint, so that it contacts no other address.

use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::json;

use super::archive_recovery::{Site, insert};
use super::continuous::{URL, archived};
use super::retention::{SCHEDULE, doctor_says, next_copy};
use crate::bucket::{Bucket, KEY, Quirk};
use crate::common::{Cluster, LIMIT, Node, SECOND, eventually, member_config};
use crate::requests::wait_for_text;

/// Waits until the archive has been audited on a new listing.
async fn audit(node: &Node, bucket: &Bucket) {
    // A change of the settings makes the node list the bucket again soon.
    let keep = node.get(SCHEDULE).await.ok()["keep"].as_u64().unwrap();
    node.patch(SCHEDULE, json!({ "keep": keep + 1 })).await.ok();

    // A round lists the full backups first, and audits last.
    let rounds = bucket.listings(KEY) + 2;
    eventually(2 * LIMIT, "the node starts two rounds", async || match bucket.listings(KEY) {
        count if count >= rounds => Ok(()),
        count => Err(count.to_string()),
    })
    .await;
}

fn assert_no_alarm(node: &Node) {
    let log = node.log();
    assert!(!["has a gap", "raising an alarm", "is missing"].iter().any(|text| log.contains(text)), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_listing_without_tokens_or_with_foreign_keys_is_read_completely() {
    let site = Site::new().await;
    site.bucket.set_quirk(Quirk::NoToken { honours_start_after: true });
    let mut node = site.archiving_node().await;
    let archive = site.bucket.names("head.json")[0].replace("head.json", "");
    for folder in ["shop/", &archive] {
        for name in ["/README.txt", "/a", "../b", "c&#x1;"] {
            site.bucket.put(&format!("{folder}{name}"));
        }
    }
    for _ in 0..2 {
        archived(&node, insert(&node, 1).await).await;
    }
    audit(&node, &site.bucket).await;
    assert_no_alarm(&node);

    node.kill();
    assert_eq!(site.restore(&[URL]).await, Ok(2));
    assert!(site.bucket.requests("start-after=shop%2F_archive") > 0);

    site.bucket.set_quirk(Quirk::NoToken { honours_start_after: false });
    let error = site.restore(&[URL]).await.unwrap_err();
    assert!(error.contains("ignores start-after") && !error.contains("--at"), "{error}");
    node.start().await;
    doctor_says(&node, "ignores start-after").await;
    assert!(!node.log().contains("has a gap"), "{}", node.log());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_listing_causes_no_gap_and_hides_none() {
    let site = Site::new().await;
    let mut node = site.archiving_node().await;
    site.bucket.delay_listings();
    archived(&node, insert(&node, 1).await).await;

    // The names of the newest segments outlast the process that has uploaded them.
    node.restart().await;
    archived(&node, insert(&node, 1).await).await;
    audit(&node, &site.bucket).await;
    assert_no_alarm(&node);
    assert_eq!(site.restore(&[URL]).await, Ok(2));

    site.bucket.remove(&site.bucket.names(".redo").pop().unwrap());
    audit(&node, &site.bucket).await;
    wait_for_text(&node, "/api/cluster/events", "the archive has a gap").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_listing_that_ends_before_the_named_segments_causes_no_advice_to_discard_writes() {
    let site = Site::new().await;
    let mut node = site.archiving_node().await;
    site.bucket.delay_listings();
    archived(&node, insert(&node, 1).await).await;
    node.kill();

    // A head that a release before 0.7.0 wrote names no segments.
    let (path, head) = site.bucket.files().into_iter().find(|(path, _)| path.ends_with("head.json")).unwrap();
    let mut head: serde_json::Value = serde_json::from_slice(&head).unwrap();
    head.as_object_mut().unwrap().remove("recent").unwrap();
    site.bucket.write(&path, head.to_string().into());

    let error = site.restore(&[URL]).await.unwrap_err();
    assert!(error.contains("has not listed it yet") && !error.contains("--at"), "{error}");
    node.start().await;
    audit(&node, &site.bucket).await;
    assert_no_alarm(&node);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_that_is_listed_late_is_neither_uploaded_again_nor_missing() {
    let site = Site::new().await;
    let mut node = site.node("alone");
    site.bucket.delay_listings();
    node.start().await;
    insert(&node, 1).await;
    node.put(SCHEDULE, json!({ "every": "1h", "to": URL, "removeUploaded": true })).await.ok();
    let file = next_copy(&node, "").await;

    audit(&node, &site.bucket).await;
    assert_no_alarm(&node);
    assert_eq!(site.bucket.requests(&format!("PUT /backups/shop/{file}")), 1);
    assert_eq!(node.get(SCHEDULE).await.ok()["copies"], json!([file]));
    assert_eq!(site.restore(&[&format!("{URL}/{file}")]).await, Ok(1));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes a minute and a half"]
async fn soak_an_idle_cluster_sends_few_requests_and_archives_the_next_write() {
    let bucket = Bucket::start().await;
    let mut cluster = Cluster::unregistered(|n| (n <= 3).then(|| member_config(&format!("node{n}"), n == 1))).await;
    for node in &mut cluster.nodes {
        bucket.admit(node);
        node.start().await;
    }
    cluster.register(1).await;
    cluster.register(2).await;
    cluster.settled().await;
    let leader = &cluster.nodes[cluster.leader().await];
    leader.put(SCHEDULE, json!({ "every": "1h", "to": URL, "continuous": true })).await.ok();
    archived(leader, insert(leader, 1).await).await;

    // The passing of time is the subject here. At the full rate, these nodes would send 88 requests in 40 s.
    tokio::time::sleep(40 * SECOND).await;
    let before = [bucket.requests(""), bucket.requests("PUT")];
    tokio::time::sleep(40 * SECOND).await;
    let requests = bucket.requests("") - before[0];
    let writes = bucket.requests("PUT") - before[1];
    assert!(requests <= 40 && (1..=6).contains(&writes), "{requests} requests, {writes} writes");

    // A member that has paused reads the head for a client. Its time would be up to 30 s old otherwise.
    for node in &cluster.nodes {
        let asked_ms = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis();
        let end_ms = node.get(SCHEDULE).await.ok()["archivedTime"].as_u64().unwrap();
        assert!(u128::from(end_ms) + 12_000 > asked_ms, "{}: {end_ms} at {asked_ms}", node.id);
    }

    let rev = insert(leader, 1).await;
    for node in &cluster.nodes {
        archived(node, rev).await;
    }
}
