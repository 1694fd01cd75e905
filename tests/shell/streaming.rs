//! Results that are larger than a page, a batch or the shell's memory.
#![cfg(target_os = "linux")]

use std::io::Read;

use serde_json::{Value, json};

use crate::common::{LIMIT, Node, TimedChild, activity, eventually, process};
use crate::person::Person;

/// Eight million rows from the documents of [`activity::fill`].
const LONG_SQL: &str = "SELECT a.tag FROM items a JOIN items b ON a.k = b.k JOIN items c ON b.k = c.k";

async fn filled_node() -> Node {
    let node = Node::standalone(json!({})).await;
    activity::fill(&node).await;
    node
}

fn spawn(node: &Node, format: &str, script: &str) -> TimedChild {
    let mut shell = process::command(crate::common::shell_program());
    shell.args([&node.url(), "-c", &format!("use shop; format {format}; {script}")]);
    TimedChild::spawn(&mut shell)
}

/// Waits for this many bytes of output, and discards them.
fn skip(shell: &mut TimedChild, bytes: u64) {
    let mut output = shell.stdout.as_mut().unwrap().take(bytes);
    assert_eq!(std::io::copy(&mut output, &mut std::io::sink()).unwrap(), bytes);
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_show_every_row_once() {
    let node = filled_node().await;
    let mut person = Person::at_prompt(&node.url(), &[]);
    for query in ["find items --sort n", "SELECT tag FROM items ORDER BY n", "aggregate items [{$sort: {n: 1}}]"] {
        let mut screens = person.runs(&format!("use shop; {query}"));
        assert_eq!(screens.matches("private-").count(), 16);
        while screens.ends_with("for more)") {
            screens += &person.runs("it");
        }

        let tags = screens.split_whitespace().filter(|word| word.starts_with("private-"));
        assert!(tags.eq((0..200).map(|n| format!("private-{n}"))), "{screens}");
        assert!(person.runs("it").contains("no more results"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn control_c_ends_the_query_on_the_node() {
    let node = filled_node().await;
    let mut person = Person::at_prompt(&node.url(), &[]);
    assert!(person.runs(&format!("use shop; {LONG_SQL}")).ends_with("for more)"));
    node.wait_for_metric("jettra_cursors", 1).await;
    person.interrupts();
    node.wait_for_metric("jettra_cursors", 0).await;

    person.types(&format!("{}\r", activity::ENDLESS_SQL));
    activity::entry(&node, "/api/operations", "operations", |_| true).await;
    assert!(person.interrupts().ends_with("cancelled"));
    // Less than the timeout of the query.
    eventually(LIMIT / 2, "the query ends", async || {
        let running = node.get("/api/operations").await.ok();
        if running["operations"] == json!([]) { Ok(()) } else { Err(running.to_string()) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_result_that_is_broken_off_fails() {
    let mut node = filled_node().await;
    let mut closed = spawn(&node, "ndjson", LONG_SQL);
    skip(&mut closed, 1);
    closed.stdout = None;
    assert_eq!(closed.wait().code(), Some(141));
    node.wait_for_metric("jettra_cursors", 0).await;

    let mut shell = spawn(&node, "json", LONG_SQL);
    skip(&mut shell, 1);
    node.kill();
    node.start().await;
    let output = shell.output();
    assert!(!output.status.success() && output.stdout.ends_with(b"}\n"));
    assert!(serde_json::from_slice::<Value>(&output.stderr).unwrap()["error"].is_object());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pipe_takes_less_memory_than_its_result() {
    const ROW_BYTES: u64 = 200_000;
    const RESULT_BYTES: u64 = 200 * ROW_BYTES;

    let node = filled_node().await;
    node.post("/api/doc?db=shop&col=wide", json!({"k": 1, "text": "x".repeat(ROW_BYTES as usize)})).await.ok();
    for format in ["json", "table"] {
        let mut shell = spawn(&node, format, "SELECT w.text FROM items i JOIN wide w ON i.k = w.k");
        // The shell cannot exit while the last row does not fit into the pipe.
        skip(&mut shell, RESULT_BYTES - ROW_BYTES);

        let status = std::fs::read_to_string(format!("/proc/{}/status", shell.id())).unwrap();
        let kib = |name: &str| {
            status.split_whitespace().skip_while(|word| *word != name).nth(1).unwrap().parse::<u64>().unwrap()
        };
        assert!((kib("VmHWM:") - kib("RssFile:")) * 1024 < RESULT_BYTES * 2 / 3, "{format}: {status}");
        assert!(shell.output().status.success());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn scripts_get_all_documents_and_keep_their_aliases() {
    let node = filled_node().await;
    let printed = |format, script: &str| String::from_utf8(spawn(&node, format, script).output().stdout).unwrap();

    assert_eq!(printed("ndjson", "find items").lines().count(), 200);
    assert_eq!(printed("csv", "find items --limit 0").lines().count(), 201);
    for alias in ["source", "timing", "repeat", "it", "i", "edits"] {
        let script =
            format!("SELECT n FROM items\n{alias} WHERE {alias}.n = 7; SELECT MAX(n) AS n FROM items\n{alias}");
        assert_eq!(printed("csv", &script), "n\n7\nn\n199\n", "{alias}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_result_outlives_its_node_while_the_reader_waits() {
    let mut node = filled_node().await;
    let rows: Value = (0..3000).map(|n| json!({"_id": format!("row-{n:04}"), "text": "x".repeat(1000)})).collect();
    node.post("/api/docs?db=shop&col=long", rows).await.ok();

    let mut shells = ["ndjson", "json", "pretty"].map(|format| spawn(&node, format, "SELECT * FROM long"));
    for shell in &mut shells {
        let mut start = Vec::new();
        while !start.ends_with(b"row-0000") {
            assert_eq!(shell.stdout.as_mut().unwrap().take(1).read_to_end(&mut start).unwrap(), 1);
        }
    }
    node.wait_for_metric("jettra_cursors", 0).await;
    node.stop_gracefully().await;

    for shell in shells {
        let output = shell.output();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let text = String::from_utf8(output.stdout).unwrap();
        assert!(text.split("row-").skip(1).map(|rest| rest[..4].parse::<u32>().unwrap()).eq(1..3000));
    }
}
