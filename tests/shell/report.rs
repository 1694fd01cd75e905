//! `cluster report`, and secrets from files.

use assert_cmd::Command;
use serde_json::{Value, json};

use crate::common::{Cluster, LIMIT, Node, eventually};
use crate::program::timed_shell;

const PASSWORD: &str = "hush-password";

fn shell(node: &Node, script: &str) -> Command {
    let mut command = timed_shell();
    command.current_dir(node.dir()).args([&node.url(), "--timeout", "30", "-c", script]);
    command
}

/// The shell's summary and the nodes of its report.
fn report(node: &Node, options: &[&str]) -> (String, Vec<Value>) {
    let run = shell(node, "cluster report r.json").env("JETTRA_PASSWORD", PASSWORD).args(options).assert().success();
    let text = std::fs::read_to_string(node.dir().join("r.json")).unwrap();
    assert!(!text.contains("hush"), "{text}");

    let file: Value = serde_json::from_str(&text).unwrap();
    (String::from_utf8(run.get_output().stderr.clone()).unwrap(), file["nodes"].as_array().unwrap().clone())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_report_covers_every_node_through_one_and_needs_no_leader() {
    let mut cluster = Cluster::start_with(3, json!({"ClusterSecret": "hush-secret-of-the-cluster"})).await;
    let script =
        "use d; insert c {_id: 'hush-id', text: 'hush-text'}; find c {text: 'hush-text'}; create user admin admin";
    shell(&cluster.nodes[0], script).env("JETTRA_NEW_PASSWORD", PASSWORD).assert().success();

    for (options, relay) in [(&[][..], Value::Null), (&["--no-discovery"], json!("node1"))] {
        let nodes = eventually(LIMIT, "every section of every node is collected", async || {
            let (output, nodes) = report(&cluster.nodes[0], options);
            let is_complete = output.matches(": complete").count() == 3 && nodes[2]["relayedBy"] == relay;
            if is_complete { Ok(nodes) } else { Err(output) }
        })
        .await;

        for (reported, node) in nodes.iter().zip(&cluster.nodes) {
            let sections = &reported["sections"];
            assert_eq!(sections["status"]["nodeId"], node.id);
            assert_eq!(sections["config"]["Port"], node.port);
            assert!(sections["doctor"]["findings"].is_array() && sections["events"][0]["message"].is_string());
            assert!(sections["metrics"].to_string().contains("jettra_raft_applied_index"));
        }
    }

    cluster.nodes[1..].iter_mut().for_each(Node::kill);
    cluster.nodes[0].wait_for_readiness(503).await;
    let (output, nodes) = report(&cluster.nodes[0], &[]);
    assert!(output.starts_with("node1: complete\nnode2: no response"), "{output}");
    assert!(nodes[0]["sections"]["readiness"].to_string().contains("[-] "));
    assert!(nodes[2]["errors"]["status"].as_str().unwrap().contains("does not respond"), "{}", nodes[2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn passwords_come_from_files_and_a_reader_gets_no_report() {
    let node = Node::standalone(json!({"AdminPassword": PASSWORD})).await;
    node.wait_for_readiness(200).await;
    std::fs::write(node.dir().join("admin"), format!("\u{feff}{PASSWORD}\r\n")).unwrap();
    std::fs::write(node.dir().join("new"), " with spaces \n").unwrap();
    let files = [("JETTRA_PASSWORD_FILE", "admin"), ("JETTRA_NEW_PASSWORD_FILE", "new")];

    let (output, nodes) = report(&node, &[]);
    assert!(output.contains(": complete\nWrote r.json"), "{output}");
    assert!(!nodes[0].to_string().contains(&node.secret()), "the report has the generated cluster secret");

    shell(&node, "create user eva reader; change password").envs(files).assert().success();
    shell(&node, "whoami").envs(files).assert().code(4);

    // An explicit password has precedence.
    let as_eva = ["-u", "eva", "-p", " with spaces "];
    shell(&node, "whoami").envs(files).args(as_eva).assert().success();
    shell(&node, "cluster report").args(as_eva).assert().code(4);

    let run = shell(&node, "whoami").env("JETTRA_PASSWORD_FILE", PASSWORD).assert().code(1);
    let error = String::from_utf8_lossy(&run.get_output().stderr);
    assert!(error.contains("JETTRA_PASSWORD_FILE") && !error.contains(PASSWORD), "{error}");
}
