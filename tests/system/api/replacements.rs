//! A replacement or a patch does not store what was meant as an update operator or a path.

use serde_json::{Value, json};

use crate::common::{Answer, Node};
use crate::requests::{begin, run};

#[track_caller]
fn assert_rejected(response: &Answer, remedy: &str) {
    let error = response.error("bad_request");
    assert!(error["message"].as_str().unwrap().contains(remedy), "{error}");
}

fn batch(op: &str, db: &str, doc: &Value) -> Value {
    json!({ "operations": [{ "op": op, "db": db, "col": "c", "id": "a", "doc": doc }] })
}

#[tokio::test(flavor = "multi_thread")]
async fn replacements_and_patches_store_no_operators_or_paths() {
    let node = Node::standalone(json!({})).await;
    for db in ["json", "bson"] {
        node.post("/api/dbs", json!({ "name": db, "model": db })).await.ok();
        let path = format!("/api/doc?db={db}&col=c&id=a");
        let original = json!({ "_id": "a", "$schema": "s", "address": { "city": "Oslo" }, "log": { "$set": 1 } });
        node.put(&path, &original).await.ok();

        let tx = begin(&node).await;
        for scope in [String::new(), format!("&tx={tx}")] {
            let update = json!({ "_id": "a", "$inc": { "n": 1 } });
            for (method, route) in [("PUT", "doc?id=a&"), ("PATCH", "doc?id=a&"), ("POST", "doc?"), ("POST", "docs?")] {
                let request = node.request(method, &format!("/api/{route}db={db}&col=c{scope}"));
                assert_rejected(&node.send(request.body(update.to_string())).await, "POST /api/command");
            }
            let batches = format!("/api/batch?{scope}");
            for op in ["save", "replace", "patch"] {
                assert_rejected(&node.post(&batches, batch(op, db, &update)).await, "POST /api/command");
            }

            for dotted in [json!({ "address.city": "Bonn" }), json!({ "address.city": null }), json!({ "b.c": 1 })] {
                assert_rejected(&node.patch(&format!("{path}{scope}"), &dotted).await, "nest the objects");
                assert_rejected(&node.post(&batches, batch("patch", db, &dotted)).await, "nest the objects");
            }
        }
        node.post(&format!("/api/tx/commit?txID={tx}"), "").await.ok();

        assert_rejected(&node.patch(&path, json!({ "n": { "$inc": 1 } })).await, "$inc");
        assert_rejected(&node.put(&path, r#"{"\u0024set":{"n":1}}"#).await, "$set");
        assert_rejected(&run(&node, db, "db.c.replaceOne({_id: 'a'}, {$set: {n: 1}})").await, "updateOne");
        assert_eq!(node.get(&path).await.ok(), original);

        // A stored document with such names stays usable.
        let odd = json!({ "_id": "a", "$set": { "n": 1 }, "example.com": 1 });
        node.post(&format!("/api/import?db={db}&col=odd&format=ndjson"), &odd).await.ok();
        let path = format!("/api/doc?db={db}&col=odd&id=a");
        node.patch(&path, json!({ "n": 2, "example.com": 2, "hosts": { "example.org": 1 } })).await.ok();
        let version = node.get(&format!("/api/versions?db={db}&col=odd&id=a")).await.ok()[0].take();
        node.post("/api/restore-version", json!({ "db": db, "col": "odd", "id": "a", "version": version })).await.ok();
        assert_eq!(node.get(&format!("/api/export?db={db}&col=odd")).await.ok(), json!([odd]));

        for _ in 0..2 {
            node.patch(&path, json!({ "$set": null, "example.com": null })).await.ok();
        }
        assert_eq!(node.get(&path).await.ok(), json!({ "_id": "a" }));
    }
}
