//! `currentOp`, `killOp`, `$indexStats` and the profiler, and which user sees and kills which operation.

use bson::{Document, doc};
use serde_json::json;

use super::wire::{Connection, code};
use super::{PASSWORD, add_user, connect, connect_as, node_with_password};
use crate::common::Node;
use crate::common::activity::{entry, fill, operation, slow_query};

const INTERRUPTED: i64 = 11601;
const NOT_SUPPORTED: i64 = 115;

async fn current(connection: &mut Connection, all_users: bool) -> Vec<Document> {
    let pipeline = vec![doc! { "$currentOp": { "allUsers": all_users } }, doc! { "$match": { "op": "getmore" } }];
    connection.run("admin", doc! { "aggregate": 1, "pipeline": pipeline, "cursor": {} }).await.batch().1
}

/// Opens a cursor, and returns a `getMore` that runs until it is killed.
pub(super) async fn endless_get_more(connection: &mut Connection) -> Document {
    let lookup = doc! { "$lookup": { "from": "items", "localField": "k", "foreignField": "k", "as": "o" } };
    let mut endless = vec![[lookup, doc! { "$unwind": "$o" }]; 4].concat();
    endless.push(doc! { "$group": { "_id": "$o.n" } });
    let pipeline = vec![doc! { "$unionWith": { "coll": "items", "pipeline": endless } }];
    let open = doc! { "aggregate": "items", "pipeline": pipeline, "cursor": { "batchSize": 1 } };
    doc! { "getMore": connection.run("shop", open).await.batch().0, "collection": "items" }
}

#[tokio::test(flavor = "multi_thread")]
async fn users_see_their_databases_and_kill_only_their_own_operations() {
    let node = node_with_password().await;
    fill(&node).await;
    node.post("/api/index", json!({"database": "shop", "collection": "items", "field": "n"})).await.ok();
    for (name, role, db) in [("ada", "reader", "shop"), ("colleague", "owner", "shop"), ("outsider", "owner", "other")]
    {
        add_user(&node, name, role, db).await;
    }
    let mut ada = connect_as(&node, "ada").await;
    let (mut colleague, mut outsider) = (connect_as(&node, "colleague").await, connect_as(&node, "outsider").await);
    for (kills, name) in [(1, "ada"), (2, "admin")] {
        let (mut killer, more) = (connect_as(&node, name).await, endless_get_more(&mut ada).await);
        let (reply, ()) = tokio::join!(ada.run("shop", more), async {
            let kill = doc! { "killOp": 1, "op": operation(&node, "getMore", "running").await };
            assert_eq!(current(&mut outsider, true).await, []);
            outsider.run("admin", kill.clone()).await.ok();
            assert_eq!(current(&mut colleague, false).await, []);
            assert!(!current(&mut colleague, true).await[0].contains_key("effectiveUsers"));
            colleague.run("admin", kill.clone()).await.error(code::UNAUTHORIZED);
            for (user, count) in [("ada", 1), ("admin", 0)] {
                let list = doc! { "currentOp": 1, "op": "getmore", "killPending": false, "effectiveUsers.user": user };
                assert_eq!(killer.run("admin", list).await.ok().get_array("inprog").unwrap().len(), count);
            }
            killer.run("admin", kill).await.ok();
        });
        reply.error(INTERRUPTED);
        slow_query(&node, |slow| slow["killed"] == kills).await;
    }
    for path in ["/api/slow-queries", "/api/index/usage"] {
        let get = |user, path: &str| node.send(node.anonymous("GET", path).basic_auth(user, Some(PASSWORD)));
        assert!(get("ada", path).await.ok().to_string().contains("items"));
        assert!(!get("outsider", path).await.ok().to_string().contains("items"));
        get("outsider", &format!("{path}?db=shop")).await.error("forbidden");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_killed_update_writes_nothing_and_ends_its_unordered_batch() {
    let node = Node::with_mongo_port().await;
    let mut client = connect(&node).await;
    client.run("shop", doc! { "insert": "items", "documents": vec![doc! { "n": 10_000 }; 5_000] }).await.ok();
    let sum =
        doc! { "$reduce": { "input": { "$range": [0, "$n"] }, "initialValue": 1, "in": { "$add": ["$$value", 1] } } };
    let updates = [doc! { "$expr": sum }, doc! {}].map(|q| doc! { "q": q, "u": { "$set": { "n": 0 } }, "multi": true });
    let update = client.run("shop", doc! { "update": "items", "updates": updates.to_vec(), "ordered": false });
    let (reply, _) = tokio::join!(update, async {
        node.delete(&format!("/api/operations?id={}", operation(&node, "update", "running").await)).await.ok()
    });
    reply.error(INTERRUPTED);
    assert_eq!(client.run("shop", doc! { "find": "items", "filter": { "n": 0 } }).await.batch().1, []);
}

#[tokio::test(flavor = "multi_thread")]
async fn index_stats_count_a_cursor_once_and_the_profiler_reports_its_limits() {
    let node = Node::with_mongo_port().await;
    let mut client = connect(&node).await;
    fill(&node).await;
    for field in ["n", "tag"] {
        node.post("/api/index", json!({"database": "shop", "collection": "items", "field": field})).await.ok();
    }
    let find = doc! { "find": "items", "filter": { "n": { "$lt": 5 } }, "sort": { "n": 1 }, "batchSize": 1 };
    let cursor = client.run("shop", find).await.batch().0;
    client.run("shop", doc! { "getMore": cursor, "collection": "items" }).await.ok();
    client.run("shop", doc! { "find": "items", "filter": { "_id": "absent" } }).await.ok();
    client.run("shop", doc! { "findAndModify": "items", "query": { "_id": "absent" }, "remove": true }).await.ok();
    let updates = [-1, -2].map(|n| doc! { "q": { "n": n }, "u": { "$set": { "seen": true } } });
    client.run("shop", doc! { "update": "items", "updates": updates }).await.ok();
    entry(&node, "/api/index/usage", "indexes", |index| index["uses"] == 3).await;
    let pipeline = vec![doc! { "$indexStats": {} }, doc! { "$project": { "key": 1, "ops": "$accesses.ops" } }];
    let rows = client.run("shop", doc! { "aggregate": "items", "pipeline": pipeline, "cursor": {} }).await.batch().1;
    let uses = |field: &str, ops: i64| doc! { "key": { field: 1 }, "ops": ops };
    assert_eq!(rows, [uses("_id", 2), uses("tag", 0), uses("n", 3)]);

    assert_eq!(client.run("shop", doc! { "profile": -1 }).await.ok().get_i32("slowms").unwrap(), 100);
    for (command, name) in [(doc! { "profile": 2 }, "level 2"), (doc! { "profile": 0, "slowms": 5 }, "SlowQueryMs")] {
        assert!(client.run("admin", command).await.error(NOT_SUPPORTED).contains(name), "{name}");
    }
}
