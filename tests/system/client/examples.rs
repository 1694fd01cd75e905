//! The client's examples, each run as people run it, against a real node.

use crate::common::{Node, SECOND};
use serde_json::json;

/// Runs an example, which cargo builds with the tests, and gives what it prints.
async fn run(node: &Node, name: &str, arguments: &[&str], home: &std::path::Path) -> String {
    let program = std::env::current_exe().unwrap().ancestors().nth(2).unwrap().join("examples").join(name);
    assert!(program.exists(), "{} is missing: cargo build -p jettra-client --examples", program.display());
    let mut command = tokio::process::Command::new(program);
    command.args(arguments).env("JETTRA_URL", node.url()).env("TMPDIR", home).current_dir(home).kill_on_drop(true);
    let output = tokio::time::timeout(30 * SECOND, command.output()).await.unwrap().unwrap();
    assert!(output.status.success(), "{name}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_example_does_what_it_says() {
    let node = Node::standalone(json!({})).await;
    let dir = tempfile::tempdir().unwrap();
    let run = async |name: &str, arguments: &[&str]| run(&node, name, arguments, dir.path()).await;
    let saved = run("save", &[]).await;
    assert!(saved.starts_with("saved 4711 at revision ") && saved.contains(r#""total":12.50"#), "{saved}");
    assert_eq!(run("typed", &[]).await, "Luis lives in Panamá\n");
    assert_eq!(run("counter", &[]).await, "{\"_id\":\"visits\",\"count\":10}\n");
    let moved = run("transaction", &[]).await;
    assert!(moved.starts_with("ada has 70, luis 30\nrefused: ") && moved.contains("not enough"), "{moved}");
    // It goes on where it was.
    assert_eq!(run("watch", &["1"]).await, "Save 4711\n");
    node.delete("/api/doc?db=shop&col=orders&id=4711").await.ok();
    assert_eq!(run("watch", &["1"]).await, "Delete 4711\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_code_in_the_guide_runs() {
    let without_spaces = |code: &str| code.split_whitespace().collect::<String>();
    let example = without_spaces(include_str!("../../../jettra-client/examples/guide.rs"));
    let blocks: Vec<&str> = include_str!("../../../docs/guide/rust-client.md").split("```rust").skip(1).collect();
    assert!(!blocks.is_empty());
    let lines = blocks.iter().flat_map(|block| block.lines().take_while(|line| *line != "```"));
    for line in lines.filter(|line| !line.starts_with("use ")) {
        assert!(example.contains(&without_spaces(line)), "examples/guide.rs lacks this line of the guide: {line}");
    }

    let node = Node::standalone(json!({})).await;
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("stock.csv"), "sku,left\nink,4\ncap,many\n").unwrap();
    let output = run(&node, "guide", &[], dir.path()).await;
    assert!(output.starts_with("pen: 3 left\npen\nSave Some(\"pen\") at "), "{output}");
    assert!(output.ends_with("sold: true\n1 imported, 1 skipped\n"), "{output}");
    assert_eq!(node.get("/api/doc?db=shop&col=stock&id=pen").await.ok()["left"], 10);
}
