//! Restores whose staging area another client changes, and restores without TTL indexes.

use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::{Value, json};

use crate::common::{Answer, LIMIT, Node, eventually};
use crate::compatibility::levels::{old_node, upgrade};
use crate::requests::count;

/// Enough documents that a restore is still loading them when another request arrives.
const BULK: u64 = 3_000;

/// Backs up a database `live`, then writes one more document to it.
async fn backed_up(node: &Node) -> Value {
    node.post("/api/docs?db=live&col=first", r#"[{"_id":"a","n":1},{"_id":"b","n":2}]"#).await.ok();
    node.post("/api/index", r#"{"database":"live","collection":"first","field":"n","unique":true}"#).await.ok();
    let bulk: Vec<Value> = (0..BULK).map(|n| json!({ "_id": format!("{n:05}") })).collect();
    node.post("/api/docs?db=live&col=bulk", Value::from(bulk)).await.ok();
    node.post("/api/backup?db=live", "").await.ok()["file"].take()
}

async fn staging_names(node: &Node, path: &str) -> Vec<String> {
    let listed = node.get(path).await.body;
    listed.split('"').filter(|name| name.starts_with("restoring.")).map(str::to_owned).collect()
}

/// Sends a request, with `STAGING` replaced by the staging name.
async fn send(node: &Node, (method, path, body): (&str, &str, &str), staging: &str) -> Answer {
    node.send(node.request(method, &path.replace("STAGING", staging)).body(body.replace("STAGING", staging))).await
}

/// Restores `live` while `change` is sent to its staging database.
async fn restore_beside(node: &Node, file: &Value, change: (&str, &str, &str)) -> Answer {
    let is_done = AtomicBool::new(false);
    let restore = async {
        let answer = node.post("/api/restore", json!({ "file": file, "db": "live" })).await;
        is_done.store(true, Ordering::Relaxed);
        answer
    };
    let interfere = async {
        while !is_done.load(Ordering::Relaxed) {
            if let Some(staging) = staging_names(node, "/api/dbs").await.pop()
                && count(node, &staging, "first").await == 2
            {
                send(node, change, &staging).await;
                return;
            }
        }
    };
    tokio::join!(restore, interfere).0
}

/// Checks that a restore either fails and leaves `live` alone, or is complete. Repeats until `change` arrives in time.
async fn assert_detected(node: &Node, file: &Value, change: (&str, &str, &str)) {
    for _ in 0..10 {
        node.put("/api/doc?db=live&col=later&id=x", "{}").await.ok();
        let restored = restore_beside(node, file, change).await;
        let first = node.get("/api/query?db=live&col=first").await.ok();
        assert_eq!(first, json!([{ "_id": "a", "n": 1 }, { "_id": "b", "n": 2 }]), "{change:?}");
        assert_eq!(node.get("/api/index?db=live&col=first").await.ok().as_array().unwrap().len(), 1, "{change:?}");
        assert_eq!(count(node, "live", "bulk").await, BULK, "{change:?}");
        if restored.status != 200 {
            let error = restored.error("conflict");
            assert!(error["message"].as_str().unwrap().contains("nothing was restored"), "{change:?}: {error}");
            assert_eq!(count(node, "live", "later").await, 1, "{change:?}");
            assert_eq!(staging_names(node, "/api/dbs").await, [""; 0], "{change:?}");
            return;
        }
        for stray in staging_names(node, "/api/dbs").await {
            node.delete(&format!("/api/dbs?name={stray}")).await.ok();
        }
    }
    panic!("{change:?} never failed a restore");
}

const DROP: (&str, &str, &str) = ("DELETE", "/api/dbs?name=STAGING", "");

const MODIFICATIONS: [(&str, &str, &str); 8] = [
    ("POST", "/api/dbs/rename", r#"{"oldName":"STAGING","newName":"taken"}"#),
    ("PUT", "/api/doc?db=STAGING&col=first&id=a", r#"{"n":7}"#),
    ("POST", "/api/doc?db=STAGING&col=first", r#"{"n":3}"#),
    ("DELETE", "/api/doc?db=STAGING&col=first&id=b", ""),
    ("POST", "/api/doc?db=STAGING&col=other", "{}"),
    ("DELETE", "/api/cols?database=STAGING&collection=first", ""),
    ("DELETE", "/api/index?db=STAGING&col=first&name=n", ""),
    ("POST", "/api/index", r#"{"database":"STAGING","collection":"first","field":"t","expireAfterSeconds":1}"#),
];

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_fails_and_leaves_the_live_database_if_its_staging_database_is_changed() {
    let node = Node::standalone(json!({})).await;
    let file = backed_up(&node).await;
    for change in MODIFICATIONS.into_iter().chain([DROP]) {
        assert_detected(&node, &file, change).await;
    }
    assert_eq!(node.post("/api/restore", json!({ "file": file, "db": "live" })).await.ok()["documents"], BULK + 2);
    assert_eq!(count(&node, "live", "later").await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_restore_of_a_collection_fails_if_its_staging_collection_is_dropped() {
    let node = Node::standalone(json!({})).await;
    let file = backed_up(&node).await;
    for attempt in 0..10 {
        let (name, is_done) = (format!("copy{attempt}"), AtomicBool::new(false));
        let restore = async {
            let answer =
                node.post("/api/restore", json!({ "file": file, "db": "live", "col": "bulk", "as": name })).await;
            is_done.store(true, Ordering::Relaxed);
            answer
        };
        let drop_staging = async {
            while !is_done.load(Ordering::Relaxed) {
                if let Some(staging) = staging_names(&node, "/api/dbs/live/cols").await.pop() {
                    node.delete(&format!("/api/cols?database=live&collection={staging}")).await.ok();
                    return;
                }
            }
        };
        let (restored, ()) = tokio::join!(restore, drop_staging);
        if restored.status != 200 {
            restored.error("conflict");
            assert_eq!(count(&node, "live", &name).await, 0);
            return;
        }
        assert_eq!(count(&node, "live", &name).await, BULK);
    }
    panic!("the drop never failed a restore");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_without_ttl_keeps_documents_that_have_expired_since_the_backup() {
    let node = Node::standalone(json!({})).await;
    let index = |col: &str, unique| json!({ "database": "d", "collection": col, "field": "at", "expireAfterSeconds": 0, "unique": unique });
    node.post("/api/index", index("plain", false)).await.ok();
    node.post("/api/index", index("unique", true)).await.ok();
    let expired = async |db: &str| {
        eventually(LIMIT, "the documents have expired", async || {
            let left = [count(&node, db, "plain").await, count(&node, db, "unique").await];
            if left == [0, 0] { Ok(()) } else { Err(format!("{left:?}")) }
        })
        .await;
    };
    // The documents must outlive the backup.
    let mut lifetime = std::time::Duration::from_secs(1);
    let (file, document) = loop {
        let at = format!("{:.3}", jiff::Timestamp::now() + lifetime);
        let document = json!({ "at": at });
        for col in ["plain", "unique"] {
            node.put(&format!("/api/doc?db=d&col={col}&id=x"), &document).await.ok();
        }
        let mut made = node.post("/api/backup?db=d", "").await.ok();
        if made["documents"] == 2 {
            break (made["file"].take(), document);
        }
        lifetime *= 2;
    };
    expired("d").await;

    let restored = node.post("/api/restore", json!({ "file": file, "db": "kept", "ttl": false })).await.ok();
    assert_eq!(restored["ttlLeftOut"], json!(["plain.at", "unique.at"]), "{restored}");
    let bytes = std::fs::read(node.dir().join("data/backups").join(file.as_str().unwrap())).unwrap();
    node.send(node.request("POST", "/api/restore/upload?db=sent&ttl=false").body(bytes)).await.ok();
    assert_eq!(node.post("/api/restore", json!({ "file": file, "db": "usual" })).await.ok()["documents"], 2);
    expired("usual").await;
    for db in ["kept", "sent"] {
        assert_eq!([count(&node, db, "plain").await, count(&node, db, "unique").await], [1, 1]);
        assert_eq!(node.get(&format!("/api/index?db={db}&col=plain")).await.ok(), json!([]));
        node.post(&format!("/api/doc?db={db}&col=unique"), &document).await.error("conflict");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_to_a_point_before_a_drop_beyond_the_window_fails_and_names_what_is_missing() {
    let node = Node::standalone(json!({})).await;
    node.put("/api/cluster/settings", json!({"recoveryWindowMs": 0})).await.ok();
    let save = async |db: &str, col: &str| node.post(&format!("/api/doc?db={db}&col={col}"), "{}").await.ok();
    let remove =
        async |db: &str, col: &str| node.delete(&format!("/api/cols?database={db}&collection={col}")).await.ok();
    let databases = ["intact", "dropped", "recreated", "renamed", "gone", "again"];
    save("intact", "earlier").await;
    remove("intact", "earlier").await;
    // The dropped collections are newer than all documents that remain.
    for col in ["users", "orders"] {
        for db in databases {
            save(db, col).await;
        }
    }
    let rev = save("gone", "orders").await["rev"].take();
    // No write shares the millisecond of the restore point.
    let pause = std::time::Duration::from_millis(2);
    tokio::time::sleep(pause).await;
    let time = format!("{:.3}", jiff::Timestamp::now());
    tokio::time::sleep(pause).await;

    save("intact", "later").await;
    node.post("/api/cols/rename", json!({ "database": "renamed", "oldName": "orders", "newName": "old" })).await.ok();
    for (db, col) in [("intact", "later"), ("dropped", "orders"), ("recreated", "orders"), ("renamed", "old")] {
        remove(db, col).await;
    }
    for db in ["gone", "again"] {
        node.delete(&format!("/api/dbs?name={db}")).await.ok();
    }
    save("recreated", "orders").await;
    save("again", "orders").await;
    let file = node.post("/api/backup", "").await.ok()["file"].take();

    for (db, at) in [("by_rev", rev), ("by_time", time.into())] {
        let restore = async |from: &str, col: Option<&str>| {
            node.post("/api/restore", json!({ "file": file, "db": db, "from": from, "col": col, "at": at })).await
        };
        for (from, col, expected) in [
            ("dropped", None, r#"collection "orders" was dropped"#),
            ("recreated", None, r#"collection "orders" was dropped"#),
            ("recreated", Some("orders"), r#"collection "orders" was dropped"#),
            ("renamed", None, r#"collection "old" was dropped"#),
            ("gone", None, r#"no database "gone""#),
            ("again", None, r#"database "again" was created, recreated"#),
        ] {
            let error = restore(from, col).await.error("not_found");
            assert!(error["message"].as_str().unwrap().contains(expected), "{error}");
        }
        assert_eq!(restore("dropped", Some("users")).await.ok()["documents"], 1);
        let skipping = json!({ "file": file, "db": db, "from": "dropped", "at": at, "skip": ["orders"] });
        assert_eq!(node.post("/api/restore", skipping).await.ok()["documents"], 1);
        let restored = restore("intact", None).await.ok();
        assert_eq!((&restored["documents"], &restored["warning"]), (&json!(2), &Value::Null));
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_a_restore_to_a_point_before_drops_were_recorded_warns() {
    let dir = tempfile::tempdir().unwrap();
    let mut node = old_node(dir.path(), 8).await;
    node.post("/api/doc?db=live&col=orders", "{}").await.ok();
    let rev = node.post("/api/doc?db=live&col=users", "{}").await.ok()["rev"].take();
    node.delete("/api/cols?database=live&collection=orders").await.ok();
    upgrade(&mut node).await;
    let file = node.post("/api/backup", "").await.ok()["file"].take();
    let restored = node.post("/api/restore", json!({ "file": file, "db": "live", "at": rev })).await.ok();
    assert!(restored["warning"].as_str().unwrap().contains("dropped"), "{restored}");
}
