//! Encrypted backups and archives.

use std::io::{Cursor, Read as _};
use std::path::Path;

use age::secrecy::ExposeSecret as _;
use serde_json::json;

use super::archive_recovery::Site;
use super::continuous::{URL, archived};
use crate::common::{Cluster, Node};
use crate::requests::until;

/// It is both the text of the documents and the name of their collection.
const SECRET: &str = "confidential";

pub struct Key {
    pub file: String,
    pub public: String,
    pub private: String,
}

impl Key {
    #[expect(deprecated, reason = "most existing age keys are X25519")]
    pub fn new(dir: &Path, name: &str) -> Key {
        let identity = age::x25519::Identity::generate();
        let public = identity.to_public().to_string();
        let private = identity.to_string().expose_secret().to_owned();

        let file = dir.join(name).to_str().unwrap().to_owned();
        std::fs::write(&file, format!("# public key: {public}\n{private}\n")).unwrap();
        Key { file, public, private }
    }
}

async fn encrypt_for(node: &Node, keys: &str) {
    node.put("/api/cluster/settings", json!({ "backupRecipients": keys })).await.ok();
}

async fn save(node: &Node) -> u64 {
    node.post(&format!("/api/doc?db=shop&col={SECRET}"), json!({ "text": SECRET })).await.ok()["rev"].as_u64().unwrap()
}

/// Whether `bytes`, or any zstd frame in them, contain `text`.
fn reveals(bytes: &[u8], text: &str) -> bool {
    let frame_at = |start: usize| {
        let mut content = Vec::new();
        zstd::Decoder::new(Cursor::new(&bytes[start..])).unwrap().single_frame().read_to_end(&mut content).ok();
        content
    };
    let starts = (0..bytes.len()).filter(|start| bytes[*start..].starts_with(&[0x28, 0xb5, 0x2f, 0xfd]));
    starts.map(frame_at).chain([bytes.to_vec()]).any(|part| String::from_utf8_lossy(&part).contains(text))
}

fn any_file_contains(path: &Path, text: &str) -> bool {
    match std::fs::read_dir(path) {
        Ok(mut entries) => entries.any(|entry| any_file_contains(&entry.unwrap().path(), text)),
        Err(_) => String::from_utf8_lossy(&std::fs::read(path).unwrap_or_default()).contains(text),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_encrypted_bucket_has_no_document_text_and_restores_across_a_rotation() {
    let site = Site::new().await;
    let dir = tempfile::tempdir().unwrap();
    let [old, new] = ["old", "new"].map(|name| Key::new(dir.path(), name));
    let mut node = site.node("original");
    node.start().await;

    // This unencrypted backup is retained, but must not be uploaded later.
    save(&node).await;
    node.put("/api/backup/schedule", json!({ "every": "1h" })).await.ok();
    let status = until(&node, "/api/backup/schedule", "a backup exists", |status| status["last"].is_object()).await;
    let plain = node.dir().join("data/backups").join(status["last"]["file"].as_str().unwrap());
    assert!(reveals(&std::fs::read(plain).unwrap(), &format!(r#""text":"{SECRET}""#)));

    // The requests of a client that does not know the setting leave it on.
    node.put("/api/backup/schedule", json!({ "every": null })).await.ok();
    encrypt_for(&node, &old.public).await;
    node.put("/api/cluster/settings", json!({ "maxVersions": 101 })).await.ok();
    node.put("/api/backup/schedule", json!({ "every": "1h", "to": URL, "continuous": true })).await.ok();
    archived(&node, 1).await;
    let before = save(&node).await;
    let first = archived(&node, before).await["last"].take();

    encrypt_for(&node, &new.public).await;
    until(&node, "/api/backup/schedule", "the new key has a backup", |status| status["last"] != first).await;
    let second = archived(&node, save(&node).await).await["last"].take();

    let request =
        |keys: &str| json!({ "archive": true, "from": "shop", "db": "copy", "at": before, "identities": keys });
    assert!(
        node.post("/api/restore", request(&new.private))
            .await
            .error("bad_request")
            .to_string()
            .contains("none of the given")
    );
    node.put("/api/backup/schedule", json!({ "every": null, "to": URL })).await.ok();
    assert_eq!(node.post("/api/restore", request(&old.private)).await.ok()["documents"], 2);
    node.kill();

    for (name, bytes) in site.bucket.files() {
        assert!(!reveals(&bytes, SECRET) && !reveals(&bytes, "shop"), "{name}");
    }
    assert!(site.restore(&[URL]).await.unwrap_err().contains("no private key was given"));
    assert_eq!(site.restore(&[URL, "--identity", &new.file]).await, Ok(3));
    assert_eq!(site.restore(&[URL, "--identity", &old.file, "--at", &before.to_string()]).await, Ok(2));

    // Without the second full backup, one recovery needs both keys.
    site.bucket.remove(&site.bucket.names(second["file"].as_str().unwrap())[0]);
    let target = dir.path().join("data");
    let error = site.run(&["restore", URL, "--identity", &old.file, "--data-dir", target.to_str().unwrap()]).await;
    assert!(error.unwrap_err().contains("none of the given keys") && !target.exists());
    assert_eq!(site.restore(&[URL, "--identity", &old.file, "--identity", &new.file]).await, Ok(3));

    assert!(site.run(&["backup", "verify", URL]).await.unwrap().contains("not checked: the encrypted content"));
    site.run(&["backup", "verify", URL, "--replay"]).await.unwrap_err();
    site.bucket.put(&site.bucket.names(".redo").pop().unwrap());
    assert!(site.run(&["backup", "verify", URL]).await.unwrap_err().contains("corrupt"));
}

#[tokio::test(flavor = "multi_thread")]
async fn any_node_restores_with_a_private_key_and_none_stores_it() {
    let cluster = Cluster::start_with(2, json!({ "LogLevel": "debug" })).await;
    let dir = tempfile::tempdir().unwrap();
    let [key, spare, wrong] = ["key", "spare", "wrong"].map(|name| Key::new(dir.path(), name));
    let owner = &cluster.nodes[0];
    let node = &cluster.nodes[1];

    for mistake in [key.private.clone(), format!("{}\n# {}", key.public, key.private)] {
        let error = node
            .put("/api/cluster/settings", json!({ "backupRecipients": mistake }))
            .await
            .error("bad_request")
            .to_string();
        assert!(error.contains("private key") && !error.contains(&key.private[20..40]), "{error}");
    }
    encrypt_for(node, &format!("{},{}", key.public, spare.public)).await;
    save(node).await;
    let file = owner.post("/api/backup?db=shop", "").await.ok()["file"].as_str().unwrap().to_owned();

    let databases = node.get("/api/dbs").await.ok();
    let request = |keys: &str| json!({ "file": file, "db": "copy", "identities": keys });
    for keys in ["", &wrong.private, &key.private[..60]] {
        assert!(node.post("/api/restore", request(keys)).await.error("bad_request").to_string().contains("key"));
    }
    assert_eq!(node.get("/api/dbs").await.ok(), databases);
    assert_eq!(node.post("/api/restore", request(&key.private)).await.ok()["documents"], 1);

    let with_key = |path: &str, key: &Key| node.request("POST", path).header("X-Jettra-Identities", &key.private);
    let bytes = std::fs::read(owner.dir().join("data/backups").join(&file)).unwrap();
    assert_eq!(node.send(with_key("/api/restore/upload?db=copy", &spare).body(bytes)).await.ok()["documents"], 1);

    let verify = format!("/api/backup/verify?file={file}");
    assert!(node.post(&verify, "").await.ok()["warning"].is_string());
    assert!(node.send(with_key(&verify, &key)).await.ok()["warning"].is_null());
    node.send(with_key(&verify, &wrong)).await.error("bad_request");

    for node in &cluster.nodes {
        assert!(any_file_contains(node.dir(), &key.public), "the search reads the Raft log");
        for secret in [&key, &spare, &wrong].map(|key| &key.private[20..40]) {
            assert!(!any_file_contains(node.dir(), secret) && !node.log().contains(secret));
        }
    }

    encrypt_for(node, "").await;
    assert!(node.get("/api/backup/schedule").await.ok()["warnings"].to_string().contains("encryption"));
}
