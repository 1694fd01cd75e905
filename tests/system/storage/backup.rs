//! Creating backups during writes, verifying them, and restoring them.

use std::io::Cursor;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::bucket::{Bucket, KEY, READER};
use crate::common::{Cluster, LIMIT, Node, direct_client, eventually, run_to_end};
use base64::Engine as _;
use futures_util::future::join_all;
use serde_json::{Value, json};

/// Returns the documents and indexes of the test collections in `db`, for comparison.
async fn all(node: &Node, db: &str) -> Vec<String> {
    let mut shown = Vec::new();
    for col in ["c", "names", "_rules"] {
        shown.push(node.get(&format!("/api/query?db={db}&col={col}&limit=0")).await.body);
        let mut indexes = node.get(&format!("/api/index?db={db}&col={col}")).await.ok();
        indexes.as_array_mut().unwrap().sort_by_key(|index| index["name"].to_string());
        shown.push(indexes.to_string());
    }
    shown
}

async fn fill(node: &Node) {
    let documents: Vec<Value> = (0..3_000).map(|n| json!({ "_id": format!("{n:04}"), "n": n, "of": n % 7 })).collect();
    node.post("/api/docs?db=db1&col=c", Value::from(documents)).await.ok();
    node.post("/api/index", r#"{"database":"db1","collection":"c","field":"of,n"}"#).await.ok();
    node.post("/api/docs?db=db1&col=names", r#"[{"_id":"a","at":"x"},{"_id":"b","at":"y"}]"#).await.ok();
    node.post("/api/doc?db=db1&col=_rules", r#"{"_id":"r","names":[{"at":{"type":"unique"}}]}"#).await.ok();
    node.put("/api/doc?db=db1&col=c&id=0001", r#"{"n":1,"of":1,"x":1.50}"#).await.ok();
    node.delete("/api/doc?db=db1&col=c&id=0002").await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_comes_back_as_it_was_on_any_node_and_in_one_step() {
    let cluster = Cluster::start(3).await;
    let [one, two, three] = [0, 1, 2].map(|n| &cluster.nodes[n]);
    fill(one).await;
    let before = all(one, "db1").await;

    // A backup taken during writes is a consistent snapshot at its revision.
    let is_over = &AtomicBool::new(false);
    let writers = (0..4).map(|writer| async move {
        let mut n = 0;
        while !is_over.load(Ordering::Relaxed) {
            n += 1;
            three.put(&format!("/api/doc?db=db2&col=c&id={writer}"), json!({ "n": n })).await.ok();
        }
    });
    let taking = async {
        let made = one.send(one.request("POST", "/api/backup?db=db1").timeout(LIMIT)).await.ok();
        is_over.store(true, Ordering::Relaxed);
        made
    };
    let (made, _) = tokio::join!(taking, join_all(writers));
    let file = made["file"].as_str().unwrap().to_owned();
    assert!(file.starts_with("db1_20") && file.ends_with(".zip") && made["rev"].is_u64(), "{made}");

    for node in &cluster.nodes {
        assert_eq!(node.get("/api/backups").await.ok(), json!([file]));
        let checked = node.post(&format!("/api/backup/verify?file={file}"), "").await.ok();
        assert_eq!((&checked["status"], &checked["documents"]), (&json!("verified"), &json!(3_002)));
    }

    // Restore under a new name first, and then over the original database.
    let restored = two.post("/api/restore", json!({ "file": file, "db": "copy" })).await.ok();
    assert_eq!(restored, json!({ "status": "restored", "documents": 3_002, "versions": "left out" }));
    assert_eq!(all(three, "copy").await, before);
    one.post("/api/docs?db=db1&col=c", r#"[{"_id":"later"},{"_id":"0003","n":null}]"#).await.ok();
    one.delete("/api/cols?database=db1&collection=names").await.ok();
    three.post("/api/restore", json!({ "file": file, "db": "db1" })).await.ok();
    // Each restore produces one audit entry, however many steps it took.
    eventually(LIMIT, "the audit log has both", async || {
        let log = one.try_get("/api/query?db=_system&col=_audit&limit=0").await?.success()?;
        let restored = log.as_array().unwrap().iter().filter(|entry| entry["action"] == "restore_db").count();
        assert!(!log.to_string().contains("restoring."), "{log}");
        if restored == 2 { Ok(()) } else { Err(log.to_string()) }
    })
    .await;
    for node in &cluster.nodes {
        assert_eq!(all(node, "db1").await, before);
    }
    let names = one.get("/api/dbs").await.ok();
    assert!(!names.to_string().contains("restoring"), "{names}");
    one.post("/api/doc?db=db1&col=names", r#"{"at":"x"}"#).await.error("conflict");

    // A backup can be downloaded, also by range, and uploaded again.
    let url = format!("{}/api/backup/download?file={file}", one.url());
    let client = direct_client();
    let whole = client.get(&url).send().await.unwrap();
    assert_eq!(whole.headers()["content-type"], "application/zip");
    let whole = whole.bytes().await.unwrap();
    let half = whole.len() / 2;
    let rest = client.get(&url).header("range", format!("bytes={half}-")).send().await.unwrap();
    assert_eq!(rest.status().as_u16(), 206);
    assert!(rest.bytes().await.unwrap() == whole[half..]);
    let sent = two.request("POST", "/api/restore/upload?db=sent").body(whole.to_vec()).timeout(LIMIT);
    assert!(two.send(sent).await.ok()["file"].as_str().unwrap().starts_with("uploaded_"));
    assert_eq!(all(one, "sent").await, before);

    // A flipped bit is detected anywhere in the file, and the corrupt file is not used.
    let path = one.dir().join("data/backups").join(&file);
    for at in [0, 40, whole.len() / 3, half, whole.len() - 100, whole.len() - 30, whole.len() - 1] {
        let mut damaged = whole.to_vec();
        damaged[at] ^= 1;
        std::fs::write(&path, damaged).unwrap();
        let told = one.post(&format!("/api/backup/verify?file={file}"), "").await;
        assert_eq!(told.status, 409, "byte {at}: {}", told.summary());
        one.post("/api/restore", json!({ "file": file, "db": "db1" })).await.error("bad_request");
    }
    assert_eq!(all(one, "db1").await, before);

    three.delete(&format!("/api/backup?file={file}")).await.ok();
    one.get(&format!("/api/backup/download?file={file}")).await.error("not_found");
    for wrong in ["../x", ".hidden", "a/b", ""] {
        one.get(&format!("/api/backup/download?file={wrong}")).await.error("bad_request");
    }
    one.post("/api/backup?db=nothing", "").await.error("not_found");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_of_all_becomes_a_new_cluster() {
    let node = Node::standalone(json!({ "distributed": false })).await;
    fill(&node).await;
    node.post("/api/doc?db=other&col=c", r#"{"_id":"o"}"#).await.ok();
    let before = (all(&node, "db1").await, node.get("/api/versions?db=db1&col=c&id=0001").await.ok());
    let rev = node.get("/api/doc?db=db1&col=c&id=0001").await.header("etag");
    let made = node.send(node.request("POST", "/api/backup").timeout(LIMIT)).await.ok();
    let file = node.dir().join("data/backups").join(made["file"].as_str().unwrap());
    let bytes = std::fs::read(&file).unwrap();
    assert_eq!(made["digest"], *String::from_utf8_lossy(&bytes[bytes.len() - 64..]));
    let file = file.to_str().unwrap();

    let dir = tempfile::tempdir().unwrap();
    let told = run_to_end(dir.path(), &["backup", "verify", file]).await;
    assert!(told.status.success() && String::from_utf8_lossy(&told.stdout).contains("is intact"), "{told:?}");
    let told = run_to_end(dir.path(), &["backup", "inspect", file]).await;
    assert!(String::from_utf8_lossy(&told.stdout).contains("names"), "{told:?}");

    let mut new = Node::new(dir.path(), "again", json!({ "distributed": true, "Bootstrap": true }));
    let data = new.dir().join("data");
    std::fs::remove_dir_all(&data).ok();
    let data = data.to_str().unwrap();
    let told = run_to_end(dir.path(), &["restore", file, "--data-dir", data, "--node-id", "again"]).await;
    assert!(told.status.success(), "{told:?}");
    let again = run_to_end(dir.path(), &["restore", file, "--data-dir", data]).await;
    assert!(String::from_utf8_lossy(&again.stderr).contains("is not empty"), "{again:?}");
    new.start().await;
    assert_eq!((all(&new, "db1").await, new.get("/api/versions?db=db1&col=c&id=0001").await.ok()), before);
    assert_eq!(new.get("/api/doc?db=db1&col=c&id=0001").await.header("etag"), rev);
    let cluster = |shown: Value| shown["clusterId"].clone();
    assert_ne!(cluster(new.get("/api/cluster").await.ok()), cluster(node.get("/api/cluster").await.ok()));
    let written = new.post("/api/doc?db=db1&col=c", "{}").await.ok();
    assert!(written["rev"].as_u64() > node.post("/api/doc?db=db1&col=c", "{}").await.ok()["rev"].as_u64());
    new.restart().await;
    assert_eq!(new.get("/api/count?db=db1&col=c").await.ok()["count"], 3_000);
    // As in the guide's restore drill, a node that runs on a different port can immediately be stopped by its URL.
    new.kill();
    new.move_port();
    new.start().await;
    new.post("/api/cluster/stop", json!({ "node": new.url(), "force": true })).await.ok();
    assert!(new.wait_for_exit(LIMIT).await.success());
}

#[tokio::test(flavor = "multi_thread")]
async fn backups_are_made_by_themselves_and_a_failure_is_told() {
    let cluster = Cluster::start(3).await;
    let node = &cluster.nodes[0];
    fill(node).await;
    let none = node.get("/api/backup/schedule").await.ok();
    assert_eq!((&none["every"], &none["last"]), (&Value::Null, &Value::Null));
    for (wrong, told) in [
        (r#"{"every":"soon"}"#, "6h"),
        (r#"{"every":"1s"}"#, "10000 ms"),
        (r#"{"every":"6h","to":"/mnt"}"#, "s3://bucket"),
        (r#"{"every":"6h","keep":100000}"#, "1000"),
    ] {
        let error = node.put("/api/backup/schedule", wrong).await.error("bad_request");
        assert!(error["message"].as_str().unwrap().contains(told), "{error}");
    }

    // Make backups fail by putting a regular file in place of the directory.
    for one in &cluster.nodes {
        std::fs::write(one.dir().join("data/backups"), "").unwrap();
    }
    let set = node.put("/api/backup/schedule", r#"{"every":"10s","keep":1}"#).await.ok();
    assert_eq!((&set["every"], &set["keep"]), (&json!("10s"), &json!(1)));
    eventually(LIMIT, "the doctor says that no backup is made", async || {
        let told = node.get("/api/cluster/doctor").await.ok();
        let told = told["findings"].to_string();
        if told.contains("failed to create a scheduled backup") { Ok(()) } else { Err(told) }
    })
    .await;
    for one in &cluster.nodes {
        std::fs::remove_file(one.dir().join("data/backups")).unwrap();
    }

    // Scheduled backups then succeed. Only the newest is retained, and the leader makes none.
    let leader = cluster.leader().await;
    let mut seen: Vec<String> = Vec::new();
    eventually(3 * LIMIT, "two backups are made, and one is kept", async || {
        let told = node.get("/api/backup/schedule").await.ok();
        if let Some(file) = told["last"]["file"].as_str()
            && !seen.iter().any(|one| one == file)
        {
            seen.push(file.to_owned());
        }
        let kept = node.get("/api/backups").await.ok();
        let is_so = seen.len() > 1 && kept == json!([seen.last()]);
        if is_so { Ok(()) } else { Err(format!("{seen:?}, {kept}")) }
    })
    .await;
    let healthy = async || {
        let told = node.get("/api/cluster/doctor").await.ok()["findings"].to_string();
        if told.contains("backup") { Err(told) } else { Ok(()) }
    };
    eventually(LIMIT, "the doctor is content", healthy).await;
    let last = node.get("/api/backup/schedule").await.ok()["last"].clone();
    assert_ne!(last["node"], cluster.nodes[leader].id.as_str(), "{last}");
    node.post("/api/restore", json!({ "file": last["file"], "db": "copy", "from": "db1" })).await.ok();
    assert_eq!(all(node, "copy").await, all(node, "db1").await);
    let ended = node.put("/api/backup/schedule", r#"{"every":null}"#).await.ok();
    assert_eq!(ended["every"], Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn one_collection_comes_back_beside_the_others() {
    let cluster = Cluster::start(3).await;
    let [one, two, _] = [0, 1, 2].map(|n| &cluster.nodes[n]);
    fill(one).await;
    let made = one.send(one.request("POST", "/api/backup").timeout(LIMIT)).await.ok();
    let file = made["file"].as_str().unwrap();
    let shown = |db: &str, col: &str| format!("/api/query?db={db}&col={col}&limit=0");
    let before = two.get(&shown("db1", "c")).await.body;
    two.post("/api/command?db=db1", r#"{"command":"DELETE FROM c WHERE TRUE"}"#).await.ok();

    let wanted = json!({ "file": file, "db": "db1", "col": "c", "as": "c_before" });
    let restored = two.post("/api/restore", &wanted).await.ok();
    assert_eq!(restored, json!({ "status": "restored", "documents": 2_999, "versions": "left out" }));
    assert_eq!(two.get(&shown("db1", "c_before")).await.body, before);
    assert_eq!(two.get("/api/count?db=db1&col=c").await.ok()["count"], 0);
    assert_eq!(two.get("/api/index?db=db1&col=c_before").await.ok()[0]["name"], "of,n");
    // A collection can also be restored into another database under its own name.
    two.post("/api/restore", json!({ "file": file, "db": "other", "from": "db1", "col": "c" })).await.ok();
    assert_eq!(two.get(&shown("other", "c")).await.body, before);

    // Concurrent restores do not interfere with each other.
    let again = |name: &str| json!({ "file": file, "db": name, "from": "db1" });
    let (one_way, other_way) = (again("twice"), again("twice"));
    let (first, second) = tokio::join!(one.post("/api/restore", &one_way), two.post("/api/restore", &other_way));
    assert_eq!(first.ok()["documents"], second.ok()["documents"]);
    assert_eq!(two.get(&shown("twice", "c")).await.body, before);

    // An existing collection is not overwritten. For an unknown collection, the error lists those in the backup.
    let error = two.post("/api/restore", &wanted).await.error("conflict");
    assert!(error["message"].as_str().unwrap().contains("c_before"), "{error}");
    let error = two.post("/api/restore", json!({ "file": file, "db": "db1", "col": "d" })).await.error("not_found");
    assert!(error["message"].as_str().unwrap().contains("names"), "{error}");
    two.post("/api/restore", json!({ "file": file, "db": "db1", "as": "d" })).await.error("bad_request");
    let cols = two.get("/api/dbs/db1/cols").await.ok().to_string();
    assert!(!cols.contains("restoring"), "{cols}");

    // A backup of one database cannot be used to restore, and thereby empty, a different one.
    let made = one.send(one.request("POST", "/api/backup?db=other").timeout(LIMIT)).await.ok();
    for wanted in [json!({ "db": "twice", "from": "twice" }), json!({ "db": "x", "from": "twice", "col": "c" })] {
        let mut wanted = wanted;
        wanted["file"] = made["file"].clone();
        let error = two.post("/api/restore", wanted).await.error("not_found");
        assert!(error["message"].as_str().unwrap().contains("it contains other"), "{error}");
    }
    assert_eq!(two.get(&shown("twice", "c")).await.body, before);
    one.post("/api/backup?db=_system", "").await.error("bad_request");
}

#[tokio::test(flavor = "multi_thread")]
async fn backups_are_copied_to_a_bucket_and_the_newest_stay_there() {
    let bucket = Bucket::start().await;
    let mut node = Node::standalone(json!({})).await;
    fill(&node).await;
    let plan = json!({ "every": "10s", "keep": 1, "to": "s3://backups/shop" });
    for (name, value) in [
        ("AWS_ENDPOINT_URL", bucket.url.as_str()),
        ("AWS_ALLOW_HTTP", "true"),
        ("AWS_ACCESS_KEY_ID", "somebody"),
        ("AWS_SECRET_ACCESS_KEY", "secret"),
    ] {
        node.set_env(name, value);
    }
    node.restart().await;
    let refused = node.put("/api/backup/schedule", &plan).await.error("bad_request");
    assert!(refused["message"].as_str().unwrap().contains("s3://backups/shop"), "{refused}");

    // Without write access to the bucket, local backups continue and the doctor reports the failed copies.
    node.set_env("AWS_ACCESS_KEY_ID", READER);
    node.restart().await;
    assert_eq!(node.put("/api/backup/schedule", &plan).await.ok()["to"], "s3://backups/shop");
    eventually(2 * LIMIT, "the doctor says that backups are not copied", async || {
        let told = node.try_get("/api/cluster/doctor").await?.success()?.to_string();
        if told.contains("could not copy its backups") { Ok(()) } else { Err(told) }
    })
    .await;
    assert_ne!(node.get("/api/backups").await.ok(), json!([]), "they are made nevertheless");
    node.set_env("AWS_ACCESS_KEY_ID", KEY);
    node.restart().await;

    let mut seen: Vec<String> = Vec::new();
    eventually(2 * LIMIT, "two backups are copied, and one is kept", async || {
        let files = bucket.files();
        let names: Vec<&str> = files.iter().filter_map(|(name, _)| name.strip_prefix("shop/")).collect();
        if let [name] = names[..]
            && !seen.iter().any(|one| one == name)
        {
            seen.push(name.to_owned());
        }
        if seen.len() > 1 { Ok(()) } else { Err(format!("{names:?}")) }
    })
    .await;
    node.put("/api/backup/schedule", r#"{"every":null}"#).await.ok();
    let (_, copy) = bucket.files().pop().unwrap();
    let sent = node.request("POST", "/api/restore/upload?db=copy&from=db1").body(copy).timeout(LIMIT);
    node.send(sent).await.ok();
    assert_eq!(all(&node, "copy").await, all(&node, "db1").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_of_all_shows_earlier_moments_too() {
    let node = Node::standalone(json!({})).await;
    fill(&node).await;
    node.post("/api/doc?db=db1&col=c", r#"{"_id":"again","n":"old"}"#).await.ok();
    let before = all(&node, "db1").await;
    let rev = node.post("/api/doc?db=other&col=c", r#"{"_id":"o"}"#).await.ok()["rev"].as_u64().unwrap();
    // The pauses ensure that no write has the same millisecond timestamp.
    let pause = std::time::Duration::from_millis(2);
    tokio::time::sleep(pause).await;
    let time = format!("{:.3}", jiff::Timestamp::now());
    tokio::time::sleep(pause).await;

    // Simulate accidental changes, followed by further writes.
    let sql = |text: &str| json!({ "command": text });
    node.post("/api/command?db=db1", sql("UPDATE c SET n = 0 WHERE n < 1000")).await.ok();
    node.post("/api/command?db=db1", sql("DELETE FROM c WHERE n > 2000")).await.ok();
    node.delete("/api/doc?db=db1&col=c&id=again").await.ok();
    node.post("/api/doc?db=db1&col=c", r#"{"_id":"again","n":"new"}"#).await.ok();
    node.post("/api/doc?db=db1&col=c", r#"{"_id":"newer"}"#).await.ok();
    node.post("/api/doc?db=db1&col=later", r#"{"_id":"l"}"#).await.ok();
    node.post("/api/doc?db=young&col=c", r#"{"_id":"y"}"#).await.ok();
    // Drop a rule and its index, and let a TTL index delete documents.
    node.delete("/api/doc?db=db1&col=_rules&id=r").await.ok();
    node.delete("/api/index?db=db1&col=names&name=at").await.ok();
    node.post("/api/command?db=db1", sql("UPDATE c SET n = 1000000000000 WHERE n >= 0")).await.ok();
    node.post("/api/index", r#"{"database":"db1","collection":"c","field":"n","expireAfterSeconds":1}"#).await.ok();
    eventually(LIMIT, "the documents are over", async || {
        let left = node.try_get("/api/count?db=db1&col=c").await?.success()?;
        if left["count"] == 2 { Ok(()) } else { Err(left.to_string()) }
    })
    .await;
    let now = all(&node, "db1").await;
    let made = node.send(node.request("POST", "/api/backup").timeout(LIMIT)).await.ok();
    let one = node.send(node.request("POST", "/api/backup?db=db1").timeout(LIMIT)).await.ok();

    let wanted = |db: &str, at: Value| json!({ "file": made["file"], "db": db, "from": "db1", "at": at });
    for (db, at) in [("by_rev", json!(rev)), ("by_time", json!(time))] {
        node.post("/api/restore", wanted(db, at)).await.ok();
        assert!(all(&node, db).await == before && before != now);
        assert!(!node.get(&format!("/api/dbs/{db}/cols")).await.ok().to_string().contains("later"));
    }
    node.post("/api/restore", wanted("now", made["rev"].clone())).await.ok();
    assert!(all(&node, "now").await == now);
    assert_eq!(node.get("/api/count?db=now&col=later").await.ok()["count"], 1);

    // An unavailable restore point is rejected with the reason.
    let refused = async |file: &Value, at: Value, told: &str| {
        let wanted = json!({ "file": file, "db": "x", "from": "db1", "at": at });
        let message = node.post("/api/restore", wanted).await.body;
        assert!(message.contains(told), "{message}");
    };
    refused(&made["file"], json!("yesterday"), "neither a revision nor a time").await;
    refused(&made["file"], json!(u64::MAX), "created after the restore point").await;
    refused(&made["file"], json!("2999-01-01T00:00:00Z"), "created after the restore point").await;
    refused(&made["file"], json!("2020-01-01T00:00:00Z"), "after that point").await;
    refused(&made["file"], json!(1), "after that point").await;
    let young = json!({ "file": made["file"], "db": "young", "at": time });
    node.post("/api/restore", young).await.error("not_found");
    assert_eq!(node.get("/api/count?db=young&col=c").await.ok()["count"], 1);
    refused(&one["file"], rev.into(), "a backup of all databases").await;
    node.put("/api/cluster/settings", json!({"recoveryWindowMs": 0})).await.ok();
    for n in 0..101 {
        node.put("/api/doc?db=db1&col=c&id=0005", json!({ "n": n })).await.ok();
    }
    let made = node.send(node.request("POST", "/api/backup").timeout(LIMIT)).await.ok();
    refused(&made["file"], rev.into(), "0005").await;
    assert!(!node.get("/api/dbs").await.ok().to_string().contains("\"x\""));
}

#[tokio::test(flavor = "multi_thread")]
async fn users_come_back_with_the_key_that_they_were_sealed_for() {
    let basic = |name: &str, password: &str| {
        format!("Basic {}", base64::engine::general_purpose::STANDARD.encode(format!("{name}:{password}")))
    };
    let mut node = Node::standalone(json!({})).await;
    node.post("/api/doc?db=shop&col=c", r#"{"_id":"x"}"#).await.ok();
    node.post("/api/change-password", r#"{"newPassword":"the admins"}"#).await.ok();
    node.authorize(basic("admin", "the admins"));
    let eva = json!({ "username": "eva", "password": "evas secret", "role": "reader", "allowed_dbs": ["shop"] });
    node.post("/api/users", &eva).await.ok();

    let dir = tempfile::tempdir().unwrap();
    let made = run_to_end(dir.path(), &["backup", "key", "key.txt"]).await;
    assert!(String::from_utf8_lossy(&made.stdout).contains("$(cat key.txt.pub)"), "{made:?}");
    let public = std::fs::read_to_string(dir.path().join("key.txt.pub")).unwrap();
    assert!(!run_to_end(dir.path(), &["backup", "key", "key.txt"]).await.status.success(), "it replaces no key");
    let refused = node.put("/api/cluster/settings", r#"{"backupUsers":"age1"}"#).await.error("bad_request");
    assert!(refused["message"].as_str().unwrap().contains("backup key"), "{refused}");
    node.put("/api/cluster/settings", json!({ "backupUsers": public.trim() })).await.ok();
    let made = node.send(node.request("POST", "/api/backup").timeout(LIMIT)).await.ok();
    let file = node.dir().join("data/backups").join(made["file"].as_str().unwrap());
    let bytes = std::fs::read(&file).unwrap();
    assert!(!bytes.windows(5).any(|part| part == b"\"eva\"") && !bytes.windows(6).any(|part| part == b"argon2"));

    // Without the key, the restored cluster has no users and runs in protected mode.
    for (name, key, status) in [("with", Some("key.txt"), 403), ("without", None, 200)] {
        let mut new = Node::new(dir.path(), name, json!({}));
        let data = new.dir().join("data");
        std::fs::remove_dir_all(&data).ok();
        let mut arguments = vec!["restore", file.to_str().unwrap(), "--data-dir", data.to_str().unwrap()];
        arguments.extend(key.iter().flat_map(|key| ["--users-key", key]));
        let told = run_to_end(dir.path(), &arguments).await;
        assert!(told.status.success() && String::from_utf8_lossy(&told.stdout).contains("2 users"), "{told:?}");
        new.start().await;
        let asked =
            new.anonymous("GET", "/api/doc?db=shop&col=c&id=x").header("authorization", basic("eva", "evas secret"));
        assert_eq!(new.send(asked).await.status, 200);
        let asked = new.anonymous("GET", "/api/backups").header("authorization", basic("eva", "evas secret"));
        assert_eq!(new.send(asked).await.status, status);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_doctor_still_names_a_role_that_outlasted_a_drop_after_a_restore() {
    let mut node = Node::standalone(json!({})).await;
    node.post("/api/change-password", r#"{"newPassword":"the admins"}"#).await.ok();
    node.authorize(format!("Basic {}", base64::engine::general_purpose::STANDARD.encode("admin:the admins")));

    let eva = json!({ "username": "eva", "password": "evas secret", "roles": [{ "role": "read", "db": "shop" }] });
    node.post("/api/doc?db=shop&col=c", "{}").await.ok();
    node.post("/api/users", &eva).await.ok();
    node.delete("/api/dbs?name=shop").await.ok();
    node.post("/api/doc?db=shop&col=c", "{}").await.ok();

    let key = super::encryption::Key::new(node.dir(), "users");
    node.put("/api/cluster/settings", json!({ "backupUsers": key.public })).await.ok();
    let made = node.send(node.request("POST", "/api/backup").timeout(LIMIT)).await.ok();
    let file = format!("old/backups/{}", made["file"].as_str().unwrap());

    node.kill();
    std::fs::rename(node.dir().join("data"), node.dir().join("old")).unwrap();
    let restore = ["restore", &file, "--data-dir", "data", "--node-id", &node.id, "--users-key", &key.file];
    let output = run_to_end(node.dir(), &restore).await;
    assert!(output.status.success(), "{output:?}");

    node.start().await;
    node.catch_up().await;
    let notices = node.get("/api/cluster/doctor").await.ok()["notices"].to_string();
    assert!(notices.contains("created again") && notices.contains("eva"), "{notices}");
}

/// Replaces `old`, the only document in a backup, with `new` of the same length, and recomputes the digest and checksums.
fn forged(file: &[u8], (id, rev): (&str, u64), old: &str, new: &str) -> Vec<u8> {
    let mut zip = zip::ZipArchive::new(Cursor::new(file)).unwrap();
    let mut records = zstd::decode_all(zip.by_name("backup.jettra").unwrap()).unwrap();
    let digest = |body: &str| {
        let hashed = [&(id.len() as u16).to_be_bytes(), id.as_bytes(), &rev.to_be_bytes(), body.as_bytes()].concat();
        blake3::keyed_hash(b"jettradb collection digest, v. 1", &hashed).as_bytes()[..16].to_vec()
    };
    for (old, new) in [(old.into(), new.into()), (digest(old), digest(new))] {
        let at = records.windows(old.len()).position(|bytes| bytes == old).unwrap();
        records[at..at + old.len()].copy_from_slice(&new);
    }
    let checksum = crc_fast::crc32_iso_hdlc(&records[8..records.len() - 12]);
    records[4..8].copy_from_slice(&checksum.to_be_bytes());

    let mut out = zip::ZipWriter::new(Cursor::new(Vec::new()));
    out.start_file("backup.jettra", zip::write::SimpleFileOptions::default()).unwrap();
    zstd::stream::copy_encode(&records[..], &mut out, 1).unwrap();
    out.raw_copy_file(zip.by_name("manifest.json").unwrap()).unwrap();
    out.set_comment("0".repeat(64)).unwrap();
    let out = out.finish().unwrap().into_inner();
    let hashed = &out[..out.len() - 64];
    [hashed, blake3::hash(hashed).to_hex().as_bytes()].concat()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forged_backup_stops_no_node() {
    let folder = tempfile::tempdir().unwrap();
    let node = Node::standalone(json!({ "Host": "127.0.0.1", "BackupDir": folder.path() })).await;
    let (whole, broken) = (r#"{"_id":"a","n":1}"#, r#"{"_id":"a","n":{{"#);
    let rev = node.post("/api/doc?db=db1&col=c", whole).await.number("x-jettra-index");
    let made = node.post("/api/backup?db=db1", "").await.ok();
    let path = folder.path().join(made["file"].as_str().unwrap());
    std::fs::write(&path, forged(&std::fs::read(&path).unwrap(), ("a", rev), whole, broken)).unwrap();

    let refused = node.post("/api/restore", json!({ "file": made["file"], "db": "db1" })).await;
    assert!(refused.status == 400 && refused.body.contains("not valid compact JSON"), "{}", refused.summary());
    assert_eq!(node.get("/api/doc?db=db1&col=c&id=a").await.ok()["n"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_that_was_taken_beside_an_index_that_will_fail_is_restored() {
    let node = Node::standalone(json!({ "Host": "127.0.0.1" })).await;
    // The last document duplicates the first one's `n`, so the unique build fails late.
    let lines: String = (0..=40_000).map(|n| format!("{{\"_id\":\"{n:05}\",\"n\":{}}}\n", n % 40_000)).collect();
    node.post("/api/import?db=db1&col=c&format=ndjson", lines).await.ok();
    let building = node.post("/api/index", r#"{"database":"db1","collection":"c","field":"n","unique":true}"#);
    let taking = async {
        let begun = async || {
            let listed = node.try_get("/api/index?db=db1&col=c").await?.body;
            if listed.contains(r#""n""#) { Ok(()) } else { Err(listed) }
        };
        eventually(LIMIT, "the build has begun", begun).await;
        node.post("/api/backup?db=db1", "").await.ok()
    };
    let (_, made) = tokio::join!(building, taking);
    let restored = node.post("/api/restore", json!({ "file": made["file"], "db": "copy" })).await.ok();
    assert_eq!(restored["documents"], 40_001);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_collection_keeps_its_indexes_where_a_rule_needs_one_of_the_same_name() {
    let node = Node::standalone(json!({ "distributed": false })).await;
    let refers = |field: &str| json!({ field: { "type": "referenced", "collectionreferenced": "users" } });
    node.post("/api/docs?db=shop&col=users", r#"[{"_id":"ann"},{"_id":"bob"}]"#).await.ok();
    let index = |mut index: Value| {
        (index["database"], index["collection"]) = ("shop".into(), "profiles".into());
        node.post("/api/index", index)
    };
    index(json!({ "field": "user", "unique": true })).await.ok();
    index(json!({ "field": "boss", "unique": true, "filter": { "n": 1 } })).await.ok();
    node.post("/api/doc?db=shop&col=_rules", json!({ "profiles": [refers("user"), refers("boss")] })).await.ok();
    node.post("/api/doc?db=shop&col=profiles", r#"{"user":"ann","boss":"bob","n":1}"#).await.ok();
    let file = node.post("/api/backup?db=shop", "").await.ok()["file"].take();
    node.delete("/api/cols?database=shop&collection=profiles").await.ok();

    node.post("/api/restore", json!({ "file": file, "db": "shop", "col": "profiles" })).await.ok();
    for (document, code) in [
        (r#"{"user":"ann"}"#, "conflict"),
        (r#"{"user":"bob","boss":"bob","n":1}"#, "conflict"),
        (r#"{"user":"bob","boss":"eve"}"#, "validation_failed"),
    ] {
        node.post("/api/doc?db=shop&col=profiles", document).await.error(code);
    }
    node.post("/api/doc?db=shop&col=profiles", r#"{"user":"bob","boss":"bob"}"#).await.ok();
}
