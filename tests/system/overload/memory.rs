//! Valid requests that once took nodes past their memory.

use bson::doc;
use futures_util::future::join_all;
use serde_json::json;

use super::requests::{LARGE_BYTES, articles, large_constants, large_document, load, statements};
use super::small_cluster::SmallCluster;
use crate::common::{Node, free_ports};
use crate::mongodb::helpers::connect;
use crate::mongodb::wire::Connection;

#[tokio::test(flavor = "multi_thread")]
async fn an_atomic_write_gets_a_reservation_or_a_remedy() {
    let small = SmallCluster::start(3, 512).await;
    small.index_articles().await;
    let follower = small.node(small.cluster.followers().await[0]);
    let save = async |key: &str, body: &str| {
        let request = follower.request("POST", "/api/docs?db=shop&col=articles").header("Idempotency-Key", key);
        follower.send(request.body(body.to_owned())).await
    };

    let rejected = save("too large", &articles(10_000, 25, 800)).await.error("too_large");
    assert!(rejected["message"].as_str().unwrap().contains("raise MemoryBytes"), "{rejected}");
    assert_eq!(follower.get("/api/count?db=shop&col=articles").await.ok()["count"], 0);

    // This needs twice the memory of an ordinary entry.
    let body = articles(2_000, 25, 800);
    let saved = save("large", &body).await.ok();
    assert_eq!(save("large", &body).await.ok(), saved);
    assert_eq!(follower.get("/api/count?db=shop&col=articles").await.ok()["count"], 2_000);
    small.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_that_are_not_atomic_take_smaller_steps() {
    let small = SmallCluster::start(1, 512).await;
    small.index_articles().await;
    let lines = articles(1_500, 60, 800);
    let documents: Vec<bson::Document> = lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect();

    let mut connection = connect(small.node(0)).await;
    for is_ordered in [true, false] {
        let insert = doc! { "insert": "articles", "documents": &documents, "ordered": is_ordered };
        assert_eq!(connection.run("shop", insert).await.ok().get_i32("n").unwrap(), 1_500);
    }
    assert_eq!(
        small.node(0).post("/api/import?db=shop&col=articles&format=ndjson", lines).await.ok()["inserted"],
        1_500
    );

    let delete = doc! { "delete": "articles", "deletes": [{ "q": {}, "limit": 0 }] };
    assert_eq!(connection.run("shop", delete).await.ok().get_i32("n").unwrap(), 4_500);
    small.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn small_requests_for_large_documents_wait_for_memory() {
    let small = SmallCluster::start(1, 512).await;
    let node = small.node(0);
    let document = large_document();
    for id in 0..4 {
        node.put(&format!("/api/doc?db=shop&col=large&id=d{id}"), &document).await.ok();
    }

    let request = async |n: usize| {
        let query = doc! { "_id": format!("d{}", n % 4) };
        let command = match n / 4 % 4 {
            0 => doc! { "findAndModify": "large", "query": query, "update": { "$inc": { "n": 1 } } },
            1 => doc! { "update": "large", "updates": [{ "q": query, "u": { "$inc": { "n": 1 } } }] },
            2 => doc! { "find": "large", "filter": query },
            _ => doc! { "find": "large", "filter": { "n": { "$gte": 0 } }, "limit": 1 },
        };
        assert!(connect(node).await.run("shop", command).await.ok().get("writeErrors").is_none());
    };
    join_all((0..32).map(request)).await;

    let sum = node.post("/api/command?db=shop", json!({ "command": "SELECT SUM(n) AS n FROM large" })).await.ok();
    assert_eq!(sum, json!([{ "n": 16 }]));
    small.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn small_requests_pass_while_large_loads_wait() {
    let small = SmallCluster::start(3, 512).await;
    let leader = small.cluster.leader().await;
    let message = load("loaded", 5_000, LARGE_BYTES);
    let load = async |_| connect(small.node(leader)).await.exchange(&message).await.unwrap().ok().get_i32("n").unwrap();

    let loads = join_all((0..5).map(load));
    let light = async |client: usize| {
        let node = small.node(client);
        let mut connection = connect(node).await;
        loop {
            node.put(&format!("/api/doc?db=other&col=c&id={client}"), json!({ "n": 1 })).await.ok();
            node.post("/api/command?db=other", json!({ "command": "SELECT n FROM c" })).await.ok();
            connection.run("other", doc! { "insert": "d", "documents": [{ "pad": "x".repeat(20_000) }] }).await.ok();
        }
    };
    tokio::select! {
        counts = loads => assert_eq!(counts, [5_000; 5]),
        _ = join_all((0..6).map(light)) => {}
    }
    small.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn bulks_of_small_statements_are_decoded_one_at_a_time() {
    let small = SmallCluster::start(1, 512).await;
    let message = statements("delete", 100_000);
    let delete = async |_| connect(small.node(0)).await.exchange(&message).await.unwrap().ok();
    for reply in join_all((0..6).map(delete)).await {
        assert_eq!((reply.get_i32("n").unwrap(), reply.get("writeErrors")), (0, None));
    }
    small.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_of_many_errors_keeps_its_position_and_its_code() {
    const COUNT: i32 = 1_100;
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    connection.run("shop", doc! { "create": "items", "validator": { "n": { "$gte": 0 } } }).await.ok();
    connection.run("shop", doc! { "insert": "items", "documents": [{ "_id": 0, "n": 0 }] }).await.ok();

    let documents: Vec<_> = (0..COUNT).map(|n| doc! { "_id": n % 2, "n": -(n % 2) }).collect();
    let reply = connection.run("shop", doc! { "insert": "items", "documents": documents, "ordered": false }).await;
    let errors = reply.body.get_array("writeErrors").unwrap().iter().map(|error| error.as_document().unwrap());
    let errors: Vec<_> =
        errors.map(|error| [error.get_i32("index").unwrap(), error.get_i32("code").unwrap()]).collect();
    assert_eq!(errors, Vec::from_iter((0..COUNT).map(|n| [n, if n % 2 == 0 { 11_000 } else { 121 }])));
}

#[tokio::test(flavor = "multi_thread")]
async fn constants_are_computed_after_the_access_check_and_within_the_total() {
    let mut small = SmallCluster::start(1, 512).await;
    let node = &mut small.cluster.nodes[0];
    let statement = |count| json!({ "command": large_constants(count) });
    node.post("/api/command?db=shop", statement(30)).await.error("too_large");
    for answer in join_all((0..8).map(|_| node.post("/api/command?db=shop", statement(1)))).await {
        assert_eq!(answer.ok(), json!([]));
    }

    node.post("/api/change-password", json!({ "newPassword": "the admins" })).await.ok();
    node.authorize("Basic YWRtaW46dGhlIGFkbWlucw==");
    let user = json!({ "username": "eva", "password": "a long secret", "role": "reader", "allowed_dbs": ["own"] });
    node.post("/api/users", user).await.ok();
    let request = node.anonymous("POST", "/api/command?db=shop").basic_auth("eva", Some("a long secret"));
    node.send(request.body(statement(30).to_string())).await.error("forbidden");
    small.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_scans_keep_only_their_position() {
    let node = Node::standalone(json!({ "MongoPort": free_ports(1), "QueryMemoryBytes": 8 << 20 })).await;
    node.post("/api/dbs", json!({ "name": "plain" })).await.ok();
    let mut connection = connect(&node).await;
    let name = |n: i32| format!("{}{n}", ["a", "B", "c", "D"][n as usize % 4]);
    let item =
        |n: i32| doc! { "_id": format!("{:04}", n * 7 % 600), "n": n, "name": name(n), "pad": "x".repeat(2_000) };
    let collation = doc! { "locale": "en", "strength": 2 };
    let finds = [
        doc! {},
        doc! { "filter": { "name": { "$regex": "^[aD]" } }, "projection": { "pad": 0 } },
        doc! { "skip": 17, "limit": 333 },
        doc! { "sort": { "_id": -1 } },
        doc! { "sort": { "n": -1 }, "projection": { "_id": 0, "n": 1 } },
        doc! { "sort": { "name": 1 }, "collation": &collation },
        doc! { "projection": { "pad": 1, "next": { "$add": ["$n", 1] } } },
        doc! { "pipeline": [{ "$sort": { "n": -1 } }, { "$set": { "seen": 1 } }] },
        doc! { "pipeline": [{ "$match": { "n": { "$gt": 9 } } }, { "$sort": { "n": 1 } }, { "$unset": "n" }, { "$skip": 7 }] },
        doc! { "pipeline": [{ "$sort": { "n": 1 } }, { "$limit": 400 }, { "$replaceWith": { "text": "$pad", "k": "$n" } }] },
        doc! {
            "pipeline": [{ "$sort": { "name": 1 } }, { "$set": { "isFirst": { "$lt": ["$name", "b"] } } }],
            "collation": &collation,
        },
    ];
    let indexes = vec![
        doc! { "key": { "n": 1 }, "name": "n" },
        doc! { "key": { "name": 1 }, "name": "name", "collation": &collation },
    ];

    for db in ["shop", "plain"] {
        connection.run(db, doc! { "insert": "items", "documents": (0..600).map(item).collect::<Vec<_>>() }).await.ok();
        connection.run(db, doc! { "createIndexes": "items", "indexes": &indexes }).await.ok();
        let find = async |connection: &mut Connection, options: &bson::Document, size: i32| {
            let mut command = doc! { "find": "items", "batchSize": size };
            if options.contains_key("pipeline") {
                command = doc! { "aggregate": "items", "cursor": { "batchSize": size } };
            }
            command.extend(options.clone());
            connection.run(db, command).await.batch()
        };
        let read_on = async |connection: &mut Connection, (mut cursor, mut rows): (i64, Vec<bson::Document>)| {
            while cursor != 0 {
                let more = doc! { "getMore": cursor, "collection": "items", "batchSize": 41 };
                let batch = connection.run(db, more).await.batch();
                cursor = batch.0;
                rows.extend(batch.1);
            }
            rows
        };

        for _ in 0..150 {
            find(&mut connection, &finds[0], 30).await;
        }

        let mut open = Vec::new();
        for options in &finds {
            let mut whole = options.clone();
            if !options.contains_key("pipeline") {
                whole.insert("singleBatch", true);
            }
            let first = find(&mut connection, &whole, 1_000).await;
            open.push((read_on(&mut connection, first).await, find(&mut connection, options, 30).await));
        }
        connection
            .run(db, doc! { "delete": "items", "deletes": [{ "q": { "n": { "$lt": 300 } }, "limit": 0 }] })
            .await
            .ok();

        for ((expected, first), options) in open.into_iter().zip(&finds) {
            let rows = read_on(&mut connection, first).await;
            assert!(expected.len() >= 200 && rows == expected, "{options}: {} of {}", rows.len(), expected.len());
        }
    }
    assert_eq!(node.metric::<u64>("jettra_query_spilled_bytes_total").await.unwrap_or(0), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn explicit_settings_raise_a_default_total_with_a_notice() {
    let node = Node::standalone(json!({ "QueryMemoryBytes": 1_u64 << 40 })).await;
    assert!(node.get("/api/config").await.ok()["MemoryBytes"].as_u64().unwrap() > 1 << 40);
    assert!(node.log().contains("raise this node's total"));
    assert!(node.get("/api/cluster/doctor").await.ok()["notices"].to_string().contains("lower MemoryBytes"));
}
