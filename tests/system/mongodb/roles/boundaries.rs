//! A role on one database yields nothing on another, whichever way a request takes.

use bson::doc;
use serde_json::json;

use super::{as_eva, create_user, roles};
use crate::common::Cluster;
use crate::mongodb::wire::code;
use crate::mongodb::{PASSWORD, connect_as, insert, node_with_password};

#[tokio::test(flavor = "multi_thread")]
async fn pipelines_and_undos_need_the_role_on_their_target() {
    const VALIDATION_FAILED: i64 = 121;
    let node = node_with_password().await;
    let mut admin = connect_as(&node, "admin").await;
    for db in ["owned", "written", "read"] {
        admin.run(db, insert(doc! {})).await.ok();
        admin.run(db, doc! { "create": "strict", "validator": { "n": 1 } }).await.ok();
    }
    create_user(&node, "eva", "dbOwner@owned writereader@written read@read").await;
    let mut eva = connect_as(&node, "eva").await;

    for (from, to, expected) in [
        ("owned", "read", Some(code::UNAUTHORIZED)),
        ("owned", "written", Some(VALIDATION_FAILED)),
        ("read", "owned", None),
    ] {
        let target = doc! { "db": to, "coll": "strict" };
        for stage in [doc! { "$out": target.clone() }, doc! { "$merge": { "into": target } }] {
            let command =
                doc! { "aggregate": "items", "pipeline": [stage], "cursor": {}, "bypassDocumentValidation": true };
            assert_eq!(eva.run(from, command).await.code(), expected, "{from} to {to}");
        }
        let bypass = doc! { "insert": "strict", "documents": [{}], "bypassDocumentValidation": true };
        assert_eq!(eva.run(to, bypass).await.code(), expected, "{to}");

        let undo = json!({ "db": from, "col": "items", "at": "0s", "as": "copy", "into": to });
        as_eva(&node, "POST /api/undo", undo).await.error("forbidden");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn relayed_transactions_and_backups_have_the_roles_of_their_user() {
    let cluster = Cluster::start(2).await;
    let [first, second] = &cluster.nodes[..] else { unreachable!() };
    for db in ["shop", "reports", "secret"] {
        first.post(&format!("/api/doc?db={db}&col=c"), r#"{"_id":"x"}"#).await.ok();
    }
    create_user(first, "eva", "readWrite@shop backup").await;
    second.catch_up().await;

    let begun = as_eva(first, "POST /api/tx/begin", "").await.ok();
    let tx = begun["txID"].as_str().unwrap();
    let statement = json!({ "command": "UPDATE c SET n = 1 WHERE TRUE" });
    as_eva(second, &format!("POST /api/command?db=reports&tx={tx}"), &statement).await.error("forbidden");
    as_eva(second, &format!("POST /api/command?db=shop&tx={tx}"), &statement).await.ok();
    as_eva(second, &format!("POST /api/tx/commit?txID={tx}"), "").await.ok();

    let backup = as_eva(first, "POST /api/backup", "").await.ok();
    let file = backup["file"].as_str().unwrap();
    let download = second.anonymous("GET", &format!("/api/backup/download?file={file}"));
    let download = download.basic_auth("eva", Some(PASSWORD)).send().await.unwrap();
    assert!(download.bytes().await.unwrap().starts_with(b"PK"));

    first.put("/api/users?id=eva", json!({ "roles": roles("restore read@reports") })).await.ok();
    second.catch_up().await;
    as_eva(second, "POST /api/restore", json!({ "file": file, "from": "shop", "db": "copy" })).await.ok();
    assert_eq!(first.get("/api/doc?db=copy&col=c&id=x").await.ok()["n"], 1);
    let into_own = json!({ "file": file, "from": "secret", "db": "reports" });
    as_eva(second, "POST /api/restore", into_own).await.error("forbidden");
}

#[tokio::test(flavor = "multi_thread")]
async fn managing_users_yields_no_permission() {
    let node = node_with_password().await;
    create_user(&node, "eva", "dbOwner@shop userAdmin@stock").await;
    create_user(&node, "wider", "read@shop read@secret").await;
    let user = |grants| json!({ "username": "new", "password": PASSWORD, "roles": roles(grants) });

    for grants in ["read@stock", "read@secret", "read@shop clusterMonitor", "reader", "root", ""] {
        as_eva(&node, "POST /api/users", user(grants)).await.error("forbidden");
    }
    as_eva(&node, "POST /api/users", user("readWrite@shop")).await.ok();
    for change in [json!({ "role": "admin" }), json!({ "allowed_dbs": ["*"] })] {
        as_eva(&node, "PUT /api/users?id=new", change).await.error("forbidden");
    }
    for name in ["wider", "admin"] {
        let takeover = json!({ "password": "a known password", "roles": roles("read@shop") });
        as_eva(&node, &format!("PUT /api/users?id={name}"), takeover).await.error("forbidden");
        as_eva(&node, &format!("DELETE /api/users?id={name}"), "").await.error("forbidden");
    }
    assert!(!as_eva(&node, "GET /api/users", "").await.ok().to_string().contains("wider"));

    let dropped = connect_as(&node, "eva").await.run("shop", doc! { "dropAllUsersFromDatabase": 1 }).await.ok();
    assert_eq!(dropped.get_i32("n").unwrap(), 1);
}
