//! Protected mode: access control until a password is set and the node has learned of it.

use serde_json::json;

use super::{PASSWORD, ask, login, set_password};
use crate::common::{Cluster, Http, Node, SECOND, direct_client, eventually, process, send};
use crate::requests::basic;

/// Returns the machine's non-loopback address, if it has one.
fn outer_address() -> Option<std::net::IpAddr> {
    let socket = std::net::UdpSocket::bind("0.0.0.0:0").ok()?;
    // Connecting a UDP socket sends no packet; it only selects the source address.
    socket.connect("192.0.2.1:9").ok()?;
    socket.local_addr().ok().map(|address| address.ip()).filter(|ip| !ip.is_loopback() && !ip.is_unspecified())
}

#[tokio::test(flavor = "multi_thread")]
async fn until_a_password_is_set_only_this_machine_may_and_as_administrator() {
    let node = Node::standalone(json!({ "Host": "0.0.0.0" })).await;
    for header in [None, Some(basic("admin", "any")), Some(basic("somebody", "")), Some("Bearer x.y".to_owned())] {
        ask(&node, "GET", "/api/dbs", header.as_deref()).await.ok();
    }
    let early = login(&node, "admin", "any").await.ok()["token"].as_str().unwrap().to_owned();

    // Proxied requests are not local, and neither are requests to a non-loopback address.
    let body = json!({ "newPassword": "theirs now" }).to_string();
    for (name, value) in [
        ("X-Forwarded-For", "127.0.0.1"),
        ("Forwarded", "for=127.0.0.1"),
        ("Via", "1.1 p"),
        ("X-Real-IP", "127.0.0.1"),
        ("CF-Connecting-IP", "127.0.0.1"),
    ] {
        for (method, path) in [("GET", "/api/dbs"), ("POST", "/api/change-password"), ("POST", "/api/login")] {
            let body = if path.ends_with("login") { r#"{"username":"admin","password":""}"# } else { &body };
            let request = node.anonymous(method, path).header(name, value).body(body.to_owned());
            let error = node.send(request).await.error("forbidden");
            assert!(error["message"].as_str().unwrap().contains("change-password"), "{error}");
        }
    }
    if let Some(address) = outer_address() {
        let url = format!("http://{address}:{}/api/dbs", node.port);
        let answer = direct_client().get(&url).send().await.unwrap();
        assert_eq!(answer.status().as_u16(), 403, "{url}");
    }
    // Cross-origin requests and DNS rebinding are rejected.
    let from_page = node.anonymous("GET", "/api/dbs").header("Origin", "http://evil.example");
    node.send(from_page).await.error("forbidden");
    let rebound = node.anonymous("GET", "/api/dbs").header("Host", "evil.example");
    let error = node.send(rebound).await.error("forbidden");
    assert!(error["message"].as_str().unwrap().contains("AllowedHosts"), "{error}");

    for wrong in [r#"{"newPassword":""}"#, r#"{"newPassword":"seven.."}"#, r#"{}"#, ""] {
        node.post("/api/change-password", wrong).await.error("bad_request");
    }
    // Creating `admin` as an ordinary user would leave the cluster without an administrator.
    let reader = json!({ "username": "admin", "password": PASSWORD });
    let refused = node.post("/api/users", reader).await.error("bad_request");
    assert!(refused["message"].as_str().unwrap().contains("until the cluster has one"), "{refused}");
    node.get("/api/dbs").await.ok();
    node.post("/api/change-password", json!({ "newPassword": PASSWORD })).await.ok();
    let refused = ask(&node, "GET", "/api/dbs", None).await;
    refused.error("unauthorized");
    assert!(refused.header("www-authenticate").unwrap().starts_with("Basic"));
    ask(&node, "GET", "/api/dbs", Some(&early)).await.error("unauthorized");
    node.post("/api/change-password", json!({ "newPassword": "once again" })).await.error("unauthorized");
    ask(&node, "GET", "/api/dbs", Some(&basic("admin", PASSWORD))).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_password_comes_from_configuration_or_environment_and_only_the_first() {
    let config = json!({ "distributed": true, "Bootstrap": true, "NodeID": "one" });
    let dir = tempfile::tempdir().unwrap();
    let mut node = Node::new(dir.path(), "one", config);
    node.set_env("JETTRA_ADMIN_PASSWORD", PASSWORD);
    let protected = async |node: &Node| {
        eventually(20 * SECOND, "a password is needed", async || {
            let answer = ask(node, "GET", "/api/dbs", None).await;
            if answer.status == 401 { Ok(()) } else { Err(answer.summary()) }
        })
        .await;
    };
    node.start().await;
    protected(&node).await;
    ask(&node, "GET", "/api/dbs", Some(&basic("admin", PASSWORD))).await.ok();

    // Once an administrator exists, the configured password is ignored.
    node.set_env("JETTRA_ADMIN_PASSWORD", "another one");
    node.configure("AdminPassword", "a third");
    node.restart().await;
    protected(&node).await;
    ask(&node, "GET", "/api/dbs", Some(&basic("admin", PASSWORD))).await.ok();
    for wrong in ["another one", "a third"] {
        ask(&node, "GET", "/api/dbs", Some(&basic("admin", wrong))).await.error("unauthorized");
    }
    let log = node.log();
    assert!(![PASSWORD, "another one", "a third", "$argon2"].iter().any(|secret| log.contains(secret)), "{log}");
    let config = ask(&node, "GET", "/api/config", Some(&basic("admin", PASSWORD))).await.ok().to_string();
    assert!(![PASSWORD, "another one", "a third"].iter().any(|secret| config.contains(secret)), "{config}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_starting_node_accepts_neither_a_replaced_password_nor_none() {
    let mut node = Node::standalone(json!({})).await;
    set_password(std::slice::from_mut(&mut node)).await;
    // The node checks this file before it listens, and reads it again afterwards. The pipe delivers it only once, so the start
    // never completes.
    node.kill();
    let file = node.dir().join("data/members.json");
    let contents = std::fs::read(&file).unwrap_or_default();
    let pipe = node.dir().join("pipe");
    assert!(process::command("mkfifo").arg(&pipe).status().unwrap().success());
    std::fs::rename(pipe, &file).unwrap();
    node.configure("RequestTimeoutMs", 100);
    for configured in [None, Some("the replaced password")] {
        if let Some(password) = configured {
            node.configure("AdminPassword", password);
        }
        let (file, contents) = (file.clone(), contents.clone());
        let writer = std::thread::spawn(move || std::fs::write(file, contents));
        node.start().await;
        writer.join().unwrap().unwrap();
        let header = configured.map(|password| basic("admin", password));
        for path in ["/api/backups?here=true", "/api/config", "/api/whoami"] {
            ask(&node, "GET", path, header.as_deref()).await.error("unavailable");
        }
        node.kill();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_starting_node_does_not_take_itself_to_be_in_protected_mode() {
    let mut node = Node::standalone(json!({})).await;
    set_password(std::slice::from_mut(&mut node)).await;
    let credentials = json!({ "username": "admin", "password": PASSWORD }).to_string();
    for (method, path) in [("POST", "/api/login"), ("POST", "/federated/login"), ("GET", "/readyz"), ("GET", "/")] {
        node.kill();
        node.launch();

        // No pooled connections: hyper can lose a request that it queues while the connection closes (hyper#4122).
        let http = Http::new(30 * SECOND);
        let url = format!("{}{path}", node.url());
        let body = if method == "POST" { credentials.as_str() } else { "" };
        // Staggered clients, so that one connects as soon as the node listens. Protected mode would reject their host name.
        let requests = (0..8).map(async |client| {
            tokio::time::sleep(SECOND / 400 * client).await;
            eventually(30 * SECOND, "the node has started", async || {
                let request = http.request(method.parse().unwrap(), &url);
                let answer = send(request.header("Host", "db.example").body(body.to_owned())).await?;
                if answer.status == 503 { Err(answer.summary()) } else { Ok(answer) }
            })
            .await
        });
        for answer in futures_util::future::join_all(requests).await {
            assert_eq!(answer.status, 200, "{path}: {}", answer.summary());
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_missed_the_password_lets_nobody_write_before_it_knows() {
    let mut cluster = Cluster::start(3).await;
    let away = cluster.followers().await[0];
    cluster.nodes[away].post("/api/doc?db=shop&col=users", r#"{"_id":"ada"}"#).await.ok();
    cluster.settled().await;
    cluster.nodes[away].kill();
    let there: Vec<usize> = (0..3).filter(|place| *place != away).collect();
    eventually(20 * SECOND, "a password is set", async || {
        cluster.nodes[there[0]].try_post("/api/change-password", json!({ "newPassword": PASSWORD })).await?.success()
    })
    .await;
    // Restart the node while its peers are paused, so that it cannot learn of the password.
    for place in &there {
        cluster.nodes[*place].pause();
    }
    cluster.nodes[away].start().await;
    let node = &cluster.nodes[away];
    let refused = [
        ask(node, "GET", "/api/doc?db=shop&col=users&id=ada", None).await,
        ask(node, "DELETE", "/api/doc?db=shop&col=users&id=ada&timeout=1", None).await,
        node.send(node.anonymous("POST", "/api/change-password").body(r#"{"newPassword":"another one"}"#)).await,
    ];
    for place in &there {
        cluster.nodes[*place].resume();
    }
    for answer in refused {
        assert!(matches!(answer.status, 401 | 503), "{}", answer.summary());
    }
    eventually(20 * SECOND, "it knows", async || {
        let answer = ask(node, "GET", "/api/dbs", None).await;
        if answer.status == 401 { Ok(()) } else { Err(answer.summary()) }
    })
    .await;
    ask(node, "GET", "/api/dbs", Some(&basic("admin", PASSWORD))).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn one_of_three_that_is_left_answers_from_what_it_knows() {
    let mut cluster = Cluster::start(3).await;
    cluster.nodes[0].post("/api/doc?db=shop&col=users", r#"{"_id":"ada"}"#).await.ok();
    cluster.settled().await;
    // A graceful shutdown makes a checkpoint, so the data is in the store and not only in the log.
    for node in cluster.nodes.iter_mut().rev() {
        node.stop_gracefully().await;
    }
    // A request that waits for a quorum now gets no response before the test's client gives up.
    cluster.nodes[2].configure("RequestTimeoutMs", 3_600_000);
    cluster.nodes[2].start().await;
    let node = &cluster.nodes[2];
    // Local reads must not wait for a quorum to confirm that no password was set.
    let seen = node.get("/api/doc?db=shop&col=users&id=ada&consistency=local").await.ok();
    assert_eq!(seen["_id"], "ada");
    assert_eq!(node.get("/api/dbs?consistency=local").await.ok()[0]["name"], "_system");
    let view = node.get("/api/cluster").await.ok();
    assert_eq!(view["nodes"].as_array().unwrap().len(), 3, "{view}");
    assert_eq!(node.get("/api/federated/config").await.ok()["federatedServers"].as_array().unwrap().len(), 3);
    assert_eq!(node.get("/api/cluster/doctor").await.ok()["healthy"], false);
    assert!(!node.get("/api/cluster/events").await.ok().as_array().unwrap().is_empty());
    node.get("/api/config").await.ok();
    // Requests that need a quorum fail with `no_leader`.
    node.get("/api/doc?db=shop&col=users&id=ada&timeout=1").await.error("no_leader");
    node.post("/api/doc?db=shop&col=users&timeout=1", r#"{"_id":"bob"}"#).await.error("no_leader");
    node.get("/api/cluster/events?consistency=linearizable&timeout=1").await.error("no_leader");
}

/// Runs curl with the uid and gid `user`, and returns the HTTP status and the body.
fn curl_as(user: u32, arguments: &[&str]) -> (u16, String) {
    use std::os::unix::process::CommandExt as _;
    let mut command = process::command("curl");
    command.args(["-sS", "--max-time", "30", "-w", "\n%{http_code}"]).args(arguments);
    let output = command.uid(user).gid(user).current_dir("/").output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let (body, status) = text.rsplit_once('\n').unwrap();
    (status.parse().unwrap(), body.to_owned())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root and curl, which it runs as another user"]
async fn another_user_of_this_machine_is_a_stranger() {
    crate::common::require_root();
    let node = Node::standalone(json!({})).await;
    node.get("/api/dbs").await.ok();
    let url = |host: &str, path: &str| format!("http://{host}:{}{path}", node.port);
    for host in ["127.0.0.1", "[::1]", "localhost"] {
        let (change, login) = (url(host, "/api/change-password"), url(host, "/api/login"));
        for arguments in [
            &[&*change, "-d", r#"{"newPassword":"theirs now"}"#][..],
            &[&*login, "-d", r#"{"username":"admin","password":""}"#],
            &[&*url(host, "/api/dbs")],
            &[&*url(host, "/metrics")],
            &[&*url(host, "/api/metrics")],
            &[&*url(host, "/api/cluster")],
            &[&*url(host, "/raft/rpc/status")],
        ] {
            let (status, body) = curl_as(65534, arguments);
            assert_eq!(status, 403, "{arguments:?}: {body}");
            assert!(body.contains("the user that runs this node"), "{arguments:?}: {body}");
        }
        assert_eq!(curl_as(0, &[&*url(host, "/api/dbs")]).0, 200);
        assert_eq!(curl_as(0, &[&*url(host, "/metrics")]).0, 200);
    }
    // With a password, any local user can log in. Only the node's owner can read the metrics without credentials.
    node.post("/api/change-password", json!({ "newPassword": PASSWORD })).await.ok();
    let dbs = url("localhost", "/api/dbs");
    assert_eq!(curl_as(65534, &[&*dbs]).0, 401);
    assert_eq!(curl_as(65534, &[&*dbs, "-u", &format!("admin:{PASSWORD}")]).0, 200);
    assert_eq!(curl_as(65534, &[&*url("localhost", "/metrics")]).0, 401);
    assert_eq!(curl_as(0, &[&*url("localhost", "/metrics")]).0, 200);
}
