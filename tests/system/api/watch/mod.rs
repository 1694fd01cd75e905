//! Watchers receive every committed change once and in order, despite node failures and broken connections.

mod limits;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crate::common::{Acknowledged, Cluster, LIMIT, Node, SECOND, Writers, eventually};
use futures_util::future::join_all;
use jettra_client::wire::{ChangeOp, CollectionPath, Position};
use jettra_client::{Change, ErrorCode, JettraClient, WatchOptions};
use reqwest::header::AUTHORIZATION;
use serde_json::{Value, json};
use socket2::{Domain, Socket, Type};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::broadcast;
use tokio::task::JoinHandle;

/// A TCP proxy between a client and a node that can drop its connections.
struct Relay {
    port: u16,
    cut: broadcast::Sender<()>,
    task: JoinHandle<()>,
}

impl Relay {
    async fn to(port: u16) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let own = listener.local_addr().unwrap().port();
        let (cut, _) = broadcast::channel(1);
        let cuts = cut.clone();
        let task = tokio::spawn(async move {
            while let Ok((mut near, _)) = listener.accept().await {
                let mut cut = cuts.subscribe();
                tokio::spawn(async move {
                    let Ok(mut far) = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await else { return };
                    tokio::select! {
                        _ = tokio::io::copy_bidirectional(&mut near, &mut far) => {}
                        _ = cut.recv() => {}
                    }
                });
            }
        });
        Relay { port: own, cut, task }
    }

    fn url(&self) -> String {
        format!("http://localhost:{}", self.port)
    }

    /// Closes all current connections. New connections are still accepted.
    fn cut(&self) {
        self.cut.send(()).ok();
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn client(urls: &[String], discover: bool) -> JettraClient {
    let attempt = Duration::from_millis(500);
    JettraClient::builder()
        .urls(urls)
        .discover(discover)
        .attempt_timeout(attempt)
        .deadline(60 * SECOND)
        .build()
        .unwrap()
}

/// Collects changes up to the revision in `last`, which is 0 until the test knows it.
fn watch_until(
    client: JettraClient,
    options: WatchOptions,
    mut last: tokio::sync::watch::Receiver<u64>,
) -> JoinHandle<Vec<Change>> {
    tokio::spawn(async move {
        let mut watch = client.watch_with("proof", &options).await.unwrap();
        let mut told = Vec::new();
        loop {
            tokio::select! {
                next = watch.next_or_progress() => match next {
                    Ok(change) => told.extend(change),
                    // Only compaction is fatal. After any other error the watch resumes at its position.
                    Err(error) if error.code() == Some(ErrorCode::Compacted) => panic!("{error}"),
                    Err(_) => {}
                },
                _ = last.changed() => {}
            }
            let last = *last.borrow();
            if last > 0 && watch.position() >= Position::after(last) {
                return told;
            }
            // The last change arrives before the position moves past its revision.
            if last > 0 && told.last().is_some_and(|change| change.rev() == last) {
                return told;
            }
        }
    })
}

/// One write of [`churn`].
#[derive(Debug, PartialEq)]
enum ChurnWrite {
    Saved { id: String, rev: u64, number: u64 },
    Deleted { id: String },
}

/// Repeatedly inserts, replaces and deletes five documents, and returns the effective writes in order.
async fn churn(client: JettraClient, stop: Arc<AtomicBool>) -> Vec<ChurnWrite> {
    let mut done = Vec::new();
    for number in 0.. {
        if stop.load(Ordering::Relaxed) {
            break;
        }
        let id = format!("churn-{}", number % 5);
        if number % 7 == 6 {
            client.delete_document("proof", "writes", &id).await.unwrap();
            // Deleting a missing document produces no change event.
            let exists = done.iter().rev().find_map(|did| match did {
                ChurnWrite::Saved { id: saved, .. } => (*saved == id).then_some(true),
                ChurnWrite::Deleted { id: deleted } => (*deleted == id).then_some(false),
            });
            if exists == Some(true) {
                done.push(ChurnWrite::Deleted { id });
            }
        } else {
            let rev = client.update("proof", "writes", &id, &json!({ "number": number })).await.unwrap();
            done.push(ChurnWrite::Saved { id, rev, number });
        }
    }
    done
}

fn shown(change: &Change) -> String {
    let document = change.document.as_ref().map(|document| document.as_str());
    format!(
        "{} {:?} {}/{} {:?} {document:?}",
        change.position, change.op, change.database, change.collection, change.id
    )
}

/// A minimal reader of server-sent events.
struct Stream {
    response: reqwest::Response,
    text: String,
}

impl Stream {
    async fn open(node: &Node, path: &str, last_event_id: Option<&str>) -> Self {
        // The timeout covers the entire stream, so it must outlast the test on a busy machine.
        let mut request = node.request("GET", path).timeout(300 * SECOND);
        if let Some(id) = last_event_id {
            request = request.header("Last-Event-ID", id);
        }
        let response = request.send().await.unwrap();
        assert_eq!(response.status(), 200, "{:?}", response.text().await);
        assert_eq!(response.headers()["content-type"], "text/event-stream");
        Stream { response, text: String::new() }
    }

    /// Returns the next event as `(id, event, data)`, or `None` at the end of the stream.
    async fn next(&mut self) -> Option<(String, String, String)> {
        while !self.text.contains("\n\n") {
            let piece = tokio::time::timeout(LIMIT, self.response.chunk()).await.expect("the stream goes on or ends");
            self.text.push_str(std::str::from_utf8(&piece.ok()??).unwrap());
        }
        let (event, rest) = self.text.split_once("\n\n").unwrap();
        let field = |name: &str| event.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default().to_owned();
        let event = (field("id: "), field("event: "), field("data: "));
        self.text = rest.to_owned();
        Some(event)
    }

    /// The next change.
    async fn change(&mut self) -> (String, Value) {
        loop {
            let (id, event, data) = self.next().await.expect("the stream goes on");
            match event.as_str() {
                "" => return (id, serde_json::from_str(&data).unwrap()),
                "progress" => {}
                other => panic!("{other}: {data}"),
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_change_is_delivered_once_and_in_order_across_node_failures() {
    let mut cluster = Cluster::start(3).await;
    let urls: Vec<String> = cluster.nodes.iter().map(Node::url).collect();
    let begin = cluster.nodes[0].post("/api/doc?db=proof&col=other", "{}").await.ok()["rev"].as_u64().unwrap();
    let from = WatchOptions::new().after(Position::after(begin));
    let only = from.clone().collection("writes");
    let relays = join_all(cluster.nodes.iter().map(|node| Relay::to(node.port))).await;

    let (tell_last, last) = tokio::sync::watch::channel(0);
    let mut watchers = Vec::new();
    for place in 0..3 {
        // Three watchers per node: one pinned to it, one behind unreliable relays, and one that knows all nodes.
        watchers.push(watch_until(client(&urls[place..=place], false), only.clone(), last.clone()));
        let mut others: Vec<String> = relays.iter().map(Relay::url).collect();
        others.rotate_left(place);
        watchers.push(watch_until(client(&others, false), only.clone(), last.clone()));
        let mut all = urls.clone();
        all.rotate_left(place);
        watchers.push(watch_until(client(&all, true), from.clone(), last.clone()));
    }
    let writers = Writers::start(&cluster, 8, "watched");
    let stop = Arc::new(AtomicBool::new(false));
    let churning = tokio::spawn(churn(client(&urls, false), stop.clone()));
    let progress = async |cluster: &Cluster, more: u64| {
        let count = async || {
            for node in cluster.nodes.iter().filter(|node| node.is_running()) {
                if let Ok(answer) = node.try_get("/api/count?db=proof&col=writes&timeout=2").await
                    && let Ok(body) = answer.success()
                {
                    return Ok(body["count"].as_u64().unwrap());
                }
            }
            Err("nobody counts".to_owned())
        };
        let before = eventually(LIMIT, "writes are counted", count).await;
        eventually(LIMIT, "writing goes on", async || {
            let now = count().await?;
            if now >= before + more { Ok(()) } else { Err(format!("{now} of {before} + {more}")) }
        })
        .await;
    };

    progress(&cluster, 100).await;
    for _ in 0..2 {
        let leader = cluster.leader().await;
        cluster.nodes[leader].kill();
        cluster.leader_other_than(leader).await;
        relays.iter().for_each(Relay::cut);
        progress(&cluster, 100).await;
        cluster.nodes[leader].restart().await;
        cluster.settled().await;

        let watched = cluster.followers().await[0];
        cluster.nodes[watched].restart().await;
        relays.iter().for_each(Relay::cut);
        cluster.settled().await;
        let handed = cluster.leader().await;
        cluster.nodes[handed].stop_gracefully().await;
        cluster.leader_other_than(handed).await;
        cluster.nodes[handed].restart().await;
        cluster.settled().await;
        progress(&cluster, 100).await;
    }

    let acknowledged = writers.stop().await;
    stop.store(true, Ordering::Relaxed);
    let churned = churning.await.unwrap();
    let end =
        cluster.nodes[0].post("/api/doc?db=proof&col=writes", r#"{"_id":"end"}"#).await.ok()["rev"].as_u64().unwrap();
    tell_last.send(end).unwrap();
    let told = tokio::time::timeout(60 * SECOND, join_all(watchers)).await.expect("all are told the last change");
    let told: Vec<Vec<Change>> = told.into_iter().map(Result::unwrap).collect();

    let first: Vec<String> = told[0].iter().map(shown).collect();
    assert!(told[0].windows(2).all(|pair| pair[0].position < pair[1].position), "out of order, or twice");
    for (n, others) in told.iter().enumerate() {
        assert_eq!(others.iter().map(shown).collect::<Vec<_>>(), first, "watcher {n} was told something else");
    }
    check_history(&told[0], &acknowledged, &churned);
    check_replay(&told[0], &cluster).await;
    check_resume(&told[0], &cluster, begin).await;
    check_system(&cluster).await;
    println!("{} changes, {} acknowledged creations, {} of one client", first.len(), acknowledged.len(), churned.len());
}

/// Asserts that the feed contains each acknowledged write once, and no write that was never sent.
fn check_history(told: &[Change], acknowledged: &[Acknowledged], churned: &[ChurnWrite]) {
    let of_churn: Vec<ChurnWrite> = told
        .iter()
        .filter(|change| change.id.as_deref().is_some_and(|id| id.starts_with("churn-")))
        .map(|change| match (change.op, &change.document) {
            (ChangeOp::Save, Some(document)) => ChurnWrite::Saved {
                id: change.id.clone().unwrap(),
                rev: change.rev(),
                number: document.parse::<Value>().unwrap()["number"].as_u64().unwrap(),
            },
            (ChangeOp::Delete, None) => ChurnWrite::Deleted { id: change.id.clone().unwrap() },
            _ => panic!("{}", shown(change)),
        })
        .collect();
    assert_eq!(of_churn, churned, "one client's writes in the order in which it made them");

    let mut others: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
    for change in told.iter().filter(|change| change.id.as_deref().is_some_and(|id| id.starts_with("watched-"))) {
        assert_eq!(change.op, ChangeOp::Save);
        others.entry(change.id.as_deref().unwrap()).or_default().push(change.rev());
    }
    for acknowledged in acknowledged {
        assert_eq!(others.remove(&*acknowledged.id), Some(vec![acknowledged.rev]), "{}", acknowledged.id);
    }
    // Each writer's last write may have been committed without an acknowledgement.
    let unfinished: BTreeSet<String> = (0..8)
        .map(|writer| {
            let name = format!("watched-{writer:02}-");
            let count = acknowledged.iter().filter(|acknowledged| acknowledged.id.starts_with(&name)).count();
            format!("{name}{count:06}")
        })
        .collect();
    for (id, revs) in others {
        assert!(unfinished.contains(id) && revs.len() == 1, "nobody wrote {id} at {revs:?}");
    }
}

/// Asserts that replaying the changes reproduces the collection on every node.
async fn check_replay(told: &[Change], cluster: &Cluster) {
    let mut copy: BTreeMap<String, String> = BTreeMap::new();
    for change in told {
        let id = change.id.clone().unwrap();
        match &change.document {
            Some(document) => drop(copy.insert(id, document.as_str().to_owned())),
            None => drop(copy.remove(&id)),
        }
    }
    for node in &cluster.nodes {
        let found = node.get("/api/query?db=proof&col=writes&limit=0").await;
        let want = format!("[{}]", copy.values().cloned().collect::<Vec<_>>().join(","));
        assert_eq!(found.body, want, "{}", node.id);
    }
}

/// Asserts that the feed of `_system` exposes only the members and the audit log, as queries do.
async fn check_system(cluster: &Cluster) {
    for node in &cluster.nodes {
        let mut stream = Stream::open(node, "/api/watch?db=_system&from=0", None).await;
        let mut seen = BTreeSet::new();
        while seen.len() < 3 {
            let (_, member) = stream.change().await;
            if member["col"] == "_audit" {
                continue;
            }
            assert_eq!((member["db"].as_str(), member["col"].as_str()), (Some("_system"), Some("_clusternodes")));
            seen.insert(member["id"].as_str().unwrap().to_owned());
        }
        assert_eq!(seen.into_iter().collect::<Vec<_>>(), ["node1", "node2", "node3"]);
    }
}

/// Asserts that resuming at a position, on any node, yields exactly the later changes.
async fn check_resume(told: &[Change], cluster: &Cluster, begin: u64) {
    let path = "/api/watch?db=proof&col=writes";
    for (n, node) in cluster.nodes.iter().enumerate() {
        for at in [0, 1, told.len() / 3 + n, told.len() / 2, told.len() - 2] {
            let position = told[at].position;
            // `Last-Event-ID` takes precedence over `from`.
            for (path, id) in
                [(format!("{path}&from=0"), Some(position.to_string())), (format!("{path}&from={position}"), None)]
            {
                let mut stream = Stream::open(node, &path, id.as_deref()).await;
                for change in &told[at + 1..] {
                    let (id, data) = stream.change().await;
                    assert_eq!(id, change.position.to_string(), "after {position} on {}", node.id);
                    assert_eq!((data["id"].as_str(), data["rev"].as_u64()), (change.id.as_deref(), Some(change.rev())));
                }
            }
        }
        let mut stream = Stream::open(node, &format!("{path}&from={begin}"), None).await;
        assert_eq!(stream.next().await.unwrap().1, "progress", "a position at once");
        assert_eq!(stream.change().await.0, told[0].position.to_string());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_can_be_installed_under_a_watcher() {
    let settings = json!({ "LogRetainEntries": 50, "LogRetainBytes": 1 << 20 });
    let cluster = Cluster::start_with(3, settings).await;
    let leader = cluster.leader().await;
    let watched = cluster.followers().await[0];
    let node = &cluster.nodes[watched];
    let begin = cluster.nodes[leader].post("/api/doc?db=proof&col=writes", r#"{"_id":"begin"}"#).await.ok();
    let mut stream = Stream::open(node, "/api/watch?db=proof", Some(&begin["rev"].to_string())).await;
    cluster.nodes[leader].post("/api/doc?db=proof&col=writes", r#"{"_id":"before"}"#).await.ok();
    assert_eq!(stream.change().await.1["id"], "before");

    // Pause the watcher's node while the others write more than the log retains.
    node.pause();
    let text = "0123456789abcdef".repeat(256);
    for number in 0..6 {
        let documents: Vec<Value> =
            (0..250).map(|n| json!({ "_id": format!("{number}-{n:03}"), "text": text })).collect();
        cluster.nodes[leader].post("/api/docs?db=proof&col=writes", Value::from(documents)).await.ok();
    }
    for number in 0..200 {
        cluster.nodes[leader].put(&format!("/api/doc?db=proof&col=writes&id=w{number}"), "{}").await.ok();
    }
    let figure = async |name: &str| -> Result<u64, String> {
        let answer = cluster.nodes[leader].try_get("/metrics").await?;
        let line = answer.body.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        line.and_then(|value| value.parse().ok()).ok_or_else(|| format!("no {name}"))
    };
    let gone = begin["rev"].as_u64().unwrap() + 10;
    eventually(180 * SECOND, "the log does not reach back any more", async || {
        let first = figure("jettra_log_first_index").await?;
        // Once the leader sends a snapshot, it keeps the rest of the log for the follower.
        let is_sending = cluster.nodes[leader].log().contains("sending a snapshot");
        if first > gone || is_sending { Ok(()) } else { Err(format!("it begins at {first}")) }
    })
    .await;
    node.resume();

    let mut told = Vec::new();
    while told.len() < 6 * 250 + 200 {
        let (_, data) = stream.change().await;
        told.push(data["id"].as_str().unwrap().to_owned());
    }
    let want: Vec<String> = (0..6)
        .flat_map(|number| (0..250).map(move |n| format!("{number}-{n:03}")))
        .chain((0..200).map(|number| format!("w{number}")))
        .collect();
    assert_eq!(told, want);
    assert!(node.log().contains("receiving a snapshot"), "{}", node.log_tail(20));
}

#[tokio::test(flavor = "multi_thread")]
async fn events_of_dropped_and_renamed_collections_keep_their_old_names() {
    let node = Node::standalone(json!({})).await;
    let client = client(&[node.url()], false);
    let mut all = client.watch_with("shop", &WatchOptions::new()).await.unwrap();
    let mut old = client.watch_with("shop", &WatchOptions::new().collection("old")).await.unwrap();
    let mut new = client.watch_with("shop", &WatchOptions::new().collection("new")).await.unwrap();
    let begin = all.position();

    client.update("shop", "old", "a", "{}").await.unwrap();
    client.rename_collection("shop", "old", "new").await.unwrap();
    client.update("shop", "new", "b", "{}").await.unwrap();
    client.collection::<Value>("shop", "new").drop().await.unwrap();
    client.update("shop", "new", "c", "{}").await.unwrap();
    client.update("elsewhere", "new", "d", "{}").await.unwrap();

    let path = |col: &str| CollectionPath { db: "shop".to_owned(), col: col.to_owned() };
    let told = |change: &Change| {
        let renamed = change.renamed_to.clone();
        (change.op, change.collection.clone(), change.id.clone(), renamed)
    };
    let save = |col: &str, id: &str| (ChangeOp::Save, col.to_owned(), Some(id.to_owned()), None);
    let renamed = (ChangeOp::RenameCollection, "old".to_owned(), None, Some(path("new")));
    let dropped = (ChangeOp::DeleteCollection, "new".to_owned(), None, None);
    let everything = [save("old", "a"), renamed.clone(), save("new", "b"), dropped.clone(), save("new", "c")];
    for want in &everything {
        assert_eq!(told(&all.next().await.unwrap()), *want);
    }
    for want in &everything[..2] {
        assert_eq!(told(&old.next().await.unwrap()), *want);
    }
    for want in &everything[1..] {
        assert_eq!(told(&new.next().await.unwrap()), *want);
    }
    // A watcher that starts later receives the same events, although these names no longer exist.
    let mut late = client.watch_with("shop", &WatchOptions::new().after(begin)).await.unwrap();
    for want in &everything {
        assert_eq!(told(&late.next().await.unwrap()), *want);
    }
    // A watcher without further matching changes still receives progress events.
    let last = late.position();
    while old.position() < last {
        assert!(old.next_or_progress().await.unwrap().is_none());
    }
}
