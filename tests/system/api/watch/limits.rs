//! Watchers that are slow, too many, unauthorized or given invalid input.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn a_stalled_watcher_is_disconnected_and_can_resume() {
    let node = Node::with_short_timeouts().await;
    let begin = node.post("/api/doc?db=shop&col=large", r#"{"_id":"begin"}"#).await.ok()["rev"].as_u64().unwrap();
    let mut socket = std::net::TcpStream::connect(SocketAddr::from((Ipv4Addr::LOCALHOST, node.port))).unwrap();
    let host = format!("localhost:{}", node.port);
    let request = format!("GET /api/watch?db=shop&from={begin} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n");
    socket.write_all(request.as_bytes()).unwrap();
    eventually(LIMIT, "it is a watcher", async || watchers(&node, 1).await).await;

    let text = "0123456789abcdef".repeat(1250);
    for number in 0..4 {
        let documents: Vec<Value> =
            (0..400).map(|n| json!({ "_id": format!("{number}-{n:03}"), "text": text })).collect();
        node.post("/api/docs?db=shop&col=large", Value::from(documents)).await.ok();
    }
    eventually(LIMIT, "it is cut off", async || watchers(&node, 0).await).await;
    // The stalled watcher has not blocked writes.
    node.put("/api/doc?db=shop&col=large&id=later", "{}").await.ok();

    let mut got = Vec::new();
    socket.set_read_timeout(Some(LIMIT)).unwrap();
    socket.read_to_end(&mut got).expect("the stream ends");
    let got = String::from_utf8(got).unwrap();
    let ids: Vec<Position> = got
        .lines()
        .filter_map(|line| line.strip_prefix("id: "))
        .filter(|id| id.contains('.'))
        .map(|id| id.parse().unwrap())
        .collect();
    assert!(!ids.is_empty() && ids.len() < 1600, "{} of 1600", ids.len());
    let last_event = got.rsplit("event: ").next().unwrap();
    assert!(last_event.starts_with("lagging\ndata: {}\n\n"), "{last_event:.100}");
    assert!(!got.contains("later"));

    let client = client(&[node.url()], false);
    let options = WatchOptions::new().after(*ids.last().unwrap());
    let mut watch = client.watch_with("shop", &options).await.unwrap();
    let mut rest = Vec::new();
    while rest.last() != Some(&"later".to_owned()) {
        rest.push(watch.next().await.unwrap().id.unwrap());
    }
    assert_eq!(ids.len() + rest.len(), 1601);
    assert_eq!(rest[0], format!("{}-{:03}", ids.len() / 400, ids.len() % 400));
}

/// The node's resident memory in bytes.
async fn memory(node: &Node) -> f64 {
    let answer = node.get("/metrics").await;
    let line = answer.body.lines().find_map(|line| line.strip_prefix("process_resident_memory_bytes "));
    line.unwrap().parse().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn many_slow_watchers_of_large_documents_hold_little_together() {
    const WATCHERS: usize = 40;
    let node = Node::standalone(json!({})).await;
    let begin = node.post("/api/doc?db=shop&col=large", r#"{"_id":"begin"}"#).await.ok()["rev"].as_u64().unwrap();
    let text = "0123456789abcdef".repeat(512 << 10);
    for id in ["a", "b"] {
        node.put(&format!("/api/doc?db=shop&col=large&id={id}"), json!({ "text": text })).await.ok();
    }
    let before = memory(&node).await;

    let host = format!("localhost:{}", node.port);
    let request = format!("GET /api/watch?db=shop&from={begin} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n");
    let slow: Vec<std::net::TcpStream> = (0..WATCHERS)
        .map(|_| {
            let address = SocketAddr::from((Ipv4Addr::LOCALHOST, node.port));
            let mut socket = std::net::TcpStream::connect(address).unwrap();
            socket.write_all(request.as_bytes()).unwrap();
            socket
        })
        .collect();
    eventually(LIMIT, "all of them watch", async || watchers(&node, WATCHERS).await).await;
    let client = client(&[node.url()], false);
    let mut watch = client.watch_with("shop", &WatchOptions::new().after(Position::after(begin))).await.unwrap();

    let mut most = 0_f64;
    eventually(LIMIT, "the first of them is cut off", async || {
        most = most.max(memory(&node).await);
        if node.log().contains("disconnected a watcher") { Ok(()) } else { Err("none is".to_owned()) }
    })
    .await;
    let mib = (most - before) / 1048576.0;
    assert!(mib < 250.0, "{WATCHERS} watchers of 8 MiB took {mib:.0} MiB");

    drop(slow);
    let told = [watch.next().await.unwrap(), watch.next().await.unwrap()];
    assert_eq!(told.map(|change| change.id.unwrap()), ["a", "b"]);
}

async fn watchers(node: &Node, count: usize) -> Result<(), String> {
    let answer = node.try_get("/metrics").await?;
    let line = answer.body.lines().find(|line| line.starts_with("jettra_watchers ")).unwrap_or("none").to_owned();
    if line == format!("jettra_watchers {count}") { Ok(()) } else { Err(line) }
}

const PASSWORD: &str = "correct horse";

fn basic(password: &str) -> String {
    let request = reqwest::Client::new().get("http://localhost").basic_auth("admin", Some(password)).build().unwrap();
    request.headers()[AUTHORIZATION].to_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn only_who_may_read_watches_and_only_for_as_long() {
    let mut node = Node::standalone(json!({ "AdminPassword": PASSWORD })).await;
    node.get("/api/watch?db=shop").await.error("unauthorized");
    node.authorize(basic("wrong"));
    node.get("/api/watch?db=shop").await.error("unauthorized");
    node.authorize(basic(PASSWORD));
    node.post("/api/doc?db=shop&col=users", r#"{"_id":"a"}"#).await.ok();

    // The changes to users and tokens below must not appear in any stream.
    let mut system = Stream::open(&node, "/api/watch?db=_system&from=0&consistency=local", None).await;
    let mut hidden = Stream::open(&node, "/api/watch?db=_system&col=_users&from=0", None).await;
    let mut shop = Stream::open(&node, "/api/watch?db=shop&from=0", None).await;
    assert_eq!(shop.change().await.1["id"], "a");

    // A stream opened with the old password receives no changes after the password is changed.
    let change = json!({ "oldPassword": PASSWORD, "newPassword": "battery staple" });
    node.post("/api/change-password", &change).await.ok();
    node.authorize(basic("battery staple"));
    node.post("/api/doc?db=shop&col=users", r#"{"_id":"b"}"#).await.ok();
    for (name, stream) in [("shop", &mut shop), ("hidden", &mut hidden), ("system", &mut system)] {
        while let Some((id, event, data)) = stream.next().await {
            assert_eq!(event, "progress", "{name}: {id} {data}");
        }
    }
    let mut again = Stream::open(&node, "/api/watch?db=shop&from=0", None).await;
    assert_eq!((again.change().await.1["id"].clone(), again.change().await.1["id"].clone()), (json!("a"), json!("b")));
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_input_is_named() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/doc?db=shop&col=users", "{}").await.ok();
    let told = async |path: &str, header: Option<&str>, code: &str, words: &[&str]| {
        let mut request = node.request("GET", path);
        if let Some(value) = header {
            request = request.header("Last-Event-ID", value);
        }
        let answer = node.send(request).await;
        let error = answer.error(code);
        for word in words {
            assert!(error["message"].as_str().unwrap().contains(word), "{path} {header:?}: {error}");
        }
    };
    told("/api/watch", None, "bad_request", &["db"]).await;
    told("/api/watch?db=a/b", None, "invalid_name", &["a/b"]).await;
    told("/api/watch?db=shop&col=a/b", None, "invalid_name", &["a/b"]).await;
    told("/api/watch?db=shop&filter=%7B%22$x%22:1%7D", None, "bad_request", &["$x"]).await;
    told("/api/watch?db=shop&consistency=maybe", None, "bad_request", &["maybe"]).await;
    for wrong in ["x", "1.", ".1", "-1", "1.2.3", "1e3", "18446744073709551616", "1.4294967296", "%2B1"] {
        told(&format!("/api/watch?db=shop&from={wrong}"), None, "bad_request", &["from", "<rev>"]).await;
        told("/api/watch?db=shop&from=1", Some(wrong), "bad_request", &["Last-Event-ID", wrong]).await;
    }
    told("/api/watch?db=shop&from=", None, "bad_request", &["from"]).await;
    told("/api/watch?db=shop&from=1000000", None, "bad_request", &["from", "1000000", "newest"]).await;
    told("/api/watch?db=shop&from=18446744073709551615", None, "bad_request", &["newest"]).await;
    node.post("/api/watch?db=shop", "{}").await.error("unsupported");
    let described = node.get("/api/openapi.json").await.ok();
    let watch = &described["paths"]["/api/watch"]["get"];
    assert!(watch["responses"]["200"]["content"]["text/event-stream"].is_object(), "{watch}");

    // A database can be watched before it exists.
    let mut early = Stream::open(&node, "/api/watch?db=later&col=things", None).await;
    assert_eq!(early.next().await.unwrap().1, "progress");
    node.post("/api/doc?db=later&col=things", r#"{"_id":"x"}"#).await.ok();
    let (id, change) = early.change().await;
    let rev = change["rev"].as_u64().unwrap();
    assert_eq!(id.parse::<Position>().unwrap().rev, rev);
    let document =
        json!({ "op": "save", "db": "later", "col": "things", "id": "x", "rev": rev, "doc": { "_id": "x" } });
    assert_eq!(change.to_string(), document.to_string(), "in this order");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_has_room_for_a_thousand_watchers_and_stops_with_them() {
    // Watchers may use only half of `MaxConnections`.
    let mut node = Node::standalone(json!({ "MaxConnections": 2500 })).await;
    node.post("/api/doc?db=shop&col=users", r#"{"_id":"a"}"#).await.ok();
    let mut streams = Vec::new();
    for number in 0..1000 {
        let path = format!("/api/watch?db=shop&col={}", if number < 10 { "users" } else { "idle" });
        streams.push(Stream::open(&node, &path, None).await);
    }
    node.get("/api/watch?db=shop").await.error("busy");
    drop(streams.pop());
    eventually(LIMIT, "its place is free", async || {
        let response = node.request("GET", "/api/watch?db=shop&col=users").send().await;
        let response = response.map_err(|error| error.to_string())?;
        if response.status() != 200 {
            return Err(response.status().to_string());
        }
        streams.push(Stream { response, text: String::new() });
        Ok(())
    })
    .await;
    node.put("/api/doc?db=shop&col=users&id=b", "{}").await.ok();
    for stream in streams.iter_mut().take(10) {
        assert_eq!(stream.change().await.1["id"], "b");
    }
    let (status, _) = node.stop_gracefully().await;
    assert_eq!(status.code(), Some(0));
    for stream in &mut streams {
        while stream.next().await.is_some() {}
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watcher_behind_the_retained_changes_gets_compacted() {
    let node = Node::standalone(json!({})).await;
    node.put("/api/cluster/settings", json!({ "maxChangeRevisions": 100 })).await.ok();
    let begin = node.post("/api/doc?db=shop&col=large", r#"{"_id":"begin"}"#).await.ok()["rev"].as_u64().unwrap();
    // A small receive buffer makes the stream stall early.
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    socket.set_recv_buffer_size(64 << 10).unwrap();
    socket.connect(&SocketAddr::from((Ipv4Addr::LOCALHOST, node.port)).into()).unwrap();
    let mut socket = std::net::TcpStream::from(socket);
    let host = format!("localhost:{}", node.port);
    let request = format!("GET /api/watch?db=shop&from={begin} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n");
    socket.write_all(request.as_bytes()).unwrap();
    eventually(LIMIT, "it is a watcher", async || watchers(&node, 1).await).await;

    // Write more than the connection buffers, then more revisions than are retained, before the client reads. Do it
    // quickly, because the node disconnects a client that does not read.
    let text = "0123456789abcdef".repeat(1250);
    let documents: Vec<Value> = (0..400).map(|n| json!({ "_id": format!("{n:03}"), "text": text })).collect();
    node.post("/api/docs?db=shop&col=large", Value::from(documents)).await.ok();
    let revs = join_all((0..150).map(async |n| {
        node.put(&format!("/api/doc?db=shop&col=small&id={n}"), "{}").await.ok()["rev"].as_u64().unwrap()
    }));
    let last = revs.await.into_iter().max().unwrap();
    let mut got = Vec::new();
    socket.set_read_timeout(Some(LIMIT)).unwrap();
    socket.read_to_end(&mut got).expect("the stream ends");
    let got = String::from_utf8(got).unwrap();
    let last_event = got.rsplit("event: ").next().unwrap();
    assert!(last_event.starts_with("compacted\ndata: {\"oldest\":"), "{last_event:.100}");

    let oldest = last - 100;
    let client = client(&[node.url()], false);
    let after = |rev| WatchOptions::new().after(Position::after(rev));
    for gone in [begin, oldest - 1] {
        node.get(&format!("/api/watch?db=shop&from={gone}")).await.error("compacted");
        let refused = client.watch_with("shop", &after(gone)).await.unwrap_err();
        let jettra_client::Error::Server { code, status, details, .. } = refused else { panic!("{refused}") };
        assert_eq!((code, status, details["oldest"].as_u64()), (ErrorCode::Compacted, 410, Some(oldest)));
    }
    let mut watch = client.watch_with("shop", &after(oldest)).await.unwrap();
    assert_eq!(watch.next().await.unwrap().rev(), oldest + 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_exceeds_the_work_limit_of_the_filter_is_reported_as_undecided() {
    let node = Node::standalone(json!({})).await;
    let database = json!({ "name": "b", "model": "bson" });
    eventually(LIMIT, "the database is created", async || node.post("/api/dbs", &database).await.success()).await;
    let mut stream = Stream::open(&node, r#"/api/watch?db=b&filter={"s":{"$regex":"^(a*(?!b))*c"}}"#, None).await;
    let documents =
        json!([{ "_id": "hard", "s": "a".repeat(60) }, { "_id": "no", "s": "b" }, { "_id": "yes", "s": "ac" }]);
    node.post("/api/docs?db=b&col=c", documents).await.ok();
    let mut events = Vec::new();
    while events.len() < 2 {
        let (_, kind, data) = stream.next().await.unwrap();
        let data: Value = serde_json::from_str(&data).unwrap();
        events.extend((kind != "progress").then(|| json!([kind, data["id"], data["doc"].is_object()])));
    }
    assert_eq!(events, [json!(["undecided", "hard", false]), json!(["", "yes", true])]);
}
