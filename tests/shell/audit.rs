//! `show audit` and `show changes`.

use std::io::{BufRead as _, BufReader};

use serde_json::json;

use crate::common::{LIMIT, Node, TimedChild, process};
use crate::queries::{printed, run};

#[tokio::test(flavor = "multi_thread")]
async fn conditions_add_details_and_paging_to_the_audit_log() {
    let node = &Node::standalone(json!({})).await;
    printed(node, "create col first; create col second").await;
    let plain = printed(node, "show audit").await;
    assert!(plain.contains("second") && !plain.contains("documents"), "{plain}");

    let (code, latest, note) = run(node, "show audit action=create_collection --limit 1").await;
    assert!(code == 0 && latest.contains("second") && latest.contains("documents"), "{latest}");
    let before = note.split_whitespace().last().unwrap();
    let older = printed(node, &format!("show audit action=create_collection {before}")).await;
    assert!(older.contains("first") && !older.contains("second"), "{older}");

    for invalid in ["usr=eva", "user=", "kind=x", "--limit"] {
        assert_ne!(run(node, &format!("show audit {invalid}")).await.0, 0, "{invalid}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_changes_of_all_databases_are_printed_with_their_names() {
    let node = Node::standalone(json!({})).await;
    for (db, n) in [("north", 1), ("east", 2), ("south", 1)] {
        node.post(&format!("/api/doc?db={db}&col=c"), json!({ "n": n })).await.ok();
    }

    let mut shell = process::command(crate::common::shell_program());
    shell.arg(node.url());
    let mut child = TimedChild::spawn(shell.args(["-c", "show changes from=0 {n: 1}"]));
    let output = BufReader::new(child.stdout.take().unwrap());
    let read = tokio::task::spawn_blocking(move || output.lines().take(2).collect::<Result<Vec<_>, _>>());
    let lines = tokio::time::timeout(LIMIT, read).await;
    drop(child);

    let lines = lines.unwrap().unwrap().unwrap();
    assert!(lines[0].contains("north") && lines[1].contains("south"), "{lines:?}");
}
