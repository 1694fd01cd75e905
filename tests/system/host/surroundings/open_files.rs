//! No more files can be opened when the log needs a new one.

use std::collections::BTreeSet;
use std::process::Command;

use futures_util::future::join_all;
use serde_json::json;

use crate::common::{Answer, LIMIT, Node, SECOND, eventually};

/// Lowers or raises the limit of open files of a running node.
fn limit(node: &Node, files: u64) {
    let set =
        Command::new("prlimit").args([format!("--pid={}", node.pid().unwrap()), format!("--nofile={files}:")]).output();
    let set = set.expect("prlimit is installed");
    assert!(set.status.success(), "{}", String::from_utf8_lossy(&set.stderr));
}

/// The limit that leaves `node` so many further files as it has no more open than now.
fn leaving(node: &Node, further: usize) -> u64 {
    let open = std::fs::read_dir(format!("/proc/{}/fd", node.pid().unwrap())).unwrap();
    let open: BTreeSet<u64> = open.map(|entry| entry.unwrap().file_name().to_str().unwrap().parse().unwrap()).collect();
    (0..).filter(|number| !open.contains(number)).nth(further).unwrap()
}

/// Documents of 14 MB in one request; a piece of a long log has 32 MiB.
fn bulk() -> String {
    (json!({ "text": "y".repeat(1980) }).to_string() + "\n").repeat(7000)
}

/// A node whose log has nearly filled a piece and that can open only so many further files.
async fn about_to_need_one(further: usize) -> Node {
    let node = Node::standalone(json!({ "Host": "127.0.0.1", "LogRetainBytes": 1 << 30 })).await;
    for _ in 0..2 {
        node.post("/api/docs?db=t&col=c", bulk()).await.ok();
    }
    // Connections for all that is asked later: where one more comes, another is let go, and the log would have its file.
    let connected = join_all((0..4).map(|_| node.get("/api/count?db=t&col=c"))).await;
    connected.iter().for_each(|answer| drop(answer.ok()));
    // What the store opens for a moment would be free again later.
    let (mut before, mut same) = (0, 0);
    eventually(LIMIT, "it opens and closes no more files", async || {
        let now = leaving(&node, further);
        same = if now == before { same + 1 } else { 0 };
        before = now;
        if same > 20 { Ok(()) } else { Err(format!("{now} are open")) }
    })
    .await;
    limit(&node, before);
    node
}

/// Writes for as long as it takes.
fn writing(node: &Node) -> tokio::task::JoinHandle<Result<Answer, String>> {
    let request = node.request("POST", "/api/docs?db=t&col=c&timeout=60").body(bulk());
    tokio::spawn(crate::common::send(request))
}

async fn is_waiting(node: &Node) -> Result<(), String> {
    if node.log().contains("the log needs a new file and none can be opened") { Ok(()) } else { Err(node.log_tail(5)) }
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_wait_for_a_file_of_the_log_and_go_on_with_it() {
    // None; and the one that is enough to make the file and not to see to it that it stays.
    for further in [0, 1] {
        let mut node = about_to_need_one(further).await;
        // This one fills the piece, and may have to wait for the next one already.
        let filling = writing(&node);
        eventually(LIMIT, "the log needs a file", async || is_waiting(&node).await).await;
        let mut write = writing(&node);
        assert!(tokio::time::timeout(SECOND, &mut write).await.is_err(), "there is no file for it");
        limit(&node, 4096);
        filling.await.unwrap().unwrap().ok();
        write.await.unwrap().unwrap().ok();
        assert_eq!(node.get("/api/count?db=t&col=c").await.ok()["count"], 28_000);
        node.kill();
        node.start().await;
        assert_eq!(node.get("/api/count?db=t&col=c").await.ok()["count"], 28_000);
        node.post("/api/docs?db=t&col=c", bulk()).await.ok();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn where_no_file_comes_the_node_ends_says_what_to_do_and_has_lost_nothing() {
    let mut node = about_to_need_one(1).await;
    // A compaction or an idle connection may free a descriptor at any time. Below this limit, none can be reused.
    limit(&node, 3);
    let filling = writing(&node);
    eventually(LIMIT, "the log needs a file", async || is_waiting(&node).await).await;

    let write = tokio::spawn(crate::common::send(node.request("POST", "/api/doc?db=t&col=d&timeout=60").body("{}")));
    assert_eq!(node.ended(LIMIT).await.code(), Some(1));
    let log = node.log();
    assert!(log.contains("LimitNOFILE=") && log.contains("acknowledged writes are safe"), "{}", node.log_tail(20));
    assert!(!log.contains("repair"), "{}", node.log_tail(20));
    assert!(!write.await.unwrap().is_ok_and(|response| response.status == 200), "the log had no file for this write");
    let acknowledged = 2 + u64::from(filling.await.unwrap().is_ok_and(|response| response.status == 200));
    node.start().await;
    let count = node.get("/api/count?db=t&col=c").await.ok()["count"].as_u64().unwrap();
    assert!(count >= 7000 * acknowledged && count.is_multiple_of(7000), "{count} of {acknowledged} writes");
    node.post("/api/docs?db=t&col=c", bulk()).await.ok();
}
