//! Only readers learn the ids of stored documents.

use bson::doc;
use serde_json::json;

use super::{as_eva, create_user, roles};
use crate::mongodb::wire::{in_transaction, session_id};
use crate::mongodb::{connect_as, node_with_password};

const SECRET: &str = "example.com";
const DUPLICATE_KEY: i64 = 11000;

#[tokio::test(flavor = "multi_thread")]
async fn errors_of_indexes_name_documents_only_to_readers() {
    let node = node_with_password().await;
    create_user(&node, "eva", "").await;
    let mut eva = connect_as(&node, "eva").await;

    for db in ["json", "bson"] {
        node.post("/api/dbs", json!({ "name": db, "model": db })).await.ok();
        let documents = [1, 2].map(|n| json!({ "_id": format!("{n}@{SECRET}"), "n": n, "v": 1, "place": [SECRET] }));
        node.post(&format!("/api/docs?db={db}&col=c"), json!(documents)).await.ok();
        let unique = |field| json!({ "db": db, "col": "c", "field": field, "unique": true });
        node.post("/api/index", unique("n")).await.ok();

        for (grants, may_read) in [("restore read@other".to_owned(), false), (format!("restore read@{db}"), true)] {
            node.put("/api/users?id=eva", json!({ "roles": roles(&grants) })).await.ok();
            let geospatial = json!({ "command": "db.c.createIndex({place: '2dsphere'})" });
            let index = doc! { "key": { "v": -1 }, "name": "reversed", "unique": true };
            let insert =
                |ordered: bool| doc! { "insert": "c", "documents": [{ "n": 1 }, { "n": 2 }], "ordered": ordered };

            let mut responses = vec![
                as_eva(&node, "POST /api/index", unique("v")).await.error("conflict").to_string(),
                as_eva(&node, &format!("POST /api/command?db={db}"), geospatial).await.error("conflict").to_string(),
                as_eva(&node, &format!("GET /api/index?db={db}&col=c"), "").await.ok().to_string(),
            ];
            let transactional = in_transaction(insert(true), &session_id(), 1, true);
            for command in
                [doc! { "createIndexes": "c", "indexes": [index] }, insert(true), insert(false), transactional]
            {
                let reply = eva.run(db, command).await;
                reply.error(DUPLICATE_KEY);
                // For a reader, the reply may have the key in place of the id.
                responses.extend((!may_read).then(|| reply.to_string()));
            }
            for response in responses {
                assert_eq!(response.contains(SECRET), may_read, "{grants}: {response}");
            }
        }

        for grants in ["clusterMonitor".to_owned(), format!("dbAdmin@{db}")] {
            node.put("/api/users?id=eva", json!({ "roles": roles(&grants) })).await.ok();
            let listed = as_eva(&node, &format!("GET /api/index?db={db}&col=c"), "").await.ok().to_string();
            assert!(listed.contains("documents have the same v") && !listed.contains(SECRET), "{listed}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_names_a_missing_version_only_to_readers() {
    let node = node_with_password().await;
    create_user(&node, "eva", "").await;

    let save = async |n: u64| node.post("/api/doc?db=shop&col=c", json!({ "_id": SECRET, "n": n })).await.ok();
    save(0).await;
    node.put("/api/history/retention?db=shop&col=c", json!({ "maxVersions": 1 })).await.ok();
    let point = save(1).await["rev"].to_string();
    for n in 2..6 {
        save(n).await;
    }
    let backup = node.post("/api/backup", "").await.ok();
    let restore = json!({ "file": backup["file"], "from": "shop", "db": "copy", "at": point });

    for (grants, may_read) in [("restore read@other", false), ("restore read@shop", true)] {
        node.put("/api/users?id=eva", json!({ "roles": roles(grants) })).await.ok();
        let error = as_eva(&node, "POST /api/restore", &restore).await.error("bad_request").to_string();
        assert!(error.contains("no longer retained"), "{error}");
        assert_eq!(error.contains(SECRET), may_read, "{grants}: {error}");
    }
}
