//! Migration from JettraDBVM: its data directories, in both file formats, and its backups.

use std::io::Write as _;
use std::path::Path;

use crate::common::{LIMIT, Node, run_to_end};
use serde_json::{Value, json};

/// Encodes a value as CBOR, as JettraDBVM's basic store does.
fn cbor(value: &Value, out: &mut Vec<u8>) {
    let head = |major: u8, length: usize, out: &mut Vec<u8>| {
        out.push(major << 5 | 25);
        out.extend_from_slice(&(length as u16).to_be_bytes());
    };
    match value {
        Value::Null => out.push(0xf6),
        Value::Bool(value) => out.push(if *value { 0xf5 } else { 0xf4 }),
        Value::Number(number) => match number.as_u64() {
            Some(whole) => {
                out.push(27);
                out.extend_from_slice(&whole.to_be_bytes());
            }
            None => {
                out.push(0xfb);
                out.extend_from_slice(&number.as_f64().unwrap().to_be_bytes());
            }
        },
        Value::String(text) => {
            head(3, text.len(), out);
            out.extend_from_slice(text.as_bytes());
        }
        Value::Array(list) => {
            head(4, list.len(), out);
            list.iter().for_each(|element| cbor(element, out));
        }
        Value::Object(members) => {
            head(5, members.len(), out);
            for (key, value) in members {
                cbor(&Value::String(key.clone()), out);
                cbor(value, out);
            }
        }
    }
}

/// Encodes a value in the binary format of JettraDBVM's other store.
fn engine(value: &Value, out: &mut Vec<u8>) {
    let length = |length: usize, out: &mut Vec<u8>| {
        assert!(length < 128);
        out.push(length as u8);
    };
    match value {
        Value::Null => out.push(0),
        Value::Bool(value) => out.push(if *value { 1 } else { 2 }),
        Value::Number(number) => match number.as_i64() {
            Some(whole) => {
                out.push(4);
                out.extend_from_slice(&whole.to_be_bytes());
            }
            None => {
                out.push(5);
                out.extend_from_slice(&number.as_f64().unwrap().to_be_bytes());
            }
        },
        Value::String(text) => {
            out.push(6);
            length(text.len(), out);
            out.extend_from_slice(text.as_bytes());
        }
        Value::Array(list) => {
            out.push(7);
            length(list.len(), out);
            list.iter().for_each(|element| engine(element, out));
        }
        Value::Object(members) => {
            out.push(8);
            length(members.len(), out);
            for (key, value) in members {
                length(key.len(), out);
                out.extend_from_slice(key.as_bytes());
                engine(value, out);
            }
        }
    }
}

fn basic(value: Value) -> Vec<u8> {
    let mut out = Vec::new();
    cbor(&value, &mut out);
    out
}

fn other(value: Value, is_packed: bool) -> Vec<u8> {
    let mut payload = Vec::new();
    engine(&value, &mut payload);
    if !is_packed {
        return [&[0, 0], &payload[..]].concat();
    }
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gzip.write_all(&payload).unwrap();
    gzip.finish().unwrap()
}

fn files() -> Vec<(&'static str, Vec<u8>)> {
    vec![
        ("shop/_engine/e.jdb", basic(json!({ "name": "JettraEngineStore" }))),
        ("shop/users/u1.jdb", basic(json!({ "_id": "u1", "name": "Ann", "age": 30, "mail": "a@x" }))),
        ("shop/users/u2.jdb", other(json!({ "id": "u2", "name": "Bob", "x": 1.5, "tags": [1, null] }), false)),
        ("shop/users/a/b.jdb", other(json!({ "name": "Carl", "nested": { "a": true } }), true)),
        ("shop/users/broken.jdb", basic(json!({ "name": "D" }))[..5].to_vec()),
        ("shop/users/_versions/u1/1700000000000_9.jdb", basic(json!({ "_id": "u1", "name": "An", "mail": "a@x" }))),
        ("shop/users/_versions/u1/1600000000000.jdb", basic(json!({ "_id": "u1", "name": "A", "mail": "a@x" }))),
        ("shop/users/_indexes.jdb", basic(json!([{ "fields": ["mail"], "unique": false, "sequential": true }]))),
        ("shop/_rules/r.jdb", basic(json!({ "users": [{ "name": { "type": "validation", "value": "notnull" } }] }))),
        ("_system/_users/admin.jdb", basic(json!({ "username": "admin", "password": "old secret", "role": "admin" }))),
        (
            "_system/_users/eva.jdb",
            basic(json!({ "username": "eva", "password": "evas secret", "role": "reader", "allowed_dbs": ["shop"] })),
        ),
        ("_system/_users/kim.jdb", basic(json!({ "username": "kim", "password": "short", "role": "reader" }))),
    ]
}

fn write(dir: &Path) {
    for (name, bytes) in files() {
        let path = dir.join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, bytes).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_data_directory_comes_over_whole_and_what_does_not_is_named() {
    let dir = tempfile::tempdir().unwrap();
    let old = dir.path().join("old");
    write(&old);
    // JettraDBVM did not validate existing documents against a new rule.
    let rules = json!({ "users": [{ "name": { "type": "notnull" } }, { "x": { "type": "min_value", "value": 2 } }] });
    std::fs::write(old.join("shop/_rules/r.jdb"), basic(rules)).unwrap();
    std::fs::create_dir_all(old.join("shop/empty/_versions/gone")).unwrap();
    std::fs::write(old.join("shop/empty/_versions/gone/1.jdb"), basic(json!({}))).unwrap();
    std::fs::write(old.join("shop/users/notes.txt"), "").unwrap();
    std::fs::write(old.join("shop/_rules/odd.jdb"), basic(json!({ "users": [{ "x": { "type": "odd" } }] }))).unwrap();
    let old = old.to_str().unwrap();
    let mut node = Node::standalone(json!({ "distributed": false })).await;
    let url = node.url();
    let import = async |more: &[&str]| {
        let told = run_to_end(dir.path(), &[&["import-jettradbvm", old, "--url", &url], more].concat()).await;
        (
            told.status.code(),
            String::from_utf8_lossy(&told.stdout).into_owned() + &String::from_utf8_lossy(&told.stderr),
        )
    };
    let (code, told) = import(&["--dry-run"]).await;
    assert!(code == Some(1) && told.contains("would import: 4 documents") && told.contains("broken.jdb"), "{told}");
    for named in ["notes.txt", "odd.jdb", "user kim", "empty/_versions: the previous versions of 1"] {
        assert!(told.contains(named), "{named}: {told}");
    }
    assert!(!node.get("/api/dbs").await.body.contains("shop"));

    let (code, told) = import(&[]).await;
    assert!(code == Some(1) && told.contains("imported: 4 documents"), "{told}");
    assert!(told.contains("2 previous versions, 1 indexes, 2 users") && told.contains("truncated"), "{told}");
    assert!(told.contains("users/u2 violates a rule") && told.contains("must be >= 2"), "{told}");
    assert!(told.contains("user kim") && told.contains("8 to 1024 bytes"), "{told}");
    node.get("/api/dbs").await.error("unauthorized");
    node.authorize("Basic YWRtaW46b2xkIHNlY3JldA==");
    assert_eq!(
        node.get("/api/query?db=shop&col=users").await.body,
        r#"[{"_id":"a/b","name":"Carl","nested":{"a":true}},{"_id":"u1","name":"Ann","age":30,"mail":"a@x"},{"_id":"u2","id":"u2","name":"Bob","x":1.5,"tags":[1,null]}]"#
    );
    assert_eq!(node.get("/api/versions?db=shop&col=users&id=u1").await.ok().as_array().unwrap().len(), 2);
    assert_eq!(node.get("/api/index?db=shop&col=users").await.ok()[0]["field"], "mail");
    assert!(node.get("/api/dbs").await.body.contains("JettraEngineStore"));
    assert!(node.get("/api/dbs/shop/cols").await.body.contains("empty"));
    node.post("/api/doc?db=shop&col=users", "{}").await.error("validation_failed");
    let eva = node.anonymous("GET", "/api/dbs").header("authorization", "Basic ZXZhOmV2YXMgc2VjcmV0");
    assert_eq!(node.send(eva).await.ok().as_array().unwrap().len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_data_directory_becomes_that_of_a_new_node() {
    let dir = tempfile::tempdir().unwrap();
    write(&dir.path().join("old"));
    let import = async |more: &[&str]| {
        let told = run_to_end(dir.path(), &[&["import-jettradbvm", "old", "--data-dir", "new"], more].concat()).await;
        (
            told.status.code(),
            String::from_utf8_lossy(&told.stdout).into_owned() + &String::from_utf8_lossy(&told.stderr),
        )
    };
    let (code, told) = import(&["--dry-run"]).await;
    assert!(code == Some(1) && told.contains("would import: 4 documents"), "{told}");
    assert!(!dir.path().join("new").exists());
    let (code, told) = import(&[]).await;
    assert!(code == Some(1) && told.contains("imported: 4 documents"), "{told}");
    let (code, told) = import(&[]).await;
    assert!(code == Some(2) && told.contains("is not empty"), "{told}");

    let mut node = Node::standalone(json!({ "distributed": false, "DataDir": dir.path().join("new") })).await;
    node.authorize("Basic YWRtaW46b2xkIHNlY3JldA==");
    assert_eq!(node.get("/api/count?db=shop&col=users").await.ok()["count"], 3);
}

/// serde_json parses the string under this key as JSON, and does not limit its depth.
#[tokio::test(flavor = "multi_thread")]
async fn the_private_key_of_serde_json_is_reported_by_an_import_and_kept_by_a_restore() {
    let private = |text: &str| json!({ "$serde_json::private::RawValue": text });
    let deep = (0..60).fold(json!(0), |inner, _| {
        let inner = inner.to_string().replace("\\\\", "\\u005c").replace("\\\"", "\\u0022");
        private(&format!("{}{inner}{}", "[".repeat(120), "]".repeat(120)))
    });
    let files = [
        ("shop/_engine/e.jdb", json!({ "name": "JettraEngineStore", "a": deep })),
        ("shop/notes/deep.jdb", json!({ "a": deep })),
        ("shop/notes/plain.jdb", json!({ "a": 1 })),
        ("shop/notes/text.jdb", json!({ "a": private("not JSON") })),
        ("shop/notes/_versions/text/1.jdb", json!({ "a": 1 })),
        ("shop/notes/_versions/plain/1.jdb", json!({ "a": private("1") })),
        ("shop/unique/_indexes.jdb", json!([{ "fields": ["key"], "unique": true }])),
        ("shop/unique/first.jdb", json!({ "key": 1 })),
        ("shop/unique/second.jdb", json!({ "key": 1 })),
        ("_system/_users/eva.jdb", json!({ "username": "eva", "role": deep })),
        (
            "_system/_users/kim.jdb",
            json!({ "username": "kim", "password": "long enough", "role": "reader", "a": deep }),
        ),
    ];
    let files = files.map(|(name, value)| (name, basic(value)));
    let dir = tempfile::tempdir().unwrap();
    for (name, content) in &files {
        let path = dir.path().join("old").join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
    }

    let node = Node::standalone(json!({})).await;
    for totals in ["2 documents (0 already present), 0 previous", "0 documents (2 already present), 0 previous"] {
        let output = run_to_end(dir.path(), &["import-jettradbvm", "old", "--url", &node.url()]).await;
        let report = String::from_utf8_lossy(&output.stdout);
        assert_eq!(output.status.code(), Some(1), "{output:?}");
        for expected in
            [totals, "deep.jdb: the reserved key", "text.jdb: the reserved key", "eva.jdb: role: the reserved key"]
        {
            assert!(report.contains(expected), "{expected}: {report}");
        }
    }

    assert_eq!(node.get("/api/dbs").await.ok()[0]["engine"], "JettraEngineStore");
    assert_eq!(node.get("/api/users").await.ok()[0]["_id"], "kim");

    // No previous version has taken the place of a rejected document.
    assert_eq!(node.get("/api/query?db=shop&col=notes").await.ok(), json!([{ "_id": "plain", "a": 1 }]));

    // A restore keeps them.
    node.send(node.request("POST", "/api/restore/upload?db=restored").body(zipped(files.into()))).await.ok();
    let stored = node.get("/api/doc?db=restored&col=notes&id=deep").await.body;
    assert_eq!(stored, json!({ "_id": "deep", "a": deep }).to_string());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_import_compares_documents_as_their_database_stores_them() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::standalone(json!({})).await;
    let write_dates = |date: &str| {
        for model in ["json", "bson"] {
            let folder = dir.path().join("old").join(model).join("events");
            std::fs::create_dir_all(&folder).unwrap();
            std::fs::write(folder.join("e.jdb"), basic(json!({ "at": { "$date": date } }))).unwrap();
        }
    };
    let import = async || {
        let output = run_to_end(dir.path(), &["import-jettradbvm", "old", "--url", &node.url()]).await;
        (output.status.code(), String::from_utf8(output.stdout).unwrap())
    };
    node.post("/api/dbs", json!({ "name": "bson", "model": "bson" })).await.ok();

    write_dates("2020-01-01T00:00:00Z");
    for totals in ["2 documents (0 already present)", "0 documents (2 already present)"] {
        let (code, report) = import().await;
        assert!(code == Some(0) && report.contains(totals), "{report}");
    }

    // The same instant is another string in a `json` database.
    write_dates("2020-01-01T00:00:00.000Z");
    let (code, report) = import().await;
    assert!(code == Some(1) && report.contains("(1 already present)"), "{report}");
    assert!(report.contains("json/events/e: already exists with different content"), "{report}");
}

/// Builds a JettraDBVM backup from the files under `shop/`.
fn zipped(files: Vec<(&str, Vec<u8>)>) -> Vec<u8> {
    let mut zip = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
    for (name, bytes) in files {
        if let Some(name) = name.strip_prefix("shop/") {
            zip.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
            zip.write_all(&bytes).unwrap();
        }
    }
    zip.finish().unwrap().into_inner()
}

#[tokio::test(flavor = "multi_thread")]
async fn whatever_is_wrong_in_a_backup_of_the_old_product_is_named_and_the_rest_comes_over() {
    let wrong = vec![
        ("shop/_engine/cut.jdb", vec![0xb9]),
        ("shop/_rules/cut.jdb", vec![0xb9]),
        ("shop/_rules/odd.jdb", basic(json!({ "users": [{ "x": { "type": "odd" } }] }))),
        ("shop/items/_indexes.jdb", vec![0x99]),
        ("shop/items/number.jdb", basic(json!({ "_id": 5 }))),
        ("shop/items/notes.txt", Vec::new()),
        ("shop/mails/second.jdb", basic(json!({ "mail": "a@x" }))),
    ];
    let right = vec![
        ("shop/items/i.jdb", basic(json!({}))),
        ("shop/mails/_indexes.jdb", basic(json!([{ "fields": ["mail"], "unique": true }]))),
        ("shop/mails/first.jdb", basic(json!({ "mail": "a@x" }))),
    ];
    let node = Node::standalone(json!({ "distributed": false })).await;
    let zip = zipped([files(), wrong.clone(), right].concat());
    let told = node.send(node.request("POST", "/api/restore/upload?db=shop").body(zip).timeout(LIMIT)).await.ok();
    assert_eq!((&told["documents"], &told["failed"]), (&json!(6), &json!(wrong.len() + 1)), "{told}");
    for (name, _) in wrong {
        assert!(told["errors"].to_string().contains(&name["shop/".len()..]), "{name}: {told}");
    }
    node.post("/api/doc?db=shop&col=users", "{}").await.error("validation_failed");
    node.post("/api/doc?db=shop&col=mails", r#"{"mail":"a@x"}"#).await.error("conflict");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_of_the_old_product_is_restored() {
    let zip = zipped(files());
    let node = Node::standalone(json!({ "distributed": false })).await;
    let sent = node.request("POST", "/api/restore/upload?db=shop").body(zip.clone()).timeout(LIMIT);
    let told = node.send(sent).await.ok();
    assert_eq!((&told["documents"], &told["failed"]), (&json!(4), &json!(1)), "{told}");
    assert!(told["errors"][0].as_str().unwrap().contains("broken"), "{told}");
    assert_eq!(node.get("/api/count?db=shop&col=users").await.ok()["count"], 3);
    assert_eq!(node.get("/api/index?db=shop&col=users").await.ok()[0]["field"], "mail");
    let cut = node.request("POST", "/api/restore/upload?db=shop").body(zip[..zip.len() / 2].to_vec()).timeout(LIMIT);
    node.send(cut).await.error("bad_request");
    let too_high = zipped(vec![("shop/shop/users/u1.jdb", basic(json!({ "_id": "u1" })))]);
    node.send(node.request("POST", "/api/restore/upload?db=shop").body(too_high)).await.error("bad_request");
    assert_eq!(node.get("/api/count?db=shop&col=users").await.ok()["count"], 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_that_is_stored_twice_is_imported_once_with_the_newer_password() {
    let dir = tempfile::tempdir().unwrap();
    let users = dir.path().join("old/_system/_users");
    std::fs::create_dir_all(&users).unwrap();
    for (name, password, seconds) in [("a", "the default", 1), ("b", "old secret", 3), ("c", "old secret", 2)] {
        let mut file = std::fs::File::create(users.join(format!("{name}.jdb"))).unwrap();
        file.write_all(&basic(json!({ "username": "admin", "password": password, "role": "admin" }))).unwrap();
        file.set_modified(std::time::UNIX_EPOCH + std::time::Duration::from_secs(seconds)).unwrap();
    }
    let mut node = Node::standalone(json!({})).await;
    let url = node.url();
    let import = async |more: &[&str]| {
        let output = run_to_end(dir.path(), &[&["import-jettradbvm", "old", "--url", &url], more].concat()).await;
        (output.status.code(), String::from_utf8(output.stdout).unwrap())
    };
    // A dry run finds a user that the node would reject.
    let king = basic(json!({ "username": "kim", "password": "long enough", "role": "king" }));
    std::fs::write(users.join("kim.jdb"), king).unwrap();
    let (code, report) = import(&["--dry-run"]).await;
    assert!(code == Some(1) && report.contains("user kim: role"), "{report}");
    std::fs::remove_file(users.join("kim.jdb")).unwrap();

    for arguments in [&["--dry-run"][..], &[]] {
        let (code, report) = import(arguments).await;
        assert!(code == Some(0) && report.contains("1 users") && report.contains("stored twice"), "{report}");
    }
    node.authorize("Basic YWRtaW46b2xkIHNlY3JldA==");
    node.get("/api/users").await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_name_of_a_file_format_may_be_in_capitals() {
    let node = Node::standalone(json!({})).await;
    for (format, file) in [("JSON", r#"[{"_id":"a"}]"#), ("CSV", "_id\nb\n")] {
        let place = format!("db=shop&col={format}&format={format}");
        assert_eq!(node.post(&format!("/api/import?{place}"), file).await.ok()["count"], 1);
        let export = node.get(&format!("/api/export?{place}")).await;
        assert_eq!(export.status, 200, "{}", export.summary());
        assert_eq!(
            export.body,
            node.get(&format!("/api/export?db=shop&col={format}&format={}", format.to_lowercase())).await.body
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_backup_creates_an_empty_database_and_replaces_none() {
    let node = Node::standalone(json!({})).await;
    let restore =
        async || node.send(node.request("POST", "/api/restore/upload?db=shop").body(zipped(Vec::new()))).await;
    assert_eq!(restore().await.ok()["documents"], 0);
    assert!(node.get("/api/dbs").await.body.contains("shop"));

    node.post("/api/doc?db=shop&col=users", "{}").await.ok();
    let error = restore().await.error("conflict");
    assert!(error["message"].as_str().unwrap().contains("the backup is empty"), "{error}");
    assert_eq!(node.get("/api/count?db=shop&col=users").await.ok()["count"], 1);
}
