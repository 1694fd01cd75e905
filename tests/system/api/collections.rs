//! Capped collections, validators, views, `$out` and `$merge` over HTTP and through the Rust client, in both value models.

use jettra_client::wire::ErrorCode;
use jettra_client::{JettraClient, NewUser, UserRole, WatchOptions};
use serde_json::{Value, json};

use crate::common::Node;
use crate::requests::run;

pub(super) const DATABASES: [&str; 2] = ["plain", "typed"];
const PASSWORD: &str = "a long test password";

pub(super) async fn start() -> (Node, JettraClient) {
    let node = Node::standalone(json!({})).await;
    node.post("/api/dbs", json!({ "name": "typed", "model": "bson" })).await.ok();
    let client = JettraClient::builder().url(node.url()).build().unwrap();
    (node, client)
}

pub(super) async fn run_all(node: &Node, db: &str, commands: &[&str]) {
    for command in commands {
        run(node, db, command).await.ok();
    }
}

fn numbers(rows: &[Value]) -> Vec<u64> {
    rows.iter().map(|row| row["n"].as_u64().unwrap()).collect()
}

pub(super) async fn query(node: &Node, db: &str, command: &str) -> Vec<u64> {
    numbers(run(node, db, command).await.ok().as_array().unwrap())
}

/// Inserts documents whose ids are not in the order of `n`.
pub(super) async fn insert(node: &Node, db: &str, range: std::ops::Range<u64>) {
    let documents: Value =
        range.map(|n| json!({ "_id": format!("k{}", n * 7_919 % 10_007), "n": n, "g": n % 3 })).collect();
    node.post(&format!("/api/docs?db={db}&col=c"), documents).await.ok();
}

async fn in_pages(node: &Node, db: &str, col: &str) -> Vec<u64> {
    let (mut all, mut after) = (Vec::new(), String::new());
    loop {
        let page = node.get(&format!("/api/query?db={db}&col={col}&limit=170&after={after}")).await;
        all.extend(numbers(page.ok().as_array().unwrap()));
        let Some(next) = page.header("x-jettra-next") else { return all };
        after = next.to_owned();
    }
}

pub(super) async fn begin(node: &Node, db: &str) -> (String, String) {
    let id = node.post("/api/tx/begin", "").await.ok()["txID"].as_str().unwrap().to_owned();
    (format!("{db}&tx={id}"), format!("/api/tx/commit?txID={id}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_capped_collection_keeps_its_order_in_every_plan_and_after_a_restore() {
    let (node, client) = start().await;
    for db in DATABASES {
        client.create_collection_with(db, "c", json!({ "capped": true, "size": 1 << 20, "max": 600 })).await.unwrap();
        insert(&node, db, 0..700).await;
        insert(&node, db, 700..1_000).await;
        run_all(&node, db, &["DELETE FROM c WHERE g = 1", "UPDATE c SET seen = TRUE WHERE g = 2"]).await;
        let expected: Vec<u64> = (400..1_000).filter(|n| n % 3 != 1).collect();
        assert_eq!(in_pages(&node, db, "c").await, expected);
        assert_eq!(run(&node, db, "db.c.find().explain()").await.ok()["plan"]["index"], "$natural");
        for _ in ["scan", "index"] {
            assert_eq!(query(&node, db, "SELECT n FROM c WHERE g = 0 LIMIT 2").await, [402, 405]);
            assert_eq!(query(&node, db, "db.c.find({g: 0}).sort({$natural: -1}).skip(1).limit(2)").await, [996, 993]);
            assert_eq!(run(&node, db, "db.c.findOneAndUpdate({g: 0}, {$inc: {x: 1}})").await.ok()["n"], 402);
            run(&node, db, "db.c.createIndex({g: 1})").await.ok();
        }

        // Neither the lower limit nor the validator may cost a restore any document.
        client
            .alter_collection(db, "c", json!({ "cappedMax": 2, "validator": { "n": { "$gte": 1_000 } } }))
            .await
            .unwrap();
        run(&node, db, "db.createView('v', 'c', [{$limit: 1}])").await.ok();
        let options = run(&node, db, "db.getCollectionInfos()").await.ok();
        let file = node.post(&format!("/api/backup?db={db}"), "").await.ok()["file"].take();
        node.post("/api/restore", json!({ "file": file, "db": db })).await.ok();
        assert_eq!(run(&node, db, "db.getCollectionInfos()").await.ok(), options);
        node.post("/api/restore", json!({ "file": file, "db": db, "col": "c", "as": "copy" })).await.ok();
        assert_eq!(query(&node, db, "db.copy.find()").await, expected);
        insert(&node, db, 1_000..1_001).await;
        assert_eq!(query(&node, db, "db.v.find()").await, [999]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tail_continues_at_its_position_or_reports_the_loss() {
    let (node, client) = start().await;
    for db in DATABASES {
        run(&node, db, "db.createCollection('c', {capped: true, size: 4096, max: 4})").await.ok();
        let first = client.tail::<Value>(db, "c", None, None).await.unwrap().position;
        let path = format!("/api/tail?db={db}&col=c&after={first}&wait_ms=30000");
        let (waited, ()) = tokio::join!(node.get(&path), insert(&node, db, 0..3));
        assert_eq!(numbers(waited.ok()["documents"].as_array().unwrap()), [0, 1, 2]);
        insert(&node, db, 3..7).await;
        let next = client.tail::<Value>(db, "c", Some(r#"{"g":0}"#), waited.ok()["position"].as_str()).await.unwrap();
        assert_eq!(numbers(&next.documents), [3, 6]);
        assert_eq!(node.get(&path).await.status, 410);
        run_all(&node, db, &["db.c.drop()", "db.createCollection('c', {capped: true, size: 4096})"]).await;
        assert_eq!(node.get(&path).await.status, 404);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_view_is_read_like_a_collection_and_uses_the_indexes_of_its_source() {
    let (node, client) = start().await;
    for db in DATABASES {
        insert(&node, db, 0..600).await;
        let views = [
            "db.c.createIndex({n: 1})",
            "db.createView('v', 'c', [{$match: {g: 0}}, {$sort: {n: 1}}])",
            "db.createView('bare', 'v', [{$project: {_id: 0, n: 1}}])",
            "db.createView('sums', 'c', [{$group: {_id: '$g', n: {$sum: 1}}}])",
        ];
        run_all(&node, db, &views).await;
        assert_eq!(in_pages(&node, db, "bare").await, Vec::from_iter((0..600).step_by(3)));
        assert_eq!(node.get(&format!("/api/count?db={db}&col=v")).await.ok()["count"], 200);
        assert_eq!(node.get(&format!("/api/doc?db={db}&col=sums&id=1")).await.ok()["n"], 200);
        assert_eq!(query(&node, db, "db.sums.find({_id: 1})").await, [200]);
        assert_eq!(
            query(&node, db, "SELECT b.n FROM c JOIN bare b ON b.n = c.n WHERE c.n < 7 ORDER BY b.n DESC").await,
            [6, 3, 0]
        );
        let lookup = "db.c.aggregate([{$match: {n: {$lt: 7}}}, {$sort: {n: 1}}, \
                      {$lookup: {from: 'bare', localField: 'n', foreignField: 'n', as: 'm'}}, {$unwind: '$m'}])";
        assert_eq!(query(&node, db, lookup).await, [0, 3, 6]);
        for (method, examined) in [("hideIndex", 600), ("unhideIndex", 1)] {
            run(&node, db, &format!("db.c.{method}({{n: 1}})")).await.ok();
            assert_eq!(run(&node, db, "db.bare.find({n: 3}).explain()").await.ok()["documentsExamined"], examined);
        }
        for rejected in [
            "db.v.insertOne({})",
            "DELETE FROM v WHERE n < 0",
            "db.v.createIndex({a: 1})",
            "db.runCommand({collMod: 'v', viewOn: 'bare'})",
        ] {
            assert_eq!(run(&node, db, rejected).await.status, 400, "{rejected}");
        }
        assert_eq!(
            client.list_collection_infos(db).await.unwrap().iter().filter(|info| info.kind == "view").count(),
            3
        );

        let (inside, commit) = begin(&node, db).await;
        run(&node, &inside, "db.c.insertOne({n: 900, g: 0})").await.ok();
        assert_eq!(query(&node, &inside, "db.bare.find({n: {$gte: 600}})").await, [900]);
        insert(&node, db, 600..601).await;
        assert_eq!(node.post(&commit, "").await.status, 409);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn out_replaces_atomically_and_a_retried_merge_writes_once() {
    let (node, client) = start().await;
    for db in DATABASES {
        insert(&node, db, 0..1_200).await;
        let target = [
            "db.createCollection('t', {validator: {n: {$gte: 0}}})",
            "db.t.createIndex({n: 1}, {unique: true})",
            "db.t.insertOne({n: 5000})",
        ];
        run_all(&node, db, &target).await;
        for (stage, status) in [("{$set: {n: {$subtract: [1100, '$n']}}}", 422), ("{$set: {n: '$g'}}", 409)] {
            assert_eq!(
                run(&node, db, &format!("db.c.aggregate([{{$sort: {{n: 1}}}}, {stage}, {{$out: 't'}}])")).await.status,
                status
            );
        }
        assert_eq!(run(&node, db, "db.c.aggregate([{$out: 't'}]).explain()").await.ok()["returned"], 1_200);
        assert_eq!(run(&node, &begin(&node, db).await.0, "db.c.aggregate([{$out: 't'}])").await.status, 400);
        assert_eq!(query(&node, db, "db.t.find()").await, [5_000]);
        assert!(
            client.collection::<Value>(db, "c").aggregate::<Value>(json!([{ "$out": "t" }])).await.unwrap().is_empty()
        );
        assert_eq!(run(&node, db, "db.t.count()").await.ok()["count"], 1_200);
        assert_eq!(run(&node, db, "db.t.insertOne({n: 1})").await.status, 409);
        assert_eq!(run(&node, &begin(&node, db).await.0, "db.t.insertOne({n: -1})").await.status, 422);
        assert_eq!(client.list_collection_infos(db).await.unwrap().len(), 2);

        let add = json!([{ "$set": { "n": { "$add": ["$n", "$$new.n"] } } }]);
        let counts = json!([{ "$replaceWith": { "_id": "$g", "n": 1 } }, { "$merge": { "into": "counts", "whenMatched": add } }]);
        let merge = |key: &str| {
            let request = node.request("POST", &format!("/api/aggregate?db={db}&col=c"));
            node.send(request.header("Idempotency-Key", format!("{db} {key}")).body(counts.to_string()))
        };
        let (first, second) = tokio::join!(merge("a"), merge("b"));
        assert_eq!([first.ok(), second.ok(), merge("a").await.ok()], [json!([]), json!([]), json!([])]);
        client.rename_collection_replacing(db, "counts", "t").await.unwrap();
        assert_eq!(query(&node, db, "db.t.find()").await, [800; 3]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_have_pre_images_once_they_are_enabled() {
    let (node, client) = start().await;
    for db in DATABASES {
        insert(&node, db, 0..1).await;
        let mut watch = client.watch_with(db, &WatchOptions::new().collection("c")).await.unwrap();
        let enable = "db.runCommand({collMod: 'c', changeStreamPreAndPostImages: {enabled: true}})";
        run_all(
            &node,
            db,
            &["UPDATE c SET n = 1 WHERE g = 0", enable, "UPDATE c SET n = 2 WHERE g = 0", "db.c.deleteOne({})"],
        )
        .await;
        for expected in [None, Some(1), Some(2)] {
            let change = watch.next().await.unwrap();
            assert_eq!(change.before().and_then(|before| before.parse::<Value>().unwrap()["n"].as_u64()), expected);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn options_need_an_owner_and_output_needs_a_writer_of_its_target() {
    let (node, _) = start().await;
    insert(&node, "typed", 0..1).await;
    node.post("/api/dbs", json!({ "name": "other", "model": "bson" })).await.ok();
    let connect =
        |node: &Node, user| JettraClient::builder().url(node.url()).credentials(user, PASSWORD).build().unwrap();
    node.post("/api/change-password", json!({ "newPassword": PASSWORD })).await.ok();
    for (name, role, may_write, may_alter) in [
        ("reader", UserRole::Reader, false, false),
        ("writereader", UserRole::WriteReader, true, false),
        ("owner", UserRole::Owner, true, true),
    ] {
        connect(&node, "admin").add_user(&NewUser::new(name, PASSWORD).role(role).databases(["typed"])).await.unwrap();
        let user = connect(&node, name);
        for (command, is_allowed) in [
            ("db.c.aggregate([{$out: 'o'}])", may_write),
            ("db.c.aggregate([{$merge: 'o'}])", may_write),
            ("db.c.aggregate([{$out: {db: 'other', coll: 'o'}}])", false),
            ("db.runCommand({collMod: 'c', validationLevel: 'off'})", may_alter),
            ("db.createView('v', 'c', [])", may_alter),
            ("db.c.renameCollection('o', true)", may_alter),
        ] {
            let code = user.database("typed").command(command, &[]).await.map(drop).map_err(|error| error.code());
            assert_eq!(code, if is_allowed { Ok(()) } else { Err(Some(ErrorCode::Forbidden)) }, "{name}: {command}");
        }
    }
}
