//! The node reaches its open-file limit when the log needs a new segment.

use std::collections::BTreeSet;

use reqwest::Method;
use serde_json::json;

use crate::common::{Answer, Http, LIMIT, Node, SECOND, eventually, process, send};

/// Sets the soft open-file limit of a running node.
fn limit(node: &Node, files: u64) {
    let set = process::command("prlimit")
        .args([format!("--pid={}", node.pid().unwrap()), format!("--nofile={files}:")])
        .output();
    let set = set.expect("prlimit is installed");
    assert!(set.status.success(), "{}", String::from_utf8_lossy(&set.stderr));
}

/// Computes the limit that lets `node` open exactly `further` more files.
fn leaving(node: &Node, further: usize) -> u64 {
    let open = std::fs::read_dir(format!("/proc/{}/fd", node.pid().unwrap())).unwrap();
    let open: BTreeSet<u64> = open.map(|entry| entry.unwrap().file_name().to_str().unwrap().parse().unwrap()).collect();
    (0..).filter(|number| !open.contains(number)).nth(further).unwrap()
}

/// A request body with 14 MB of documents. A segment of a long log holds 32 MiB.
fn bulk() -> String {
    (json!({ "text": "y".repeat(1980) }).to_string() + "\n").repeat(7000)
}

/// A client whose only connection is already open.
struct Connected {
    http: Http,
    url: String,
}

impl Connected {
    async fn to(node: &Node) -> Self {
        let (http, url) = (Http::new(2 * LIMIT), node.url());
        send(http.request(Method::GET, &format!("{url}/api/count?db=t&col=c"))).await.unwrap().ok();
        Connected { http, url }
    }

    /// Starts a write that waits for as long as it takes.
    fn write(&self, body: String) -> tokio::task::JoinHandle<Result<Answer, String>> {
        let url = format!("{}/api/docs?db=t&col=c&timeout=60", self.url);
        tokio::spawn(send(self.http.request(Method::POST, &url).body(body)))
    }
}

/// A node whose log has nearly filled a piece and that can open only so many further files, and two of its clients.
async fn about_to_need_one(further: usize) -> (Node, [Connected; 2]) {
    let node = Node::standalone(json!({ "Host": "127.0.0.1", "LogRetainBytes": 1 << 30 })).await;
    for _ in 0..2 {
        node.post("/api/docs?db=t&col=c&timeout=60", bulk()).await.ok();
    }
    // A later connection would not be accepted, or would replace another and free a descriptor for the log.
    let clients = [Connected::to(&node).await, Connected::to(&node).await];
    // Wait for a stable count: a file that the store has open briefly would free a descriptor later.
    let (mut before, mut same) = (0, 0);
    eventually(LIMIT, "it opens and closes no more files", async || {
        let now = leaving(&node, further);
        same = if now == before { same + 1 } else { 0 };
        before = now;
        if same > 20 { Ok(()) } else { Err(format!("{now} are open")) }
    })
    .await;
    limit(&node, before);
    (node, clients)
}

async fn is_waiting(node: &Node) -> Result<(), String> {
    if node.log().contains("the log needs a new file and none can be opened") { Ok(()) } else { Err(node.log_tail(5)) }
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_wait_for_a_file_of_the_log_and_go_on_with_it() {
    // One spare descriptor suffices to create the segment, but not to sync its directory.
    for further in [0, 1] {
        let (mut node, [first, second]) = about_to_need_one(further).await;
        // This write fills the segment, and may already have to wait for the next one.
        let filling = first.write(bulk());
        eventually(LIMIT, "the log needs a file", async || is_waiting(&node).await).await;
        let mut write = second.write(bulk());
        assert!(tokio::time::timeout(SECOND, &mut write).await.is_err(), "there is no file for it");
        limit(&node, 4096);
        filling.await.unwrap().unwrap().ok();
        write.await.unwrap().unwrap().ok();
        assert_eq!(node.get("/api/count?db=t&col=c").await.ok()["count"], 28_000);
        node.kill();
        node.start().await;
        assert_eq!(node.get("/api/count?db=t&col=c").await.ok()["count"], 28_000);
        node.post("/api/docs?db=t&col=c&timeout=60", bulk()).await.ok();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn where_no_file_comes_the_node_ends_says_what_to_do_and_has_lost_nothing() {
    let (mut node, [first, second]) = about_to_need_one(1).await;
    // A compaction or an idle connection may free a descriptor at any time. Below this limit, none can be reused.
    limit(&node, 3);
    let filling = first.write(bulk());
    eventually(LIMIT, "the log needs a file", async || is_waiting(&node).await).await;

    let write = second.write("{}\n".to_owned());
    assert_eq!(node.wait_for_exit(LIMIT).await.code(), Some(1));
    let log = node.log();
    assert!(log.contains("LimitNOFILE=") && log.contains("acknowledged writes are safe"), "{}", node.log_tail(20));
    assert!(!log.contains("repair"), "{}", node.log_tail(20));
    assert!(!write.await.unwrap().is_ok_and(|response| response.status == 200), "the log had no file for this write");
    let acknowledged = 2 + u64::from(filling.await.unwrap().is_ok_and(|response| response.status == 200));
    node.start().await;
    let count = node.get("/api/count?db=t&col=c").await.ok()["count"].as_u64().unwrap();
    assert!(count >= 7000 * acknowledged && count.is_multiple_of(7000), "{count} of {acknowledged} writes");
    node.post("/api/docs?db=t&col=c&timeout=60", bulk()).await.ok();
}
