//! The key of the users in a backup, across a rotation.

use serde_json::json;

use super::archive_recovery::Site;
use super::encryption::Key;
use crate::requests::until;

const SETTINGS: &str = "/api/cluster/settings";
const SCHEDULE: &str = "/api/backup/schedule";

#[tokio::test(flavor = "multi_thread")]
async fn a_rotation_that_omits_the_users_key_is_reported_until_it_is_completed() {
    let site = Site::new().await;
    let mut node = site.node("original");
    node.start().await;
    let [old, new] = ["old", "new"].map(|name| Key::new(node.dir(), name));
    let names_old = |text: &str| text.contains("backupUsers") && text.contains(&old.public[old.public.len() - 10..]);
    let notices = async || node.get("/api/cluster/doctor").await.ok()["notices"].to_string();

    node.put(SETTINGS, json!({ "backupRecipients": old.public, "backupUsers": old.public })).await.ok();
    assert!(!names_old(&notices().await));
    let rotated = node.put(SETTINGS, json!({ "backupRecipients": new.public })).await;
    assert!(names_old(&rotated.header("x-jettra-warning").unwrap()));
    assert!(names_old(&notices().await));
    assert!(names_old(&node.put(SCHEDULE, json!({ "every": "1h" })).await.ok()["warnings"].to_string()));

    let first = until(&node, SCHEDULE, "a backup exists", |status| status["last"].is_object()).await["last"].take();
    let name = first["file"].as_str().unwrap();
    let folder = node.dir().join("data/backups").display().to_string();
    let file = format!("{folder}/{name}");
    for [task, source] in [["inspect", &file], ["verify", &file], ["verify", &folder]] {
        let output = site.run(&["backup", task, source, "--identity", &new.file]).await.unwrap();
        assert!(names_old(&output), "{output}");
    }
    let verify = node.request("POST", &format!("/api/backup/verify?file={name}"));
    assert!(names_old(&node.send(verify.header("X-Jettra-Identities", &new.private)).await.ok().to_string()));

    node.send(node.request("PATCH", SCHEDULE).body(r#"{"acknowledge":true}"#)).await.ok();
    assert!(!names_old(&notices().await));

    node.put(SETTINGS, json!({ "backupUsers": new.public })).await.ok();
    until(&node, SCHEDULE, "the new key has a backup", |status| status["last"] != first).await;
    let output = site.run(&["backup", "verify", &folder, "--identity", &new.file]).await.unwrap();
    assert!(output.contains("checked: that a given key decrypts the users"), "{output}");
    site.restore(&[&folder, "--identity", &new.file, "--users-key", &new.file]).await.unwrap();
}
