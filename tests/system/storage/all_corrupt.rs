//! Every member has a different bad block, and the operator follows the logs and the manual.

use serde_json::{Value, json};

use super::bad_blocks::{ALL, COUNT, corrupt, fill, order, path};
use super::corruption::read_through_repair;
use crate::common::{Cluster, LIMIT, Node, eventually, process, program};

const SECTION: &str = "Every member is corrupt";

/// Runs a code block of the section on the machine of a node, whose root is that node's directory.
async fn run_block(cluster: &Cluster, node: usize, block: usize) -> String {
    let manual = crate::common::read_file("docs/operate/recovery.md");
    let section = manual.split_once(&format!("## {SECTION}")).unwrap().1;
    let script = section.split("```bash").nth(block + 1).unwrap().split_once("```").unwrap().0;
    let mut script = script.replace("/var/lib/jettra", "data").replace("jettra-server", program().to_str().unwrap());
    for (number, node) in (1..).zip(&cluster.nodes) {
        script = script.replace(&format!("http://db{number}:8080"), &node.url());
        script = script.replace(&format!("/mnt/node{number}"), &format!("../node{number}/data"));
    }

    let mut bash = process::async_command("bash");
    let output = bash.args(["-ec", &script]).current_dir(cluster.nodes[node].dir()).output().await.unwrap();
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success(), "{script}\n{printed}");
    printed
}

#[tokio::test(flavor = "multi_thread")]
async fn the_manual_leads_from_three_corrupt_members_to_a_cluster_with_every_write() {
    let mut cluster = Cluster::start_with(3, json!({ "StorageEngine": "fjall", "LogRetainBytes": 1 << 20 })).await;
    fill(&cluster.nodes).await;

    // The first node, on which the manual continues, lacks the last write.
    let bad = [150, 300, 450];
    corrupt(&mut cluster.nodes[0], bad[0]);
    eventually(LIMIT, "a write is acknowledged", async || {
        cluster.nodes[1].try_post("/api/doc?db=shop&col=orders", order(COUNT)).await?.success()
    })
    .await;
    cluster.nodes.iter_mut().zip(bad).skip(1).for_each(|(node, n)| corrupt(node, n));

    cluster.nodes.iter_mut().for_each(Node::launch);
    for (node, n) in cluster.nodes.iter().zip(bad) {
        eventually(LIMIT, "the log names the section of the manual", async || {
            let response = node.try_get(&format!("{}&consistency=local", path(n))).await?;
            if node.log().contains(SECTION) { Ok(()) } else { Err(response.body) }
        })
        .await;
    }

    for node in &mut cluster.nodes {
        node.stop_gracefully().await;
    }
    assert!(run_block(&cluster, 0, 0).await.contains("no document is lost"));
    run_block(&cluster, 0, 1).await;
    cluster.nodes[0].start().await;
    cluster.nodes[0].wait_for_readiness(200).await;
    for node in [1, 2] {
        run_block(&cluster, node, 2).await;
        cluster.nodes[node].configure("Bootstrap", false);
        cluster.nodes[node].start().await;
    }
    run_block(&cluster, 0, 3).await;

    cluster.settled().await;
    cluster.nodes[2].post("/api/doc?db=shop&col=orders", order(COUNT + 1)).await.ok();
    for node in &cluster.nodes {
        assert_eq!(read_through_repair(node, ALL).await, (0..COUNT + 2).map(order).collect::<Value>());
    }
}
