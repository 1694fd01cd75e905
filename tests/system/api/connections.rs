//! Slow clients, idle clients and large numbers of connections.

use std::collections::VecDeque;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crate::common::{Cluster, Node, SECOND, curl};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use serde_json::json;
use socket2::{Domain, Socket, Type};

/// Connects with a 4 KiB receive buffer, so that unread data soon blocks the node's writes.
fn connect_with_small_buffer(node: &Node) -> TcpStream {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
    socket.set_recv_buffer_size(4096).unwrap();
    socket.connect(&std::net::SocketAddr::from(([127, 0, 0, 1], node.port)).into()).unwrap();
    socket.into()
}

/// Sends a GET request for `path` with `Connection: close`.
fn ask(connection: &mut TcpStream, path: &str) {
    let request = format!("GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
    connection.write_all(request.as_bytes()).unwrap();
}

/// Reads until the connection is closed or reset.
fn rest(connection: &mut TcpStream) -> Vec<u8> {
    connection.set_read_timeout(Some(60 * SECOND)).unwrap();
    let mut all = Vec::new();
    match connection.read_to_end(&mut all) {
        Err(e) if e.kind() == std::io::ErrorKind::WouldBlock => panic!("the node neither sends nor ends"),
        _ => all,
    }
}

/// Inserts documents with a total size of about `bytes`.
async fn fill(node: &Node, bytes: usize) {
    let line = json!({ "text": "y".repeat(1980) }).to_string() + "\n";
    node.post("/api/docs?db=t&col=c", line.repeat(bytes / 2000)).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unread_result_is_aborted_and_never_looks_complete() {
    let node = Node::standalone(json!({ "SendTimeoutMs": 1500 })).await;
    fill(&node, 14_000_000).await;
    let whole = node.get("/api/query?db=t&col=c&limit=0").await.ok();
    assert_eq!(whole.as_array().unwrap().len(), 7000);

    let mut connection = connect_with_small_buffer(&node);
    ask(&mut connection, "/api/query?db=t&col=c&limit=0");
    // Read nothing for longer than the node's send timeout.
    tokio::time::sleep(Duration::from_millis(3000)).await;
    let taken = tokio::task::spawn_blocking(move || rest(&mut connection)).await.unwrap();
    assert!(taken.starts_with(b"HTTP/1.1 200 OK"), "{}", String::from_utf8_lossy(&taken[..taken.len().min(300)]));
    assert!(taken.len() < 14_000_000, "{} bytes", taken.len());
    assert!(!taken.ends_with(b"0\r\n\r\n"), "the end looks like a whole answer's");
}

#[tokio::test(flavor = "multi_thread")]
async fn stalled_clients_are_disconnected_and_slow_clients_are_served() {
    let settings = json!({ "SendTimeoutMs": 5000, "MaxAnswerBytes": 32 << 20, "CacheBytes": 1 << 20 });
    let node = Node::standalone(settings).await;
    let large = json!({ "_id": "large", "text": "z".repeat(15_000_000) }).to_string();
    node.post("/api/doc?db=t&col=c", &large).await.ok();
    let small = json!({ "_id": "small", "text": "z".repeat(200_000) }).to_string();
    node.post("/api/doc?db=t&col=c", &small).await.ok();

    // This client reads in small chunks, and takes longer in total than the send timeout.
    let mut slow = connect_with_small_buffer(&node);
    ask(&mut slow, "/api/doc?db=t&col=c&id=small");
    let slow = tokio::task::spawn_blocking(move || {
        let (mut all, mut piece) = (Vec::new(), [0; 8192]);
        loop {
            match slow.read(&mut piece).unwrap() {
                0 => return all,
                read => all.extend_from_slice(&piece[..read]),
            }
            std::thread::sleep(Duration::from_millis(130));
        }
    });

    let before = resident_bytes(&node).await;
    let mut idle: Vec<TcpStream> = (0..40).map(|_| connect_with_small_buffer(&node)).collect();
    idle.iter_mut().for_each(|connection| ask(connection, "/api/doc?db=t&col=c&id=large"));
    let served = node.get("/api/doc?db=t&col=c&id=large&timeout=30s").await;
    assert!(served.status == 200 && served.body.len() > 15_000_000, "{}", served.summary());
    let most = resident_bytes(&node).await.saturating_sub(before);
    assert!(most < 300 << 20, "{} MiB more while 40 clients take nothing of 15 MB each", most >> 20);
    assert_eq!(node.get("/api/count?db=t&col=c").await.ok()["count"], 2, "short answers go on");

    // The first of them have now read nothing for longer than the node waits.
    tokio::time::sleep(6 * SECOND).await;
    let broken = tokio::task::spawn_blocking(move || {
        let begun = idle.iter_mut().map(rest).filter(|taken| taken.starts_with(b"HTTP/1.1 200"));
        begun.filter(|taken| taken.len() < 15_000_000).count()
    });
    assert!(broken.await.unwrap() > 0, "those that were begun were cut off");
    let slow = slow.await.unwrap();
    assert!(slow.ends_with(b"z\"}"), "the slow reader got {} bytes", slow.len());
}

async fn resident_bytes(node: &Node) -> u64 {
    let metrics = node.get("/metrics").await;
    assert_eq!(metrics.status, 200, "{}", metrics.summary());
    let line = metrics.body.lines().find(|line| line.starts_with("process_resident_memory_bytes "));
    line.unwrap().rsplit(' ').next().unwrap().parse::<f64>().unwrap() as u64
}

/// The HTTP/2 connection preface (RFC 9113, 3.4).
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// Encodes an HTTP/2 frame (RFC 9113, 4.1).
fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).unwrap().to_be_bytes();
    [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

/// Encodes the HEADERS frame of a GET request for `path` at localhost (HPACK, RFC 7541).
fn get_frame(stream: u32, path: &str) -> Vec<u8> {
    let length = u8::try_from(path.len()).unwrap();
    frame(1, 5, stream, &[b"\x82\x86\x04", &[length][..], path.as_bytes(), b"\x01\x09localhost"].concat())
}

/// Returns the type of each complete frame in `bytes`.
fn kinds(mut bytes: &[u8]) -> Vec<u8> {
    let mut kinds = Vec::new();
    while let [a, b, c, kind, ..] = *bytes {
        let length = 9 + u32::from_be_bytes([0, a, b, c]) as usize;
        let Some(rest) = bytes.get(length..) else { break };
        kinds.push(kind);
        bytes = rest;
    }
    kinds
}

#[tokio::test(flavor = "multi_thread")]
async fn bodies_that_come_in_crumbs_keep_nobody_else_from_writing() {
    let node = Node::standalone(json!({ "MaxInFlightBytes": 16 << 20 })).await;
    // Each connection sends a login body in one-byte chunks and never finishes it.
    let strangers: Vec<TcpStream> = (0..4)
        .map(|_| {
            let mut connection = TcpStream::connect(("127.0.0.1", node.port)).unwrap();
            let head = "POST /api/login HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n";
            connection.write_all((head.to_owned() + &"1\r\nx\r\n".repeat(16_000)).as_bytes()).unwrap();
            connection
        })
        .collect();
    for _ in 0..20 {
        node.post("/api/doc?db=t&col=c", r#"{"_id":"a"}"#).await.ok();
    }
    // Small chunks of a legitimate upload count against the memory budget only with their actual size.
    let mut own = TcpStream::connect(("127.0.0.1", node.port)).unwrap();
    let head = "POST /api/docs?db=t&col=c HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n";
    let line = "a\r\n{\"n\":123}\n\r\n".repeat(10_000);
    own.write_all((head.to_owned() + &line + "0\r\n\r\n").as_bytes()).unwrap();
    let mut answer = [0; 15];
    tokio::task::spawn_blocking(move || own.read_exact(&mut answer).map(|()| answer)).await.unwrap().unwrap();
    assert_eq!(node.get("/api/count?db=t&col=c").await.ok()["count"], 10_001);
    drop(strangers);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_connection_of_http_2_has_its_bounds() {
    let node = Node::standalone(json!({ "SendTimeoutMs": 1000 })).await;
    // Open more streams than the node allows, with a flow-control window of zero.
    let mut greedy = silent(&node).unwrap();
    greedy.write_all(PREFACE).unwrap();
    greedy.write_all(&frame(4, 0, 0, &[0, 4, 0, 0, 0, 0])).unwrap();
    for number in 0..200 {
        greedy.write_all(&get_frame(1 + 2 * number, "/api/openapi.json")).unwrap();
    }
    let taken = tokio::task::spawn_blocking(move || rest(&mut greedy)).await.unwrap();
    const RST_STREAM: u8 = 3;
    let refused = kinds(&taken).iter().filter(|kind| **kind == RST_STREAM).count();
    assert!(refused >= 100, "{refused} of 200 were refused");
    assert!(taken.len() < 100_000, "{} bytes", taken.len());

    // Rapid reset: each stream is cancelled as soon as it is opened.
    let mut rapid = silent(&node).unwrap();
    rapid.write_all(PREFACE).unwrap();
    rapid.write_all(&frame(4, 0, 0, &[])).unwrap();
    let cancelled = (0..100_000).take_while(|number| {
        let stream = 1 + 2 * number;
        let both = [get_frame(stream, "/api/openapi.json"), frame(3, 0, stream, &[0, 0, 0, 8])].concat();
        rapid.write_all(&both).is_ok()
    });
    assert!(cancelled.count() < 100_000, "the connection goes on");
    assert_eq!(node.get("/livez").await.status, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn who_asks_nothing_for_half_a_minute_loses_the_connection() {
    raise_own_limit();
    let node = Node::with_short_timeouts().await;
    let before = resident_bytes(&node).await;
    let asked = b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n";
    let mut held: Vec<TcpStream> = (0..960).map(|_| silent(&node).unwrap()).collect();
    for (place, connection) in held.iter_mut().enumerate() {
        let said: &[u8] = [b"", &asked[..20], &PREFACE[..10], PREFACE, asked][place % 5];
        connection.write_all(said).unwrap();
    }
    assert_eq!(node.get("/livez").await.status, 200);
    let more = resident_bytes(&node).await.saturating_sub(before);
    assert!(more < 64 << 20, "{} MiB for 960 idle connections", more >> 20);
    let ended = move || held.iter_mut().for_each(|connection| drop(rest(connection)));
    tokio::time::timeout(60 * SECOND, tokio::task::spawn_blocking(ended)).await.expect("all are closed").unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stream_that_nobody_takes_ends_its_connection() {
    let node = Node::standalone(json!({ "SendTimeoutMs": 1000 })).await;
    node.post("/api/doc?db=t&col=c", json!({ "_id": "a", "text": "z".repeat(100_000) })).await.ok();
    let head = get_frame(1, "/api/doc?db=t&col=c&id=a");
    let mut connection = connect_with_small_buffer(&node);
    connection.write_all(PREFACE).unwrap();
    // SETTINGS: an initial window of 1 byte.
    connection.write_all(&frame(4, 0, 0, &[0, 4, 0, 0, 0, 1])).unwrap();
    connection.write_all(&head).unwrap();
    let taken = tokio::task::spawn_blocking(move || rest(&mut connection)).await.unwrap();
    assert!(taken.len() < 10_000, "the answer came: {} bytes", taken.len());
}

/// Raises the test process's open-file limit to the hard limit.
fn raise_own_limit() {
    let (_, hard) = getrlimit(Resource::RLIMIT_NOFILE).unwrap();
    setrlimit(Resource::RLIMIT_NOFILE, hard, hard).unwrap();
}

/// Writes a wrapper script that runs `ulimit <arguments>` and then executes the server.
fn limited(dir: &Path, arguments: &str) -> PathBuf {
    let script = dir.join("limited");
    let text =
        format!("#!/bin/sh\nulimit {arguments} || exit 99\nexec {} \"$@\"\n", crate::common::program().display());
    std::fs::write(&script, text).unwrap();
    std::fs::set_permissions(&script, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    script
}

fn silent(node: &Node) -> std::io::Result<TcpStream> {
    TcpStream::connect_timeout(&std::net::SocketAddr::from(([127, 0, 0, 1], node.port)), SECOND)
}

#[tokio::test(flavor = "multi_thread")]
async fn silent_clients_neither_end_a_node_nor_keep_others_out() {
    raise_own_limit();
    for limit in ["-S -n 1024", "-n 1024"] {
        let dir = tempfile::tempdir().unwrap();
        let mut node = Node::new(dir.path(), "node", json!({}));
        node.run_program(Some(limited(dir.path(), limit)));
        node.start().await;
        let connections = node.get("/api/config").await.ok()["MaxConnections"].as_u64().unwrap();
        assert!(if limit.contains("-S") { connections >= 1000 } else { connections == 672 }, "{limit}: {connections}");

        let held: Vec<TcpStream> = (0..1100).filter_map(|_| silent(&node).ok()).collect();
        assert!(held.len() > 1000, "{limit}: {} connections", held.len());
        // Write enough to force new log segments and a checkpoint, both of which open files.
        for _ in 0..3 {
            fill(&node, 14_000_000).await;
        }
        assert_eq!(node.get("/readyz").await.status, 200);
        assert_eq!(node.get("/api/count?db=t&col=c").await.ok()["count"], 21_000);
        drop(held);
        let (status, _) = node.stop_gracefully().await;
        assert_eq!(status.code(), Some(0), "{}", node.log_tail(20));
        assert!(!node.log().contains("repair"), "{}", node.log_tail(20));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn too_low_a_limit_of_open_files_is_refused_with_what_to_do() {
    let dir = tempfile::tempdir().unwrap();
    let mut node = Node::new(dir.path(), "node", json!({}));
    node.run_program(Some(limited(dir.path(), "-n 256")));
    node.launch();
    assert_eq!(node.wait_for_exit(20 * SECOND).await.code(), Some(2));
    assert!(node.log().contains("may open only 256 files") && node.log().contains("ulimit -n"), "{}", node.log());
}

#[tokio::test(flavor = "multi_thread")]
async fn strangers_who_take_every_connection_keep_neither_members_nor_administrators_out() {
    raise_own_limit();
    let mut cluster = Cluster::start_with(3, json!({ "MaxConnections": 24 })).await;
    let ports: Vec<u16> = cluster.nodes.iter().map(|node| node.port).collect();
    let stop = Arc::new(AtomicBool::new(false));
    let stopped = stop.clone();
    let strangers = std::thread::spawn(move || {
        let mut held = VecDeque::new();
        while !stopped.load(Ordering::Relaxed) {
            for port in &ports {
                let address = std::net::SocketAddr::from(([127, 0, 0, 1], *port));
                held.extend(TcpStream::connect_timeout(&address, SECOND));
            }
            held.drain(..held.len().saturating_sub(600));
            std::thread::sleep(Duration::from_millis(5));
        }
    });
    let follower = cluster.followers().await[0];
    for number in 0..20 {
        // curl opens a new connection each time. The node may evict it before its first request, hence the retry.
        let url = format!("{}/api/doc?db=t&col=c", cluster.nodes[follower].url());
        let saved = curl(&[
            "--retry",
            "1",
            "--retry-all-errors",
            "-d",
            &json!({ "_id": number.to_string() }).to_string(),
            &url,
        ])
        .await;
        assert!(saved.contains("\"rev\""), "{saved}");
    }
    cluster.nodes[follower].restart().await;
    cluster.settled().await;
    assert_eq!(cluster.nodes[follower].get("/api/count?db=t&col=c").await.ok()["count"], 20);
    stop.store(true, Ordering::Relaxed);
    strangers.join().unwrap();
}

/// Like Python's `urllib`, the client sends a body that exceeds the buffers of the sockets before it reads anything.
#[tokio::test(flavor = "multi_thread")]
async fn a_response_reaches_a_client_that_is_still_sending_its_body() {
    let node = Node::standalone(json!({ "MaxBodyBytes": 1 << 20 })).await;
    let body = format!("{{}}\nnot JSON\n{}", "{}\n".repeat(8 << 20));
    let expect = |target: &str, status: u16| {
        let mut connection = TcpStream::connect(("127.0.0.1", node.port)).unwrap();
        let head = format!("{target} HTTP/1.1\r\nHost: localhost\r\nConnection: close");
        let request = format!("{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        connection.write_all(request.as_bytes()).unwrap_or_else(|error| panic!("{target}: {error}"));

        let response = String::from_utf8(rest(&mut connection)).unwrap();
        assert!(response.starts_with(&format!("HTTP/1.1 {status} ")), "{target}: {response}");
    };

    expect("POST /api/import?db=t&col=c&format=ndjson", 422);
    expect("POST /api/doc?db=t&col=c", 413);
    expect("POST /api/doc?db=t&col=c&unknown=1", 400);
    expect("POST /api/unknown", 404);
    expect("GET /livez", 200);

    node.post("/api/change-password", json!({ "newPassword": "correct horse battery" })).await.ok();
    expect("POST /api/doc?db=t&col=c", 401);
}
