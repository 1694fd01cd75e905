//! The shell behind nginx, below a path prefix.

use std::slice;

use assert_cmd::Command;
use serde_json::json;

use crate::common::{Nginx, Node, incompressible_text};
use crate::program::timed_shell;
use crate::routes::SCRIPT;

const PASSWORD: &str = "behind a proxy";

async fn start() -> Node {
    let node = Node::standalone(json!({"AdminPassword": PASSWORD})).await;
    node.wait_for_readiness(200).await;
    node
}

fn shell(node: &Node, proxy: &Nginx) -> Command {
    let mut command = timed_shell();
    command.env("JETTRA_PASSWORD", PASSWORD).env("JETTRA_NEW_PASSWORD", "first-password");
    command.env("JETTRA_CACERT", &proxy.ca).current_dir(node.dir());
    command
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs nginx"]
async fn every_route_has_the_same_outcome_as_without_a_proxy() {
    let direct = start().await;
    let proxied = start().await;
    let proxy = Nginx::start(slice::from_ref(&proxied), &[]).await;

    // Some commands of the script fail on purpose. The last word of an error is its code.
    let error_codes = |node: &Node, url: &str| -> Vec<String> {
        let script = SCRIPT.replace("$URL", &node.url());
        let output = shell(node, &proxy).args([url, "--timeout", "60", "-k", "-c", &script]).output().unwrap();
        assert!(String::from_utf8_lossy(&output.stdout).contains("{\"collated\":1}"), "{output:?}");

        let errors = String::from_utf8(output.stderr).unwrap();
        let errors = errors.lines().filter(|line| line.contains("error: "));
        errors.map(|line| line.rsplit(' ').next().unwrap().to_owned()).collect()
    };
    let expected = error_codes(&direct, &direct.url());
    assert!(!expected.is_empty());
    assert_eq!(error_codes(&proxied, &format!("{}/jettra", proxy.origin)), expected);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs nginx"]
async fn a_minimal_proxy_carries_a_benchmark_and_its_errors_name_the_remedy() {
    let mut node = start().await;
    let location = "location /db/ { proxy_pass http://jettra/; client_max_body_size 16k; } location /jettra/";
    let proxy = Nginx::start(slice::from_ref(&node), &[("location /jettra/", location)]).await;
    let url = format!("{}/db/", proxy.origin);

    let load = ["bench", "--url", &url, "--workload", "load", "--documents", "10", "--clients", "1"];
    shell(&node, &proxy).args(load).assert().success();
    let spaced = "use 'a b'; insert c {}; show collections";
    shell(&node, &proxy).args([&url, "--timeout", "30", "-c", spaced]).assert().success();

    let error = |node: &Node, script: &str| {
        let run = shell(node, &proxy).args([&url, "-c", script]).assert().failure();
        String::from_utf8(run.get_output().stderr.clone()).unwrap()
    };
    let too_large = error(&node, &format!("use d; insert c {}", json!({"text": incompressible_text(20_000, 1)})));
    assert!(too_large.contains("client_max_body_size") && !too_large.contains("<html>"), "{too_large}");

    node.kill();
    let down = error(&node, "show dbs");
    assert!(down.contains("that the proxy can reach a node"), "{down}");
}
