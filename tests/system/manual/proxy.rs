//! The manual's nginx configuration, with a browser, the shell and the Rust client.

use jettra_client::{JettraClient, Tls, WatchOptions};
use reqwest::Method;
use serde_json::json;

use crate::browser::Browser;
use crate::common::{Cluster, Http, LIMIT, Nginx, Node, eventually, incompressible_text, process, send, shell_program};

const PASSWORD: &str = "behind a proxy";
const NO_PREFIX: (&str, &str) = ("location /jettra/", "location /");

async fn start(size: usize) -> Cluster {
    let mut cluster = Cluster::start_with(size, json!({"TrustedProxies": ["127.0.0.1"]})).await;
    cluster.nodes[0].post("/api/change-password", json!({"newPassword": PASSWORD})).await.ok();
    let login = cluster.nodes[0].post("/api/login", json!({"username": "admin", "password": PASSWORD})).await.ok();
    for node in &mut cluster.nodes {
        node.authorize(login["token"].as_str().unwrap());
        node.catch_up().await;
    }
    cluster
}

fn client(proxy: &Nginx, prefix: &str) -> JettraClient {
    let tls = Tls::default().authority(&std::fs::read(&proxy.ca).unwrap()).unwrap();
    let builder = JettraClient::builder().url(format!("{}{prefix}", proxy.origin)).configured_urls_only(true);
    builder.tls(tls).credentials("admin", PASSWORD).deadline(LIMIT).build().unwrap()
}

async fn sign_in(browser: &Browser) {
    browser.fill("input[name=password]", PASSWORD).await;
    browser.press("form", "Sign in").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs nginx"]
async fn the_client_works_through_nginx_and_survives_the_loss_of_its_node() {
    let mut cluster = start(3).await;
    let proxy = Nginx::start(&cluster.nodes, &[]).await;
    let client = client(&proxy, "/jettra");
    client.save_document("shop", "c", r#"{"_id":"a/b c"}"#).await.unwrap();
    let mut watch = client.watch_with("shop", &WatchOptions::new().collection("c")).await.unwrap();

    let transaction = client.begin().await.unwrap();
    transaction.client().save_document("shop", "c", "{}").await.unwrap();
    transaction.commit().await.unwrap();
    tokio::time::timeout(LIMIT, watch.next()).await.unwrap().unwrap();

    let url = format!("{}/jettra/api/doc?db=shop&col=c&id=a%2Fb%20c", proxy.origin);
    let request = Http::trusting(&proxy.ca, LIMIT).request(Method::GET, &url).header("Accept-Encoding", "gzip");
    let response = send(request.basic_auth("admin", Some(PASSWORD))).await.unwrap();
    assert!(response.header("etag").unwrap().starts_with('"'), "{response:?}");

    cluster.named(&response.header("x-jettra-node").unwrap()).kill();
    client.save_document("shop", "c", "{}").await.unwrap();
    tokio::time::timeout(LIMIT, watch.next()).await.unwrap().unwrap();
    assert_eq!(client.count("shop", "c").await.unwrap(), 3);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs nginx"]
async fn the_shell_transfers_large_files_through_nginx() {
    let cluster = start(1).await;
    // Both exceed nginx's default limits.
    let document = json!({"_id": "a", "text": incompressible_text(3 << 19, 1)}).to_string() + "\n";
    let filter = json!({"text": "x".repeat(20_000)});

    for (prefix, edits) in [("/jettra", &[][..]), ("/jettra/", &[]), ("", &[NO_PREFIX])] {
        let proxy = Nginx::start(&cluster.nodes, edits).await;
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("in.ndjson"), &document).unwrap();

        let script = format!(
            "cluster status; create db shop; use shop; import in.ndjson c; count c {filter}; export c out.ndjson; drop db shop"
        );
        let mut shell = process::async_command(shell_program());
        shell.env("JETTRA_PASSWORD", PASSWORD).env("JETTRA_CACERT", &proxy.ca).current_dir(&dir);
        shell.args(["--no-discovery", "-u", "admin", &format!("{}{prefix}", proxy.origin), "-c", &script]);
        let output = tokio::time::timeout(2 * LIMIT, shell.output()).await.unwrap().unwrap();
        assert!(output.status.success(), "{prefix}: {output:?}");
        assert!(std::fs::read_to_string(dir.path().join("out.ndjson")).unwrap() == document, "{prefix}");
    }
}

/// Watches a collection, and exports it as a download.
async fn use_data_page(browser: &Browser, node: &Node) {
    node.post("/api/doc?db=shop&col=c", r#"{"_id":"first"}"#).await.ok();
    browser.run("location.hash = '#/data/shop/c'").await;
    browser.shows("#documents", "first").await;
    node.put("/api/doc?db=shop&col=c&id=first", r#"{"note":"streamed"}"#).await.ok();
    browser.shows("#documents", "streamed").await;

    let downloads = tempfile::tempdir().unwrap();
    browser
        .devtools("Browser.setDownloadBehavior", json!({"behavior": "allow", "downloadPath": downloads.path()}))
        .await;
    browser.press("section", "Export").await;
    browser.press("dialog", "Export").await;
    eventually(LIMIT, "the export is downloaded", async || {
        let text = std::fs::read_to_string(downloads.path().join("c.ndjson")).unwrap_or_default();
        if text.contains("streamed") { Ok(()) } else { Err(text) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs nginx, Chromium and chromedriver"]
async fn the_web_ui_works_below_a_prefix() {
    let mut cluster = start(1).await;
    let proxy = Nginx::start(&cluster.nodes, &[]).await;
    let browser = Browser::open(&format!("{}/jettra", proxy.origin)).await;
    sign_in(&browser).await;
    browser.shows("#verdict", "1 of 1 voter active").await;
    use_data_page(&browser, &cluster.nodes[0]).await;

    let requested = browser.run("return performance.getEntriesByType('resource').map((entry) => entry.name)").await;
    let requested: Vec<String> = serde_json::from_value(requested).unwrap();
    let base = format!("{}/jettra/", proxy.origin);
    assert!(requested.len() > 13 && requested.iter().all(|url| url.starts_with(&base)), "{requested:?}");
    assert_eq!(browser.console_errors().await, Vec::<String>::new());

    // The proxy now responds in the node's place.
    cluster.nodes[0].kill();
    browser.shows("#lost", "not responding").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs nginx, Chromium and chromedriver"]
async fn each_prefix_has_its_own_login_and_wrong_settings_are_explained() {
    let cluster = start(1).await;
    let locations = "
        location /minimal/ { proxy_pass http://jettra/; proxy_set_header Host $http_host; proxy_http_version 1.1; }
        location /http10/ { proxy_http_version 1.0; proxy_pass http://jettra/; proxy_set_header Host $http_host; }
        location /plain/ { proxy_pass http://jettra/; proxy_set_header X-Forwarded-Host $http_host; }
        location /portless/ { proxy_pass http://jettra/; proxy_set_header Host $host; }
        location /";
    let proxy = Nginx::start(&cluster.nodes, &[("location /jettra/", locations)]).await;
    let browser = Browser::open(&proxy.origin).await;
    sign_in(&browser).await;
    browser.shows("#verdict", "1 of 1 voter active").await;

    for prefix in ["plain", "portless"] {
        browser.goto(&format!("{}/{prefix}/", proxy.origin)).await;
        sign_in(&browser).await;
        browser.shows("#sign-in-error", "proxy_set_header Host $http_host").await;
    }

    browser.goto(&format!("{}/http10/", proxy.origin)).await;
    sign_in(&browser).await;
    browser.shows("#lost", "proxy_http_version 1.1").await;

    // The two remedies suffice, although this location buffers and compresses responses.
    browser.goto(&format!("{}/minimal/", proxy.origin)).await;
    sign_in(&browser).await;
    browser.shows("#verdict", "1 of 1 voter active").await;
    use_data_page(&browser, &cluster.nodes[0]).await;
    let read = "return import(new URL('ui/api.js', location))
        .then(({api}) => api.request('GET', '/api/doc?db=shop&col=c&id=first')).then(({etag}) => etag)";
    assert!(browser.run(read).await.is_u64());
}
