//! The commands for the autopilot, for health and for the log level.

use serde_json::{Value, json};

use crate::common::{Cluster, LIMIT, Node, SlowDisk, eventually, member_config};
use crate::program::timed_shell;

/// The exit code and both outputs.
fn run(node: &Node, script: &str) -> (i32, String) {
    let mut command = timed_shell();
    let output = command.args([&node.url(), "--timeout", "30", "--format", "table", "-c", script]).output().unwrap();
    (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

fn as_json(node: &Node, command: &str) -> Value {
    let (_, output) = run(node, &format!("format json; {command}"));
    serde_json::from_str(output.lines().last().unwrap()).expect(&output)
}

/// Repeats a script until its output contains `part`, and returns its exit code.
async fn prints(node: &Node, script: &str, part: &str) -> i32 {
    eventually(LIMIT, part, async || {
        let (code, output) = run(node, script);
        if output.contains(part) { Ok(code) } else { Err(output) }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_autopilot_is_planned_set_and_shown() {
    let mut cluster = Cluster::start(3).await;
    cluster.add("node4", member_config("node4", false)).start().await;
    let node = &cluster.nodes[1];
    prints(node, &format!("cluster register {} --replica", cluster.nodes[3].peer_url()), "node4").await;
    prints(node, "cluster safe-to-stop node3", "is safe to stop").await;
    assert_eq!(run(node, "cluster safe-to-stop node3").1, "node3 is safe to stop\n");

    prints(node, "cluster autopilot voters=3 --dry-run", "Dry run: nothing was changed").await;
    assert_eq!(as_json(node, "cluster placement node3 priority=5 --dry-run")["members"][2]["priority"], 5);
    let status = as_json(node, "cluster autopilot");
    assert!(status["policy"]["voters"] == 0 && status["members"][2]["priority"] == 0, "{status}");

    let zones = "cluster placement node1 zone=a; cluster placement node2 zone=a; cluster placement node3 zone=b";
    prints(node, zones, "Zone a: 2 of 2 voters active; its loss would end the majority\nZone b").await;
    assert_eq!(prints(node, "cluster safe-to-stop node1", "the loss of zone a or b would end the majority").await, 0);
    assert_eq!(as_json(node, "cluster safe-to-stop node1")["zones"][0]["active"], 1);
    prints(node, "format csv; federated nodes", "Node ID,URL,Status,Role\n").await;

    assert_eq!(as_json(node, "cluster placement node4 spare=true")["members"][3]["spare"], true);
    let policy = "voters=3 replace-after=90s remove-after=2h stable=1s";
    prints(node, &format!("cluster autopilot {policy}"), &format!("Replacement is on: {policy}")).await;
    assert!(as_json(node, "cluster placement node3 zone= priority=5")["members"][2]["zone"].is_null());
    prints(node, "cluster status", "leader node3").await;

    assert_eq!(prints(node, "cluster autopilot stable=5", "expected a time such as 90s").await, 1);
    assert_eq!(prints(node, "cluster placement node4 spare=maybe", "expected true or false").await, 1);
    assert_eq!(prints(node, "cluster placement node4", "usage: cluster placement").await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stalled_disk_is_named_and_its_node_can_still_be_examined() {
    let mut cluster = Cluster::start(2).await;
    let stalled = cluster.add("node3", member_config("node3", false));
    let disk = SlowDisk::install(stalled);
    stalled.start().await;
    cluster.register(2).await;
    cluster.settled().await;
    let node = &cluster.nodes[0];
    assert_eq!(prints(node, "cluster health", "No faults").await, 0);

    disk.hang();
    node.post("/api/doc?db=d&col=c", "{}").await.ok();
    assert_eq!(prints(node, "cluster health", "disk stalled").await, 1);
    assert_eq!(as_json(node, "cluster health")["faults"][0]["node"], "node3");
    assert_eq!(prints(node, "cluster status", "\nFault: ").await, 0);
    prints(node, &format!("cluster report '{}'", node.dir().join("r.json").display()), "node3: complete").await;

    prints(node, "cluster log-level warn --node node3", "The log level of node3 is warn (configured: info)").await;
    assert_eq!(as_json(node, "cluster log-level"), json!({"node": "node1", "level": "info", "configured": "info"}));
    assert_eq!(as_json(&cluster.nodes[2], "cluster log-level")["level"], "warn");
    assert_eq!(as_json(node, "cluster log-level --node node3 default")["level"], "info");
    assert_eq!(prints(node, "cluster log-level loud --node node3", "bad_request").await, 1);
    assert_eq!(prints(node, "cluster log-level --node nobody", "not_found").await, 5);
}
