//! Small compressed files cannot make a node use much memory.

use futures_util::future::join_all;
use serde_json::json;

use super::import;
use crate::common::Node;

fn compressed(text: &str) -> Vec<u8> {
    zstd::encode_all(text.as_bytes(), 1).unwrap()
}

/// The highest resident memory of the node so far, in MiB.
fn peak_memory(node: &Node) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", node.pid().unwrap())).unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    line.trim().trim_end_matches(" kB").parse::<u64>().unwrap() / 1024
}

#[tokio::test(flavor = "multi_thread")]
async fn parsing_stops_at_the_limits() {
    let node = Node::standalone(json!({ "distributed": false })).await;
    import(&node, "col=c&format=csv", "a\n1\n").await.ok();
    let before = peak_memory(&node);
    let commas = ",".repeat(15 << 20);
    for file in [format!("a,b\n{commas}\n"), format!("a{commas}\n1\n")] {
        let file = compressed(&file);
        for response in join_all((0..6).map(|_| import(&node, "col=c&format=csv", file.clone()))).await {
            assert!(response.error("too_large")["message"].as_str().unwrap().contains("10000 cells"));
        }
    }
    let nested: Vec<String> = (0..10_000).map(|n| format!("c{n}{}", ".a".repeat(99))).collect();
    let response = import(&node, "col=c&format=csv", compressed(&format!("{}\n1\n", nested.join(",")))).await;
    assert!(response.error("too_large")["message"].as_str().unwrap().contains("nested fields"));
    // Each control character would be six bytes of JSON.
    let response = import(&node, "col=c&format=csv", compressed(&format!("a\n{}\n", "\u{1}".repeat(3 << 20)))).await;
    assert!(response.error("validation_failed")["message"].as_str().unwrap().contains("would have more than"));
    let growth = peak_memory(&node) - before;
    assert!(growth < 200, "the node grew by {growth} MiB");
}

#[tokio::test(flavor = "multi_thread")]
async fn large_documents_take_turns_within_a_small_budget() {
    let settings = json!({ "distributed": false, "MaxBodyBytes": 4 << 20, "MaxInFlightBytes": 4 << 20 });
    let node = Node::standalone(settings).await;
    let text = "x".repeat(5 << 19);
    let files = [("csv", format!("text\n{text}\nsmall\n")), ("ndjson", format!("{{\"text\":\"{text}\"}}\n{{}}\n"))];
    let imports = files.iter().cycle().take(3).map(|(format, file)| {
        let node = &node;
        async move { import(node, &format!("col=c&format={format}"), compressed(file)).await.ok() }
    });
    for report in join_all(imports).await {
        assert_eq!(report["inserted"], 2);
    }
    // The whole budget is available again, so a large body is read and then rejected for its content.
    node.post("/api/doc?db=t&col=c", "x".repeat(3 << 20)).await.error("bad_request");
}
