//! Revoked credentials are rejected even by a node that has not yet applied the revocation.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use serde_json::json;

use super::{PASSWORD, ask, set_password, token};
use crate::common::{Cluster, Node, SECOND};
use crate::requests::basic;

const NEXT: &str = "another horse battery";

/// Sends a request on a new connection without waiting for the response.
fn write(node: &Node, method: &str, path: &str, authorization: &str, body: &str) -> TcpStream {
    let mut stream = TcpStream::connect(("127.0.0.1", node.port)).unwrap();
    stream.set_read_timeout(Some(40 * SECOND)).unwrap();
    let (host, length) = (format!("localhost:{}", node.port), body.len());
    let head =
        format!("{method} {path} HTTP/1.1\r\nHost: {host}\r\nAuthorization: {authorization}\r\nConnection: close");
    stream.write_all(format!("{head}\r\nContent-Length: {length}\r\n\r\n{body}").as_bytes()).unwrap();
    stream
}

/// Reads the raw response until the connection closes.
fn read(mut stream: TcpStream) -> String {
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).unwrap();
    String::from_utf8_lossy(&answer).into_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_password_cannot_write_or_read_through_a_lagging_node() {
    let mut cluster = Cluster::start(3).await;
    set_password(&mut cluster.nodes).await;
    let (leader, followers) = (cluster.leader().await, cluster.followers().await);
    let (asked, lagging) = (&cluster.nodes[followers[0]], &cluster.nodes[followers[1]]);
    asked.post("/api/doc?db=shop&col=users", r#"{"_id":"ada"}"#).await.ok();
    let old = basic("admin", PASSWORD);
    let token = token(lagging).await;
    // Make the lagging node verify and cache both credentials.
    for header in [&old, &token] {
        ask(lagging, "GET", "/api/doc?db=shop&col=users&id=ada", Some(header)).await.ok();
    }
    // First, revoke a token by logging out.
    let ended = super::token(asked).await;
    ask(lagging, "GET", "/api/dbs", Some(&ended)).await.ok();
    lagging.pause();
    ask(asked, "POST", "/api/logout", Some(&ended)).await.ok();
    let sent = [
        write(lagging, "POST", "/api/doc?db=shop&col=users&timeout=20", &ended, r#"{"_id":"by an ended token"}"#),
        write(lagging, "GET", "/api/dbs?timeout=20", &ended, ""),
    ];
    lagging.resume();
    for stream in sent {
        let answer = tokio::task::spawn_blocking(move || read(stream)).await.unwrap();
        assert!(answer.starts_with("HTTP/1.1 401 "), "{answer}");
    }
    cluster.settled().await;

    lagging.pause();
    let change = json!({ "oldPassword": PASSWORD, "newPassword": NEXT }).to_string();
    let changing = asked.anonymous("POST", "/api/change-password").header("Authorization", &old).body(change);
    asked.send(changing).await.ok();
    ask(asked, "GET", "/api/dbs", Some(&old)).await.error("unauthorized");

    let doc = "/api/doc?db=shop&col=users&timeout=20";
    let requests = [
        ("POST", doc, &old, r#"{"_id":"by password"}"#),
        ("POST", doc, &token, r#"{"_id":"by token"}"#),
        ("GET", "/api/doc?db=shop&col=users&id=ada&timeout=20", &old, ""),
        ("GET", "/api/dbs?consistency=lease&timeout=20", &token, ""),
        ("POST", "/api/dbs?timeout=20", &old, r#"{"name":"theirs"}"#),
        ("PUT", "/api/cluster/settings?timeout=20", &token, r#"{"maxVersions":7}"#),
        ("POST", "/api/cluster/pause?timeout=20", &old, r#"{"node":"node1"}"#),
        (
            "POST",
            "/api/change-password?timeout=20",
            &old,
            r#"{"oldPassword":"correct horse battery","newPassword":"theirs now"}"#,
        ),
    ];
    // The requests wait in the paused node's socket buffers.
    let sent = requests.map(|(method, path, header, body)| (method, path, write(lagging, method, path, header, body)));
    // The new credentials work immediately, because the node catches up before it rejects a request.
    let fresh = super::login(asked, "admin", NEXT).await.ok()["token"].as_str().unwrap().to_owned();
    let new = basic("admin", NEXT);
    let let_in = [&new, &fresh].map(|header| write(lagging, "GET", "/api/dbs?timeout=20", header, ""));
    lagging.resume();
    for stream in let_in {
        let answer = tokio::task::spawn_blocking(move || read(stream)).await.unwrap();
        assert!(answer.starts_with("HTTP/1.1 200 "), "{answer}");
    }
    for (method, path, stream) in sent {
        let answer = tokio::task::spawn_blocking(move || read(stream)).await.unwrap();
        assert!(answer.starts_with("HTTP/1.1 401 "), "{method} {path}: {answer}");
        assert!(answer.contains("\"unauthorized\"") && !answer.contains("userChanged"), "{method} {path}: {answer}");
    }

    let seen = ask(&cluster.nodes[leader], "GET", "/api/query?db=shop&col=users", Some(&new)).await.ok();
    assert_eq!(seen, json!([{ "_id": "ada" }]));
    let seen = ask(asked, "GET", "/api/dbs", Some(&new)).await.ok().to_string();
    assert!(!seen.contains("theirs"), "{seen}");
    let settings = ask(asked, "GET", "/api/cluster/settings", Some(&new)).await.ok();
    assert_ne!(settings["maxVersions"], 7);
    let view = ask(asked, "GET", "/api/cluster", Some(&new)).await.ok();
    assert!(view["nodes"].as_array().unwrap().iter().all(|node| node["status"] == "ACTIVE"), "{view}");
}
