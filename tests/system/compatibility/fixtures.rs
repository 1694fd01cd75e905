//! Data directories and backups written by released binaries. Every later version must open them.
//!
//! `tests/fixtures/<commit>/` holds, for each release:
//!
//! - `<engine>.json.zst`: the files of a data directory, and the responses of the node that wrote it
//! - `backup.zip`: a backup of all databases of the fjall node, with its users encrypted for `users.key`
//!
//! To add a release, update `released.rs`, add the commit to [`RELEASES`] and run `manual_write_fixtures`. Never
//! rewrite the files of an earlier release.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use jettra_server::feature::LEVEL;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::formats::files;
use super::released;
use crate::common::{Answer, LIMIT, Node, eventually, run_to_end};

/// The releases that have fixtures, with the feature level of their data.
const RELEASES: [(&str, u64); 1] = [("a7c10c3", 7)];

const PASSWORD: &str = "a password of the fixture";

/// Reads whose responses must stay the same byte for byte, with their `ETag`.
const DOCUMENT_READS: [&str; 12] = [
    "/api/query?db=shop&col=people&limit=0",
    "/api/query?db=shop&col=orders&limit=0",
    "/api/query?db=shop&col=imported&limit=0",
    "/api/query?db=shop&col=_rules&limit=0",
    "/api/query?db=caf%C3%A9&col=men%C3%BC",
    "/api/doc?db=shop&col=people&id=ann",
    "/api/doc?db=shop&col=people&id=exact",
    "/api/versions?db=shop&col=people&id=ann",
    r#"/api/query?db=shop&col=orders&hint=by_buyer&filter={"buyer":"bob"}&sort={"total":-1}"#,
    r#"/api/query?db=shop&col=orders&hint=tags&filter={"tags":"t3"}"#,
    r#"/api/query?db=shop&col=orders&hint=large&filter={"total":{"$gte":95}}"#,
    r#"/api/query?db=shop&col=orders&hint=coupon&filter={"coupon":"c10"}"#,
];

/// Reads whose responses may gain fields.
const CATALOG_READS: [&str; 6] = [
    "/api/dbs",
    "/api/dbs/shop/cols",
    "/api/index?db=shop&col=people",
    "/api/index?db=shop&col=orders",
    "/api/users",
    "/api/cluster/settings",
];

#[derive(Serialize, Deserialize)]
struct Fixture {
    /// The content of each file of the data directory, in base64.
    files: BTreeMap<PathBuf, String>,
    /// The body and `ETag` of each read, by path.
    reads: BTreeMap<String, (String, Option<String>)>,
}

fn folder(commit: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/fixtures").join(commit)
}

fn load(commit: &str, engine: &str) -> Fixture {
    let file = std::fs::File::open(folder(commit).join(format!("{engine}.json.zst"))).unwrap();
    serde_json::from_slice(&zstd::decode_all(file).unwrap()).unwrap()
}

fn basic(user: &str) -> String {
    format!("Basic {}", BASE64.encode(format!("{user}:{PASSWORD}")))
}

/// The fjall fixture is a cluster of one member; the sled fixture is a standalone node.
fn node(root: &Path, engine: &str) -> Node {
    let config = json!({ "Host": "127.0.0.1", "distributed": engine == "fjall", "Bootstrap": true, "NodeID": "node1" });
    let mut node = Node::new(root, "node1", config);
    node.authorize(basic("admin"));
    node
}

/// Whether `now` has everything that `then` had. Objects may have gained members.
fn includes(now: &Value, then: &Value) -> bool {
    match (now, then) {
        (Value::Object(now), Value::Object(then)) => {
            then.iter().all(|(name, then)| now.get(name).is_some_and(|now| includes(now, then)))
        }
        (Value::Array(now), Value::Array(then)) => {
            now.len() == then.len() && now.iter().zip(then).all(|(now, then)| includes(now, then))
        }
        _ => now == then,
    }
}

async fn assert_reads(node: &Node, fixture: &Fixture) {
    for (path, (body, etag)) in &fixture.reads {
        let response = node.get(path).await;
        if CATALOG_READS.contains(&path.as_str()) {
            let then = serde_json::from_str(body).unwrap();
            assert!(includes(&response.ok(), &then), "{path}\nnow:  {}\nthen: {body}", response.body);
        } else {
            assert_eq!((&response.body, &response.header("etag")), (body, etag), "{path}");
        }
    }
}

/// Asserts that the rules and the unique index of the fixture reject writes to `db`.
async fn assert_constraints(node: &Node, db: &str) {
    let save = async |col: &str, doc: Value| node.post(&format!("/api/doc?db={db}&col={col}"), doc).await;
    save("people", json!({ "email": "ann@example.com" })).await.error("conflict");
    save("orders", json!({ "number": 1, "buyer": "ann", "total": 1 })).await.error("conflict");
    save("orders", json!({ "number": -1, "buyer": "ann", "total": -1 })).await.error("validation_failed");
    save("orders", json!({ "number": -1, "buyer": "nobody", "total": 1 })).await.error("validation_failed");
    save("orders", json!({ "number": -1, "buyer": "ann" })).await.error("validation_failed");
    node.delete(&format!("/api/doc?db={db}&col=people&id=bob")).await.error("conflict");
}

async fn assert_roles(node: &Node) {
    let send = async |user: &str, method: &str, path: &str| -> Answer {
        node.send(node.anonymous(method, path).header("Authorization", basic(user))).await
    };
    send("rita", "GET", "/api/doc?db=shop&col=people&id=ann").await.ok();
    send("rita", "DELETE", "/api/doc?db=shop&col=people&id=absent").await.error("forbidden");
    send("rita", "GET", "/api/count?db=caf%C3%A9&col=men%C3%BC").await.error("forbidden");
    send("will", "DELETE", "/api/doc?db=shop&col=people&id=absent").await.ok();
    node.send(node.anonymous("GET", "/api/dbs")).await.error("unauthorized");
}

async fn opens_and_upgrades(engine: &str) {
    for (commit, level) in RELEASES {
        let (fixture, root) = (load(commit, engine), tempfile::tempdir().unwrap());
        let mut node = node(root.path(), engine);
        let data = node.dir().join("data");
        for (path, content) in &fixture.files {
            let path = data.join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, BASE64.decode(content).unwrap()).unwrap();
        }
        let assert_complete = async |node: &Node, level: u64| {
            assert_reads(node, &fixture).await;
            assert_constraints(node, "shop").await;
            assert_roles(node).await;
            let plan = node.post("/api/cluster/upgrade?dry_run=true", "").await.ok();
            assert_eq!(plan["before"]["featureLevel"], level, "{plan}");
        };
        node.start().await;
        assert_complete(&node, level).await;

        assert_eq!(node.post("/api/cluster/upgrade", "").await.ok()["featureLevel"], LEVEL);
        let order = json!({ "_id": "new", "number": 1000, "buyer": "ann", "total": 1 });
        node.post("/api/doc?db=shop&col=orders", order).await.ok();
        node.delete("/api/doc?db=shop&col=orders&id=new").await.ok();
        node.stop_gracefully().await;
        node.start().await;
        assert_complete(&node, LEVEL).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_fjall_directory_opens_complete_and_its_level_can_be_raised() {
    opens_and_upgrades("fjall").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_sled_directory_opens_complete_and_its_level_can_be_raised() {
    opens_and_upgrades("sled").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_backup_restores_a_cluster_and_a_database() {
    for (commit, _) in RELEASES {
        let (fixture, root) = (load(commit, "fjall"), tempfile::tempdir().unwrap());
        let (backup, key) = (folder(commit).join("backup.zip"), folder(commit).join("users.key"));
        let (backup, key) = (backup.to_str().unwrap(), key.to_str().unwrap());
        let mut node = node(root.path(), "fjall");
        let restore = ["restore", backup, "--data-dir", "data", "--node-id", "node1", "--users-key", key];
        for arguments in [&["backup", "verify", backup][..], &restore] {
            let output = run_to_end(node.dir(), arguments).await;
            assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        }
        node.start().await;
        assert_reads(&node, &fixture).await;
        assert_constraints(&node, "shop").await;
        assert_roles(&node).await;

        let upload = node.request("POST", "/api/restore/upload?db=copy&from=shop");
        node.send(upload.body(std::fs::read(backup).unwrap())).await.ok();
        for (path, (body, _)) in fixture.reads.iter().filter(|(path, _)| path.starts_with("/api/query?db=shop")) {
            assert_eq!(&node.get(&path.replace("db=shop", "db=copy")).await.body, body, "{path}");
        }
        assert_constraints(&node, "copy").await;
    }
}

/// Writes documents, indexes, rules, users and versions. Returns after a restart, so that they are in the engine.
async fn populate(node: &mut Node) {
    node.post("/api/dbs", json!({ "name": "empty", "engine": "JettraEngineStore" })).await.ok();
    node.post("/api/doc?db=caf%C3%A9&col=men%C3%BC", json!({ "_id": "thé", "text": "Ünïcödé \"quoted\"" })).await.ok();
    let exact = r#"{"_id":"exact","email":"e","long":9007199254740993,"decimal":1.10,"list":[1,[2,{"a":null}]]}"#;
    node.post("/api/doc?db=shop&col=people", exact).await.ok();
    for (id, versions) in [("ann", 4), ("bob", 1), ("deleted", 2)] {
        for n in 0..versions {
            let person = json!({ "_id": id, "email": format!("{id}@example.com"), "n": n });
            node.post("/api/doc?db=shop&col=people", person).await.ok();
        }
    }
    node.delete("/api/doc?db=shop&col=people&id=deleted").await.ok();
    let orders = (0..100).map(|n| {
        let buyer = if n % 3 == 0 { "bob" } else { "ann" };
        let tags = [format!("t{}", n % 7), format!("t{}", n % 11)];
        let mut order = json!({ "_id": format!("o{n:03}"), "number": n, "buyer": buyer, "total": n, "tags": tags });
        if n % 10 == 0 {
            order["coupon"] = format!("c{n}").into();
            order["due"] = "2999-01-01T00:00:00Z".into();
        }
        order
    });
    node.post("/api/docs?db=shop&col=orders", orders.collect::<Value>()).await.ok();
    for mut index in [
        json!({ "field": "number", "unique": true }),
        json!({ "name": "by_buyer", "keys": [["buyer", 1], ["total", -1]] }),
        json!({ "field": "tags" }),
        json!({ "name": "large", "field": "total", "filter": { "total": { "$gte": 90 } } }),
        json!({ "field": "coupon", "sparse": true }),
        json!({ "field": "due", "expireAfterSeconds": 60 }),
    ] {
        (index["database"], index["collection"]) = ("shop".into(), "orders".into());
        assert_eq!(node.post("/api/index", index).await.ok()["status"], "created");
    }
    let rules = json!({ "_id": "shop", "people": [{ "email": { "type": "unique" } }], "orders": [
        { "total": { "type": "non_negative" } },
        { "buyer": { "type": "referenced", "collectionreferenced": "people", "externalfield": "_id" } },
        { ".": { "type": "jsonschema", "value": { "required": ["buyer", "total"] } } },
    ] });
    node.post("/api/doc?db=shop&col=_rules", rules).await.ok();
    eventually(LIMIT, "the index of the unique rule is ready", async || {
        let indexes = node.try_get("/api/index?db=shop&col=people").await?.success()?;
        if indexes[0]["state"] == "ready" { Ok(()) } else { Err(indexes.to_string()) }
    })
    .await;
    for (name, role) in [("rita", "reader"), ("will", "writereader")] {
        let user = json!({ "username": name, "password": PASSWORD, "role": role, "allowed_dbs": ["shop"] });
        node.post("/api/users", user).await.ok();
    }
    node.post("/api/cols", json!({ "database": "shop", "collection": "before" })).await.ok();
    node.post("/api/cols/rename", json!({ "database": "shop", "oldName": "before", "newName": "after" })).await.ok();
    node.stop_gracefully().await;
    node.start().await;
}

/// Writes one command of each common kind, which a kill then leaves in the log only.
async fn populate_log(node: &Node) {
    node.patch("/api/doc?db=shop&col=people&id=ann", json!({ "last": true })).await.ok();
    node.post("/api/import?db=shop&col=imported&format=csv", "_id,n\na,1\nb,2\nc,3\n").await.ok();
    node.post("/api/command?db=shop", json!({ "command": "UPDATE imported SET n = n + 1 WHERE n > 1" })).await.ok();
    let keyed = node.request("POST", "/api/doc?db=shop&col=imported").header("Idempotency-Key", "key-1");
    node.send(keyed.body(r#"{"_id":"keyed"}"#)).await.ok();
    let tx = node.post("/api/tx/begin", "").await.ok()["txID"].as_str().unwrap().to_owned();
    node.get(&format!(r#"/api/count?db=shop&col=orders&filter={{"buyer":"bob"}}&tx={tx}"#)).await.ok();
    node.patch(&format!("/api/doc?db=shop&col=orders&id=o001&tx={tx}"), json!({ "buyer": "bob" })).await.ok();
    node.post(&format!("/api/tx/commit?txID={tx}"), "").await.ok();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "writes the fixtures of the last release; run once per release"]
async fn manual_write_fixtures() {
    let folder = folder(released::COMMIT);
    std::fs::create_dir(&folder).expect("the fixtures of a release are written once");
    let key = folder.join("users.key");
    let keygen = std::process::Command::new(released::server()).args(["backup", "key"]).arg(&key).output();
    assert!(keygen.unwrap().status.success());
    let public_key = std::fs::read_to_string(folder.join("users.key.pub")).unwrap();
    std::fs::remove_file(folder.join("users.key.pub")).unwrap();

    for engine in ["fjall", "sled"] {
        let root = tempfile::tempdir().unwrap();
        let mut node = node(root.path(), engine);
        node.run_program(Some(released::server()));
        node.configure("StorageEngine", engine);
        node.configure("BackupDir", root.path().join("backups").to_str().unwrap());
        node.set_env("JETTRA_ADMIN_PASSWORD", PASSWORD);
        node.start().await;
        let settings = json!({ "maxVersions": 50, "backupUsers": public_key.trim() });
        node.put("/api/cluster/settings", settings).await.ok();
        populate(&mut node).await;
        populate_log(&node).await;

        let mut paths: Vec<String> = DOCUMENT_READS.iter().chain(&CATALOG_READS).map(|path| (*path).into()).collect();
        let ann = "db=shop&col=people&id=ann";
        for version in node.get(&format!("/api/versions?{ann}")).await.ok().as_array().unwrap() {
            paths.push(format!("/api/version?{ann}&version={}", version.as_str().unwrap()));
        }
        let mut reads = BTreeMap::new();
        for path in paths {
            let response = node.get(&path).await;
            assert_ne!(response.ok(), json!([]), "{path}");
            reads.insert(path, (response.body.clone(), response.header("etag")));
        }
        if engine == "fjall" {
            let file = node.post("/api/backup", "").await.ok()["file"].as_str().unwrap().to_owned();
            std::fs::copy(root.path().join("backups").join(file), folder.join("backup.zip")).unwrap();
        }
        node.kill();

        let data = node.dir().join("data");
        let content = |path: &Path| BASE64.encode(std::fs::read(data.join(path)).unwrap());
        let files = files(&data).into_iter().map(|path| (path.clone(), content(&path))).collect();
        let fixture = serde_json::to_vec(&Fixture { files, reads }).unwrap();
        let compressed = zstd::encode_all(fixture.as_slice(), 19).unwrap();
        std::fs::write(folder.join(format!("{engine}.json.zst")), compressed).unwrap();
    }
}
