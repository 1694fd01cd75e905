//! TLS clusters: access control, certificate rotation, and expired or invalid certificates.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use crate::browser::Browser;
use crate::common::{Cluster, Http, LIMIT, Node, SECOND, eventually, free_ports, run_to_end, send};
use jettra_client::{JettraClient, Tls};
use rcgen::{CertificateParams, Issuer, KeyPair};
use reqwest::Method;
use serde_json::json;

/// Generates a CA and a `localhost` certificate in `dir`, and returns the certificate's directory.
async fn certificates(dir: &Path) -> PathBuf {
    let made = run_to_end(dir.parent().unwrap(), &["certs", "--dir", dir.to_str().unwrap(), "localhost"]).await;
    assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    crate::common::assert_private(dir);
    dir.join("localhost")
}

fn speaking(folder: &Path) -> serde_json::Value {
    json!({ "TlsCert": folder.join("cert.pem") })
}

/// Replaces the certificate in `folder` with an expired one.
fn expire(folder: &Path) {
    let read = |path: PathBuf| std::fs::read_to_string(path).unwrap();
    let authority = KeyPair::from_pem(&read(folder.join("../ca-key.pem"))).unwrap();
    let issuer = Issuer::from_ca_cert_pem(&read(folder.join("ca.pem")), authority).unwrap();
    let mut params = CertificateParams::new(vec!["localhost".to_owned()]).unwrap();
    params.not_after = (SystemTime::now() - Duration::from_secs(60)).into();
    let key = KeyPair::from_pem(&read(folder.join("key.pem"))).unwrap();
    std::fs::write(folder.join("cert.pem"), params.signed_by(&key, &issuer).unwrap().pem()).unwrap();
}

async fn doctor_says(node: &Node, part: &str) {
    eventually(LIMIT, &format!("the doctor says {part:?}"), async || {
        let told = node.try_get("/api/cluster/doctor").await?.success()?;
        if told["findings"].to_string().contains(part) { Ok(()) } else { Err(told.to_string()) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_who_believes_the_authority_and_speaks_tls_is_served() {
    let dir = tempfile::tempdir().unwrap();
    let folder = certificates(&dir.path().join("certs")).await;
    let mut cluster = Cluster::start_with(3, speaking(&folder)).await;
    cluster.nodes[1].post("/api/doc?db=shop&col=orders", r#"{"_id":"a"}"#).await.ok();
    let members = cluster.nodes[2].get("/api/cluster").await.ok();
    assert!(members["nodes"][0]["url"].as_str().unwrap().starts_with("https://localhost:"), "{members}");

    // Every plaintext request gets only an error that advises HTTPS.
    let port = cluster.nodes[0].port;
    let plain = Http::new(SECOND);
    for path in ["/", "/livez", "/metrics", "/api/doc?db=shop&col=orders&id=a", "/raft/rpc/identity"] {
        let answer = send(plain.request(Method::POST, &format!("http://localhost:{port}{path}"))).await.unwrap();
        assert!(answer.error("bad_request")["message"].as_str().unwrap().contains("https://"), "{answer:?}");
    }
    let other = certificates(&dir.path().join("others")).await;
    let untrusting = Http::trusting(&other.join("ca.pem"), LIMIT);
    let refused = send(untrusting.request(Method::GET, &cluster.nodes[0].url())).await.unwrap_err();
    assert!(refused.contains("UnknownIssuer"), "{refused}");
    let client =
        |tls: Tls| JettraClient::builder().url(cluster.nodes[0].url()).tls(tls).deadline(5 * SECOND).build().unwrap();
    let authority = std::fs::read(folder.join("ca.pem")).unwrap();
    let known = client(Tls::default().authority(&authority).unwrap());
    assert_eq!(known.get_document("shop", "orders", "a").await.unwrap().unwrap().as_str(), r#"{"_id":"a"}"#);
    let told = client(Tls::default()).get_document("shop", "orders", "a").await.unwrap_err().to_string();
    assert!(told.contains("--cacert"), "{told}");

    // A node without TLS cannot be registered, nor can one with a certificate from another CA.
    for (id, settings, why) in [("plain", json!({}), "TlsCert"), ("other", speaking(&other), "UnknownIssuer")] {
        let mut config = crate::common::member_config(id, false);
        config.as_object_mut().unwrap().extend(settings.as_object().unwrap().clone());
        let url = {
            let node = cluster.add(id, config);
            node.start().await;
            node.url()
        };
        let refused = cluster.nodes[0].post("/api/cluster/register", &json!({ "url": url }).to_string()).await;
        assert!(refused.body.contains(why), "{}", refused.summary());
        cluster.nodes.pop().unwrap().kill();
    }

    let leader = cluster.leader().await;
    cluster.nodes[leader].kill();
    let next = cluster.leader_other_than(leader).await;
    cluster.nodes[next].put("/api/doc?db=shop&col=orders&id=a", r#"{"n":1}"#).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn certificates_are_taken_up_while_the_node_runs_and_wrong_ones_change_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let certs = dir.path().join("certs");
    let folder = certificates(&certs).await;
    let node = Node::standalone(speaking(&folder)).await;
    let fresh = || Http::trusting(&folder.join("ca.pem"), 5 * SECOND);
    let asked = async |http: Http| send(http.request(Method::GET, &format!("{}/livez", node.url()))).await;

    let good = std::fs::read(folder.join("cert.pem")).unwrap();
    std::fs::write(folder.join("cert.pem"), "nothing").unwrap();
    doctor_says(&node, "no certificate in it").await;
    assert_eq!(asked(fresh()).await.unwrap().status, 200, "the one from before still serves");

    // The node also ignores a replacement certificate that fails verification.
    expire(&folder);
    doctor_says(&node, "failed verification against TlsCa").await;
    assert_eq!(asked(fresh()).await.unwrap().status, 200);

    std::fs::write(folder.join("cert.pem"), good).unwrap();
    certificates(&certs).await;
    eventually(LIMIT, "the new certificate serves", async || asked(fresh()).await.map(drop)).await;
    eventually(LIMIT, "nothing is wrong any more", async || {
        let told = node.try_get("/api/cluster/doctor").await?.success()?.to_string();
        if told.contains("certificate") { Err(told) } else { Ok(()) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_runs_changes_over_to_tls_and_asks_for_certificates() {
    let dir = tempfile::tempdir().unwrap();
    let folder = certificates(&dir.path().join("certs")).await;
    let mut cluster = Cluster::start(3).await;
    cluster.nodes[0].post("/api/doc?db=shop&col=orders", r#"{"_id":"a"}"#).await.ok();
    // Stop all nodes together, so that no running member can learn the new `https` URLs.
    for node in &mut cluster.nodes {
        node.stop_gracefully().await;
        node.configure("TlsCert", folder.join("cert.pem").to_str().unwrap());
    }
    for node in &mut cluster.nodes {
        node.start().await;
    }
    cluster.settled().await;
    eventually(LIMIT, "all members are registered by https", async || {
        let view = cluster.nodes[0].try_get("/api/cluster").await?.success()?;
        let urls: Vec<_> = view["nodes"].as_array().unwrap().iter().map(|node| node["url"].to_string()).collect();
        if urls.iter().all(|url| url.contains("https:")) { Ok(()) } else { Err(format!("{urls:?}")) }
    })
    .await;
    assert_eq!(cluster.nodes[1].get("/api/doc?db=shop&col=orders&id=a").await.ok()["_id"], "a");

    // A rolling restart suffices, because the nodes already present client certificates.
    for node in &mut cluster.nodes[..3] {
        node.stop_gracefully().await;
        node.configure("TlsClientAuth", true);
        node.launch();
    }
    let read = |name: &str| std::fs::read(folder.join(name)).unwrap();
    let tls = Tls::default().authority(&read("ca.pem")).unwrap();
    let client = |tls: Tls| {
        let urls = cluster.nodes.iter().map(Node::url);
        JettraClient::builder().urls(urls).tls(tls).deadline(LIMIT).build().unwrap()
    };
    let known = client(tls.clone().identity(&read("cert.pem"), &read("key.pem")).unwrap());
    known.save_document("shop", "orders", r#"{"_id":"b"}"#).await.unwrap();
    let stranger = JettraClient::builder().url(cluster.nodes[0].url()).tls(tls).deadline(5 * SECOND).build().unwrap();
    let told = stranger.get_document("shop", "orders", "a").await.unwrap_err().to_string();
    assert!(told.contains("--cert"), "{told}");
}

#[tokio::test]
async fn files_that_do_not_fit_are_named() {
    let dir = tempfile::tempdir().unwrap();
    let folder = certificates(&dir.path().join("certs")).await;
    let other = certificates(&dir.path().join("others")).await;
    let (cert, key) = (folder.join("cert.pem"), other.join("key.pem"));
    let data = dir.path().join("data");
    let port = free_ports(1).to_string();
    let refused = async |arguments: &[&str]| {
        let all = [&["--port", &port, "--data-dir", data.to_str().unwrap()], arguments].concat();
        let ended = run_to_end(dir.path(), &all).await;
        assert_eq!(ended.status.code(), Some(2));
        String::from_utf8(ended.stderr).unwrap()
    };
    let cert = cert.to_str().unwrap();
    for (arguments, wanted) in [
        (vec!["--tls-cert", "gone.pem"], "TlsCert names gone.pem, which does not exist"),
        (vec!["--tls-cert", cert, "--tls-key", key.to_str().unwrap()], "is not the key of the certificate"),
        (vec!["--tls-cert", cert, "--advertise-url", "http://localhost:1"], "must be an https URL"),
        (vec!["--tls-cert", cert, "--advertise-url", "https://db1:1"], "it is not valid for db1"),
        (vec!["--tls-client-auth"], "false unless TlsCert"),
    ] {
        let told = refused(&arguments).await;
        assert!(told.contains(wanted), "{arguments:?}: {told}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Chromium and chromedriver"]
async fn the_web_ui_is_served_over_tls() {
    let dir = tempfile::tempdir().unwrap();
    let mut settings = speaking(&certificates(&dir.path().join("certs")).await);
    settings["NodeID"] = "secure-node".into();
    let node = Node::standalone(settings).await;
    Browser::open(&node.url()).await.shows("body", "secure-node").await;
}
