//! The keys with which a cluster continues its backups after a restore to an earlier point.

use std::io::{Cursor, Write as _};
use std::path::Path;

use serde_json::{Value, json};

use super::archive_recovery::{Site, insert};
use super::continuous::{URL, archived};
use super::encryption::Key;
use crate::common::Node;
use crate::compatibility::levels::{old_node, upgrade};
use crate::requests::until;

const SETTINGS: &str = "/api/cluster/settings";
const SCHEDULE: &str = "/api/backup/schedule";

/// Changes settings, and returns the name of the full backup that follows.
async fn rotate(node: &Node, settings: Value) -> String {
    let before = node.get(SCHEDULE).await.ok()["last"].take();
    node.put(SETTINGS, settings).await.ok();
    until(node, SCHEDULE, "the new keys have a backup", |status| status["last"] != before).await;
    archived(node, insert(node, 1).await).await["last"]["file"].as_str().unwrap().to_owned()
}

/// Restores and starts a node. Also returns its settings.
async fn restore(site: &Site, name: &str, arguments: &[&str]) -> (Node, Value) {
    let mut node = site.node(name);
    let data = node.dir().join("data");
    std::fs::remove_dir_all(&data).ok();
    let output = site.run(&[&["restore", "--data-dir", data.to_str().unwrap()], arguments].concat()).await.unwrap();
    node.start().await;
    node.wait_for_readiness(200).await;
    node.catch_up().await;

    let settings = node.get(SETTINGS).await.ok();
    assert_eq!(output.contains("scheduled backups are turned off"), settings["backupEveryMs"].is_null(), "{output}");
    (node, settings)
}

/// Rewrites a backup as version 0.4 writes it, without the keys in its manifest.
fn remove_recorded_keys(path: &Path) {
    let mut old = zip::ZipArchive::new(Cursor::new(std::fs::read(path).unwrap())).unwrap();
    let mut manifest: Value = serde_json::from_reader(old.by_name("manifest.json").unwrap()).unwrap();
    manifest.as_object_mut().unwrap().remove("keys").unwrap();

    let mut new = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for name in ["backup.jettra.age", "users.age", "collections.json.age"] {
        new.raw_copy_file(old.by_name(name).unwrap()).unwrap();
    }
    new.start_file("manifest.json", zip::write::SimpleFileOptions::default()).unwrap();
    new.write_all(manifest.to_string().as_bytes()).unwrap();
    new.set_comment("0".repeat(64)).unwrap();

    let bytes = new.finish().unwrap().into_inner();
    let hashed = &bytes[..bytes.len() - 64];
    std::fs::write(path, [hashed, blake3::hash(hashed).to_hex().as_bytes()].concat()).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_to_before_encryption_uploads_only_encrypted_backups() {
    let site = Site::new().await;
    let mut original = site.archiving_node().await;
    let key = Key::new(original.dir(), "key");
    let point = insert(&original, 1).await;
    archived(&original, point).await;
    rotate(&original, json!({ "backupRecipients": key.public })).await;
    original.kill();

    let (node, _) = restore(&site, "restored", &[URL, "--at", &point.to_string()]).await;
    let file = format!("{URL}/{}", archived(&node, 1).await["last"]["file"].as_str().unwrap());
    assert!(site.restore(&[&file]).await.unwrap_err().contains("no private key was given"));
    assert_eq!(site.restore(&[&file, "--identity", &key.file]).await, Ok(1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_to_before_a_rotation_has_the_newest_keys_or_no_schedule() {
    let site = Site::new().await;
    let mut original = Node::standalone(json!({})).await;
    let [old, new] = ["old", "new"].map(|name| Key::new(original.dir(), name));
    let both = |key: &Key| json!({ "backupRecipients": key.public, "backupUsers": key.public });
    let uses = |settings: &Value, key: &Key| {
        settings["backupRecipients"] == key.public && settings["backupUsers"] == key.public
    };

    original.put(SETTINGS, both(&old)).await.ok();
    original.put(SCHEDULE, json!({ "every": "1h", "continuous": true })).await.ok();
    let folder = original.dir().join("data/backups");
    let first = folder.join(archived(&original, 1).await["last"]["file"].as_str().unwrap());
    let point = insert(&original, 1).await;
    archived(&original, point).await;
    let second = folder.join(rotate(&original, both(&new)).await);
    original.kill();

    let point = point.to_string();
    let at_point = [folder.to_str().unwrap(), "--at", &point, "--identity", &old.file];
    assert!(uses(&restore(&site, "folder", &at_point).await.1, &new));
    assert!(uses(&restore(&site, "file", &[first.to_str().unwrap(), "--identity", &old.file]).await.1, &new));
    assert!(uses(&restore(&site, "asked", &[&at_point[..], &["--old-backup-keys"]].concat()).await.1, &old));

    let needs_the_new_key = async |case: &str| {
        let with_key = [&at_point[..], &["--identity", &new.file]].concat();
        assert!(uses(&restore(&site, &format!("{case}-with"), &with_key).await.1, &new));

        let (node, settings) = restore(&site, &format!("{case}-without"), &at_point).await;
        assert!(settings["backupEveryMs"].is_null(), "{settings}");
        assert!(node.get("/api/cluster/doctor").await.ok()["notices"].to_string().contains("were turned off"));
    };
    remove_recorded_keys(&second);
    needs_the_new_key("unrecorded").await;
    std::fs::remove_file(&second).unwrap();
    needs_the_new_key("archived").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_a_restore_to_a_level_without_encryption_has_the_newest_keys() {
    let root = tempfile::tempdir().unwrap();
    let mut original = old_node(root.path(), 9).await;
    original.put(SCHEDULE, json!({ "every": "1h", "continuous": true })).await.ok();
    let first =
        original.dir().join("data/backups").join(archived(&original, 1).await["last"]["file"].as_str().unwrap());
    upgrade(&mut original).await;
    let key = Key::new(root.path(), "key");
    rotate(&original, json!({ "backupRecipients": key.public })).await;
    original.kill();

    let site = Site::new().await;
    let (_node, settings) = restore(&site, "restored", &[first.to_str().unwrap()]).await;
    assert!(settings["backupRecipients"] == key.public && !settings["backupEveryMs"].is_null(), "{settings}");
}
