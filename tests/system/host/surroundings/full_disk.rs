//! Behaviour on a full or nearly full disk.

use std::path::Path;

use serde_json::json;

use crate::common::{LIMIT, Node, SmallDisk, eventually};

/// Asserts that the message reports a full disk at `dir`, and contains no claim of corruption or raw library error.
#[track_caller]
fn assert_reports_full_disk(said: &str, dir: &Path) {
    assert!(
        said.contains("is full") && said.contains(&dir.display().to_string()) && said.contains("free disk space"),
        "{said}"
    );
    assert!(
        !said.contains("repair")
            && !said.contains("damage")
            && !said.contains("corrupt")
            && !said.contains("LogId")
            && !said.contains('{'),
        "{said}"
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root to mount a tmpfs"]
async fn a_disk_that_is_full_to_the_last_byte_ends_the_node_with_its_name_and_loses_nothing() {
    let disk = SmallDisk::new(96);
    let data = disk.path().join("data");
    let root = tempfile::tempdir().unwrap();
    // Vary the free space, since either the log or the store may be the first to run out.
    for (round, left) in [64, 700, 3_000].into_iter().enumerate() {
        let settings = json!({"DataDir": data, "DiskReserveBytes": 0, "LogRetainBytes": 1 << 20});
        let mut node = Node::new(root.path(), &format!("round-{round}"), settings);
        node.configure("NodeID", "alone");
        node.start().await;
        disk.fill(left);
        let text = "x".repeat(20_000);
        let mut acknowledged = Vec::new();
        let mut answers = Vec::new();
        for n in 0..2_000 {
            let id = format!("{round}-{n}");
            match node.try_post("/api/doc?db=shop&col=things&timeout=3", json!({"_id": id, "text": text})).await {
                Ok(answer) if answer.status == 200 => acknowledged.push(id),
                Ok(answer) => answers.push(answer.body),
                Err(_) => break,
            }
        }
        assert_eq!(node.wait_for_exit(LIMIT).await.code(), Some(1), "{}", node.log_tail(5));
        for answer in &answers {
            let message: serde_json::Value = serde_json::from_str(answer).unwrap();
            let message = message["error"]["message"].as_str().unwrap();
            assert!(!message.contains(['{', '(']) || message.contains("may or may not"), "{message}");
            assert!(!message.contains("LogId") && !message.contains("leader_id"), "{message}");
        }
        assert_reports_full_disk(node.log().trim_end().lines().last().unwrap(), &data);
        assert!(!node.log().contains("LogId"), "{}", node.log_tail(20));
        // The disk is still full, so a restart must either report that or serve.
        node.launch();
        let started = eventually(LIMIT, "it starts or says why not", async || {
            if node.has_ended() {
                return Ok(false);
            }
            node.try_get("/livez").await.map(|_| true)
        });
        if !started.await {
            assert_reports_full_disk(node.log().trim_end().lines().last().unwrap(), &data);
        }
        node.kill();
        disk.empty();
        node.start().await;
        for id in &acknowledged {
            node.get(&format!("/api/doc?db=shop&col=things&id={id}")).await.ok();
        }
        node.post("/api/doc?db=shop&col=things", json!({"_id": "goes on"})).await.ok();
        node.delete("/api/cols?database=shop&collection=things").await.ok();
        node.stop_gracefully().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_disk_that_is_nearly_full_can_be_emptied() {
    let mut node = Node::standalone(json!({})).await;
    for id in ["a", "b"] {
        node.post("/api/doc?db=shop&col=things", json!({"_id": id})).await.ok();
    }
    // A reserve of 1 TiB makes the test's disk count as full.
    node.configure("DiskReserveBytes", 1u64 << 40);
    node.restart().await;
    let refused = eventually(LIMIT, "the disk counts as full", async || {
        match node.try_post("/api/doc?db=shop&col=things", json!({"_id": "c"})).await? {
            answer if answer.status == 507 => Ok(answer),
            answer => Err(answer.summary()),
        }
    })
    .await;
    let message = refused.error("storage_full")["message"].as_str().unwrap().to_owned();
    let data = node.dir().join("data").display().to_string();
    assert!(
        message.contains(&data) && message.contains("bytes free") && message.contains("1099511627776"),
        "{message}"
    );
    assert_eq!(node.put("/api/doc?db=shop&col=things&id=a", json!({"_id": "a"})).await.status, 507);
    assert_eq!(node.post("/api/dbs", json!({"name": "other"})).await.status, 507);
    // Operations that free space still work, as do the settings and logins that an operator needs for them.
    node.put("/api/cluster/settings", json!({"maxVersions": 5})).await.ok();
    node.delete("/api/doc?db=shop&col=things&id=a").await.ok();
    node.delete("/api/cols?database=shop&collection=things").await.ok();
    node.post("/api/change-password", json!({"newPassword": "correct horse"})).await.ok();
    let login = json!({"username": "admin", "password": "correct horse"});
    let token = node.post("/api/login", login).await.ok()["token"].as_str().unwrap().to_owned();
    node.authorize(token);
    node.delete("/api/dbs?name=shop").await.ok();
    let what = node.get("/api/cluster/doctor").await.ok()["findings"][0]["what"].to_string();
    assert!(what.contains("disk"), "{what}");
}
