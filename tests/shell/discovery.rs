//! The shell and the addresses that a cluster advertises.

use serde_json::json;

use crate::common::{Cluster, LIMIT, Node, Tunnel, eventually};
use crate::program::timed_shell;

const PASSWORD: &str = "the same password";

fn shell(arguments: &[&str]) -> assert_cmd::Command {
    let mut command = timed_shell();
    command.env("JETTRA_PASSWORD", PASSWORD).args(arguments);
    command
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mapped_port_leads_only_to_its_own_cluster() {
    let unrelated = Node::standalone(json!({"AdminPassword": PASSWORD})).await;
    let advertised = Tunnel::to(unrelated.port).await;
    let intended = Node::standalone(json!({"AdminPassword": PASSWORD, "AdvertiseUrl": advertised.url()})).await;
    let url = intended.url();
    for node in [&unrelated, &intended] {
        node.wait_for_readiness(200).await;
        shell(&[&node.url(), "-c", "use d; insert orders {}"]).assert().success();
    }

    let script = "use d; count orders; federated leader; login; insert c {}; begin; insert c {}; commit; \
                  drop collection orders";
    shell(&[&url, "-c", script]).assert().success();
    let counts = "format value; use d; count c; count orders";
    shell(&[&url, "-c", counts]).assert().stdout("2\n0\n");
    shell(&[&unrelated.url(), "-c", counts]).assert().stdout("0\n1\n");

    shell(&["bench", "--url", &url, "--workload", "load", "--documents", "10", "--clients", "1"]).assert().success();
    shell(&[&url, "-c", &format!("show dbs; connect {}; show dbs", advertised.url())]).assert().code(4);
    assert!(!advertised.has_carried("authorization") && !advertised.has_carried(PASSWORD));
}

#[tokio::test(flavor = "multi_thread")]
async fn without_discovery_writes_stay_with_the_given_follower() {
    let cluster = Cluster::start(3).await;
    let follower = &cluster.nodes[cluster.followers().await[0]];
    let tunnel = Tunnel::to(follower.port).await;
    let script = |collection: &str| format!("use d; count c; insert {collection} {{}}");

    // On a busy machine, the check of the leader's address can time out.
    eventually(LIMIT, "a write goes to the leader by default", async || {
        let tunnel = Tunnel::to(follower.port).await;
        shell(&[&tunnel.url(), "-c", &script("default")]).assert().success();
        if tunnel.has_carried("col=default") { Err("it went to the follower".to_owned()) } else { Ok(()) }
    })
    .await;

    shell(&[&tunnel.url(), "--no-discovery", "-c", &script("flag")]).assert().success();
    assert!(tunnel.has_carried("col=flag"));

    let config = follower.dir().join("shell.toml");
    std::fs::write(&config, format!("[connections.shop]\nurl = {:?}\ndiscovery = false", tunnel.url())).unwrap();
    shell(&["shop", "-c", &script("named")]).env("JETTRA_SHELL_CONFIG", config).assert().success();
    assert!(tunnel.has_carried("col=named"));
}
