//! The three-node example on three hosts that are 80 ms apart, configured only by `packaging/compose.yaml`.
//!
//! Each node has its own network namespace and host name. The containers themselves are not built.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use base64::Engine as _;
use serde_json::{Value, json};

use crate::apart;
use crate::common::{self, Node, eventually, process};
use crate::environment::separate;
use crate::machines;
use crate::network::Network;
use crate::workload::seed::Seed;

const COMPOSE: &str = include_str!("../../packaging/compose.yaml");
const PASSWORD: &str = "correct horse";
const PORT: u16 = 8080;
const LIMIT: Duration = Duration::from_secs(60);

#[derive(Debug)]
struct Service {
    hostname: String,
    environment: BTreeMap<String, String>,
}

/// Reads host names and `JETTRA_*` variables. Variables before the first host name are shared by all services.
fn services() -> Vec<Service> {
    let (mut shared, mut services) = (BTreeMap::new(), Vec::<Service>::new());
    for (key, value) in COMPOSE.lines().filter_map(|line| line.trim().split_once(": ")) {
        if key == "hostname" {
            services.push(Service { hostname: value.to_owned(), environment: shared.clone() });
        } else if key.starts_with("JETTRA_") {
            let environment = services.last_mut().map_or(&mut shared, |service| &mut service.environment);
            environment.insert(key.to_owned(), interpolate(value.trim_matches('"')));
        }
    }
    services
}

/// Fills in the two secrets that the file asks its user for.
fn interpolate(value: &str) -> String {
    let Some(variable) = value.strip_prefix("${") else { return value.to_owned() };
    match variable.split([':', '}']).next() {
        Some("JETTRA_CLUSTER_SECRET") => "0123456789abcdef".repeat(4),
        Some("JETTRA_ADMIN_PASSWORD") => PASSWORD.to_owned(),
        _ => panic!("compose.yaml uses a variable that this test does not know: {value}"),
    }
}

/// Makes the host names resolve, in this test's mount namespace only.
fn publish_names(dir: &Path, services: &[Service], network: &Network) {
    let lines = services.iter().enumerate().map(|(place, one)| format!("{} {}\n", network.host(place).0, one.hostname));
    let hosts = dir.join("hosts");
    std::fs::write(&hosts, format!("127.0.0.1 localhost\n{}", lines.collect::<String>())).unwrap();
    assert!(process::command("mount").arg("--bind").arg(&hosts).arg("/etc/hosts").status().unwrap().success());
}

fn container(dir: &Path, service: &Service, mut runner: Vec<String>) -> Node {
    let mut node = Node::new(dir, &service.hostname, json!({}));
    std::fs::remove_file(node.dir().join("config.json")).unwrap();
    node.port = PORT;
    let script = r#"echo "$0" > /proc/sys/kernel/hostname && exec "$@""#;
    runner.extend(["unshare", "--uts", "sh", "-c", script, &service.hostname].map(str::to_owned));
    node.run_at(&service.hostname, runner);
    node.run_program(Some(machines::program()));
    for (name, value) in &service.environment {
        assert!(!name.ends_with("_MS"), "compose.yaml configures a timing: {name}");
        node.set_env(name, value);
    }
    node.authorize(format!("Basic {}", base64::engine::general_purpose::STANDARD.encode(format!("admin:{PASSWORD}"))));
    node
}

/// Runs `federated nodes` in the shell and returns the status and role of each node.
async fn federated_nodes(node: &Node) -> Result<BTreeMap<String, (String, String)>, String> {
    let shell = common::program().with_file_name("jettra-shell");
    assert!(shell.exists(), "{} is missing: build it with cargo build --workspace", shell.display());
    let mut command = process::async_command(shell);
    command.args([&node.url(), "--format", "table", "-c", "federated nodes"]);
    let output = command.env("JETTRA_USER", "admin").env("JETTRA_PASSWORD", PASSWORD).output().await.unwrap();
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into_owned());
    }
    let table = String::from_utf8(output.stdout).unwrap();
    let row = |line: &str| {
        let is_separator = |c: char| !(c.is_ascii_alphanumeric() || ":/".contains(c));
        let cells: Vec<&str> = line.split(is_separator).filter(|cell| !cell.is_empty()).collect();
        let [id, url, status, role, ..] = cells[..] else { return None };
        (url == format!("http://{id}:{PORT}")).then(|| (id.to_owned(), (status.to_owned(), role.to_owned())))
    };
    Ok(table.lines().filter_map(row).collect())
}

/// Waits until the shell, connected to `node`, lists exactly these members and one active leader, which is returned.
async fn shell_shows(node: &Node, members: &[(&Node, &str)]) -> String {
    let expected: BTreeMap<&str, &str> = members.iter().map(|(member, status)| (&*member.id, *status)).collect();
    eventually(LIMIT, &format!("federated nodes shows {expected:?}"), async || {
        let rows = federated_nodes(node).await?;
        let shown: BTreeMap<&str, &str> = rows.iter().map(|(id, (status, _))| (&**id, &**status)).collect();
        let leaders: Vec<_> =
            rows.iter().filter(|(_, (status, role))| status == "ACTIVE" && role == "LEADER").collect();
        match leaders[..] {
            [(leader, _)] if shown == expected => Ok(leader.clone()),
            _ => {
                tokio::time::sleep(Duration::from_millis(300)).await;
                Err(format!("{rows:?}"))
            }
        }
    })
    .await
}

/// Repeats a POST until it succeeds.
async fn accepted(node: &Node, path: &str, body: Value) -> Value {
    eventually(LIMIT, &format!("{path} succeeds"), async || node.try_post(path, &body).await?.success()).await
}

#[test]
#[ignore = "needs root and /dev/net/tun"]
fn the_three_node_example_runs_on_hosts_80_ms_apart() {
    apart::run("compose::the_three_node_example_runs_on_hosts_80_ms_apart", async || {
        const ORDERS: &str = "/api/doc?db=shop&col=orders";
        let (dir, services) = (tempfile::tempdir().unwrap(), services());
        assert_eq!(services.len(), 3, "{services:?}");
        let network = Network::of_packets(3, &Seed::new(1));
        let _apart = [(0, 1), (0, 2), (1, 2)].map(|pair| separate(network.links(), pair, 80));
        publish_names(dir.path(), &services, &network);
        let mut nodes: Vec<Node> =
            (0..3).map(|place| container(dir.path(), &services[place], network.host(place).1)).collect();

        for place in [2, 0] {
            nodes[place].start().await;
            nodes[place].post(ORDERS, json!({ "_id": "too early" })).await.error("unavailable");
        }
        nodes[1].start().await;
        let all_active: Vec<_> = nodes.iter().map(|node| (node, "ACTIVE")).collect();
        let leader = shell_shows(&nodes[1], &all_active).await;
        for (place, node) in nodes.iter().enumerate() {
            node.post(ORDERS, json!({ "_id": node.id })).await.ok();
            nodes[(place + 1) % 3].get(&format!("{ORDERS}&id={}", node.id)).await.ok();
        }

        let killed = nodes.iter().position(|node| node.id == leader).unwrap();
        nodes.swap(0, killed);
        let [first, second, third] = &mut nodes[..] else { unreachable!() };
        first.kill();
        accepted(second, ORDERS, json!({ "_id": "after the crash" })).await;
        assert_eq!(third.get("/api/count?db=shop&col=orders").await.ok()["count"], 4);
        shell_shows(third, &[(first, "INACTIVE"), (second, "ACTIVE"), (third, "ACTIVE")]).await;
        first.start().await;
        shell_shows(second, &[(first, "ACTIVE"), (second, "ACTIVE"), (third, "ACTIVE")]).await;

        let answer = accepted(second, "/api/cluster/stop", json!({ "node": third.url() })).await;
        assert_eq!(answer["status"], "stop_sent", "{answer}");
        assert_eq!(third.wait_for_exit(LIMIT).await.code(), Some(0));
        shell_shows(first, &[(first, "ACTIVE"), (second, "ACTIVE"), (third, "INACTIVE")]).await;

        let answer = accepted(first, "/api/cluster/deregister", json!({ "url": third.url() })).await;
        assert_eq!(answer["status"], "deregistered", "{answer}");
        shell_shows(first, &[(first, "ACTIVE"), (second, "ACTIVE")]).await;
        first.post(ORDERS, json!({ "_id": "after the removal" })).await.ok();
        assert_eq!(second.get("/api/count?db=shop&col=orders").await.ok()["count"], 5);

        // With an empty volume and no peer running, a node creates no second cluster.
        first.kill();
        second.kill();
        third.wipe();
        third.start().await;
        third.get("/api/count?db=shop&col=orders").await.error("unavailable");
        first.start().await;
        second.start().await;
        shell_shows(third, &[(first, "ACTIVE"), (second, "ACTIVE"), (third, "ACTIVE")]).await;
        assert_eq!(third.get("/api/count?db=shop&col=orders").await.ok()["count"], 5);
    });
}
