//! Streams and reports on the leader cause no election, and let short requests pass.

use bson::{Document, doc};
use futures_util::future::join_all;
use serde_json::json;

use crate::common::{Cluster, LIMIT, Node, eventually};
use crate::mongodb::helpers::connect;
use crate::mongodb::wire::{Connection, Message};

pub async fn term(node: &Node) -> u64 {
    eventually(LIMIT, "the term is known", async || node.metric("jettra_raft_term").await).await
}

async fn open_stream(node: &Node, stage: Document) -> (Connection, i64) {
    let mut connection = connect(node).await;
    let command = doc! { "aggregate": "orders", "pipeline": [{ "$changeStream": {} }, stage], "cursor": {} };
    let (cursor, _) = connection.run("shop", command).await.batch();
    (connection, cursor)
}

async fn read_events((mut connection, cursor): (Connection, i64), count: usize) -> Vec<Document> {
    let mut events = Vec::new();
    while events.len() < count {
        events.extend(connection.run("shop", doc! { "getMore": cursor, "collection": "orders" }).await.batch().1);
    }
    events
}

#[tokio::test(flavor = "multi_thread")]
async fn streams_with_slow_pipelines_cause_no_election() {
    let cluster = Cluster::with_mongo_ports(3).await;
    let leader = &cluster.nodes[cluster.leader().await];
    let mut writer = connect(leader).await;
    writer.run("shop", doc! { "create": "orders" }).await.ok();
    let before = term(leader).await;

    let price =
        doc! { "$filter": { "input": "$fullDocument.prices", "as": "p", "cond": { "$eq": ["$$p", "$$line"] } } };
    let stage =
        doc! { "$project": { "priced": { "$map": { "input": "$fullDocument.lines", "as": "line", "in": price } } } };
    let streams = join_all((0..4).map(|_| open_stream(leader, stage.clone()))).await;

    let numbers: Vec<i32> = (0..500).collect();
    writer
        .run("shop", doc! { "insert": "orders", "documents": vec![doc! { "lines": &numbers, "prices": &numbers }; 30] })
        .await
        .ok();
    for events in join_all(streams.into_iter().map(|stream| read_events(stream, 30))).await {
        let ids: std::collections::BTreeSet<_> =
            events.iter().map(|event| event.get("_id").unwrap().to_string()).collect();
        assert_eq!((events.len(), ids.len()), (30, 30));
    }
    assert_eq!(term(leader).await, before);
}

async fn many_streams(count: i32) {
    let cluster = Cluster::with_mongo_ports(3).await;
    let leader = &cluster.nodes[cluster.leader().await];
    let mut writer = connect(leader).await;
    writer.run("shop", doc! { "create": "orders" }).await.ok();
    let before = term(leader).await;

    let mut streams = Vec::new();
    for user in 0..count {
        streams.push(open_stream(leader, doc! { "$match": { "fullDocument.user": user } }).await);
    }
    let orders: Vec<_> = (0..count).map(|user| doc! { "user": user }).collect();
    let reads = join_all(streams.into_iter().map(|stream| read_events(stream, 1)));
    let (events, written) = tokio::join!(reads, writer.run("shop", doc! { "insert": "orders", "documents": orders }));

    written.ok();
    for (user, events) in (0..).zip(events) {
        assert_eq!(events[0].get_document("fullDocument").unwrap().get_i32("user").unwrap(), user);
    }
    assert_eq!(term(leader).await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn many_streams_cause_no_election() {
    many_streams(300).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs more than 1,024 open files"]
async fn soak_1000_streams_cause_no_election() {
    let (_, hard) = nix::sys::resource::getrlimit(nix::sys::resource::Resource::RLIMIT_NOFILE).unwrap();
    nix::sys::resource::setrlimit(nix::sys::resource::Resource::RLIMIT_NOFILE, hard, hard).unwrap();
    many_streams(1_000).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn short_queries_pass_more_reports_than_a_user_has_slots() {
    const REPORTS: usize = 60;
    let cluster = Cluster::with_mongo_ports(3).await;
    let leader = &cluster.nodes[cluster.leader().await];
    let mut connection = connect(leader).await;
    let numbers: Vec<_> = (0..2_000).map(|n| doc! { "n": n }).collect();
    connection.run("shop", doc! { "insert": "numbers", "documents": numbers }).await.ok();
    let before = term(leader).await;

    // Each report would take hours.
    let inner = doc! { "from": "numbers", "let": { "b": "$n" }, "as": "more", "pipeline": [{ "$match": { "$expr": { "$gt": [{ "$add": ["$n", "$$b"] }, 1e9] } } }] };
    let outer = doc! { "from": "numbers", "let": { "a": "$n" }, "as": "all", "pipeline": [{ "$set": { "n": { "$add": ["$n", "$$a"] } } }, { "$lookup": inner }, { "$count": "n" }] };
    let report =
        Message::new("shop", doc! { "aggregate": "numbers", "pipeline": [{ "$lookup": outer }], "cursor": {} });
    let mut reports = Vec::new();
    for _ in 0..REPORTS {
        reports.push(connect(leader).await);
        reports.last_mut().unwrap().send(&report).await.unwrap();
    }
    let are_running = async |count: usize| match leader.metric::<usize>("jettra_queries").await? {
        running if running == count => Ok(()),
        running => Err(format!("{running} queries")),
    };
    eventually(LIMIT, "all reports run", async || are_running(REPORTS).await).await;

    let end = std::time::Instant::now() + std::time::Duration::from_secs(4);
    while std::time::Instant::now() < end {
        assert_eq!(connection.run("shop", doc! { "find": "numbers", "filter": { "n": 7 } }).await.batch().1.len(), 1);
        leader.put("/api/doc?db=other&col=c&id=a", json!({})).await.ok();
    }
    assert_eq!(term(leader).await, before);

    drop(reports);
    eventually(LIMIT, "the reports end with their clients", async || are_running(0).await).await;
}
